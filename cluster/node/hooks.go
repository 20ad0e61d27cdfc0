package node

import (
	"hash/maphash"

	"strongroom.internal/cluster/machine"
)

// Hooks carry what a machine announces to the node's own work, and to the requests that wait.
type Hooks struct {
	changed        chan changedAccount
	logChanged     chan struct{}  // of capacity 1
	deliverySignal signal         // fired when there may be new notices to deliver
	noticeSignals  accountSignals // fired when there may be new notices of an account, or of a tenant

	recentCheckpoints recentCheckpoints

	noticed []changedAccount // since the last commit; of the engine's goroutine alone
}

type changedAccount struct{ tenant, account string }

// SetHooks sets the hooks of m, and returns them for Config. Call it before an engine gets m: an engine applies commands as soon as
// it is open. If m is nil, nothing is ever announced.
func SetHooks(m *machine.Machine) *Hooks {
	h := &Hooks{
		changed: make(chan changedAccount, 1024), logChanged: make(chan struct{}, 1),
		noticeSignals: accountSignals{seed: maphash.MakeSeed()},
	}
	if m != nil {
		m.Changed, m.LogChanged = h.queueChanged, h.wakeLogSigning
		m.Noticed, m.Committed = h.keepNoticed, h.wakeNoticeWaiters
		m.CheckpointSigned, m.Cosigned = h.recentCheckpoints.addCheckpoint, h.recentCheckpoints.addCosignature
	}
	return h
}

// queueChanged drops the account if the queue is full. Then a seed stays resident until it is the least recently used: no state names it.
func (h *Hooks) queueChanged(tenant, name string) {
	select {
	case h.changed <- changedAccount{tenant, name}:
	default:
	}
}

func (h *Hooks) wakeLogSigning() {
	select {
	case h.logChanged <- struct{}{}:
	default:
	}
}

// keepNoticed wakes nobody yet. A waiter that reads just before the commit would sleep on, with a notice that it hasn't seen.
func (h *Hooks) keepNoticed(tenant, name string) {
	h.noticed = append(h.noticed, changedAccount{tenant, name})
}

func (h *Hooks) wakeNoticeWaiters() {
	for _, a := range h.noticed {
		h.deliverySignal.broadcast()
		h.noticeSignals.forAccount(a.tenant, a.account).broadcast()
		h.noticeSignals.forAccount(a.tenant, "").broadcast()
	}
	h.noticed = h.noticed[:0]
}
