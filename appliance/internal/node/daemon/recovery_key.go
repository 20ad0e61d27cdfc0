package daemon

import (
	"context"
	"slices"

	"strongroom.internal/appliance/internal/base/httpserver"
	"strongroom.internal/appliance/internal/node/nodereport"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// relayRecoveryKey adds the safe's recipient to the report of a ready node. In the other direction, it tells the cluster
// when the supervisor has made or used a recovery key.
func (n *Node) relayRecoveryKey(ctx context.Context, report *nodereport.Report) error {
	if !report.IsReady() {
		return nil
	}

	keys, err := node.View(n.node, machine.State.RecoveryKeys)
	if err != nil {
		return err
	}
	report.ClusterID, report.Recipient = n.Identity.ClusterID, keys.Recipient

	own, err := nodereport.ReadRecoveryKey()
	if err != nil || slices.ContainsFunc(keys.Nodes, own.Equal) {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, httpserver.ReadyTimeout)
	defer cancel()
	_, err = n.node.CommitCluster(ctx, machine.Command{ReportRecoveryKey: &own})
	return err
}
