package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

// doubting is an engine whose clock can be made wrong.
type doubting struct {
	*engine.Raft
	off atomic.Bool
}

func (d *doubting) ClockError() error {
	if d.off.Load() {
		return fmt.Errorf("%w: it is 4711s off", engine.ErrClock)
	}
	return nil
}

func TestARefusalNamesTheClock(t *testing.T) {
	members := &doubting{}
	xia := newRigWith(t, func(c *node.Config) { members.Raft, c.Members = c.Members.(*engine.Raft), members }).employee(t)
	members.off.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second) // the client repeats the request until its time is over
	defer cancel()
	_, err := xia.Verify(ctx, xia.name, wire.Verification{Code: xia.shows(0)})
	p, is := errors.AsType[*wire.Problem](err)
	if !is || p.Status != 503 || p.Detail != "this node doesn't trust its clock" || strings.Contains(err.Error(), "4711s off") {
		t.Errorf("got %v", err)
	}
}

func TestNodeWithAWrongClockIsNotReady(t *testing.T) {
	members := &doubting{}
	n := nodetest.New(t, func(c *node.Config) { members.Raft, c.Members = c.Members.(*engine.Raft), members })
	askReadiness := func() error {
		uncached := &API{node: n.Node}
		return errorOf(uncached.readyz(t.Context(), &call{}, nil))
	}
	nodetest.Eventually(t, askReadiness)

	members.off.Store(true)
	if askReadiness() == nil {
		t.Error("the node is ready")
	}
}
