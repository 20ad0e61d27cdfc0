package journeys

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/tests/rig"
)

const lima = "Lima, Peru"

func TestWrongCodesWarnOnlyAfterAVerifiedPassword(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, PortalTables: site.OrdinaryClientTables})
	askLemonLDAP := s.StartLemonLDAP(s.LDAPTable())
	type entry = func(login, code string)
	warning := map[string]entry{
		"portal":    func(login, code string) { s.NewBrowser().EnterPassword(login).EnterCode(code) },
		"sso":       func(login, code string) { s.OpenChat(login).EnterCode(code) },
		"prompt":    func(login, code string) { s.NewBrowser().OpenPrompt(login).EnterCode(code) },
		"challenge": func(login, code string) { s.BeginVPN(login).EnterCode(code) },
		"lemonldap": func(login, code string) { askLemonLDAP(login, code) },
		"one-field": func(login, code string) { s.JoinWiFi(login, rig.Password+","+code) },
	}
	silent := map[string]entry{
		"saved-code":     func(login, _ string) { s.BeginVPN(login).EnterCode("000000") },
		"wrong-password": func(login, code string) { s.JoinWiFi(login, "a guess,"+code) },
		"pam":            func(login, code string) { s.RunPAM(login, "").Answer(code) },
		"plugin":         func(login, code string) { s.BeginPlugin(login).EnterCode(code) },
	}

	for want, ways := range []map[string]entry{silent, warning} {
		for login, enter := range ways {
			s.Directory.Add(login)
			s.EnrolApp(s.InviteWithID(login))
			site.GuessCodes(func(code string) { enter(login, code) })
			if got := s.ReadAccount(login).Warnings; len(got) != want {
				t.Errorf("%s: the warnings are %+v, want %d", login, got, want)
			}
		}
	}

	var listed []string
	for query := (wire.AccountQuery{Only: wire.OnlyWarned, Limit: 2}); ; {
		page, err := s.Frontend.ListAccounts(t.Context(), query)
		rig.Check(t, err)
		for _, row := range page.Accounts {
			listed = append(listed, row.Account)
		}
		if query.After = page.Next; page.Next == "" {
			break
		}
	}
	if !slices.Equal(listed, []string{"challenge", "lemonldap", "one-field", "portal", "prompt", "sso"}) {
		t.Errorf("the warned accounts are %q", listed)
	}
}

func TestWrongCodesOfStepUpsAndSavedCodesWarnNobody(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	b := s.SignInWithCode("ann", app.NextCode())
	s.Clock.Advance(20 * time.Minute)
	stepUp := b.ChangeAccount(site.Fields{"do": "add-app"})
	site.GuessCodes(func(code string) { stepUp.EnterCode(code) })

	// Each of bob's sign-ins has a new code from his phone, and his client ignores it.
	phone := s.InviteOwnApp("bob", true)
	for range account.WrongCodesToWarn + 1 {
		challenge := s.BeginVPN("bob")
		phone.Allow(s.FindNewestSignIn("bob", time.Time{}))
		challenge.EnterCode("000000")

		code := app.NextCode() // ann's client replays her last code when it reconnects
		s.JoinWiFi("ann", rig.Password+","+code)
		s.Clock.Advance(time.Hour)
		s.JoinWiFi("ann", rig.Password+","+code)
	}

	for _, login := range []string{"ann", "bob"} {
		if a := s.ReadAccount(login); len(a.Warnings) > 0 || a.Failures == 0 {
			t.Errorf("after %d failures, %s has the warnings %+v", a.Failures, login, a.Warnings)
		}
	}
}

func TestWrongCodesReachTheOwnerAndTheDesk(t *testing.T) {
	t.Parallel()
	s, smtp := startMailingSite(t, site.Config{})
	s.LocateAllIn(lima)
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	hal := s.OpenDesk()
	hal.Get("/").RequireText("None is recorded")

	var owner *site.Browser
	site.GuessCodes(func(code string) {
		if owner = s.SignInWithCode("ann", app.NextCode()); owner.Get("/").Shows("Several wrong codes") {
			t.Fatal("the warning comes too early")
		}
		s.NewBrowser().EnterPassword("ann").EnterCode(code)
	})

	body := smtp.Got(1, "ann@mail.example", "several wrong codes").Body
	for _, fact := range []string{`"My account"`, lima, s.ReadAccount("ann").Warnings[0].Browser} {
		if fact == "" || !strings.Contains(body, fact) {
			t.Errorf("the email lacks %q:\n%s", fact, body)
		}
	}

	s.SignInWithCode("ann", app.NextCode()).Get("/").RequireText("Several wrong codes")
	owner.Get("/sign-ins").RequireText("near " + lima).RequireText("refused")
	s.NewBrowser().Get("/sign-ins").RequireName("password")
	hal.Get("/").RequireText("ann Several wrong codes at My account from " + lima)
	hal.Get(annsDeskPage).RequireTone("bad").RequireText("entered several wrong codes")

	s.Clock.Advance(8 * site.Day)
	rig.Eventually(t, func(context.Context) error { return checkHistoryIsErased(s) })
	if a := s.ReadAccount("ann"); len(a.Warnings) > 0 || a.WarnedSince.IsZero() {
		t.Errorf("after a week, the warnings are %+v, since %v", a.Warnings, a.WarnedSince)
	}
}

