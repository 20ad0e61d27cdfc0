package account

import (
	"slices"
	"strings"
)

func (q *CreateAppPassword) decide(policy Policy, prev *State, cmd *Command) Decision {
	password := q.Password
	refuse := func(outcome Outcome) Decision {
		return saveAndRemember(nextState(prev, cmd), cmd, verdict{
			outcome: outcome, macs: q.MACs, clusterKey: PepperKey, subject: password.ID,
		})
	}
	switch {
	case !policy.AllowAppPasswords:
		return refuse(RefusedByPolicy)
	case cmd.Strict && prev.Enrolment.Mode >= TwoFactor && prev.lacksProofToAdd(policy, cmd, q.SignIn): // or TwoStep
		return refuse(StepUp)
	case len(password.MAC) == 0:
		return staleDecision
	case prev.AppPasswords.indexOfID(password.ID) >= 0:
		return refuse(Conflict)
	case len(prev.AppPasswords.List) >= policy.maxAppPasswords():
		return refuse(TooMany)
	}

	next := nextState(prev, cmd)
	password.Added, password.IsForOneService = next.Time, policy.Level >= LevelSafeDefaults
	next.AppPasswords.List = append(slices.Clip(prev.AppPasswords.List), password)

	decision := saveAndRemember(next, cmd, verdict{
		outcome: Done, credential: password.ID, macs: q.MACs, clusterKey: PepperKey, subject: password.ID,
	})
	if cmd.Strict {
		decision.addNotices(cmd, Notice{
			Kind: NoticeDeviceAdded, Credential: password.ID, Name: password.Label,
			Device:  NewDevice{Kind: "app_password"},
			Devices: prev.devicesToNotify(&SignIn{}),
		})
	}
	return decision
}

func (q *RevokeAppPassword) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	id := q.ID
	if id == "" {
		revoked := next.revokeAppPasswords()
		decision := saveAndRemember(next, cmd, verdict{outcome: Done, clusterKey: PepperKey})
		if decision.Entry != nil {
			decision.Entry.Detail = strings.Join(revoked, " ") // 25 ids of 16 bytes are far below audit.MaxDetail
		}
		decision.notifyOfRevokedAppPasswords(policy, cmd, prev.AppPasswords.List)
		return decision
	}

	i := prev.AppPasswords.indexOfID(id)
	if i < 0 {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound, clusterKey: PepperKey, subject: id})
	}

	next.AppPasswords.List = slices.Delete(slices.Clone(prev.AppPasswords.List), i, i+1)
	if len(next.AppPasswords.List) == 0 {
		next.AppPasswords.List = nil
	}

	decision := saveAndRemember(next, cmd, verdict{outcome: Done, credential: id, clusterKey: PepperKey, subject: id})
	decision.notifyOfRevokedAppPasswords(policy, cmd, prev.AppPasswords.List[i:i+1])
	return decision
}
