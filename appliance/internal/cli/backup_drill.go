package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/backups"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// drillSummary is the answer of a drill that has passed.
type drillSummary struct {
	Backup     backupSummary `json:"backup"`
	Seeds      int64         `json:"seeds"`
	SeedsTried int64         `json:"seeds_tried"`
	Operators  []string      `json:"operators"`
	Approvals  int           `json:"approvals"`
	Logged     bool          `json:"logged"`
}

// addDrill gives `backup verify` the flag --safe, with which it needs no node.
func (o *connection) addDrill(c *cobra.Command) *cobra.Command {
	s, bucket := &safe.Safe{Terminal: o.Terminal}, config.Defaults().Backup
	verifyOnNode := c.RunE
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if !c.Flags().Changed("safe") && len(args) == 0 {
			return usageError(c, errors.New("name the backup, or give --safe"))
		}
		if !c.Flags().Changed("safe") {
			return verifyOnNode(c, args)
		}

		summary, err := o.runDrill(c.Context(), s, &bucket, args)
		if err = errors.Join(err, s.Close()); err != nil {
			return err
		}
		return o.Print(summary)
	}

	c.Flags().Var(safeFlag{&s.Path}, "safe", safeHelp)
	_ = c.MarkFlagFilename("safe", "toml")
	addBucketFlags(c, &bucket)
	c.MarkFlagsMutuallyExclusive("safe", "config")
	return o.addConnectionFlags(c)
}

// errForeignBackup fails a drill whose backup would restore another history than the running cluster's.
var errForeignBackup = errors.New("the safe can restore this backup, but it has audit log entries that the cluster " +
	"lacks. The nodes' disks were rolled back, or a rival copy of the cluster made it. " +
	`Keep the file, and see "After a snapshot rollback" in backup.md`)

