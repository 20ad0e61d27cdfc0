package journeys

import (
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestNewcomerEndsSignedIn(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{People: []string{"ann", "bob", "cara"}, EnrolWithPassword: true})

	qrCode := s.NewBrowser().EnterPassword("ann").Submit("/invitation", nil)
	qrCode.Browser.Get("/").RequireName("password")
	home := qrCode.EnterFirstCode(qrCode.ScanSeed()).Submit("/backup-codes", nil).RequireName("account")
	home.Browser.AddPhone(site.AnnsNumber)
	home.Submit("/sign-out", nil).RequireName("password")

	key := site.NewPasskey()
	s.NewBrowser().EnterPassword("bob").CreatePasskey(key).UsePasskey(key).Submit("/backup-codes", nil).RequireName("account")

	s.ChangePolicy(func(p *wire.Policy) { p.PasskeyRequired = true })
	key = site.NewPasskey()
	s.NewBrowser().EnterPassword("cara").CreatePasskey(key).Browser.Get("/").UsePasskey(key).RequireName("account")
}

func TestNewcomerWhoAsksForAnInvitationEndsSignedIn(t *testing.T) {
	t.Parallel()
	smtp := rig.StartMailServer(t)
	s := site.StartWithRules(t, site.Config{PortalTables: func(*rig.Directory) string { return smtp.Table(smtp.SMTPS) }})
	s.InviteWithID("ann")
	s.WaiveAll(site.ChatClient)

	b := s.NewBrowser().EnterPassword("ann").Submit("/waiver", site.Fields{"do": "enrol"}).Browser
	qrCode := b.OpenLink(smtp.Got(1, "ann@mail.example", "").Link())
	qrCode.EnterFirstCode(qrCode.ScanSeed()).Submit("/backup-codes", nil).RequireName("account")
}

func TestNewcomerIsSignedInOnlyWithBothFactors(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{EnrolWithPassword: true})
	gavePassword := s.NewBrowser().EnterPassword("ann").Browser

	for login, b := range map[string]*site.Browser{"ann": s.NewBrowser(), "bob": gavePassword.Clone()} {
		qrCode := b.OpenLink(s.Invite(login))
		qrCode.EnterFirstCode(qrCode.ScanSeed()).RequireText("Your app is set up")
		if b.IsSignedIn() {
			t.Errorf("an invitation signs %s in without their password", login)
		}
	}

	gavePassword.Get("/").RequireName("step").Submit("/step/cancel", nil).RequireName("password")
}

func TestNewcomerIsNotSignedInIfTheDoorHasClosedMeanwhile(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{EnrolWithPassword: true, NeedsCode: true})
	onlyPasskeys := wire.Rule{Name: "keys", Applications: []string{wire.MyAccount}, Methods: []string{wire.MethodPasskey}}

	for _, row := range []struct {
		login     string
		meanwhile func(login string)
		want      bool
	}{
		{"unchanged", func(string) {}, true},
		{"disabled", s.Directory.Disable, false},
		{"suspended", s.SuspendAccount, false},
		{"changed", func(login string) {
			site.AwaitNextSecond(t, time.Now())
			s.Directory.SetPassword(login, site.ChosenPassword)
		}, false},
		{"ruled", func(string) { s.SetRules(onlyPasskeys) }, false},
	} {
		s.Directory.Add(row.login)
		qrCode := s.NewBrowser().EnterPassword(row.login)
		app, copied := qrCode.ScanSeed(), qrCode.Browser.Clone()
		row.meanwhile(row.login)

		if got := qrCode.EnterFirstCode(app).Browser.IsSignedIn(); got != row.want {
			t.Errorf("%s is signed in by the first code: %t", row.login, got)
		}
		if resumed := copied.Get("/"); resumed.Name() == "step" {
			resumed.PostCode(app.NextCode())
		}
		if got := copied.IsSignedIn(); got != row.want {
			t.Errorf("%s is signed in by a later code: %t", row.login, got)
		}
	}
}

func TestOpenEnrolmentMakesNoNewcomerOfAnEmptiedAccount(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{People: []string{"ann", "bob", "cara"}, EnrolWithPassword: true, NeedsCode: true})
	s.EnrolApp(s.Invite("ann"))
	s.EnrolApp(s.Invite("bob"))
	s.ChangePolicy(func(p *wire.Policy) { p.OpenEnrolment = true })

	s.ResetAccount("ann")
	removal := wire.Reset{Account: "bob"}
	for _, k := range s.ReadAccount("bob").Credentials {
		removal.Credentials = append(removal.Credentials, k.ID)
	}
	s.SignAsOfficers(wire.Resets{Accounts: []wire.Reset{removal}, Remove: true})
	s.NewBrowser().EnterPassword("cara").ScanSeed()
	s.NewBrowser().EnterPassword("bob")
	if a := s.ReadAccount("bob"); a.Invitation != nil || len(a.Credentials) > 0 {
		t.Error("the password alone begins an enrolment in an emptied account")
	}

	list, err := s.Frontend.ListAccounts(t.Context(), wire.AccountQuery{})
	rig.Check(t, err)
	for _, row := range list.Accounts {
		want := row.Account != "cara"
		if got := s.ReadAccount(row.Account).HadFactor; got != want || row.HadFactor != want {
			t.Errorf("%s: had_factor is %t, and %t in the list", row.Account, got, row.HadFactor)
		}
	}
}
