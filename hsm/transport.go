package hsm

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

// maxKeyGeneration is how long a module may work on a transport key before it counts as hanging.
const maxKeyGeneration = 10 * time.Minute

// keyGeneration is the progress of CreateTransportKeyInService.
type keyGeneration struct {
	began atomic.Pointer[time.Time] // nil while no key is being made
	late  atomic.Pointer[[]byte]    // a public key that no caller has received yet
}

// isUnderWay reports whether a key generation explains why the module doesn't answer.
func (g *keyGeneration) isUnderWay() bool {
	began := g.began.Load()
	return began != nil && time.Since(*began) < maxKeyGeneration
}

// CreateTransportKeyInService is CreateTransportKey for a node that serves requests.
//
// Some modules answer nothing else while they generate an RSA key. If that takes too long, the node is not ready, and
// the call fails with ErrGone. The key is kept, and the first call after the module's recovery returns it. Otherwise
// each new try would take the node out of service again.
func (p *Pool) CreateTransportKeyInService(ctx context.Context) ([]byte, error) {
	p.mu.Lock()
	down, state := p.down, p.state
	p.mu.Unlock()
	if state.Status != Ready {
		return nil, state.err()
	}
	if late := p.generation.late.Swap(nil); late != nil {
		return *late, nil
	}

	p.generation.began.Store(new(time.Now()))
	defer p.generation.began.Store(nil)
	pkix, err := callWithRetry(ctx, p, Session.CreateTransportKey)
	if err != nil {
		return nil, err
	}

	select {
	case <-down:
		p.generation.late.Store(&pkix)
		return nil, fmt.Errorf("%w: it answered no health check while it generated a key", ErrGone)
	default:
		return pkix, nil
	}
}
