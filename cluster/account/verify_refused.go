package account

// Refused counts attempts that were refused without comparing a code: attempts on a locked account, and repetitions of
// input that was refused a moment ago. When somebody guesses, or a program has saved a wrong password or code, they
// come by the thousand, and an entry for each would fill the log. So only the first one has a log entry. Those that
// follow within CoalesceFor are only counted, and the account's next entry says how many there were and how many MACs
// were computed for them. No decision depends on these counts.
type Refused struct {
	Since Time   `cbor:"1,keyasint,omitempty"` // time of the entry under which the next ones are counted; 0: none
	Entry int64  `cbor:"2,keyasint,omitempty"` // index of that entry
	Count uint32 `cbor:"3,keyasint,omitempty"` // attempts that are in no entry yet
	MACs  uint32 `cbor:"4,keyasint,omitempty"` // that were computed for them

	Unlogged UnloggedRefusals `cbor:"205,keyasint,omitzero"`
}

// countAttempt counts a refused attempt that gets no log entry of its own.
func (r *Refused) countAttempt(macs uint32) {
	if r.Count < 1<<32-2 {
		r.Count++
	}
	r.MACs = min(r.MACs, 1<<31) + min(macs, 1<<20)
}

// refuseThrottled refuses a code that wasn't compared, because the module's own rate limit on guesses was reached. The
// account's own lock comes first.
func refuseThrottled(prev *State, cmd *Command) Decision {
	if prev = prev.orPhantom(cmd); prev == nil {
		return staleDecision
	}
	decision := refuseLocked(prev, cmd, verdict{
		outcome: Locked, retryAt: cmd.Throttled, key: prev.lastUsedCredential(""), macs: cmd.macCount(),
	})
	if decision.Next.Throttled = cmd.Throttled; decision.Entry != nil {
		decision.Entry.Detail = "by the module's own count"
	}
	return decision
}

// refuseLocked refuses an attempt on a locked account. It leaves State.Time as it is, so that the comparisons that
// nodes are making for other requests don't become stale.
func refuseLocked(prev *State, cmd *Command, result verdict) Decision {
	next := *prev
	refused := &next.Refused
	if result.macs == 0 && refused.Since != 0 && committedTime(prev, cmd)-refused.Since < CoalesceFor {
		refused.countAttempt(0)
		return Decision{
			Result: Result{Outcome: result.outcome, RetryAt: result.retryAt, Entry: refused.Entry}, Next: &next,
		}
	}
	decision := logOnly(prev, cmd, result)
	decision.Entry.Coalesced = refused.Count
	decision.Entry.MACs += refused.MACs
	*refused = Refused{Since: committedTime(prev, cmd)}
	decision.Next, decision.startedRefused = &next, true
	return decision
}
