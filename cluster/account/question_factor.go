package account

import "slices"

// A factor is a credential that proves who owns the account. It stays one while it is suspended, or while the policy
// refuses it: question_working.go asks about that. Browsers, app passwords and the temporary pass are never factors.

// isFactor reports whether the credential with this id is a factor. It is false for the phones and the recovery key of
// two-step verification, which count only together: see hasFactor.
func (s *State) isFactor(id string) bool {
	switch seed, phone := s.Find(id), s.Phone(id); {
	case seed != nil:
		return seed.isFactor()
	case phone != nil:
		return phone.isFactor()
	case id == BackupCodesID:
		return s.BackupCodes.isFactor()
	}
	return s.Passkey(id) != nil
}

// isFactor is false for a seed that was shown, until one of its codes is right.
func (c *Credential) isFactor() bool { return !c.Unused }

// isFactor is false for a phone until the code that was sent to it is right.
func (p *Phone) isFactor() bool { return p.Verified != 0 }

// isFactor is false for backup codes that are all used.
func (b *BackupCodes) isFactor() bool { return len(b.Left) > 0 }

// hasFactor reports whether the account has something that can prove who owns it.
func (s *State) hasFactor() bool { return s.hasFactorBesidesTwoStep() || s.Enrolment.Mode == TwoStep }

// hasFactorBesidesTwoStep is hasFactor, but doesn't count two-step verification.
func (s *State) hasFactorBesidesTwoStep() bool {
	hasSeed := slices.ContainsFunc(s.Credentials, func(seed Credential) bool { return seed.isFactor() })
	return hasSeed || s.VerifiedPhones() > 0 || s.BackupCodes.isFactor() || len(s.Passkeys.List) > 0
}

// findFactorSince returns when a credential became a factor, or 0 if it never did. Unlike isFactor, it counts backup
// codes that are all used.
func (s *State) findFactorSince(id string) Time {
	seed, phone, passkey := s.Find(id), s.Phone(id), s.Passkey(id)
	switch {
	case seed != nil && seed.isFactor():
		return max(seed.Added, seed.Confirmed)
	case phone != nil:
		return phone.Verified
	case passkey != nil:
		return passkey.Added
	case id == BackupCodesID:
		return s.BackupCodes.Added
	}
	return 0
}

// hasOnlyUntriedFactor reports that the account's one factor is a new passkey or device that has proved nothing yet.
func (s *State) hasOnlyUntriedFactor(at Time) bool {
	rest := *s
	isUntried := func(added, lastUsed Time) bool { return lastUsed == 0 && at-added < enrolmentPeriod }
	switch keys, seeds := s.Passkeys.List, s.Credentials; {
	case len(keys) == 1 && isUntried(keys[0].Added, keys[0].LastUsed):
		rest.Passkeys.List = nil
	case len(seeds) == 1 && seeds[0].Kind == Device && isUntried(seeds[0].Added, seeds[0].LastUsed):
		rest.Credentials = nil
	default:
		return false
	}
	return !rest.hasFactor()
}

// enrolmentPeriod is how long, in milliseconds, the first use of an account's only passkey or device still counts as a
// part of enrolling it.
const enrolmentPeriod Time = 60 * 60 * 1000

// canBeDependant reports whether a credential is of a kind that is revoked with the factor that authorised it: a
// trusted browser, an unused seed or an unconfirmed phone.
func (s *State) canBeDependant(id string) bool {
	seed, phone := s.Find(id), s.Phone(id)
	return s.Browser(id) != nil || seed != nil && seed.Unused || phone != nil && phone.Verified == 0
}

// FactorKinds says which kinds of factor an account has.
type FactorKinds struct {
	Passkey, Device, Authenticator, Phone, BackupCodes bool
}

// FactorKinds returns the kinds of factor that the account has. It includes suspended factors, as Summary.Factor does.
// On a keys-only account, only passkeys prove anything.
func (s *State) FactorKinds() FactorKinds {
	has := FactorKinds{Passkey: len(s.Passkeys.List) > 0}
	if s.Passkeys.Only {
		return has
	}
	for i := range s.Credentials {
		if credential := &s.Credentials[i]; credential.isFactor() {
			has.Device = has.Device || credential.Kind == Device
			has.Authenticator = has.Authenticator || credential.Kind == Authenticator
		}
	}
	has.Phone = s.VerifiedPhones() > 0 || s.Enrolment.Mode == TwoStep
	has.BackupCodes = s.BackupCodes.isFactor()
	return has
}

// Summary is the status of one account, as a list of accounts shows it.
type Summary struct {
	Factor    bool // something can prove who owns it
	Locked    bool
	Suspended bool
	Used      Time // when a credential was last right; 0: never
}

// Summary describes the account at a time.
func (s *State) Summary(at Time) Summary {
	summary := Summary{
		Factor: s.hasFactor(), Suspended: s.Suspended != 0,
		Used: max(s.TwoStep.Proved, s.BackupCodes.LastUsed, s.Pass.LastUsed),
	}
	_, summary.Locked = s.LockedAt(at)
	for i := range s.Credentials {
		summary.Used = max(summary.Used, s.Credentials[i].LastUsed)
	}

	for i := range s.Passkeys.List {
		summary.Used = max(summary.Used, s.Passkeys.List[i].LastUsed)
	}

	for i := range s.Browsers.List {
		summary.Used = max(summary.Used, s.Browsers.List[i].LastUsed)
	}

	for i := range s.AppPasswords.List {
		summary.Used = max(summary.Used, s.AppPasswords.List[i].LastUsed)
	}

	for i := range s.Phones {
		summary.Used = max(summary.Used, s.Phones[i].LastUsed)
	}

	for i := range s.SignIns { // below feature level 7, the only trace of a code that was sent to a phone
		if signIn := &s.SignIns[i]; signIn.End == Verified {
			summary.Used = max(summary.Used, signIn.Ended)
		}
	}
	return summary
}