// runDrill opens the safe, rehearses a restore, and tells the cluster if that answers. If no backup is named, a
// node makes one, and sends it from the backup place.
func (o *connection) runDrill(ctx context.Context, s *safe.Safe, bucket *config.Backup, named []string) (*drillSummary, error) {
	var seen *wire.Cluster
	cluster, _, unreached := o.connect()
	if unreached == nil {
		defer cluster.Close()
		if seen, unreached = cluster.GetCluster(ctx); unreached == nil {
			s.WarnIfOnNode(ctx, seen.Nodes)
		}
	}
	if unreached == nil {
		if err := s.CheckHasPresentSecrets(seen); err != nil {
			return nil, err
		}
	}

	drill := &safe.Drill{}
	if len(named) == 0 {
		if unreached != nil {
			return nil, fmt.Errorf("name a backup, because no node can send one: %w", unreached)
		}
		dir, err := os.MkdirTemp("", "strongroom-drill-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(dir)

		if drill.Fetched, err = o.fetchScheduledBackup(ctx, cluster, seen, dir); err != nil {
			return nil, err
		}
		named = []string{dir}
	}

	o.Say("a drill uses the safe's secrets, so it needs a ceremony's clean machine and custodians")
	failure := s.RunDrill(ctx, drill, bucket, named)
	if ctx.Err() != nil || errors.Is(failure, context.Canceled) {
		return nil, cmp.Or(ctx.Err(), failure)
	}
	if drill.IsInconclusive {
		o.Say("nothing was tried, so the cluster's verdict stays as it is")
		return nil, failure
	}

	if unreached == nil && failure == nil {
		var isForeign bool
		if isForeign, unreached = backups.IsForeign(ctx, drill.Files.Newest(), seen, cluster.LogResource); isForeign {
			failure = errForeignBackup
		}
	}
	if unreached == nil {
		unreached = s.ReportDrill(ctx, cluster, drill, failure)
	}
	if unreached != nil {
		o.Warn(fmt.Sprintf("the result is not in the cluster's log, so the status doesn't show it: %v", unreached))
	}
	if failure != nil {
		return nil, term.WithExit(term.ExitFailure, fmt.Errorf("the drill has failed: %w", failure))
	}

	o.Say("the drill has passed: this safe and its secrets restore this backup. It has tried %d of %d seeds",
		drill.SeedsTried, drill.Seeds)
	o.Say("a restore needs signatures: %s", drill.Signers)
	o.Say("not checked: that these operators still have their keys, the modules of new nodes, and any other safe")
	if drill.Fetched != nil {
		o.Say("not checked: that you can read the backup place without a node. To try that, name it in a drill")
	}
	if unreached == nil {
		o.sayRecovery(fetchRecovery(ctx, cluster))
	}
	return summarizeDrill(drill, unreached == nil), nil
}

// fetchScheduledBackup has a node make a backup, and saves it in a folder with the earlier files that it follows.
func (o *connection) fetchScheduledBackup(
	ctx context.Context, cluster *client.Client, seen *wire.Cluster, dir string,
) (*backups.Origin, error) {
	if seen.FeatureLevel < machine.LevelDrillSources {
		return nil, errors.New("name a backup: nodes send one from the backup place only once all are upgraded")
	}

	o.Say("a node makes a backup, and sends it from the backup place")
	origin, err := backups.Fetch(ctx, cluster, dir)
	if err != nil {
		return nil, fmt.Errorf("fetching the scheduled backup: %w", err)
	}
	return &origin, nil
}

// canDrillBackupPlace reports whether a node can send a scheduled backup that proves the recovery.
func canDrillBackupPlace(seen *wire.Cluster) bool {
	if seen.FeatureLevel < machine.LevelDrillSources || seen.Settings == nil {
		return false
	}
	return seen.Settings.BackupPlace != nil && seen.Settings.BackupPlace.OffNodes
}

func summarizeDrill(d *safe.Drill, isLogged bool) *drillSummary {
	summary := &drillSummary{
		Backup: summarizeBackup(d.Files.Paths[len(d.Files.Paths)-1], d.Files.Newest()),
		Seeds:  d.Seeds, SeedsTried: d.SeedsTried, Approvals: d.Signers.Approvals, Logged: isLogged,
	}
	for _, operator := range d.Signers.Operators {
		summary.Operators = append(summary.Operators, operator.Name)
	}
	return summary
}

// offerDrill ends a ceremony after which the recovery isn't proved. The safe is open, and its custodians are there.
func (o *connection) offerDrill(ctx context.Context, s *safe.Safe, cluster *client.Client) error {
	seen, err := cluster.GetCluster(ctx)
	if err != nil || seen.Recovery == nil {
		return nil // the ceremony itself has succeeded
	}
	o.sayRecovery(seen.Recovery)

	isRotating := seen.WrappingKey.Next != 0
	if seen.Recovery.Verdict == wire.VerdictProved || isRotating || !o.askToGoOn("Make a backup, and run the drill now") {
		return nil
	}

	if canDrillBackupPlace(seen) {
		_, err = o.runDrill(ctx, s, &config.Backup{}, nil)
		return err
	}

	path, err := o.askForPath("New file for the backup, apart from the safe")
	if err != nil || path == "" {
		return err
	}
	if _, err := o.saveAndReportBackup(ctx, cluster, path, nil); err != nil {
		return err
	}
	_, err = o.runDrill(ctx, s, &config.Backup{}, []string{path})
	return err
}

// saveAndReportBackup writes a backup, and tells the cluster that it is stored.
func (o *connection) saveAndReportBackup(
	ctx context.Context, cluster *client.Client, path string, earlier *backup.About,
) (backup.About, error) {
	made, err := backups.Save(ctx, cluster, path, earlier, o.Say)
	if err != nil {
		return made, fmt.Errorf("making a backup: %w", err)
	}

	seen, err := cluster.GetCluster(ctx)
	if err == nil {
		receipt := node.NewBackupReceipt(made, backups.IsOnThisMachine(ctx, path) && safe.IsOnAnyNode(ctx, seen.Nodes))
		err = cluster.ReportBackup(ctx, wire.BackupReceipt{Receipt: machine.Encode(receipt)})
	}
	if err != nil {
		o.Warn(fmt.Sprintf("the backup is stored, but the cluster's status doesn't know of it: %v", err))
	}
	return made, nil
}
