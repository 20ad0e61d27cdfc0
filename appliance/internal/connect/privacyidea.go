package connect

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"net/netip"
	"slices"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/connect/privacyidea"
	"strongroom.internal/cluster/text"
)

//go:embed privacyidea.example.toml
var privacyIDEAExample string

// PrivacyIDEA answers the plugins that were written for privacyIDEA.
var PrivacyIDEA = Connector{
	Name: "privacyidea", Role: "verifier", Example: privacyIDEAExample, open: openPrivacyIDEA,
	Short: "Answer privacyIDEA's plugins, for Keycloak, AD FS, Windows logon and others",
	Long: "Answers /validate/check and related endpoints over HTTPS. " +
		"The plugin's host has to check the password. A caller is identified by\n" +
		"its secret and its network. Connectors are stateless, so several can run behind one load balancer.",
}

// privacyIDEASettings is the TOML file of `strongroom connect privacyidea`.
type privacyIDEASettings struct {
	webSettings
	// The directory in which names are looked up. With it, offboarded users are rejected at once, and so is anyone who
	// isn't in it.
	LDAP *ldapSettings `toml:"ldap"`
	// One table for each plugin. Its URL is `https://HOST:PORT/SECRET`. Required.
	Clients []pluginSettings `toml:"clients"`
}

type pluginSettings struct {
	// The secret works only from these networks. Limits: CIDR. Required.
	Networks []string `toml:"networks" example:"[\"192.0.2.0/24\"]"`
	// The file with the secret in the plugin's URL. Limits: one line of 32 to 253 letters, digits, hyphens and underscores, mode 600;
	// each plugin has its own. Required.
	SecretFile string `toml:"secret_file" path:""`
	serviceSettings
	// The plugin URL-encodes each value twice, as those for Keycloak and Shibboleth do.
	DoubleEncoded bool `toml:"double_encoded"`
	// The plugin sends the user's IP address in each call, and they can't choose it.
	// Otherwise, rules take it for unknown.
	SendsAddress bool `toml:"sends_address"`
	nameSettings
}

func openPrivacyIDEA(s *service, path string) (func(context.Context) error, error) {
	var settings privacyIDEASettings
	report, err := decodeSettings("privacyidea", path, &settings)
	if err != nil {
		return nil, err
	}
	settings.normaliseNodes(report)
	listener := settings.newListener(report, settings.Proxies)
	h, people := &privacyidea.Handler{Log: s.log}, settings.LDAP.newDirectory(report)
	var stripDomains []string
	for i, plugin := range settings.Clients {
		h.Clients = append(h.Clients, plugin.newClient(report.Item("clients", i), h.Clients))
		s.access.applications = append(s.access.applications, h.Clients[i].DescribeApplication())
		stripDomains = append(stripDomains, plugin.StripDomains...)
	}
	if len(h.Clients) == 0 {
		report.Addf("clients: at least one table [[clients]] is needed")
	}
	if err := report.Err(); err != nil {
		return nil, err
	}
	if err := s.createClusterClient(settings.serviceConfig, (*client.Client).CanVerify); err != nil {
		return nil, err
	}
	s.useDirectory(people, stripDomains...)
	h.Gate = s.openGateForCodes()
	return func(ctx context.Context) error { return listener.serve(ctx, s, h) }, nil
}

// pathSecretPattern matches the secrets that pass through every plugin's URL unchanged.
var pathSecretPattern = text.NewPattern(`^[A-Za-z0-9_-]+$`)

func (s pluginSettings) newClient(report config.Report, others []privacyidea.Client) privacyidea.Client {
	c := privacyidea.Client{Service: s.Service, DoubleEncoded: s.DoubleEncoded, NameRules: typed.NameRules(s.nameSettings)}
	c.SendsAddress = s.SendsAddress
	report.Add(s.checkService(), c.CheckDomains())
	for _, text := range s.Networks {
		network, err := netip.ParsePrefix(text)
		if err != nil || network != network.Masked() || network.Addr().Is4In6() {
			report.Addf(`networks: %q must be a CIDR network without host bits, `+
				`such as "192.0.2.0/24" or "192.0.2.20/32"`, text)
		}
		c.Networks = append(c.Networks, network)
	}
	if len(c.Networks) == 0 {
		report.Addf(`networks: must be a list in quotes, such as ["192.0.2.0/24"]`)
	}
	file := secretFile{key: "secret_file", path: s.SecretFile, what: "the secret in the plugin's URL", least: privacyidea.MinSecret, most: maxSharedSecret}
	if secret := file.readTrimmed(report); secret != nil {
		defer secret.Destroy()
		c.Secret = sha256.Sum256(secret.Reveal())
		if !pathSecretPattern.Match(secret.Reveal()) {
			report.Addf("secret_file: must have only letters, digits, - and _, because it is part of a URL; use openssl rand -hex 24")
		}
		if slices.ContainsFunc(others, func(other privacyidea.Client) bool { return other.Secret == c.Secret }) {
			report.Addf("secret_file: an earlier client has the same secret; give each its own")
		}
	}
	return c
}
