package account

import "slices"

func (q *AddPhone) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{subject: q.Phone.ID}
	unproved := prev.lacksProofUnderStepUpMinutes(policy, q.SignIn, next.Time) ||
		q.Guarded && prev.lacksProofToAdd(policy, cmd, q.SignIn)
	// before the numbers are compared: else the outcome tells whether a guessed number is right
	if unproved && cmd.Strict {
		result.outcome = StepUp
		return saveAndRemember(next, cmd, result)
	}

	for i := range prev.Phones {
		if prev.Phones[i].Number == q.Phone.Number {
			result.outcome, result.subject, result.credential = Exists, prev.Phones[i].ID, prev.Phones[i].ID
			if cmd.Strict && prev.Phones[i].Verified == 0 {
				next.Phones = slices.Clone(prev.Phones)
				next.Phones[i].Added = next.Time
			}
			return saveAndRemember(next, cmd, result)
		}
	}

	switch {
	case prev.phoneIndex(q.Phone.ID) >= 0:
		result.outcome = Conflict
	case unproved:
		result.outcome = StepUp
	case len(prev.Phones) >= MaxPhones:
		result.outcome = TooMany
	default:
		phone := Phone{ID: q.Phone.ID, Number: q.Phone.Number, Label: q.Phone.Label, Added: next.Time}
		next.Phones = append(slices.Clip(prev.Phones), phone)
		result.outcome, result.credential = Done, phone.ID
	}
	return saveAndRemember(next, cmd, result)
}

func (q *EditPhone) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: NotFound, subject: q.Phone}
	i := prev.phoneIndex(q.Phone)
	if i < 0 {
		return saveAndRemember(next, cmd, result)
	}

	phone := prev.Phones[i]
	switch {
	case prev.lacksProofUnderStepUpMinutes(policy, q.SignIn, next.Time) &&
		!prev.hasPasskeyApproval(policy, cmd, q.SignIn),
		(q.Guarded || prev.Passkeys.Only) && prev.lacksProofToAdd(policy, cmd, q.SignIn):
		result.outcome = StepUp
		return saveAndRemember(next, cmd, result)
	case q.Remove && phone.isFactor() && prev.VerifiedPhones() == 1 &&
		!prev.canRemoveLastPhone(policy, cmd, q.SignIn):
		result.outcome = LastPhone
		return saveAndRemember(next, cmd, result)
	}

	next.Phones = slices.Delete(slices.Clone(prev.Phones), i, i+1)
	result.outcome, result.credential = Done, phone.ID
	if !q.Remove {
		phone.Label = q.Label
		next.Phones = slices.Insert(next.Phones, min(int(q.Position), len(next.Phones)), phone)
		return saveAndRemember(next, cmd, result)
	}

	if len(next.Phones) == 0 {
		next.Phones = nil
	}
	next.revokeChannelCodes(PhoneChannel(phone.ID))

	decision := saveAndRemember(next, cmd, result)
	if phone.isFactor() {
		decision.addNotices(cmd, prev.listPhoneRemovedNotices(policy, &phone, next.Time)...)
	}
	return decision
}

// canRemoveLastPhone reports whether the only verified phone may go: protection is off, and another factor stays. That
// needs the owner's proof under every policy, because the phone gets the warnings of a removal or a recovery.
func (s *State) canRemoveLastPhone(policy Policy, cmd *Command, signInID string) bool {
	rest := *s
	rest.Phones = nil
	if policy.Level < levelLastPhoneIsRemovable || s.Enrolment.Mode == TwoFactor || !rest.hasFactor() {
		return false
	}

	return s.hasFreshProof(signInID, policy.maxProofAge(), committedTime(s, cmd)) ||
		s.hasPasskeyApproval(policy, cmd, signInID)
}
