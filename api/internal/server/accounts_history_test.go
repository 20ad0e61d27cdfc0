package server

import (
	"slices"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func TestHistorySaysWhichLimitHasCutIt(t *testing.T) {
	from := time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct{ refused, admitted int }{
		{shownRefusals, shownAdmissions}, {10 * shownAdmissions, 1}, {1, shownAdmissions + 1},
	} {
		history := wire.History{SignIns: slices.Concat(
			slices.Repeat([]wire.PastSignIn{{At: from, Result: "refused"}}, c.refused),
			slices.Repeat([]wire.PastSignIn{{At: from, Result: "admitted"}}, c.admitted),
			[]wire.PastSignIn{{At: from.Add(-time.Second), Result: "admitted"}},
		)}
		trimSignIns(&history, from, nil)

		if want := min(c.refused, shownRefusals) + min(c.admitted, shownAdmissions); len(history.SignIns) != want {
			t.Errorf("%+v: %d rows are left, want %d", c, len(history.SignIns), want)
		}
		if history.Truncated != (c.admitted > shownAdmissions) || history.RefusalsTruncated != (c.refused > shownRefusals) {
			t.Errorf("%+v: truncated %t, refusals truncated %t", c, history.Truncated, history.RefusalsTruncated)
		}
	}
}
