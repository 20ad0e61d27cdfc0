package connect

import (
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// oidcSettings is the portal's table [oidc].
type oidcSettings struct {
	// The folder with the public keys of all portals' modules, a file `*.pem` for each. Limits: up to 32 files of 64 KiB; goes with `module`.
	PublicKeysDir string `toml:"public_keys_dir" path:""`
	// A file with private keys, for portals without `module`; the same for all. `strongroom connect portal key FILE`
	// generates it. Limits: mode 600.
	TokenKeysFile string `toml:"token_keys_file" path:""`
	// For how many hours after a sign-in the clients with `ask_password` ask for nothing. Default: 10. Limits: 1 to 24.
	SessionHours *int `toml:"session_hours"`
	// Sends `email_verified` as false. Set it to false only if users can't change their own address in the directory.
	// Default: true, or false in a tenant that is older than feature level 10.
	UnverifiedEmail *bool `toml:"unverified_email"`
	// The TPM or token of this machine, with the key that signs ID tokens. Limits: not that of a node.
	Module *oidcModuleSettings `toml:"module"`
	// The sign-in services that send users to the portal. Limits: each needs `public`, `secret_file`, `keys_url` or `keys_file`. Required.
	Clients []oidcClientSettings `toml:"clients"`
}

// The cluster remembers a logout for 25 hours.
const defaultSessionHours, maxSessionHours = 10, 24

type oidcClientSettings struct {
	// The `client_id`. Limits: 1 to 128 characters of ASCII, unique. Required.
	ID string `toml:"id"`
	// What the prompt and trusted devices call this service. Default: the host to which the user goes back.
	// Limits: up to 64 bytes.
	Name string `toml:"name" example:"\"Intranet\""`
	// The addresses to which users may be sent back. They are compared byte by byte. Limits: up to 512 characters each; https, or
	// http on localhost. Required.
	RedirectURIs []string `toml:"redirect_uris" example:"[\"https://intranet.acme.example/callback\"]"`
	// The file with the client's secret, for the token endpoint, pushed requests and HS256. Limits: one line of 32 to
	// 253 bytes, mode 600; with `public`, from 1 byte.
	SecretFile *string `toml:"secret_file" path:""`
	// The file with the secret that `secret_file` replaces. Both are accepted until you remove this key. Limits: as for
	// `secret_file`, which it needs.
	PreviousSecretFile *string `toml:"previous_secret_file" path:""`
	// The portal asks for the password too, as an application expects of its provider. Limits: needs `secret_file` or `public`, and
	// the table `ldap`; not with `keys_url`, `keys_file` or `hint_issuer`.
	AskPassword bool `toml:"ask_password"`
	// It is a command line or an app, which can keep no secret and must use PKCE. Its addresses can have an app's own
	// scheme, and any port on `127.0.0.1` and `[::1]`. With `secret_file`, it must send that secret, and gains no right
	// by it. Limits: needs `ask_password`; not with `allow_enrolment` or `refresh_tokens`.
	Public bool `toml:"public"`
	// For how many minutes its ID tokens and access tokens last. An ID token outlives a suspension. Default: 5. Limits: 1 to the length
	// of `session_hours`; needs `ask_password`.
	TokenMinutes *int `toml:"token_minutes"`
	// It gets refresh tokens, which renew its access tokens until the user's session ends. Limits: needs `ask_password`;
	// not with `public`.
	RefreshTokens bool `toml:"refresh_tokens"`
	// How its ID tokens are signed. Default: `RS256`. Limits: `RS256`, or `ES256`, which needs `module`.
	TokenAlgorithm string `toml:"token_algorithm"`
	// The groups whose members may use the client, by distinguished name or id. Default: everyone. Limits: needs the table `ldap`.
	AllowedGroups []string `toml:"allowed_groups" example:"[\"cn=staff,ou=groups,dc=acme,dc=example\"]"`
	// The distinguished name of the entry whose groups, at any depth, are in the claim `groups`. A name that several of
	// them have is left out, unless the group is in `allowed_groups`. Default: all groups. Limits: needs `ask_password`.
	GroupsUnder string `toml:"groups_under" example:"\"ou=groups,dc=acme,dc=example\""`
	// The addresses to which users may be sent after a logout. Limits: as for `redirect_uris`.
	PostLogoutRedirectURIs []string `toml:"post_logout_redirect_uris" example:"[\"https://intranet.acme.example/\"]"`
	// The address to which the portal posts a logout token after a sign-out, a suspension, a reset or a theft report.
	// Default: the application isn't notified. Limits: up to 512 characters; https, or http on localhost.
	BackChannelLogoutURI string `toml:"backchannel_logout_uri" example:"\"https://intranet.acme.example/callback?logout=backchannel\""`
	// Only a passkey counts as the second factor for this client.
	RequirePasskey bool `toml:"require_passkey"`
	// The URL of the JWK set that signs hints or, without `hint_issuer`, requests. It is read every hour, and when a key is unknown.
	// Limits: not with `keys_file`.
	KeysURL string `toml:"keys_url"`
	// A file with that JWK set. Limits: not with `keys_url`.
	KeysFile string `toml:"keys_file" path:""`
	// The `iss` of an `id_token_hint`. If it is set, only a hint proves the first factor. Limits: needs `keys_url` or `keys_file`.
	HintIssuer string `toml:"hint_issuer"`
	// The hint's `aud`. Default: `id`. Limits: needs `hint_issuer`.
	HintAudience string `toml:"hint_audience"`
	// The hint's `tid`. Default: any. Limits: needs `hint_issuer`.
	HintTenant string `toml:"hint_tenant"`
	// The claim of the hint that names the account. Default: `oid`. Limits: needs `hint_issuer`.
	AccountClaim string `toml:"account_claim"`
	// The name is looked up in the directory, which then names the account. Limits: needs the table `ldap`.
	LDAP bool `toml:"ldap"`
	// A trusted browser needs no code, unless the request has `prompt=login` or `max_age`. With `ask_password`, only a
	// `max_age` of 0 counts.
	TrustedBrowsers bool `toml:"trusted_browsers"`
	// Users who have never had a second factor can enrol at the prompt. Anyone with the client's secret or key can then
	// take over their accounts.
	AllowEnrolment bool `toml:"allow_enrolment"`
	// The prompt leads to "My account" and back, also without the table `ldap`. The client's assertion replaces the password there.
	AllowMyAccount bool `toml:"allow_my_account"`
}

// newProvider builds the OpenID provider and its clients from [oidc]. It returns nil if the table is absent.
func (s *oidcSettings) newProvider(file config.Report, c portal.Config, log hclog.Logger) *oidc.Provider {
	if s == nil {
		return nil
	}
	report := file.Table("oidc")
	p := &oidc.Provider{Issuer: strings.TrimSuffix(c.URL, "/"), UnverifiedEmail: s.UnverifiedEmail}
	hours := defaultSessionHours
	if s.SessionHours != nil {
		hours = *s.SessionHours
	}
	if hours < 1 || hours > maxSessionHours {
		report.Addf("session_hours: must be 1 to %d, not %d", maxSessionHours, hours)
	}
	p.SessionLife = time.Duration(hours) * time.Hour
	p.Keys = s.openTokenKeys(report, log)
	for i, settings := range s.Clients {
		report := report.Item("clients", i)
		client := settings.newClient(report, log)
		if slices.ContainsFunc(p.Clients, func(other *oidc.Client) bool { return other.ID == client.ID }) {
			report.Addf("id: another client has %q too", client.ID)
		}
		if client.LDAP && c.Directory == nil {
			report.Addf("ldap: needs the table [ldap]")
		}
		if client.AskPassword && c.Directory == nil {
			report.Addf("ask_password: needs the table [ldap]")
		}
		if len(client.AllowedGroups) > 0 && !client.AskPassword && c.Directory == nil {
			report.Addf("allowed_groups: needs the table [ldap]")
		}
		client.TokenLife = settings.readTokenLife(report, hours)
		client.TokenAlgorithm = settings.readTokenAlgorithm(report, s.Module != nil)
		p.Clients = append(p.Clients, client)
	}
	if len(p.Clients) == 0 {
		report.Addf("needs at least one table [[oidc.clients]]")
	}
	return p
}

func (s oidcClientSettings) readTokenAlgorithm(report config.Report, hasModule bool) string {
	switch s.TokenAlgorithm {
	case "", "RS256":
	case "ES256":
		if !hasModule {
			report.Addf("token_algorithm: ES256 needs the table [oidc.module]")
		}
	default:
		report.Addf(`token_algorithm: must be "RS256" or "ES256", not %q`, s.TokenAlgorithm)
	}
	return s.TokenAlgorithm
}

// readTokenLife validates token_minutes, and returns the lifetime of the client's tokens. Zero means the default.
func (s oidcClientSettings) readTokenLife(report config.Report, sessionHours int) time.Duration {
	switch minutes := s.TokenMinutes; {
	case minutes == nil:
	case !s.AskPassword:
		report.Addf("token_minutes: needs ask_password")
	case *minutes < 1 || *minutes > sessionHours*60:
		report.Addf("token_minutes: must be 1 to %d, which is session_hours, not %d", sessionHours*60, *minutes)
	default:
		return time.Duration(*minutes) * time.Minute
	}
	return 0
}

// readSecret returns the client's secret in a file. It is zero if there is no path, or after a reported problem.
func (s oidcClientSettings) readSecret(report config.Report, key string, path *string) wire.Secret {
	if path == nil {
		return wire.Secret{}
	}

	file := secretFile{key: key, path: *path, what: "the client's secret", least: 32, most: maxSharedSecret}
	if s.Public { // the app's maker may have chosen it, and it protects nothing
		file.least = 1
	}
	return moveToWireSecret(file.read(report))
}

func (s oidcClientSettings) newClient(report config.Report, log hclog.Logger) *oidc.Client {
	c := &oidc.Client{
		ID: s.ID, Name: s.Name, RedirectURIs: s.RedirectURIs, LDAP: s.LDAP, TrustedBrowsers: s.TrustedBrowsers,
		HintIssuer: s.HintIssuer, HintAudience: s.HintAudience, HintTenant: s.HintTenant, AccountClaim: s.AccountClaim,
		AllowEnrolment: s.AllowEnrolment, AllowMyAccount: s.AllowMyAccount, Public: s.Public,
		AskPassword: s.AskPassword, RequirePasskey: s.RequirePasskey, GroupsUnder: s.GroupsUnder, LogoutRedirectURIs: s.PostLogoutRedirectURIs,
		BackChannelLogoutURI: s.BackChannelLogoutURI, RefreshTokens: s.RefreshTokens,
	}
	if len(s.AllowedGroups) > 0 { // an empty list means the default
		c.AllowedGroups = readAllowedGroups(report, s.AllowedGroups)
	}
	if _, err := directory.NormalDN(s.GroupsUnder); s.GroupsUnder != "" && err != nil {
		report.Addf("groups_under: %w", err)
	}

	c.Secret = s.readSecret(report, "secret_file", s.SecretFile)
	c.PreviousSecret = s.readSecret(report, "previous_secret_file", s.PreviousSecretFile)
	if s.SecretFile != nil && c.Secret.IsZero() {
		return c
	}

	var err error
	switch {
	case s.KeysURL != "" && s.KeysFile != "":
		report.Addf("keys_url: can't be used with keys_file")
		return c
	case s.KeysURL != "":
		if c.Keys, err = oidc.KeysAt(s.KeysURL, log); err != nil {
			report.Addf("keys_url: %w", err)
		}
	case s.KeysFile != "":
		if c.Keys, err = oidc.KeysIn(s.KeysFile, log); err != nil {
			report.Addf("keys_file: %w", err)
		}
	}
	report.Add(c.Problems()...)
	return c
}
