package account

// decide verifies the device's signature, and allows or denies the sign-in. Sending the same decision again has no
// further effect.
func (q *Decide) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	i, device := prev.signInIndex(q.SignIn), prev.Find(q.Device)
	result := verdict{outcome: NotFound, subject: q.SignIn}
	if i < 0 || device == nil || device.Kind != Device {
		return saveAndRemember(next, cmd, result)
	}

	signIn := &prev.SignIns[i]
	result.key = device
	switch {
	case !device.hasSigned(DecisionMessage(cmd.Tenant, cmd.Account, signIn, q), q.Signature):
		result.outcome = BadSignature
		return saveAndRemember(next, cmd, result)
	case prev.isBarredByAccountOrPolicy(policy, device.ID):
		result.outcome = Suspended
		return saveAndRemember(next, cmd, result)
	case signIn.Own == device.ID, q.Allow && !policy.ShowsCodes(device):
		// a device that may not show codes may still deny
		result.outcome = NotEligible
		return saveAndRemember(next, cmd, result)
	case signIn.End == Denied && !q.Allow && signIn.By == device.ID:
		if signIn.Reason != NoReason || q.Reason == NoReason {
			result.outcome = Done
			return saveAndRemember(next, cmd, result)
		}
		return q.denySignIn(prev, next, cmd, result, i) // the person gives the reason afterwards
	case !signIn.Open(next.Time):
		result.outcome = Ended
		return saveAndRemember(next, cmd, result)
	case !q.Allow:
		return q.denySignIn(prev, next, cmd, result, i)
	case signIn.Code(DeviceChannel(device.ID)) != 0:
		result.outcome = Done
		return saveAndRemember(next, cmd, result)
	}

	if _, ok := next.issueCode(i, DeviceChannel(device.ID)); !ok {
		result.outcome = TooMany
		return saveAndRemember(nextState(prev, cmd), cmd, result)
	}

	result.outcome = Done
	next.markDeviceSeen(device.ID)
	next.Channels.markPromptAnswered(signIn.ID)
	decision := saveAndRemember(next, cmd, result)
	decision.addEntry(opMakeCode, CodeKey, device.ID)
	notice := signInNotice(NoticeAllowed, &next.SignIns[i])
	notice.Credential, notice.Name, notice.Devices = device.ID, device.Name, prev.devicesToNotify(signIn)
	decision.addNotices(cmd, notice)
	return decision
}

// denySignIn ends the sign-in at i of the new state, or adds the reason to an earlier denial by the same device: people say
// Don't Allow first and are asked why afterwards.
func (q *Decide) denySignIn(prev, next *State, cmd *Command, result verdict, i int) Decision {
	device, reason, first := result.key, q.Reason, next.SignIns[i].End != Denied
	var signIn *SignIn
	if first {
		signIn = next.endSignIn(i, Denied, device.ID)
	} else {
		signIn = next.cloneSignIn(i)
	}

	signIn.Reason = reason
	switch {
	case first && reason != ByMistake:
		next.Channels.recordDenial(next.Time)
	case !first && reason == ByMistake:
		next.Channels.forgetDenial(signIn.Ended)
	}

	result.outcome = Done
	next.markDeviceSeen(device.ID)
	decision := saveAndRemember(next, cmd, result)
	if reason != NoReason && decision.Entry != nil {
		decision.Entry.Detail = "reason " + reason.String()
	}

	notice := signInNotice(NoticeDenied, signIn)
	notice.Credential, notice.Name, notice.Devices = device.ID, device.Name, prev.devicesToNotify(signIn)
	if first {
		decision.addNotices(cmd, notice)
	}
	if reason == NotMe { // a notice of its own, so that front-ends needn't search all denials for it
		notice.Kind = NoticeNotMe
		decision.addNotices(cmd, notice)
	}
	return decision
}

// decide lets a device fetch the code of a sign-in that it has allowed. Each fetch is logged, because computing the
// code uses a key.
func (q *Fetch) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	signIn, device := prev.SignIn(q.SignIn), prev.Find(q.Device)
	result := verdict{outcome: NotFound, subject: q.SignIn}
	if signIn == nil || device == nil || device.Kind != Device {
		return saveAndRemember(next, cmd, result)
	}

	result.key = device
	switch {
	case !device.hasSigned(FetchMessage(cmd.Tenant, cmd.Account, signIn, q), q.Signature):
		result.outcome = BadSignature
	case prev.isBarredByAccountOrPolicy(policy, device.ID):
		result.outcome = Suspended
	case !policy.ShowsCodes(device):
		result.outcome = NotEligible
	case !signIn.Open(next.Time):
		result.outcome = Ended
	case signIn.Code(DeviceChannel(device.ID)) == 0:
		result.outcome = NotFound // the device hasn't allowed it
	default:
		result.outcome = Done
		next.markDeviceSeen(device.ID)
		decision := saveAndRemember(next, cmd, result)
		decision.addEntry(opMakeCode, CodeKey, device.ID)
		return decision
	}
	return saveAndRemember(next, cmd, result)
}
