//go:build e2e

package audit

import (
	"fmt"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// worker is an employee with their factors. All have an app, and get any other factor when they first need it.
// A copy is what a backup knows of them.
type worker struct {
	login string
	app   *site.App
	appID string

	passkey                    *passkeytest.Key
	passkeyID                  string
	number, phoneID            string
	wifiPassword, mailPassword appPassword // each opens only the service of its first use
	device                     *site.TrustedDevice
}

func (l *life) pickWorker() *worker { return &l.staff[l.random.IntN(len(l.staff))] }

// SignIn uses the code of the person's app.
func (l *life) signIn(w *worker, d webDoor) webVisit {
	l.T.Helper()
	v := l.visit(w.login, d)
	v.end(v.begin().EnterCode(w.app.NextCode()), admission("code", w.appID))
	return v
}

func (l *life) useCode() {
	w := l.pickWorker()
	l.typeAnywhere(w.login, w.app.NextCode(), admission("code", w.appID))
}

func (l *life) usePasskey() {
	w := l.pickWorker()
	if w.passkey == nil {
		w.passkey = l.signIn(w, myAccountDoor).AddPasskey()
		w.passkeyID = l.FindNewestCredential(w.login, wire.KindPasskey)
	}

	v := l.visit(w.login, choose(l, webDoors))
	v.end(v.begin().UsePasskey(w.passkey), admission("passkey", w.passkeyID))
}

func (l *life) useText() {
	w := l.pickWorker()
	if w.number == "" {
		w.number = fmt.Sprintf("+414455501%02d", l.random.IntN(100))
		l.signIn(w, myAccountDoor).AddPhone(w.number)
		w.phoneID = l.FindNewestCredential(w.login, wire.KindPhone)
	}
	l.wait(time.Hour) // for the limits on texts

	v := l.visit(w.login, choose(l, webDoors))
	step := v.begin()
	code := l.ReceiveCode(w.number, func() {
		step = step.Submit("/step/send", site.Fields{"phone": w.phoneID, "channel": wire.ChannelText})
	})
	v.end(step.EnterCode(code), admission("sms", w.phoneID))
}

func (l *life) useBackupCode() {
	w := l.pickWorker()
	codes := l.signIn(w, myAccountDoor).ChangeAccount(site.Fields{"do": "add-backup-codes"}).ReadBackupCodes()
	id := l.FindNewestCredential(w.login, wire.KindBackupCodes)
	l.typeAnywhere(w.login, codes[0], admission("backup_code", id))
}

func (l *life) usePass() {
	w := l.pickWorker()
	l.openOfficers()
	codes := l.IssuePass(w.login)
	l.note(lifeRow{What: "issue-pass", Person: w.login, Approvers: bothOfficers})
	l.typeAnywhere(w.login, codes[0], admission("pass", l.FindNewestCredential(w.login, wire.KindTemporaryPass)))
}

type appPassword struct{ secret, id string }

// ensureAppPassword fills one of a worker's app passwords, if that is still empty.
func (l *life) ensureAppPassword(w *worker, p *appPassword, name string) {
	if p.secret == "" {
		shown := l.signIn(w, myAccountDoor).ChangeAccount(site.Fields{"do": "add-app-password", "name": name})
		*p = appPassword{shown.ReadAppPassword(), l.FindNewestCredential(w.login, wire.KindAppPassword)}
	}
}

func (l *life) useAppPassword() {
	w := l.pickWorker()
	l.ensureAppPassword(w, &w.wifiPassword, "Wi-Fi")
	l.typeAtWiFi(w.login, w.wifiPassword.secret, admission("app_password", w.wifiPassword.id))
}

func (l *life) useTrustedBrowser() {
	w := l.pickWorker()
	v := l.visit(w.login, myAccountDoor)
	v.TicksTrust = true
	v.end(v.begin().EnterCode(w.app.NextCode()), admission("code", w.appID))
	id := l.FindNewestCredential(w.login, wire.KindBrowser)

	l.wait(site.Day)
	v.Restart()
	v = v.moveTo(choose(l, trustingDoors))
	v.end(v.begin(), admission("browser", id))
}

func (l *life) pickWorkerWithDevice() *worker {
	w := l.pickWorker()
	if w.device == nil {
		w.device = l.signIn(w, myAccountDoor).ChangeAccount(site.Fields{"do": "add-device"}).ScanDeviceCode()
	}
	return w
}

func (l *life) useTrustedDevice() {
	w := l.pickWorkerWithDevice()
	own := w.device.OpenInBrowser()
	v := webVisit{Browser: own.Browser, life: l, login: w.login}.moveTo(choose(l, trustingDoors))
	v.end(own.SignIfAsked(v.begin()), admission("device", w.device.ID))
}

func (l *life) allowOnDevice() {
	w := l.pickWorkerWithDevice()
	v := l.visit(w.login, choose(l, webDoors))
	step := v.begin()
	code := w.device.Allow(l.FindNewestSignIn(w.login, l.slot))
	v.end(step.EnterCode(code), admission("push", w.device.ID))
}

func (l *life) denyOnDevice() {
	w := l.pickWorkerWithDevice()
	v := l.visit(w.login, choose(l, webDoors))
	v.begin()
	if !w.device.Deny(l.FindNewestSignIn(w.login, l.slot)) {
		l.T.Fatalf("%s can't deny a sign-in", w.login)
	}
	v.note(lifeRow{What: refused, Reason: "denied", Credential: w.device.ID})
}

// useSingleSignOn may go to the second application in a later slot, so that a period can begin in between.
func (l *life) useSingleSignOn() {
	w := l.pickWorker()
	v := l.signIn(w, chatDoor)
	row := admission("code", w.appID)
	row.Reason = "single-sign-on"
	for _, d := range []webDoor{ticketsDoor, chatDoor} {
		v = v.moveTo(d)
		v.end(v.Authorise(d.id), row)
		l.wait(slotLength)
	}
}

// useWaiver lets a newcomer in with the password alone.
func (l *life) useWaiver() {
	login := l.addNewcomer()
	l.InviteWithID(login)
	l.waiveNewcomers(func() {
		waiver := lifeRow{What: "waived", Factor: "waived"}
		v := l.visit(login, chatDoor)
		v.end(v.begin().Submit("/waiver", site.EnrolLater), waiver)
		l.typeAtWiFi(login, rig.Password, waiver)

		l.visit(login, chatDoor).begin() // an offer that isn't taken lets nobody in
	})
}

// makeWrongCode returns a code that the app showed years ago.
func (l *life) makeWrongCode(w *worker) string { return w.app.ComputeCode(l.random.Int64N(1_000_000)) }

func (l *life) mistypeCode() {
	w := l.pickWorker()
	l.typeAnywhere(w.login, l.makeWrongCode(w), refusal("code", "wrong"))
	l.wait(slotLength) // after a restore, one wrong code locks for a minute
	l.signIn(w, choose(l, webDoors))
}

func (l *life) repeatCode() {
	w := l.pickWorker()
	code := w.app.NextCode()
	l.typeAnywhere(w.login, code, admission("code", w.appID))
	l.typeAnywhere(w.login, code, lifeRow{What: refused, Factor: "code", Credential: w.appID, Reason: "spent"})
}

// lockAccount guesses until the account is locked, and then some more times.
func (l *life) lockAccount() {
	w := l.pickWorker()
	guess := func(row lifeRow) { l.typeAtWiFi(w.login, rig.Password+","+l.makeWrongCode(w), row) }
	for !l.ReadAccount(w.login).Locked {
		guess(refusal("code", "wrong"))
	}
	for range 2 + l.random.IntN(3) {
		guess(refusal("code", "locked"))
	}

	l.openOfficers()
	l.UnlockAccount(w.login)
	l.note(lifeRow{What: "unlock-account", Person: w.login, Approvers: bothOfficers})
	l.signIn(w, choose(l, webDoors))
}

func (l *life) tryWhileSuspended() {
	w := l.pickWorker()
	l.SuspendAccount(w.login)
	l.note(lifeRow{What: "suspend-account", Person: w.login})
	l.tryAsSuspended(w)

	l.ResumeAccount(w.login)
	l.note(lifeRow{What: "resume-account", Person: w.login})
}

func (l *life) tryAsSuspended(w *worker) {
	l.wait(time.Hour)
	v := l.visit(w.login, choose(l, webDoors))
	v.end(v.begin(), refusal("", "suspended"))

	l.wait(time.Hour)
	row := lifeRow{What: refused, Factor: "code", Credential: w.appID, Reason: "suspended"}
	l.typeAtWiFi(w.login, rig.Password+","+w.app.NextCode(), row)
}

// tryAgainstRule meets a rule with a session, with a new sign-in, and at a gateway.
func (l *life) tryAgainstRule() {
	w := l.pickWorker()
	l.Policy.Rules = []wire.Rule{{Name: "closed", Applications: []string{ticketsDoor.id, "wifi"}, Deny: true}}
	l.storePolicy(twoOperators)
	row := lifeRow{What: refused, Reason: "refused-by-rule", Rule: "closed"}

	v := l.signIn(w, chatDoor).moveTo(ticketsDoor)
	v.end(v.Authorise(ticketsDoor.id), row)
	l.wait(time.Hour)
	v = l.visit(w.login, ticketsDoor)
	v.end(v.begin(), row)
	l.wait(time.Hour)
	l.typeAtWiFi(w.login, rig.Password+","+w.app.NextCode(), row)

	l.Policy.Rules = nil
	l.storePolicy(twoOperators)
}

func (l *life) tryOutsideGroup() {
	v := l.visit(l.pickWorker().login, consoleDoor)
	v.end(v.begin(), refusal("", "not-in-group"))
}
