//go:build !race

package account

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// watchedAccount is one account, and what the model expects of its warnings.
type watchedAccount struct {
	*house
	policy Policy

	failures  []Time // of all refused proofs after a verified password, since the last warning about them
	guesses   []Time // of those among them that certainly count
	notified  Time
	isIndexed bool

	veterans map[string]bool // the factors that have worked since before the first open warning
}

const watchedPlace = "Bergen"

// deliver applies a command with and without the claims, and checks every promise about warnings.
func (m *watchedAccount) deliver(c *Command, isVerified, isNewGuess bool) {
	before := m.states[names[0]]
	forceGuards(c)
	if c.Validate() != nil {
		return
	}
	plain := Apply(m.policy, before, c)
	c.Claims = Claims{
		IsPasswordVerified: isVerified, Origin: Origin{Place: watchedPlace}, Requester: Requester{Client: "desk"},
	}
	d := Apply(m.policy, before, c)
	if d.Result != plain.Result {
		m.t.Fatalf("the claims turn %+v into %+v", plain.Result, d.Result)
	}
	if before != nil && string(EncodeState(before)) != string(m.encoded[names[0]]) {
		m.t.Fatalf("%s has changed its argument", kindOf(c))
	}

	d.RecordSignIn(m.policy, before, c)
	d.SetEntry(1)
	for _, e := range d.Entries() {
		if strings.Contains(string(e.AppendJSON(nil)), watchedPlace) {
			m.t.Fatalf("the entry %s has the place", e.Operation)
		}
	}

	if d.Erase {
		m.states[names[0]], m.failures, m.guesses, m.notified = nil, nil, nil, 0
	} else if d.Next != nil {
		m.encoded[names[0]] = EncodeState(d.Next)
		m.states[names[0]] = must(DecodeState(m.encoded[names[0]]))
	}
	after := m.states[names[0]]
	if m.isIndexed = m.isIndexed != d.ChangesWarnedIndex; m.isIndexed != (after != nil && len(after.Warnings.List) > 0) {
		m.t.Fatalf("after %s, the index of warned accounts is wrong", kindOf(c))
	}
	if before != nil && after != nil {
		m.checkWrongCodes(before, c, &d, isNewGuess)
		m.checkWarningsAndSuspenders(before, after, c)
		m.checkDismissal(before, c, &d)
	}
}

func (m *watchedAccount) checkWrongCodes(before *State, c *Command, d *Decision, isNewGuess bool) {
	after := m.states[names[0]]
	isOutdated := func(at Time) bool { return after.Time-at >= 24*hour }
	m.failures, m.guesses = copyWithout(m.failures, isOutdated), copyWithout(m.guesses, isOutdated)
	if c.Claims.IsPasswordVerified && (d.Result.Outcome == Wrong || d.Result.Outcome == Suspended) {
		m.failures = append(m.failures, after.Time)
		if isNewGuess && before.hasFactor() && before.Suspended == 0 && before.Enrolment.Mode != TwoStep {
			m.guesses = append(m.guesses, after.Time)
		}
	}

	isWarned := slices.ContainsFunc(after.Warnings.List, func(w Warning) bool {
		return w.DeniedSignIn == "" && w.Time > before.Time
	})
	if isWarned && len(m.failures) < WrongCodesToWarn || !isWarned && len(m.guesses) >= WrongCodesToWarn {
		m.t.Fatalf("warned: %t, after the failures %v, of which %v are guesses", isWarned, m.failures, m.guesses)
	}

	isNotified := d.countNotices(NoticeWrongCodes) > 0
	if isNotified != (isWarned && after.Time-m.notified >= hour) {
		m.t.Fatalf("warned: %t, notified: %t, %d ms after the last notice", isWarned, isNotified, after.Time-m.notified)
	}
	if isNotified {
		m.notified = after.Time
	}
	if isWarned {
		m.failures, m.guesses = nil, nil
		m.tally[fmt.Sprint("notified ", isNotified)]++
	}
}

func (m *watchedAccount) checkWarningsAndSuspenders(before, after *State, c *Command) {
	isChangedInDirectory := c.ReportDirectory != nil && c.ReportDirectory.PasswordChanged != 0
	isNewPassword := c.ChangePassword != nil || c.RedeemGrant != nil || isChangedInDirectory
	mayEndWarning := c.isDenial() || c.DismissWarnings != nil
	if isNewPassword {
		m.guesses = nil
	} else if since := before.WarnedSince(); since != 0 && after.WarnedSince() != since && !mayEndWarning {
		m.t.Fatalf("%s has ended a warning", kindOf(c))
	}

	if (after.SuspendedBy("") != Requester{}) != after.IsSuspendedByHand() {
		m.t.Fatalf("suspended at %d by %+v", after.Suspended, after.Suspenders)
	}
	for _, x := range after.Suspenders {
		if x.Credential != "" && after.SuspendedAt(x.Credential) == 0 {
			m.t.Fatalf("%s has a suspender, but no suspension", x.Credential)
		}
	}
}

// TestPromisesAboutWarnings checks that enough guesses always warn, that nothing else does, and that only a new
// password or a dismissal ends a warning, whichever commands come between.
func TestPromisesAboutWarnings(t *testing.T) {
	tally := map[string]int{}
	others := slices.DeleteFunc(slices.Clone(commandKindNames), func(kind string) bool { return generators[kind] == nil })
	rapid.Check(t, func(rt *rapid.T) {
		m := &watchedAccount{house: newHouse(rt, map[string]int{}), policy: policies[0]}
		m.furnish(rt, names[0])
		m.tally = tally
		send := func(times int, isNewGuess bool, generate func(*hand) *Command) func(*rapid.T) {
			return func(rt *rapid.T) {
				isVerified := evenly([]bool{true, true, true, false}).Draw(rt, "password verified")
				for range times {
					if s := m.states[names[0]]; s != nil {
						m.now = max(m.now, s.Time) + 1 // so that a new warning can be told by its time
					}
					c := generate(m.hand(rt, names[0]))
					c.Time = m.now
					m.deliver(c, isVerified, isNewGuess)
				}
			}
		}

		rt.Repeat(map[string]func(*rapid.T){
			"tick":     func(rt *rapid.T) { m.now += evenly([]Time{minute, hour, 23 * hour, 7 * day}).Draw(rt, "time") },
			"anything": send(3, false, func(h *hand) *Command { return generators[h.one(others...)](h) }),
			"any code": send(2, false, func(h *hand) *Command { return generators["Verify"](h) }),
			"dismiss":  m.tryToDismiss,
			"guess": send(7, true, func(h *hand) *Command {
				h.c.Verify, h.c.Request = &Verify{Evaluated: true, Repeat: m.secret(RepeatSize)}, RequestID{}
				if s := m.states[names[0]]; s != nil {
					h.c.Verify.Keys = s.Keys
				}
				return h.c
			}),
		})
	})
	if !t.Failed() && !testing.Short() && (tally["notified true"] == 0 || tally["notified false"] == 0) {
		t.Errorf("the model didn't reach warnings with and without a notice: %v", tally)
	}
	if !t.Failed() && !testing.Short() && (tally["dismissal done"] == 0 || tally["dismissal factor-too-new"] == 0) {
		t.Errorf("the model didn't reach dismissals with old and new factors: %v", tally)
	}
}
