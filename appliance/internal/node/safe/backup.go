package safe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/backups"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/appliance/internal/node/revocation"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// BackupContents is what a safe has found in a backup that it can restore. None of it is secret.
type BackupContents struct {
	Safe      []byte // the key of the safe that has opened it, PKIX DER
	ClusterID string
	Level     uint32
	Basis     machine.RestoreBasis
	Members   []machine.Member
	Roots     [][]byte // of the authority, DER

	Roster        machine.Roster
	RosterChanges [][]byte
	Safes         []machine.SafeStatement
	RecoveryKeys  machine.RecoveryKeys

	Revocations *revocation.List // nil unless an export was given
}

// FindBackups is backups.Find for the safe's cluster. The safe needn't be open.
func (s *Safe) FindBackups(ctx context.Context, bucket *config.Backup, named []string) (*backups.Chain, error) {
	known, err := s.ReadRoster()
	if err != nil {
		return nil, err
	}
	if known == nil {
		return backups.Find(ctx, bucket, named)
	}

	files, err := backups.FindOfCluster(ctx, bucket, named, known.ClusterID)
	if err == nil && files.Newest().Cluster != known.ClusterID {
		return nil, fmt.Errorf("the backup is of the cluster %.64q, and by its %s, this safe belongs to the cluster %s. "+
			"Use a backup and a safe of one cluster", files.Newest().Cluster, RosterFile, known.ClusterID)
	}
	return files, err
}

// OpenBackup reads a whole backup in the open safe, and unwraps the cluster's keys. It refuses what a node would refuse in
// a restore, and writes nothing. If an export is named, it also finds what was revoked after the backup.
func (s *Safe) OpenBackup(ctx context.Context, files *backups.Chain, exports revocation.Request) (*BackupContents, error) {
	if exports.IsEmpty() {
		return s.readBackup(ctx, files, backupVisitor{})
	}

	about := files.Newest()
	baseline := &revocation.Baseline{TrustDomain: about.TrustDomain, Epoch: about.Epoch, Head: audit.Head{
		Tree: about.Tree, First: about.NextIndex() - about.Size, Size: about.Size, Root: [audit.HashSize]byte(about.Root),
	}}
	contents, err := s.readBackup(ctx, files, backupVisitor{addRecord: baseline.AddRecord, readCluster: baseline.ReadCluster})
	if err != nil {
		return nil, err
	}

	contents.Revocations, err = exports.BuildList(ctx, baseline, s.Say)
	return contents, err
}

// backupVisitor has optional functions that see a backup's state while it is read.
type backupVisitor struct {
	addRecord   func(key, value []byte)
	readCluster func(machine.State) error // comes last. The state lacks the records that are machine.Bulk
}

// requireKeyVersions returns the open safe's versions of the wrapping key, or an error if it has none.
func (s *Safe) requireKeyVersions(ctx context.Context) ([]uint32, error) {
	versions, err := s.wrappingKeyVersions(ctx)
	if errors.Is(err, hsm.ErrNoKey) || err == nil && len(versions) == 0 {
		return nil, errors.New("this safe has no keys of a cluster: use the right one")
	}
	return versions, err
}

