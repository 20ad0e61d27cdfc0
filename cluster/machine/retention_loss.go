package machine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
)

// KeepCopiesFrom is the act that lets keepers' copies of the log lack the entries before a day. Operators approve it to
// accept a loss, or before old exports are deleted on purpose. It deletes nothing, and an earlier day undoes it.
type KeepCopiesFrom struct {
	Day    account.Time `cbor:"1,keyasint"`           // midnight in UTC
	Keeper *Keeper      `cbor:"2,keyasint,omitempty"` // nil: all keepers, also future ones
}

const allKeepers = "all"

// keepFromKey names the record with the day of one keeper, or of all if keeper is nil.
func keepFromKey(keeper *Keeper) string {
	if keeper == nil {
		return keepFromPrefix + allKeepers
	}
	return fmt.Sprintf("%s%x", keepFromPrefix, keeper.Key)
}

func formatDay(day account.Time) string {
	date, _, _ := strings.Cut(rfc3339(day), "T")
	return date
}

// IsTooLate reports whether the day is after tomorrow, which would accept losses that haven't happened yet. Tomorrow is
// the first whole day of a copy that begins today.
func (q *KeepCopiesFrom) IsTooLate(now account.Time) bool { return q.Day > now+dayLength }

func (q *KeepCopiesFrom) check(string) error {
	if q.Day < 0 || q.Day%dayLength != 0 {
		return errors.New("the day from which copies of the log are kept must begin at midnight in UTC")
	}
	if q.Keeper != nil && !keeperNamePattern.MatchString(q.Keeper.Name) {
		return errors.New("the keeper's name is malformed")
	}
	return nil
}

func (q *KeepCopiesFrom) changedRecord() string { return keepFromKey(q.Keeper) }

func (q *KeepCopiesFrom) describeKeepers() string {
	if q.Keeper == nil {
		return allKeepers
	}
	return "only " + q.Keeper.Name
}

func (q *KeepCopiesFrom) textLines(state State) ([]string, error) {
	hold, errHold := state.describeHold()
	oldDay, errDay := readOrZero[account.Time](state, q.changedRecord())
	old := "the beginning"
	if oldDay != 0 {
		old = formatDay(oldDay)
	}

	return append([]string{
		"act: keep-copies-from",
		"keepers: " + q.describeKeepers(),
		fmt.Sprintf("day: %s -> %s", old, formatDay(q.Day)),
		"effect: entries before this day may be lost or deleted from these copies without a warning",
	}, hold...), errors.Join(errHold, errDay)
}

func (q *KeepCopiesFrom) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{
		operation: "keep-log-copies-from", detail: fmt.Sprintf("%s; keepers: %s", formatDay(q.Day), q.describeKeepers()),
	}, outcome: account.RefusedByPolicy}
	isKnown, errLevel := State{tx}.AtLeast(levelCopyReports)
	deletion, _, errDeletion := State{tx}.Deletion()
	logTime, errTime := State{tx}.EntryTime(now)
	if err := errors.Join(errLevel, errDeletion, errTime); err != nil || !isKnown || q.IsTooLate(logTime) {
		return result, err
	}
	if q.Keeper != nil && !slices.Contains(deletion.Keepers, *q.Keeper) {
		result.outcome = account.NotFound
		return result, nil
	}

	result.outcome = account.Done
	result.write = func() { tx.Set([]byte(q.changedRecord()), Encode(q.Day)) }
	return result, nil
}
