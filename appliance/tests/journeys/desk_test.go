package journeys

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// The parts share a site, because starting one costs more than they do.
func TestDeskOverHTTP(t *testing.T) {
	t.Parallel()
	s, d := site.StartWithDesk(t)
	d.EnrolStaff(site.DeskStaff...)
	s.NameOfficers(site.DeskStaff[1:]...)
	s.EnrolApp(s.InviteWithID("ann"))

	checkOutsidersSeeNothing(d)
	checkNamesStayText(d)
	checkHandoverAcrossInstances(d)
	checkOfficersRules(d)
	checkKeysAndPolicy(d)
	checkStolenPhone(d)
	checkLiftOfANewSuspensionFails(d)
	checkStaffEndSessions(d)
	checkCopyOfSessionEnds(d)
	checkSessionsEnd(d)
}

func checkOutsidersSeeNothing(d *site.Desk) {
	s, t := d.Site, d.Site.T
	s.EnrolPasskey(s.Invite("bob"))
	refusal := d.NewBrowser().Get("/").Submit("/sign-in", site.Fields{"user": "hal", "password": "wrong"})
	for _, name := range []string{"bob", "nobody"} {
		if got := d.EnterName(d.NewBrowser(), name); got.Status != http.StatusForbidden || got.Text() != refusal.Text() {
			t.Errorf("%s gets %v, and a wrong password %v", name, got, refusal)
		}
	}

	stranger := d.NewBrowser()
	first := stranger.Get("/")
	for _, path := range []string{
		"/search?q=ann", "/search?q=nobody", "/person?login=ann", "/person?account=ann", "/acts/reset?account=ann",
		"/proposals/x", "/x",
	} {
		if got := stranger.Get(path); got.Status != first.Status || got.Text() != first.Text() {
			t.Errorf("at %s, a stranger sees %v", path, got)
		}
	}
	form, _ := first.FindForm("/sign-in", nil)
	stranger.Post("/acts/suspend-account", form.FillIn(site.Fields{"account": "ann"})).RequireName("sign-in")
	// The form is another browser's.
	d.SignIn("hal").Post("/acts/suspend-account", form.FillIn(site.Fields{"account": "ann"})).RequireText("Allow cookies")
	if !s.ReadAccount("ann").SuspendedAt.IsZero() {
		t.Error("ann is suspended by a form that nobody of the staff has sent")
	}

	withPassword := d.EnterName(d.NewBrowser(), "hal")
	withPassword.Browser.Get("/person?login=ann").RequireName("sign-in")
	d.TouchPasskey(withPassword, "/sign-in/passkey", d.Passkeys["olga"]).RequireText("That passkey was refused")
	for range 10 {
		first.Submit("/sign-in", site.Fields{"user": "nobody", "password": "wrong"})
	}
	first.Submit("/sign-in", site.Fields{"user": "nobody", "password": "wrong"}).RequireText("too many tries")
}

func checkNamesStayText(d *site.Desk) {
	s, t := d.Site, d.Site.T
	const name = `*)(<b>=SUM(1)"&x=`
	s.Directory.Set("ann", "displayName", name)
	s.Invite(name) // an account that the directory doesn't know
	hal := d.SignIn("hal")
	results := hal.Get("/search?q=" + url.QueryEscape(name)).RequireName("search")
	account := url.Values{"account": {name}}.Encode()
	form := hal.Get("/acts/invite?" + account)
	proposal := form.Submit("/acts/invite", nil).RequireName("proposal")
	for _, p := range []*site.Page{
		results, hal.Get("/person?login=ann"), hal.Get("/person?" + account), form, proposal, hal.Get("/"),
	} {
		if !p.Shows(name) || strings.Contains(p.HTML, "<b>") {
			t.Errorf("the name isn't text on %v", p)
		}
	}
	hal.Get("/search?q=*").RequireText(name).RequireText("There may be more") // the directory is not asked for one letter
	hal.Get("/person?" + account).RequireText("The directory has nobody")
	hal.Get("/search?q=" + url.QueryEscape("*)(uid=*")).RequireText("Nobody's login")
	hal.Get("/search?q=" + strings.Repeat("a", 129)).RequireText("up to 128 bytes")
	d.Mail.Got(1, "olga@mail.example", fmt.Sprintf("%q", name))
}

