package machine

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
)

// levelKeepers is the feature level from which keepers sign for copies of the log, and old entries can be deleted
// automatically.
const levelKeepers = 7

const (
	levelStopCoversPrunes       = 8 // StopDeleting ends open proposals to prune, and later ones name it
	levelRetentionKeepsDeletion = 8 // SetRetention turns automatic deletion off only with 0 days
)

const (
	neededCopies = 2 // of an entry, by different keepers, before it is deleted automatically
	maxKeepers   = 8
)

// Keeper is a machine off the nodes that keeps a copy of the log. It signs with a key of its own, because a client's
// key renews itself without the operators.
type Keeper struct {
	Name string                      `cbor:"1,keyasint"`
	Key  [ed25519.PublicKeySize]byte `cbor:"2,keyasint"`
}

// Deletion is the operators' approval to delete old log entries automatically. It names the keepers: the machines that
// keep copies of the log, and sign for them before anything is deleted. The zero value means no approval.
type Deletion struct {
	Keepers   []Keeper `cbor:"1,keyasint"`
	Epoch     uint32   `cbor:"2,keyasint,omitempty"` // in which it was approved
	IsStopped bool     `cbor:"3,keyasint,omitempty"`
}

// DeletionState says whether old log entries are deleted automatically.
type DeletionState string

// The states of the automatic deletion of old log entries. Only a new approval leads to DeletionOn.
const (
	DeletionOff     DeletionState = "off"
	DeletionOn      DeletionState = "on"
	DeletionStopped DeletionState = "stopped" // by an operator
	// DeletionRestored follows a restore, which may have lost a stop or the replacement of a keeper.
	DeletionRestored DeletionState = "stopped-by-restore"
)

// Deletion returns the operators' approval to delete old log entries automatically, and whether it is in force.
func (s State) Deletion() (Deletion, DeletionState, error) {
	deletion, errRecord := readOrZero[Deletion](s, deletionRecord)
	epoch, errEpoch := s.Epoch()

	switch err := errors.Join(errRecord, errEpoch); {
	case err != nil || len(deletion.Keepers) == 0:
		return deletion, DeletionOff, err
	case deletion.IsStopped:
		return deletion, DeletionStopped, nil
	case deletion.Epoch != epoch.Number:
		return deletion, DeletionRestored, nil
	}
	return deletion, DeletionOn, nil
}

// NameOf returns the name of the approved keeper of log copies that has this key, or "" if there is none.
func (d Deletion) NameOf(key [ed25519.PublicKeySize]byte) string {
	for _, keeper := range d.Keepers {
		if keeper.Key == key {
			return keeper.Name
		}
	}
	return ""
}

// StartDeleting is the act that turns on the automatic deletion of old log entries. It sets the retention time, and the
// keepers: the machines that keep copies of the log.
type StartDeleting struct {
	KeepDays int      `cbor:"1,keyasint"`
	Keepers  []Keeper `cbor:"2,keyasint"`
}

const deletionEffectLine = "effect: nodes delete older entries without asking again, " +
	"once two keepers have signed for copies"

var keeperNamePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{0,31}$`)

// Validate checks the log's retention time, and the list of machines that keep copies of the log.
func (q *StartDeleting) Validate() error {
	if q.KeepDays < 1 || q.KeepDays > maxKeepDays {
		return fmt.Errorf("the log's retention must be 1 to %d days", maxKeepDays)
	}
	if len(q.Keepers) < neededCopies || len(q.Keepers) > maxKeepers {
		return fmt.Errorf("there must be %d to %d keepers (machines that keep copies of the log)",
			neededCopies, maxKeepers)
	}

	for i, keeper := range q.Keepers {
		if !keeperNamePattern.MatchString(keeper.Name) {
			return errors.New("a keeper's name must have 1 to 32 lower-case letters, digits, dots and hyphens")
		}
		if slices.ContainsFunc(q.Keepers[:i], func(other Keeper) bool {
			return other.Name == keeper.Name || other.Key == keeper.Key
		}) {
			return errors.New("each keeper of a copy of the log must have its own name and its own key")
		}
	}
	return nil
}

func (q *StartDeleting) check(string) error { return q.Validate() }

func (q *StartDeleting) changedRecord() string { return retentionRecord }

// KeeperLines returns the lines that name the keepers of log copies in the text that operators sign.
func (q *StartDeleting) KeeperLines() (lines []string) {
	for _, keeper := range q.Keepers {
		lines = append(lines, fmt.Sprintf("keeper: %s, key %x", keeper.Name, keeper.Key))
	}
	return lines
}

// textLines describes the start of automatic log deletion, for operators to sign. It names the epoch, so that a node
// can't replay the signatures after a restore has lost a StopDeleting. Within an epoch, a StopDeleting ends all open
// proposals: see changedRecord.
func (q *StartDeleting) textLines(state State) ([]string, error) {
	retention, errRetention := state.Retention()
	old, deletionState, errDeletion := state.Deletion()
	epoch, errEpoch := state.Epoch()
	hold, errHold := state.describeHold()

	lines := append([]string{
		"act: start-deleting",
		fmt.Sprintf("epoch: %d", max(epoch.Number, 1)),
		fmt.Sprintf("automatic deletion: %s -> %s", deletionState, DeletionOn),
		fmt.Sprintf("keep_days: %d -> %d", retention.KeepDays, q.KeepDays),
	}, q.KeeperLines()...)
	for _, keeper := range old.Keepers {
		if !slices.Contains(q.Keepers, keeper) {
			lines = append(lines, fmt.Sprintf("former keeper: %s, key %x", keeper.Name, keeper.Key))
		}
	}
	lines = append(lines, deletionEffectLine)
	return append(lines, hold...), errors.Join(errRetention, errDeletion, errEpoch, errHold)
}

func (q *StartDeleting) decide(tx Tx, _ account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{
		operation: "start-log-deletion",
		detail:    fmt.Sprintf("after %d days; %s", q.KeepDays, strings.Join(q.KeeperLines(), "; ")),
	}, outcome: account.RefusedByPolicy}
	isKnown, errLevel := State{tx}.AtLeast(levelKeepers)
	epoch, errEpoch := State{tx}.Epoch()
	if err := errors.Join(errLevel, errEpoch); err != nil || !isKnown {
		return result, err
	}

	result.outcome = account.Done
	result.write = func() {
		tx.Set([]byte(retentionRecord), Encode(Retention{KeepDays: q.KeepDays}))
		tx.Set([]byte(deletionRecord), Encode(Deletion{Keepers: q.Keepers, Epoch: epoch.Number}))
	}
	return result, nil
}

// StopDeleting is the act with which one operator stops the automatic deletion of log entries, and ends all open
// proposals to delete any. Keepers can go on signing for their copies of the log.
type StopDeleting struct{}

func (*StopDeleting) onlyRestricts(State) (bool, error) { return true, nil }

func (*StopDeleting) changedRecord() string { return retentionRecord }

func (*StopDeleting) textLines(State) ([]string, error) { return []string{"act: stop-deleting"}, nil }

func (*StopDeleting) decide(tx Tx, _ account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{operation: "stop-log-deletion"}, outcome: account.Done}
	deletion, state, errDeletion := State{tx}.Deletion()
	coversPrunes, errLevel := State{tx}.AtLeast(levelStopCoversPrunes)

	if state != DeletionOff || coversPrunes {
		deletion.IsStopped = true
		result.write = func() { tx.Set([]byte(deletionRecord), Encode(deletion)) }
	}
	return result, errors.Join(errDeletion, errLevel)
}

// describeHold returns a line that warns the signers of a proposal, if an operator has stopped the deletion.
func (s State) describeHold() ([]string, error) {
	deletion, _, errDeletion := s.Deletion()
	coversPrunes, errLevel := s.AtLeast(levelStopCoversPrunes)
	if err := errors.Join(errDeletion, errLevel); err != nil || !coversPrunes || !deletion.IsStopped {
		return nil, err
	}
	return []string{"hold: an operator has stopped the deletion of log entries. Find out why before you sign"}, nil
}
