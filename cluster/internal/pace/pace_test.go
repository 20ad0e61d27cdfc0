package pace

import (
	"testing"
	"time"
)

func TestSlowSignaturesAreMadeLessOften(t *testing.T) {
	for took, want := range map[time.Duration]time.Duration{
		0:                      time.Second,
		100 * time.Millisecond: time.Second,
		316 * time.Millisecond: 3160 * time.Millisecond,
		582 * time.Millisecond: 5 * time.Second,
		time.Hour:              5 * time.Second,
	} {
		if got := Interval(time.Second, took); got != want {
			t.Errorf("signatures that take %v are repeated after %v, want %v", took, got, want)
		}
	}
}
