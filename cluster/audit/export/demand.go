package export

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// demand is what an auditor expects of a copy of the log. The exporter has no say in it.
type demand struct {
	// period can have open ends. An open start is the earlier checkpoint or the log's first entry, and an open end is
	// the copy's checkpoint.
	period Asked
	maxAge time.Duration // of the copy's last entry; 0: any
}

// DefaultMaxAge is how old a copy's last entry may be if the period has no end. A daily export is within it.
const DefaultMaxAge = 26 * time.Hour

// MaxAgeHelp describes --max-age.
const MaxAgeHelp = "Maximum age of the last entry, such as 1h (default: 26h, or no limit with --to)"

// ParseMaxAge checks an auditor's period, and returns the maximum age that --max-age gives it. 0 means any age.
func ParseMaxAge(text string, period Asked) (time.Duration, error) {
	if _, _, err := parseRange(period.From, period.To); err != nil {
		return 0, err
	}
	if text == "" && period.To == "" {
		return DefaultMaxAge, nil
	}
	if text == "" {
		return 0, nil
	}

	maxAge, err := time.ParseDuration(text)
	if err != nil || maxAge <= 0 {
		return 0, fmt.Errorf("--max-age %q must be a positive time in hours or minutes, such as 26h or 30m", text)
	}
	return maxAge, nil
}

// maxClockLead is how far an export's last entry may be in the auditor's future. Without a limit, an export from nodes
// whose clocks were a year ahead would count as fresh for a year.
const maxClockLead = time.Hour

// resolvePeriod fills the open ends of the auditor's period. sinceEnd is the index after the earlier checkpoint, or
// noIndex.
func (d demand) resolvePeriod(m *Manifest, sinceEnd int64) Asked {
	period := d.period
	if period.From == "" && sinceEnd != noIndex {
		period.From = strconv.FormatInt(sinceEnd, 10)
	}

	// An export that has all entries up to its checkpoint can claim a later end. That only asks more of it.
	end := m.Asked.To
	if m.To < m.endIndex() {
		end = strconv.FormatInt(m.endIndex()-1, 10)
	}
	return fillOpenEnds(period, Asked{To: end})
}

// fillOpenEnds takes the ends that a period lacks from another one. It takes none if the period lies outside that one.
func fillOpenEnds(period, other Asked) Asked {
	filled := Asked{From: cmp.Or(period.From, other.From), To: cmp.Or(period.To, other.To)}
	if _, _, err := parseRange(filled.From, filled.To); err != nil {
		return period
	}
	return filled
}

// findStaleGaps returns a gap if a copy with this last entry isn't fresh. It goes by that entry's signed time, because
// the signatures of P-256 keys have none.
func (d demand) findStaleGaps(last Mark, sinceEnd int64) []Gap {
	var text string
	switch age := time.Since(last.Time); {
	case d.maxAge == 0:
		return nil
	case last.Index < sinceEnd:
		text = fmt.Sprintf("This copy ends at %s, so it has nothing that is newer than the earlier checkpoint. "+
			"Ask for a new export.", last)
	case age > d.maxAge:
		text = fmt.Sprintf("This copy ends at %s, which is %s ago, and the maximum age is %s. Ask for a new export.",
			last, age.Round(time.Second), d.maxAge)
	case -age > maxClockLead:
		text = fmt.Sprintf("This copy ends at %s, which is in the future, so its age is unknown. "+
			"Check the clocks of this computer and of the servers.", last)
	default:
		return nil
	}
	return []Gap{{Kind: GapStale, After: &last, Text: text}}
}

// ErrIncomplete says that a copy of the log is genuine, but isn't complete or isn't fresh.
var ErrIncomplete = errors.New("the copy of the log is genuine, but incomplete")

// ErrNotChecked says that a copy of the log is genuine and complete, but that something else which the auditor has
// asked for couldn't be judged.
var ErrNotChecked = errors.New("not checked")

// Explain says in sentences what the copy lacks, and which period it does cover.
func (v *Verdict) Explain() string {
	var texts []string
	for _, gap := range v.Gaps {
		texts = append(texts, gap.Text)
	}
	if v.Covers != nil {
		texts = append(texts, v.Covers.Text)
	}
	return strings.Join(texts, " ")
}

// Check returns ErrIncomplete with its explanation, unless the copy is complete.
func (v *Verdict) Check() error {
	if v.Complete {
		return nil
	}
	return &IncompleteError{*v}
}

// IncompleteError is ErrIncomplete with its verdict.
type IncompleteError struct{ Verdict }

func (e *IncompleteError) Error() string { return fmt.Sprintf("%v. %s", ErrIncomplete, e.Explain()) }

func (e *IncompleteError) Unwrap() error { return ErrIncomplete }

// Check returns nil if the answer to all that the auditor has asked is yes. Otherwise, it returns the gravest reason:
// an error for which Refused is true, ErrIncomplete, or ErrNotChecked.
func (r *Report) Check() error {
	return cmp.Or(r.Tokens.CheckNoneIsWrong(), r.Verdict.Check(), r.Tokens.checkAllKeptAreCompared(), r.checkSince())
}

func (r *Report) checkSince() error {
	if r.Since == nil || r.Since.Lost == 0 {
		return nil
	}
	return fmt.Errorf("%w: a restore has lost entries of the earlier checkpoint, so it proves nothing. "+
		"Give --since an export from before the backup", ErrNotChecked)
}
