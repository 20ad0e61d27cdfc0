package account

import (
	"crypto/sha256"
	"encoding/base64"

	"strongroom.internal/hsm/message"
)

// An account remembers in Standing.HadFactor that it had a factor, so its password isn't enough again. It stays closed
// to a new first factor during the wait after it lost its last one. A managed account stays closed for longer, by
// Management.HadFactor.

// HadFactor reports whether the account has a factor, or had one and didn't turn two-factor off.
func (s *State) HadFactor(policy Policy, at Time) bool {
	return s.isClosedToEnrolment(policy, at) || (policy.Level >= LevelPermits && s.remembersFactor())
}

// remembersFactor reports whether the account has recorded that it had a factor. An account from before LevelPermits
// shows that only if it has lost its last factor without a proof, and still lists it.
func (s *State) remembersFactor() bool {
	listsFormerFactor := len(s.Enrolment.Lost) > 0 || s.BackupCodes.Added != 0
	return s.Standing.HadFactor || (s.Removable != 0 && listsFormerFactor)
}

// isClosedToEnrolment reports whether adding a factor needs a proof. It ignores OpenEnrolment. Otherwise, each account
// that was reset or emptied would look like a newcomer's during an import.
func (s *State) isClosedToEnrolment(policy Policy, at Time) bool {
	policy.OpenEnrolment = false
	return !s.Invitable(policy, at)
}

// Invitable reports whether a client with the role enroller may invite the owner to enrol, without the approval of
// officers. The account must have no factor, and must be allowed to add its first one without a proof. It is the
// opposite of isClosedToEnrolment, except that OpenEnrolment opens every account without a factor.
func (s *State) Invitable(policy Policy, at Time) bool {
	return !s.hasFactor() && !s.lacksProofToAdd(policy, &Command{Time: at, Strict: true}, "")
}

// hasFactorOrRemovalWait reports whether the account has a factor, or has lost its last one so recently that it is
// still closed. Unlike isClosedToEnrolment, it ignores what a managed account remembers.
func (s *State) hasFactorOrRemovalWait(at Time) bool { return s.hasFactor() || at < s.Removable }

// needsOfficerReset reports whether an employer-owned account has lost all its factors, so that only a reset that
// officers approve may give it a new one. Without this rule, anyone with a front-end's key could enrol a new first
// factor.
func (s *State) needsOfficerReset(policy Policy, at Time) bool {
	return s.ManagedAt(policy, at) && s.Management.HadFactor && !s.hasFactor()
}

// IsNewcomer reports whether nothing in the account speaks against a sign-in with the password alone. An account that
// officers have reset, or whose name has passed to another user, is no newcomer's even if it never had a factor.
func (s *State) IsNewcomer(policy Policy, at Time) bool {
	wasReset := s.IsAwaitingOwner(policy) || (policy.Managed && s.Management.WasReset)
	return s.Suspended == 0 && !s.HadFactor(policy, at) && !wasReset && !s.Person.Renamed
}

// WaiverID returns the account's id in the policy's list of those that need no second factor yet, or "" if it can't be
// on that list. The id changes when the account is created again, when it passes to another person, and with a restore,
// which may have forgotten a first factor.
func (s *State) WaiverID(policy Policy, at Time) string {
	if s == nil || s.Person.ID == "" || s.Management.HadFactor || s.Management.WasReset || !s.ManagedAt(policy, at) ||
		!s.Invitable(policy, at) {
		return ""
	}
	sum := sha256.Sum256(message.New("strongroom/waiver-id/v1", string(s.Salt), s.Person.ID, message.Uint32(s.Epoch)))
	return base64.RawStdEncoding.EncodeToString(sum[:])[:waiverIDLength]
}

// IsWaived reports whether the account signs in to Policy.EnrolApplications without a second factor.
func (s *State) IsWaived(policy Policy, at Time) bool {
	return s != nil && max(at, s.Time) < Time(policy.EnrolUntil) && s.Suspended == 0 && !policy.PasskeyRequired &&
		policy.EnrolAccounts.Has(s.WaiverID(policy, at))
}

// IsAwaitingOwner reports whether officers have reset the account, and its owner has neither redeemed an invitation nor
// proved a factor since.
func (s *State) IsAwaitingOwner(policy Policy) bool {
	return policy.Managed && s.Management.AwaitsOwner
}

// ManagedAt reports whether the rules of managed tenants, whose accounts an employer owns, apply to the account at this
// time.
func (s *State) ManagedAt(policy Policy, at Time) bool {
	return policy.Managed && s.Management.From != 0 && max(at, s.Time) >= s.Management.From
}
