package engine_test

import (
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

// After a long weekend, the schedule's backup and the day's first log entry are both due at once.
func TestTheFirstBackupAfterALongPauseVerifies(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var ahead atomic.Int64
		clock := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		c := startReal(t, func(c *testCluster) {
			tune := c.tune
			c.tune = func(cfg *engine.Config) { tune(cfg); cfg.Clock = clock }
		})
		c.signStates(t)
		for i := range 3 {
			c.crash(i)
		}
		ahead.Store(int64(4 * 24 * time.Hour))
		for i := range 3 {
			c.start(i)
		}
		lead, e := c.node(c.leader())
		written := make(chan error, 1)
		time.AfterFunc(10*time.Second, func() {
			remark := machine.Command{Time: account.Time(clock().UnixMilli()), Node: lead.id, Remark: &machine.Remark{Text: "back"}}
			_, err := e.Propose(t.Context(), remark.Encode())
			written <- err
		})
		b := c.backup(t, c.leader(), 0)
		if err := <-written; err != nil {
			t.Fatal(err)
		}
		if err := engine.Verify(c.idle(c.newNode()), filesOf(b), nil, func(engine.Reader, []string) error { return nil }); err != nil {
			t.Error(err)
		}
	})
}
