//go:build e2e && interop

package signins

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// tokensPerKey is how many tokens each application gets at least, before the change of key and after it.
const tokensPerKey = 3

// application is a client of another maker.
type application struct {
	clientID string
	signIn   func(t *testing.T, v *visit, p person) // ends the test unless the application knows who has signed in
}

func TestInteropApplicationsSignInWhileTheKeyChanges(t *testing.T) {
	for _, program := range []string{"vault", "oauth2-proxy"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%v. Run `micromamba create -y -p /opt/applications -c conda-forge vault oauth2-proxy`, "+
				"and put /opt/applications/bin at the end of PATH", err)
		}
	}
	commandLine := t.TempDir()
	rig.Check(t, os.CopyFS(commandLine, os.DirFS("../browser/testdata/oidc"))) // for its version of openid-client
	rig.Check(t, os.CopyFS(commandLine, os.DirFS("testdata")))
	rig.Shell(t, commandLine, "npm ci --silent --ignore-scripts --no-audit")
	rack := rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1})
	for _, hardware := range []firmwaresim.Hardware{firmwaresim.TPM, firmwaresim.SoftHSM} {
		t.Run(string(hardware), func(t *testing.T) {
			module := rig.NewPortalModule(t, hardware)
			first := module.MakeKey()
			module.Table = strings.Replace(module.Table, "[oidc]\n", "[oidc]\nunverified_email = false\n", 1) // for oauth2-proxy
			s := startSite(t, rack, module)
			applications := []application{s.startVault(), s.startProxy(), s.describeCommandLine(commandLine)}
			stop := s.keepSigningIn(applications)
			defer stop()
			s.awaitTokens(applications, 1)
			next := module.MakeKey("--signs-in", "10s")
			s.awaitTokens(applications, 2)
			stop()
			for _, a := range applications {
				t.Logf("%s: sign-ins by key: %v", a.clientID, s.countTokens(a.clientID))
			}
			if counts := s.countTokens("vault"); counts[first.ID] == 0 || counts[next.ID] == 0 {
				t.Errorf("Vault's tokens aren't signed by %s and %s", first.ID, next.ID)
			}
		})
	}
}

// site is a portal behind a proxy, which sees the ID tokens.
type site struct {
	t         *testing.T
	url       string
	addresses map[string]string // on loopback, by the origin in sso.md
	people    []*person         // one for each application

	mu     sync.Mutex
	tokens map[string]map[string]int // by client and key id
}

const (
	vaultOrigin, vaultCLIOrigin = "https://vault.acme.example", "http://localhost:8250"
	proxyOrigin, upstreamOrigin = "https://app.acme.example", "http://127.0.0.1:8080"
)

func startSite(t *testing.T, rack *rig.Rack, module *rig.PortalModule) *site {
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "Signed in as ", r.Header.Get("X-Forwarded-Email"))
	}))
	t.Cleanup(upstream.Close)
	front := httptest.NewUnstartedServer(nil)
	s := &site{t: t, url: "http://" + front.Listener.Addr().String(), tokens: map[string]map[string]int{}}
	s.addresses = map[string]string{
		vaultOrigin: rig.FreeAddress(t), vaultCLIOrigin: rig.FreeAddress(t), proxyOrigin: rig.FreeAddress(t), upstreamOrigin: upstream.Listener.Addr().String(),
	}
	tenant, logins := rack.Tenant(t), makeLogins(3)
	directory := rig.StartCompany(t, logins...)
	directory.AddGroup("Admins", logins...)
	directory.AddGroup("Staff", "Admins")
	s.people = enrolPeople(tenant, directory, logins)

	clients := s.readRecipe("block:vault-client") + s.readRecipe("block:oauth2-proxy-client") +
		s.readRecipe("block:app-client")
	clients = strings.ReplaceAll(clients, "[[portal.", "[[")
	portal := tenant.Portal(fmt.Sprintf("url = %q\nproxies = [\"127.0.0.1\"]\n", s.url) + directory.Table() + module.Table + clients + `token_algorithm = "ES256"`)
	portal.Shows("/metrics", `strongroom_connector_ready{check="module",connector="portal"} 1`)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: portal.Address()})
	proxy.ModifyResponse = s.recordToken
	front.Config.Handler = proxy
	front.Start()
	t.Cleanup(front.Close)
	return s
}

// readRecipe returns a named block, with the test's own addresses and secrets.
func (s *site) readRecipe(name string) string {
	block := codeblock.Text(s.t, name)
	for origin := range s.addresses {
		block = strings.ReplaceAll(block, origin, "http://localhost:"+s.portOf(origin))
	}
	block = regexp.MustCompile(`"\w+\.secret"`).ReplaceAllString(block, `"secret"`)
	return strings.NewReplacer("https://2fa.acme.example", s.url, "CLIENT-SECRET", rig.Secret, "COOKIE-SECRET", rig.Secret[:32]).Replace(block)
}

func (s *site) portOf(origin string) string {
	return strings.TrimPrefix(s.addresses[origin], "127.0.0.1:")
}

