package account

import (
	"crypto/sha256"
	"slices"

	"strongroom.internal/hsm/message"
)

// A passkey is worth no more than the proof that has added it. Otherwise, one phished code would open all that demands a passkey. So
// a passkey that a code has added signs in at once, but counts as a code until its owner has had time for a veto.

// passkeyWait is how long a new passkey counts as no stronger than a one-time code, if such a code authorised adding
// it. It outlasts a weekend.
const passkeyWait Time = 3 * 24 * 60 * 60 * 1000

// IsWaiting reports whether the passkey is still in its waiting period, in which it counts as no stronger than the
// one-time code that authorised adding it.
func (k *Passkey) IsWaiting(at Time) bool { return at < k.WaitsUntil }

// findEndOfWait returns when the new passkey's waiting period ends, or 0 if it has none. If another passkey authorised
// it, the two periods end together.
func (q *AddPasskey) findEndOfWait(policy Policy, prev *State, now Time) Time {
	switch signIn := prev.SignIn(q.SignIn); {
	case policy.Level < levelPasskeysWait, q.Invitation != "", prev.Invitable(policy, now):
		return 0
	case prev.hasFreshPasskeyProof(q.SignIn, policy.maxProofAge(), now):
		return prev.Passkey(signIn.By).WaitsUntil
	case prev.Fresh(q.SignIn, policy.maxProofAge(), now) && signIn.Invited:
		return 0
	}
	return now + passkeyWait
}

// isWaitingBesideOlderPasskey reports whether passkey is in its waiting period although the account has an older,
// usable passkey that could have authorised it. PasskeyRequired refuses such a passkey, but accepts a person's first
// ones at once.
func (s *State) isWaitingBesideOlderPasskey(passkey *Passkey, at Time, isUsable func(*Passkey) bool) bool {
	return passkey.IsWaiting(at) && slices.ContainsFunc(s.Passkeys.List, func(older Passkey) bool {
		return older.Added <= passkey.Added && !older.IsWaiting(passkey.Added) && isUsable(&older)
	})
}

func (s *State) passkeyVetoLink(passkey *Passkey) []byte {
	sum := sha256.Sum256(message.New("strongroom/passkey-veto/v1", string(s.Salt),
		message.Uint64(uint64(passkey.WaitsUntil))))
	return sum[:LinkSize]
}

// listPasskeysToVeto returns the passkeys that the owner can still veto: those that are in their waiting period and
// aren't suspended.
func (s *State) listPasskeysToVeto(at Time) []Passkey {
	return copyWithout(s.Passkeys.List, func(k Passkey) bool { return !k.IsWaiting(at) || s.SuspendedAt(k.ID) != 0 })
}

// isPasskeyVetoLink reports whether link is the veto link of a passkey in its waiting period. The link of a removed
// passkey still matches while a passkey that it authorised is waiting.
func (s *State) isPasskeyVetoLink(link []byte, at Time) bool {
	return slices.ContainsFunc(s.listPasskeysToVeto(at), func(k Passkey) bool { return slices.Equal(link, s.passkeyVetoLink(&k)) })
}

// vetoPasskeys carries out the owner's objection to new passkeys: it suspends all that are in their waiting period, and
// invalidates earlier sign-ins. It removes none, because a single node can claim a veto, and keys-only mode would end
// with the last passkey.
func (s *State) vetoPasskeys(policy Policy, cmd *Command, result verdict) Decision {
	next := nextState(s, cmd)
	var notices []Notice
	result.detail = "passkeys suspended:"
	for _, passkey := range s.listPasskeysToVeto(next.Time) {
		next.setSuspension(passkey.ID, true)
		result.detail += " " + passkey.ID
		notices = append(notices, next.suspensionNotice(NoticeSuspended, passkey.ID))
	}
	decision := saveAndRemember(next, cmd, result)
	decision.addNotices(cmd, notices...)
	decision.endAllProofs(policy, cmd, s, "")
	decision.endTrustInBrowsers(policy, everyBrowser)
	return decision
}
