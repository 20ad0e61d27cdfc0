// Package oidc is an OpenID provider: it checks requests, and signs ID tokens. It has no pages and stores nothing.
//
// An ordinary client leaves the password to the portal. Any other client asks only for the second factor, and must prove that it has
// checked the first one. It does that with a hint that a trusted issuer has signed (the profile of Entra ID's external MFA), with a
// signed request (RFC 9101), or with a pushed one (RFC 9126).
package oidc

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
)

// The paths of the endpoints, below the issuer.
const (
	DiscoveryPath = "/.well-known/openid-configuration"
	KeysPath      = "/oidc/keys"
	AuthorizePath = "/oidc/authorize"
	PushPath      = "/oidc/par"
	TokenPath     = "/oidc/token"
	UserinfoPath  = "/oidc/userinfo"
	LogoutPath    = "/oidc/logout"
)

// Provider is an OpenID provider.
type Provider struct {
	Issuer  string
	Keys    *TokenKeys
	Clients []*Client

	SessionLife time.Duration // of the session that ordinary clients share
	// UnverifiedEmail says whether people can choose their own address in the directory; nil: nobody has said.
	UnverifiedEmail *bool
}

// HasOrdinaryClients reports whether the provider has sessions, userinfo and logout.
func (p *Provider) HasOrdinaryClients() bool {
	return slices.ContainsFunc(p.Clients, func(c *Client) bool { return c.AskPassword })
}

// LeadsToAccounts reports whether the prompt of any client leads to the person's account. p may be nil.
func (p *Provider) LeadsToAccounts() bool {
	return p != nil && slices.ContainsFunc(p.Clients, func(c *Client) bool { return c.AllowMyAccount })
}

// Client is a sign-in service. Errors name its fields by the keys of the configuration file.
type Client struct {
	ID           string
	Name         string // that people see; empty: the host of the redirect URI
	RedirectURIs []string
	Secret       wire.Secret // for the code flow, pushed requests, and requests that are signed with HMAC
	// PreviousSecret also counts, so that a rotation needs no outage. It is zero at other times.
	PreviousSecret wire.Secret
	Keys           *ClientKeys // sign its hints or, without a HintIssuer, its requests
	// With a HintIssuer, a signed hint is the only proof that counts.
	HintIssuer, HintAudience, HintTenant, AccountClaim string

	LDAP               bool // the directory turns the name into an account
	TrustedBrowsers    bool
	AllowEnrolment     bool // its prompt enrols a newcomer
	AllowMyAccount     bool // its prompt leads to the person's account
	RequirePasskey     bool
	LogoutRedirectURIs []string
	AllowedGroups      []string // each a directory.NormalGroup; empty: everybody
	TokenAlgorithm     string   // one of TokenAlgorithms; empty: the first

	BackChannelLogoutURI string // empty: it isn't told when a session ends

	AskPassword bool          // it is an ordinary client. Only those have the following
	Public      bool          // it can keep no secret: see public.go
	TokenLife   time.Duration // 0: DefaultTokenLife
	GroupsUnder string        // the distinguished name above the groups that it learns of; empty: all

	RefreshTokens bool // it can renew its access tokens while their session lasts
}

// Problems lists everything that is wrong with the client.
func (c *Client) Problems() (problems []error) {
	if c.ID == "" || len(c.ID) > 128 || !isPrintableASCII(c.ID) {
		problems = append(problems, errors.New("id: must be 1 to 128 characters of ASCII"))
	}
	if c.Name != "" && !isValidName(c.Name, maxServiceName) {
		problems = append(problems, fmt.Errorf("name: must be one line of up to %d bytes", maxServiceName))
	}
	if len(c.RedirectURIs) == 0 {
		problems = append(problems, errors.New("redirect_uris: needs at least one"))
	}
	for _, uri := range c.RedirectURIs {
		if err := c.checkReturnAddress(uri); err != nil {
			problems = append(problems, fmt.Errorf("redirect_uris: %w", err))
		}
	}
	for _, uri := range c.LogoutRedirectURIs {
		if err := c.checkReturnAddress(uri); err != nil {
			problems = append(problems, fmt.Errorf("post_logout_redirect_uris: %w", err))
		}
	}
	if err := checkURL(c.BackChannelLogoutURI); c.HasBackChannelLogout() && err != nil {
		problems = append(problems, fmt.Errorf("backchannel_logout_uri: %w", err))
	}
	if c.Public {
		problems = append(problems, c.listProblemsOfPublic()...)
	}
	if c.RefreshTokens {
		problems = append(problems, c.listProblemsOfRefresh()...)
	}
	if c.Secret.IsZero() && !c.PreviousSecret.IsZero() {
		problems = append(problems, errors.New("previous_secret_file: needs secret_file"))
	}
	switch {
	case c.AskPassword && (c.Keys != nil || c.HintIssuer != ""):
		problems = append(problems, errors.New("ask_password: can't be used with keys_url, keys_file or hint_issuer, "+
			"which are for a client that checks the password itself"))
	case c.AskPassword && c.Secret.IsZero() && !c.Public:
		problems = append(problems, errors.New("ask_password: needs secret_file, or public = true for a command line or an app"))
	case !c.AskPassword && c.GroupsUnder != "":
		problems = append(problems, errors.New("groups_under: needs ask_password"))
	case c.HintIssuer != "" && c.Keys == nil:
		problems = append(problems, errors.New("hint_issuer: needs its keys, from keys_url or keys_file"))
	case c.HintIssuer == "" && c.HintAudience+c.HintTenant+c.AccountClaim != "":
		problems = append(problems, errors.New("hint_audience, hint_tenant and account_claim need hint_issuer"))
	case c.Keys == nil && c.Secret.IsZero() && !c.Public:
		problems = append(problems, errors.New("needs secret_file, keys_url or keys_file: otherwise it can't prove that it has checked a password"))
	}
	return problems
}

