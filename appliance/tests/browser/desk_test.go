//go:build e2e && !race

package browser

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestDeskInChromium(t *testing.T) {
	t.Parallel()
	walkDesk(chromium.Start(t, "en"))
}

// deskWalk is a morning at the help desk. Staff and officers use nothing but their browsers.
type deskWalk struct {
	*site.Desk
	hal, olga, oscar staffWindow
	clicks           int // of all three
}

// staffWindow is a desktop's browser that counts its clicks.
type staffWindow struct {
	chromium.Window
	name string
	walk *deskWalk
}

func walkDesk(c *chromium.Browser) {
	s, d := site.StartWithDesk(c.T)
	s.Directory.Set("ann", "displayName", "Ann Example")
	s.Directory.Set("bob", "displayName", "Bob Example")
	s.LocateAllIn("Lima, Peru")
	w := &deskWalk{Desk: d}
	w.hal, w.olga, w.oscar = w.startWork(c, "hal"), w.startWork(c, "olga"), w.startWork(c, "oscar")
	s.NameOfficers("olga", "oscar")

	codes := w.giveBobAPass()
	w.replaceAnnsPhone()
	w.verifySignatures()
	w.rejectRequest()
	w.lookAtDenial()
	w.lookAtWrongCodes()
	w.usePassAtVPN(codes)
}

// startWork makes a passkey at the portal, and signs in at the desk with it.
func (w *deskWalk) startWork(c *chromium.Browser, name string) staffWindow {
	on := staffWindow{Window: c.NewWindow(), name: name, walk: w}
	on.DelayRequests()
	on.Open(w.Site.InviteWithID(name))
	on.click("#begin-passkey")
	on.click("#create")
	on.click("#use-passkey")
	on.Read("#codes")

	on.Open(w.URL)
	on.Fill("#user", name)
	on.Fill("#password", rig.Password)
	if name == "hal" {
		on.see("sign-in", "For the staff")
	}
	on.click("#sign-in")
	if name == "hal" {
		on.see("passkey", "Use your passkey")
	}
	on.click("#use-passkey")
	on.Read("#find")
	return on
}

// click clicks a button twice, and anything else once.
func (on staffWindow) click(selector string) {
	on.T.Helper()
	on.walk.clicks++
	if on.UseElement(selector, "e.tagName") == "BUTTON" {
		on.DoubleClick(selector)
	} else {
		on.Window.Click(selector)
	}
}

// see looks at a page on a phone's screen, and then on a desktop's.
func (on staffWindow) see(screen, text string) {
	on.T.Helper()
	on.Do(chromedp.EmulateViewport(375, 667))
	on.Window.See("desk-"+screen+"-narrow", text)
	on.Do(chromedp.EmulateViewport(1100, 700))
	on.Window.See("desk-"+screen, text)
}

func (on staffWindow) search(text string) {
	on.T.Helper()
	on.Fill("#q", text)
	on.click("#find")
}

// followMail clicks the link in the officer's mail, which must have the text that the page shows.
func (on staffWindow) followMail(subject string) {
	on.T.Helper()
	m := on.walk.Mail.Got(1, on.name+"@mail.example", subject)
	on.walk.clicks++
	on.Open(m.Link())
	if text := strings.TrimSpace(on.Read("#text")); !strings.Contains(m.Body, text) {
		on.T.Errorf("the page has the text\n%s\nand the mail\n%s", text, m.Body)
	}
}

func (w *deskWalk) approveFromMails(subject string) {
	w.olga.followMail(subject)
	w.olga.see("request-officer", "0 of 2 approved")
	w.olga.click("#approve")
	w.olga.see("request-approved-once", "1 of 2 approved")
	w.oscar.followMail(subject)
	w.oscar.click("#approve")
	w.oscar.see("request-done", "it is done")
}

