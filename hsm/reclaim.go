package hsm

import (
	"context"
	"time"
)

// SoftHSM keeps about 250 bytes for each object that it has ever had, until its library is finalised. So the pool
// restarts that library after loadsPerRestart seeds. Tests lower the number.
var loadsPerRestart uint64 = 20_000

// maxDrainWait is how long a restart of the library waits for the calls under way. New calls wait meanwhile.
const maxDrainWait = time.Second

// reclaimingBackend is a Backend that can tell whether Recover would free memory, and is likely to succeed.
type reclaimingBackend interface{ CanReclaimMemory() bool }

// reclaimMemoryIfDue restarts SoftHSM's library between two calls. The module stays ready, and callers notice only a
// short wait.
func (w *watcher) reclaimMemoryIfDue(ctx context.Context) error {
	p := w.pool
	if p.counters.loads.Load() < loadsPerRestart || p.isResealing.Load() {
		return nil
	}
	p.counters.loads.Store(0)
	if backend, ok := p.backend.(reclaimingBackend); !ok || !backend.CanReclaimMemory() {
		return nil
	}

	draining, cancel := context.WithTimeout(ctx, maxDrainWait)
	defer cancel()
	for range cap(p.slots) {
		slot, err := p.acquireSlot(draining)
		if err != nil {
			return nil // the next restart frees this memory too
		}
		defer p.releaseSlot(slot)
	}

	err := w.recoverModule(ctx)
	if err != nil {
		w.setStateFromResult(ctx, err) // before the waiting callers get their sessions
	}
	return err
}
