package cluster_test

import (
	"testing"
	"time"
)

func TestASlowAnswerIsNoWrongClock(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *testCluster) {
		for i := range 3 {
			n, e := c.node(i)
			c.net.memory.freeze(n.address, 4*time.Second)
			for range 6300 {
				<-time.After(time.Millisecond) // the next ping can come at once
				if err := e.ClockError(); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}
