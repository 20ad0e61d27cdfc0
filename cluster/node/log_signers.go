package node

import (
	"errors"
	"fmt"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
)

// SignerChangeReceipts returns a receipt for each change of the log's signers that the old majority has signed, the oldest first.
// Pruned ones are left out.
func (n *Node) SignerChangeReceipts() (receipts []string, _ error) {
	handovers, err := View(n, machine.State.Handovers)
	if err != nil {
		return nil, err
	}
	for _, h := range handovers {
		if h.Checkpoint == nil {
			continue
		}
		receipt, err := n.buildHandoverReceipt(h)
		if errors.Is(err, ErrPruned) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("proving a change of the log's signers: %w", err)
		}
		receipts = append(receipts, string(receipt))
	}
	return receipts, nil
}

func (n *Node) buildHandoverReceipt(h machine.Handover) ([]byte, error) {
	const maxEntriesOfCommand = 16
	info, err := n.Cluster()
	if err != nil {
		return nil, err
	}
	tree, err := n.Engine.Log().Tree(h.Tree)
	if err != nil {
		return nil, translateLogError(err)
	}
	entries, err := tree.Entries(h.Position, maxEntriesOfCommand)
	if err != nil {
		return nil, translateLogError(err)
	}
	for i, raw := range entries {
		if e, err := audit.ParseEntry(raw); err == nil && e.Operation == audit.OpChangeSigners {
			return n.buildReceipt(*info, *h.Checkpoint, h.Position+int64(i))
		}
	}
	return nil, ErrNotFound
}
