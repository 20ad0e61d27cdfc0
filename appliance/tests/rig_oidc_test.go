package tests

import (
	"cmp"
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
	oidcClientID = "wiki"
	redirectURI  = "https://wiki.acme.example/back" // nothing is sent there
	codeVerifier = "the-code-verifier-of-the-wiki-with-43-bytes"
)

// makeTokenKeys returns a file for token_keys_file. All sites share it, because an RSA key is slow to make.
var makeTokenKeys = sync.OnceValues(func() ([]byte, error) {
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

func (s *site) oidcTable() string {
	s.t.Helper()
	keys, err := makeTokenKeys()
	rig.Check(s.t, err)
	inFile := fmt.Sprintf("[oidc]\ntoken_keys_file = %q", rig.Write(s.t, filepath.Join(s.t.TempDir(), "tokens.pem"), string(keys)))
	return fmt.Sprintf(`%s
[[oidc.clients]]
id = %q
redirect_uris = [%q]
secret_file = "secret"
ldap = true
trusted_browsers = true
`, cmp.Or(s.config.keyTables, inFile), oidcClientID, redirectURI)
}

// openPrompt is a person who comes from the OpenID client, which has checked their password. more adds parameters, such as claims.
func (b *browser) openPrompt(name string, more ...fields) *page {
	b.site.t.Helper()
	challenge := sha256.Sum256([]byte(codeVerifier))
	parameters := url.Values{
		"scope":                 {"openid"},
		"response_type":         {"code"},
		"redirect_uri":          {redirectURI},
		"login_hint":            {name},
		"code_challenge":        {base64.RawURLEncoding.EncodeToString(challenge[:])},
		"code_challenge_method": {"S256"},
	}
	for _, added := range more {
		for key, value := range added {
			parameters.Set(key, value)
		}
	}
	pushed := b.site.callProvider("/oidc/par", parameters)
	if pushed.RequestURI == "" {
		b.site.t.Fatalf("pushing a request for %q: %+v", name, pushed)
	}
	p := b.get("/oidc/authorize?" + url.Values{"client_id": {oidcClientID}, "request_uri": {pushed.RequestURI}}.Encode())
	if p.hasForm("/oidc/prompt", nil) { // a script sends it, once the browser has its cookie
		return p.submit("/oidc/prompt", nil)
	}
	return p
}

var onwardPattern = regexp.MustCompile(`<a id="onward" href="([^"]*)"`)

// readRedirect returns the parameters with which the page leads back to the client, such as code or error; none on other pages.
func (p *page) readRedirect() url.Values {
	p.browser.site.t.Helper()
	target, err := url.Parse(cmp.Or(p.header.Get("Location"), html.UnescapeString(findGroup(onwardPattern, p.html))))
	rig.Check(p.browser.site.t, err)
	return target.Query()
}

// idToken has the claims that tests look at.
type idToken struct {
	Subject string   `json:"sub"`
	Account string   `json:"strongroom_account"`
	Method  string   `json:"strongroom_method"`
	AMR     []string `json:"amr"`
}

// redeemCode exchanges an authorisation code. It returns nil if the provider answers invalid_grant.
func (s *site) redeemCode(code string) *idToken {
	s.t.Helper()
	answer := s.callProvider("/oidc/token", url.Values{
		"grant_type":    {"authorization_code"},
		"code":          {code},
		"redirect_uri":  {redirectURI},
		"code_verifier": {codeVerifier},
	})
	if answer.Error == "invalid_grant" {
		return nil
	}
	parts := strings.Split(answer.IDToken, ".")
	if len(parts) != 3 {
		s.t.Fatalf("redeeming an authorisation code: %+v", answer)
	}
	claims, err := base64.RawURLEncoding.DecodeString(parts[1])
	rig.Check(s.t, err)
	token := &idToken{}
	rig.Check(s.t, json.Unmarshal(claims, token))
	return token
}

type providerAnswer struct {
	RequestURI  string `json:"request_uri"`
	IDToken     string `json:"id_token"`
	Error       string `json:"error"`
	Description string `json:"error_description"`
}

func (s *site) callProvider(path string, parameters url.Values) (answer providerAnswer) {
	s.t.Helper()
	parameters.Set("client_id", oidcClientID)
	parameters.Set("client_secret", rig.Secret)
	s.postForJSON(s.portalURL+path, parameters, &answer)
	return answer
}

// postForJSON sends a form, and decodes the answer. An error of the server ends the test.
func (s *site) postForJSON(address string, form url.Values, answer any) {
	s.t.Helper()
	response, err := s.web.PostForm(address, form)
	rig.Check(s.t, err)
	defer response.Body.Close()
	rig.Check(s.t, json.NewDecoder(response.Body).Decode(answer))
	if response.StatusCode >= http.StatusInternalServerError {
		s.t.Fatalf("%s answers %s: %+v", address, response.Status, answer)
	}
}