// checkHistoryIsErased returns an error if ann has origins, or is in an index of warnings or origins.
func checkHistoryIsErased(s *site.Site) error {
	keys, err := node.View(s.Node.Node.Node, func(m machine.State) (keys []string, err error) {
		err = m.Scan([]byte("s/history/"), nil, func(key, _ []byte) bool {
			if strings.HasSuffix(string(key), "\x00ann") {
				keys = append(keys, string(key))
			}
			return true
		})
		return keys, err
	})
	if len(keys) > 0 {
		return fmt.Errorf("the state has %q", keys)
	}
	return err
}

func TestSignInsOutlastANewPasswordAndAFloodButNotTheAccount(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{
		Company: true, PortalTables: site.OrdinaryClientTables, Policy: func(p *wire.Policy) { p.RemovalDays = 1 },
	})
	s.LocateAllIn(lima)
	app, backupCodes := s.EnrolApp(s.InviteWithID("ann"))
	b := s.NewBrowser()
	b.TicksTrust = true
	b.Authorise(site.ChatClient).EnterSSOPassword("ann").EnterCode(backupCodes[0]).RequireTokens(site.ChatClient)
	b.Authorise(site.TicketsClient).RequireTokens(site.TicketsClient)
	b.OpenPrompt("ann").GivesToken(site.OIDCClientID)

	listAccepted := func(c *client.Client) (*wire.History, []wire.PastSignIn) {
		history := awaitCompleteHistory(t, c, "ann")
		return history, site.Filter(history.SignIns, func(x wire.PastSignIn) bool { return x.Result == "admitted" })
	}
	_, before := listAccepted(s.Frontend)
	lacksFact := func(x wire.PastSignIn) bool { return x.Application == "" || x.Place != lima || x.Browser == "" }
	if len(before) != 4 || slices.ContainsFunc(before, lacksFact) {
		t.Fatalf("an enrolment, a backup code, a session and a trusted browser are listed as %+v", before)
	}

	s.RequireDone(s.Frontend.ChangePassword(t.Context(), "ann", wire.PasswordChange{}))
	site.GuessCodes(func(code string) { s.JoinWiFi("ann", rig.Password+","+code) })
	floodWithBackupCode(s, backupCodes[0])
	s.SuspendAccount("ann")
	s.JoinWiFi("ann", rig.Password+","+app.NextCode())

	desk := s.Node.NewClient("tenant/" + site.Tenant + "/helpdesk/test")
	for reason, c := range map[string]*client.Client{"wrong": s.Frontend, "suspended": desk} {
		history, after := listAccepted(c)
		if !slices.Equal(after, before) || history.Truncated || !history.RefusalsTruncated || len(history.SignIns) > 10 {
			t.Errorf("after the flood, the history is %+v", history)
		}
		if got := history.SignIns[0].Reason; got != reason {
			t.Errorf("the correct code of a suspended account is shown as %q, want %q", got, reason)
		}
	}

	if checkHistoryIsErased(s) == nil {
		t.Fatal("there is nothing to erase")
	}
	s.DeleteAccount("ann")
	s.Clock.Advance(2 * site.Day)
	rig.Eventually(t, func(context.Context) error { return checkHistoryIsErased(s) })
}

// awaitCompleteHistory asks again only if the node has given up its search, which it does after two seconds.
func awaitCompleteHistory(t *testing.T, c *client.Client, login string) (history *wire.History) {
	t.Helper()
	rig.Eventually(t, func(ctx context.Context) (err error) {
		history, err = c.GetHistory(ctx, login)
		if rig.Check(t, err); history.Incomplete {
			return fmt.Errorf("the history of %s is incomplete", login)
		}
		return nil
	})
	return history
}

// floodWithBackupCode fills ann's log with more failures than a node reads. No lockout limits wrong backup codes.
func floodWithBackupCode(s *site.Site, used string) {
	var group errgroup.Group
	group.SetLimit(4)
	for range 1100 {
		group.Go(func() error {
			ctx := client.WithAddress(s.T.Context(), site.AddressInPeru)
			_, err := s.Frontend.Verify(ctx, "ann", wire.Verification{BackupCode: wire.NewSecret(used)})
			return err
		})
	}
	rig.Check(s.T, group.Wait())
}
