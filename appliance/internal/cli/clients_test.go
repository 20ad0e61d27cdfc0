package cli

import (
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func TestOperatorsAreWarnedBeforeAClientEnds(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2026, 7, 1+n, 0, 0, 0, 0, time.UTC) }
	for name, c := range map[string]struct {
		client wire.Client
		want   string
	}{
		"renewed":     {wire.Client{EndsAt: day(6), RenewUntil: day(300)}, ""},
		"not renewed": {wire.Client{EndsAt: day(1), RenewUntil: day(300)}, "key ends at 2026-07-02"},
		"last weeks":  {wire.Client{EndsAt: day(6), RenewUntil: day(20)}, "admission ends at 2026-07-21"},
		"last key":    {wire.Client{EndsAt: day(1), RenewUntil: day(1)}, "admission ends"},
		"ended":       {wire.Client{EndsAt: day(-1), RenewUntil: day(1)}, ""},
		"replaced":    {wire.Client{EndsAt: day(1), RenewUntil: day(1), Replaced: true}, ""},
		"suspended":   {wire.Client{EndsAt: day(1), RenewUntil: day(1), Suspended: true}, ""},
	} {
		got := strings.Join(endingClients([]wire.Client{c.client}, day(0)), "")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
