package journeys

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

func TestClosedApplicationIsCriticalInCheckAndMetrics(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	office, onlyPasskeys := []string{"10.0.0.0/8"}, []string{wire.MethodPasskey}

	for _, c := range []struct {
		cause        string // empty: the gateway is open
		needsPasskey bool
		rule         wire.Rule
	}{
		{"passkey_required", true, wire.Rule{Name: "plain"}},
		{"the rule keys", false, wire.Rule{Name: "keys", Methods: onlyPasskeys}},
		{"sends_address", false, wire.Rule{Name: "away", ExceptNetworks: office, Deny: true}},
		{"", false, wire.Rule{Name: "trial", Deny: true, ReportOnly: true}},
	} {
		s.Policy.PasskeyRequired = c.needsPasskey
		s.SetRules(c.rule)
		monitor, isOpen := rig.FreeAddress(t), c.cause == ""
		s.StartGateways(fmt.Sprintf("metrics_listen = %q\n%s", monitor, s.LDAPTable()), "")
		if reply := s.AskGateway(1, "ann", rig.Password+app.NextCode()); reply.IsAccept() != isOpen {
			t.Errorf("%s: the gateway says %v", c.rule.Name, reply)
		}

		trial := connect.Trial{Config: s.FindConfig(connect.RADIUS)}
		result, err := connect.RADIUS.Try(t.Context(), trial, hclog.NewNullLogger())
		if (result.OK == connect.Works) != isOpen || !strings.Contains(fmt.Sprint(result.Critical), c.cause) {
			t.Errorf("%s: check says %+v, %v", c.rule.Name, result, err)
		}

		want := `application_closed{application="g1",connector="radius"} ` +
			map[bool]string{true: "0", false: "1"}[isOpen]
		rig.Eventually(t, func(ctx context.Context) error {
			if page, err := rig.Get(ctx, "http://"+monitor+"/metrics"); !strings.Contains(page, want) {
				return fmt.Errorf("%s: the metrics lack %s: %v", c.rule.Name, want, err)
			}
			return nil
		})
	}
}

func TestCheckFindsReceiptsThatCannotWork(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalKeys: `receipts_for_tenant = "acme"`})
	s.EnrolApp(s.Invite("ann"))
	check := func() error {
		trial := connect.Trial{Config: s.FindConfig(connect.Portal)}
		_, err := connect.Portal.Try(t.Context(), trial, hclog.NewNullLogger())
		return err
	}
	expectClosed := func(cause string) {
		t.Helper()
		s.NewBrowser().EnterPassword("ann").RequireText("We could not confirm that")
		if err := check(); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("check says %v; want %q", err, cause)
		}
	}
	rig.Check(t, check())

	s.ChangePolicy(func(p *wire.Policy) { p.PasskeyRPID, p.PasskeyOrigins = "", nil })
	expectClosed("receipts_for_tenant, but the policy has no passkey_rp_id")

	address := rig.FreeAddress(t)
	s.PortalURL = "http://" + strings.Replace(address, "127.0.0.1", site.RelyingParty, 1)
	s.ChangePolicy(func(p *wire.Policy) { p.PasskeyRPID, p.PasskeyOrigins = site.RelyingParty, []string{s.PortalURL} })
	s.Config.PortalKeys = `receipts_for_tenant = "acne"`
	s.StartPortal(address)
	expectClosed(`"acne" is not the tenant`)
}

func TestNewPhoneLearnsOfItsWaitAndLocksNothing(t *testing.T) {
	t.Parallel()
	const gateways = "gateways = [{service = 'wifi', accepts = ['password_and_code']}]"
	s := site.StartWithRules(t, site.Config{PortalKeys: gateways})
	oldApp, backupCodes := s.EnrolApp(s.InviteWithID("ann"))
	s.SetRules(wire.Rule{Name: "apps", Applications: []string{"wifi"}, Methods: []string{wire.MethodOTP}})
	const warning = "your new second factor doesn’t work for: wifi."

	withApp, b := s.SignInWithCode("ann", oldApp.NextCode()), s.SignInWithCode("ann", backupCodes[0])
	var qrCode *site.Page
	for _, change := range []string{"add-device", "add-app"} {
		if p := withApp.ChangeAccount(site.Fields{"do": change}); p.Shows("your new second factor") {
			t.Errorf("what an app adds doesn't wait: %v", p)
		}
		qrCode = b.ChangeAccount(site.Fields{"do": change}).RequireText(warning).RequireText("a new invitation")
	}
	app := qrCode.ScanSeed()
	if last := qrCode.EnterFirstCode(app).RequireText(warning); last.Shows("If you use a backup code") {
		t.Errorf("the gateway takes no backup code: %v", last)
	}

	for range 30 {
		if reply := s.JoinWiFi("ann", rig.Password+app.NextCode()); reply.IsAccept() {
			t.Fatal("the new app doesn't wait")
		}
	}
	if failures := s.ReadAccount("ann").Failures; failures > 0 {
		t.Errorf("%d right codes count as failures", failures)
	}
	e, err := s.OpenExplainer(connect.RADIUS).Explain(t.Context(), connect.Question{Name: "ann", Application: "wifi"})
	if rig.Check(t, err); len(e.Waiting) != 1 || !e.GetsIn {
		t.Errorf("the old app works, and the new one waits, but explain says %+v", e)
	}

	s.Clock.Advance(3 * site.Day)
	if reply := s.JoinWiFi("ann", rig.Password+app.NextCode()); !reply.IsAccept() {
		t.Errorf("after the wait, the gateway says %v", reply)
	}
}

func TestKeyWithoutAPINWorksOnceItHasOne(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	key, _ := s.EnrolPasskey(s.InviteWithID("ann"))
	s.ChangePolicy(func(p *wire.Policy) { p.PasskeyRequired, p.PasskeyUserVerification = true, true })
	explainer, question := s.OpenExplainer(connect.Portal), connect.Question{Name: "ann", Application: wire.MyAccount}

	key.Flags = passkeytest.Present
	s.NewBrowser().EnterPassword("ann").UsePasskey(key).RequireText("Set a PIN on this security key")
	if e, err := explainer.Explain(t.Context(), question); err != nil || e.GetsIn || !strings.Contains(e.Why, "PIN") {
		t.Errorf("without a PIN, explain says %+v, %v", e, err)
	}

	key.Flags |= passkeytest.Verified
	s.NewBrowser().EnterPassword("ann").UsePasskey(key).RequireName("account")
	if e, err := explainer.Explain(t.Context(), question); err != nil || !e.GetsIn {
		t.Errorf("with a PIN, explain says %+v, %v", e, err)
	}
}
