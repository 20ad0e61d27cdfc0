package account

import (
	"crypto/hmac"
	"crypto/sha256"
	"strings"

	"strongroom.internal/cluster/audit"
)

// verdict is the outcome of a command, with the details for its result and its log entry.
type verdict struct {
	outcome Outcome
	retryAt Time
	// credential goes into the result, and key into the log entry. The log may reveal more than the caller is told.
	credential string
	key        *Credential
	clusterKey string // a key of the cluster, instead of a credential
	subject    string // what the command is about, if the operation doesn't say it
	macs       uint32
	detail     string
}

var staleDecision = Decision{Result: Result{Outcome: Stale}}

// nextState starts the new state: a shallow copy of the old one, at the command's time. It still shares its slices with the old
// one.
func nextState(prev *State, cmd *Command) *State {
	next := *prev
	next.Time = committedTime(prev, cmd)
	return &next
}

// orPhantom returns s or, if s is nil, a new phantom: a record that lets an unknown name answer like an account. It
// returns nil if the command has no salt for the phantom.
func (s *State) orPhantom(cmd *Command) *State {
	if s != nil || len(cmd.Salt) != SaltSize {
		return s
	}
	return &State{Version: stateVersion, Phantom: true, Salt: cmd.Salt}
}

// saveAndRemember returns the decision to store the new state and write a log entry. next remembers the answer, so that
// a retry of the request gets it again. That is why most refusals store a state too.
func saveAndRemember(next *State, cmd *Command, result verdict) Decision {
	decision := saveState(next, cmd, result)
	if cmd.Request != (RequestID{}) {
		next.rememberAnswer(cmd, decision.Result)
		decision.addedRequest = true
	}
	return decision
}

// saveState returns the decision to store the new state and write a log entry, without remembering the answer for
// retries. The entry also reports how many earlier refusals were only counted, and not logged.
func saveState(next *State, cmd *Command, result verdict) Decision {
	decision := logOnly(next, cmd, result)
	if decision.Entry != nil {
		decision.Entry.Coalesced = next.Refused.Count
		decision.Entry.MACs += next.Refused.MACs
		next.Refused = Refused{}
	}
	decision.Next = next
	return decision
}

// logOnly returns the decision to write a log entry and leave the state as it is. For a name without a record, the entry has a
// pseudonym that is used only once.
func logOnly(state *State, cmd *Command, result verdict) Decision {
	salt := cmd.Salt
	if state != nil {
		salt = state.Salt
	}
	if len(salt) != SaltSize {
		return staleDecision
	}

	pseudonym, request := hashAccountAndRequest(salt, cmd)
	entry := &audit.Entry{
		Time: int64(committedTime(state, cmd)), Tenant: cmd.Tenant,
		Account: pseudonym, Actor: cmd.Actor, Request: request, Operation: cmd.operationName(),
		MACs: result.macs, Outcome: result.outcome.String(), Node: cmd.Node, Module: cmd.Module,
	}
	if result.key != nil {
		entry.Key, entry.KeyVersion = result.key.ID, result.key.KeyVersion
	} else if result.clusterKey != "" {
		entry.Key, entry.KeyVersion = result.clusterKey, 1
	}

	entry.Subject, entry.Detail = result.subject, result.detail
	return Decision{
		Result: Result{Outcome: result.outcome, RetryAt: result.retryAt, Credential: result.credential},
		Entry:  entry,
	}
}

// hashAccountAndRequest returns a command's Pseudonym and LogRequest. It sets up their HMAC only once.
func hashAccountAndRequest(salt []byte, cmd *Command) (pseudonym, request string) {
	mac := hmac.New(sha256.New, salt)
	pseudonym = hashAccount(mac, cmd.Tenant, cmd.Account)
	mac.Reset()
	return pseudonym, hashRequest(mac, cmd.Request)
}

// rememberAnswer adds an answer, and drops expired ones. s is the new state; the slice that it shares with the old one isn't written to.
func (s *State) rememberAnswer(cmd *Command, answer Result) {
	kept := s.Requests
	for len(kept) > 0 && !kept[0].isRecent(s.Time) {
		kept = kept[1:]
	}
	operation, fingerprint := cmd.fingerprint()
	requests := append(make(Requests, 0, len(kept)+1), kept...)
	s.Requests = append(requests, Request{
		ID: cmd.Request, Operation: operation, Fingerprint: fingerprint, Outcome: answer.Outcome,
		Credential: answer.Credential, Time: s.Time,
	})
}

// addEntry adds a log entry for another key that the command uses. The key is used only after the entry is committed.
func (d *Decision) addEntry(operation, key, subject string) {
	if d.Entry == nil {
		return
	}
	entry := *d.Entry
	entry.Operation, entry.Key, entry.KeyVersion, entry.Subject, entry.MACs, entry.Coalesced =
		operation, key, 1, subject, 1, 0
	d.Also = append(d.Also, &entry)
}

// logRevocation adds a log entry for a side effect that uses no key.
func (d *Decision) logRevocation(operation, subject string, ids []string) {
	if d.Entry == nil {
		return
	}

	d.addEntry(operation, "", subject)
	entry := d.Also[len(d.Also)-1]
	entry.KeyVersion, entry.MACs, entry.Detail = 0, 0, strings.Join(ids, " ")
}

// wrongOrSuspended returns the outcome of a refused proof: Suspended if the proof was right, and Wrong otherwise.
func wrongOrSuspended(right bool) Outcome {
	if right {
		return Suspended
	}
	return Wrong
}
