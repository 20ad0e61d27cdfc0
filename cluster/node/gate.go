package node

import (
	"context"
	"fmt"
	"hash/maphash"
	"sync"
)

// maxWaitingAttempts bounds how many attempts on one account may wait on one node. A person has one at a time; a flood is told
// to come back and costs nothing.
const maxWaitingAttempts = 256

// attemptGate lets one attempt on an account through at a time on this node. So the attempt before has been applied when the
// next one is let in, and the node computes nothing for a guess beyond the budget.
type attemptGate struct {
	mu    sync.Mutex
	inUse map[string]*accountTurn // of accounts with attempts now
}

type accountTurn struct {
	token   chan struct{} // holds one value when free
	holders int           // inside and waiting
}

// awaitTurn waits for the account's turn. The caller must call leave once.
func (g *attemptGate) awaitTurn(ctx context.Context, tenant, name string) (leave func(), err error) {
	key := tenant + "\x00" + name
	g.mu.Lock()
	t := g.inUse[key]
	if t == nil {
		t = &accountTurn{token: make(chan struct{}, 1)}
		t.token <- struct{}{}
		if g.inUse == nil {
			g.inUse = make(map[string]*accountTurn)
		}
		g.inUse[key] = t
	}
	if t.holders >= maxWaitingAttempts {
		g.mu.Unlock()
		return nil, fmt.Errorf("%d attempts on this account are waiting: %w", maxWaitingAttempts, ErrUnavailable)
	}
	t.holders++
	g.mu.Unlock()

	done := func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if t.holders--; t.holders == 0 {
			delete(g.inUse, key)
		}
	}
	select {
	case <-t.token:
		return func() { t.token <- struct{}{}; done() }, nil
	case <-ctx.Done():
		done()
		return nil, fmt.Errorf("waiting for earlier attempts on this account: %w: %w", ctx.Err(), ErrUnavailable)
	}
}

// accountSignals has a signal for each account, and one for each tenant under the empty account. Two may share one: then
// somebody is woken for nothing.
type accountSignals struct {
	seed maphash.Seed
	all  [4096]signal
}

func (b *accountSignals) forAccount(tenant, account string) *signal {
	return &b.all[maphash.Comparable(b.seed, changedAccount{tenant, account})%uint64(len(b.all))]
}

// signal wakes everyone who waits for it.
type signal struct {
	mu    sync.Mutex
	fired chan struct{} // closed by the next broadcast; nil while nobody waits
}

func (b *signal) waitChannel() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.fired == nil {
		b.fired = make(chan struct{})
	}
	return b.fired
}

func (b *signal) broadcast() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.fired != nil {
		close(b.fired)
		b.fired = nil
	}
}
