package safe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// CheckIsCurrent refuses a safe of another cluster, and one that lacks a version of the wrapping key that is in use.
func (s *Safe) CheckIsCurrent(ctx context.Context, cluster *client.Client, seen *wire.Cluster) error {
	known, err := s.ReadRoster()
	if err != nil {
		return err
	}
	if known != nil && known.ClusterID != seen.ID {
		return fmt.Errorf("according to its %s, this safe belongs to the cluster %s, and the nodes belong to %q. "+
			"Use the safe of these nodes, or correct --nodes", RosterFile, known.ClusterID, seen.ID)
	}

	versions, err := s.wrappingKeyVersions(ctx)
	if err != nil {
		return err
	}
	if err := machine.CheckSafeIsCurrent(versions, seen.WrappingKey.InUse); err != nil {
		return err
	}
	return s.Report(ctx, cluster, seen) // the same version can be a different key
}

// maxVersions is how many versions of the wrapping key the open safe can give to a node.
func (s *Safe) maxVersions() int {
	if s.config.Module.Kind == config.TPM {
		return hsm.MaxVersionsInTPM
	}
	return hsm.MaxVersionsInToken
}

// CheckHasRoom refuses a rotation whose version the safe couldn't make, not even after destroying the retired ones.
func (s *Safe) CheckHasRoom(ctx context.Context, key wire.WrappingKey) error {
	versions, err := s.wrappingKeyVersions(ctx)
	if err != nil || len(versions) < s.maxVersions() {
		return err
	}

	hasRetired := slices.ContainsFunc(versions, func(v uint32) bool { return v < key.Active && !slices.Contains(key.Old, v) })
	if hasRetired && slices.Max(versions) == key.Active {
		return nil
	}
	return fmt.Errorf("the safe has no room for another version of the wrapping key beside %v. Finish the last rotation first: "+
		"run `strongroom ceremony`, `strongroom key retire VERSION`, `strongroom backup make FILE`, and the drill",
		versions)
}

// checkHasRoomFor refuses a copy of keys after which this safe would have more versions than a node takes.
func (s *Safe) checkHasRoomFor(ctx context.Context, keys []byte) error {
	var pack hsm.KeyPackage
	if err := machine.Decode(keys, &pack); err != nil {
		return fmt.Errorf("reading the other safe's keys: %w", err)
	}
	versions, err := s.wrappingKeyVersions(ctx)
	if err != nil && !errors.Is(err, hsm.ErrNoKey) {
		return err
	}

	for _, k := range pack.Wrapping {
		if !slices.Contains(versions, k.Version) {
			versions = append(versions, k.Version)
		}
	}
	if len(versions) > s.maxVersions() {
		return fmt.Errorf("the second safe has no room for the versions %v of the wrapping key; nothing was done. "+
			"Make a new second safe in a new folder, and then destroy this one", versions)
	}
	return nil
}

// TryOfficer checks the security officer's secret. Without it, no key can leave the safe.
func (s *Safe) TryOfficer(ctx context.Context) error {
	if err := s.AskOfficer(); err != nil || s.config.Module.Kind == config.TPM {
		return err
	}

	// Only a login tests a token's PIN. The key that the officer trusts here ends with this process.
	key, err := s.pool.CreateResealingKey(ctx)
	if err == nil {
		_, err = s.AsOfficer(ctx, key, giveNothing)
	}
	return err
}

// canDestroy reports whether a retired version may go: a checked backup doesn't need it, or the keeper consents. An
// operator's report of a backup isn't enough, because it may be false.
func (s *Safe) canDestroy(ctx context.Context, cluster *client.Client, version uint32) (bool, error) {
	if s.DestroysWithoutBackup {
		return true, nil
	}
	seen, err := cluster.GetCluster(ctx)
	if err != nil {
		return false, err
	}

	why := "no backup has been checked that can be restored without it. Run `strongroom backup make FILE` and " +
		"`strongroom backup verify --safe FOLDER FILE`, and then this command again"
	switch r := seen.Recovery; {
	case r == nil:
	case r.Backup != nil && r.LastDrill != nil && r.LastDrill.Problem != "":
		why = "the last drill has failed. Run this command again when one has passed"
	case r.CheckedBackup != nil && !slices.Contains(r.CheckedBackup.Versions, version):
		s.Say("the backup of %s doesn't need version %d", r.CheckedBackup.MadeAt.Format(time.RFC3339), version)
		return true, nil
	}

	s.Say("the safe keeps version %d of the wrapping key, because %s. With --lose-backups it destroys the version "+
		"all the same, and no backup from before the retirement can be restored", version, why)
	return false, nil
}
