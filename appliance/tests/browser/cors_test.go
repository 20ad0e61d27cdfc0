//go:build e2e && interop && !race

package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// TestInteropOIDCClientTSSignsInAndOut uses the settings and the script of sso.md.
func TestInteropOIDCClientTSSignsInAndOut(t *testing.T) {
	dir := t.TempDir()
	rig.Shell(t, dir, "npm install --silent --ignore-scripts --prefix . oidc-client-ts@3.5.0")
	own, other := serveFolderAtLocalhost(t, dir), serveFolderAtLocalhost(t, dir)
	s := site.Start(t, site.Config{PortalTables: func(*rig.Directory) string {
		return fmt.Sprintf("[[oidc.clients]]\nid = 'board'\nask_password = true\npublic = true\n"+
			"redirect_uris = ['%s/']\npost_logout_redirect_uris = ['%[1]s/']\n", own)
	}})
	here := strings.NewReplacer("https://2fa.acme.example", s.PortalURL, "https://board.acme.example", own)
	rig.Write(t, dir+"/index.html", `<!doctype html><h1 id="board">Board</h1>
		<script src="node_modules/oidc-client-ts/dist/browser/oidc-client-ts.js"></script>
		<script>const { UserManager } = oidc; `+here.Replace(codeblock.Text(t, "block:spa-script"))+`</script>`)
	app, _ := s.EnrolApp(s.Invite("ann"))

	browser := chromium.Start(t, "en")
	browser.ExpectedError = "blocked by CORS policy"
	w := browser.NewWindow()
	evaluate := func(promise string) string {
		t.Helper()
		w.Read("#board")
		return w.Run(chromedp.Evaluate[string](promise+".then(String, String)", chromedp.EvalAwaitPromise))
	}
	expect := func(what, promise, want string) {
		t.Helper()
		if got := evaluate(promise); got != want {
			t.Fatalf("%s: got %q, want %q", what, got, want)
		}
		t.Logf("%s: %s", what, want)
	}
	beginSignIn := func() { w.UseElement("#board", `e.remove(), users.signinRedirect(), "leaving"`) }
	const finishSignIn = `users.signinRedirectCallback(%q).then((user) => user.profile.preferred_username)`
	const blocked = "TypeError: Failed to fetch"

	w.Open(own)
	beginSignIn()
	w.Fill("#user", "ann")
	w.Fill("#password", rig.Password)
	w.Click("#sign-in")
	w.UseElement("#code", fmt.Sprintf(`e.value = %q, e.form.requestSubmit(), "sent"`, app.NextCode()))
	expect("signing in", fmt.Sprintf(finishSignIn, w.UseElement("#board", "location.href")), "ann")

	token := evaluate(`users.getUser().then((user) => user.access_token)`)
	askUserinfo := func(credentials string) string {
		return fmt.Sprintf(`fetch(%q, {credentials: %q, headers: {Authorization: %q}}).then((answer) => answer.status)`,
			s.PortalURL+"/oidc/userinfo", credentials, "Bearer "+token)
	}
	expect("userinfo", askUserinfo("omit"), "200")
	expect("userinfo with cookies", askUserinfo("include"), blocked)

	// The other origin gets all that the application has: a fresh code, its PKCE verifier, and the access token.
	beginSignIn()
	w.Click("#confirm")
	callback, storage := w.UseElement("#board", "location.href"), w.UseElement("#board", "JSON.stringify(localStorage)")
	w.Open(other)
	w.UseElement("#board", `Object.assign(localStorage, `+storage+`), "copied"`)
	expect("keys at another origin", `users.metadataService.getSigningKeys().then((keys) => keys.length > 0)`, "true")
	expect("the token at another origin", fmt.Sprintf(finishSignIn, callback), blocked)
	expect("userinfo at another origin", askUserinfo("omit"), blocked)

	w.Open(own)
	w.UseElement("#board", `e.remove(), users.signoutRedirect(), "leaving"`)
	expect("the user after signing out", `users.signoutRedirectCallback().then(() => users.getUser())`, "null")
	expect("userinfo after signing out", askUserinfo("omit"), "401")
	beginSignIn()
	w.See("sso-password", "You are signing in to")
}

// serveFolderAtLocalhost returns a new origin. It has a name, because all ports of 127.0.0.1 are alike for a public client.
func serveFolderAtLocalhost(t *testing.T, dir string) string {
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	return strings.Replace(server.URL, "127.0.0.1", "localhost", 1)
}