var proposalPathPattern = regexp.MustCompile(`href="(/proposals/\w+)" id="reload"`)

// ask sends the form of an act as the browser of a member of staff would, and returns the path of the proposal.
func ask(d *site.Desk, b *site.Browser, act, account string, entered site.Fields) string {
	d.Site.T.Helper()
	form, _ := b.Get("/acts/"+act+"?account="+account).FindForm("/acts/"+act, nil)
	proposal := b.Post("/acts/"+act, form.FillIn(entered)).RequireText("Waiting for officers")
	return site.FindGroup(proposalPathPattern, proposal.HTML)
}

// approveAt has both officers approve at the instance with this URL.
func approveAt(d *site.Desk, server, path string) {
	d.Site.T.Helper()
	for _, name := range site.DeskStaff[1:] {
		officer := d.SignIn(name)
		officer.Server = server
		d.TouchPasskey(officer.Get(path), path+"/vote", d.Passkeys[name]).RequireText(name)
	}
}

func checkHandoverAcrossInstances(d *site.Desk) {
	s, t := d.Site, d.Site.T
	hal := d.SignIn("hal")
	mailed := ask(d, hal, "invite", "ann", site.Fields{"mail-to": "ann@mail.example"})
	if again := ask(d, hal, "invite", "ann", site.Fields{"mail-to": "ann@mail.example"}); again != mailed {
		t.Errorf("a double click opens %s and %s", mailed, again)
	}
	hal.Get("/acts/invite?account=ann").Submit("/acts/invite", site.Fields{"mail-to": "hal@mail.example"}).
		RequireText("has changed meanwhile")
	shown := ask(d, hal, "pass", "ann", site.Fields{"mail-to": "", "hours": "8"})
	show := hal.Get(shown).Forms()[0].FillIn(nil)
	hal.Post(shown+"/show", show).RequireText("nothing to show")

	second := d.StartInstance() // it knows nothing, as after a restart
	approveAt(d, second, mailed)
	approveAt(d, second, shown)
	link := d.Mail.Got(1, "ann@mail.example", "set up").Link()
	olga := d.SignIn("olga")
	olga.Post(shown+"/show", olga.Get(shown).Forms()[0].FillIn(nil)).RequireText("nothing to show")
	hal.Post(mailed+"/show", show).RequireText("nothing to show")
	codes := hal.Get(shown).Submit(shown+"/show", nil).RequireName("handover").ReadBackupCodes()
	hal.Get("/")
	hal.Server = second
	hal.Post(shown+"/show", show).RequireText("nothing to show")
	if reply := s.BeginVPN("ann").EnterCode(codes[0]); !reply.IsAccept() {
		t.Errorf("the pass gets %v", reply)
	}

	countTickets := func() int {
		return len(s.ReadLogEntries(wire.LogQuery{
			Tenant: site.Tenant, Account: "ann", Operation: "hold-ticket", Outcome: "spent",
		}))
	}
	before := countTickets()
	d.StartInstance()
	rig.Eventually(t, func(context.Context) error {
		if countTickets() == before {
			return errors.New("the third instance hasn't looked at the link yet")
		}
		return nil
	})
	hal.Get(mailed).Submit(mailed+"/mail", nil).RequireText("on its way")
	d.Mail.Got(2, "ann@mail.example", "set up")
	toAnn := slices.DeleteFunc(d.Mail.All(), func(m rig.Mail) bool { return m.Recipients[0] != "ann@mail.example" })
	if len(toAnn) != 2 {
		t.Errorf("three desks and one button have sent ann %d mails", len(toAnn))
	}
	s.EnrolPasskey(link)
	hal.Get(mailed).RequireText("was used")
}

