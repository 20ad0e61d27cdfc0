package connect

import (
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/connect/oidc"
	"strongroom.internal/appliance/internal/connect/portal"
)

// readOIDC reads the portal's table [oidc]; nil if there is none.
func readOIDC(t table, c portal.Config, log hclog.Logger) *oidc.Provider {
	if !t.keys.Exists("oidc") {
		return nil
	}
	t = t.table("oidc", "token_keys_file", "clients")
	p := &oidc.Provider{Issuer: strings.TrimSuffix(c.URL, "/")}
	var err error
	if path := config.Beside(t.file, t.text("token_keys_file")); path == "" {
		t.problem("token_keys_file: is needed; `strongroom connect portal key FILE` makes one")
	} else if p.Keys, err = oidc.OpenTokenKeys(path, log); err != nil {
		t.problem("token_keys_file: %w", err)
	}
	for _, t := range t.tables("clients", "id", "redirect_uris", "secret_file", "keys_url", "keys_file",
		"hint_issuer", "hint_audience", "hint_tenant", "account_claim", "ldap", "trusted_browsers") {
		client := readOIDCClient(t, log)
		if slices.ContainsFunc(p.Clients, func(other *oidc.Client) bool { return other.ID == client.ID }) {
			t.problem("id: another client has %q too", client.ID)
		}
		if client.LDAP && c.Directory == nil {
			t.problem("ldap: needs the table [ldap]")
		}
		p.Clients = append(p.Clients, client)
	}
	if len(p.Clients) == 0 {
		t.problem("needs at least one table [[oidc.clients]]")
	}
	return p
}

func readOIDCClient(t table, log hclog.Logger) *oidc.Client {
	c := &oidc.Client{
		ID: t.text("id"), RedirectURIs: t.list("redirect_uris"), LDAP: t.boolean("ldap", false), TrustedBrowsers: t.boolean("trusted_browsers", false),
		HintIssuer: t.text("hint_issuer"), HintAudience: t.text("hint_audience"), HintTenant: t.text("hint_tenant"), AccountClaim: t.text("account_claim"),
	}
	if t.keys.Exists("secret_file") {
		if c.Secret = wireSecret(t.secret("secret_file", "the client's secret", 32, maxSharedSecret)); c.Secret.IsZero() {
			return c
		}
	}
	var err error
	switch address, path := t.text("keys_url"), config.Beside(t.file, t.text("keys_file")); {
	case address != "" && path != "":
		t.problem("keys_url: doesn't go with keys_file")
		return c
	case address != "":
		if c.Keys, err = oidc.KeysAt(address, log); err != nil {
			t.problem("keys_url: %w", err)
		}
	case path != "":
		if c.Keys, err = oidc.KeysIn(path, log); err != nil {
			t.problem("keys_file: %w", err)
		}
	}
	t.report(c.Problems()...)
	return c
}
