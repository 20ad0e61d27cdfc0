package journeys

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/connect/dirsync"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// startStaffSite runs a site whose people are in the group Staff, and returns the settings that synchronise it. Plugins reach a second
// privacyIDEA connector, which has no directory.
func startStaffSite(t *testing.T, people ...string) (s *site.Site, settings string) {
	s = site.Start(t, site.Config{People: people, Company: true})
	s.Config.Company = false
	s.StartPrivacyIDEA()
	return s, fmt.Sprintf("group = %q\n%s", s.Directory.AddGroup("Staff", people...), s.LDAPTable())
}

func listSuspended(s *site.Site) (names []string) {
	s.T.Helper()
	page, err := s.Frontend.ListAccounts(s.T.Context(), wire.AccountQuery{Only: wire.OnlySuspended})
	rig.Check(s.T, err)
	for _, a := range page.Accounts {
		names = append(names, a.Account)
	}
	return names
}

func TestDirectoryLeaversAreOutAfterOneRun(t *testing.T) {
	t.Parallel()
	s, settings := startStaffSite(t, "ann", "ben")
	y, d := s.NewSynchroniser("delete_after_days = 2\n"+settings), s.Directory
	y.RunOnce()
	app, _ := s.EnrolApp(s.Invite("ann"))
	expectOpen := func(after string, want bool) {
		t.Helper()
		if y.RunOnce(); s.PassesWithoutDirectory("ann", app) != want {
			t.Errorf("after %s and a run, she gets in: %v", after, !want)
		}
	}
	for how, way := range map[string]struct{ leave, comeBack func() }{
		"being disabled":    {func() { d.Disable("ann") }, func() { d.Enable("ann") }},
		"her end date":      {func() { d.SetEndDate("ann", time.Now().Add(-time.Hour)) }, func() { d.SetEndDate("ann", time.Time{}) }},
		"leaving the group": {func() { d.RemoveMember("Staff", "ann") }, func() { d.AddMember("Staff", "ann") }},
	} {
		session := s.SignInWithCode("ann", app.NextCode())
		way.leave()
		expectOpen(how, false)
		way.comeBack()
		expectOpen("coming back from "+how, true)
		if session.IsSignedIn() {
			t.Errorf("her session from before %s works again", how)
		}
	}

	d.Lock("ann")
	d.ExpirePassword("ben")
	if expectOpen("a stranger's lock", true); len(listSuspended(s)) > 0 {
		t.Errorf("a lock and an expired password suspend %q", listSuspended(s))
	}

	d.Disable("ann")
	s.SuspendAccount("ann")
	y.RunOnce()
	s.Clock.Advance(2 * site.Day)
	if y.RunOnce(); s.ReadAccount("ann").ErasedAt.IsZero() {
		t.Error("after delete_after_days, her account isn't deleted")
	}
	d.Enable("ann")
	if expectOpen("the help desk's suspension", false); !s.ReadAccount("ann").ErasedAt.IsZero() {
		t.Error("the deletion isn't taken back")
	}
	s.ResumeAccount("ann")
	expectOpen("the end of both suspensions", true)

	d.Delete("ann")
	expectOpen("her deletion", false)
	s.ResumeAccount("ann")
	if s.PassesWithoutDirectory("ann", app) {
		t.Error("an ordinary resumption lets a leaver in")
	}
}

func TestDirectoryLayoffSuspendsEverybodyAtOnce(t *testing.T) {
	t.Parallel()
	s, settings := startStaffSite(t, "ann")
	d, y := s.Directory, s.NewSynchroniser(settings)
	many := d.AddMany(24, "Staff")
	y.RunOnce()

	for i, name := range many {
		d.Disable(name)
		if i%2 == 0 { // as many offboarding scripts do
			d.RemoveMember("Staff", name)
		}
	}
	y.RunOnce()

	if suspended := listSuspended(s); !slices.Equal(suspended, many) {
		t.Errorf("the run suspends %q", suspended)
	}
}

