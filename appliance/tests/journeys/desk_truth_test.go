package journeys

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// The parts share a site, because starting one costs more than they do.
func TestDeskLosesNothingAndSaysWhatHappened(t *testing.T) {
	t.Parallel()
	s, d := site.StartWithDesk(t)
	d.EnrolStaff(site.DeskStaff...)
	s.NameOfficers(site.DeskStaff[1:]...)
	s.EnrolApp(s.InviteWithID("ann"))
	s.EnrolApp(s.InviteWithID("bob"))
	hal := d.SignIn("hal")

	checkPassOutlastsALostAnswer(d, hal)
	checkRefusedMailIsReported(d, hal)
	checkSuspendedPassIsNotMailed(d, hal)
	checkOvertakenRequestIsExplained(d, hal)
	checkTypoInTicketStillSuspends(d, hal)
	checkLogSaysWhomARequestIsAbout(d, hal)
	checkAccessPageKnowsShownNames(d, hal)
}

func checkPassOutlastsALostAnswer(d *site.Desk, hal *site.Browser) {
	t := d.Site.T
	path := ask(d, hal, "pass", "ann", site.Fields{"mail-to": "", "hours": "8"})
	approveAt(d, d.URL, path)
	otherSession := d.SignIn("hal").Get(path)
	lost := hal.Clone().Get(path).Submit(path+"/show", nil).ReadBackupCodes()

	button := hal.Get(path)
	for range 2 { // the second is a reload
		if codes := button.Submit(path+"/show", nil).ReadBackupCodes(); len(codes) == 0 || !slices.Equal(codes, lost) {
			t.Fatalf("the pass is %q after %q", codes, lost)
		}
	}
	otherSession.Submit(path+"/show", nil).RequireText("nothing to show")

	if left := hal.Get(path).RequireText("was shown once"); left.HasForm(path+"/show", nil) {
		t.Errorf("the button is still on %v", left)
	}
	button.Submit(path+"/show", nil).RequireText("nothing to show")
	if person := hal.Get("/person?login=ann"); person.Shows("Refused") {
		t.Errorf("the desk's own tickets count as refusals: %s", person.Text())
	}
}

func awaitText(b *site.Browser, path, text string) {
	b.Site.T.Helper()
	rig.Eventually(b.Site.T, func(context.Context) error {
		if p := b.Get(path); !p.Shows(text) {
			return errors.New(p.Text())
		}
		return nil
	})
}

func checkRefusedMailIsReported(d *site.Desk, hal *site.Browser) {
	undo := d.Mail.Refuse("olga@mail.example", "550 no such user")
	path := ask(d, hal, "invite", "ann", site.Fields{"mail-to": "ann@mail.example"})
	awaitText(hal, path, "refused a mail to an officer")
	undo()

	defer d.Mail.Refuse("ann@mail.example", "550 no such user")()
	approveAt(d, d.URL, path)
	awaitText(hal, path, "the mail server refused the first mail")
}

func checkSuspendedPassIsNotMailed(d *site.Desk, hal *site.Browser) {
	s := d.Site
	path := ask(d, hal, "pass", "bob", site.Fields{"mail-to": "bob@mail.example", "hours": "8"})
	approveAt(d, d.URL, path)
	awaitText(hal, path, "was mailed to")
	request := hal.Get(path)

	form := hal.Get("/acts/suspend?account=bob")
	for range 2 { // a double click
		form.Submit("/acts/suspend", site.Fields{"credential": s.FindNewestCredential("bob", wire.KindTemporaryPass)}).
			RequireText("Their temporary pass is suspended")
	}

	request.Submit(path+"/mail", nil).RequireText("nothing to mail")
}

func checkOvertakenRequestIsExplained(d *site.Desk, hal *site.Browser) {
	first := ask(d, hal, "invite", "bob", site.Fields{"ticket-number": "it-help-77"})
	approveAt(d, d.URL, ask(d, hal, "invite", "bob", site.Fields{"ticket-number": "2027/0105"}))

	hal.Get(first).RequireText("It was overtaken").RequireText("ask again")
	for _, number := range []string{"IT-HELP-77", "2027/0105"} {
		hal.Get("/search?q=" + url.QueryEscape(strings.ToLower(number))).RequireText("ticket " + number)
	}
}

func checkTypoInTicketStillSuspends(d *site.Desk, hal *site.Browser) {
	s := d.Site
	for login, ask := range map[string]string{"ann": "yes", "bob": ""} {
		phone := s.FindNewestCredential(login, wire.KindAuthenticator)
		hal.Get("/acts/stolen-phone?account="+login).
			Submit("/acts/stolen-phone", site.Fields{"credential": phone, "ask": ask, "ticket-number": "INC 0012346"}).
			RequireText("What is ticked is suspended, but the officers weren't asked")

		isSuspended := func(k wire.Credential) bool { return k.ID == phone && k.State == wire.StateSuspended }
		if !slices.ContainsFunc(s.ReadAccount(login).Credentials, isSuspended) {
			s.T.Errorf("the phone of %s still works", login)
		}
	}
}

func checkLogSaysWhomARequestIsAbout(d *site.Desk, hal *site.Browser) {
	s := d.Site
	unapproved := strings.TrimPrefix(ask(d, hal, "invite", "ann", site.Fields{"ticket-number": "HELP-9"}), "/proposals/")
	awaitEntry(s, "propose-act", "HELP-9")
	ann := s.ReadLogEntries(wire.LogQuery{Tenant: site.Tenant, Account: "ann"})[0].Account

	opened := s.ReadLogEntries(wire.LogQuery{Subject: unapproved})[0]
	if !strings.Contains(opened.Detail, "about accounts "+ann) {
		s.T.Errorf("the entry of the request has the detail %q", opened.Detail)
	}
}

func checkAccessPageKnowsShownNames(d *site.Desk, hal *site.Browser) {
	s := d.Site
	s.Directory.Add("cem")
	s.EnrolApp(s.InviteWithID("cem"))
	s.SetRules(wire.Rule{Name: "closed", Applications: []string{"wiki"}, Deny: true})

	hal.Get("/access?account=cem&application=Wiki").RequireText("They can't get into wiki")
	hal.Get("/access?account=cem&application=Handbook&rule=closed").RequireText("They can't get into wiki")
	hal.Get("/access?account=cem&application=Handbook").RequireText("No rule names “ Handbook ”")
}