// readBackup reads a whole backup, and tries the cluster's keys. Both a drill and a restore begin with it.
func (s *Safe) readBackup(ctx context.Context, files *backups.Chain, visitor backupVisitor) (*BackupContents, error) {
	versions, err := s.requireKeyVersions(ctx)
	if err != nil {
		return nil, err
	}
	if len(versions) > s.maxVersions() {
		return nil, fmt.Errorf("this safe has the versions %v of the wrapping key, and a node takes at most %d. "+
			"Run `strongroom ceremony` with this safe to destroy the retired versions, "+
			"or use another safe", versions, s.maxVersions())
	}

	contents := &BackupContents{}
	if contents.Safe, err = module.IdentityKey(ctx, s.pool); err != nil {
		return nil, err
	}

	skip := func(key, value []byte) bool {
		if visitor.addRecord != nil {
			visitor.addRecord(key, value)
		}
		return machine.Bulk(key)
	}
	check := func(r engine.Reader) error {
		state := machine.State{Reader: r}
		if err := contents.read(state); err != nil {
			return err
		}
		if err := checkHasVersions(versions, contents.Basis.Keys); err != nil {
			return err
		}
		if visitor.readCluster != nil {
			if err := visitor.readCluster(state); err != nil {
				return err
			}
		}
		return s.tryClusterKeys(ctx, state)
	}

	if version := files.Newest().Seed.KeyVersion; version != 0 && !slices.Contains(versions, version) {
		return nil, checkHasVersions(versions, []uint32{version})
	}
	if files.PassedOver != nil {
		s.Warn(fmt.Sprintf("%v. So an earlier backup is used", files.PassedOver))
	}
	if files.OtherHistory != nil {
		s.Warn(files.OtherHistory.Error())
	}
	if err := files.CheckHasWholeLog(); err != nil {
		s.Warn(err.Error())
	}
	s.Say("opening the backup of %s in the safe", files.Newest().Made.Format(time.RFC3339))
	err = files.Read(ctx, s.pool, engine.Config{}, s.Say, func(engineConfig engine.Config, opened []engine.BackupFile) error {
		return engine.RehearseRestore(engineConfig, opened, skip, check)
	})
	if errors.Is(err, backup.ErrKey) {
		err = fmt.Errorf("%w. If the backup is right, this is another cluster's safe", err)
	}
	return contents, err
}

// checkHasVersions tells a safe that is too old for a backup from a backup that is too old for a safe.
func checkHasVersions(inSafe, needed []uint32) error {
	for _, version := range needed {
		switch {
		case slices.Contains(inSafe, version):
		case version < slices.Min(inSafe):
			return fmt.Errorf("the backup needs version %d of the wrapping key, which was destroyed since: this safe has %v. "+
				"Take a backup that was made later, or a safe that still has that version", version, inSafe)
		default:
			return fmt.Errorf("this safe is too old: the backup needs version %d of the wrapping key, and the safe has %v. "+
				"Use the safe that has it, and update this one with `strongroom key copy`", version, inSafe)
		}
	}
	return nil
}

func (c *BackupContents) read(s machine.State) error {
	info, _, errInfo := s.Cluster()
	level, errLevel := s.Level()
	sets, errSets := s.KeySets()
	c.ClusterID, c.Level = info.ID, level.Number
	for _, set := range sets.Trusted() {
		c.Roots = append(c.Roots, set.Root)
	}

	var errs [6]error
	c.Basis, errs[0] = s.RestoreBasis()
	c.Members, errs[1] = s.Members()
	c.Roster, _, errs[2] = s.Roster()
	c.RosterChanges, errs[3] = s.RosterChanges()
	c.Safes, errs[4] = s.SafeStatements()
	c.RecoveryKeys, errs[5] = s.RecoveryKeys()
	return errors.Join(errInfo, errLevel, errSets, errors.Join(errs[:]...))
}

func (s *Safe) tryClusterKeys(ctx context.Context, state machine.State) error {
	keys, err := state.Keys()
	for _, k := range keys {
		if err := s.pool.TryClusterKey(ctx, k); err != nil {
			return fmt.Errorf("unwrapping the cluster's keys in the safe: %w", err)
		}
	}
	return err
}

// FindRestoreRoster returns the safe's file as it is after following a backup. It doesn't write it.
func (s *Safe) FindRestoreRoster(contents *BackupContents) (*TrustedRoster, error) {
	known, err := s.ReadRoster()
	if err != nil {
		return nil, err
	}

	known, warnings, err := chooseRestoreRoster(known, contents)
	s.Warn(warnings...)
	return known, err
}
