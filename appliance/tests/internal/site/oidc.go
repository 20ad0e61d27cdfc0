package site

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/tests/rig"
)

// The portal's one OpenID client. It pushes its requests, has the directory look names up, and allows trusted browsers.
const (
	OIDCClientID = "wiki"
	RedirectURI  = "https://wiki.acme.example/back" // nothing is sent there
	CodeVerifier = "the-code-verifier-of-the-wiki-with-43-bytes"
)

// MakeTokenKeys returns a file for token_keys_file. All sites share it, because an RSA key is slow to make.
var MakeTokenKeys = sync.OnceValues(func() ([]byte, error) {
	dir, err := os.MkdirTemp("", "strongroom-oidc")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "tokens.pem")
	if _, err := oidc.PlanKey(path, time.Now()); err != nil {
		return nil, err
	}
	return os.ReadFile(path)
})

func (s *Site) oidcTable() string {
	s.T.Helper()
	keys, err := MakeTokenKeys()
	rig.Check(s.T, err)
	inFile := fmt.Sprintf("[oidc]\ntoken_keys_file = %q",
		rig.Write(s.T, filepath.Join(s.T.TempDir(), "tokens.pem"), string(keys)))
	if s.Config.HasFixedAddresses {
		inFile += "\nunverified_email = false"
	}

	return fmt.Sprintf(`%s
[[oidc.clients]]
id = %q
redirect_uris = [%q]
secret_file = "secret"
ldap = true
trusted_browsers = true
`, cmp.Or(s.Config.KeyTables, inFile), OIDCClientID, RedirectURI)
}

// OpenPrompt is a person who comes from the OpenID client, which has checked their password. more adds parameters, such
// as claims.
func (b *Browser) OpenPrompt(name string, more ...Fields) *Page {
	b.Site.T.Helper()
	challenge := sha256.Sum256([]byte(CodeVerifier))
	parameters := url.Values{
		"scope":                 {"openid"},
		"response_type":         {"code"},
		"redirect_uri":          {RedirectURI},
		"login_hint":            {name},
		"code_challenge":        {base64.RawURLEncoding.EncodeToString(challenge[:])},
		"code_challenge_method": {"S256"},
	}
	for _, added := range more {
		for key, value := range added {
			parameters.Set(key, value)
		}
	}
	pushed := b.Site.CallProvider("/oidc/par", parameters)
	if pushed.RequestURI == "" {
		b.Site.T.Fatalf("pushing a request for %q: %+v", name, pushed)
	}
	p := b.Get("/oidc/authorize?" + url.Values{"client_id": {OIDCClientID}, "request_uri": {pushed.RequestURI}}.Encode())
	if p.HasForm("/oidc/prompt", nil) { // a script sends it, once the browser has its cookie
		return p.Submit("/oidc/prompt", nil)
	}
	return p
}

var onwardPattern = regexp.MustCompile(`<a id="onward" href="([^"]*)"`)

// ReadRedirect returns the parameters with which the page leads back to the client, such as code or error; none on other pages.
func (p *Page) ReadRedirect() url.Values {
	p.Browser.Site.T.Helper()
	target, err := url.Parse(cmp.Or(p.Header.Get("Location"), html.UnescapeString(FindGroup(onwardPattern, p.HTML))))
	rig.Check(p.Browser.Site.T, err)
	return target.Query()
}

// IDToken has the claims that tests look at.
type IDToken struct {
	Subject string   `json:"sub"`
	Account string   `json:"strongroom_account"`
	Method  string   `json:"strongroom_method"`
	AMR     []string `json:"amr"`
}

// RedeemCode exchanges an authorisation code. It returns nil if the provider answers invalid_grant.
func (s *Site) RedeemCode(code string) *IDToken {
	s.T.Helper()
	answer := s.CallProvider("/oidc/token", url.Values{
		"grant_type":    {"authorization_code"},
		"code":          {code},
		"redirect_uri":  {RedirectURI},
		"code_verifier": {CodeVerifier},
	})
	if answer.Error == "invalid_grant" {
		return nil
	}
	parts := strings.Split(answer.IDToken, ".")
	if len(parts) != 3 {
		s.T.Fatalf("redeeming an authorisation code: %+v", answer)
	}
	claims, err := base64.RawURLEncoding.DecodeString(parts[1])
	rig.Check(s.T, err)
	token := &IDToken{}
	rig.Check(s.T, json.Unmarshal(claims, token))
	return token
}

type ProviderAnswer struct {
	RequestURI  string `json:"request_uri"`
	IDToken     string `json:"id_token"`
	Error       string `json:"error"`
	Description string `json:"error_description"`
}

func (s *Site) CallProvider(path string, parameters url.Values) (answer ProviderAnswer) {
	s.T.Helper()
	parameters.Set("client_id", OIDCClientID)
	parameters.Set("client_secret", rig.Secret)
	s.PostForJSON(s.PortalURL+path, parameters, &answer)
	return answer
}

// PostForJSON sends a form, and decodes the answer. An error of the server ends the test.
func (s *Site) PostForJSON(address string, form url.Values, answer any) {
	s.T.Helper()
	response, err := s.Web.PostForm(address, form)
	rig.Check(s.T, err)
	defer response.Body.Close()
	rig.Check(s.T, json.NewDecoder(response.Body).Decode(answer))
	if response.StatusCode >= http.StatusInternalServerError {
		s.T.Fatalf("%s answers %s: %+v", address, response.Status, answer)
	}
}

// SignRequest returns the address of a request that was signed with the client's secret.
func (s *Site) SignRequest(name string, issued time.Time) string {
	challenge := sha256.Sum256([]byte(CodeVerifier))
	encode := base64.RawURLEncoding.EncodeToString
	claims, err := json.Marshal(Object{
		"iss": OIDCClientID, "aud": s.PortalURL, "iat": issued.Unix(),
		"jti": NewToken().Reveal(), "login_hint": name, "scope": "openid",
		"response_type": "code", "redirect_uri": RedirectURI,
		"code_challenge": encode(challenge[:]), "code_challenge_method": "S256",
	})
	rig.Check(s.T, err)
	signed := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(claims)
	mac := hmac.New(sha256.New, []byte(rig.Secret))
	mac.Write([]byte(signed))
	return oidc.AuthorizePath + "?client_id=" + OIDCClientID + "&request=" + signed + "." + encode(mac.Sum(nil))
}