func TestDirectoryLeaverWithAnUnlinkedAccountIsOutAfterOneRun(t *testing.T) {
	t.Parallel()
	s, settings := startStaffSite(t, "ann", "backup")
	d := s.Directory
	d.Add("contractor") // not in the group
	apps := map[string]*site.App{}
	for _, name := range []string{"ann", "backup", "contractor"} {
		apps[name], _ = s.EnrolApp(s.Invite(name))
		d.Disable(name)
	}
	y := s.NewSynchroniser("delete_after_days = 2\nexempt_accounts = [\"backup\"]\n" + settings)

	y.RunOnce()
	for name, want := range map[string]bool{"ann": false, "contractor": false, "backup": true} {
		if s.PassesWithoutDirectory(name, apps[name]) != want {
			t.Errorf("%s gets in: %v", name, !want)
		}
	}

	s.Clock.Advance(3 * site.Day)
	y.RunOnce()
	d.Enable("ann")
	y.RunOnce()
	if !s.ReadAccount("contractor").ErasedAt.IsZero() || !s.PassesWithoutDirectory("ann", apps["ann"]) {
		t.Error("an unlinked account is deleted, or its user can't come back")
	}
}

func TestDirectoryRenamesAndReusedNamesKeepPeopleApart(t *testing.T) {
	t.Parallel()
	s, settings := startStaffSite(t, "ann", "ben")
	smtp, d := rig.StartMailServer(t), s.Directory
	y := s.NewSynchroniser(settings + smtp.Table(smtp.SMTPS))
	y.RunOnce()
	anns, _ := s.EnrolApp(smtp.Got(1, "ann@mail.example", "").Link())
	bens, _ := s.EnrolApp(smtp.Got(1, "ben@mail.example", "").Link())

	d.Rename("ann", "ann.miller")
	if !s.PassesVPN("ann.miller", anns) {
		t.Error("before the next run, the renamed person has lost her factor")
	}
	d.Delete("ben")
	d.Add("ann", "ben")
	d.AddMember("Staff", "ann", "ben")
	if s.PassesVPN("ann", anns) || s.PassesVPN("ben", bens) {
		t.Error("before the next run, a newcomer has the factor of their name's former owner")
	}

	y.RunOnce()
	for name, former := range map[string]*site.App{"ann": anns, "ben": bens} {
		mail := smtp.Got(2, name+"@mail.example", "")
		own, _ := s.EnrolApp(mail.Link())
		if !s.PassesVPN(name, own) || s.PassesVPN(name, former) || s.PassesWithoutDirectory(name, former) {
			t.Errorf("the new %s can't work, or has the former one's factor", name)
		}
		if !strings.Contains(mail.Body, fmt.Sprintf("account %q", name)) {
			t.Errorf("the mail doesn't have the login: %s", mail.Body)
		}
		s.SignInWithCode(name, own.NextCode())
	}
	s.SignInWithCode("ann.miller", anns.NextCode())
	if login := s.ReadAccount("ann").Person.Login; login != "ann.miller" {
		t.Errorf("her account shows the login %q", login)
	}
}

func TestTwoSynchronisersSendEachMailOnce(t *testing.T) {
	t.Parallel()
	people := []string{"ann", "ben", "cem", "dan", "eve", "fay"}
	s, settings := startStaffSite(t, people...)
	smtp := rig.StartMailServer(t)
	settings = "reminders = 1\n" + settings + smtp.Table(smtp.SMTPS)
	both := []site.Synchroniser{s.NewSynchroniser(settings), s.NewSynchroniser(settings)}
	runBoth := func(when string, wait time.Duration, want int) {
		t.Helper()
		s.Clock.Advance(wait)
		var runs sync.WaitGroup
		for _, y := range both {
			runs.Go(func() {
				if _, err := y.Run(t.Context(), dirsync.Options{}); err != nil {
					t.Errorf("%s: %v", when, err)
				}
			})
		}
		runs.Wait()
		rig.Eventually(t, func(context.Context) error {
			if got := len(smtp.All()); got < want {
				return fmt.Errorf("%s, there are %d mails, want %d", when, got, want)
			}
			return nil
		})
		if got := len(smtp.All()); got != want {
			t.Fatalf("%s, there are %d mails, want %d", when, got, want)
		}
	}
	undo := smtp.Refuse("ben@mail.example", "550 5.1.1 no such mailbox")
	runBoth("at first", 0, 5)
	undo()
	runBoth("soon after the failure", time.Minute, 5)
	runBoth("an hour later", time.Hour, 6)
	s.EnrolApp(smtp.Got(1, "ben@mail.example", "").Link())
	runBoth("after four days", 4*site.Day, 6)
	runBoth("after six days", 2*site.Day, 11)
	s.EnrolApp(smtp.Got(1, "ann@mail.example", "reminder").Link())
	runBoth("after the last reminder has expired", 8*site.Day, 11)
}

