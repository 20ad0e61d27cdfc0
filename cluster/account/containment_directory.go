package account

import "strings"

func (q *ReportDirectory) decide(policy Policy, prev *State, cmd *Command) Decision {
	if policy.Level < LevelContainment {
		return logOnly(prev, cmd, verdict{outcome: RefusedByPolicy})
	}

	next := nextState(prev, cmd)
	decision := saveAndRemember(next, cmd, verdict{outcome: Done})

	var news []string
	if q.Disabled {
		news, next.Risk.SeenDisabled = append(news, "user disabled"), next.Time
		decision.revokeAccess(policy, cmd, prev, eventDisabledUser, "")
	}
	if q.isAwaitedOldPassword(next) {
		news, next.Risk.AwaitsPasswordDate = append(news, "same password as before the restore"), false
	}
	if q.isNewPassword(next, next.Time) {
		news = append(news, "password changed")
		event := next.settlePasswordChange(policy, q.PasswordChanged, eventDirectoryPasswordChange)
		decision.revokeAccess(policy, cmd, prev, event, "")
	}

	decision.Entry.Detail = strings.Join(news, ", ")
	return decision
}

// HasNews reports whether the command could change the account. A node proposes it only then. Otherwise, a leaver's
// phone that keeps asking for the Wi-Fi would fill the log.
func (q *ReportDirectory) HasNews(state *State, now Time) bool {
	return q.isNewDisabling(state) || q.isNewPassword(state, now) || q.isAwaitedOldPassword(state)
}

// isNewDisabling is false if nothing has happened to the account since the last such report.
func (q *ReportDirectory) isNewDisabling(state *State) bool {
	return q.Disabled && state.Risk.SeenDisabled != state.Time
}

// isNewPassword is false for the older time of a replica that lags. A time in the future counts only when it has come,
// because it would hide the changes until then.
func (q *ReportDirectory) isNewPassword(state *State, now Time) bool {
	settled := state.Risk.Settled
	return settled != 0 && q.PasswordChanged > settled && q.PasswordChanged <= now+directoryClockSkew
}

// isAwaitedOldPassword reports whether this is the first report since a restore, and shows no change that is lost.
func (q *ReportDirectory) isAwaitedOldPassword(state *State) bool {
	return state.Risk.AwaitsPasswordDate && q.PasswordChanged != 0 && q.PasswordChanged <= state.Risk.Settled
}

// sharesSuspension reports whether the command involves the directory's suspension: it comes from the directory, or is
// about a whole account that the directory has suspended.
func (q *Suspend) sharesSuspension(prev *State) bool {
	return q.Directory || q.Credential == "" && prev.Person.Suspension.Since != 0
}

// decideShared sets or lifts one of an account's two suspensions: the manual one or the directory's. The account is
// suspended while either is set.
func (q *Suspend) decideShared(policy Policy, prev *State, cmd *Command) Decision {
	isTooEarlyForName := prev.Person.ID == "" && policy.Level < LevelSafeDefaults
	if policy.Level < levelPeople || isTooEarlyForName {
		return saveAndRemember(nextState(prev, cmd), cmd, verdict{outcome: RefusedByPolicy})
	}

	next := nextState(prev, cmd)
	was := prev.Person.Suspension
	switch {
	case !q.Directory:
		next.Person.Suspension.Alone = q.Lift
		if q.Lift && !was.Deleted {
			next.Management.Erase = 0
		}
	case !q.Lift && was.Since == 0:
		next.Person.Suspension = DirectorySuspension{Since: next.Time, Alone: prev.Suspended == 0}
		return q.decideAlone(policy, next, cmd)
	case q.Lift && was.Since != 0:
		return q.liftForDirectory(policy, prev, cmd)
	}
	return saveAndRemember(next, cmd, verdict{outcome: Done})
}

// liftForDirectory lifts the suspension of a person who is back in the directory, and cancels the account's deletion if
// the directory requested it. If no invitation is open, it resets the count of invitation mails, so that a person
// without a factor is invited again.
func (q *Suspend) liftForDirectory(policy Policy, prev *State, cmd *Command) (decision Decision) {
	next := nextState(prev, cmd)
	was := prev.Person.Suspension
	next.Person.Suspension = DirectorySuspension{}
	if !next.Invitation.Open(next.Time) {
		next.Person.Mails = InvitationMails{}
	}
	if was.Deleted {
		next.Management.Erase = 0
	}

	if was.Alone {
		decision = q.decideAlone(policy, next, cmd)
	} else {
		decision = saveAndRemember(next, cmd, verdict{outcome: Done})
	}
	if was.Deleted {
		decision.cancelRemoval(cmd, "by the directory")
	}
	return decision
}
