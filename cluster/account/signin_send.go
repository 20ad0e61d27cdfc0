package account

func (q *Send) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: NotFound, subject: q.SignIn}
	i := prev.signInIndex(q.SignIn)
	if i < 0 {
		return logOnly(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	phone := prev.phoneOrPhantom(q.Phone)
	if !prev.isPhoneOffered(phone) || prev.Passkeys.Only {
		return saveAndRemember(next, cmd, result)
	}

	switch {
	case !prev.SignIns[i].Open(next.Time):
		result.outcome = Ended
		return saveAndRemember(next, cmd, result)
	case !policy.Gateway, prev.SignIns[i].Purpose == ForPasswordReset && !policy.Reset.ByCode:
		// such a code would be for nothing
		result.outcome = RefusedByPolicy
		return saveAndRemember(next, cmd, result)
	case policy.Level >= levelNoCodesInVain && policy.refusesCodesIn(&prev.SignIns[i]):
		result.outcome = RefusedByPolicy
		return saveAndRemember(next, cmd, result)
	case prev.SignIns[i].Limits.Refused.has(methodPhone):
		result.outcome = RefusedByRule
		return saveAndRemember(next, cmd, result)
	case policy.NoticesFull:
		result.outcome = Full
		return saveAndRemember(next, cmd, result)
	case int(prev.SignIns[i].Sends) >= policy.sendsPerSignIn():
		result.outcome = TooMany
		return saveAndRemember(next, cmd, result)
	}

	if retryAt, ok := next.recordSendIfAllowed(policy, phone.Number); !ok {
		result.outcome, result.retryAt = TooSoon, retryAt
		return saveAndRemember(nextState(prev, cmd), cmd, result)
	}

	number, ok := next.issueCode(i, PhoneChannel(phone.ID))
	if !ok {
		result.outcome = TooMany
		return saveAndRemember(nextState(prev, cmd), cmd, result)
	}

	signIn := &next.SignIns[i]
	signIn.Sends++
	if policy.Level >= levelRemembersCalls {
		signIn.recordCallOrText(phone.ID, q.Voice)
	}
	result.outcome = Done

	decision := saveAndRemember(next, cmd, result)
	decision.addEntry(opMakeCode, CodeKey, phone.ID)
	if !prev.Phantom && prev.Suspended == 0 { // both pretend
		notice := signInNotice(NoticeSend, signIn)
		notice.Device, notice.Place, notice.Service = NewDevice{}, Place{}, ""
		notice.Phone, notice.Number, notice.Voice, notice.N = phone.ID, phone.Number, q.Voice, number
		decision.addNotices(cmd, notice)
	}
	return decision
}
