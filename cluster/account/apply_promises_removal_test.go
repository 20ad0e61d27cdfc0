//go:build !race

package account

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"pgregory.net/rapid"
)

// factorsThen says whether something could prove who owns the account before the deed, and whether something can after it.
func (x *deed) factorsThen() (before, after bool) {
	added, removed := x.trustNamed()
	used, _ := x.used()
	phones := len(x.book.phones)
	before = phones > 0 || x.book.steps.on || len(x.book.trusted) > len(x.book.unused) || len(x.book.backup) > 0

	if x.book.phones[x.removedPhone()] != "" {
		phones--
	}
	isAdded := (len(added) > 0 && !x.reveals()) || (x.c.VerifyPhone != nil && x.accepted()) || len(x.listImportedPhones()) > 0
	after = isAdded || phones > 0 || len(x.backupThen()) > 0 || x.namedStepsThen().on
	for id := range x.book.trusted {
		after = after || !slices.Contains(removed, id) && (!x.book.unused[id] || id == used)
	}
	return before, after
}

// firstFactor says that an account without a factor got one, and that this ends its waits.
func (x *deed) firstFactor() bool {
	before, after := x.factorsThen()
	return !before && after
}

// hadFactorThen says that the account has had a factor after the deed. Only the end of two-step verification undoes that.
func (x *deed) hadFactorThen() bool {
	_, after := x.factorsThen()
	return after || (x.book.hadFactor && !x.endsLastFactorOnPurpose())
}

func (x *deed) endsLastFactorOnPurpose() bool {
	before, after := x.factorsThen()
	return x.c.EndTwoStep != nil && before && !after
}

// forgetsFactor says what is wrong with the verdict for a user who has only the password.
func (x *deed) forgetsFactor() string {
	if x.after == nil || x.after.Phantom || x.silent() {
		return ""
	}

	isEnough := x.after.DecideSignIn(x.policy, Mark{}, false, x.at) == PasswordIsEnough
	if isEnough && (x.hadFactorThen() || x.isSuspendedThen(wholeAccount)) {
		return "the password is enough"
	}
	return ""
}

// changes says that a sign-in for a change, or two-step verification, was proved recently.
func (x *deed) changes(signIn string) bool {
	if x.book.steps.on {
		return x.book.steps.proved > 0 && x.at-x.book.steps.proved < 10*minute && !x.barred(wholeAccount)
	}
	return x.isRecentSignInForChange(signIn)
}

func (x *deed) isRecentSignInForChange(signIn string) bool {
	return x.isRecentSignIn(signIn) && x.before.SignIn(signIn).Purpose == ForChange
}

// isRecentSignIn says that a sign-in was verified within the policy's time for step-ups, and still counts.
func (x *deed) isRecentSignIn(signIn string) bool {
	within := Time(cmp.Or(x.policy.StepUpMinutes, 10)) * minute
	at, isVerified := x.book.verified[signIn]
	y := x.before.SignIn(signIn)
	return isVerified && x.at-at < within && y != nil && y.End == Verified && !x.barred(y.By)
}

// hasty says that a command takes the account or its last factor away, or would, and that nobody proved to be the owner.
func (x *deed) hasty() bool {
	before, after := x.factorsThen()
	signIn := ""
	switch c := x.c; {
	case x.borrowsStepUp() || x.silent() || x.before == nil || x.before.Phantom:
		return false
	case c.Delete != nil && (x.r.Outcome == StepUp || x.r.Outcome == Suspended):
		return false
	case c.Delete != nil:
		signIn, before, after = c.Delete.SignIn, before || x.at < x.book.removable, false
	case c.Remove != nil:
		signIn = c.Remove.SignIn
		after = after && x.r.Outcome != NotYet
	case c.ChangePassword != nil:
		signIn = c.ChangePassword.SignIn
	}
	return before && !after && !x.changes(signIn)
}

