package account

import (
	"strconv"
	"strings"
)

// ReportDirectory passes on what a connector has read in the directory about the account's user. It only takes access
// away, so it needs no proof.
type ReportDirectory struct {
	Disabled        bool `cbor:"1,keyasint,omitempty"` // or past their end date
	PasswordChanged Time `cbor:"2,keyasint,omitempty"` // by the directory's clock; 0: not known
}

func (*ReportDirectory) operationName() string { return "report-directory" }

func (q *ReportDirectory) validate(v *validation) {
	v.check(q.PasswordChanged >= 0 && q.PasswordChanged <= MaxTime, "password change", "its time is out of bounds")
}

func (q *ReportDirectory) fingerprint() (kind uint8, about uint64) {
	changed := strconv.FormatInt(int64(q.PasswordChanged), 10)
	return requestReportDirectory, digest(strconv.FormatBool(q.Disabled), changed)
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
