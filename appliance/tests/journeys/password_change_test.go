package journeys

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func replacePassword(p *site.Page, old, chosen string) *site.Page {
	p.Browser.Site.T.Helper()
	return p.Submit("/new-password", site.Fields{"password": old, "new": chosen, "again": chosen})
}

func TestPasswordChangeEndsWhatTheOldPasswordOpened(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, PortalKeys: site.AllowsNewPasswords})
	e := hireEmployee(s, "cara")
	e.session.Get("/").RequireText("Change my password")

	form := s.NewBrowser().Get("/new-password").
		Submit("/", site.Fields{"user": "cara", "password": "a typo"}).RequireText("Then you choose a new password").
		Submit("/", site.Fields{"user": "cara", "password": rig.Password}).
		EnterCode(e.app.NextCode()).RequireName("new-password")
	form.Submit("/new-password", site.Fields{"password": rig.Password, "new": "one", "again": "two"}).RequireText("differ")
	replacePassword(form, "a wrong one", site.ChosenPassword).RequireText("old password is not right")
	replacePassword(form, rig.Password, rig.Password).RequireText("that password before")
	form = replacePassword(form, rig.Password, "short").Reload().RequireText("short")

	replacePassword(form, rig.Password, site.ChosenPassword).
		RequireText("Your password is changed").RequireText("Your app passwords have ended").
		RequireText("If somebody else may have used your account")
	if !takesPassword(s, "cara", site.ChosenPassword) {
		t.Error("the new password is refused")
	}
	if e.session.IsSignedIn() || s.JoinWiFi("cara", e.appPassword).IsAccept() {
		t.Error("another session or an app password still works")
	}
	replacePassword(form, site.ChosenPassword, "yet another one").RequireText("This page is no longer shown")
}

func TestPasswordChangeNeedsASecondFactor(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, PortalKeys: site.AllowsNewPasswords})
	e := hireEmployee(s, "cara")
	e.trusted.Restart()
	e.trusted.EnterPassword("cara").RequireName("account")
	pass := s.IssuePass("cara")
	byPass := s.SignInWithCode("cara", pass[0])

	entered := site.Fields{"password": rig.Password, "new": site.ChosenPassword, "again": site.ChosenPassword}
	for b, want := range map[*site.Browser]string{e.trusted: "step", byPass: "step", s.NewBrowser(): "password"} {
		anyForm := b.Get("/new-password").RequireName(want).Forms()[0]
		b.Post("/new-password", anyForm.FillIn(entered)).RequireName(want)
	}
	byPass.Get("/new-password").PostCode(pass[1]).RequireText("only signs you in")

	form := e.trusted.Get("/new-password").EnterCode(e.app.NextCode()).RequireName("new-password")
	s.SuspendAccount("cara")
	replacePassword(form, rig.Password, site.ChosenPassword).RequireName("password")
	if takesPassword(s, "cara", site.ChosenPassword) {
		t.Error("the password is changed")
	}
}

// The directory takes ANN for ann, and a client that names accounts itself doesn't.
func TestPasswordChangeTakesNoFactorOfASimilarAccount(t *testing.T) {
	t.Parallel()
	const client = "naming"
	s := site.Start(t, site.Config{Company: true, PortalKeys: site.AllowsNewPasswords, PortalTables: func(*rig.Directory) string {
		const table = "[[oidc.clients]]\nid = %q\nsecret_file = \"secret\"\nredirect_uris = [%q]\nallow_my_account = true\n"
		return fmt.Sprintf(table, client, site.RedirectURI)
	}})
	s.ChangePolicy(allowSimilarNames)
	s.EnrolApp(s.InviteWithID("ann"))
	other, _ := s.EnrolApp(s.Invite("ANN"))

	hint := site.Fields{"login_hint": "ANN", "code_challenge": site.CodeVerifier, "code_challenge_method": "S256"}
	pushed := s.CallBackChannel(site.BackChannelCall{
		Path: oidc.PushPath, Client: client, Form: site.NewAuthorisation(client, hint),
	})
	query := url.Values{"client_id": {client}, "request_uri": {pushed.ReadText("request_uri")}}
	b := s.NewBrowser().Get("/").Browser
	b.Get(oidc.AuthorizePath+"?"+query.Encode()).Submit("/step/account", nil).EnterCode(other.NextCode())

	replacePassword(b.Get("/new-password"), rig.Password, site.ChosenPassword).RequireText("You aren't allowed to change")
}

func TestPasswordChangeFromAnApplicationObeysTheRulesOfMyAccount(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{PortalKeys: site.AllowsNewPasswords, PortalTables: func(*rig.Directory) string {
		return site.RuledClientTable(managingClient, "allow_my_account = true")
	}})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	s.NewBrowser().Authorise(site.ChatClient).EnterSSOPassword("ann").EnterCode(app.NextCode()).
		Browser.Get("/new-password").RequireName("step")

	for _, rule := range []wire.Rule{{Deny: true}, {Methods: []string{wire.MethodPasskey}}} {
		b := s.NewBrowser()
		b.Authorise(managingClient).EnterSSOPassword("ann").Submit("/step/account", nil).EnterCode(app.NextCode())
		form := b.Get("/new-password").RequireName("new-password")

		rule.Name, rule.Applications = "closed", []string{wire.MyAccount}
		s.SetRules(rule)
		replacePassword(form, rig.Password, site.ChosenPassword).RequireText("Your session has ended")
		s.SetRules()
	}
	if takesPassword(s, "ann", site.ChosenPassword) {
		t.Error("the password is changed")
	}
}

func TestPasswordChangeIsOffByDefault(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{People: []string{"ann"}})
	app, _ := s.EnrolApp(s.Invite("ann"))
	b := s.SignInWithCode("ann", app.NextCode())

	home := b.Get("/").RequireText("change it on your work computer")
	if home.ReadElement("a", "new-password") != "" || b.Get("/new-password").Status != http.StatusNotFound {
		t.Error("the portal offers the form")
	}
}
