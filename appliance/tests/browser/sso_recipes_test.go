//go:build e2e && interop && !race

package browser

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/webauthn"

	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/devtools"
	"strongroom.internal/tests/rig"
)

// application is a running program of another maker.
type application struct {
	name string
	// begin opens the page with which a sign-in begins.
	begin func(chromium.Window)
	// requireAdmin waits until the application has signed somebody in, and knows that they are in the group Admins.
	requireAdmin func(w chromium.Window, login string)
	refusal      string // a regular expression for what it shows for access_denied
}

// recipes are those of sso.md, with the test's own addresses and secrets.
type recipes struct {
	t         *testing.T
	addresses map[string]string // on loopback, by the origin in the manual
	portalURL string
}

const (
	vaultOrigin, vaultCLIOrigin = "https://vault.acme.example", "http://localhost:8250"
	proxyOrigin, upstreamOrigin = "https://app.acme.example", "http://127.0.0.1:8080"
	giteaOrigin, apacheOrigin   = "https://git.acme.example", "https://intranet.acme.example"
)

func TestInteropRecipesSignInToRealApplications(t *testing.T) {
	for _, program := range []string{"vault", "oauth2-proxy", "gitea"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%v. Run `micromamba create -y -p /opt/applications -c conda-forge vault oauth2-proxy gitea`, "+
				"and put /opt/applications/bin at the end of PATH", err)
		}
	}
	r := &recipes{t: t, addresses: map[string]string{}}
	for _, origin := range []string{vaultOrigin, vaultCLIOrigin, proxyOrigin, upstreamOrigin, giteaOrigin, apacheOrigin} {
		r.addresses[origin] = rig.FreeAddress(t)
	}
	s := site.Start(t, site.Config{
		Company: true, People: []string{"ann", "bob", "eve"}, PortalTables: r.readClientTables, HasFixedAddresses: true,
	})
	r.portalURL = s.PortalURL
	s.Directory.AddGroup("Admins", "ann", "bob")
	s.Directory.AddGroup("Staff", "Admins")
	key, _ := s.EnrolPasskey(s.InviteWithID("ann"))
	bobsApp, _ := s.EnrolApp(s.InviteWithID("bob"))
	applications := []application{r.startVault(), r.startProxy(), r.startGitea(), r.startApache()}

	c := chromium.Start(t, "en")
	var w chromium.Window
	begin := func(a application, login string) {
		w = c.NewWindow()
		addPasskey(w, key)
		a.begin(w)
		w.Fill("#user", login)
		w.Fill("#password", rig.Password)
		w.Click("#sign-in")
	}
	for i, a := range applications {
		begin(a, "eve")
		w.See("not-admitted", "You have no access")
		w.Click("#back")
		w.UseElement("body", fmt.Sprintf(`new RegExp(%q).test(e.innerText) ? "seen" : ""`, a.refusal))

		begin(a, "ann")
		w.Click("#use-passkey")
		a.requireAdmin(w, "ann")

		begin(a, "bob")
		w.Fill("#code", bobsApp.NextCode())
		w.Click("#enter")
		a.requireAdmin(w, "bob")

		next := applications[(i+1)%len(applications)]
		next.begin(w)
		next.requireAdmin(w, "bob")
		t.Logf("%s: eve is sent back; ann signs in with a passkey and bob with a code, both with their groups; %s then asks for nothing", a.name, next.name)
	}

	accessToken := readApacheHeader(w, r, "X-Access-Token")
	before := s.AskUserinfo(accessToken)
	s.SuspendAccount("bob")
	if after := s.AskUserinfo(accessToken); before.Status != http.StatusOK || after.Status != http.StatusUnauthorized {
		t.Errorf("userinfo answers Apache's token with %v, and after the suspension with %v", before, after)
	}
	applications[0].begin(w)
	w.Fill("#user", "bob")
	w.Fill("#password", rig.Password)
	w.See("sso-password", "You are signing in to")
	w.Click("#sign-in")
	awaitText(w, "Your account is suspended")
}

// goTo doesn't wait for the page to load, because it may lead on by itself.
func goTo(w chromium.Window, address string) {
	w.T.Helper()
	w.Call(cdppage.Navigate, cdppage.NavigateParams{URL: address})
}

