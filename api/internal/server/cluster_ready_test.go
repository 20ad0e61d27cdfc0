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
	"strongroom.internal/cluster"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

// doubting is an engine whose clock can be made wrong.
type doubting struct {
	*cluster.Raft
	off atomic.Bool
}

func (d *doubting) ClockError() error {
	if d.off.Load() {
		return fmt.Errorf("%w: it is 4711s off", cluster.ErrClock)
	}
	return nil
}

func TestARefusalNamesTheClock(t *testing.T) {
	engine := &doubting{}
	xia := newRigWith(t, func(c *node.Config) { engine.Raft, c.Members = c.Members.(*cluster.Raft), engine }).employee(t)
	engine.off.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second) // the client repeats the request until its time is over
	defer cancel()
	_, err := xia.Verify(ctx, xia.name, wire.Verification{Code: xia.shows(0)})
	p, is := errors.AsType[*wire.Problem](err)
	if !is || p.Status != 503 || p.Detail != "this node doesn't trust its clock" || strings.Contains(err.Error(), "4711s off") {
		t.Errorf("got %v", err)
	}
}

func TestNodeWithAWrongClockIsNotReady(t *testing.T) {
	engine := &doubting{}
	n := nodetest.New(t, func(c *node.Config) { engine.Raft, c.Members = c.Members.(*cluster.Raft), engine })
	askReadiness := func() error {
		uncached := &API{node: n.Node}
		return errorOf(uncached.readyz(t.Context(), &call{}, nil))
	}
	nodetest.Eventually(t, askReadiness)

	engine.off.Store(true)
	if askReadiness() == nil {
		t.Error("the node is ready")
	}
}