func (w *deskWalk) giveBobAPass() (codes []string) {
	w.Site.EnrolApp(w.Site.InviteWithID("bob"))
	w.hal.search("example")
	w.hal.see("search", "Ann Example")
	w.hal.click(`#results a[href$="bob"]`)
	w.hal.click("#pass")
	w.hal.Fill("#ticket-number", "INC0012345")
	w.hal.Do(chromedp.SetValue("#caller-verified-by", "call-back"))
	w.hal.see("pass", "left at home")
	w.hal.click("#confirm")
	w.hal.see("request-waiting", "Waiting for officers")
	if text := w.hal.Read("#text"); !strings.Contains(text, "INC0012345\ncaller verified by: call-back") {
		w.Site.T.Errorf("officers sign this:\n%s", text)
	}
	w.olga.click("#home")
	w.olga.see("home", "Temporary pass: bob")
	w.approveFromMails(`Temporary pass, "bob"`)
	request := w.hal.AwaitScript("location.href")
	w.hal.click("#reload")
	w.hal.click("#show")
	w.hal.see("pass-shown", "only once")
	codes = strings.Fields(w.hal.Read("#codes"))
	w.hal.Do(chromedp.Reload())
	if again := strings.Fields(w.hal.Read("#codes")); !slices.Equal(again, codes) {
		w.Site.T.Errorf("a reload turns the pass %q into %q", codes, again)
	}
	w.hal.click("#done")
	w.hal.AwaitElement("#diagnosis")
	w.hal.Open(request)
	w.hal.see("request-shown", "was shown once")
	w.hal.Open(w.URL + "/search?q=INC0012345")
	w.hal.see("search-ticket", "Requests with this ticket")
	w.hal.Open(w.URL + "/proposals/none")
	w.hal.see("error", "no such request")
	w.hal.click("#home")
	return codes
}

func (w *deskWalk) replaceAnnsPhone() {
	s, t := w.Site, w.Site.T
	stolenApp, backupCodes := s.EnrolApp(s.InviteWithID("ann"))
	thief := s.NewBrowser().EnterPassword("ann").
		Submit("/step/code", site.Fields{"backup": backupCodes[0]}).RequireName("account").Browser
	thief.AddPhone(site.AnnsNumber)
	securityKey := thief.AddPasskey()
	s.BeginVPN("ann").EnterCode("000000")

	w.clicks = 0
	w.hal.search("Ann Ex")
	w.hal.see("person", "Their last recorded attempt, at vpn")
	w.hal.click("#stolen-phone")
	w.hal.see("stolen-phone", "untick what is somewhere else")
	ticked := w.hal.AwaitScript(`[...document.querySelectorAll("[data-kind]:checked")].map((e) => e.dataset.kind).sort().join()`)
	if ticked != "authenticator,backup_codes,passkey,phone" {
		t.Errorf("at first, these are ticked: %s", ticked)
	}
	w.hal.click("[data-kind=passkey]") // she has her security key in her pocket
	recipient := w.hal.AwaitScript(`"mails to " + new FormData(document.querySelector("#confirm").form).get("mail-to")`)
	if recipient != "mails to null" {
		t.Error("the main button mails the link to a mailbox that the thief may read")
	}
	w.hal.click("#confirm-and-mail")
	w.hal.Read("#reload")
	if reply := s.JoinWiFi("ann", rig.Password+","+stolenApp.NextCode()); reply.IsAccept() {
		t.Error("the stolen phone opens the Wi-Fi while the officers decide")
	}
	w.approveFromMails(`Reset, "ann"`)
	newApp, _ := s.EnrolApp(w.Mail.Got(1, "ann@mail.example", "set up").Link())
	s.SignInWithCode("ann", newApp.NextCode())
	s.SignInWithPasskey("ann", securityKey)
	if t.Logf("from the call to the next sign-in: %d clicks", w.clicks); w.clicks > 8 {
		t.Error("that is more than eight")
	}
}

