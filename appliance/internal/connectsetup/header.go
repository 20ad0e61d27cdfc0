package connectsetup

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"strongroom.internal/appliance/internal/connect"
)

// part is a connector that setup installs.
type part struct {
	connector  connect.Connector
	role       string // of its key
	serverFlag string
	sendsMail  bool
	// writeSettings writes all of its configuration but the cluster, [ldap] and [smtp].
	writeSettings func(*configText, Answers)
}

var (
	portalPart = part{connect.Portal, "frontend", flagPortalServer, true, writePortalSettings}
	radiusPart = part{connect.RADIUS, "verifier", flagRadiusServer, false, writeRadiusSettings}
	syncPart   = part{connect.Directory, "enroller", flagSyncServer, true, writeSyncSettings}

	parts = []part{portalPart, radiusPart, syncPart}
)

// Files beside the configurations.
const (
	portalSecretFile  = "portal.secret"
	webhookSecretFile = "portal-webhook.secret"
	pushKeyFile       = "portal-push.pem"
	vpnSecretFile     = "vpn.secret"
)

// passwordFile is a connector's own copy of a password, because each connector has a user of its own.
func (p part) passwordFile(of password) string {
	return p.connector.Name + "-" + string(of) + ".secret"
}

// authorityFile names a certificate by its content. So another certificate replaces no file that something else may use.
func authorityFile(certificate []byte) string {
	sum := sha256.Sum256(certificate)
	return fmt.Sprintf("ca-%x.crt", sum[:4])
}

// configText is a TOML file that is being written.
type configText struct{ strings.Builder }

// set writes nothing for an empty value.
func (c *configText) set(key, value string) {
	if value != "" {
		fmt.Fprintf(c, "%s = %s\n", key, quote(value))
	}
}

func (c *configText) setList(key string, values ...string) {
	fmt.Fprintf(c, "%s = %s\n", key, quoteList(values))
}

func (c *configText) beginTable(header string) { fmt.Fprintf(c, "\n%s\n", header) }

func (c *configText) setAuthority(certificate []byte) {
	if len(certificate) > 0 {
		c.set("ca_file", authorityFile(certificate))
	}
}

// renderConfig returns a connector's configuration, without its header.
func (p part) renderConfig(r *request, credentials string) string {
	a, c := r.Answers, &configText{}
	c.setList("nodes", r.Nodes...)
	c.set("credentials", credentials)
	p.writeSettings(c, a)

	c.beginTable("[ldap]")
	c.set("kind", a[flagLDAPKind])
	c.setList("urls", splitList(a[flagLDAPURL])...)
	c.setAuthority(r.LDAPAuthority)
	c.set("bind_dn", a[flagLDAPUser])
	c.set("bind_password_file", p.passwordFile(ldapPassword))
	c.set("base_dn", a[flagLDAPBase])
	if !p.sendsMail {
		return c.String()
	}

	c.beginTable("[smtp]")
	c.set("url", a[flagSMTPURL])
	c.setAuthority(r.SMTPAuthority)
	c.set("from", a[flagSMTPFrom])
	if a[flagOAuthTenant] != "" {
		c.beginTable("[smtp.oauth]")
		c.set("tenant", a[flagOAuthTenant])
		c.set("client_id", a[flagOAuthClient])
		c.set("secret_file", p.passwordFile(smtpPassword))
	} else if a[flagSMTPUser] != "" {
		c.set("user", a[flagSMTPUser])
		c.set("password_file", p.passwordFile(smtpPassword))
	}
	return c.String()
}

func writeSender(c *configText, a Answers) {
	c.set("url", portalOrigin(a))
	c.set("company", a[flagCompany])
	c.set("help", a[flagHelpDesk])
}

func writePortalSettings(c *configText, a Answers) {
	writeSender(c, a)
	c.set("secret_file", portalSecretFile)
	c.set("webhook_secret_file", webhookSecretFile)
	c.set("listen", portalListenAddress(a))
	c.set("tls_cert_file", a[flagPortalCert])
	c.set("tls_key_file", a[flagPortalKey])
	if a[flagPortalCert] == "" {
		c.setList("proxies", "127.0.0.1")
	}
	c.beginTable("[push]")
	c.set("key_file", pushKeyFile)
}

func writeRadiusSettings(c *configText, a Answers) {
	c.set("listen", withRadiusPort(a[flagRadiusListen]))
	c.beginTable("[[clients]]")
	c.set("network", asNetwork(a[flagVPNAddress]))
	c.set("secret_file", vpnSecretFile)
	c.set("service", "vpn")
	c.setList("accepts", a[flagVPNAccepts])
}

func writeSyncSettings(c *configText, a Answers) {
	writeSender(c, a)
	c.set("group", a[flagLDAPGroup])
}

// portalOrigin is the portal's address as browsers write it.
func portalOrigin(a Answers) string {
	origin := strings.TrimSuffix(strings.ToLower(a[flagPortalURL]), "/")
	if strings.HasPrefix(origin, "https:") {
		return strings.TrimSuffix(origin, ":443")
	}
	return strings.TrimSuffix(origin, ":80")
}

// portalListenAddress uses the port of the portal's address if the portal answers there itself, and may.
func portalListenAddress(a Answers) string {
	if a[flagPortalListen] != "" {
		return a[flagPortalListen]
	}
	hasTLS, port := a[flagPortalCert] != "", "7310"
	if address, err := url.Parse(a[flagPortalURL]); err == nil && (hasTLS || address.Scheme == "http") {
		if n, _ := strconv.Atoi(address.Port()); n >= firstUnprivilegedPort {
			port = address.Port()
		}
	}
	if hasTLS {
		return "0.0.0.0:" + port
	}
	return "127.0.0.1:" + port
}

// headerPattern matches the header of a configuration that setup has written. It has the digest of the rest.
var headerPattern = regexp.MustCompile(`^# Written by strongroom connect setup \(([0-9a-f]+)\)\..*\n.*\n`)

func digestOf(body string) string {
	sum := sha256.Sum256([]byte(body))
	return fmt.Sprintf("%x", sum[:8])
}

func (p part) withHeader(body string) string {
	return fmt.Sprintf("# Written by strongroom connect setup (%s). Once you edit this file, setup leaves it alone.\n"+
		"# `strongroom connect %s example` explains all keys.\n%s", digestOf(body), p.connector.Name, body)
}

// inspectConfig returns the digest of what setup wrote into a file, if it did, and whether the file has anything else.
func inspectConfig(text string) (written string, isEdited bool) {
	header := headerPattern.FindStringSubmatch(text)
	if header == nil {
		return "", true
	}
	return header[1], digestOf(text[len(header[0]):]) != header[1]
}
