//go:build e2e

package audit

import (
	"crypto/rand"
	"encoding/base32"
	"errors"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// Who approves, as the report must name them.
const (
	oneOperator  = "alice"
	twoOperators = "alice, bob"
	bothOfficers = "olga, otto"
)

// addNewcomer adds a person to the directory, under a name that nobody has had.
func (l *life) addNewcomer() (login string) {
	names := []string{"ann", "ben", "dora", "emil", "fay", "gus", "ida", "kim"}
	login = names[l.hireCount%len(names)]
	if l.hireCount >= len(names) {
		login += fmt.Sprint(l.hireCount)
	}
	l.hireCount++
	l.Directory.Add(login)
	return login
}

func (l *life) hire() {
	login := l.addNewcomer()
	l.staff = append(l.staff, l.enrol(login, l.InviteWithID(login)))
}

// enrol scans the QR code of an invitation, and types the first code.
func (l *life) enrol(login, link string) worker {
	v := l.visit(login, myAccountDoor)
	qrCode := v.OpenLink(link)
	w := worker{login: login, app: qrCode.ScanSeed()}
	l.note(lifeRow{What: "reveal-seed", Person: login})

	qrCode.EnterFirstCode(w.app).RequireText("Your app is set up")
	w.appID = l.FindNewestCredential(login, wire.KindAuthenticator)
	v.note(admission("code", w.appID))
	return w
}

// hireWithToken imports the seed of a hardware token. The policy allows that only for the moment.
func (l *life) hireWithToken() {
	l.Policy.AllowImport = true
	l.storePolicy(twoOperators)

	w := worker{login: l.addNewcomer(), app: &site.App{Clock: l.Clock, Seed: []byte(rand.Text()[:20])}}
	l.InviteWithID(w.login)
	uri := wire.NewSecret("otpauth://totp/token?secret=" + base32.StdEncoding.EncodeToString(w.app.Seed))
	token := wire.NewCredential{
		Authenticator: &wire.Authenticator{URI: uri},
		Invitation:    l.RequireDone(l.Frontend.Invite(l.T.Context(), w.login, wire.NewInvitation{})).Issued.Invitation,
	}
	w.appID = l.RequireDone(l.Frontend.AddCredential(l.T.Context(), w.login, token)).Issued.Credential
	l.note(lifeRow{What: "import-seed", Person: w.login})
	l.typeAtWiFi(w.login, rig.Password+","+w.app.NextCode(), admission("code", w.appID))
	l.staff = append(l.staff, w)

	l.Policy.AllowImport = false
	l.storePolicy(oneOperator)
}

func (l *life) resetFactors() {
	w := l.pickWorker()
	l.openOfficers()
	link := l.ResetAccount(w.login)
	l.note(lifeRow{What: "reset-account", Person: w.login, Approvers: bothOfficers})

	l.wait(time.Hour)
	*w = l.enrol(w.login, link)
}

// replaceLeaver deletes an account, whose owner still tries to sign in, and hires somebody else.
func (l *life) replaceLeaver() {
	leaver := *l.pickWorker()
	l.DeleteAccount(leaver.login)
	l.note(lifeRow{What: "delete-account", Person: leaver.login})
	l.staff = slices.DeleteFunc(l.staff, func(w worker) bool { return w.login == leaver.login })

	l.tryAsSuspended(&leaver)
	l.hire()
}

// storePolicy has operators approve l.policy. Each step takes its change back, so a restore leaves the policy as it is.
func (l *life) storePolicy(approvers string) {
	l.T.Helper()
	l.approve(l.openOperator().PutPolicy(l.T.Context(), site.Tenant, l.Policy))
	l.note(lifeRow{What: "set-policy", Approvers: approvers})
}

// waiveNewcomers lets all who haven't enrolled into the chat and the Wi-Fi, while a function runs.
func (l *life) waiveNewcomers(meanwhile func()) {
	before := l.Policy
	newcomers, err := access.ListWaivable(l.T.Context(), l.Frontend)
	rig.Check(l.T, err)
	l.Policy.EnrolUntil, l.Policy.EnrolApplications = l.slot.Add(7*site.Day), []string{site.ChatClient, "wifi"}
	for _, newcomer := range newcomers {
		l.Policy.EnrolAccounts = append(l.Policy.EnrolAccounts, newcomer.WaiverID)
	}
	l.storePolicy(twoOperators)

	meanwhile()
	l.Policy = before
	l.storePolicy(oneOperator)
}

func (l *life) rotateKey() {
	rig.Check(l.T, l.rack.ApproveCommand(l.T, "key", "rotate", "--all", "--safe", l.rack.Safe.ConfigFile()))
	l.note(lifeRow{What: "rotate-key", Approvers: twoOperators})
	rig.Check(l.T, l.rack.Ceremony(l.T.Context()))
}

// lifeBackup is a backup's file, with what the life was at that time.
type lifeBackup struct {
	path      string
	slot      time.Time
	staff     []worker
	deedCount int
}

// makeBackup follows a sign-in in the same slot. Otherwise the log couldn't show that the backup lacks nothing before
// that slot.
func (l *life) makeBackup() {
	l.useCode()
	b := lifeBackup{path: l.newPath("backup"), slot: l.slot, staff: slices.Clone(l.staff), deedCount: len(l.deeds)}
	l.runAs("alice", "backup", "make", b.path).requireSuccess()
	l.note(lifeRow{What: "make-backup"})
	l.backups = append(l.backups, b)
}

// maxBackupAge keeps the keys that a backup knows of the clients from expiring.
const maxBackupAge = 150 * site.Day

// restoreBackup loses the node, and restores any recent backup on a new one. That may lose an earlier restore too.
func (l *life) restoreBackup() {
	l.backups = slices.DeleteFunc(l.backups, func(b lifeBackup) bool { return l.slot.Sub(b.slot) > maxBackupAge })
	if len(l.backups) == 0 {
		l.makeBackup()
		l.wait(site.Day)
		l.replaceLeaver()
		l.updateCopies() // so they have entries and a name that the restore loses
	}
	l.backups = l.backups[:1+l.random.IntN(len(l.backups))]
	b := l.backups[len(l.backups)-1]

	ctx, node := l.T.Context(), l.chassis()
	rig.Check(l.T, node.Kill())
	l.wait(time.Duration(1+l.random.IntN(48)) * time.Hour)
	rig.Check(l.T, errors.Join(l.rack.Renew(ctx, node), l.rack.Restore(ctx, node, b.path)))
	l.resumeAfterRestore(b)
}

// resumeAfterRestore starts the restored node, and takes the life back to what it was at the backup.
func (l *life) resumeAfterRestore(b lifeBackup) {
	l.confirmClock()
	l.rack.Heal(l.T)
	l.tell("the backup of %s is restored", formatSlot(b.slot))

	for i := b.deedCount; i < len(l.deeds); i++ {
		l.deeds[i].isLost = true
	}
	l.losses = slices.DeleteFunc(l.losses, func(earlier period) bool { return !earlier.from.Before(b.slot) })
	l.losses = append(l.losses, period{b.slot, l.slot.Add(slotLength)})
	l.staff, l.isDeleting = slices.Clone(b.staff), false
	l.renewClients()
	l.fetchPolicy()
	l.wait(time.Hour) // until codes work again
}
