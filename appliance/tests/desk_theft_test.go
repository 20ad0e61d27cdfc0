package tests

import (
	"crypto/sha256"
	"strings"
	"time"

	"strongroom.internal/api/wire"
)

// These are parts of TestDeskOverHTTP.

func (d *desk) checkStolenPhone() {
	s, t := d.site, d.site.t
	hal := d.signIn("hal")
	s.directory.Add("cem")
	app, _ := s.enrolApp(s.inviteWithID("cem"))
	securityKey := s.signInWithCode("cem", app.nextCode()).addPasskey()
	pass := s.issuePass("cem")
	s.signAsOfficers(wire.Resets{Accounts: []wire.Reset{{Account: "cem", InvitationSHA256: make([]byte, sha256.Size)}}, Invite: true})

	stolen := hal.get("/acts/stolen-phone?account=cem").requireText("They have an open invitation")
	if !strings.Contains(stolen.html, `data-kind="`+wire.KindTemporaryPass+`" checked`) {
		t.Errorf("the pass isn't ticked on %v", stolen)
	}
	form, _ := stolen.findForm("/acts/stolen-phone", nil)
	sent := form.fillIn(fields{"ask": "yes", "mail-to": ""})
	sent["credential"] = []string{s.findNewestCredential("cem", wire.KindAuthenticator), s.findNewestCredential("cem", wire.KindTemporaryPass)}
	proposal := hal.post("/acts/stolen-phone", sent).requireText("Waiting for officers")
	if s.beginVPN("cem").enterCode(pass[0]).isAccept() {
		t.Error("the pass on the stolen phone opens the VPN")
	}
	d.approveAt(d.url, findGroup(proposalPathPattern, proposal.html))
	s.signInWithPasskey("cem", securityKey) // it wasn't ticked
}

func (d *desk) checkLiftOfANewSuspensionFails() {
	s := d.site
	hal := d.signIn("hal")
	s.suspendAccount("cem")
	hal.get("/acts/resume-account?account=cem").requireText("Its link works again")
	lift := d.ask(hal, "resume-account", "cem", nil)
	d.touchPasskey(d.signIn("olga").get(lift), lift+"/vote", d.passkeys["olga"])
	s.resumeAccount("cem")
	s.clock.advance(time.Second)
	s.suspendAccount("cem")
	d.touchPasskey(d.signIn("oscar").get(lift), lift+"/vote", d.passkeys["oscar"])
	if hal.get(lift).requireText("Nothing was changed"); s.readAccount("cem").SuspendedAt.IsZero() {
		s.t.Error("an approval from before a suspension has lifted it")
	}
}

func (d *desk) checkCopyOfSessionEnds() {
	s := d.site
	leaving, staying := d.signIn("oscar"), d.signIn("oscar")
	copied := leaving.clone()
	leaving.get("/").submit("/sign-out", nil)
	copied.get("/").requireName("sign-in")
	staying.get("/").requireName("home")

	awaitNextSecond(s.t, time.Now())
	s.directory.SetPassword("oscar", "Another password 7")
	staying.get("/").requireName("sign-in")
}
