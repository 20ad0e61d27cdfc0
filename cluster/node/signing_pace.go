package node

import (
	"context"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/internal/pace"
	"strongroom.internal/cluster/machine"
)

// Each receipt, and so each sign-in with a passkey, asks for a checkpoint, which every node signs twice. That can take a
// TPM 0.4 s. So a node whose TPM has other work spaces these checkpoints, and the receipts that wait share the next one.
// A node with an idle TPM, or with an HSM, delays nothing.

const (
	// busyWithin is how recent other work must be for a TPM to count as busy. It bridges the gaps between the requests
	// of one caller.
	busyWithin = 50 * time.Millisecond
	// maxSigningDelay is how long a busy node waits for the others to make a majority without it.
	maxSigningDelay = 600 * time.Millisecond
)

// checkpointSigning describes how this node has signed a checkpoint.
type checkpointSigning struct {
	intended account.Time // when the checkpoint was proposed
	began    account.Time
	took     time.Duration
}

// readLastSigning returns the zero value if this node has signed no checkpoint since its start.
func (n *Node) readLastSigning() checkpointSigning {
	if last := n.lastSigning.Load(); last != nil {
		return *last
	}
	return checkpointSigning{}
}

// isTooSoon reports whether a checkpoint at one time would follow that at another too closely, for a busy TPM.
func (s checkpointSigning) isTooSoon(earlier, later account.Time) bool {
	return measureTime(earlier, later) < pace.ReceiptInterval(s.took)
}

// measureTime returns the distance between two times. After a clock was set back, that is large, so nothing waits for it.
func measureTime(from, to account.Time) time.Duration {
	return (time.Duration(to-from) * time.Millisecond).Abs()
}

func (n *Node) isTPMBusy() bool { return n.Queue != nil && n.Queue.turns.WasUsedWithin(busyWithin) }

// shouldDelayProposal reports whether a receipt has to wait before it asks for the checkpoint after the last one.
func (n *Node) shouldDelayProposal(last machine.Intent) bool {
	return n.isTPMBusy() && n.readLastSigning().isTooSoon(last.Time, n.Time())
}

// shouldDelaySigning reports whether this node should sign an intent later, if at all. A node with an idle TPM may have
// proposed it, and doesn't know of this one's load.
func (n *Node) shouldDelaySigning(i machine.Intent) bool {
	last, now := n.readLastSigning(), n.Time()
	if !n.isTPMBusy() || !last.isTooSoon(last.began, now) {
		return false
	}
	if i.Published { // nobody waits for this node
		return true
	}

	hasProposerWaited := !last.isTooSoon(last.intended, i.Time)
	return !hasProposerWaited && measureTime(i.Time, now) < maxSigningDelay
}

// awaitIntentToSign returns the intent that this node has yet to sign, once its TPM has time for that. It returns the zero
// Intent if there is none.
func (n *Node) awaitIntentToSign(ctx context.Context) (machine.Intent, error) {
	for {
		i, err := View(n, machine.State.Intent)
		if err != nil || i.SignedBy(n.NodeID) {
			return machine.Intent{}, err
		}
		if !n.shouldDelaySigning(i) {
			return i, nil
		}

		select {
		case <-time.After(busyWithin):
		case <-ctx.Done():
			return machine.Intent{}, ctx.Err()
		}
	}
}
