package account

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"strongroom.internal/hsm/message"
)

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

// LinkWorks reports whether a link would do something now: turn protection off, or stop a removal or a recovery.
func (s *State) LinkWorks(policy Policy, link []byte, at Time) bool {
	return s != nil && len(link) > 0 && (bytes.Equal(link, s.Enrolment.Link) && s.WayBackUntil(policy, at) != 0 ||
		slices.ContainsFunc(s.VetoLinks(at), func(live []byte) bool { return bytes.Equal(link, live) }))
}

// WayBackUntil returns the time until which the owner's link can turn two-factor protection off, or 0 if it can't.
func (s *State) WayBackUntil(policy Policy, at Time) Time {
	enrolment := &s.Enrolment
	if enrolment.Mode != TwoFactor || enrolment.Born || len(enrolment.Link) == 0 || policy.NoWayBack ||
		max(at, s.Time) >= enrolment.Until {
		return 0
	}
	return enrolment.Until
}

// removalVetoLink returns the id of the link with which the owner can veto the pending removal. The id needn't be
// random, because the link's token is a MAC of it under a secret key (the pepper).
func (s *State) removalVetoLink() []byte {
	sum := sha256.Sum256(message.New("strongroom/removal/v1", string(s.Salt), message.Uint64(uint64(s.Removable))))
	return sum[:LinkSize]
}

// resetVetoLink is the link with which the owner stops a reset's invitation; nil if there is none.
func (s *State) resetVetoLink(at Time) []byte {
	if invitation := &s.Invitation; !invitation.Reset || !invitation.Open(at) {
		return nil
	}
	sum := sha256.Sum256(message.New("strongroom/reset/v1", string(s.Salt), string(s.Invitation.Hash[:]),
		message.Uint64(uint64(s.Invitation.From+s.Invitation.Shifted))))
	return sum[:LinkSize]
}

// passVetoLink is the link with which the owner ends the pass; nil if there is none.
func (s *State) passVetoLink(at Time) []byte {
	if !s.Pass.IsOpen(at) {
		return nil
	}
	sum := sha256.Sum256(message.New("strongroom/pass/v1", string(s.Salt), message.Uint64(uint64(s.Pass.Added))))
	return sum[:LinkSize]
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
