package pamcheck

import (
	"cmp"
	"slices"
	"strconv"
)

// proof is what a user has shown on one path through a stack.
type proof struct {
	hasFirstFactor bool
	hasCode        bool
	unknownModule  string // the place of a module that has succeeded, and may be a first factor

	hasAskedPassword bool // rightly or wrongly answered
	hasSplit         bool // our module has cut a code off the password
	hasRunModule     bool // and it has failed

	hasPassedWatchedLine bool // see situation
	// diversion names the line that is to blame if the path succeeds without a code.
	diversion string
}

// verdict is libpam's opinion so far.
type verdict int

const (
	undecided verdict = iota
	admitted
	spoilt // a failure was taken as "ok", so "done" still ends the stack
	refused
)

// progress is the state of one path.
type progress struct {
	verdict verdict
	proof   proof
}

// listAdmissions returns the proof of each path on which the stack succeeds.
func (s stack) listAdmissions(where situation, before proof) (ends []proof) {
	for _, end := range s.followPaths(where, progress{proof: before}) {
		if end.verdict == admitted {
			end.proof.diversion = cmp.Or(end.proof.diversion, "its auth lines")
			ends = appendOnce(ends, end.proof)
		}
	}
	return ends
}

// followPaths returns every state in which a stack or a substack can end.
func (s stack) followPaths(where situation, start progress) []progress {
	// Jumps only go forwards, so the states of a line are complete when its turn comes. The last element has the ends.
	reaching := make([][]progress, len(s)+1)
	reaching[0] = []progress{start}

	for i, line := range s {
		for _, state := range reaching[i] {
			if line.module == "" {
				for _, end := range line.inner.followPaths(where, state) {
					reaching[i+1] = appendOnce(reaching[i+1], end)
				}
				continue
			}

			for _, o := range line.listOutcomes(where, state.proof) {
				action := cmp.Or(line.actions[o.result], line.actions["default"])
				next, skipped := applyAction(action, o.result, state.verdict, start.verdict, len(s)-i-1)
				if skipped > 0 && !o.proof.hasRunModule {
					o.proof.diversion = line.place + ", which skips the lines after it"
				}
				reaching[i+1+skipped] = appendOnce(reaching[i+1+skipped], progress{next, o.proof})
			}
		}
	}
	return reaching[len(s)]
}

// applyAction returns the verdict after a module's result, and how many of the remaining lines are skipped. initial
// is the verdict with which the stack or substack began.
func applyAction(action, result string, now, initial verdict, remaining int) (_ verdict, skipped int) {
	switch action {
	case "ignore":
		return now, 0
	case "reset":
		return initial, 0
	case "bad":
		return refused, 0
	case "die":
		return refused, remaining
	case "ok", "done":
		if now == undecided || now == admitted {
			now = spoilt
			if result == success {
				now = admitted
			}
		}
		if action == "done" && now != refused {
			return now, remaining
		}
		return now, 0
	}

	jump, _ := strconv.Atoi(action) // parseControl has checked it
	if jump > remaining {
		return refused, remaining
	}
	return now, jump
}

func appendOnce[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}
