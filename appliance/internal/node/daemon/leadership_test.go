package daemon

import (
	"errors"
	"testing"
	"time"

	"strongroom.internal/hsm"
)

func TestFaultThatComesAndGoesCausesFewHandovers(t *testing.T) {
	for name, c := range map[string]struct {
		module        hsm.Status
		logError      error
		secondsOfTen  int // for which the fault lasts
		wantInOneHour int
	}{
		"disk":               {hsm.Ready, errors.New("full"), 5, 6},
		"module":             {hsm.Gone, nil, 5, 30},
		"both, for a moment": {hsm.Gone, errors.New("full"), 2, 0},
	} {
		var fitness leaderFitness
		handovers := 0
		for second := range 3600 {
			now := time.Unix(int64(second), 0)
			module, logError := hsm.State{Status: c.module, Since: now.Truncate(10 * time.Second)}, c.logError
			if second%10 >= c.secondsOfTen {
				module.Status, logError = hsm.Ready, nil
			}
			if fitness.findReasonToHandOver(now, module, logError) != "" {
				fitness.recordHandover(now)
				handovers++
			}
		}

		if handovers != c.wantInOneHour {
			t.Errorf("%s: %d handovers in an hour, want %d", name, handovers, c.wantInOneHour)
		}
	}
}
