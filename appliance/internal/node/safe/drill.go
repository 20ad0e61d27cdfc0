package safe

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/node/backups"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// Drill is a rehearsal of a restore with the real safe and a real backup. It starts no cluster, and writes no file.
type Drill struct {
	Files *backups.Chain

	// RunDrill fills these in, as far as it gets.
	Seeds, SeedsTried int64
	Signers           *machine.Roster // who would have to sign the restore

	basis *machine.RestoreBasis // of the backup's state
}

// RunDrill returns nil if the open safe and its secrets can restore the backup. The security officer's secret must have
// been typed: see AskOfficerPIN.
func (s *Safe) RunDrill(ctx context.Context, d *Drill) error {
	if err := s.AskOfficer(); err != nil {
		return err
	}

	var sample seedSample
	contents, err := s.readBackup(ctx, d.Files, sample.addRecord)
	if err != nil {
		return err
	}
	d.basis = &contents.Basis

	known, err := s.FindRestoreRoster(contents)
	if err != nil {
		return err
	}
	if d.Signers, err = known.Present(); err != nil {
		return err
	}

	s.Say("trying whether the safe lets its keys out with the security officer's consent")
	if err := s.exportKeysToSelf(ctx); err != nil {
		return err
	}

	d.Seeds, d.SeedsTried, err = s.trySeeds(ctx, &sample, contents.Basis.Keys)
	return err
}

// maxProblem bounds the reason of a failed drill in the log, in bytes.
const maxProblem = 300

// ReportDrill signs the result of RunDrill, and has the cluster log it.
func (s *Safe) ReportDrill(ctx context.Context, cluster *client.Client, d *Drill, failure error) error {
	seen, err := cluster.GetCluster(ctx)
	switch {
	case err != nil:
		return err
	case seen.ID != d.Files.Newest().Cluster:
		return fmt.Errorf("the nodes belong to the cluster %q, and the backup doesn't", seen.ID)
	case seen.FeatureLevel < machine.LevelDrills || seen.Recovery == nil:
		return fmt.Errorf("only a cluster with feature level %d records drills", machine.LevelDrills)
	}
	if err := s.Report(ctx, cluster, seen); err != nil {
		return err
	}

	result := machine.Drill{Number: seen.Recovery.Drills + 1, Seeds: d.Seeds, SeedsTried: d.SeedsTried}
	result.Backup = *node.NewBackupReceipt(d.Files.Newest(), d.Files.IsOnThisMachine() && IsOnAnyNode(ctx, seen.Nodes))
	if d.basis != nil {
		result.Backup.Basis = *d.basis
	}
	if failure != nil {
		result.Problem = describeForLog(failure)
	}

	if result.Safe, err = module.IdentityKey(ctx, s.pool); err != nil {
		return err
	}
	if result.Versions, err = s.wrappingKeyVersions(ctx); err != nil {
		return err
	}
	if result.Signature, err = node.SignText(ctx, s.pool, result.Text(seen.ID)); err != nil {
		return err
	}
	return cluster.ReportDrill(ctx, wire.DrillResult{Result: machine.Encode(result)})
}

// describeForLog says why a drill has failed. It names no account, because the log has only pseudonyms.
func describeForLog(failure error) string {
	switch {
	case errors.Is(failure, errDamagedSeeds):
		return errDamagedSeeds.Error()
	case errors.Is(failure, backup.ErrDamaged):
		return "the backup was cut off or damaged"
	}

	line, _, _ := strings.Cut(failure.Error(), "\n")
	return strings.ToValidUTF8(line[:min(len(line), maxProblem)], "")
}
