package journeys

import (
	"errors"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestBrowserKeepsTheWorthOfItsProof(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	key := s.AddInvitedPasskey("ann")
	byCode, byPasskey := s.NewBrowser(), s.NewBrowser()
	byCode.TicksTrust, byPasskey.TicksTrust = true, true

	byCode.EnterPassword("ann").EnterCode(app.NextCode())
	byPasskey.EnterPassword("ann").UsePasskey(key)
	s.Clock.Advance(4 * site.Day)

	s.SetRules(wire.Rule{Name: "codes", Methods: []string{wire.MethodOTP, wire.MethodBrowser}})
	browsers := map[string]*site.Browser{"a code": byCode, "a passkey": byPasskey}
	for _, b := range browsers {
		b.EnterPassword("ann").RequireName("account")
	}

	s.SetRules(wire.Rule{Name: "keys", Methods: []string{wire.MethodPasskey, wire.MethodBrowser}})
	for proof, b := range browsers {
		hasSession, getsToken := b.IsSignedIn(), b.OpenPrompt("ann").GivesToken(site.OIDCClientID)
		if want := b == byPasskey; hasSession != want || getsToken != want {
			t.Errorf("the browser with %s keeps its session: %t, and gets a token: %t", proof, hasSession, getsToken)
		}
	}
}

func TestNewAppSaysWhyItWaits(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	_, backupCodes := s.EnrolPasskey(s.InviteWithID("ann"))
	s.SetRules(wire.Rule{Name: "apps", Applications: []string{"vpn", site.OIDCClientID}, Methods: []string{wire.MethodOTP}})
	b := s.SignInWithCode("ann", backupCodes[0])
	qrCode := b.ChangeAccount(site.Fields{"do": "add-app"})
	app := qrCode.ScanSeed()
	qrCode.EnterFirstCode(app)

	const reason = "Some applications may not accept this until"
	b.Get("/").RequireText(reason)
	s.NewBrowser().OpenPrompt("ann").EnterCode(app.NextCode()).RequireText(reason)
	e, err := s.OpenExplainer(connect.RADIUS).Explain(t.Context(), connect.Question{Name: "ann", Application: "vpn"})
	rig.Check(t, err)
	if e.GetsIn || !strings.Contains(e.Why, "counts as backup_code until") {
		t.Errorf("explain says %+v", e)
	}
	if reply := s.BeginVPN("ann").EnterCode(app.NextCode()); reply.IsAccept() || s.ReadAccount("ann").Failures != 0 {
		t.Errorf("the VPN must refuse the code without counting it, and says %v", reply)
	}

	s.Clock.Advance(3 * site.Day)
	if reply := s.BeginVPN("ann").EnterCode(app.NextCode()); !reply.IsAccept() {
		t.Errorf("after the wait, the VPN says %v", reply)
	}
}

func TestCodesThatCannotPassTheRulesLockNothing(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	s.SetRules(wire.Rule{Name: "paper", Applications: []string{"vpn", "wifi"}, Methods: []string{wire.MethodBackupCode}})
	policy, err := s.Frontend.GetEligibility(t.Context(), wire.EligibilityQuery{Platform: "none"})
	rig.Check(t, err)
	ruled := client.WithRules(t.Context(), policy.Access.Version, "paper")

	right := app.NextCode()
	for _, code := range []string{right, "000000"} {
		if s.BeginVPN("ann").EnterCode(code).IsAccept() || s.JoinWiFi("ann", rig.Password+","+code).IsAccept() {
			t.Error("a code passes the rule")
		}
		for _, name := range []string{"ann", "nobody"} {
			_, err := s.Frontend.Verify(ruled, name, wire.Verification{Code: wire.NewSecret(code)})
			requireProblemNamed(t, err, "refused-by-rule")
		}
	}

	if failures := s.ReadAccount("ann").Failures; failures != 0 {
		t.Errorf("%d codes were counted as wrong", failures)
	}
	s.SignInWithCode("ann", right)
}

func TestAnotherClientCannotUseThePortalsStepUp(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	b := s.SignInWithCode("ann", app.NextCode())
	b.AddPhone("+41445550100")

	// The account lists the new phone, whose confirmation is a sign-in too.
	stepUps := []string{"", s.FindNewestCredential("ann", wire.KindPhone)}
	listed := wire.BareSignInID(s.StepUp("ann", app.NextCode()))
	for _, stepUp := range append(stepUps, listed) {
		request := wire.NewCredential{Authenticator: &wire.Authenticator{}}
		_, err := s.Frontend.AddCredential(client.WithStepUp(t.Context(), stepUp), "ann", request)
		requireProblemNamed(t, err, "step-up")
	}

	b.ChangeAccount(site.Fields{"do": "add-device"}).ScanDeviceCode()
	b.ChangeAccount(site.Fields{"do": "protection-on"}).RequireText("protection is on")
	b.AddPasskey()
	key := b.AddPasskey()
	b.ChangeAccount(site.Fields{"do": "keys-only-on"}).UsePasskey(key).RequireText("only your passkeys sign you in")
}

func requireProblemNamed(t *testing.T, err error, name string) {
	t.Helper()
	if problem, is := errors.AsType[*wire.Problem](err); !is || !problem.Named(name) {
		t.Fatalf("got %v, want the problem %s", err, name)
	}
}

func TestNewAppWaitsFromItsFirstCode(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	_, backupCodes := s.EnrolPasskey(s.InviteWithID("ann"))
	s.SetRules(wire.Rule{Name: "apps", Applications: []string{"wifi"}, Methods: []string{wire.MethodOTP}})
	app := s.SignInWithCode("ann", backupCodes[0]).ChangeAccount(site.Fields{"do": "add-app"}).ScanSeed()
	opensAfter := func(wait time.Duration) bool {
		s.Clock.Advance(wait)
		return s.JoinWiFi("ann", rig.Password+","+app.NextCode()).IsAccept()
	}

	if opensAfter(50 * time.Minute) {
		t.Fatal("an app of which the owner knows nothing needs no wait")
	}
	if reply := s.BeginVPN("ann").EnterCode(app.NextCode()); !reply.IsAccept() {
		t.Fatalf("the first code, where no rule holds: %v", reply)
	}
	if opensAfter(3*site.Day-30*time.Minute) || !opensAfter(time.Hour) {
		t.Error("the wait must end three days after the first code")
	}
}
