//go:build e2e || race

package models

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// response is what the pages or the manual tell somebody to do after a break-in.
type response struct {
	name    string
	intrude func(*breakIn)
	// contain must end all that the intruder has, other than second factors. cleanUp must end those.
	contain []func(*breakIn)
	cleanUp func(*breakIn)
}

var responses = []response{
	{"the owner is warned", stealCode, steps(denyPrompt, changePasswordInPortal), removeUnknownFactors},
	{
		"the owner is warned, and uses the directory", stealCode,
		steps(denyPrompt, changePasswordInDirectory), removeUnknownFactors,
	},
	{"the owner has no warning", stealCode, steps(changePasswordInPortal, signOutEverywhere), removeUnknownFactors},
	{"the owner reports the phone", stealCode, steps(reportPhoneLost), removeUnknownFactors},
	{"the owner reports it without a code", stealCode, steps(reportPhoneLostInTrustedBrowser), removeUnknownFactors},
	{"the desk suspends", stealCode, steps(suspendAtDesk, changePasswordInDirectory, liftSuspension), resetAllFactors},
	{"the desk reports the phone", stealCode, steps(reportTheftAtDesk), resetAllFactors},
	{"IT disables", stealCode, steps(disableAndChangePassword, lookUpAtDesk, enableUser), resetAllFactors},
	{"the owner vetoes the pass", talkDeskIntoPass, steps(vetoPass), removeUnknownFactors},
	{"officers issue another pass", talkDeskIntoPass, steps(issueAnotherPass), removeUnknownFactors},
	{"the owner replaces the backup codes", stealBackupCodes, steps(replaceBackupCodes), removeUnknownFactors},
}

func steps(all ...func(*breakIn)) []func(*breakIn) { return all }

// An intruder has the password, and one code, a temporary pass or backup codes. They keep all that they can, and even
// learn each new password, so nothing is refused for that alone. The seed decides in which order they collect, and what
// they try while the response is under way.
func TestIntruderKeepsNothingAfterTheResponse(t *testing.T) {
	for _, seed := range site.ListSeeds(t, long.Times(1, 8)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			mail := site.StartLogoutReceiver(t)
			s := site.Start(t, site.Config{
				Company: true, Policy: site.AllowRecovery, PortalKeys: site.AllowsNewPasswords,
				PortalTables: func(d *rig.Directory) string {
					return site.OrdinaryClientTables(d) + mail.ClientTable(mailClient) + site.WithRefreshTokens
				},
			})
			desk, random := s.StartDesk(deskSettings(s)), rand.New(rand.NewPCG(seed, 0))
			desk.EnrolStaff("bob")

			for i, r := range responses {
				t.Log(r.name)
				b := &breakIn{Site: s, desk: desk, mail: mail, random: random, number: i, password: rig.Password}
				b.hireOwner()
				r.intrude(b)
				b.respond(r)
			}
			s.CheckTokensHaveProofs()
		})
	}
}

func deskSettings(s *site.Site) string {
	return fmt.Sprintf("staff_group = %q\n%s", s.Directory.AddGroup("Desk", "bob"), s.LDAPTable())
}

// breakIn is one account, with what its owner and an intruder have.
type breakIn struct {
	*site.Site
	desk   *site.Desk
	mail   *site.LogoutReceiver
	random *rand.Rand
	number int

	login, password string
	app             *site.App
	phone           *site.TrustedDevice
	laptop          *site.Browser // trusted
	ownCredentials  []wire.Credential

	ownMail site.Tokens // set if the response must leave the owner signed in

	loot           []loot
	nextBackupCode func() string // of the set that the intruder has made
}

func (b *breakIn) hireOwner() {
	b.login = fmt.Sprint("owner", b.number)
	b.Directory.Add(b.login)
	b.app, _ = b.EnrolApp(b.InviteWithID(b.login))
	b.phone = b.AddDevice(b.login, b.StepUp(b.login, b.app.NextCode()))

	b.laptop = b.NewBrowser()
	b.laptop.TicksTrust = true
	b.enterPassword(b.laptop).EnterCode(b.app.NextCode()).Submit("/sign-out", nil)
	b.ownCredentials = b.ReadAccount(b.login).Credentials
}

func (b *breakIn) enterPassword(browser *site.Browser) *site.Page {
	b.T.Helper()
	return browser.Get("/").Submit("/", site.Fields{"user": b.login, "password": b.password})
}

func (b *breakIn) signInAsOwner() *site.Browser {
	b.T.Helper()
	return b.enterPassword(b.NewBrowser()).EnterCode(b.app.NextCode()).RequireName("account").Browser
}

func (b *breakIn) respond(r response) {
	for _, step := range r.contain {
		step(b)
		if tried := b.loot[b.random.IntN(len(b.loot))]; !tried.isFactor && !tried.worksOnce {
			tried.works()
		}
	}
	b.enterPassword(b.NewBrowser()).CancelSignIn() // a connector has to see a change in the directory
	b.expectUseless(r, func(l loot) bool { return !l.isFactor })
	b.expectOwnerKeepsMail(r)

	r.cleanUp(b)
	b.expectUseless(r, func(loot) bool { return true })

	added := b.signInAsOwner().ChangeAccount(site.Fields{"do": "add-app-password", "name": "Wi-Fi"})
	if !b.JoinWiFi(b.login, added.ReadAppPassword()).IsAccept() {
		b.T.Errorf("%s: the owner's new app password is refused", r.name)
	}
}

