package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/backups"
	"strongroom.internal/appliance/internal/node/daemon"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// rebuild makes the disk of a new node from a backup. The module must have the cluster's keys.
type rebuild struct {
	pool          *hsm.Pool
	files         *backups.Chain
	roster        *machine.Roster // replaces that of the backup
	rosterChanges [][]byte        // that lead to it
	member        machine.Member
	checkState    func(machine.State) error // can refuse the backup's state; may be nil
	progress      func(string, ...any)
}

// writeDisk returns the node's identity, and doesn't store it.
func (b rebuild) writeDisk(ctx context.Context, engineConfig engine.Config) (*node.Identity, error) {
	b.progress("reading the backup")
	versions, err := module.WrappingVersions(ctx, b.pool)
	if err != nil {
		return nil, err
	}
	var disk *engine.Disk
	err = b.files.Read(ctx, b.pool, engineConfig, b.progress, func(cfg engine.Config, files []engine.BackupFile) (err error) {
		disk, err = engine.Restore(cfg, files, func(r engine.Reader) (map[string][]byte, error) {
			return b.reviseState(machine.State{Reader: r}, versions)
		})
		return err
	})
	if errors.Is(err, backup.ErrKey) {
		err = fmt.Errorf("%w. If the backup is right, the keys on this token came from the safe of another cluster: initialise the token "+
			"again, and run this command with the right safe", err)
	}
	if err != nil {
		return nil, err
	}
	var id node.Identity
	err = disk.View(func(r engine.Reader) (err error) {
		id, err = node.Restored(ctx, b.pool, machine.State{Reader: r}, b.member)
		return err
	})
	return &id, errors.Join(err, disk.Close())
}

// reviseState returns the records that change because the safe knows newer operators or keys than the backup.
func (b rebuild) reviseState(s machine.State, versions []uint32) (map[string][]byte, error) {
	if b.checkState != nil {
		if err := b.checkState(s); err != nil {
			return nil, err
		}
	}

	records, err := s.Revised(b.roster, versions)
	if err != nil {
		return nil, err
	}
	changes, err := s.RecordsOfLaterChanges(b.roster, b.rosterChanges)
	maps.Copy(records, changes)
	return records, err
}

// newRestoreEngine returns the configuration for the work on a node's disk while no engine runs.
func newRestoreEngine(cfg *config.Config, n *daemon.Node, say func(string, ...any)) engine.Config {
	dir := cfg.Node.DataDir
	return engine.Config{
		NodeID: cfg.Node.ID, DataDir: filepath.Join(dir, datadir.ClusterDir), Advertise: cfg.ClusterAddress(), Machine: n.Machine,
		OnFatal: func(err error) {
			say("%v. If the disk is full, make room in %s, and run this command again", err, dir)
			os.Exit(term.ExitFailure)
		},
	}
}

// beginEpoch has a node whose disk is ready go on alone. It leaves the node's engine open, and can be repeated.
func beginEpoch(ctx context.Context, n *daemon.Node, engineConfig engine.Config, e *datadir.EpochRecord, release string) error {
	if err := engine.GoOnAlone(engineConfig); err != nil {
		return err
	}
	n.Identity = &datadir.Identity{Identity: *e.Identity, Started: true}
	if err := n.Identity.Write(filepath.Dir(engineConfig.DataDir)); err != nil {
		return err
	}
	return n.BeginEpoch(ctx, e, release)
}
