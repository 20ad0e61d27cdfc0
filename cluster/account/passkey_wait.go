package account

import (
	"crypto/sha256"
	"slices"

	"strongroom.internal/hsm/message"
)

// A passkey is worth no more than the proof that has added it. Otherwise, one phished code would open all that demands a passkey. So
// a passkey that a code has added signs in at once, but counts as a code until its owner has had time for a veto.

// passkeyWait outlasts a weekend.
const passkeyWait Time = 3 * 24 * 60 * 60 * 1000

// IsWaiting reports whether the passkey still counts as a code.
func (k *Passkey) IsWaiting(at Time) bool { return at < k.WaitsUntil }

// findEndOfWait returns the WaitsUntil of the new passkey. One that a passkey adds waits as long as that one does.
func (q *AddPasskey) findEndOfWait(p Policy, s *State, now Time) Time {
	switch x := s.SignIn(q.SignIn); {
	case p.Level < levelPasskeysWait, q.Invitation != "", s.Invitable(p, now):
		return 0
	case s.hasFreshPasskeyProof(q.SignIn, p.maxProofAge(), now):
		return s.Passkey(x.By).WaitsUntil
	case s.Fresh(q.SignIn, p.maxProofAge(), now) && x.Invited:
		return 0
	}
	return now + passkeyWait
}

// isWaitingBesideOlderPasskey reports that a passkey waits, and that a usable one could have added it. PasskeyRequired refuses such a
// passkey, and takes a person's first ones at once.
func (s *State) isWaitingBesideOlderPasskey(k *Passkey, at Time, isUsable func(*Passkey) bool) bool {
	return k.IsWaiting(at) && slices.ContainsFunc(s.Passkeys.List, func(older Passkey) bool {
		return older.Added <= k.Added && !older.IsWaiting(k.Added) && isUsable(&older)
	})
}

func (s *State) passkeyVetoLink(k *Passkey) []byte {
	sum := sha256.Sum256(message.New("strongroom/passkey-veto/v1", string(s.Salt), message.Uint64(uint64(k.WaitsUntil))))
	return sum[:LinkSize]
}

// listPasskeysToVeto lists those that wait, and aren't suspended.
func (s *State) listPasskeysToVeto(at Time) []Passkey {
	return copyWithout(s.Passkeys.List, func(k Passkey) bool { return !k.IsWaiting(at) || s.SuspendedAt(k.ID) != 0 })
}

// isPasskeyVetoLink also knows the link of a removed passkey, while one that it has added waits.
func (s *State) isPasskeyVetoLink(link []byte, at Time) bool {
	return slices.ContainsFunc(s.listPasskeysToVeto(at), func(k Passkey) bool { return slices.Equal(link, s.passkeyVetoLink(&k)) })
}

// vetoPasskeys suspends all passkeys that wait, and ends all proofs. It removes none: one node can claim a veto, and keys only would
// end with the last passkey.
func (s *State) vetoPasskeys(p Policy, c *Command, a verdict) Decision {
	n := nextState(s, c)
	var notices []Notice
	a.detail = "passkeys suspended:"
	for _, k := range s.listPasskeysToVeto(n.Time) {
		n.setSuspension(k.ID, true)
		a.detail += " " + k.ID
		notices = append(notices, n.suspensionNotice(NoticeSuspended, k.ID))
	}
	d := saveAndRemember(n, c, a)
	d.addNotices(c, notices...)
	d.endAllProofs(p, c, s, "")
	d.endTrustInBrowsers(p, everyBrowser)
	return d
}
