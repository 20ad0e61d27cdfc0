package account

import "slices"

// levelEachUseCounts is the feature level from which each use of a device, a phone or the recovery key updates its time
// of last use.
const levelEachUseCounts = 7

// levelDenialIsNoUse is the feature level from which denying a sign-in leaves the device's time of last use alone.
// Otherwise, an attacker's attempts would make an unused account look active.
const levelDenialIsNoUse = 8

// recordUse updates the time of last use of the device, phone or recovery key that a command has accepted. That is done
// here because many kinds of command accept these three. Each other kind of credential is accepted in only one place,
// which records the use itself. d.Next must be set.
func (d *Decision) recordUse(policy Policy, prev *State, cmd *Command) {
	if cmd.Decide != nil && !cmd.Decide.Allow && policy.Level >= levelDenialIsNoUse {
		return
	}

	next, id := d.Next, d.findUsedCredential(prev, cmd)
	if id == RecoveryKeyID {
		next.TwoStep.KeyUsed = next.Time
	}
	if i := next.credentialIndex(id); i >= 0 && next.Credentials[i].LastUsed != next.Time {
		next.cloneCredentials()
		next.Credentials[i].LastUsed = next.Time
	}
	if i := next.phoneIndex(id); i >= 0 {
		next.Phones = slices.Clone(next.Phones)
		next.Phones[i].LastUsed = next.Time
	}
	if i := slices.IndexFunc(next.TwoStep.Phones, func(p StepPhone) bool { return p.ID == id }); i >= 0 {
		next.TwoStep.Phones = slices.Clone(next.TwoStep.Phones)
		next.TwoStep.Phones[i].LastUsed = next.Time
	}
}

// findUsedCredential returns the id of the credential whose code or signature the command has taken, or "".
func (d *Decision) findUsedCredential(prev *State, cmd *Command) string {
	switch outcome := d.Result.Outcome; {
	case outcome == Accepted && cmd.RecoveryAct != nil:
		return prev.Access.Recovery.Phone
	case outcome == Accepted && cmd.VerifyTwoStep != nil && cmd.VerifyTwoStep.Recovery:
		return RecoveryKeyID
	case outcome == Accepted:
		return credentialOfChannel(d.findProver(cmd))
	case outcome != Done || d.Entry == nil:
		return ""
	case cmd.Decide != nil && cmd.Decide.Allow && prev.hasOnlyUntriedFactor(d.Next.Time):
		return "" // the code that follows must still count as the enrolment's first proof
	case cmd.Decide != nil, cmd.ResetPassword != nil, cmd.RecoveryAct != nil:
		return d.Entry.Key // the device that has signed, if one has
	}
	return ""
}
