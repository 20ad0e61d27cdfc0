package account

// SignInVerdict says what happens to a user whose password is right.
type SignInVerdict uint8

// The verdicts. All but the first two refuse the user.
const (
	InvalidVerdict SignInVerdict = iota
	PasswordIsEnough
	SecondFactorNeeded
	RefusedAsSuspended
	RefusedUntilEnrolled // the tenant requires a second factor, and the user has never had one
	RefusedWithoutFactor // the user had a second factor, and none works
	RefusedByMark        // the front-end knows of a factor or a suspension that the cluster doesn't
)

// DecideSignIn returns the verdict for a user whose password is right. No other code decides that. isExempt says that
// the enrolment grace period covers the account. s may be nil: a missing account is judged like an empty one.
func (s *State) DecideSignIn(policy Policy, mark Mark, isExempt bool, now Time) SignInVerdict {
	s = s.orEmpty()
	now = max(now, s.Time)
	mark = s.UpdateMark(policy, mark, now)
	isNewcomer := s.IsNewcomer(policy, now)
	mustEnrol := policy.RequiresSecondFactor() && !isExempt

	switch {
	case s.Suspended != 0:
		return RefusedAsSuspended
	case mark.IsSuspended:
		return RefusedByMark
	case isNewcomer && !mark.HadFactor && !mustEnrol:
		return PasswordIsEnough
	case s.HasWayIn(now):
		return SecondFactorNeeded
	case isNewcomer && mark.HadFactor:
		return RefusedByMark
	case isNewcomer:
		return RefusedUntilEnrolled
	}
	return RefusedWithoutFactor
}

// UpdateMark returns the mark that replaces a front-end's old one. It has the stricter of what the two know: a factor
// or a suspension leaves the mark only if this very account has recorded its end since. s may be nil.
func (s *State) UpdateMark(policy Policy, old Mark, now Time) Mark {
	s = s.orEmpty()
	identity := s.markIdentity()
	isSinceMark := func(change Stamp) bool { return old.Account == identity && change.isAfter(old.At) }

	return Mark{
		Account:     identity,
		At:          s.presentStamp(),
		HadFactor:   s.HadFactor(policy, now) || (old.HadFactor && !isSinceMark(s.Standing.TurnedOff)),
		IsSuspended: s.Suspended != 0 || (old.IsSuspended && !isSinceMark(s.Standing.Resumed)),
	}
}

// orEmpty returns s, or an empty state if the name has no account.
func (s *State) orEmpty() *State {
	if s == nil || s.Phantom {
		return &State{}
	}
	return s
}
