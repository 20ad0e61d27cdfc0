package account

import (
	"cmp"
	"slices"
)

// MaxSuspendedAtOnce is the maximum number of credentials in one Suspend.
const MaxSuspendedAtOnce = 64

// decideForSeveral suspends all named credentials or none, such as those on a stolen phone, or lifts their suspensions. Each has its
// log entry and its notice. A phone gets one text message for all.
func (q *Suspend) decideForSeveral(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	if policy.Level < LevelHelpDesk || q.Stolen && policy.Level < levelTheftReports {
		return saveAndRemember(next, cmd, verdict{outcome: RefusedByPolicy})
	}
	if i := slices.IndexFunc(q.Credentials, func(id string) bool { return !prev.hasCredential(id) }); i >= 0 {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound, subject: q.Credentials[i]})
	}

	var changed []string
	for _, id := range q.Credentials {
		if q.Lift == (next.SuspendedAt(id) != 0) {
			changed = append(changed, id)
			next.setSuspension(id, !q.Lift)
		}
	}

	decision := saveAndRemember(next, cmd, verdict{outcome: Done, subject: q.Credentials[0]})
	if q.Stolen {
		decision.Entry.Detail = "reported stolen"
	}
	for _, id := range q.Credentials[1:] {
		entry := *decision.Entry
		entry.Subject, entry.Coalesced, entry.MACs = id, 0, 0
		decision.Also = append(decision.Also, &entry)
	}

	kind := NoticeSuspended
	if q.Lift {
		kind = NoticeResumed
	}
	for i, id := range changed {
		(&Suspend{Credential: id, Lift: q.Lift}).endPendingAccess(policy, prev, cmd, &decision)
		if i == 0 {
			decision.notifyOfSuspension(cmd, kind, id)
		} else {
			decision.addNotices(cmd, next.suspensionNotice(kind, id))
		}
	}

	if q.Stolen {
		next.Management.Theft = cmp.Or(next.Management.Theft, next.Time)
		decision.revokeAccess(policy, cmd, prev, eventLostPhone, "")
		if policy.Level >= LevelContainment {
			next.noteStolenAccess()
			decision.markTheftReport()
		}
	}
	return decision
}

// markTheftReport marks one notice, so that the owner gets one email however many credentials the report names.
func (d *Decision) markTheftReport() {
	if i := slices.IndexFunc(d.Notices, func(n Notice) bool { return n.Kind == NoticeSuspended }); i >= 0 {
		d.Notices[i].TheftReport = true
	}
}
