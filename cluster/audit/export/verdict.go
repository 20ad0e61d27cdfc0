package export

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/cluster/audit"
)

// Verdict says whether a copy of the log is proved to have every entry of a period.
type Verdict struct {
	Complete bool  `json:"complete"`
	Gaps     []Gap `json:"gaps"` // the oldest first, then those of the kinds GapClock and GapStale
	// Covers is a period for which an incomplete copy is complete; nil if there is none.
	Covers *Covered `json:"covers,omitempty"`
}

// Covered is a period for which a copy of the log is complete.
type Covered struct {
	Asked
	Text string `json:"text"` // the same in sentences, with advice
}

// Coverage records which entries a copy of the log has, and gives the verdict on any period. Exports, reports and the
// archive all use it. The zero value has no entries.
type Coverage struct {
	spans     []span
	trees     map[string]Tree // by name
	logEnd    int64           // the index after the last entry that is known to be signed
	deletions []int64         // indices before which the nodes have deleted entries

	corrections []audit.ClockCorrection
}

// span is a run of consecutive entries, without a restore between any two of them.
type span struct {
	first, last Mark
	isRestored  bool  // its first entry records a restore
	lost        int64 // how many entries that restore is known to have lost
	notRestored int64 // how many older entries were missing from its backup
}

// AddTree records a tree of the log: the index of its first entry, and its signed size.
func (c *Coverage) AddTree(name string, first, size int64) {
	if c.trees == nil {
		c.trees = map[string]Tree{}
	}
	c.trees[name] = Tree{First: first, Size: size}
	c.logEnd = max(c.logEnd, first+size)
}

// AddEntry records a verified entry. Entries must come in the order of their indices, after their trees.
func (c *Coverage) AddEntry(e *audit.Entry) {
	if tree, position, isDeletion := ParseDeletion(e); isDeletion {
		if t, isKnown := c.trees[tree]; isKnown {
			c.deletions = append(c.deletions, t.First+position)
		}
		if last := len(c.spans) - 1; last >= 0 && strings.HasSuffix(e.Detail, audit.DetailNotRestored) {
			c.spans[last].notRestored += position
		}
	}
	if e.Operation == audit.OpCorrectClock {
		if correction, err := audit.ParseClockCorrection(e.Detail); err == nil {
			c.addClockCorrections(correction)
		}
	}

	mark := Mark{Index: e.Index, Time: time.UnixMilli(e.Time).UTC()}
	switch last := len(c.spans) - 1; {
	case e.Operation == audit.OpBeginEpoch:
		before, _ := e.Before() // the verifier has read it
		c.spans = append(c.spans, span{first: mark, last: mark, isRestored: true, lost: countKnownLost(before)})
	case last >= 0 && c.spans[last].last.Index+1 == e.Index:
		c.spans[last].last = mark
	default:
		c.spans = append(c.spans, span{first: mark, last: mark})
	}
}

// LastEntry returns the copy's last entry, or the zero Mark if it has none.
func (c *Coverage) LastEntry() Mark {
	if len(c.spans) == 0 {
		return Mark{}
	}
	return c.spans[len(c.spans)-1].last
}

// UnbrokenFrom returns the entry from which the copy lacks none up to its last, or the zero Mark if it has none.
// A restore is no break, because the log itself lacks that time.
func (c *Coverage) UnbrokenFrom() (first Mark) {
	for i, s := range c.spans {
		if i == 0 || c.spans[i-1].last.Index+1 < s.first.Index {
			first = s.first
		}
	}
	return first
}

// Judge gives the verdict on a period. An open start is the log's first entry, and an open end is the copy's last one.
// That entry may be at most maxAge old, unless maxAge is 0.
//
// Times never run backwards in the log. So whatever the copy lacks between two of its entries has happened between
// their times, and a period is complete only if it touches no such interval.
func (c *Coverage) Judge(period Asked, maxAge time.Duration) (Verdict, error) {
	from, to, err := parseRange(period.From, period.To)
	if err != nil {
		return Verdict{}, err
	}

	verdict := c.judge(from, to)
	c.finishVerdict(&verdict, demand{maxAge: maxAge}.findStaleGaps(c.LastEntry(), noIndex), Asked{})
	return verdict, nil
}

// finishVerdict adds the gaps of a stale copy to a verdict. If that is incomplete, it also says what is covered.
// claimed is the period that the exporter has named, if any.
func (c *Coverage) finishVerdict(verdict *Verdict, stale []Gap, claimed Asked) {
	verdict.Gaps = append(verdict.Gaps, stale...)
	verdict.Complete = len(verdict.Gaps) == 0
	if !verdict.Complete {
		verdict.Covers = c.findCoveredPeriod(claimed)
	}
}