func (s *site) recordToken(response *http.Response) error {
	if response.Request.URL.Path != "/oidc/token" {
		return nil
	}
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	var answer map[string]any
	_ = json.Unmarshal(body, &answer) // without a token, the next line fails
	token, err := jwt.ParseSigned(fmt.Sprint(answer["id_token"]), []jose.SignatureAlgorithm{jose.RS256, jose.ES256})
	if err != nil {
		s.t.Errorf("the token endpoint answers %s: %s", response.Status, body)
		return err
	}
	var claims jwt.Claims
	if err := token.UnsafeClaimsWithoutVerification(&claims); err != nil { // the applications verify it
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	client := claims.Audience[0]
	if s.tokens[client] == nil {
		s.tokens[client] = map[string]int{}
	}
	s.tokens[client][token.Headers[0].KeyID]++
	return nil
}

func (s *site) countTokens(clientID string) (byKey map[string]int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.tokens[clientID])
}

// awaitTokens waits until each application has had enough tokens from this many keys.
func (s *site) awaitTokens(applications []application, keys int) {
	for _, a := range applications {
		rig.Eventually(s.t, func(context.Context) error {
			counts := s.countTokens(a.clientID)
			maps.DeleteFunc(counts, func(_ string, count int) bool { return count < tokensPerKey })
			if len(counts) < keys && !s.t.Failed() {
				return fmt.Errorf("%s has enough tokens from only %d keys", a.clientID, len(counts))
			}
			return nil
		})
	}
}

// keepSigningIn has a person for each application, who signs in up to four times a second. Only the first time needs a password and a code.
func (s *site) keepSigningIn(applications []application) (stop func()) {
	var isStopped atomic.Bool
	var people sync.WaitGroup
	for i, a := range applications {
		people.Go(func() {
			s.t.Run(a.clientID, func(t *testing.T) {
				v := newVisit(s.url, &http.Transport{DisableKeepAlives: true})
				for pace := time.Tick(time.Second / 4); !isStopped.Load(); <-pace {
					a.signIn(t, v, *s.people[i])
				}
			})
		})
	}
	return func() {
		isStopped.Store(true)
		people.Wait()
	}
}

var onwardPattern = regexp.MustCompile(`id="onward" href="([^"]*)"`)

// walkThroughPortal opens an address, and answers the portal's pages until it is back at the application.
func (v *visit) walkThroughPortal(address string, p person) {
	v.readAnswer(v.web.Get(address))
	if strings.Contains(v.page, `action="/oidc/password"`) {
		v.enterPasswordAndCode(p)
	}
	if strings.Contains(v.page, `action="/oidc/confirm"`) {
		v.submitForm("/oidc/confirm", url.Values{})
	}
	if link := onwardPattern.FindStringSubmatch(v.page); link != nil && v.err == nil {
		v.readAnswer(v.web.Get(html.UnescapeString(link[1])))
	}
}

func (v *visit) requireGreeting(t *testing.T, p person) {
	t.Helper()
	rig.Check(t, v.err)
	if v.page != "Signed in as "+p.login+"@mail.example" {
		t.Fatalf("the last page is %s", v.page)
	}
}

const printedAddressPattern = `(http://\S+/oidc/authorize\S+)\n`

var adminPolicyPattern = regexp.MustCompile(`identity_policies +\["admin"\]`)

func (s *site) startVault() application {
	dir, server := s.t.TempDir(), "VAULT_ADDR=http://"+s.addresses[vaultOrigin]
	rig.Start(s.t, "env", "HOME="+dir, "vault", "server", "-dev", "-dev-no-store-token", "-dev-root-token-id=root",
		"-dev-listen-address="+s.addresses[vaultOrigin]).Await("Development mode should NOT")
	rig.Shell(s.t, dir, "export VAULT_TOKEN=root HOME="+dir+" "+server+"\n"+s.readRecipe("block:vault-setup"))
	return application{clientID: "vault", signIn: func(t *testing.T, v *visit, p person) {
		login := rig.Start(t, "env", "HOME="+dir, server, "vault", "login", "-no-store", "-method=oidc", "skip_browser=true",
			"listenaddress=127.0.0.1", "port="+s.portOf(vaultCLIOrigin))
		defer login.Stop()
		v.walkThroughPortal(login.Await(printedAddressPattern), p)
		if !errors.Is(v.err, io.EOF) && !errors.Is(v.err, io.ErrUnexpectedEOF) { // the command can end before it has sent its last page
			rig.Check(t, v.err)
		}
		rig.Eventually(t, func(context.Context) error {
			if said := login.Said(); !adminPolicyPattern.MatchString(said) {
				return fmt.Errorf("the browser has the error %v, and the command says %s", v.err, said)
			}
			return nil
		})
	}}
}

func (s *site) startProxy() application {
	config := rig.Write(s.t, filepath.Join(s.t.TempDir(), "proxy.cfg"), s.readRecipe("block:oauth2-proxy-settings"))
	rig.Start(s.t, "oauth2-proxy", "--config", config, "--http-address", s.addresses[proxyOrigin])
	rig.AwaitPort(s.t, s.addresses[proxyOrigin])
	return application{clientID: "proxy", signIn: func(t *testing.T, v *visit, p person) {
		v.walkThroughPortal("http://localhost:"+s.portOf(proxyOrigin)+"/oauth2/sign_out", p) // which leads to a new sign-in
		v.requireGreeting(t, p)
	}}
}

func (s *site) describeCommandLine(dir string) application {
	return application{clientID: "app", signIn: func(t *testing.T, v *visit, p person) {
		login := rig.Start(t, "node", filepath.Join(dir, "login.mjs"), s.url, "app", "ES256")
		defer login.Stop()
		v.walkThroughPortal(login.Await(printedAddressPattern), p)
		v.requireGreeting(t, p)
	}}
}