func checkOfficersRules(d *site.Desk) {
	s, t := d.Site, d.Site.T
	hal, olga := d.SignIn("hal"), d.SignIn("olga")
	own := ask(d, hal, "invite", "olga", nil)
	if p := olga.Get(own).RequireText("your own account"); p.HasForm(own+"/vote", site.Fields{"vote": "approve"}) {
		t.Errorf("olga can approve on %v", p)
	}
	forOscar := d.SignIn("oscar").Get(own)
	signature := d.Passkeys["olga"].Get(site.RelyingParty, d.URL, forOscar.ReadChallenge(own+"/vote")).JSON()
	vote := site.Fields{"vote": "approve", "passkey": signature}
	olga.Post(own+"/vote", olga.Get(own).Forms()[0].FillIn(vote)).RequireText("by the owner of the account")
	hal.Post(own+"/vote", hal.Get(own).Forms()[0].FillIn(vote)).RequireText("Only officers")

	reset := hal.Get("/acts/reset?account=bob")
	reset.Submit("/acts/reset", nil).RequireText("Tick at least one")
	reset.Submit("/acts/reset", site.Fields{"credential": "backup-codes"}).RequireText(`ends ["backup-codes"]`)
	form, _ := reset.FindForm("/acts/reset", nil)
	form.Hidden["credential"] = []string{"backup-codes", s.FindNewestCredential("bob", wire.KindPasskey)}
	hal.Post("/acts/reset", form.Hidden).RequireText("ends all credentials")

	hal.Get("/acts/suspend-account?account=bob").Submit("/acts/suspend-account", nil).
		RequireText("suspended by hal at the help desk")
	lift := ask(d, hal, "resume-account", "bob", nil)
	approveAt(d, d.URL, lift)
	hal.Get("/person?login=bob").RequireText("Nothing here keeps them out")
	pseudonym := s.ReadLogEntries(wire.LogQuery{Tenant: site.Tenant, Account: "hal", Operation: "verify-passkey"})[0].Account
	for _, operation := range []string{"suspend-account", "propose-act"} {
		detail := s.ReadLogEntries(wire.LogQuery{Operation: operation})[0].Detail
		if !strings.HasSuffix(detail, "claimed to be for "+pseudonym) {
			t.Errorf("the entry of %s says %q, and hal is %s", operation, detail, pseudonym)
		}
	}
}

func checkKeysAndPolicy(d *site.Desk) {
	s, t := d.Site, d.Site.T
	settings, err := os.ReadFile(s.ConnectorDirs["helpdesk"] + "/config.toml")
	rig.Check(t, err)
	write := func(key, value string) string {
		line := regexp.MustCompile(`(?m)^` + key + ` = .*$`).FindString(string(settings))
		changed := strings.Replace(string(settings), "\n"+line, fmt.Sprintf("\n%s = %q", key, value), 1)
		return rig.Write(t, s.ConnectorDirs["helpdesk"]+"/trial.toml", changed)
	}
	keyOf := func(role string) string {
		return string(s.Node.IssueCredentials("tenant/" + site.Tenant + "/" + role + "/other"))
	}
	for _, c := range []struct {
		key, value string
		code       int
		says       string
	}{
		{"company", "ACME", term.ExitOK, ""},
		{"credentials", keyOf("enroller"), term.ExitConfig, "and has enroller"},
		{"credentials", keyOf("verifier"), term.ExitConfig, "role helpdesk"},
		{"verifier_credentials", keyOf("frontend"), term.ExitConfig, "and has frontend"},
		{"verifier_credentials", string(s.Node.IssueCredentials("auditor/other")), term.ExitConfig, "role verifier"},
		{"url", s.PortalURL + "/", term.ExitConfig, "a different origin"},
		{"url", "http://localhost:1", term.ExitFailure, "officer_origins"},
		{"staff_group", "", term.ExitConfig, "staff_group"},
		{"staff_group", s.Directory.DN("Gone"), term.ExitFailure, "staff_group: the directory has no"},
		{"staff_group", s.Directory.AddGroup("Others"), term.ExitOK, "olga can't sign in at the desk"},
	} {
		var said strings.Builder
		_, err := connect.Helpdesk.Try(t.Context(), connect.Trial{Config: write(c.key, c.value)},
			hclog.New(&hclog.LoggerOptions{Output: &said}))
		all := fmt.Sprint(said.String(), err)
		if term.ExitCode(err) != c.code || !strings.Contains(all, c.says) || c.says == "" && said.Len() > 0 {
			t.Errorf("with %s = %q, check says: %s", c.key, c.value, all)
		}
	}
	err = connect.Helpdesk.Run(rig.Deadline(t, rig.Patience),
		write("verifier_credentials", keyOf("enroller")), hclog.NewNullLogger())
	if term.ExitCode(err) != term.ExitConfig {
		t.Errorf("with an enroller's key, the desk ends with %v", err)
	}
}

