package account

import (
	"cmp"
	"slices"
	"strings"

	"strongroom.internal/cluster/audit"
)

func (q *Suspend) decide(policy Policy, prev *State, cmd *Command) Decision {
	if len(q.Credentials) > 0 {
		return q.decideForSeveral(policy, prev, cmd)
	}
	if !q.sharesSuspension(prev) {
		return q.decideAlone(policy, prev, cmd)
	}
	decision := q.decideShared(policy, prev, cmd)
	if q.Directory {
		decision.Entry.Detail = audit.DetailByDirectory
	}
	if policy.Level >= levelSignInFacts && q.Lift && decision.Next.Suspended != 0 {
		decision.Entry.Detail = strings.TrimPrefix(decision.Entry.Detail+", "+audit.DetailStillSuspended, ", ")
	}
	return decision
}

// decideAlone suspends or resumes the account or one credential, without regard to a separate suspension by the
// directory synchronisation. It sends no notice if nothing changes. It works even if too many notices wait: a full
// outbox must not block a suspension.
func (q *Suspend) decideAlone(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: Done, credential: q.Credential, subject: q.Credential}
	since := prev.Suspended
	if q.Credential != "" {
		since = prev.SuspendedAt(q.Credential)
	}

	switch {
	case policy.Level < levelSuspensions:
		return saveAndRemember(next, cmd, verdict{outcome: RefusedByPolicy, subject: q.Credential})
	case q.Credential != "" && !prev.hasCredential(q.Credential):
		return saveAndRemember(next, cmd, verdict{outcome: NotFound, subject: q.Credential})
	case q.Lift == (since == 0):
		return saveAndRemember(next, cmd, result)
	}

	kind := NoticeSuspended
	if q.Lift {
		kind = NoticeResumed
	}
	next.setSuspension(q.Credential, !q.Lift)

	decision := saveAndRemember(next, cmd, result)
	if policy.Level >= levelProofsEndForGood {
		q.endPendingAccess(policy, prev, cmd, &decision)
	}
	decision.notifyOfSuspension(cmd, kind, q.Credential)
	return decision
}

// endPendingAccess revokes what a thief may have begun and could finish after the suspension. Resuming a credential
// revokes the codes that were sent to it.
func (q *Suspend) endPendingAccess(policy Policy, prev *State, cmd *Command, decision *Decision) {
	switch next := decision.Next; {
	case q.Lift: // only now, so that the log could tell a right code from a wrong one meanwhile
		next.revokeChannelCodes(PhoneChannel(q.Credential))
		next.revokeChannelCodes(DeviceChannel(q.Credential))
	case q.Directory:
		decision.revokeAccess(policy, cmd, prev, eventDisabledUser, "")
	case q.Credential == "":
		decision.revokeAccess(policy, cmd, prev, eventSuspension, "")
	}
}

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
		decision.Entry.Detail = audit.DetailReportedStolen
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
