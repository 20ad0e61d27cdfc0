package account

import (
	"slices"
	"strings"
)

// The first four questions ask whether a credential is blocked, and each adds a reason to the one before. A command
// checks its proof with the last that can apply to it: isSuspended for a passkey, isBarredByAccountOrPolicy where it
// may come from a web app, and otherwise isBarredByAccount.

// isSuspendedItself reports whether this very credential is suspended. It is for what a sign-in offers, which must not
// reveal that the whole account is suspended.
func (s *State) isSuspendedItself(id string) bool { return s.SuspendedAt(id) != 0 }

// isSuspended reports that a credential is suspended, or another one with its seed is, or the account is.
func (s *State) isSuspended(by string) bool {
	if s.Suspended != 0 {
		return true
	}
	id := credentialOfChannel(by)
	return slices.ContainsFunc(s.Suspensions, func(suspension Suspension) bool {
		return suspension.Credential == id || hasSameSeed(s.Find(suspension.Credential), s.Find(id))
	})
}

// isBarredByAccount reports whether a credential other than a passkey is unusable now, because of a suspension or
// because the account accepts only passkeys. by is the credential's id, or its name as a recipient of codes (see
// DeviceChannel and PhoneChannel).
func (s *State) isBarredByAccount(by string) bool { return s.Passkeys.Only || s.isSuspended(by) }

// isBarredByAccountOrPolicy is isBarredByAccount, but also true for a web app if the policy refuses those.
func (s *State) isBarredByAccountOrPolicy(policy Policy, by string) bool {
	return s.isBarredByAccount(by) || policy.refusesWebApp(s.Find(credentialOfChannel(by)))
}

// canProve reports whether the account has a credential, and neither a suspension nor keys-only mode (passkeys only)
// bars it.
func (s *State) canProve(credential string) bool {
	if s.Passkey(credential) != nil {
		return !s.isSuspended(credential)
	}
	return s.hasCredential(credential) && !s.isBarredByAccount(credential)
}

// isWorkingFactor is isFactor, but false for one that is suspended, or that the policy refuses.
func (s *State) isWorkingFactor(policy Policy, id string) bool {
	if !s.isFactor(id) || !s.canProve(id) {
		return false
	}

	switch seed, passkey := s.Find(id), s.Passkey(id); {
	case passkey != nil:
		return policy.Takes(passkey)
	case seed != nil && seed.Kind == Device:
		return policy.ShowsCodes(seed)
	}
	return true
}

// isPhoneOffered reports whether a user may ask for a code to this phone, in a sign-in or a recovery. If the whole
// account is suspended, the request seems to succeed, but nothing is sent. phone may be nil.
func (s *State) isPhoneOffered(phone *Phone) bool {
	return phone != nil && phone.isFactor() && !s.isSuspendedItself(phone.ID)
}

// UsablePasskeys counts the passkeys that policy takes and that aren't suspended themselves.
func (s *State) UsablePasskeys(policy Policy) int {
	return len(copyWithout(s.Passkeys.List, func(k Passkey) bool {
		return !policy.Takes(&k) || s.isSuspendedItself(k.ID)
	}))
}

// isWaitingBesideOlderPasskey reports whether passkey is in its waiting period although the account has an older,
// usable passkey that could have authorised it. PasskeyRequired refuses such a passkey, but accepts a person's first
// ones at once.
func (s *State) isWaitingBesideOlderPasskey(passkey *Passkey, at Time, isUsable func(*Passkey) bool) bool {
	return passkey.IsWaiting(at) && slices.ContainsFunc(s.Passkeys.List, func(older Passkey) bool {
		return older.Added <= passkey.Added && !older.IsWaiting(passkey.Added) && isUsable(&older)
	})
}

// hasWorkingPass reports whether a code of the pass could finish the sign-in.
func (s *State) hasWorkingPass(signIn *SignIn) bool {
	return len(s.Pass.Left) > 0 && s.Pass.IsOpen(signIn.Begun) && s.Pass.From < signIn.Expires &&
		!s.isSuspendedItself(PassID) && takesPass(signIn)
}

// takesPass reports whether a temporary pass may finish the sign-in. It can't authorise a change or a password reset.
func takesPass(signIn *SignIn) bool {
	return signIn.Purpose != ForChange && signIn.Purpose != ForPasswordReset
}

// HasWayIn reports whether some credential could finish a sign-in, or be the proof of a session that goes on. That
// includes an unused seed, a temporary pass and spent backup codes. A lock doesn't matter, because it ends no session.
func (s *State) HasWayIn(at Time) bool {
	if s.Enrolment.Mode == TwoStep {
		return s.Suspended == 0
	}

	return slices.ContainsFunc(s.listAdditions(), func(added addition) bool {
		switch seed, phone := s.Find(added.id), s.Phone(added.id); {
		case s.AppPassword(added.id) != nil,
			seed != nil && seed.hasExpired(at),
			phone != nil && phone.Verified == 0,
			added.id == PassID && !s.Pass.IsOpen(at):
			return false
		}
		return s.canProve(added.id)
	})
}

// Grant returns the grant of this purpose if it can be redeemed now, otherwise nil. Don't write to the result.
func (s *State) Grant(purpose GrantPurpose, now Time) *Grant {
	if s == nil {
		return nil
	}
	grant := s.Access.findGrant(purpose)
	if grant == nil || max(now, s.Time) >= grant.Expires || !s.isGrantProofValid(grant, max(now, s.Time)) {
		return nil
	}
	return grant
}

// isGrantProofValid reports whether the proof for which a grant was issued still counts. For example, a grant is void
// if the device that asked for it has been removed or suspended since.
func (s *State) isGrantProofValid(grant *Grant, now Time) bool {
	switch {
	case grant.Purpose == GrantRecovery:
		return !s.isSuspended(grant.By) && s.Access.Recovery.ID == grant.By && s.Access.Recovery.Running(now)
	case s.Passkey(grant.By) != nil:
		return !s.isSuspended(grant.By)
	case s.isBarredByAccount(grant.By):
		return false
	}

	if grant.By == BackupCodesID && s.hasCredential(grant.By) {
		return true
	}
	if id, is := strings.CutPrefix(grant.By, phonePrefix); is {
		return s.Phone(id) != nil
	}
	return s.Find(strings.TrimPrefix(grant.By, devicePrefix)) != nil
}