func TestDirectoryThatIsBrokenSuspendsNobody(t *testing.T) {
	t.Parallel()
	s, settings := startStaffSite(t, "ann")
	d := s.Directory
	many := d.AddMany(11, "Staff")
	y := s.NewSynchroniser(settings)
	y.RunOnce()
	expectAlert := func(fault, settings, kind string, value int) {
		t.Helper()
		address := rig.FreeAddress(t)
		s.StartConnector(connect.Directory, "enroller", fmt.Sprintf("metrics_listen = %q\n%s", address, settings))
		rig.Eventually(t, func(ctx context.Context) error {
			page, err := rig.Get(ctx, "http://"+address+"/metrics")
			if line := fmt.Sprintf("strongroom_directory_troubles{kind=%q} %d\n", kind, value); err == nil && !strings.Contains(page, line) {
				return fmt.Errorf("%s: the metrics lack %s", fault, line)
			}
			return err
		})
		if suspended := listSuspended(s); len(suspended) > 0 {
			t.Fatalf("%s suspends %q", fault, suspended)
		}
	}
	withBase := func(base string) string {
		return strings.Replace(settings, fmt.Sprintf("base_dn = %q", d.BaseDN), fmt.Sprintf("base_dn = %q", base), 1)
	}
	expectAlert("a base that doesn't exist", withBase("ou=nobody,dc=acme,dc=example"), "run-fails", 1)
	expectAlert("a base without people", withBase("ou=groups,dc=acme,dc=example"), "run-fails", 1)
	expectAlert("an empty group", fmt.Sprintf("group = %q\n%s", d.AddGroup("Empty"), s.LDAPTable()), "run-fails", 1)
	expectAlert("a directory that is down", strings.Replace(settings, d.LDAPS, "ldaps://"+rig.FreeAddress(t), 1), "run-fails", 1)

	limited := rig.StartOpenLDAP(t, "sizelimit 2") // for all but the searcher
	limited.Add("ann", "ben", "cem")
	limited.BindDN, limited.PasswordFile = limited.DN("ann"), rig.Write(t, t.TempDir()+"/password", rig.Password)
	expectAlert("an answer that is cut short", limited.Table(), "run-fails", 1)

	for _, name := range many {
		d.RemoveMember("Staff", name)
	}
	d.Add("newcomer")
	d.AddMember("Staff", "newcomer")
	smtp := rig.StartMailServer(t)
	inviting := s.NewSynchroniser(settings + smtp.Table(smtp.SMTPS))
	if report, err := inviting.Run(t.Context(), dirsync.Options{}); report == nil || report.Done[dirsync.Create] != 1 {
		t.Fatalf("the newcomer gets no account during a mass departure: %v", err)
	}
	s.EnrolApp(smtp.Got(1, "newcomer@mail.example", "").Link())

	expectAlert("a mass departure", settings, "mass-departure", len(many))
	_, err := y.Run(t.Context(), dirsync.Options{AllowDepartures: len(many) - 1})
	if _, isHeld := errors.AsType[dirsync.MassDepartureError](err); !isHeld || !strings.Contains(err.Error(), "--allow-departures 11") {
		t.Errorf("with too few confirmed, the run ends with %v", err)
	}
	_, err = y.Run(t.Context(), dirsync.Options{AllowDepartures: len(many)})
	if err != nil || !slices.Equal(listSuspended(s), many) {
		t.Errorf("with all confirmed, the run suspends %q: %v", listSuspended(s), err)
	}
}
