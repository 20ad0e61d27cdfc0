package account

import (
	"crypto/sha256"
	"slices"
	"strings"
)

// Reset is the officers' answer to a lost phone: credentials end, locks end, and the owner gets an invitation. It has no encoding, so
// no node can propose it. The state machine makes it from a proposal that officers have signed.
type Reset struct {
	// Credentials are the ids of those that end; empty: all, of all kinds.
	Credentials []string
	// Invitation is the SHA-256 of the invitation's token.
	Invitation [sha256.Size]byte
	// Unlock only ends the lock.
	Unlock bool
}

func (q *Reset) operation() string {
	if q.Unlock {
		return "unlock-account"
	}
	return "reset-account"
}

func (*Reset) validate(*validation) {}

func (*Reset) fingerprint() (kind uint8, about uint64) { return requestReset, 0 }

func (q *Reset) decide(p Policy, s *State, c *Command) Decision {
	n := next(s, c)
	switch {
	case !s.ManagedAt(p, n.Time):
		return unchanged(s, c, act{outcome: NotManaged})
	case s.Management.Erase != 0:
		return unchanged(s, c, act{outcome: Suspended})
	}
	if q.Unlock {
		n.Attempts = Attempts{} // a code that a VPN client has saved stays remembered, and free
		return replaced(n, c, act{outcome: Done})
	}
	n.succeed()
	cancelled := n.cancelSignIns(s)
	n.forgetVerified("") // a thief's sign-in would let them add a credential
	n.revoke(GrantReset)
	ended := q.end(p, n)
	from := n.Time + Time(p.ResetWaitMinutes)*60*1000
	d := replaced(n, c, act{outcome: Done})
	d.Entry.Detail = "credentials removed: " + strings.Join(ended, " ")
	d.notify(c, cancelled...)
	d.endPendingWaysIn(p, c, s, "", "by a reset")
	n.Invitation = Invitation{Hash: q.Invitation, From: from, Expires: from + InvitationLife, Reset: true}
	d.tellAll(c, d.stateToWarn(p, s), Notice{Kind: NoticeReset, Ready: from, Link: n.resetLink(n.Time)}, n.Invitation.Expires)
	return d
}

// stateToWarn is the state whose devices and phones are told of a command that may have removed some of them. It is the former one:
// otherwise a false reset would keep the news from the owner. d has a new state.
func (d *Decision) stateToWarn(p Policy, former *State) *State {
	if p.Level < levelResetWarnsFormerOwner {
		return d.Next
	}
	return former
}

// end removes the credentials from a new state, and those that were never used or confirmed. It returns their ids.
func (q *Reset) end(p Policy, n *State) (ended []string) {
	named := func(id string) bool { return len(q.Credentials) == 0 || slices.Contains(q.Credentials, id) }
	ends := func(id string) bool {
		if named(id) {
			ended = append(ended, id)
		}
		return named(id)
	}
	for _, k := range slices.Clone(n.Credentials) {
		if ends(k.ID) || k.Unused {
			n.drop(p, n.index(k.ID))
		}
	}
	n.dropPasskeys(ends)
	n.without(func(b *Browser) bool { return ends(b.ID) })
	if p.Level >= levelProofsEndForGood { // a thief may have trusted theirs with a credential that ends
		ended = append(ended, n.without(everyBrowser)...)
	}
	n.AppPasswords.List = removed(n.AppPasswords.List, func(x AppPassword) bool { return ends(x.ID) })
	if n.BackupCodes.Added != 0 && ends(BackupCodesID) {
		n.endBackupCodes()
	}
	n.dropPending()
	n.Phones = removed(n.Phones, func(x Phone) bool { return ends(x.ID) })
	if e := &n.Enrolment; e.Mode == TwoFactor && n.VerifiedPhones() == 0 { // protection needs a phone
		if e.Mode, e.Since, e.Link, e.Until = Unprotected, 0, nil, 0; e.Born {
			e.Mode = Pending
		}
	}
	if slices.ContainsFunc(n.TwoStep.Phones, func(x StepPhone) bool { return ends(x.ID) }) {
		n.endTwoStep()
	}
	return ended
}

// removed is a copy of a list without some elements; nil if none is left.
func removed[T any](list []T, gone func(T) bool) (left []T) {
	for _, x := range list {
		if !gone(x) {
			left = append(left, x)
		}
	}
	return left
}