func awaitText(w chromium.Window, text string) {
	w.T.Helper()
	w.UseElement("body", fmt.Sprintf(`e.innerText.includes(%q) ? "seen" : ""`, text))
}

// AddPasskey puts a key that is enrolled already into the window's fingerprint reader.
func addPasskey(w chromium.Window, key *passkeytest.Key) {
	w.T.Helper()
	key.Counter += 10 // beyond what an earlier window has counted
	passkey := &webauthn.Credential{
		CredentialID: key.ID, RpID: site.RelyingParty, PrivateKey: key.PKCS8(), SignCount: float64(key.Counter),
	}
	w.Call(devtools.AddPasskey,
		devtools.AddPasskeyParams{AuthenticatorID: w.Reader, Passkey: devtools.Passkey{Credential: passkey}})
}

// readBlock returns a named block, with the test's own addresses and secrets.
func (r *recipes) readBlock(name string) string {
	r.t.Helper()
	block := codeblock.Text(r.t, name)
	for origin := range r.addresses {
		block = strings.ReplaceAll(block, origin, r.urlOf(origin))
	}
	return strings.NewReplacer("https://2fa.acme.example", r.portalURL, "CLIENT-SECRET", rig.Secret, "COOKIE-SECRET", rig.Secret[:32]).Replace(block)
}

func (r *recipes) urlOf(origin string) string {
	return "http://" + strings.Replace(r.addresses[origin], "127.0.0.1", "localhost", 1)
}

func (r *recipes) portOf(origin string) string {
	return strings.TrimPrefix(r.addresses[origin], "127.0.0.1:")
}

func (r *recipes) readClientTables(*rig.Directory) (tables string) {
	for _, name := range []string{
		"block:vault-client", "block:oauth2-proxy-client", "block:gitea-client", "block:apache-client",
	} {
		tables += r.readClientTable(name)
	}
	return tables
}

// readClientTable returns a block of company.toml as a table of the portal's own configuration.
func (r *recipes) readClientTable(name string) string {
	table := strings.ReplaceAll(r.readBlock(name), "[[portal.", "[[")
	return regexp.MustCompile(`"\w+\.secret"`).ReplaceAllString(table, `"secret"`)
}

// makeOpenFolder returns a folder for a program that doesn't run as root, and so can't enter t.TempDir.
func (r *recipes) makeOpenFolder() string {
	dir, err := os.MkdirTemp("", "strongroom-application-")
	rig.Check(r.t, err)
	r.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (r *recipes) startVault() application {
	dir := r.t.TempDir()
	r.t.Setenv("VAULT_ADDR", "http://"+r.addresses[vaultOrigin])
	rig.Start(r.t, "env", "HOME="+dir, "vault", "server", "-dev", "-dev-no-store-token", "-dev-root-token-id=root",
		"-dev-listen-address="+r.addresses[vaultOrigin]).Await("Development mode should NOT")
	rig.Shell(r.t, dir, "export VAULT_TOKEN=root\n"+r.readBlock("block:vault-setup"))
	var login *rig.Program
	return application{
		name: "Vault", refusal: "Vault login failed",
		begin: func(w chromium.Window) {
			if login != nil {
				login.Stop()
			}
			login = rig.Start(r.t, "env", "HOME="+dir, "vault", "login", "-no-store", "-method=oidc", "skip_browser=true",
				"listenaddress=127.0.0.1", "port="+r.portOf(vaultCLIOrigin))
			goTo(w, login.Await(`(http://\S+/oidc/authorize\S+)\n`))
		},
		requireAdmin: func(chromium.Window, string) { login.Await(`identity_policies +\["admin"\]`) },
	}
}

func (r *recipes) startProxy() application {
	upstream := &http.Server{Addr: r.addresses[upstreamOrigin], Handler: http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		fmt.Fprintf(w, "%s is in %s", request.Header.Get("X-Forwarded-Email"), strings.Join(request.Header.Values("X-Forwarded-Groups"), ","))
	})}
	go func() { _ = upstream.ListenAndServe() }()
	r.t.Cleanup(func() { _ = upstream.Close() })
	config := rig.Write(r.t, filepath.Join(r.t.TempDir(), "proxy.cfg"), r.readBlock("block:oauth2-proxy-settings"))
	rig.Start(r.t, "oauth2-proxy", "--config", config, "--http-address", r.addresses[proxyOrigin])
	rig.AwaitPort(r.t, r.addresses[proxyOrigin])
	return application{
		name: "oauth2-proxy", refusal: "Forbidden",
		begin:        func(w chromium.Window) { goTo(w, r.urlOf(proxyOrigin)) },
		requireAdmin: func(w chromium.Window, login string) { awaitText(w, login+"@mail.example is in Admins,Staff") },
	}
}

