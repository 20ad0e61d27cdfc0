package tests

import (
	"fmt"
	"html"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/tests/rig"
)

// enrolWebApp redeems the link of an invitation or of a pass.
func (s *site) enrolWebApp(link string) *rig.WebApp {
	s.t.Helper()
	app := s.newWebApp()
	expectProblem(s.t, "enrolling the app", app.Enrol(link, false), "")
	return app
}

var setupLinkPattern = regexp.MustCompile(`id="this-device" href="([^"]+)"`)

// askForDevicePass returns the link that "My account" shows as a QR code.
func (b *browser) askForDevicePass() (link string) {
	b.site.t.Helper()
	return html.UnescapeString(findGroup(setupLinkPattern, b.changeAccount(fields{"do": "add-device"}).requireName("device-setup").html))
}

func expectProblem(t testing.TB, what, got, want string) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: the problem is %q, want %q", what, got, want)
	}
}

func TestAppCallNeedsItsDevicesSignature(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	ann, bob := s.enrolWebApp(s.invite("ann")), s.enrolWebApp(s.invite("bob"))
	rename := map[string]string{"name": "Renamed"}

	for what, change := range map[string]map[string]any{
		"another body":               {"body": `{"name":"Other"}`},
		"another time":               {"time_ms": time.Now().UnixMilli() - 1000},
		"another device":             {"account": "bob", "device": bob.Binding.Credential, "token": bob.Token},
		"another call's signature":   {"signature": ann.SignCall("token", rename, time.Now())["signature"]},
		"only the token":             {"signature": nil},
		"an id without a device":     {"device": "nothing"},
		"a name without an account":  {"account": "nobody"},
		"a name that no account has": {"account": "..\n"},
	} {
		call := ann.SignCall("rename", rename, time.Now())
		maps.Copy(call, change)
		expectProblem(t, what, ann.Post("rename", call, nil), "unknown-device")
	}
	for _, shift := range []time.Duration{-3 * time.Minute, 3 * time.Minute} {
		expectProblem(t, "a call of another time", ann.Post("rename", ann.SignCall("rename", rename, time.Now().Add(shift)), nil), "clock")
	}
	expectProblem(t, "a large call", ann.PostSigned("rename", map[string]string{"name": strings.Repeat("x", 8<<10)}, nil), "too-large")
	expectProblem(t, "a name with a line end", ann.PostSigned("rename", map[string]string{"name": "a\nb"}, nil), "name")
	expectProblem(t, "a forged token", ann.Post("inbox", map[string]string{"token": ann.Token[4:]}, nil), "token")
	if name := s.readAccount("ann").Credentials[0].Name; name != "Phone" {
		t.Errorf("a refused call has made the name %q", name)
	}

	fromAnotherSite := ann.NewRequest("rename", ann.SignCall("rename", rename, time.Now()))
	fromAnotherSite.Header.Set("Content-Type", "text/plain")
	response, err := s.web.Do(fromAnotherSite)
	rig.Check(t, err)
	if _ = response.Body.Close(); response.StatusCode != http.StatusBadRequest {
		t.Errorf("a call that a form can make gets the status %d", response.StatusCode)
	}
	expectProblem(t, "the right call", ann.PostSigned("rename", rename, nil), "")
}

func TestStrangersAtItsAddressDoNotBlockAnApp(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app, stranger := rig.NewWebApp(t, s.portalURL, s.web), rig.NewWebApp(t, s.portalURL, s.web)
	expectProblem(t, "enrolling the app", app.Enrol(s.invite("ann"), false), "")
	wrong := stranger.SignCall("token", nil, time.Now()) // without an account's name, so the cluster isn't asked
	for tries := 0; stranger.Post("token", wrong, nil) != "too-many-tries"; tries++ {
		if tries > 2000 {
			t.Fatal("wrong calls have no limit")
		}
	}
	for range 5 { // the limit gives one try back each second
		expectProblem(t, "the app's own call", app.PostSigned("token", nil, nil), "")
		stranger.Post("token", wrong, nil)
	}
}

func TestAppTokenEndsWithItsDevice(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app := s.enrolWebApp(s.invite("ann"))
	begin := func() {
		_, err := s.frontend.BeginSignIn(t.Context(), "ann", wire.NewSignIn{Purpose: wire.PurposeBrowser, Service: "Wiki"})
		rig.Check(t, err)
	}
	inbox := app.AwaitInbox("")
	begin()
	if inbox = app.AwaitInbox(inbox.Version); len(inbox.Requests) != 1 || inbox.Requests[0].Service != "Wiki" || !inbox.IsOnlyFactor {
		t.Fatalf("the inbox is %+v", inbox)
	}
	request := inbox.Requests[0]

	s.suspendCredential("ann", app.Binding.Credential)
	if inbox = app.AwaitInbox(inbox.Version); inbox.State != "suspended" || len(inbox.Requests) > 0 {
		t.Errorf("the inbox of a suspended device is %+v", inbox)
	}
	_, problem := app.Allow(request)
	expectProblem(t, "Allow", problem, "not-eligible")
	expectProblem(t, "signing out", app.PostSigned("sign-out", nil, nil), "not-eligible")
	expectProblem(t, "making backup codes", app.PostSigned("begin-backup-codes", nil, nil), "use-account-page")

	s.resumeCredential("ann", app.Binding.Credential)
	expectProblem(t, "signing out", app.PostSigned("sign-out", nil, nil), "")
	begin()
	if inbox = app.AwaitInbox(""); inbox.State != "removed" || len(inbox.Requests) > 0 {
		t.Errorf("the inbox of a removed device is %+v", inbox)
	}
	expectProblem(t, "a new token", app.PostSigned("token", nil, nil), "unknown-device")
}

