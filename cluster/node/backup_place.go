package node

import (
	"context"
	"slices"

	"strongroom.internal/cluster/machine"
)

// BackupPlace is where a node's schedule writes backups. It has no secret. wire.BackupPlace describes the fields.
type BackupPlace struct {
	To       string
	Endpoint string
	OffNodes bool
}

// reportBackupPlace tells the cluster when this node begins or ceases to write its backups off the nodes. While the
// place isn't known, as after a restart with a folder that hangs, the last report stays.
func (n *Node) reportBackupPlace(ctx context.Context) error {
	place := n.BackupPlace.Load()
	if place == nil {
		return nil
	}

	writer := machine.BackupWriter{IsOffNodes: place.OffNodes}
	reported, err := n.newestState().BackupWriter(n.NodeID)
	if err != nil || reported == writer {
		return err
	}
	members, err := View(n, machine.State.Members)
	isVoter := slices.ContainsFunc(members, func(m machine.Member) bool { return m.ID == n.NodeID && m.Votes() })
	if err != nil || !isVoter {
		return err
	}

	return n.commitReport(ctx, machine.ReportCommand{BackupWriter: &writer})
}