// removableThen is from when the account can be removed without a proof.
func (x *deed) removableThen() Time {
	ready := x.book.removable
	_, after := x.factorsThen()
	c := x.c
	signsIn := x.accepted() && (c.Verify != nil || c.Enter != nil || c.CheckBrowser != nil || c.CheckDevice != nil || c.VerifyBackupCode != nil || c.VerifyTwoStep != nil && x.stepsThen().on) ||
		x.done() && (c.ResetPassword != nil && c.ResetPassword.Device != "" || c.Decide != nil)
	vetoed := x.done() && c.Veto != nil && bytes.Equal(c.Veto.Link, x.before.removalVetoLink())
	waits := Time(x.policy.RemovalDays) * day
	if waits == 0 {
		waits = 7 * day
	}
	switch {
	case x.bindsAnew(), x.endsLastFactorOnPurpose():
		return 0
	case (vetoed || c.VerifyBackupCode != nil && x.accepted()) && !after:
		return x.at + waits // it stays closed
	case (signsIn || vetoed || x.firstFactor()) && after && x.at < ready+14*day:
		return 0
	case x.hasty() && x.r.Outcome != Conflict && x.r.Outcome != Full && (ready == 0 || x.at >= ready+14*day):
		return x.at + waits
	}
	return ready
}

// removed says what is wrong with a removal: nobody proved to be the owner and the wait isn't over, or nobody was told.
func (x *deed) removed() string {
	ready, then := x.book.removable, x.removableThen()
	if x.after != nil && x.after.Removable != then {
		return fmt.Sprintf("it can be removed from %d on, and must not before %d", x.after.Removable, then)
	}
	waited := ready != 0 && x.at >= ready && x.at < ready+14*day
	if x.hasty() && !waited && (x.c.Delete != nil || x.c.Remove != nil) && x.done() {
		return "nobody proved to be the owner, or waited"
	}
	if q := x.c.Delete; q != nil && (x.done() || x.r.Outcome == NotYet) && !x.silent() {
		if x.book.hadFactor && !x.changes(q.SignIn) && !q.WithoutOwner {
			return "neither the owner nor support has asked"
		}
		if x.book.suspended[wholeAccount] && !q.EvenIfSuspended {
			return "a suspension ends unnoticed"
		}
	}
	if then == ready || then == 0 {
		return ""
	}
	return x.untold(func(n *Notice) bool {
		return n.Kind == NoticeRemovalStarted && n.Ready == then || n.Kind == NoticeTell && n.About == NoticeRemovalStarted
	})
}

// untold names a device or phone that none of some notices reaches.
func (x *deed) untold(counts func(*Notice) bool) string {
	told := map[string]bool{}
	for _, n := range x.d.Notices {
		if !counts(&n) {
			continue
		}
		for _, id := range append(slices.Clone(n.Devices), n.Phone) {
			told[id] = true
		}
	}
	for id, k := range x.book.trusted {
		if k.Kind == Device && !told[id] {
			return "device " + id + " isn't told"
		}
	}
	for id := range x.book.phones {
		if !told[id] {
			return "phone " + id + " isn't told"
		}
	}
	return ""
}

// leave is somebody who wants to get rid of an account, or of all that it trusts: its owner, who proves it, or a stranger
// with a front-end's certificate, who waits. Perhaps the owner signs in meanwhile.
func (h *house) leave(rt *rapid.T, n name) {
	signIn := ""
	if evenly(times[:3]).Draw(rt, "proves it") == 3 {
		signIn = h.signIn(rt, n, ForChange)
	}
	credentials := slices.Clone(h.plain(n).s.Credentials)
	one := evenly([]string{"account", "account", "credentials", "lost", "password"}).Draw(rt, "removes")
	for range evenly([]int{1, 1, 2, 3}).Draw(rt, "comes") {
		for i := range max(1, len(credentials)) {
			x := h.plain(n)
			switch {
			case one == "account" || len(credentials) == 0:
				x.c.Delete = &Delete{SignIn: signIn, WithoutOwner: signIn == ""}
			case one == "password":
				x.c.ChangePassword = &ChangePassword{Security: true, SignIn: signIn}
			case one == "lost" && credentials[i].Kind == Device:
				x.c.Lose = &Lose{Device: credentials[i].ID}
			default:
				x.c.Remove = &Remove{Credential: credentials[i].ID, SignIn: signIn}
			}
			h.deliver(x.c)
		}
		if evenly(times[:4]).Draw(rt, "signs in") == 4 {
			h.signIn(rt, n, ForBrowser)
		}
		h.now += evenly([]Time{second, day, 7*day + minute, 7*day + minute, 22 * day}).Draw(rt, "comes again after")
	}
}