func checkSessionsEnd(d *site.Desk) {
	s := d.Site
	passkey := s.FindNewestCredential("hal", wire.KindPasskey)
	for _, change := range []struct{ do, undo func() }{
		{func() { s.Directory.RemoveMember("Desk", "hal") }, func() { s.Directory.AddMember("Desk", "hal") }},
		{func() { s.Directory.Disable("hal") }, func() { s.Directory.Enable("hal") }},
		{func() { s.SuspendAccount("hal"); s.ResumeAccount("hal") }, func() {}},
		{func() { s.SuspendCredential("hal", passkey) }, func() {}},
	} {
		hal := d.SignIn("hal")
		change.do()
		hal.Get("/person?login=ann").RequireName("sign-in").RequireText("Your session has ended")
		change.undo()
	}
	d.EnterName(d.NewBrowser(), "hal").RequireText("you have none that works")
}

func TestDeskWithoutLDAPAdmitsListedAccounts(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{People: []string{"hal", "bob"}})
	d := s.StartDesk(`staff_accounts = ["hal"]`)
	d.EnrolStaff("hal", "bob")

	listed := d.EnterName(d.NewBrowser(), "hal")
	for _, name := range []string{"bob", "eve"} {
		got := d.EnterName(d.NewBrowser(), name)
		if got.Status != listed.Status || strings.ReplaceAll(got.Text(), name, "hal") != listed.Text() {
			t.Errorf("%s gets %v", name, got)
		}
		d.TouchPasskey(got, "/sign-in/passkey", d.Passkeys["bob"]).RequireText("That passkey was refused")
	}
	d.Passkeys["hal"].Flags = passkeytest.Present
	d.TouchPasskey(listed, "/sign-in/passkey", d.Passkeys["hal"]).RequireText("didn't ask for a PIN")
	d.Passkeys["hal"].Flags |= passkeytest.Verified
	d.SignIn("hal").Get("/search?q=Bo").RequireName("person").RequireText("Signs in as bob")
}

func TestDeskInRuleClientsSignsStaffInAndMails(t *testing.T) {
	t.Parallel()
	s, d := site.StartWithDesk(t)
	d.EnrolStaff(site.DeskStaff...)
	s.NameOfficers(site.DeskStaff[1:]...)
	s.Invite("ann")
	s.Policy.RuleClients = []string{"helpdesk"}
	s.SetRules(wire.Rule{Name: "nobody", Deny: true})

	ask(d, d.SignIn("hal"), "invite", "ann", nil)
	d.Mail.Got(1, "olga@mail.example", "ann")
}

func TestDeskSendsWaitingMailAfterARestart(t *testing.T) {
	t.Parallel()
	s, d := site.StartWithDesk(t)
	d.EnrolStaff(site.DeskStaff...)
	s.NameOfficers(site.DeskStaff[1:]...)
	s.EnrolApp(s.InviteWithID("ann"))
	awaitFailure := func() {
		rig.Eventually(t, func(context.Context) error {
			if !strings.Contains(s.ReadLog("helpdesk"), "not all mail is sent") {
				return errors.New("the desk hasn't tried to send the mail yet")
			}
			return nil
		})
	}

	acceptOfficer := d.Mail.Refuse("olga@mail.example", "450 4.2.0 try again later")
	request := ask(d, d.SignIn("hal"), "invite", "ann", site.Fields{"mail-to": "ann@mail.example"})
	awaitFailure()
	d.Restart(acceptOfficer)
	d.Mail.Got(1, "olga@mail.example", "please decide")

	acceptOwner := d.Mail.Refuse("ann@mail.example", "450 4.2.0 try again later")
	approveAt(d, d.URL, request)
	awaitFailure()
	d.Restart(acceptOwner)
	d.Mail.Got(1, "ann@mail.example", "set up")
}
