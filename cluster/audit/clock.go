package audit

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// OpCorrectClock is the operation of the entry that records a ClockCorrection.
const OpCorrectClock = "correct-clock"

// ClockCorrection says that the nodes' clocks were ahead, and were set back. Times in the log never run backwards, so
// later entries have the time From until the clocks reach it. All times are in Unix milliseconds.
type ClockCorrection struct {
	From int64 `cbor:"1,keyasint"` // the latest time that the cluster had recorded
	To   int64 `cbor:"2,keyasint"` // the time after the correction
	// Since is the latest time at which the clocks can have jumped ahead. The log doesn't show whether it was earlier.
	Since int64 `cbor:"3,keyasint"`
}

const (
	correctionFormat     = "from %s to %s and ahead since %s or earlier"
	correctionTimeFormat = "2006-01-02T15:04:05.000Z"

	// correctionComment begins a line of a policy that names a correction. The correction's entry is dated after the
	// period that it concerns, so an export of that period doesn't contain it.
	correctionComment = "# clocks-corrected "
)

// String returns the detail of the correction's entry.
func (c ClockCorrection) String() string {
	format := func(milli int64) string { return time.UnixMilli(milli).UTC().Format(correctionTimeFormat) }
	return fmt.Sprintf(correctionFormat, format(c.From), format(c.To), format(c.Since))
}

// ParseClockCorrection reads what String returns.
func ParseClockCorrection(text string) (ClockCorrection, error) {
	var from, to, since string
	_, err := fmt.Sscanf(text, correctionFormat, &from, &to, &since)

	parse := func(field string) int64 {
		at, errField := time.Parse(correctionTimeFormat, field)
		err = errors.Join(err, errField)
		return at.UnixMilli()
	}
	correction := ClockCorrection{From: parse(from), To: parse(to), Since: parse(since)}
	return correction, err
}

// AppendClockCorrections adds a comment for each correction to the text of a policy.
func AppendClockCorrections(policy []byte, corrections []ClockCorrection) []byte {
	for _, correction := range corrections {
		policy = fmt.Appendf(policy, "%s%s\n", correctionComment, correction)
	}
	return policy
}

// FindClockCorrections returns the corrections in the comments of a policy. Nobody has signed them, so they may put
// times in doubt, but must never vouch for any.
func FindClockCorrections(policy []byte) (corrections []ClockCorrection) {
	for line := range strings.Lines(string(policy)) {
		text, isCorrection := strings.CutPrefix(line, correctionComment)
		if !isCorrection {
			continue
		}
		if correction, err := ParseClockCorrection(text); err == nil {
			corrections = append(corrections, correction)
		}
	}
	return corrections
}