// giteaSettings are those of an installation that asks no other machine.
const giteaSettings = `RUN_USER = nobody
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = %s
ROOT_URL = %s/
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
`

func (r *recipes) startGitea() application {
	dir, home := r.makeOpenFolder(), r.urlOf(giteaOrigin)
	rig.Check(r.t, os.MkdirAll(dir+"/custom/conf", 0o700))
	rig.Write(r.t, dir+"/custom/conf/app.ini",
		fmt.Sprintf(giteaSettings, r.portOf(giteaOrigin), home)+r.readBlock("block:gitea-settings"))
	rig.Write(r.t, dir+"/recipe", "gitea migrate\n"+r.readBlock("block:gitea-setup"))
	asNobody := fmt.Sprintf("setpriv --reuid=nobody --regid=nogroup --clear-groups env USER=nobody HOME=%s GITEA_WORK_DIR=%[1]s ", dir)
	rig.Shell(r.t, dir, "chown -R nobody .; "+asNobody+"bash -e recipe")
	rig.Start(r.t, "sh", "-c", "cd "+dir+" && exec "+asNobody+"gitea web").Await("Starting new Web server")
	return application{
		name: "Gitea", refusal: "denied",
		begin: func(w chromium.Window) { goTo(w, home+"/user/oauth2/acme") },
		requireAdmin: func(w chromium.Window, login string) {
			w.AwaitScript(fmt.Sprintf(
				`document.querySelector('a[href="/-/admin"]') && document.querySelector('a[href="/%s"]') ? "seen" : ""`,
				login))
		},
	}
}

// runApache starts Apache with the recipe, and these further settings.
func (r *recipes) runApache(settings string) *rig.Program {
	dir := r.makeOpenFolder()
	conf := fmt.Sprintf("ServerName localhost\nListen %s\nPidFile pid\nErrorLog /dev/stderr\nUser nobody\nGroup nogroup\nDocumentRoot %s\n", r.addresses[apacheOrigin], dir)
	for module := range strings.FieldsSeq("mpm_event authn_core authz_core authz_user auth_openidc headers rewrite") {
		conf += fmt.Sprintf("LoadModule %s_module /usr/lib/apache2/modules/mod_%[1]s.so\n", module)
	}
	conf += `ForceType text/plain
Header set X-Person "%{OIDC_CLAIM_preferred_username}e is in %{OIDC_CLAIM_groups}e"
Header set X-Access-Token "%{OIDC_access_token}e"
`
	rig.Write(r.t, dir+"/conf", conf+settings+r.readBlock("block:apache-settings"))
	rig.Shell(r.t, dir, `echo "The menu of the week" >menu; chmod -R a+rX .`)
	// Apache ends its whole process group.
	apache := rig.Start(r.t, "setsid", "/usr/sbin/apache2", "-d", dir, "-f", "conf", "-DFOREGROUND")
	rig.AwaitPort(r.t, r.addresses[apacheOrigin])
	return apache
}

func (r *recipes) startApache() application {
	r.runApache("")
	return application{
		name: "Apache", refusal: "allowed_groups|Bad Request", // newer versions of the module don't show the reason
		begin: func(w chromium.Window) { goTo(w, r.urlOf(apacheOrigin)+"/menu") },
		requireAdmin: func(w chromium.Window, login string) {
			awaitText(w, "The menu of the week")
			if person := readApacheHeader(w, r, "X-Person"); person != login+" is in Admins,Staff" {
				r.t.Errorf("Apache says %q", person)
			}
		},
	}
}

func readApacheHeader(w chromium.Window, r *recipes, name string) string {
	w.T.Helper()
	goTo(w, r.urlOf(apacheOrigin)+"/menu")
	return w.AwaitScript(fmt.Sprintf(
		`((x) => (x.open("GET", "/menu?" + Math.random(), false), x.send(), x.getResponseHeader(%q) ?? ""))(new XMLHttpRequest())`,
		name))
}
