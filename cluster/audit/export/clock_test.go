package export_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/audittest"
	"strongroom.internal/cluster/audit/export"
)

// correctedLog is a log whose policy names a clock correction, as that of a cluster does.
type correctedLog struct {
	*audittest.Log
	correction audit.ClockCorrection
}

func (l correctedLog) Policy(ctx context.Context) ([]byte, error) {
	policy, err := l.Log.Policy(ctx)
	return audit.AppendClockCorrections(policy, []audit.ClockCorrection{l.correction}), err
}

// On 5 January the clocks showed the 8th. The correction's entry is so far away that an export of the 5th lacks it.
func TestVerdictNamesThePeriodOfAClockError(t *testing.T) {
	noonOf := func(day int) int64 { return time.Date(2026, 1, day, 12, 0, 0, 0, time.UTC).UnixMilli() }
	correction := audit.ClockCorrection{Since: noonOf(4), To: noonOf(5), From: noonOf(8)}
	log := makeLog(t, audittest.Config{Trees: []int64{600}, Edit: func(_ string, index int64, _ []byte) []byte {
		entry := audit.Entry{Index: index, Operation: "write-remark", Outcome: "done", Time: correction.From}
		switch index {
		case 0, 1, 2, 3:
			entry.Time = noonOf(int(index) + 1)
		case 590:
			entry.Operation, entry.Detail = audit.OpCorrectClock, correction.String()
		case 599:
			entry.Time = noonOf(10)
		}
		return entry.AppendJSON(nil)
	}})
	text, err := log.Policy(t.Context())
	failIfError(t, err)
	policy, err := audit.ParsePolicy(text)
	failIfError(t, err)

	cluster := correctedLog{log, correction}
	for _, c := range []struct {
		day        string
		source     export.Source
		isComplete bool
	}{
		{"2026-01-03", cluster, true},
		{"2026-01-05", cluster, false},
		{"2026-01-08", cluster, false},
		{"2026-01-08", log, false}, // the entry alone is enough
		{"2026-01-09", cluster, true},
	} {
		out := t.TempDir() + "/log"
		_, err := export.Run(t.Context(), c.source, export.Config{Out: out, Asked: export.Asked{From: c.day, To: c.day}})
		failIfError(t, err)
		opened, err := export.Open(out)
		failIfError(t, err)
		report, err := export.Verify(t.Context(), opened, export.Options{Policy: policy})
		failIfError(t, err)

		const period = "from 2026-01-04 12:00:00 UTC to 2026-01-08 12:00:00 UTC are unreliable"
		namesPeriod := len(report.Gaps) == 1 && strings.Contains(report.Gaps[0].Text, period)
		if report.Complete != c.isComplete || namesPeriod == c.isComplete {
			t.Errorf("%s: %+v", c.day, report.Verdict)
		}
		report.Close()
		failIfError(t, opened.Close())
	}
}
