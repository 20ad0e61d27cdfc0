package account

import "bytes"

func (q *Protect) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: prev.Protectable(policy, q, cmd), subject: q.Own}
	if result.outcome != Done {
		return saveAndRemember(next, cmd, result)
	}

	change := turnOnProtection(policy, next, cmd, q)
	switch change.outcome {
	case Stale:
		return staleDecision
	case Done:
	default:
		result.outcome = change.outcome
		return saveAndRemember(nextState(prev, cmd), cmd, result)
	}

	result.credential, result.subject = change.device, change.device
	decision := saveAndRemember(change.next, cmd, result)
	if decision.Entry != nil {
		decision.Entry.Detail = change.logDetail()
	}
	change.addEntriesAndNotices(&decision, cmd)
	return decision
}

// Protectable checks whether two-factor protection can be turned on now. It returns Done, or the outcome that prevents
// it.
func (s *State) Protectable(policy Policy, protect *Protect, cmd *Command) Outcome {
	now := committedTime(s, cmd)
	own := s.Find(protect.Own)
	platform, version := protect.Platform, protect.SystemVersion
	if own != nil {
		platform, version = own.Platform, own.SystemVersion
	}

	switch {
	case s.Enrolment.Mode == TwoFactor:
		return Exists
	case s.Enrolment.Mode == TwoStep && !protect.Move:
		return TwoStepOn
	case s.Enrolment.Mode != TwoStep && protect.Move:
		return NotFound
	case policy.excludesClass(s.Enrolment.Class):
		return Ineligible
	case !protect.Register && (own == nil || own.Kind != Device):
		return NotFound
	case !policy.Eligible(platform, version):
		return NotEligible
	case s.VerifiedPhones() == 0:
		return NoPhone
	case protect.Move && !s.StepFresh(now):
		return StepUp
	case s.lacksProofUnderStepUpMinutes(policy, protect.SignIn, now) &&
		!s.hasPhoneAsProof(policy, cmd, now-Time(policy.StepUpMinutes)*60*1000):
		return StepUp
	case protect.Guarded && protect.Register && s.lacksProofToAdd(policy, cmd, protect.SignIn):
		return StepUp // otherwise this would be a way to add a second device
	case protect.Register && !s.hasRoomForCredential(policy, deviceCost):
		return TooMany
	case policy.NoticesFull:
		return Full // the owner would not get the link that turns it off
	}
	return Done
}

// protectionChange is the result of turning protection on in a new state.
type protectionChange struct {
	outcome    Outcome // Done, Stale, or why the new device can't be enrolled
	next       *State
	request    *Protect
	device     string   // the device on which it was turned on
	enrolled   Decision // enrolment of the new device; the zero value if there is none
	keepsPrior bool
}

// turnOnProtection turns protection on in the new state. Protectable must have been Done.
func turnOnProtection(policy Policy, next *State, cmd *Command, protect *Protect) protectionChange {
	change := protectionChange{outcome: Done, next: next, request: protect, device: protect.Own}
	if protect.Register {
		if protect.Device == nil {
			return protectionChange{outcome: Stale} // the node didn't know yet that nothing prevents it
		}
		refused := next.Refused
		change.enrolled = dispatch(policy, next, cmd.enrolCommandFor(protect.Device))
		if change.outcome = change.enrolled.Result.Outcome; change.outcome != Done {
			return change
		}
		change.next, change.device = change.enrolled.Next, protect.Device.ID
		change.next.Refused = refused // they go into the command's first entry
		change.enrolled.Entry.Coalesced = 0
		change.enrolled.Entry.MACs -= refused.MACs
		change.next.setPresence(change.device, SignedIn)
	}

	change.next.turnOffTwoStep() // also drops a phone that was pending
	enrolment := &change.next.Enrolment
	enrolment.Mode, enrolment.Since = TwoFactor, next.Time
	if !enrolment.Born && !policy.NoWayBack {
		enrolment.Link, enrolment.Until = protect.Link, next.Time+WayBack
	}
	enrolment.PriorDay = 0
	if change.keepsPrior = len(enrolment.Link) > 0 && len(protect.Prior) > 0; change.keepsPrior {
		enrolment.PriorDay = protect.PriorDay
	}
	return change
}

func (on *protectionChange) logDetail() string {
	if on.request.Checked {
		return "the front-end asked its own questions"
	}
	return ""
}

func (on *protectionChange) addEntriesAndNotices(decision *Decision, cmd *Command) {
	decision.Keeps = on.keepsPrior
	decision.Also = append(decision.Also, on.enrolled.Entries()...)
	if on.request.Move {
		decision.reportTwoStepEnded(cmd, on.next)
	}
	if len(on.next.Enrolment.Link) > 0 {
		decision.addEntry(opMakeLink, PepperKey, on.device)
		decision.Also[len(decision.Also)-1].Detail = ""
	}
	decision.Notices = append(decision.Notices, on.enrolled.Notices...)
	decision.addNotices(cmd, Notice{
		Kind: NoticeProtectionOn, Credential: on.device, Devices: on.next.devicesToNotify(&SignIn{}), Link: on.next.Enrolment.Link,
		Expires: on.next.Enrolment.Until,
	})
}

// completePendingProtection turns two-factor protection on when an account's first phone is verified, if the account
// was created with protection pending. next is the new state.
func (d *Decision) completePendingProtection(cmd *Command, next *State) {
	if next.Enrolment.Mode != Pending || d.Entry == nil {
		return
	}
	next.Enrolment.Mode, next.Enrolment.Since = TwoFactor, next.Time
	d.addEntry(opProtect, "", "")
	entry := d.Also[len(d.Also)-1]
	entry.KeyVersion, entry.MACs, entry.Outcome = 0, 0, Done.String()
	d.addNotices(cmd, Notice{Kind: NoticeProtectionOn, Devices: next.devicesToNotify(&SignIn{})})
}

func (q *Unprotect) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{macs: q.MACs}
	if q.MACs > 0 {
		result.clusterKey = PepperKey
	}

	switch {
	case prev.Enrolment.Mode == Unprotected, prev.Enrolment.Mode == TwoStep:
		result.outcome = Wrong // there is no link
	case prev.WayBackUntil(policy, cmd.Time) == 0:
		result.outcome = Permanent // the same answer for right and wrong tokens
	case !bytes.Equal(q.Link, prev.Enrolment.Link):
		return staleDecision
	case !q.Matched:
		result.outcome = Wrong
	default:
		result.outcome = Done
		next.Enrolment.Mode, next.Enrolment.Since, next.Enrolment.Link, next.Enrolment.Until = Unprotected, 0, nil, 0
		decision := saveAndRemember(next, cmd, result)
		if next.Enrolment.PriorDay != 0 {
			decision.addEntry(opOpenPrior, PriorKey, "")
		}
		decision.addNotices(cmd, Notice{Kind: NoticeProtectionOff, Devices: next.devicesToNotify(&SignIn{})})
		return decision
	}
	return saveAndRemember(next, cmd, result)
}
