package tabular

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"strongroom.internal/appliance/internal/base/spreadsheet"
)

// Subject is what the rows of a table are about. It decides which columns can say that a row is not in use.
type Subject int

// The things that the rows of a table can describe: people or OTP tokens. A person whose status is "locked" still
// counts as active, because any stranger can cause a lock.
const (
	NoSubject Subject = iota
	People
	Tokens
)

// stateKind is the way in which a column marks a person or a token as disabled.
type stateKind int

const (
	noState stateKind = iota
	trueIfInUse
	trueIfNotInUse
	trueIfLocked
	statusWord
	accountControlFlags // Active Directory
	lockedTime          // the password policy of OpenLDAP
	sambaFlags          // D among the letters
	lastDay             // a date that is over
	windowsExpiry       // accountExpires
	chosenValues        // --disabled-if and --active-if
	ignoredValues       // --ignore-column
)

// IsNull reports whether a value is what databases and Python write for no value.
func IsNull(value string) bool {
	return slices.Contains([]string{"none", "null", `\n`, "n/a", "nan", "-"}, strings.ToLower(value))
}

// stateColumn is a column that can say that a row is not in use.
type stateColumn struct {
	index int
	kind  stateKind

	disabled, active []string // for chosenValues, as normalizeState returns them
}

// findStateColumns finds the columns that the user names, and those with a known name. choice may be nil.
func (t *Table) findStateColumns(choice *StateChoice) {
	if t.subject == NoSubject {
		return
	}

	for i := range t.header.width {
		names := []string{t.header.At(i), numberedName(i)}
		choice.markSeen(names...)
		column := choice.findRule(names...)
		if column.kind == noState {
			column.kind = t.findStateKind(i)
		}
		if column.index = i; column.kind != noState {
			t.states = append(t.states, column)
		}
	}
}

func (t *Table) findStateKind(index int) stateKind {
	name := normalizeName(t.header.At(index))
	hasStatus := func(row Row) bool { return notInUse[normalizeName(row.At(index))] }
	isFirstOfName := func() bool { return t.header.findCell(name) == index } // which bounds the samples

	switch kind := stateKindOf(name); {
	case kind == trueIfLocked && t.subject != Tokens:
		return noState
	case statusOrRegion.MatchString(name) && isFirstOfName() && slices.ContainsFunc(t.sampleRows(), hasStatus):
		return statusWord
	default:
		return kind
	}
}

// stateKindOf returns how a column with this name marks rows as disabled, or noState if the name is not a known status
// column. The name must come from normalizeName.
func stateKindOf(name string) stateKind {
	return cmp.Or(stateColumns[name], stateColumns[nameFiller.ReplaceAllString(name, "")])
}

// CheckInUse returns an error if a status column marks the row's person or token as disabled, or has a value that can't
// be read. isGuess is true if an unknown status word or an unclear date was taken to mean active.
func (r Row) CheckInUse() (isGuess bool, err error) {
	for _, column := range r.table.states {
		value := r.At(column.index)
		name := strings.ToLower(cmp.Or(r.table.header.At(column.index), strconv.Itoa(column.index+1)))
		isInUse, isKnown := column.interpret(value, r.table.subject)
		switch {
		case column.kind != ignoredValues && !utf8.ValidString(value):
			return false, notUTF8InTable(r.table.describeValueIn(column.index))
		case isKnown && !isInUse:
			return false, fmt.Errorf("its column %s says that this person or token is not in use", name)
		case isKnown:
		case column.kind == statusWord && spreadsheet.Damage(value) == nil, column.kind == lastDay, column.kind == windowsExpiry:
			isGuess = true
		case column.kind == statusWord || column.kind == accountControlFlags:
			return false, fmt.Errorf(
				"its column %s can't be read, and may say that this person or token is not in use", name)
		default:
			return false, fmt.Errorf("its column %s must be true or false", name)
		}
	}
	return isGuess, nil
}

func (c stateColumn) interpret(value string, subject Subject) (isInUse, isKnown bool) {
	switch {
	case c.kind == chosenValues:
		return c.allowsValue(value), true
	case c.kind == ignoredValues, value == "", IsNull(value):
		return true, true
	}
	return c.kind.interpret(value, subject)
}

func (k stateKind) interpret(value string, subject Subject) (isInUse, isKnown bool) {
	const accountDisabled = 2
	const lockedForGood = "00000101" // the first day of the year 0; programs write its time with and without seconds
	word := normalizeName(value)
	isNegated := k == trueIfNotInUse || k == trueIfLocked
	switch {
	case k == accountControlFlags:
		flags, err := strconv.ParseUint(value, 0, 32)
		return flags&accountDisabled == 0, err == nil
	case k == lockedTime:
		return !strings.HasPrefix(value, lockedForGood), true
	case k == sambaFlags:
		return !strings.Contains(value, "D"), true
	case k == lastDay:
		return interpretLastDay(value, time.Now())
	case k == windowsExpiry:
		return interpretWindowsExpiry(value, time.Now())
	case isNegated && crosses[word]: // somebody may have crossed the leavers off
		return false, false
	case yes[word]:
		return !isNegated, true
	case no[word]:
		return isNegated, true
	case notInUse[word], missingTokens[word], subject == Tokens && word == "locked":
		return false, true
	}
	return true, inUse[word] || subject == People && passingStates[word]
}
