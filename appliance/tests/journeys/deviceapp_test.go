package journeys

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
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/account"
	"strongroom.internal/tests/rig"
)

// enrolWebApp redeems the link of an invitation or of a pass.
func enrolWebApp(s *site.Site, link string) *rig.WebApp {
	s.T.Helper()
	app := s.NewWebApp()
	expectProblem(s.T, "enrolling the app", app.Enrol(link, false), "")
	return app
}

var setupLinkPattern = regexp.MustCompile(`id="this-device" href="([^"]+)"`)

// askForDevicePass returns the link that "My account" shows as a QR code.
func askForDevicePass(b *site.Browser) (link string) {
	b.Site.T.Helper()
	return html.UnescapeString(site.FindGroup(setupLinkPattern,
		b.ChangeAccount(site.Fields{"do": "add-device"}).RequireName("device-setup").HTML))
}

func expectProblem(t testing.TB, what, got, want string) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: the problem is %q, want %q", what, got, want)
	}
}

func TestAppCallNeedsItsDevicesSignature(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	ann, bob := enrolWebApp(s, s.Invite("ann")), enrolWebApp(s, s.Invite("bob"))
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
	if name := s.ReadAccount("ann").Credentials[0].Name; name != "Phone" {
		t.Errorf("a refused call has made the name %q", name)
	}

	fromAnotherSite := ann.NewRequest("rename", ann.SignCall("rename", rename, time.Now()))
	fromAnotherSite.Header.Set("Content-Type", "text/plain")
	response, err := s.Web.Do(fromAnotherSite)
	rig.Check(t, err)
	if _ = response.Body.Close(); response.StatusCode != http.StatusBadRequest {
		t.Errorf("a call that a form can make gets the status %d", response.StatusCode)
	}
	expectProblem(t, "the right call", ann.PostSigned("rename", rename, nil), "")
}

func TestStrangersAtItsAddressDoNotBlockAnApp(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, stranger := rig.NewWebApp(t, s.PortalURL, s.Web), rig.NewWebApp(t, s.PortalURL, s.Web)
	expectProblem(t, "enrolling the app", app.Enrol(s.Invite("ann"), false), "")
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
	s := site.Start(t, site.Config{})
	app := enrolWebApp(s, s.Invite("ann"))
	begin := func() {
		_, err := s.Frontend.BeginSignIn(t.Context(), "ann", wire.NewSignIn{Purpose: wire.PurposeBrowser, Service: "Wiki"})
		rig.Check(t, err)
	}
	inbox := app.AwaitInbox("")
	begin()
	if inbox = app.AwaitInbox(inbox.Version); len(inbox.Requests) != 1 || inbox.Requests[0].Service != "Wiki" || !inbox.IsOnlyFactor {
		t.Fatalf("the inbox is %+v", inbox)
	}
	request := inbox.Requests[0]

	s.SuspendCredential("ann", app.Binding.Credential)
	if inbox = app.AwaitInbox(inbox.Version); inbox.State != "suspended" || len(inbox.Requests) > 0 {
		t.Errorf("the inbox of a suspended device is %+v", inbox)
	}
	_, problem := app.Allow(request)
	expectProblem(t, "Allow", problem, "not-eligible")
	expectProblem(t, "signing out", app.PostSigned("sign-out", nil, nil), "not-eligible")
	expectProblem(t, "making backup codes", app.PostSigned("begin-backup-codes", nil, nil), "use-account-page")

	s.ResumeCredential("ann", app.Binding.Credential)
	expectProblem(t, "signing out", app.PostSigned("sign-out", nil, nil), "")
	begin()
	if inbox = app.AwaitInbox(""); inbox.State != "removed" || len(inbox.Requests) > 0 {
		t.Errorf("the inbox of a removed device is %+v", inbox)
	}
	expectProblem(t, "a new token", app.PostSigned("token", nil, nil), "unknown-device")
}

