//go:build !race

package account

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"pgregory.net/rapid"
)

// wholeAccount is the key of book.suspended for the account itself.
const wholeAccount = ""

// barred says that a credential or its channel was suspended before the deed, or that the account was.
func (x *deed) barred(by string) bool {
	return x.book.suspended[wholeAccount] || x.book.suspended[by[strings.Index(by, "/")+1:]]
}

// listNewSuspensions lists what a Suspend names that wasn't suspended before.
func (x *deed) listNewSuspensions() []string {
	q := x.c.Suspend
	if q == nil || q.Lift || !x.done() {
		return nil
	}

	named := q.Credentials
	if len(named) == 0 {
		named = []string{q.Credential}
	}
	return copyWithout(named, func(id string) bool { return x.book.suspended[id] })
}

// suspendedThen is what must be suspended after the deed.
func (x *deed) suspendedThen() map[string]bool {
	then := x.namedSuspensionsThen()
	maps.DeleteFunc(then, func(id string, _ bool) bool { return id != wholeAccount && !x.after.hasCredential(id) })
	return then
}

func (x *deed) isSuspendedThen(id string) bool { return x.namedSuspensionsThen()[id] }

// namedSuspensionsThen is suspendedThen with the credentials that the deed removes.
func (x *deed) namedSuspensionsThen() map[string]bool {
	then := maps.Clone(x.book.suspended)
	switch q := x.c.Suspend; {
	case !x.done():
	case q != nil && q.Lift:
		delete(then, q.Credential)
	case q != nil:
		for _, id := range x.listNewSuspensions() {
			then[id] = true
		}
	case x.c.MakeRecoveryKey != nil:
		delete(then, RecoveryKeyID)
	case x.c.MakeBackupCodes != nil:
		delete(then, BackupCodesID)
	case x.c.ChangePassword != nil && x.c.ChangePassword.Security:
		spared := []string{x.c.ChangePassword.Device}
		if y := x.before.SignIn(x.c.ChangePassword.SignIn); y != nil && y.End == Verified {
			spared = append(spared, y.By)
		}
		for _, id := range append(slices.Collect(maps.Keys(x.book.trusted)), BackupCodesID) {
			if !slices.Contains(spared, id) {
				then[id] = true
			}
		}
	}
	return then
}

// prover is the credential or channel whose proof the deed has taken. It is false if the deed takes none.
func (x *deed) prover() (by string, is bool) {
	switch c := x.c; {
	case !x.accepted() && !x.done():
		return "", false
	case c.Decide != nil:
		return c.Decide.Device, true
	case c.Fetch != nil:
		return c.Fetch.Device, true
	case c.ResetPassword != nil && c.ResetPassword.Device != "":
		return c.ResetPassword.Device, true
	case c.ResetPassword != nil:
		return x.before.SignIn(c.ResetPassword.SignIn).By, true
	case c.TrustBrowser != nil:
		return x.before.SignIn(c.TrustBrowser.SignIn).By, true
	case c.MakeBackupCodes != nil:
		return x.before.SignIn(c.MakeBackupCodes.SignIn).By, true
	case c.RedeemGrant != nil:
		return x.book.grants[c.RedeemGrant.Purpose].by, true
	case c.RecoveryAct != nil && c.RecoveryAct.Signed != nil:
		return c.RecoveryAct.Signed.Device, true
	case c.VerifyTwoStep != nil && c.VerifyTwoStep.Recovery:
		return RecoveryKeyID, true
	case !x.accepted():
		return "", false
	case x.uncoded():
		return x.r.Credential, true
	}
	id, _, channel, _ := x.opened()
	return id + channel, true
}

func (x *deed) unsuspended() string {
	if x.after == nil {
		return ""
	}
	if by, is := x.prover(); is && x.barred(by) {
		return by + " is suspended, and has proved something"
	}
	is, then := map[string]bool{}, x.suspendedThen()
	for _, s := range x.after.Suspensions {
		is[s.Credential] = true
	}
	if x.after.Suspended != 0 {
		is[wholeAccount] = true
	}
	if !maps.Equal(is, then) {
		return fmt.Sprintf("suspended are %v, must be %v", is, then)
	}
	// The request decides who must be told, not the result: any command can drop an expired seed with its suspension.
	q := x.c.Suspend
	isResumed := q != nil && q.Lift && x.done() && x.book.suspended[q.Credential]
	if !isResumed && len(x.listNewSuspensions()) == 0 {
		return ""
	}
	return x.untold(func(n *Notice) bool {
		return n.Kind == NoticeSuspended || n.Kind == NoticeResumed || n.Kind == NoticeTell
	})
}

// suspend names the account, or a credential of any kind. What is suspended is mostly lifted, so that most commands meet an
// account that works.
func (h *hand) suspend() *Command {
	ids := []string{wholeAccount, h.credential(), h.credential(), h.phone(false), h.appPassword(), RecoveryKeyID, BackupCodesID}
	for _, b := range h.s.Browsers.List {
		ids = append(ids, b.ID)
	}
	for _, p := range h.s.TwoStep.Phones {
		ids = append(ids, p.ID)
	}
	q := &Suspend{Credential: h.one(ids...), Lift: h.in(4)}
	if h.in(5) { // what was on one phone, which may be stolen
		q = &Suspend{Credentials: []string{h.credential(), h.one(ids[1:]...)}, Stolen: !h.in(3)}
	}
	if h.s.Suspended != 0 && !h.in(4) {
		q = &Suspend{Lift: true}
	}
	h.c.Suspend = q
	return h.c
}

// steal is a thief who goes on using a phone that was suspended, in all the ways of its owner.
func (h *house) steal(rt *rapid.T, n name) {
	x := h.plain(n)
	x.rt = rt
	suspend := x.suspend().Suspend
	suspend.Lift = false
	h.deliver(x.c)
	for _, k := range h.plain(n).s.Credentials {
		x = h.plain(n)
		x.c.Verify = &Verify{Keys: x.s.Keys, Evaluated: true, Matches: []Match{{k.ID, Window(&k, h.now)[1]}}, MACs: 3}
		h.deliver(x.c)
	}
	evenly([]func(*rapid.T, name){h.leave, h.leave, h.browse, h.recover, h.reset, h.twoSteps}).Draw(rt, "then")(rt, n)
	for _, id := range append(slices.Clone(suspend.Credentials), suspend.Credential) {
		h.send(rt, n, func(x *hand) { x.c.Suspend = &Suspend{Credential: id, Lift: true} })
	}
}
