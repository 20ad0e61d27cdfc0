package account

import "strongroom.internal/cluster/audit"

func (q *ReportRefusal) decide(_ Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: Done, detail: audit.SignInFacts{Reason: q.Reason}.PrependTo("")}
	if prev == nil {
		return logOnly(prev, cmd, result)
	}
	return saveAndRemember(nextState(prev, cmd), cmd, result)
}

func (*CountRefusals) decide(_ Policy, prev *State, cmd *Command) Decision {
	if prev.RefusalsDue() == 0 { // another command came first
		return logOnly(prev, cmd, verdict{outcome: Done})
	}

	next, unlogged := *prev, prev.Refused.Unlogged
	next.Refused.Count -= unlogged.Locked + unlogged.Repeated
	next.Refused.MACs, next.Refused.Unlogged = 0, UnloggedRefusals{}

	entries := unlogged.listEntries(prev, cmd)
	entries[0].MACs = prev.Refused.MACs
	return Decision{Result: Result{Outcome: Done}, Next: &next, Entry: entries[0], Also: entries[1:]}
}

// listEntries returns the log entries that sum up the refused attempts, one for each reason. They name no client,
// because the attempts may have had several.
func (u UnloggedRefusals) listEntries(prev *State, cmd *Command) (entries []*audit.Entry) {
	add := func(reason string, count uint32) {
		if count == 0 {
			return
		}
		facts := audit.SignInFacts{Reason: reason, Application: u.Application}
		entry := logOnly(prev, cmd, verdict{outcome: Done, detail: facts.PrependTo("")}).Entry
		entry.Operation, entry.Coalesced, entry.Actor, entry.Request = audit.OpCountRefusals, count, "", ""
		entries = append(entries, entry)
	}

	add(audit.ReasonLocked, u.Locked)
	add(audit.ReasonRepeated, u.Repeated)
	return entries
}
