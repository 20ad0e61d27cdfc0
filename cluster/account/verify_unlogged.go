package account

import "strongroom.internal/cluster/audit"

// UnloggedRefusals counts, by reason, the refused attempts that have no log entry yet, from levelSignInFacts on. They
// are summed up in the log after the account's next entry, or by CountRefusals if none comes.
type UnloggedRefusals struct {
	Due         Time   `cbor:"1,keyasint,omitempty"` // when the leader proposes CountRefusals; 0: there are none
	Locked      uint32 `cbor:"2,keyasint,omitempty"`
	Repeated    uint32 `cbor:"3,keyasint,omitempty"`
	Application string `cbor:"4,keyasint,omitempty"` // empty unless all of them name the same one
}

func (u *UnloggedRefusals) add(outcome Outcome, application string, now Time) {
	if u.Due == 0 {
		u.Due, u.Application = now+CoalesceFor, application
	} else if u.Application != application {
		u.Application = ""
	}

	if outcome == Locked {
		u.Locked++
	} else {
		u.Repeated++
	}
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

// RefusalsDue returns when the account's unlogged refused attempts must be summed up in the log, or 0 if there are
// none. s may be nil.
func (s *State) RefusalsDue() Time {
	if s == nil {
		return 0
	}
	return s.Refused.Unlogged.Due
}

// updateUnloggedRefusals keeps count of refused attempts that get no log entry of their own. When a decision logs that
// count, it moves it into separate summary entries.
func (d *Decision) updateUnloggedRefusals(prev *State, cmd *Command, application string) {
	d.FormerRefusalsDue = prev.RefusalsDue()
	switch {
	case prev == nil, d.Next == nil && !d.Erase, cmd.CountRefusals != nil:
	case d.Next != nil && d.Next.Refused.Count > prev.Refused.Count:
		d.Next.Refused.Unlogged.add(d.Result.Outcome, application, committedTime(prev, cmd))
	case d.FormerRefusalsDue != 0 && d.Next.RefusalsDue() == 0:
		unlogged := prev.Refused.Unlogged
		for _, entry := range d.Entries() {
			entry.Coalesced -= min(entry.Coalesced, unlogged.Locked+unlogged.Repeated)
		}
		d.Also = append(d.Also, unlogged.listEntries(prev, cmd)...)
	}
}

// CountRefusals is the cluster's own command to log an account's UnloggedRefusals. Otherwise, the attempts on an account
// that stays locked would never reach the log.
type CountRefusals struct{}

func (*CountRefusals) operationName() string { return audit.OpCountRefusals }

func (*CountRefusals) validate(*validation) {}

func (*CountRefusals) fingerprint() (kind uint8, about uint64) { return requestCountRefusals, 0 }

func (*CountRefusals) decidesAnyName() {}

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
