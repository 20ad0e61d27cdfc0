package journeys

import (
	"crypto/sha256"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

// These are parts of TestDeskOverHTTP.

func checkStolenPhone(d *site.Desk) {
	s, t := d.Site, d.Site.T
	hal := d.SignIn("hal")
	s.Directory.Add("cem")
	app, _ := s.EnrolApp(s.InviteWithID("cem"))
	securityKey := s.SignInWithCode("cem", app.NextCode()).AddPasskey()
	s.SignInWithCode("cem", app.NextCode()).ChangeAccount(site.Fields{"do": "add-app-password", "name": "Wi-Fi"})
	pass := s.IssuePass("cem")
	s.SignAsOfficers(wire.Resets{
		Accounts: []wire.Reset{{Account: "cem", InvitationSHA256: make([]byte, sha256.Size)}}, Invite: true,
	})

	stolen := hal.Get("/acts/stolen-phone?account=cem").RequireText("They have an open invitation")
	if !strings.Contains(stolen.HTML, `data-kind="`+wire.KindTemporaryPass+`" checked`) {
		t.Errorf("the pass isn't ticked on %v", stolen)
	}
	form, _ := stolen.FindForm("/acts/stolen-phone", nil)
	sent := form.FillIn(site.Fields{"ask": "yes", "mail-to": ""})
	sent["credential"] = []string{
		s.FindNewestCredential("cem", wire.KindAuthenticator), s.FindNewestCredential("cem", wire.KindTemporaryPass),
	}
	sent.Add("credential", s.FindNewestCredential("cem", wire.KindAppPassword)) // it is gone before the reset names it
	proposal := hal.Post("/acts/stolen-phone", sent).RequireText("Waiting for officers")
	if s.BeginVPN("cem").EnterCode(pass[0]).IsAccept() {
		t.Error("the pass on the stolen phone opens the VPN")
	}
	approveAt(d, d.URL, site.FindGroup(proposalPathPattern, proposal.HTML))
	s.SignInWithPasskey("cem", securityKey) // it wasn't ticked
}

func checkLiftOfANewSuspensionFails(d *site.Desk) {
	s := d.Site
	hal := d.SignIn("hal")
	s.SuspendAccount("cem")
	hal.Get("/acts/resume-account?account=cem").RequireText("Its link works again")
	lift := ask(d, hal, "resume-account", "cem", nil)
	d.TouchPasskey(d.SignIn("olga").Get(lift), lift+"/vote", d.Passkeys["olga"])
	s.ResumeAccount("cem")
	s.Clock.Advance(time.Second)
	s.SuspendAccount("cem")
	d.TouchPasskey(d.SignIn("oscar").Get(lift), lift+"/vote", d.Passkeys["oscar"])
	if hal.Get(lift).RequireText("Nothing was changed"); s.ReadAccount("cem").SuspendedAt.IsZero() {
		s.T.Error("an approval from before a suspension has lifted it")
	}
}

func checkCopyOfSessionEnds(d *site.Desk) {
	s := d.Site
	leaving, staying := d.SignIn("oscar"), d.SignIn("oscar")
	copied := leaving.Clone()
	leaving.Get("/").Submit("/sign-out", nil)
	copied.Get("/").RequireName("sign-in")
	staying.Get("/").RequireName("home")

	site.AwaitNextSecond(s.T, time.Now())
	s.Directory.SetPassword("oscar", "Another password 7")
	staying.Get("/").RequireName("sign-in")
}
