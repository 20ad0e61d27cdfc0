package connect

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"fmt"
	"net/netip"
	"regexp"
	"slices"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/connect/privacyidea"
)

//go:embed privacyidea.example.toml
var privacyIDEAExample string

// PrivacyIDEA answers the plugins that were written for privacyIDEA.
var PrivacyIDEA = Connector{
	Name: "privacyidea", Example: privacyIDEAExample, open: openPrivacyIDEA,
	Short: "Answer privacyIDEA's plugins, for Keycloak, AD FS, Windows logon and others",
	Long: "Answers /validate/check and its companions over HTTPS. The plugin's host has to check the password. A caller is known by\n" +
		"its secret and its network. Connectors keep no state, so several can stand behind one load balancer.",
}

func openPrivacyIDEA(s *service, path string) (func(context.Context) error, error) {
	k, err := config.Parse(path)
	if err != nil {
		return nil, fmt.Errorf("%w; `strongroom connect privacyidea example` prints one to start from", err)
	}
	t := newTable(path, k, slices.Concat(webKeys, []string{"clients"})...)
	service, listener := readWeb(t)
	h := &privacyidea.Handler{Log: s.log}
	for _, plugin := range t.tables("clients", "networks", "secret_file", "service", "double_encoded", "strip_domains", "lower_case") {
		h.Clients = append(h.Clients, readPlugin(plugin, h.Clients))
	}
	if len(h.Clients) == 0 {
		t.problem("clients: at least one table [[clients]] is needed")
	}
	if len(*t.problems) > 0 {
		return nil, &config.Error{Path: path, Problems: *t.problems}
	}
	if err := s.createClusterClient(service, (*client.Client).CanVerify); err != nil {
		return nil, err
	}
	h.Cluster = s.cluster
	return func(ctx context.Context) error { return listener.serve(ctx, s, h) }, nil
}

// pathSecretPattern passes through each plugin's URL unchanged.
var pathSecretPattern = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

func readPlugin(t table, others []privacyidea.Client) privacyidea.Client {
	c := privacyidea.Client{
		Service: t.rawText("service"), DoubleEncoded: t.boolean("double_encoded", false),
		StripDomains: t.list("strip_domains"), LowerCase: t.boolean("lower_case", false),
	}
	if !serviceIDPattern.MatchString(c.Service) {
		t.problem("service: must be in quotes and match %v", serviceIDPattern)
	}
	if err := typed.CheckDomains(c.StripDomains); err != nil {
		t.problem("strip_domains: %w", err)
	}
	for _, text := range t.rawList("networks") {
		network, err := netip.ParsePrefix(text)
		if err != nil || network != network.Masked() || network.Addr().Is4In6() {
			t.problem(`networks: %q must be CIDR without bits behind its mask, such as "192.0.2.0/24" or "192.0.2.20/32"`, text)
		}
		c.Networks = append(c.Networks, network)
	}
	if len(c.Networks) == 0 {
		t.problem(`networks: must be a list in quotes, such as ["192.0.2.0/24"]`)
	}
	if secret := t.word("secret_file", "the secret in the plugin's URL", privacyidea.MinSecret, maxSharedSecret); secret != nil {
		defer secret.Destroy()
		c.Secret = sha256.Sum256(secret.Reveal())
		if !pathSecretPattern.Match(secret.Reveal()) {
			t.problem("secret_file: must have only letters, digits, - and _, because it is part of a URL; use openssl rand -hex 24")
		}
		if slices.ContainsFunc(others, func(other privacyidea.Client) bool { return other.Secret == c.Secret }) {
			t.problem("secret_file: an earlier client has the same secret; give each its own")
		}
	}
	return c
}
