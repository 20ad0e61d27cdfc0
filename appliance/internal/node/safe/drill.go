package safe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/backups"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// Drill is a rehearsal of a restore with the real safe and a real backup. It starts no cluster, and writes nothing in clear.
// RunDrill fills it in, as far as it gets.
type Drill struct {
	Files             *backups.Chain
	Seeds, SeedsTried int64
	Signers           *machine.Roster // who would have to sign the restore

	// Fetched is where a node has read the files, if it has sent them. The caller sets it.
	Fetched *backups.Origin

	// IsInconclusive says that the backup wasn't tried, because of a wrong path or a failed download, say.
	IsInconclusive bool

	basis        *machine.RestoreBasis // of the backup's state
	recipients   [][]byte              // for which the safe can give recovery keys
	isSafesFault bool
}

// blameSafe returns an error with which the safe would restore no backup at all.
func (d *Drill) blameSafe(err error) error {
	d.isSafesFault = true
	return err
}

// checkPathNamesSafe tells a wrong argument from a damaged safe. A safe has a valid configuration, or its public key
// beside that file.
func (s *Safe) checkPathNamesSafe() error {
	if s.readPublicKey() != nil {
		return nil
	}
	_, err := config.LoadSafe(s.Path)
	return err
}

// prepareDrill finds the backup, opens the safe, and asks for its secrets.
func (s *Safe) prepareDrill(ctx context.Context, d *Drill, bucket *config.Backup, named []string) (err error) {
	if err := s.checkPathNamesSafe(); err != nil {
		d.IsInconclusive = true
		return fmt.Errorf("--safe: %w", err)
	}
	if _, err := os.Stat(s.Path); err != nil { // the safe has lost its configuration
		return d.blameSafe(fmt.Errorf("--safe: %w", err))
	}
	known, err := s.ReadRoster()
	if err != nil {
		return d.blameSafe(err)
	}
	if d.Files, err = s.FindBackups(ctx, bucket, named); err != nil {
		d.IsInconclusive = !errors.Is(err, backup.ErrFormat) && !errors.Is(err, backups.ErrIncomplete)
		return err
	}
	if d.Files.PassedOver != nil {
		return d.Files.PassedOver
	}

	if err = s.Open(ctx); err == nil {
		_, err = s.requireKeyVersions(ctx)
	}
	if err != nil {
		// With neither file beside it, this is the configuration of some other module.
		d.IsInconclusive = known == nil && s.readPublicKey() == nil
		return d.blameSafe(err)
	}
	if err := s.AskOfficer(); err != nil {
		return d.blameSafe(err)
	}
	return nil
}

// RunDrill returns nil if the safe and its secrets can restore the backup in some files, a folder or a bucket.
func (s *Safe) RunDrill(ctx context.Context, d *Drill, bucket *config.Backup, named []string) error {
	if err := s.prepareDrill(ctx, d, bucket, named); err != nil {
		return err
	}

	var sample seedSample
	contents, err := s.readBackup(ctx, d.Files, backupVisitor{addRecord: sample.addRecord})
	d.IsInconclusive = backups.IsUnreachable(err)
	if contents != nil && contents.Level > machine.Known { // its records would look damaged
		d.IsInconclusive = true
		return fmt.Errorf("the backup has feature level %d, and this program knows %d. "+
			"Upgrade Strongroom on this machine, and run the drill again", contents.Level, machine.Known)
	}
	if err != nil {
		return err
	}
	d.basis = &contents.Basis

	if file, _ := s.ReadRoster(); file != nil && (file.Number < d.basis.Roster || file.Epoch < d.basis.Epoch) {
		s.Warn("this safe's " + RosterFile + " lacks a change of the operators, or a restore, that the backup has. That is " +
			"a danger with older backups. Hold a ceremony, and then run `strongroom key copy`")
	}
	known, err := s.FindRestoreRoster(contents)
	if err == nil {
		d.Signers, err = known.Present()
	}
	if err != nil {
		return d.blameSafe(err)
	}

	s.Say("trying whether the safe lets its keys out with the security officer's consent")
	if err := s.exportKeysToSelf(ctx); err != nil {
		return d.blameSafe(err)
	}

	d.recipients = s.tryRecoveryKeys(ctx, contents.RecoveryKeys.Nodes)
	d.Seeds, d.SeedsTried, err = s.trySeeds(ctx, &sample, contents.Basis.Keys)
	return err
}

