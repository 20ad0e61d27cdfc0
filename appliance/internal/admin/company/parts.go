package company

import (
	"path/filepath"
	"slices"

	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/cluster/text"
)

// part is a connector that the company's file can have.
type part struct {
	connect.Connector
	keys []partKey
	// inherits are the keys at the top of the file that count for it.
	inherits []string
	// webhookSetting names the file with the secret of its webhook. Empty: it has none.
	webhookSetting string
	// addDefaults sets what the file may leave out, and the connector's own configuration may not.
	addDefaults func(settings table, portalURL string)
}

// partKey is a client key of a connector.
type partKey struct{ setting, role, subfolder string }

const roleFrontend, roleAuditor = "frontend", "auditor"

var (
	textKeys   = []string{"company", "default_language", "languages", "texts_dir"}
	sharedKeys = append([]string{"help", "ldap", "smtp"}, textKeys...)
	pageKeys   = append([]string{"logo_file", "accent_colour"}, sharedKeys...)

	siemPart   = &part{Connector: connect.SIEM, keys: oneKey(roleAuditor), addDefaults: func(table, string) {}}
	smsPart    = &part{Connector: connect.SMS, inherits: textKeys, webhookSetting: "secret_file", addDefaults: addSMSDefaults}
	portalPart = &part{
		Connector: connect.Portal, keys: oneKey(roleFrontend), inherits: pageKeys,
		webhookSetting: "webhook_secret_file", addDefaults: addPortalDefaults,
	}
	deskPart = &part{
		Connector: connect.Helpdesk, inherits: pageKeys, addDefaults: addDeskDefaults,
		keys: []partKey{{"credentials", "helpdesk", "desk"}, {"verifier_credentials", "verifier", "verifier"}},
	}
	radiusPart = &part{Connector: connect.RADIUS, keys: oneKey("verifier"), inherits: []string{"ldap", "help"}, addDefaults: addRadiusDefaults}
	syncPart   = &part{Connector: connect.Directory, keys: oneKey("enroller"), inherits: sharedKeys, addDefaults: addSyncDefaults}

	// parts are in the order in which they start. The synchronisation is last, because its mails lead to the portal.
	parts = []*part{siemPart, smsPart, portalPart, deskPart, radiusPart, syncPart}
)

// Files beside the configurations. Each connector has a user of its own, and so its own copy of the passwords, such as portal-ldap.secret.
const (
	ldapPasswordFile = "ldap.secret"
	smtpPasswordFile = "smtp.secret" // or the client secret of OAuth
	tokenKeysFile    = "portal-tokens.pem"
)

func oneKey(role string) []partKey { return []partKey{{setting: "credentials", role: role}} }

// findPart returns nil for another name.
func findPart(name string) *part {
	if i := slices.IndexFunc(parts, func(p *part) bool { return p.Name == name }); i >= 0 {
		return parts[i]
	}
	return nil
}

func (p *part) configFile() string { return p.Name + ".toml" }

func (p *part) addKeyDefaults(settings table, nodes []string, folder string) {
	keys := packageKeys
	if folder != "" {
		keys = "." // beside the configuration
	}
	for _, key := range p.keys {
		setDefault(settings, "nodes", newList(nodes...))
		setDefault(settings, key.setting, filepath.Join(keys, p.Name, key.subfolder))
	}
}

func addPasswordDefaults(shared table) {
	ldap, smtp := tableAt(shared, "ldap"), tableAt(shared, "smtp")
	if stringAt(ldap, "bind_dn") != "" {
		setDefault(ldap, "bind_password_file", ldapPasswordFile)
	}
	if oauth := tableAt(smtp, "oauth"); stringAt(oauth, "client_id") != "" {
		setDefault(oauth, "secret_file", smtpPasswordFile)
	} else if oauth == nil && stringAt(smtp, "user") != "" {
		setDefault(smtp, "password_file", smtpPasswordFile)
	}
}

func addPortalDefaults(settings table, _ string) {
	setDefault(settings, "listen", "127.0.0.1:7310")
	setDefault(settings, "secret_file", "portal.secret")
	if tableAt(settings, "ldap") != nil && tableAt(settings, "smtp") != nil {
		setDefault(settings, "webhook_secret_file", "portal-webhook.secret")
	}
	setDefault(tableAt(settings, "push"), "key_file", "portal-push.pem")
	addModuleDefaults(settings)
}

func addDeskDefaults(settings table, portalURL string) {
	setDefault(settings, "listen", "127.0.0.1:7314")
	setDefault(settings, "secret_file", "helpdesk.secret")
	setDefault(settings, "portal_url", portalURL)
}

var notInFileNames = text.NewPattern(`[^A-Za-z0-9_-]`)

func addRadiusDefaults(settings table, _ string) {
	for _, gateway := range listAt[table](settings, "clients") {
		if service := stringAt(gateway, "service"); service != "" {
			setDefault(gateway, "secret_file", notInFileNames.ReplaceAllString(service, "-")+".secret")
		}
	}
}

func addSyncDefaults(settings table, portalURL string) { setDefault(settings, "url", portalURL) }

func addSMSDefaults(settings table, _ string) {
	setDefault(settings, "listen", "127.0.0.1:7313")
	setDefault(settings, "secret_file", "sms.secret")
	delete(settings, "url") // it is for the cluster
}
