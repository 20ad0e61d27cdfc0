package journeys

import (
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestRulesOfMyAccountHoldUntilAnEnrolmentEnds(t *testing.T) {
	t.Parallel()
	const inside, outside = "10.1.2.3", "198.51.100.7"
	s := site.StartWithRules(t, site.Config{People: []string{"ann", "bob", "cara", "dora"}, EnrolWithPassword: true})
	closed := wire.Rule{Name: "no-enrolment", Applications: []string{wire.MyAccount}, Deny: true}
	officeOnly := closed
	officeOnly.ExceptNetworks = []string{"10.0.0.0/8"}
	begin := func(name string) *site.Page {
		b := s.NewBrowser()
		b.Address = inside
		return b.Authorise(site.ChatClient).EnterSSOPassword(name)
	}

	s.SetRules(officeOnly)
	seed, creation := begin("ann").Submit("/invitation", nil), begin("bob")
	setup := begin("cara").Submit("/invitation", site.Fields{"with": "device"})
	app := seed.ScanSeed()
	expectRefusals := func() {
		t.Helper()
		seed.EnterFirstCode(app).RequireText(closed.Name)
		seed.Submit("/invitation", site.Fields{"with": "device"}).RequireText(closed.Name)
		creation.CreatePasskey(site.NewPasskey()).RequireText(closed.Name)
	}

	// The browsers leave the office.
	seed.Browser.Address, creation.Browser.Address = outside, outside
	expectRefusals()

	// The rule changes. A mailed invitation still works.
	seed.Browser.Address, creation.Browser.Address = inside, inside
	s.SetRules(closed)
	expectRefusals()
	_, button, _ := strings.Cut(setup.RequireName("device-setup").HTML, `id="this-device"`)
	if problem := s.NewWebApp().Enrol(site.ReadAttribute(button, "href"), false); problem != "invitation" {
		t.Errorf("a device gets the problem %q", problem)
	}
	s.EnrolApp(s.InviteWithID("dora"))

	// The phone needn't be on the office's network.
	s.SetRules(officeOnly)
	seed.EnterFirstCode(app).RequireText("Your app is set up")
	creation.CreatePasskey(site.NewPasskey()).RequireName("step")
	setup.ScanDeviceCode()
}

func TestUnfinishedAppObeysNewRulesAndEndsWithAllSessions(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	first, _ := s.EnrolApp(s.InviteWithID("ann"))
	seed := s.SignInWithCode("ann", first.NextCode()).ChangeAccount(site.Fields{"do": "add-app"})
	second := seed.ScanSeed()

	s.SetRules(wire.Rule{Name: "no-changes", Applications: []string{wire.MyAccount}, Deny: true})
	seed.Reload().RequireText("no-changes")
	seed.EnterFirstCode(second).RequireText("no-changes")

	s.SetRules()
	invited := s.NewBrowser().OpenLink(s.InviteWithID("bob"))
	for _, name := range []string{"ann", "bob"} {
		_, err := s.Frontend.EndSession(t.Context(), name, "all")
		rig.Check(t, err)
	}
	if s.BeginPlugin("ann").EnterCode(second.NextCode()).IsAccept() {
		t.Error("an unfinished app outlives the end of all sessions")
	}
	invited.EnterFirstCode(invited.ScanSeed()).RequireText("Your app is set up")
}

func TestSignInToMyAccountSaysThatARuleHasOvertakenIt(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	for _, rule := range []wire.Rule{{Name: "shut", Deny: true}, {Name: "keys", Methods: []string{wire.MethodPasskey}}} {
		s.SetRules()
		step := s.NewBrowser().EnterPassword("ann")
		s.SetRules(rule)
		step.EnterCode(app.NextCode()).RequireText("rule")
	}
}
