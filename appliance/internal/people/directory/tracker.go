package directory

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// ServerStatus is the state of one server after a question or a probe.
type ServerStatus struct {
	Number   int // in urls, from 1
	Address  string
	Err      error // nil: it has answered, perhaps with a refusal
	Slowness error // has the measured times if probes have found that a typical password sign-in would time out
}

// healthTracker keeps the health of each server, and decides when to probe it. It is safe for concurrent use.
type healthTracker struct {
	servers  []server
	observer func(ServerStatus)
	wakeUps  []chan struct{} // for each server: its next probe may be due earlier

	mu     sync.Mutex // guards health, and keeps the observer's calls in order
	health []serverHealth
}

func newHealthTracker(servers []server) *healthTracker {
	t := &healthTracker{servers: servers, health: make([]serverHealth, len(servers))}
	for range servers {
		t.wakeUps = append(t.wakeUps, make(chan struct{}, 1))
	}
	return t
}

// snapshot returns the health of all servers, in the order of urls.
func (t *healthTracker) snapshot() []serverHealth {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.health)
}

// recordQuestion records the end of a question, and returns the server's status.
func (t *healthTracker) recordQuestion(ctx context.Context, index int, r result) ServerStatus {
	return t.update(ctx, index, func(h serverHealth) serverHealth { return h.afterQuestion(r) })
}

// recordProbe records the end of a probe, and returns the server's status.
func (t *healthTracker) recordProbe(ctx context.Context, index int, r result, measured timing) ServerStatus {
	return t.update(ctx, index, func(h serverHealth) serverHealth { return h.afterProbe(r, measured) })
}

func (t *healthTracker) update(ctx context.Context, index int, change func(serverHealth) serverHealth) ServerStatus {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.health[index]
	after := change(before)
	status := ServerStatus{
		Number: index + 1, Address: t.servers[index].address,
		Err: after.failure, Slowness: after.speed.checkFits(typicalPasswordSignIn),
	}
	if errors.Is(ctx.Err(), context.Canceled) { // a caller that has left is no fault of the server
		return status
	}

	t.health[index] = after
	if t.observer != nil {
		t.observer(status)
	}
	if after.nextProbeAt().Before(before.nextProbeAt()) {
		select {
		case t.wakeUps[index] <- struct{}{}:
		default:
		}
	}
	return status
}

// keepProbing calls probe whenever a server's probe is due, until ctx ends. probe must call recordProbe.
func (t *healthTracker) keepProbing(ctx context.Context, index int, probe func()) {
	for ctx.Err() == nil {
		wait := time.Until(t.snapshot()[index].nextProbeAt())
		if wait <= 0 {
			probe()
			continue
		}

		select {
		case <-time.After(wait):
		case <-t.wakeUps[index]:
		case <-ctx.Done():
		}
	}
}

// newResult describes a question that has just ended with an error, or with nil.
func newResult(began time.Time, err error) result {
	r := result{began: began, ended: time.Now()}
	if RefusalOf(err) == "" {
		r.failure = err
	}
	return r
}
