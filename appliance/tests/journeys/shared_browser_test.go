package journeys

import (
	"net/http"
	"testing"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// The package models has random histories of a shared browser. These tests are about what must go on working.

func TestTrustOutlastsAnotherUsersTurn(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalTables: site.OrdinaryClientTables})
	anns, _ := s.EnrolApp(s.Invite("ann"))
	bobs, _ := s.EnrolApp(s.Invite("bob"))
	elsewhere, shared := s.SignInWithCode("ann", anns.NextCode()), s.NewBrowser()
	shared.TicksTrust = true
	shared.EnterPassword("ann").EnterCode(anns.NextCode()).RequireName("account")
	shared.TicksTrust = false

	shared.Authorise(site.ChatClient).EnterSSOPassword("bob").EnterCode(bobs.NextCode()).RequireTokens(site.ChatClient)
	shared.Get("/").RequireText("Signed in as bob").Submit("/sign-out", nil).RequireText("The chat")

	shared.EnterPassword("ann").RequireText("Signed in as ann")
	if !elsewhere.IsSignedIn() {
		t.Error("bob's sign-in has ended ann's session in another browser")
	}
}

func TestWrongPasswordOrLinkSignsNobodyOut(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalTables: site.OrdinaryClientTables})
	app, _ := s.EnrolApp(s.Invite("ann"))
	s.Invite("bob")
	b := s.SignInWithCode("ann", app.NextCode())
	tab := b.Get("/")

	b.Authorise(site.ChatClient).Submit("/oidc/password", site.Fields{"user": "bob", "password": "wrong"})
	b.OpenLink(s.MakeLink("/invitation", "bob", site.NewToken()))

	tab.Submit("/change", site.Fields{"do": "add-app-password", "name": "Wi-Fi"}).RequireName("app-password")
}

func TestSignOutDuringAnOutageIsCompletedLater(t *testing.T) {
	t.Parallel()
	webmail := startLogoutReceiver(t, "webmail", http.StatusOK)
	s := site.Start(t, site.Config{PortalTables: func(d *rig.Directory) string {
		return site.OrdinaryClientTables(d) + webmail.clientTable()
	}})
	u := s.HireSSOUser("cem")
	tokens, account := webmail.signIn(u), u.Get("/")

	s.Node.IsDown.Store(true)
	account.Submit("/sign-out", nil)
	s.Node.IsDown.Store(false)
	if u.IsSignedIn() || u.HasSSOSession(site.ChatClient) {
		t.Error("the browser is still signed in")
	}

	u.EnterPassword("cem")
	webmail.AwaitLogout("the next sign-in", tokens)
}

func TestAppPasswordIsShownUntilItsPageIsLeft(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	b := s.SignInWithCode("ann", app.NextCode())
	shown := b.ChangeAccount(site.Fields{"do": "add-app-password", "name": "Wi-Fi"})

	if password := shown.ReadAppPassword(); password == "" || shown.Reload().ReadAppPassword() != password {
		t.Errorf("a reload loses the password of %v", shown)
	}
	b.Get("/")
	if again := shown.Reload(); again.ReadAppPassword() != "" {
		t.Errorf("Back leads to %v", again)
	}
}

func TestSignInSaysWhereTrustDoesNotCount(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalTables: site.OrdinaryClientTables})
	app, _ := s.EnrolApp(s.Invite("ann"))
	b := s.NewBrowser()
	b.TicksTrust = true
	b.Authorise(site.ChatClient).EnterSSOPassword("ann").RequireText("enough for “The chat”").EnterCode(app.NextCode())
	b.LogOut()

	b.Authorise(site.TicketsClient).EnterSSOPassword("ann").RequireText("even in a trusted browser")
	b.Authorise(site.ChatClient).EnterSSOPassword("ann").RequireTokens(site.ChatClient)
}
