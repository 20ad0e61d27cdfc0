package account

import "slices"

func (q *EnrolTwoStep) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{subject: q.Phones[0].ID}
	reason := ""
	switch {
	case prev.Enrolment.Mode == TwoStep:
		result.outcome, result.subject = Exists, ""
		return saveAndRemember(next, cmd, result)
	case prev.Enrolment.Mode != Unprotected:
		result.outcome = TwoFactorFirst
		return saveAndRemember(next, cmd, result)
	case q.Imported && !policy.AllowTwoStepImport:
		result.outcome = RefusedByPolicy
		return saveAndRemember(next, cmd, result)
	case !q.Imported:
		if reason = policy.WhyNoTwoFactor(prev, q.Platform, q.SystemVersion); reason == "" {
			result.outcome = TwoFactorFirst
			return saveAndRemember(next, cmd, result)
		}
	}

	if !q.Imported && prev.lacksProofUnderStepUpMinutes(policy, q.SignIn, next.Time) ||
		cmd.Strict && prev.lacksProofToAdd(policy, cmd, q.SignIn) {
		result.outcome = StepUp // otherwise this would be a way to replace the account's factors
		return saveAndRemember(next, cmd, result)
	}

	next.TwoStep = prev.TwoStep.countersOnly()
	next.TwoStep.Wrong = 0 // there was nothing that could be guessed before
	next.TwoStep.Phones = slices.Clone(q.Phones)
	for i := range next.TwoStep.Phones {
		next.TwoStep.Phones[i].Added = next.Time
	}

	result.outcome, result.credential = Done, q.Phones[0].ID
	if q.Imported {
		next.turnOnTwoStep()
		next.TwoStep.Imported = true
	}

	decision := saveAndRemember(next, cmd, result)
	if decision.Entry != nil && reason != "" {
		decision.Entry.Detail = "two factors are not eligible: " + reason
	}
	if q.Imported {
		decision.addNotices(cmd, next.twoStepNotice(NoticeTwoStepOn))
	}
	return decision
}

func (q *EndTwoStep) decide(_ Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	isOn := prev.Enrolment.Mode == TwoStep
	switch {
	case !isOn && len(prev.TwoStep.Phones) == 0:
		return saveAndRemember(next, cmd, verdict{outcome: NotFound})
	case isOn && !prev.StepFresh(cmd.Time):
		return saveAndRemember(next, cmd, verdict{outcome: StepUp})
	}
	next.turnOffTwoStep()
	decision := saveAndRemember(next, cmd, verdict{outcome: Done})
	if isOn {
		decision.addNotices(cmd, next.twoStepNotice(NoticeTwoStepOff))
	}
	return decision
}

// reportTwoStepEnded adds a log entry and a notice which say that a command has turned two-step verification off as a
// side effect. next is the new state.
func (d *Decision) reportTwoStepEnded(cmd *Command, next *State) {
	if d.Entry == nil {
		return
	}
	d.addEntry(opEndTwoStep, "", "")
	entry := d.Also[len(d.Also)-1]
	entry.KeyVersion, entry.MACs, entry.Detail = 0, 0, ""
	d.addNotices(cmd, next.twoStepNotice(NoticeTwoStepOff))
}

func (q *MakeRecoveryKey) decide(_ Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: prev.RecoveryKeyable(cmd.Time), clusterKey: PepperKey, macs: q.MACs}
	switch {
	case result.outcome != Done:
		return saveAndRemember(next, cmd, result)
	case len(q.MAC) == 0:
		return staleDecision
	}
	next.TwoStep.Key, next.TwoStep.KeyAt, next.TwoStep.KeyPepper, next.TwoStep.KeyUsed = q.MAC, next.Time, q.Pepper, 0
	next.liftSuspensions(func(id string) bool { return id == RecoveryKeyID }) // that was another key
	decision := saveAndRemember(next, cmd, result)
	decision.addNotices(cmd, next.twoStepNotice(NoticeRecoveryKeyMade))
	return decision
}

// RecoveryKeyable checks whether a recovery key can be made now. It returns Done, or the outcome that prevents it.
func (s *State) RecoveryKeyable(at Time) Outcome {
	switch {
	case s.Enrolment.Mode != TwoStep:
		return NotFound
	case !s.StepFresh(at):
		return StepUp
	}
	return Done
}
