package engine

import (
	"testing"
	"time"
)

func TestLinkIsSlowOnlyWhileEachPingIs(t *testing.T) {
	var link linkTimes
	ping := func(took time.Duration, times int) time.Duration {
		for range times {
			link = link.add(took, slowLatency)
		}
		return link.findSlowRoundTrip()
	}

	for range 3 { // a busy machine
		if ping(time.Second, slowPingsOfSlowLink-1) != 0 || ping(time.Millisecond, 1) != 0 {
			t.Fatalf("it is slow after %+v", link)
		}
	}

	ping(300*time.Millisecond, 1)
	if got := ping(time.Second, slowPingsOfSlowLink); got != 300*time.Millisecond {
		t.Errorf("the round trip is %v, want the fastest", got)
	}
	if got := ping(time.Millisecond, 1); got != 0 {
		t.Errorf("after the repair: %v", got)
	}
}