// verifySignatures takes the text and the signatures from the page of the reset.
func (w *deskWalk) verifySignatures() {
	s, t, dir := w.Site, w.Site.T, w.Site.T.TempDir()
	text := w.oscar.UseElement("#text", "e.textContent")
	rig.Write(t, dir+"/text", text)
	w.oscar.click("#signatures summary")
	id := w.oscar.AwaitScript(`location.pathname.split("/").pop()`)
	var logged strings.Builder
	for _, entry := range s.ReadLogEntries(wire.LogQuery{Subject: id, Order: "oldest"}) {
		fmt.Fprintln(&logged, entry.Operation, entry.Outcome, entry.Detail)
	}
	t.Logf("the log has:\n%s", &logged)
	want := []string{fmt.Sprintf("text sha256 %x", sha256.Sum256([]byte(text)))}
	for i, name := range []string{"olga", "oscar"} {
		key := s.ReadSSHKeyOfPasskey(name)
		rig.Write(t, dir+"/signers", name+" "+key+"\n")
		rig.Write(t, dir+"/signature", w.oscar.UseElement(fmt.Sprint("#signature-", i), "e.textContent"))
		t.Log(rig.Shell(t, dir, "ssh-keygen -Y verify -f signers -n strongroom-act-v1 -s signature -I "+name+" <text"))
		parsed, _, _, _, err := ssh.ParseAuthorizedKey([]byte(key))
		rig.Check(t, err)
		want = append(want, fmt.Sprintf("by %s, with the passkey %s", name, ssh.FingerprintSHA256(parsed)))
	}
	for _, part := range want {
		if !strings.Contains(logged.String(), part) {
			t.Errorf("the log lacks %q", part)
		}
	}
}

func (w *deskWalk) rejectRequest() {
	w.hal.Open(w.URL + "/acts/suspend-account?account=ann")
	w.hal.click("#confirm")
	w.hal.see("person-kept-out", "Why they can't get in")
	w.hal.click("#diagnosis .main")
	w.hal.click("#confirm")
	w.olga.followMail("Lift the account's suspension")
	w.olga.click("#reject")
	w.olga.see("request-rejected", "Rejected by")
}

func (w *deskWalk) lookAtDenial() {
	s := w.Site
	s.Directory.Add("cara")
	s.Directory.Set("cara", "displayName", "Cara Example")
	phone := s.InviteOwnApp("cara", true)
	challenge := s.BeginVPN("cara")
	challenge.EnterCode(phone.Allow(s.FindNewestSignIn("cara", time.Time{})))
	s.NewBrowser().EnterPassword("cara")
	phone.DenyWithReason(s.FindNewestSignIn("cara", time.Time{}), "not_me")

	w.hal.Open(w.URL + "/person?login=cara")
	w.hal.see("person-denial", "Somebody else may know their password")
	w.hal.Open(w.URL + "/acts/reset?account=bob")
	w.hal.see("reset", "A reset ends their temporary pass")
}

func (w *deskWalk) lookAtWrongCodes() {
	s := w.Site
	s.Directory.Add("dora")
	s.Directory.Set("dora", "displayName", "Dora Example")
	s.EnrolApp(s.InviteWithID("dora"))
	s.GuessCodesAtPortal("dora", rig.Password)

	w.hal.Open(w.URL)
	w.hal.see("home-warnings", "Several wrong codes")
	w.hal.click(`#warned a[href$="dora"]`)
	w.hal.see("person-wrong-codes", "Somebody else may know their password")
}

func (w *deskWalk) usePassAtVPN(codes []string) {
	s := w.Site
	const askedAgain = "Access-Challenge" // the answer to a wrong code
	gateway := rig.NewGateway(s.T, s.RADIUSAddress)
	expect := func(what, password, code, want string) {
		got, state := gateway.Ask("bob", password)
		if got == "Access-Challenge" {
			got, _ = gateway.Ask("bob", code, "State = "+state)
		}
		if s.T.Logf("radclient, %s: %s", what, got); got != want {
			s.T.Errorf("want %s", want)
		}
	}
	expect("the pass alone", codes[0], codes[0], "Access-Reject")
	expect("the password and the first code", rig.Password, codes[0], "Access-Accept")
	expect("that code again", rig.Password, codes[0], askedAgain)
	expect("the second code", rig.Password, codes[1], "Access-Accept")
	s.Clock.Advance(24*time.Hour + time.Minute)
	expect("the third code, after a day", rig.Password, codes[2], askedAgain)
}
