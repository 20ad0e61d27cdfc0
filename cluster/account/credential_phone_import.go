package account

import "slices"

func (q *ImportPhones) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	if policy.Level < LevelPhoneImports || !policy.AllowTwoStepImport {
		return saveAndRemember(next, cmd, verdict{outcome: RefusedByPolicy})
	}
	if len(q.Phones) == 0 {
		return convertStepPhones(prev, next, cmd)
	}

	result := verdict{subject: q.Phones[0].ID}
	hasID := func(phone Phone) bool { return prev.phoneIndex(phone.ID) >= 0 }
	switch {
	case prev.Enrolment.Mode != Unprotected, slices.ContainsFunc(q.Phones, hasID):
		result.outcome = Conflict
		return saveAndRemember(next, cmd, result)
	case prev.lacksProofUnderStepUpMinutes(policy, q.SignIn, next.Time), prev.lacksProofToAdd(policy, cmd, q.SignIn):
		result.outcome = StepUp
		return saveAndRemember(next, cmd, result)
	}

	imported := slices.Clone(q.Phones)
	for i := range imported {
		imported[i].Added, imported[i].Verified = next.Time, next.Time
	}
	phones, added := joinPhones(prev.Phones, imported)
	switch {
	case len(phones) > MaxPhones:
		result.outcome = TooMany
		return saveAndRemember(next, cmd, result)
	case len(added) == 0:
		result.outcome = Exists
		return saveAndRemember(next, cmd, result)
	}

	next.Phones = phones
	result.outcome, result.subject, result.credential = Done, added[0].ID, added[0].ID
	decision := saveAndRemember(next, cmd, result)
	for _, phone := range added {
		decision.addNotices(cmd, Notice{
			Kind: NoticePhoneAdded, Phone: phone.ID, Masked: phone.Masked(), Devices: prev.devicesToNotify(&SignIn{}),
		})
	}
	return decision
}

// convertStepPhones needs no proof of the owner, because codes go to the same numbers as before. Each phone keeps its
// id, and so its suspension.
func convertStepPhones(prev, next *State, cmd *Command) Decision {
	if !prev.TwoStep.Imported {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound})
	}

	var converted []Phone
	for _, p := range prev.TwoStep.Phones {
		converted = append(converted, Phone{
			ID: p.ID, Number: p.Number, Label: p.Label, Added: p.Added, Verified: p.Verified, LastUsed: p.LastUsed,
		})
	}
	phones, _ := joinPhones(converted, prev.Phones)
	if len(phones) > MaxPhones {
		return saveAndRemember(next, cmd, verdict{outcome: TooMany})
	}

	next.Phones = phones
	next.turnOffTwoStep()
	decision := saveAndRemember(next, cmd, verdict{outcome: Done})
	decision.addNotices(cmd, next.twoStepNotice(NoticeTwoStepOff))
	return decision
}

// joinPhones returns a list of phones, followed by those of more whose numbers it lacks. A pending phone of the list
// gives way to a verified one with its number.
func joinPhones(list, more []Phone) (all, added []Phone) {
	all = slices.Clone(list)
	for _, phone := range more {
		hasNumber := func(other Phone) bool { return other.Number == phone.Number }
		all = slices.DeleteFunc(all, func(other Phone) bool { return hasNumber(other) && !other.isFactor() })
		if !slices.ContainsFunc(all, hasNumber) {
			all, added = append(all, phone), append(added, phone)
		}
	}
	return all, added
}
