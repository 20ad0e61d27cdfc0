//go:build !race

package account

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"strongroom.internal/cluster/audit"
)

// refusalKinds are the kinds of commands that only TestPromisesAboutCountedRefusals sends.
var refusalKinds = []string{"ReportRefusal", "CountRefusals"}

// countedAccount is one account, and its attempts that have no entry yet.
type countedAccount struct {
	*house
	policy   Policy
	unlogged map[string]uint32 // by reason
}

func (m *countedAccount) deliver(c *Command) {
	forceGuards(c)
	if c.Validate() != nil {
		return
	}
	before := m.states[names[0]]
	d := Readable(Apply(m.policy, before, c), before, c)
	d.RecordSignIn(m.policy, before, c)
	d.SetEntry(1)

	switch {
	case d.Entry != nil, d.Result.Replayed, d.Result.Outcome == Stale, d.Result.Outcome == Done:
	case d.Result.Outcome == Locked:
		m.unlogged[audit.ReasonLocked]++
	default:
		m.unlogged[audit.ReasonRepeated]++
	}
	for _, e := range d.Entries() {
		if facts, _ := audit.CutSignInFacts(e.Detail); e.Operation == audit.OpCountRefusals {
			m.unlogged[facts.Reason] -= e.Coalesced
			m.tally[facts.Reason]++
		} else if e.Coalesced != 0 {
			m.t.Fatalf("%s has a count without a reason", e.Operation)
		}
	}

	if d.Erase {
		m.states[names[0]] = nil
	} else if d.Next != nil {
		m.states[names[0]] = must(DecodeState(EncodeState(d.Next)))
	}
	isAllLogged := m.unlogged[audit.ReasonLocked] == 0 && m.unlogged[audit.ReasonRepeated] == 0
	if due := m.states[names[0]].RefusalsDue(); isAllLogged != (due == 0) || c.CountRefusals != nil && due != 0 {
		m.t.Fatalf("after %s, the log lacks %v, and the count is due at %d", kindOf(c), m.unlogged, due)
	}
}

// TestPromisesAboutCountedRefusals checks that each attempt without an entry reaches the log once, with its reason,
// whichever command comes next.
func TestPromisesAboutCountedRefusals(t *testing.T) {
	tally := map[string]int{}
	others := slices.DeleteFunc(slices.Clone(commandKindNames), func(kind string) bool { return generators[kind] == nil })
	rapid.Check(t, func(rt *rapid.T) {
		m := &countedAccount{house: newHouse(rt, map[string]int{}), policy: policies[0], unlogged: map[string]uint32{}}
		m.furnish(rt, names[0])
		m.tally = tally
		send := func(times int, set func(*hand)) func(*rapid.T) {
			return func(rt *rapid.T) {
				for range times {
					h := m.hand(rt, names[0])
					set(h)
					m.deliver(h.c)
				}
			}
		}
		guess := func(h *hand) {
			h.c.Verify = &Verify{Evaluated: true, Repeat: make([]byte, RepeatSize)}
			if s := m.states[names[0]]; s != nil {
				h.c.Verify.Keys = s.Keys
			}
		}

		rt.Repeat(map[string]func(*rapid.T){
			"tick":     func(rt *rapid.T) { m.now += evenly([]Time{second, hour}).Draw(rt, "time") },
			"anything": send(3, func(h *hand) { h.c = generators[h.one(others...)](h) }),
			"repeat":   send(2, guess),
			"throttle": send(2, func(h *hand) { h.c.Verify, h.c.Throttled = &Verify{}, m.now+second }),
			"report":   send(1, func(h *hand) { h.c.ReportRefusal = &ReportRefusal{Reason: h.one(reportedReasons...)} }),
			"count":    send(1, func(h *hand) { h.c.CountRefusals, h.c.Request = &CountRefusals{}, RequestID{} }),
		})
	})
	if !t.Failed() && (tally[audit.ReasonLocked] == 0 || tally[audit.ReasonRepeated] == 0) {
		t.Errorf("the model didn't reach both reasons: %v", tally)
	}
}