func TestAppInvitationWorksOnceAndTellsNothingAboutNames(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalKeys: "device_app = { require_lock = true }"})
	link := s.Invite("ann")
	for _, wrong := range []string{"#account=ann", "#account=ann&token=wrong", "#account=nobody&token=wrong", strings.Replace(link, "=ann", "=bob", 1)} {
		expectProblem(t, wrong, s.NewWebApp().Enrol(wrong, true), "invitation")
	}
	app := s.NewWebApp()
	expectProblem(t, "no lock", app.Enrol(link, false), "lock-needed")

	s.ChangePolicy(func(p *wire.Policy) { p.NoWebDevices = true })
	expectProblem(t, "no_web_devices", app.Enrol(link, true), "not-allowed")
	if s.NewBrowser().Get("/invitation").Shows("trusted device") {
		t.Error("the invitation offers an app that the policy refuses")
	}
	s.ChangePolicy(func(p *wire.Policy) { p.NoWebDevices = false })

	expectProblem(t, "the invitation", app.Enrol(link, true), "")
	first := app.Binding.Credential
	if expectProblem(t, "the same call again", app.Enrol(link, true), ""); app.Binding.Credential != first {
		t.Error("a repeated call has added another device")
	}
	expectProblem(t, "another key", s.NewWebApp().Enrol(link, true), "invitation")
}

func TestDevicePassWorksForOneKeyWhileItsProofCounts(t *testing.T) {
	t.Parallel()
	// With open enrolment the cluster asks for no proof, so only the portal guards the pass.
	s := site.Start(t, site.Config{Policy: func(p *wire.Policy) { p.Managed, p.Officers, p.OpenEnrolment = false, nil, true }})
	authenticator, _ := s.EnrolApp(s.Invite("ann"))
	s.Invite("bob")
	browser := s.SignInWithCode("ann", authenticator.NextCode())

	link := askForDevicePass(browser)
	expectProblem(t,
		"another account", s.NewWebApp().Enrol(strings.Replace(link, "account=ann", "account=bob", 1), false), "pass")
	app := enrolWebApp(s, link)
	expectProblem(t, "another key", s.NewWebApp().Enrol(link, false), "pass")
	expectProblem(t, "backup codes beside other factors", app.PostSigned("begin-backup-codes", nil, nil), "use-account-page")

	link = askForDevicePass(browser)
	s.SuspendAccount("ann")
	s.ResumeAccount("ann")
	expectProblem(t, "after a suspension", s.NewWebApp().Enrol(link, false), "pass")
}

func TestDevicePassAddsOneDevice(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	authenticator, _ := s.EnrolApp(s.Invite("ann"))
	browser := s.SignInWithCode("ann", authenticator.NextCode())
	makeClusterForget := func(app *rig.WebApp) {
		for i := range account.MaxRequests {
			expectProblem(t, "renaming", app.PostSigned("rename", map[string]string{"name": fmt.Sprint("Phone ", i)}, nil), "")
		}
	}
	for _, ending := range []string{"remove", "lost", "suspend"} {
		link := askForDevicePass(browser)
		app := enrolWebApp(s, link)
		first, count := app.Binding.Credential, len(s.ReadAccount("ann").Credentials)
		expectProblem(t, "the same call again", app.Enrol(link, false), "")
		expectProblem(t, "the same key with a lock", app.Enrol(link, true), "pass")
		makeClusterForget(app)
		expectProblem(t, "the same call much later", app.Enrol(link, false), "pass")
		if app.Binding.Credential != first || len(s.ReadAccount("ann").Credentials) != count {
			t.Error("a pass has added a second device")
		}
		browser.ChangeAccount(site.Fields{"do": ending, "id": first})
		expectProblem(t, "after "+ending, app.Enrol(link, true), "pass")
	}
}

func TestAccountPageNeverLeavesOnlyTheApp(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	authenticator, _ := s.EnrolApp(s.Invite("ann"))
	app := enrolWebApp(s, askForDevicePass(s.SignInWithCode("ann", authenticator.NextCode())))

	step := s.NewBrowser().EnterPassword("ann")
	code, _ := app.Allow(app.AwaitInbox("").Requests[0])
	browser := step.EnterCode(code).RequireName("account").Browser
	browser.ChangeAccount(site.Fields{"do": "remove", "id": s.FindNewestCredential("ann", wire.KindAuthenticator)}).
		RequireText("It is removed")
	browser.ChangeAccount(site.Fields{"do": "remove", "id": s.FindNewestCredential("ann", wire.KindBackupCodes)}).
		RequireText("your only second factor")
}
