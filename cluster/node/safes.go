package node

import (
	"bytes"
	"context"
	"fmt"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// ReportSafes records those statements of safes that are news. It first refuses the safe that reports, if one of its keys
// differs from this node's key of the same version.
func (n *Node) ReportSafes(ctx context.Context, actor string, keys []hsm.KeyCheck, statements []machine.SafeStatement) error {
	own, err := n.Pool.KeyChecks(ctx)
	if err != nil {
		return ModuleError("comparing the keys of the safe with this node's", err)
	}
	if k := findDifferentKey(own, keys); k != nil {
		return &InvalidError{Field: "keys", Reason: fmt.Sprintf("must be the keys of this cluster, but version %d of the %s key "+
			"differs; this is another cluster's safe, or it has made that version before a restore", k.Version, k.Name)}
	}

	if err := n.Sync(ctx); err != nil {
		return err
	}
	for _, q := range statements {
		outcome, err := View(n, q.Outcome)
		if err == nil && outcome == account.Done && findDifferentKey(own, q.Keys) == nil {
			_, _, err = n.ProposeCluster(ctx, machine.Command{Actor: actor, ReportSafe: &q})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ReportCustody records those records of who has a safe that are news.
func (n *Node) ReportCustody(ctx context.Context, actor string, all []machine.Custody) error {
	for _, q := range all {
		if err := n.Sync(ctx); err != nil {
			return err
		}
		outcome, err := View(n, q.Outcome)
		if err == nil && outcome == account.Done {
			_, _, err = n.ProposeCluster(ctx, machine.Command{Actor: actor, ReportCustody: &q})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// findDifferentKey returns a key that has different values in two modules, or nil if there is none.
func findDifferentKey(own, others []hsm.KeyCheck) *hsm.KeyCheck {
	for _, mine := range own {
		for _, k := range others {
			if k.Name == mine.Name && k.Version == mine.Version && !bytes.Equal(k.Value, mine.Value) {
				return &k
			}
		}
	}
	return nil
}
