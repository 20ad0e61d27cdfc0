package hsm

import (
	"context"
	"time"
)

// Evaluation asks for the MACs of several messages with one seed, or with a cluster key if Key is set.
type Evaluation struct {
	Key      KeyName
	Binding  Binding
	Seed     SealedSeed
	Messages [][]byte
}

// MAC computes the requested MACs in one session. The seeds stay loaded in the module afterwards. The result has a
// slice for each evaluation, with a MAC for each of its messages. The error is ErrTag if a sealed seed was changed or
// belongs to another credential. Other errors are ErrBusy, ErrGone and ErrPIN.
//
// A node calls Match instead, because a MAC would reveal a valid code to it.
func (p *Pool) MAC(ctx context.Context, evaluations []Evaluation) ([][][]byte, error) {
	return callWithRetry(ctx, p, func(s Session) ([][][]byte, error) {
		macs := make([][][]byte, len(evaluations))
		for i, e := range evaluations {
			var err error
			if macs[i], err = p.computeMACs(s, e); err != nil {
				return nil, err
			}
		}
		return macs, nil
	})
}

func (p *Pool) computeMACs(s Session, e Evaluation) ([][]byte, error) {
	if e.Key != "" {
		return s.KeyedMAC(e.Key, e.Messages)
	}
	seed, release, err := p.resident.acquire(s, e)
	if err != nil {
		return nil, err
	}
	defer release()
	return s.MAC(seed, e.Seed.Hash, e.Messages)
}

// forgetTimeout is how long Forget waits for a session in which to unload the seeds.
const forgetTimeout = 5 * time.Second

// Forget unloads an account's cached seeds from the module. Call it when the account's credentials have changed. It
// scans the whole cache, so it is for rare events.
func (p *Pool) Forget(tenant, account string) {
	ctx, cancel := context.WithTimeout(context.Background(), forgetTimeout)
	defer cancel()
	p.unloadSeeds(ctx, func() []Handle {
		return p.resident.removeMatching(func(b Binding) bool { return b.Tenant == tenant && b.Account == account })
	})
}

// unloadSeeds calls evict to remove seeds from the cache, and destroys them in the module.
func (p *Pool) unloadSeeds(ctx context.Context, evict func() []Handle) {
	generation := p.resident.currentGeneration()
	handles := evict()
	if len(handles) == 0 {
		return
	}

	// Should this fail, the module is gone and the seeds with it.
	_, _ = callOnce(ctx, p, func(s Session) (struct{}, error) {
		if p.resident.currentGeneration() != generation {
			return struct{}{}, nil // the seeds went with their sessions, and their handles may now name other keys
		}
		for _, h := range handles {
			if err := s.Unload(h); err != nil {
				return struct{}{}, err
			}
		}
		return struct{}{}, nil
	})
}
