package daemon

import (
	"os"
	"runtime"
	"strings"
	"testing"
)

func TestTimerSlackIsRaisedOnSmallMachinesOnly(t *testing.T) {
	slack, err := os.ReadFile("/proc/self/timerslack_ns")
	if err != nil {
		t.Fatal(err)
	}
	if raised := strings.TrimSpace(string(slack)) == "1000000"; raised != (runtime.NumCPU() <= 4) {
		t.Errorf("with %d cores, the timer slack is %s", runtime.NumCPU(), slack)
	}
}
