package account

// IsPermitValid reports whether a genuine permit still lets its user in. It ends with whatever ends its credential's
// proofs. One from the password alone also ends as soon as the password isn't enough. s may be nil.
func (s *State) IsPermitValid(policy Policy, permit Permit, now Time) bool {
	s = s.orEmpty()
	now = max(now, s.Time)
	if permit.Issued == 0 || permit.EndsOfAll != s.EndedProofs.All {
		return false
	}

	if permit.IsPasswordOnly() {
		verdict := s.DecideSignIn(policy, Mark{}, s.IsWaived(policy, now), now)
		return verdict == PasswordIsEnough || s.hasJustConfirmedWith(permit, now)
	}
	return s.canProve(permit.Credential) && permit.EndsOfCredential == s.EndedProofs.countOf(permit.Credential) &&
		!s.hasCredentialRunOut(policy, permit.Credential, now)
}

// hasJustConfirmedWith reports whether this permit's own session has confirmed the first factor a moment ago. The
// second click of a double click still has that permit.
func (s *State) hasJustConfirmedWith(permit Permit, now Time) bool {
	for i := range s.SignIns {
		if signIn := &s.SignIns[i]; signIn.awaitsSecondClick(now) && signIn.FirstClick.Permit == permit.digest() {
			return true
		}
	}
	return false
}

// NewPermit returns a permit for a proof that a credential gives now, or for the password alone if credential is empty.
// The caller has decided that the user may enter. s may be nil.
func (s *State) NewPermit(credential string, now Time) Permit {
	ended := s.orEmpty().EndedProofs
	return Permit{Issued: now, Credential: credential, EndsOfAll: ended.All, EndsOfCredential: ended.countOf(credential)}
}

// FindPermitOfSignIn returns the permit that a finished sign-in gives to the client that sent its proof. ok is false if
// the sign-in lets nobody in. s may be nil.
func (s *State) FindPermitOfSignIn(policy Policy, id string, now Time) (permit Permit, ok bool) {
	signIn := s.SignIn(id)
	if signIn == nil || !signIn.canLetIn() || s.Person.Renamed {
		return permit, false
	}

	// Weaker proofs finish a sign-in for a change even then, so that the user can add a passkey.
	if policy.PasskeyRequired && signIn.Purpose == ForChange {
		passkey := s.Passkey(signIn.By)
		if passkey == nil || passkey.IsWaiting(now) {
			return permit, false
		}
	}

	permit = s.NewPermit(signIn.Prover(), signIn.Ended)
	permit.SignIn = id
	return permit, s.IsPermitValid(policy, permit, now)
}

// canLetIn reports whether the sign-in is finished, and of a kind that gives a permit. One with a session's key has
// its sessions instead.
func (x *SignIn) canLetIn() bool {
	isForOneChange := x.Challenge != nil && x.Challenge.Action != ""
	hasOtherPurpose := x.Purpose == ForLegacy || x.Purpose == ForPasswordReset || isForOneChange
	isOnlyAStepUp := x.HasOutlivedFactor || x.IsSpared
	return x.End == Verified && !x.IsFinishedElsewhere && !isOnlyAStepUp && x.Session == nil && !hasOtherPurpose
}

// NextPermit returns the permit that replaces the command's own after the command was done, so that its user stays
// signed in. It allows for exactly what the command ends, so it is valid only if nothing else has ended the old one.
// ok is false if the command needs no next permit.
func (c *Command) NextPermit() (next Permit, ok bool) {
	if c.Permit == nil {
		return next, false
	}

	next = *c.Permit
	switch {
	case c.ChangePassword != nil:
		next.EndsOfAll++
	case c.MakeBackupCodes != nil && next.Credential == BackupCodesID:
		next.EndsOfCredential++
	case c.TurnOff != nil:
		next = Permit{Issued: next.Issued, EndsOfAll: next.EndsOfAll + 1}
	default:
		return next, false
	}
	return next, true
}

// isRefusedForPermit reports whether the command's permit has ended, or is too old to add a first factor. Otherwise,
// whoever steals an old session of an account without a factor could take the account.
func (s *State) isRefusedForPermit(policy Policy, cmd *Command) bool {
	if policy.Level < LevelPermits || cmd.Permit == nil || !cmd.needsValidPermit() {
		return false
	}

	permit, now := *cmd.Permit, committedTime(s, cmd)
	age := now - permit.Issued
	isFresh := age < FirstFactorWithin && age >= -MaxLag
	addsFirst := cmd.addsWayIn() && (permit.IsPasswordOnly() || !s.orEmpty().hasFactor())
	isEnrolment := cmd.addsFactorWithoutInvitation() && s.canEnrolWith(policy, permit, now)
	isValid := isEnrolment || s.IsPermitValid(policy, permit, now)
	return !isValid || (addsFirst && !isFresh)
}

// canEnrolWith reports whether a permit from the password alone still belongs to a newcomer. It then adds their first
// factor even if it doesn't let them in, because the tenant requires one. s may be nil.
func (s *State) canEnrolWith(policy Policy, permit Permit, now Time) bool {
	s = s.orEmpty()
	isCurrent := permit.Issued != 0 && permit.EndsOfAll == s.EndedProofs.All
	return permit.IsPasswordOnly() && isCurrent && s.IsNewcomer(policy, now)
}
