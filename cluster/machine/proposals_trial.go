package machine

import (
	"bytes"

	"strongroom.internal/cluster/account"
)

// ActEffect is what an act would do if operators approved it now.
type ActEffect uint8

// The effects of an act.
const (
	InvalidActEffect ActEffect = iota
	// ActMayChangeState stands for every act that is worth a proposal. It can still fail when it is approved.
	ActMayChangeState
	// ActNamesNothing is an act about a node, a tenant or something else that the cluster doesn't have.
	ActNamesNothing
	// ActChangesNothing is an act that would leave the state as it is.
	ActChangesNothing
)

// TryAct decides an operators' act without keeping its writes, so that nobody is asked to sign in vain.
//
// An act that only restricts may be repeated. That ends the open proposals to undo it, and must not fail in an incident.
func (s State) TryAct(cmd *Command, now account.Time) (ActEffect, error) {
	act, isAct := cmd.kind().(operatorAct)
	if !isAct || cmd.check() != nil {
		return ActMayChangeState, nil // Propose refuses it
	}
	if cmd.SetRoster != nil {
		return cmd.SetRoster.findEffect(s)
	}

	trial := &trialTx{Reader: s.Reader, writes: map[string][]byte{}}
	result, err := act.decide(trial, now)
	if err != nil {
		return InvalidActEffect, err
	}
	if result.outcome == account.NotFound {
		return ActNamesNothing, nil
	}

	_, isOrder := act.(orderedAct) // its order is a change too
	if result.outcome != account.Done || isOrder || len(result.accounts) > 0 {
		return ActMayChangeState, nil
	}
	if restricting, canRestrict := act.(restrictingAct); canRestrict {
		onlyRestricts, err := restricting.onlyRestricts(s)
		if err != nil {
			return InvalidActEffect, err
		}
		if onlyRestricts {
			return ActMayChangeState, nil
		}
	}

	if result.write != nil {
		result.write()
	}
	return trial.findEffect()
}

// findEffect leaves out the roster's number, which every change raises.
func (q *SetRoster) findEffect(state State) (ActEffect, error) {
	old, _, err := state.Roster()
	next := q.Roster
	next.Number = old.Number

	if next.Equal(&old) {
		return ActChangesNothing, err
	}
	return ActMayChangeState, err
}

// trialTx collects a decision's writes. Reads don't see them, because a decision reads before it writes.
type trialTx struct {
	Reader
	writes map[string][]byte // nil for a deletion
}

func (t *trialTx) Set(key, value []byte) { t.writes[string(key)] = bytes.Clone(value) }

func (t *trialTx) Delete(key []byte) { t.writes[string(key)] = nil }

func (t *trialTx) LogHead() LogHead { return LogHead{} }

func (t *trialTx) findEffect() (ActEffect, error) {
	for key, value := range t.writes {
		old, err := t.Get([]byte(key))
		if err != nil {
			return InvalidActEffect, err
		}
		if !bytes.Equal(old, value) {
			return ActMayChangeState, nil
		}
	}
	return ActChangesNothing, nil
}
