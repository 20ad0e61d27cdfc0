package activity

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestCommandTimeNeedsThreeSlowOrdinaryCommands(t *testing.T) {
	const fast, slow = time.Millisecond, 2 * time.Second
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		for i, step := range []struct {
			kind        Kind
			takes, want time.Duration
		}{
			{Ordinary, fast, 0},
			{Ordinary, fast, 0},
			{Ordinary, fast, fast},
			{Lengthy, slow, fast},
			{Lengthy, slow, fast},
			{Lengthy, slow, fast},
			{Ordinary, slow, fast},
			{Ordinary, slow, fast},
			{Ordinary, slow, slow},
			{Ordinary, fast, fast},
		} {
			command := m.Begin(step.kind)
			<-time.After(step.takes)
			command.End()
			if got := m.CommandTime(); got != step.want {
				t.Errorf("after command %d: %v, want %v", i, got, step.want)
			}
		}
	})
}