func TestAppInvitationWorksOnceAndTellsNothingAboutNames(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{portalKeys: "device_app = { require_lock = true }"})
	link := s.invite("ann")
	for _, wrong := range []string{"#account=ann", "#account=ann&token=wrong", "#account=nobody&token=wrong", strings.Replace(link, "=ann", "=bob", 1)} {
		expectProblem(t, wrong, s.newWebApp().Enrol(wrong, true), "invitation")
	}
	app := s.newWebApp()
	expectProblem(t, "no lock", app.Enrol(link, false), "lock-needed")

	s.changePolicy(func(p *wire.Policy) { p.NoWebDevices = true })
	expectProblem(t, "no_web_devices", app.Enrol(link, true), "not-allowed")
	if s.newBrowser().get("/invitation").shows("trusted device") {
		t.Error("the invitation offers an app that the policy refuses")
	}
	s.changePolicy(func(p *wire.Policy) { p.NoWebDevices = false })

	expectProblem(t, "the invitation", app.Enrol(link, true), "")
	first := app.Binding.Credential
	if expectProblem(t, "the same call again", app.Enrol(link, true), ""); app.Binding.Credential != first {
		t.Error("a repeated call has added another device")
	}
	expectProblem(t, "another key", s.newWebApp().Enrol(link, true), "invitation")
}

func TestDevicePassWorksForOneKeyWhileItsProofCounts(t *testing.T) {
	t.Parallel()
	// With open enrolment the cluster asks for no proof, so only the portal guards the pass.
	s := startSite(t, siteConfig{policy: func(p *wire.Policy) { p.Managed, p.Officers, p.OpenEnrolment = false, nil, true }})
	authenticator, _ := s.enrolApp(s.invite("ann"))
	s.invite("bob")
	browser := s.signInWithCode("ann", authenticator.nextCode())

	link := browser.askForDevicePass()
	expectProblem(t, "another account", s.newWebApp().Enrol(strings.Replace(link, "account=ann", "account=bob", 1), false), "pass")
	app := s.enrolWebApp(link)
	expectProblem(t, "another key", s.newWebApp().Enrol(link, false), "pass")
	expectProblem(t, "backup codes beside other factors", app.PostSigned("begin-backup-codes", nil, nil), "use-account-page")

	link = browser.askForDevicePass()
	s.suspendAccount("ann")
	s.resumeAccount("ann")
	expectProblem(t, "after a suspension", s.newWebApp().Enrol(link, false), "pass")
}

func TestDevicePassAddsOneDevice(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	authenticator, _ := s.enrolApp(s.invite("ann"))
	browser := s.signInWithCode("ann", authenticator.nextCode())
	makeClusterForget := func(app *rig.WebApp) {
		for i := range account.MaxRequests {
			expectProblem(t, "renaming", app.PostSigned("rename", map[string]string{"name": fmt.Sprint("Phone ", i)}, nil), "")
		}
	}
	for _, ending := range []string{"remove", "lost", "suspend"} {
		link := browser.askForDevicePass()
		app := s.enrolWebApp(link)
		first, count := app.Binding.Credential, len(s.readAccount("ann").Credentials)
		expectProblem(t, "the same call again", app.Enrol(link, false), "")
		expectProblem(t, "the same key with a lock", app.Enrol(link, true), "pass")
		makeClusterForget(app)
		expectProblem(t, "the same call much later", app.Enrol(link, false), "pass")
		if app.Binding.Credential != first || len(s.readAccount("ann").Credentials) != count {
			t.Error("a pass has added a second device")
		}
		browser.changeAccount(fields{"do": ending, "id": first})
		expectProblem(t, "after "+ending, app.Enrol(link, true), "pass")
	}
}

func TestAccountPageNeverLeavesOnlyTheApp(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	authenticator, _ := s.enrolApp(s.invite("ann"))
	app := s.enrolWebApp(s.signInWithCode("ann", authenticator.nextCode()).askForDevicePass())

	step := s.newBrowser().enterPassword("ann")
	code, _ := app.Allow(app.AwaitInbox("").Requests[0])
	browser := step.enterCode(code).requireName("account").browser
	browser.changeAccount(fields{"do": "remove", "id": s.findNewestCredential("ann", wire.KindAuthenticator)}).requireText("It is removed")
	browser.changeAccount(fields{"do": "remove", "id": s.findNewestCredential("ann", wire.KindBackupCodes)}).requireText("your only second factor")
}
