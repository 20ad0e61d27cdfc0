package export

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/cluster/audit"
)

// maxClockCorrections is how many corrections a verdict lists. Further ones widen the period of the last.
const maxClockCorrections = 1000

// errUnreliableTime says that a token can't be checked in full.
var errUnreliableTime = errors.New("the servers' clocks were wrong or had just been corrected, " +
	"so its times can't be checked")

// addClockCorrections records corrections that are larger than the usual inaccuracy of an entry's time.
func (c *Coverage) addClockCorrections(corrections ...audit.ClockCorrection) {
	for _, correction := range corrections {
		switch {
		case correction.From-correction.To <= audit.ClockSlack || slices.Contains(c.corrections, correction):
		case len(c.corrections) < maxClockCorrections:
			c.corrections = append(c.corrections, correction)
		default:
			last := &c.corrections[len(c.corrections)-1]
			last.Since, last.From = min(last.Since, correction.Since), max(last.From, correction.From)
		}
	}
}

// isTimeUnreliable reports whether an entry with this time may have been written much earlier.
func (c *Coverage) isTimeUnreliable(milli int64) bool {
	return slices.ContainsFunc(c.corrections, func(correction audit.ClockCorrection) bool {
		return correction.Since < milli && milli <= correction.From
	})
}

// findClockGaps returns a gap for each correction whose unreliable times touch a period.
func (c *Coverage) findClockGaps(from, to rangeBound) (gaps []Gap) {
	if len(c.spans) == 0 {
		return nil
	}
	start, end := c.spans[0].first.Time.UnixMilli(), c.LastEntry().Time.UnixMilli()
	if from.kind == boundTime {
		start = from.milli
	}
	if to.kind == boundTime {
		end = to.milli
	}

	for _, correction := range c.corrections {
		if start <= correction.From && end > correction.Since {
			gaps = append(gaps, Gap{Kind: GapClock, Text: describeClockCorrection(correction)})
		}
	}
	return gaps
}

func describeClockCorrection(correction audit.ClockCorrection) string {
	format := func(milli int64) string { return time.UnixMilli(milli).UTC().Format(time.DateTime) + " UTC" }
	return fmt.Sprintf("The log's times from %s to %s are unreliable. The servers' clocks were ahead, and were "+
		"corrected at %s. No entry is lost because of that, but entries of that period are dated too late, and "+
		"earlier ones may be. To see them all, make a report that covers that whole period.",
		format(correction.Since), format(correction.From), format(correction.To))
}
