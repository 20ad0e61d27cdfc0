package account

import "bytes"

// A double click sends one proof twice, with two request ids. The browser shows the second answer, so it must be the
// first one again. Command.ProofMAC ties the two to one browser session, so a code still lets only that one in.

// findJustFinishedSignIn returns the sign-in that the command has a proof for, if it awaits a second click. Otherwise it
// returns nil. s may be nil.
func (s *State) findJustFinishedSignIn(policy Policy, cmd *Command) *SignIn {
	if policy.Level < LevelPermits || len(cmd.ProofMAC) == 0 {
		return nil
	}

	signIn := s.SignIn(cmd.findSignInOfProof())
	_, isLocked := s.LockedAt(cmd.Time)
	if signIn == nil || isLocked || !signIn.awaitsSecondClick(committedTime(s, cmd)) {
		return nil
	}
	return signIn
}

// decideSecondClick gives the same proof the first click's answer. Any other proof was a guess at the first one: it
// counts as a failure, and no further click is answered.
func (s *State) decideSecondClick(cmd *Command, signIn *SignIn) Decision {
	first := s.findRequest(signIn.FirstClick.Request, cmd.Time)
	if first != nil && bytes.Equal(cmd.ProofMAC, signIn.FirstClick.ProofMAC) {
		return repeatAnswer(first)
	}

	next := nextState(s, cmd)
	next.cloneSignIn(s.signInIndex(signIn.ID)).FirstClick = FirstClick{}
	next.chargeFailure(s.attemptCost(""), next.Time)
	return saveAndRemember(next, cmd, verdict{outcome: Ended, subject: signIn.ID, macs: cmd.macCount()})
}
