package account

import "slices"

// updateStanding records a first factor, the end of two-factor, and the end of a suspension. d.Next must be set.
func (d *Decision) updateStanding(prev *State, cmd *Command) {
	next, isDone := d.Next, d.Result.Outcome == Done
	isTwoStepEnded := cmd.EndTwoStep != nil && prev.hasFactor() && !next.hasFactor()

	switch {
	case isDone && cmd.TurnOff != nil:
		next.forgetFactors()
		next.Management.HadFactor = false
	case isDone && isTwoStepEnded:
		next.forgetFactors()
		next.endFinishedProofs("") // otherwise, permits from before the first factor would count again
		next.Removable = 0         // otherwise, remembersFactor would count a device that was lost before
	case prev.hasFactorOrRemovalWait(next.Time) || prev.remembersFactor() || next.hasFactor():
		next.Standing.HadFactor = true
	}

	// A request to resume counts even if nothing is suspended: a restore may have lost a suspension that a mark still has.
	isResumed := prev.Suspended != 0 || (isDone && cmd.resumesAccount())
	if isResumed && next.Suspended == 0 {
		next.Standing.Resumed = next.nextStamp()
	}
}

// forgetFactors records that two-factor was turned off on purpose. s is the new state.
func (s *State) forgetFactors() {
	s.Standing.HadFactor, s.Standing.TurnedOff = false, s.nextStamp()
}

// markSparedSignIns marks the finished sign-ins that stay although the command has ended their proofs, such as the
// step-up of a password change. Otherwise, repeating their code would give a permit that counts again. d.Next must be set.
func (d *Decision) markSparedSignIns(prev *State) {
	for i, signIn := range d.Next.SignIns {
		former := prev.SignIn(signIn.ID)
		wasFinished := former != nil && former.End == Verified
		if wasFinished && d.Next.NewPermit(signIn.Prover(), 0) != prev.NewPermit(signIn.Prover(), 0) {
			d.Next.cloneSignIn(i).IsSpared = true
		}
	}
}

// recordConfirmation records the first code of a new authenticator or phone as a finished sign-in for a change, so that
// it gives a permit and is a step-up. The sign-in has the credential's id. d.Next must be set.
func (d *Decision) recordConfirmation(policy Policy, prev *State, cmd *Command) {
	next, id := d.Next, cmd.findConfirmedCredential()
	if id == "" || d.Result.Outcome != Accepted || next.SignIn(id) != nil {
		return
	}

	if displaced, _ := next.makeRoomForSignIn(policy, ForChange); displaced != nil {
		cancelled := signInNotice(NoticeCancelled, displaced)
		cancelled.Devices = prev.devicesToNotify(displaced)
		d.addNotices(cmd, cancelled)
	}

	signIn := SignIn{
		ID: id, Nonce: make([]byte, NonceSize), Purpose: ForChange, Begun: next.Time, Ended: next.Time,
		Expires: next.Time + policy.signInLifetime(), End: Verified, By: id, Quiet: true,
		Enrols: !prev.hasFactor(), Invited: id == prev.Invitation.Credential,
	}
	if cmd.VerifyPhone != nil {
		signIn.By = PhoneChannel(id)
	}
	next.SignIns = append(slices.Clip(next.SignIns), signIn)
}

// recordFirstClick has the sign-in that the command has finished remember that request. d.Next must be set.
func (d *Decision) recordFirstClick(cmd *Command) {
	i := d.Next.signInIndex(cmd.findSignInOfProof())
	if i < 0 || d.Result.Outcome != Accepted || len(cmd.ProofMAC) == 0 {
		return
	}
	d.Next.cloneSignIn(i).FirstClick = FirstClick{ProofMAC: cmd.ProofMAC, Request: cmd.Request, Permit: cmd.Permit.digest()}
}
