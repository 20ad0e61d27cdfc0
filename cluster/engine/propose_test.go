package engine

import (
	"testing"
	"time"
)

func TestTheLeaderRestsOnlyIfMoreCommandsCanJoinABatch(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		commands, waiting int
		took, want        time.Duration
	}{
		"one caller":      {1, 0, 3 * ms, 0},
		"few callers":     {3, 3, 3 * ms, 0},
		"busy callers":    {4, 63, 3 * ms, 3 * ms},
		"a slow disk":     {30, 30, 20 * ms, 10 * ms},
		"a queue is long": {256, 64, 3 * ms, 0},
	} {
		if got := pauseAfterBatch(c.commands, c.took, c.waiting); got != c.want {
			t.Errorf("%s: the leader rests for %v, want %v", name, got, c.want)
		}
	}
}
