package journeys

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/tests/rig"
)

func TestSessionsAreListedAndEnded(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, PortalTables: site.OrdinaryClientTables})
	u := s.HireSSOUser("carl")
	home, office := s.SignInWithCode("carl", u.App.NextCode()), s.SignInWithCode("carl", u.App.NextCode())

	list := home.Get("/").RequireText("Applications").RequireText("this browser")
	list.Submit("/end-session", site.Fields{"session": u.Tokens.Claims["sid"].(string)}).RequireText("The session has ended")
	if u.HasSSOSession(site.ChatClient) ||
		s.AskUserinfo(u.Tokens.Access).Status != http.StatusUnauthorized || !office.IsSignedIn() {
		t.Error("only the session of the applications must end, with its access token")
	}

	s.Clock.Advance(20 * time.Minute)
	beforeStepUp := office.Clone()
	office.ChangeAccount(site.Fields{"do": "add-app"}).EnterCode(u.App.NextCode())
	if listed := s.ReadAccount("carl").DistinctSessions(); len(listed) != 2 {
		t.Errorf("after a step-up, two browsers have the sessions %+v", listed)
	}
	afterStepUp := office.Clone()
	office.Get("/").Submit("/sign-out", nil)
	if beforeStepUp.IsSignedIn() || afterStepUp.IsSignedIn() {
		t.Error("a copy of the cookies outlives the sign-out")
	}

	u.SignInAgain(u.Authorise(site.ChatClient))
	home.Get("/").Submit("/end-session", site.Fields{"session": wire.AllSessions}).RequireText("You are signed out")
	if u.HasSSOSession(site.ChatClient) || len(s.ReadAccount("carl").Sessions) != 0 {
		t.Error("a session outlives signing out everywhere")
	}

	u.SignInAgain(u.Authorise(site.ChatClient))
	s.Clock.Advance(site.SSOSessionLife + site.Day + time.Minute)
	rig.Eventually(t, func(context.Context) error {
		stored, err := node.View(s.Node.Node.Node, func(m machine.State) (account.Sessions, error) {
			return m.Sessions(site.Tenant, "carl")
		})
		if len(stored.List) > 0 {
			return fmt.Errorf("the leader hasn't erased %+v", stored)
		}
		return err
	})
}

func TestEndedSessionShowsItsSecretsNoMore(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, PortalTables: site.OrdinaryClientTables})
	for name, endSession := range map[string]func(string){
		"carl": func(name string) { s.RequireDone(s.Frontend.EndSession(t.Context(), name, wire.AllSessions)) },
		"dora": s.Directory.Disable,
		"emil": func(name string) {
			site.AwaitNextSecond(t, time.Now())
			s.Directory.SetPassword(name, "Another password 7")
		},
	} {
		u := s.HireSSOUser(name)
		signIn := func() *site.Browser { return s.SignInWithCode(name, u.App.NextCode()) }
		qrCode := signIn().ChangeAccount(site.Fields{"do": "add-app"})
		leftOpen := []*site.Page{ // each in a session of its own, so that none finds the end for the others
			qrCode.EnterFirstCode(qrCode.ScanSeed()).Reload().RequireName("backup-codes"),
			signIn().ChangeAccount(site.Fields{"do": "add-app"}).Reload().RequireName("enrol"),
			signIn().ChangeAccount(site.Fields{"do": "add-app-password", "name": "Wi-Fi"}).Reload().RequireName("app-password"),
			signIn().ChangeAccount(site.Fields{"do": "add-backup-codes"}).Reload().RequireName("backup-codes"),
		}

		endSession(name)
		for _, shown := range leftOpen {
			if status := shown.Reload().Status; status != http.StatusGone {
				t.Errorf("%s: a reload of the page %s has the status %d", name, shown.Name(), status)
			}
		}
	}
}

func TestEndOfAllSessionsEndsTheTrustInBrowsers(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	for by, endAll := range map[string]func(*site.Browser){
		"the owner": func(b *site.Browser) { b.Get("/").Submit("/end-session", site.Fields{"session": wire.AllSessions}) },
		"staff":     func(*site.Browser) { s.RequireDone(s.Frontend.EndSession(t.Context(), "ann", wire.AllSessions)) },
		"a report of theft": func(*site.Browser) {
			s.PutSuspension("ann", wire.AccountSuspension{Suspended: true, Stolen: true, Credentials: []string{"backup-codes"}})
		},
		"a veto": func(b *site.Browser) {
			b.AddPasskey()
			warning := s.Notices.Await(func(n wire.Notice) bool { return !n.Data.LinkToken.IsZero() })
			s.NewBrowser().OpenLink(s.MakeLink("/veto", "ann", warning.Data.LinkToken))
		},
	} {
		b := s.NewBrowser()
		b.TicksTrust = true
		b.EnterPassword("ann").EnterCode(app.NextCode())
		if !b.OpenPrompt("ann").GivesToken(site.OIDCClientID) {
			t.Fatal("the browser isn't trusted")
		}

		if endAll(b.Clone()); b.OpenPrompt("ann").GivesToken(site.OIDCClientID) {
			t.Errorf("a browser stays trusted after %s has ended all sessions", by)
		}
	}
}

func TestAttemptsListEachSignInToAnApplication(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, PortalTables: site.OrdinaryClientTables})
	u := s.HireSSOUser("carl")
	const signIns = 210 // more than a page of the log's search
	for range signIns {
		s.RequestTokens(site.TicketsClient, u.Authorise(site.TicketsClient).ReadRedirect().Get("code"))
	}
	a, err := s.Node.NewClient("tenant/"+site.Tenant+"/helpdesk/test").GetAccount(t.Context(), "carl")
	rig.Check(t, err)
	rows := map[string]int{}
	for _, attempt := range a.Attempts {
		rows[attempt.Operation+" "+attempt.Outcome+" at "+attempt.Service]++
	}
	if rows["issue-token done at The tickets"] != signIns || rows["verify-sign-in accepted at The chat"] != 1 {
		t.Errorf("the help desk sees %v", rows)
	}
}

// checkStaffEndSessions is a part of TestDeskOverHTTP.
func checkStaffEndSessions(d *site.Desk) {
	s, hal := d.Site, d.SignIn("hal")
	s.Directory.Add("dov")
	app, _ := s.EnrolApp(s.InviteWithID("dov"))
	first, second := s.SignInWithCode("dov", app.NextCode()), s.SignInWithCode("dov", app.NextCode())
	s.RedeemCode(s.NewBrowser().OpenPrompt("dov").EnterCode(app.NextCode()).ReadRedirect().Get("code"))

	shown := hal.Get("/person?account=dov").Submit("/end-session", site.Fields{"session": s.ReadAccount("dov").Sessions[0].ID})
	if first.IsSignedIn() || !second.IsSignedIn() || !strings.HasPrefix(shown.ReadDeskRows()[0], "wiki.acme.example ") {
		s.T.Errorf("only the first session must end, and the wiki be listed in %s", shown.Text())
	}
	for _, page := range []*site.Page{shown, hal.Get("/acts/suspend-account?account=dov")} {
		page.RequireText("may keep the user signed in: wiki")
	}
	if shown.Submit("/end-session", site.Fields{"session": wire.AllSessions}); second.IsSignedIn() {
		s.T.Error("a session outlives the end of all")
	}
}