// findCoveredPeriod returns the claimed period if that is complete, or else the longest run of entries if that is.
func (c *Coverage) findCoveredPeriod(claimed Asked) *Covered {
	const text = "This copy is complete from %s to %s. If that is the period that you audit, give only --from %s --to %s."
	if claimed.From != "" && claimed.To != "" && c.isComplete(claimed) {
		return &Covered{claimed, fmt.Sprintf(text, claimed.From, claimed.To, claimed.From, claimed.To)}
	}
	if len(c.spans) == 0 {
		return nil
	}

	longest := slices.MaxFunc(c.spans, func(a, b span) int {
		return cmp.Compare(a.last.Index-a.first.Index, b.last.Index-b.first.Index)
	})
	if longest.isRestored { // the lost entries begin at the index of the restore's own
		longest.first.Index++
	}
	run := Asked{From: strconv.FormatInt(longest.first.Index, 10), To: strconv.FormatInt(longest.last.Index, 10)}
	if !c.isComplete(run) {
		return nil
	}
	return &Covered{run, fmt.Sprintf(text, longest.first, longest.last, run.From, run.To)}
}

func (c *Coverage) isComplete(period Asked) bool {
	from, to, err := parseRange(period.From, period.To)
	return err == nil && c.judge(from, to).Complete
}

func (c *Coverage) judge(from, to rangeBound) Verdict {
	gaps := []Gap{}
	var previous *Mark // the last entry of the span before
	for _, s := range c.spans {
		after := cmp.Or(previous, &Mark{Index: -1})
		afterTime, firstTime := after.Time.UnixMilli(), s.first.Time.UnixMilli()

		lacksEntries := after.Index+1 < s.first.Index
		touchesPeriod := !to.isEntryAfter(after.Index+1, afterTime) && !from.isEntryBefore(s.first.Index-1, firstTime)
		beginsAfterPeriod := previous == nil && to.isEntryAfter(s.first.Index, firstTime)
		if lacksEntries && (touchesPeriod || beginsAfterPeriod) {
			firstAbsent := after.Index + 1
			if from.kind == boundIndex && from.index < s.first.Index {
				firstAbsent = max(firstAbsent, from.index)
			}
			gaps = append(gaps, Gap{Kind: c.explainAbsence(firstAbsent), After: previous, Before: &s.first})
		}

		// The first entry that a restore has lost had the index that the restore's own entry has now.
		if s.isRestored && !to.isEntryAfter(s.first.Index, afterTime) && !from.isEntryBefore(s.first.Index, firstTime) {
			gaps = append(gaps, Gap{
				Kind: GapRestore, After: previous, Before: &s.first, Lost: s.lost, NotRestored: s.notRestored,
			})
		}
		previous = &s.last
	}

	if previous == nil {
		gaps = append(gaps, Gap{Kind: GapMissing})
	} else if !provesEnd(*previous, from, to) {
		gaps = append(gaps, Gap{Kind: c.explainAbsence(previous.Index + 1), After: previous})
	}

	for i := range gaps {
		gaps[i].Text = gaps[i].describe()
	}
	gaps = append(gaps, c.findClockGaps(from, to)...)
	return Verdict{Complete: len(gaps) == 0, Gaps: gaps}
}

// provesEnd reports whether a copy's last entry shows that no later entry can belong to the period.
func provesEnd(last Mark, from, to rangeBound) bool {
	if from.isEntryBefore(last.Index, last.Time.UnixMilli()) {
		return false
	}
	return to.kind == boundOpen || to.isEntryAfter(last.Index+1, last.Time.UnixMilli())
}

// explainAbsence says why the copy lacks the entry with an index.
func (c *Coverage) explainAbsence(index int64) GapKind {
	switch {
	case index >= c.logEnd:
		return GapUnsignedEnd
	case slices.ContainsFunc(c.deletions, func(before int64) bool { return index < before }):
		return GapDeleted
	}
	return GapMissing
}

// countKnownLost returns by how many entries the newest checkpoint that the operators knew was ahead of their backup.
func countKnownLost(before audit.Before) int64 {
	origin, size, _, err := audit.ParseCheckpointText(before.Known)
	if err != nil || origin != before.Origin {
		return 0
	}
	return max(size-before.Size, 0)
}
