//go:build e2e

package audit

import (
	"slices"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/audit/export"
)

// period is a row of slots. It includes from, and ends before to.
type period struct{ from, to time.Time }

var endOfTime = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

func (p period) String() string { return formatSlot(p.from) + " to " + formatSlot(p.to) }

func (p period) isEmpty() bool { return !p.from.Before(p.to) }

func (p period) has(at time.Time) bool { return !at.Before(p.from) && at.Before(p.to) }

func (p period) intersect(other period) period {
	return period{laterOf(p.from, other.from), earlierOf(p.to, other.to)}
}

// isCoveredBy reports whether each slot is in one of the other periods.
func (p period) isCoveredBy(others []period) bool {
	for !p.isEmpty() {
		i := slices.IndexFunc(others, func(other period) bool { return other.has(p.from) })
		if i < 0 {
			return false
		}
		p.from = others[i].to
	}
	return true
}

// asRange writes the period as an auditor does: with its end included, and with days where that is possible.
func (p period) asRange() export.Asked {
	layoutOf := func(bound time.Time) string {
		if bound.Truncate(site.Day).Equal(bound) {
			return time.DateOnly
		}
		return time.RFC3339
	}
	return export.Asked{From: p.from.Format(layoutOf(p.from)), To: p.to.Add(-time.Second).Format(layoutOf(p.to))}
}

// addFlags returns a command with --from and --to.
func (p period) addFlags(command ...string) []string {
	asked := p.asRange()
	return append(command, "--from", asked.From, "--to", asked.To)
}

func earlierOf(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }

func laterOf(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
