package node

import (
	"context"
	"io"
	"slices"
	"strings"

	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/machine"
)

// BackupPlace is where a node's schedule writes backups. It has no secret. wire.BackupPlace describes the fields.
type BackupPlace struct {
	To       string
	Endpoint string
	OffNodes bool
}

// NameBucket returns the name of the bucket in s3://BUCKET/PREFIX, or "" for a folder.
func NameBucket(place string) string {
	path, isBucket := strings.CutPrefix(place, "s3://")
	if !isBucket {
		return ""
	}
	name, _, _ := strings.Cut(path, "/")
	return name
}

// ScheduledBackups is a node's schedule for backups.
type ScheduledBackups interface {
	// Export has the schedule make a backup now. It then reads that file and the earlier ones that it follows from the
	// backup place, and writes them as one stream. It calls beforeWriting with the newest one.
	Export(ctx context.Context, to io.Writer, beforeWriting func(backup.About)) error
}

// ExportScheduledBackup writes what a drill needs from the backup place. It is logged like BackupFor.
func (n *Node) ExportScheduledBackup(ctx context.Context, c Caller, to io.Writer) error {
	schedule := n.Schedule.Load()
	if schedule == nil {
		return &InvalidError{Field: "scheduled", Reason: "needs a node that makes backups: set backup.to, or name a backup"}
	}
	return (*schedule).Export(ctx, to, func(a backup.About) {
		n.logBackupUse(ctx, backupNote{Actor: c.Identity, Use: newBackupUse(a)})
	})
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
