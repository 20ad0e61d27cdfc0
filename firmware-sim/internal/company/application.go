package company

import (
	"context"
	"crypto/rand"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// application is an ordinary OpenID client. Its only page greets the user, and shows their ID token.
type application struct {
	url, portalURL, secret string
	web                    http.Client
}

const (
	applicationID  = "wiki"
	stateCookie    = "wiki-state"
	softHSMLibrary = "/usr/lib/softhsm/libsofthsm2.so"
)

//go:embed wiki.html
var wikiMarkup string

var wikiPage = template.Must(template.New("wiki").Parse(wikiMarkup))

const moduleTables = `
[oidc]
public_keys_dir = "portal-keys"
[oidc.module]
kind = "pkcs11"
path = "` + softHSMLibrary + `"
token_label = "portal"
pin_file = "portal-module.pin"
softhsm2_conf = "softhsm2.conf"
`

const clientTable = `[[oidc.clients]]
id = "` + applicationID + `"
name = "Wiki"
ask_password = true
trusted_browsers = true
secret_file = "wiki.secret"
redirect_uris = ["%s/callback"]
`

// startApplication returns the portal's tables for it.
func (c *Company) startApplication(ctx context.Context) (tables string, _ error) {
	if err := c.ensurePortalKey(ctx); err != nil {
		return "", fmt.Errorf("making the portal's key in SoftHSM: %w", err)
	}
	secret, err := c.keepSecret("wiki.secret", rand.Text()+rand.Text())
	if err != nil {
		return "", err
	}

	port, err := c.choosePort("wiki.port")
	if err != nil {
		return "", err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		return "", err
	}
	c.wikiURL = "http://localhost:" + port

	a := &application{url: c.wikiURL, portalURL: c.portalURL, secret: secret, web: http.Client{Timeout: time.Minute}}
	routes := http.NewServeMux()
	routes.HandleFunc("GET /{$}", a.beginSignIn)
	routes.HandleFunc("GET /callback", a.showWiki)
	server := &http.Server{Handler: routes, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }()
	c.stops = append(c.stops, func() { _ = server.Close() })
	return moduleTables + fmt.Sprintf(clientTable, a.url), nil
}

// ensurePortalKey gives the portal a token of its own with a key, unless an earlier run has done that.
func (c *Company) ensurePortalKey(ctx context.Context) error {
	tokenDir := c.path("portal-token")
	if err := c.writeFile("softhsm2.conf", "directories.tokendir = "+tokenDir+"\nlog.level = ERROR\n"); err != nil {
		return err
	}
	if keys, _ := os.ReadDir(c.path("portal-keys")); len(keys) > 0 {
		return nil
	}
	pin := rand.Text()
	err := errors.Join(os.RemoveAll(tokenDir), os.Mkdir(tokenDir, 0o700), c.writeFile("portal-module.pin", pin), c.writeFile("portal.toml", moduleTables))
	if err != nil {
		return err
	}
	util := exec.CommandContext(ctx, "softhsm2-util", "--init-token", "--free", "--label", "portal", "--pin", pin, "--so-pin", rand.Text())
	util.Env = append(os.Environ(), "SOFTHSM2_CONF="+c.path("softhsm2.conf"))
	if out, err := util.CombinedOutput(); err != nil {
		return fmt.Errorf("softhsm2-util (apt-get install softhsm2): %w: %s", err, out)
	}
	_, err = c.rack.Run(ctx, "", "connect", "portal", "key", "--config", c.path("portal.toml"))
	return err
}

func (a *application) beginSignIn(w http.ResponseWriter, r *http.Request) {
	state := rand.Text()
	http.SetCookie(w, &http.Cookie{Name: stateCookie, Value: state, HttpOnly: true, SameSite: http.SameSiteLaxMode})
	request := url.Values{
		"client_id": {applicationID}, "response_type": {"code"}, "scope": {"openid profile email"},
		"redirect_uri": {a.url + "/callback"}, "state": {state},
	}
	http.Redirect(w, r, a.portalURL+"/oidc/authorize?"+request.Encode(), http.StatusSeeOther)
}

func (a *application) showWiki(w http.ResponseWriter, r *http.Request) {
	claims, err := a.redeemCode(r)
	if err != nil {
		http.Error(w, fmt.Sprintf("You aren't signed in: %v. Begin again at %s/", err, a.url), http.StatusForbidden)
		return
	}
	text, _ := json.MarshalIndent(claims, "", "  ") // they came as JSON
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_ = wikiPage.Execute(w, map[string]any{"Name": claims["name"], "PortalURL": a.portalURL, "Claims": string(text)})
}

// redeemCode returns the claims of a verified ID token.
func (a *application) redeemCode(r *http.Request) (claims map[string]any, _ error) {
	if state, err := r.Cookie(stateCookie); err != nil || state.Value != r.FormValue("state") {
		return nil, errors.New("this isn't the browser's last sign-in")
	}
	if refusal := r.FormValue("error"); refusal != "" {
		return nil, fmt.Errorf("the portal answers %q", refusal)
	}
	tokens, err := decodeAnswer[map[string]any](a.web.PostForm(a.portalURL+"/oidc/token", url.Values{
		"grant_type": {"authorization_code"}, "code": {r.FormValue("code")}, "redirect_uri": {a.url + "/callback"},
		"client_id": {applicationID}, "client_secret": {a.secret},
	}))
	if err != nil {
		return nil, err
	}
	keys, err := decodeAnswer[jose.JSONWebKeySet](a.web.Get(a.portalURL + "/oidc/keys"))
	if err != nil {
		return nil, err
	}
	token, err := jwt.ParseSigned(fmt.Sprint(tokens["id_token"]), []jose.SignatureAlgorithm{jose.RS256})
	if err != nil {
		return nil, err
	}
	var standard jwt.Claims
	if err := token.Claims(keys, &standard, &claims); err != nil {
		return nil, err
	}
	return claims, standard.Validate(jwt.Expected{Issuer: a.portalURL, AnyAudience: jwt.Audience{applicationID}})
}

func decodeAnswer[T any](response *http.Response, err error) (answer T, _ error) {
	if err != nil {
		return answer, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return answer, fmt.Errorf("%s answers %s", response.Request.URL, response.Status)
	}
	err = json.NewDecoder(response.Body).Decode(&answer)
	return answer, err
}