func checkURL(text string) error {
	u, err := url.Parse(text)
	if err == nil && len(text) <= 512 && isPrintableASCII(text) && !strings.ContainsAny(text, "#* ") && u.User == nil &&
		u.Hostname() != "" && !strings.ContainsAny(u.Host, `;,'"`) {
		at, _ := netip.ParseAddr(u.Hostname())
		if u.Scheme == "https" || u.Scheme == "http" && (at.IsLoopback() || strings.HasSuffix("."+u.Hostname(), ".localhost")) {
			return nil
		}
	}
	return fmt.Errorf("%q must be an exact https URL of up to 512 characters, without # or *; only localhost may have http", text)
}

func isPrintableASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' })
}

// Error is a refusal in the terms of OAuth. Its description is for the client's administrator, and quotes nothing that was sent.
type Error struct {
	Code        string `json:"error"`
	Description string `json:"error_description"`
}

func (e *Error) Error() string { return e.Description }

// Codes of errors that callers tell apart, or make.
const (
	AccessDenied  = "access_denied"
	InvalidClient = "invalid_client"
	InvalidGrant  = "invalid_grant"
	LoginRequired = "login_required"
	Unavailable   = "temporarily_unavailable"
)

// Invalid is the error invalid_request.
func Invalid(description string) *Error { return &Error{"invalid_request", description} }

// AddQuery adds parameters to a registered address, and keeps its own query as it is.
func AddQuery(address string, parameters url.Values) string {
	if strings.Contains(address, "?") {
		return address + "&" + parameters.Encode()
	}
	return address + "?" + parameters.Encode()
}

// FindClient returns the client with this id, or nil if there is none.
func (p *Provider) FindClient(id string) *Client {
	if i := slices.IndexFunc(p.Clients, func(c *Client) bool { return c.ID == id }); i >= 0 {
		return p.Clients[i]
	}
	return nil
}

const maxServiceName = 64

// ServiceName is what people call the service from which a request comes.
func (p *Provider) ServiceName(q Request) string {
	if c := p.FindClient(q.Client); c != nil && c.Name != "" {
		return c.Name
	}
	u, _ := url.Parse(q.RedirectURI) // Client.Problems has checked it
	host := u.Hostname()
	if p.IsPublic(q) { // its address tells people nothing
		host = q.Client
	}
	return host[max(0, len(host)-maxServiceName):]
}

// Discovery is the provider's metadata.
func (p *Provider) Discovery() map[string]any {
	scopes, claims := []string{"openid"}, []string{"sub", "acr", "amr", "auth_time", "preferred_username"}
	authentications := []string{"client_secret_basic", "client_secret_post"}
	if slices.ContainsFunc(p.Clients, func(c *Client) bool { return c.Public }) {
		authentications = append(authentications, "none")
	}
	grantTypes := []string{CodeGrant, "implicit"}
	if p.HasRefreshTokens() {
		grantTypes = append(grantTypes, RefreshGrant)
	}

	metadata := map[string]any{
		"issuer": p.Issuer, "jwks_uri": p.Issuer + KeysPath, "authorization_endpoint": p.Issuer + AuthorizePath,
		"token_endpoint": p.Issuer + TokenPath, "pushed_authorization_request_endpoint": p.Issuer + PushPath,

		"response_types_supported":                       []string{"code", "id_token"},
		"response_modes_supported":                       []string{"query", "form_post"},
		"grant_types_supported":                          grantTypes,
		"subject_types_supported":                        []string{"public"},
		"id_token_signing_alg_values_supported":          p.Keys.ListAlgorithms(),
		"request_object_signing_alg_values_supported":    slices.Concat(publicKeyAlgorithms, hmacAlgorithms),
		"token_endpoint_auth_methods_supported":          authentications,
		"code_challenge_methods_supported":               []string{"S256"},
		"acr_values_supported":                           possessionACRs,
		"claim_types_supported":                          []string{"normal"},
		"claims_parameter_supported":                     true,
		"request_parameter_supported":                    true,
		"request_uri_parameter_supported":                false,
		"authorization_response_iss_parameter_supported": true,
		"backchannel_logout_supported":                   true,
		"backchannel_logout_session_supported":           true,
	}
	if p.HasOrdinaryClients() {
		metadata["userinfo_endpoint"], metadata["end_session_endpoint"] = p.Issuer+UserinfoPath, p.Issuer+LogoutPath
		scopes = ordinaryScopes
		claims = append(claims, "name", "given_name", "family_name", "email", "email_verified", "groups", "sid")
	}
	metadata["scopes_supported"], metadata["claims_supported"] = scopes, claims
	return metadata
}
