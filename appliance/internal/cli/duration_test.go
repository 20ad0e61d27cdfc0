package cli

import (
	"testing"
	"time"
)

func TestDurationsTakeWholeDays(t *testing.T) {
	for text, hours := range map[string]time.Duration{"100d": 2400, "-2d": -48, "36h": 36, "d": 0, "1.5d": 0, "100": 0, "213504d": 0} {
		var got time.Duration
		if err := newDurationFlag(&got, 0).Set(text); got != hours*time.Hour || (err != nil) != (hours == 0) {
			t.Errorf("%q is read as %v, %v", text, got, err)
		}
	}
}
