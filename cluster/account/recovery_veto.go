package account

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"strongroom.internal/hsm/message"
)

// Veto is the owner's command to stop a pending removal, an account recovery, a reset by officers, a temporary pass or
// a new passkey. It is authorised by the token of a link, which is in the notifications about that event. So it works
// even if the owner can't sign in because somebody keeps the account locked. Wrong tokens don't count towards the
// lockout, because nobody can guess 160 bits.
type Veto Unprotect

func (*Veto) operationName() string { return "veto" }

func (q *Veto) validate(v *validation) { (*Unprotect)(q).validate(v) }

func (q *Veto) fingerprint() (kind uint8, about uint64) { return requestVeto, q.Token }

func (q *Veto) macCount() uint32 { return q.MACs }

func (q *Veto) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: Wrong, macs: q.MACs}
	if q.MACs > 0 {
		result.clusterKey = PepperKey
	}
	links := prev.VetoLinks(next.Time)
	live := slices.ContainsFunc(links, func(link []byte) bool { return bytes.Equal(link, q.Link) })
	switch {
	case !live && len(links) > 0:
		return staleDecision
	case !live || !q.Matched:
		return saveAndRemember(next, cmd, result)
	}

	result.outcome = Done
	if bytes.Equal(q.Link, prev.resetVetoLink(next.Time)) {
		return prev.cancelReset(policy, cmd, result)
	}
	if bytes.Equal(q.Link, prev.passVetoLink(next.Time)) {
		return prev.cancelPass(cmd, result)
	}
	if prev.isPasskeyVetoLink(q.Link, next.Time) {
		return prev.vetoPasskeys(policy, cmd, result)
	}

	if !bytes.Equal(q.Link, prev.removalVetoLink()) {
		decision := saveAndRemember(next, cmd, result)
		decision.cancelRecovery(policy, cmd, "", "by a link")
		return decision
	}
	if next.hasFactor() {
		decision := saveAndRemember(next, cmd, result)
		decision.cancelRemoval(cmd, "by a link")
		return decision
	}

	// an account without a factor has to stay closed: see startWaitIfNoFactor
	next.Removable = next.Time + policy.removalWait()
	decision := saveAndRemember(next, cmd, result)
	decision.notifyOfRemovalWait(cmd, prev)
	return decision
}

// VetoLinks returns the links with which the owner can veto something now: a removal, a recovery, a reset, a temporary
// pass or a new passkey.
func (s *State) VetoLinks(at Time) (links [][]byte) {
	if s == nil || s.Phantom {
		return nil
	}

	at = max(at, s.Time)
	if s.Removable != 0 && at < s.Removable+RemovalOpen {
		links = append(links, s.removalVetoLink())
	}
	if s.Access.Recovery.Running(at) {
		links = append(links, s.Access.Recovery.Nonce)
	}
	if link := s.resetVetoLink(at); link != nil {
		links = append(links, link)
	}
	if link := s.passVetoLink(at); link != nil {
		links = append(links, link)
	}

	for _, passkey := range s.listPasskeysToVeto(at) {
		links = append(links, s.passkeyVetoLink(&passkey))
	}
	return links
}

// removalVetoLink returns the id of the link with which the owner can veto the pending removal. The id needn't be
// random, because the link's token is a MAC of it under a secret key (the pepper).
func (s *State) removalVetoLink() []byte {
	sum := sha256.Sum256(message.New("strongroom/removal/v1", string(s.Salt), message.Uint64(uint64(s.Removable))))
	return sum[:LinkSize]
}

// LinkWorks reports whether a link would do something now: turn protection off, or stop a removal or a recovery.
func (s *State) LinkWorks(policy Policy, link []byte, at Time) bool {
	return s != nil && len(link) > 0 && (bytes.Equal(link, s.Enrolment.Link) && s.WayBackUntil(policy, at) != 0 ||
		slices.ContainsFunc(s.VetoLinks(at), func(live []byte) bool { return bytes.Equal(link, live) }))
}
