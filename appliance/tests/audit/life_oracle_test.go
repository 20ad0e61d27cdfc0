//go:build e2e

package audit

import (
	"fmt"
	"slices"

	"strongroom.internal/cluster/audit/export"
)

// judgeGaps lists the faults of a verdict: each loss that it doesn't name, and each gap where nothing can be missing.
func (l *life) judgeGaps(given evidence, p period, gaps []export.Gap) (faults []string) {
	future := period{l.slot.Add(slotLength), endOfTime}
	for _, unproved := range append(slices.Clone(l.losses), future) {
		if part := unproved.intersect(p); !part.isCoveredBy(listGapPeriods(gaps)) {
			faults = append(faults, fmt.Sprintf("FALSE REASSURANCE: the log can't show %v, and no gap says so", part))
		}
	}

	for _, gap := range gaps {
		claimed := findGapPeriod(gap).intersect(p)
		if claimed.isEmpty() || !claimed.isCoveredBy(l.listPossibleGaps(given, gap.Kind)) {
			faults = append(faults, "FALSE ALARM: "+gap.Text)
		}
	}
	return faults
}

// listPossibleGaps returns the times for which a verdict may name a gap of a kind.
func (l *life) listPossibleGaps(given evidence, kind export.GapKind) []period {
	switch {
	case kind == export.GapRestore:
		return l.losses
	case kind == export.GapUnsignedEnd:
		return []period{{l.slot, endOfTime}}
	case kind == export.GapDeleted && given.isFromNode && !l.deletableBefore.IsZero():
		return append(l.listPossibleGaps(given, export.GapMissing), l.widenToDeeds(period{to: l.deletableBefore}))
	case kind == export.GapMissing && !given.leftOut.isEmpty():
		return []period{l.widenToDeeds(given.leftOut)}
	}
	return nil
}

// widenToDeeds extends a period to the nearest deeds around it. A verdict knows a gap only by the entries on either side.
func (l *life) widenToDeeds(p period) period {
	wide := period{to: endOfTime}
	for _, d := range l.deeds {
		switch {
		case d.isLost:
		case d.Slot.Before(p.from):
			wide.from = d.Slot
		case !d.Slot.Before(p.to):
			wide.to = earlierOf(wide.to, d.Slot.Add(slotLength))
		}
	}
	return wide
}

// judgeRows compares a report's rows with the life's list, in all slots that the report claims to have.
// A restore excuses only the rows that it has really lost.
func (l *life) judgeRows(p period, gaps []export.Gap, reported []lifeRow) (faults []string) {
	var done []lifeRow
	for _, d := range l.deeds {
		if !d.isLost && p.has(d.Slot) {
			done = append(done, d.lifeRow)
		}
	}

	isExcused := func(row lifeRow) bool {
		return slices.ContainsFunc(gaps, func(gap export.Gap) bool {
			return gap.Kind != export.GapRestore && findGapPeriod(gap).has(row.Slot)
		})
	}
	return diffRows(slices.DeleteFunc(done, isExcused), slices.DeleteFunc(reported, isExcused))
}

// findGapPeriod returns the slots that a gap touches.
func findGapPeriod(gap export.Gap) period {
	p := period{to: endOfTime}
	if gap.After != nil {
		p.from = gap.After.Time.UTC().Truncate(slotLength)
	}
	if gap.Before != nil {
		p.to = gap.Before.Time.UTC().Truncate(slotLength).Add(slotLength)
	}
	return p
}

func listGapPeriods(gaps []export.Gap) (periods []period) {
	for _, gap := range gaps {
		periods = append(periods, findGapPeriod(gap))
	}
	return periods
}

func describeGaps(gaps []export.Gap) (texts []string) {
	for _, gap := range gaps {
		texts = append(texts, fmt.Sprint(gap.Kind, " ", findGapPeriod(gap)))
	}
	return texts
}