// maxProblem bounds the reason of a failed drill in the log, in bytes.
const maxProblem = 300

// ReportDrill has the cluster log the result of RunDrill. The safe signs it, if it has opened.
func (s *Safe) ReportDrill(ctx context.Context, cluster *client.Client, d *Drill, failure error) error {
	known, unreadable := s.ReadRoster()
	seen, err := cluster.GetCluster(ctx)
	switch {
	case err != nil:
		return err
	case d.Files != nil && d.Files.Newest().Cluster != seen.ID, known != nil && known.ClusterID != seen.ID:
		return fmt.Errorf("the nodes belong to the cluster %q, "+
			"but the backup or the safe belongs to another one", seen.ID)
	case unreadable == nil:
		if err := s.Report(ctx, cluster, seen); err != nil {
			return err
		}
	}

	history, err := fetchHistory(ctx, cluster)
	if err != nil {
		return err
	}

	result := d.newResult(ctx, seen, failure)
	result.LacksRecoveryKeys = failure == nil && history.RecoveryKeys.IsRecipientMissingFrom(d.recipients)
	if known != nil {
		result.FolderRoster, result.FolderEpoch = known.Number, known.Epoch
	}
	if failure == nil && (d.basis.Roster != seen.Roster || !slices.Equal(d.basis.Keys, seen.WrappingKey.InUse)) {
		s.Warn("this backup predates a change of keys or operators, so the cluster's verdict stays as it is. " +
			"Try a new backup too")
	}

	if err := s.signResult(ctx, seen.ID, &result); err != nil && failure == nil {
		return err
	} else if err != nil {
		result.Safe, result.Signature = s.readPublicKey(), nil
	}
	return cluster.ReportDrill(ctx, wire.DrillResult{Result: machine.Encode(result)})
}

func (d *Drill) newResult(ctx context.Context, seen *wire.Cluster, failure error) machine.Drill {
	result := machine.Drill{Number: seen.Recovery.Drills + 1, Seeds: d.Seeds, SeedsTried: d.SeedsTried}
	if d.Files != nil {
		origin := d.findOrigin(ctx, seen)
		result.Backup = *node.NewBackupReceipt(d.Files.Newest(), origin.IsOnNode)
		if seen.FeatureLevel >= machine.LevelDrillSources {
			result.Source = &machine.BackupSource{IsScheduled: d.Files.IsScheduled(), Bucket: origin.Bucket}
		}
	}
	if d.basis != nil {
		result.Backup.Basis = *d.basis
	}
	if failure != nil {
		result.Problem, result.IsSafesFault = describeForLog(failure), d.isSafesFault
	}
	return result
}

func (d *Drill) findOrigin(ctx context.Context, seen *wire.Cluster) backups.Origin {
	if d.Fetched != nil {
		return *d.Fetched
	}

	origin := d.Files.Origin
	origin.IsOnNode = d.Files.IsOnThisMachine(ctx) && IsOnAnyNode(ctx, seen.Nodes)
	return origin
}

func (s *Safe) signResult(ctx context.Context, cluster string, result *machine.Drill) (err error) {
	if s.pool == nil {
		return errors.New("internal error: the safe isn't open, so it can't sign the drill's result")
	}

	if result.Versions, err = s.wrappingKeyVersions(ctx); err != nil || len(result.Versions) == 0 {
		result.IsSafesFault = true
		return cmp.Or(err, hsm.ErrNoKey)
	}
	if result.Safe, err = module.IdentityKey(ctx, s.pool); err != nil {
		return err
	}
	result.Signature, err = node.SignText(ctx, s.pool, result.Text(cluster))
	return err
}

// describeForLog says why a drill has failed. It names no account, because the log has only pseudonyms.
func describeForLog(failure error) string {
	switch {
	case errors.Is(failure, errDamagedSeeds):
		return errDamagedSeeds.Error()
	case errors.Is(failure, backup.ErrDamaged):
		return "the backup was cut off or damaged"
	}

	line := strings.TrimSuffix(strings.Join(strings.Fields(failure.Error()), " "), ".")
	return strings.ToValidUTF8(line[:min(len(line), maxProblem)], "")
}