func (b *breakIn) expectUseless(r response, isChosen func(loot) bool) {
	for _, l := range slices.Backward(b.loot) { // the recovery comes first, because any sign-in would cancel it
		if !isChosen(l) {
			continue
		}
		if l.awaitEnd != nil {
			l.awaitEnd(r.name)
		}
		if l.works() {
			b.T.Errorf("%s: the intruder's %s still works", r.name, l.name)
		}
	}
	if b.ReadAccount(b.login).Locked {
		b.T.Fatalf("%s: the account is locked, so its refusals prove nothing", r.name)
	}
}

func denyPrompt(b *breakIn) {
	b.enterPassword(b.NewBrowser())
	b.phone.DenyWithReason(b.FindNewestSignIn(b.login, time.Time{}), "not_me")
}

func changePasswordInPortal(b *breakIn) {
	entered := site.Fields{"password": b.password, "new": site.ChosenPassword, "again": site.ChosenPassword}
	b.signInAsOwner().Get("/new-password").Submit("/new-password", entered).RequireText("Your password is changed")
	b.password = site.ChosenPassword
}

func changePasswordInDirectory(b *breakIn) {
	b.password = site.ChosenPassword
	b.ChangeDirectoryPassword(b.login, b.password)
}

func signOutEverywhere(b *breakIn) {
	b.signInAsOwner().Get("/").Submit("/end-session", site.Fields{"session": wire.AllSessions})
}

func vetoPass(b *breakIn) {
	warning := b.Notices.Await(func(n wire.Notice) bool {
		return n.Type == wire.NoticePassIssued && n.Data.Account == b.login
	})
	b.NewBrowser().OpenLink(b.MakeLink("/veto", b.login, warning.Data.LinkToken)).RequireText("It is stopped")
}

func issueAnotherPass(b *breakIn) {
	b.IssuePass(b.login)
	b.ownCredentials = b.ReadAccount(b.login).Credentials
}

func replaceBackupCodes(b *breakIn) { b.makeBackupCodes() }

func (b *breakIn) makeBackupCodes() []string {
	return b.signInAsOwner().ChangeAccount(site.Fields{"do": "add-backup-codes"}).ReadBackupCodes()
}

func reportPhoneLost(b *breakIn) {
	b.signInAsOwner().ChangeAccount(site.Fields{"do": "lost", "id": b.phone.ID}).RequireName("account")
	b.keepStolenPhone()
}

func reportPhoneLostInTrustedBrowser(b *breakIn) {
	if question := b.enterPassword(b.laptop); question.Name() == "recovery-question" {
		question.Submit("/step/recovery", site.Fields{"mine": "no"}).Submit("/step/recovery", nil)
	}
	b.laptop.ChangeAccount(site.Fields{"do": "lost", "id": b.phone.ID}).RequireText("The lost device is suspended")
	b.keepStolenPhone()
}

func (b *breakIn) actAtDesk(act string, entered site.Fields) {
	staff := b.desk.SignIn("bob")
	form, _ := staff.Get("/acts/"+act+"?account="+b.login).FindForm("/acts/"+act, nil)
	staff.Post("/acts/"+act, form.FillIn(entered)).RequireName("person")
}

func suspendAtDesk(b *breakIn) { b.actAtDesk("suspend-account", nil) }

func reportTheftAtDesk(b *breakIn) {
	b.actAtDesk("stolen-phone", site.Fields{"credential": b.phone.ID})
	b.keepStolenPhone()
}

// disableAndChangePassword does both before any connector has looked.
func disableAndChangePassword(b *breakIn) {
	b.Directory.Disable(b.login)
	changePasswordInDirectory(b)
	b.Directory.Disable(b.login) // slapd lifts its lock with a new password
}

func lookUpAtDesk(b *breakIn) { b.desk.SignIn("bob").Get("/person?account=" + b.login) }
func enableUser(b *breakIn)   { b.Directory.Enable(b.login) }

// liftSuspension asks the officers, because no client can lift a suspension by the help desk.
func liftSuspension(b *breakIn) {
	b.SignAsOfficers(wire.Resets{Accounts: []wire.Reset{{Account: b.login}}, Resume: true})
}

func removeUnknownFactors(b *breakIn) {
	owner := b.signInAsOwner()
	for _, k := range b.ReadAccount(b.login).Credentials {
		switch {
		case slices.ContainsFunc(b.ownCredentials, func(own wire.Credential) bool { return own.ID == k.ID }):
		case k.Kind == wire.KindTemporaryPass: // which "My account" doesn't list
			vetoPass(b)
		default:
			owner.ChangeAccount(site.Fields{"do": "remove", "id": k.ID}).RequireText("It is removed")
		}
	}
	owner.ChangeAccount(site.Fields{"do": "add-backup-codes"})
}

func resetAllFactors(b *breakIn) { b.app, _ = b.EnrolApp(b.ResetAccount(b.login)) }
