package node

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"io"
	"slices"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// LastBackup is what a schedule for backups reports.
type LastBackup struct {
	Made time.Time // of the newest one; the zero time if there is none
	Err  error     // why the last try has failed
	// Unknown says that the node has a schedule, and has not read its folder or bucket yet.
	Unknown bool
	Receipt *machine.BackupReceipt // of the newest one; nil if there is none

	Every time.Duration // between two backups
	// Foreign is a sentence that names the backups whose log differs from this node's. It is empty if there are none.
	Foreign string
	// IsUncompared says that the node hasn't compared the backups with its log since it started.
	IsUncompared bool
}

// BasisOfBackup returns what a restore of a backup depends on, by its description.
func BasisOfBackup(a backup.About) machine.RestoreBasis {
	basis := machine.RestoreBasis{Epoch: a.Epoch, Keys: a.Keys, Roster: a.Roster, Authority: max(a.Authority, 1)}
	if a.Keys == nil { // earlier releases didn't name them
		basis.Keys = []uint32{1}
	}
	return basis
}

// NewBackupReceipt returns the receipt for a backup with this description.
func NewBackupReceipt(a backup.About, isOnNode bool) *machine.BackupReceipt {
	r := &machine.BackupReceipt{Made: account.Time(a.Made.UnixMilli()), Basis: BasisOfBackup(a), IsOnNode: isOnNode}
	copy(r.State[:], a.State)
	return r
}

// Backup is BackupFor without a caller, for the node's own schedule.
func (n *Node) Backup(ctx context.Context, from int64, to io.Writer) error {
	return n.BackupFor(ctx, Caller{}, from, to)
}

// BackupFor writes a backup of the cluster as it is now. It has the entries of the key-usage log from an index on.
// The backup is logged before its first byte is written, so a caller can't avoid the entry by hanging up.
func (n *Node) BackupFor(ctx context.Context, c Caller, from int64, to io.Writer) error {
	info, err := n.Cluster()
	if err != nil {
		return err
	}

	// The basis is read before the state is taken. Otherwise, it could leave out a version that is retired meanwhile.
	if err := n.Sync(ctx); err != nil {
		return err
	}
	basis, err := View(n, machine.State.RestoreBasis)
	if err != nil {
		return err
	}
	clock, err := View(n, machine.State.Clock)
	if err != nil {
		return err
	}

	err = n.Members.Backup(ctx, from, func(a backup.About) (io.WriteCloser, error) {
		a.Cluster, a.Epoch, a.Keys, a.Roster, a.Authority = info.ID, basis.Epoch, basis.Keys, basis.Roster, basis.Authority
		a.ClockCorrections = clock.Count
		if err := n.addBackupKeysAndSeed(ctx, &a); err != nil {
			return nil, err
		}

		use := newBackupUse(a)
		use.IsScheduled = c.Identity == ""
		n.logBackupUse(ctx, backupNote{Actor: c.Identity, Use: use})

		return backup.Create(backup.Gently(ctx, to), a, func(message []byte) ([]byte, error) { return n.Pool.BackupKey(ctx, message) })
	})
	return translateEngineError(err)
}

// addBackupKeysAndSeed completes the versions of the wrapping key that a backup needs, and makes its seed.
func (n *Node) addBackupKeysAndSeed(ctx context.Context, a *backup.About) error {
	w, err := View(n, machine.State.Wrapping)
	if err != nil {
		return err
	}
	if !slices.Contains(a.Keys, w.Active) {
		a.Keys = append(a.Keys, w.Active)
	}

	n.Pool.SealUnder(w.Active) // it may have become active a moment ago
	seed, _, err := n.Pool.GenerateSeed(ctx, hsm.BackupBinding(), hsm.SHA256, nil)
	if err != nil {
		return ModuleError("making the seed of a backup", err)
	}
	a.Seed = backup.Seed{KeyVersion: seed.KeyVersion, Blob: seed.Blob, Tag: seed.Tag}
	if !slices.Contains(a.Keys, seed.KeyVersion) {
		a.Keys = append(a.Keys, seed.KeyVersion)
	}
	return nil
}

// Epoch reads the present epoch.
func (n *Node) Epoch() (account.Epoch, error) { return n.newestState().Epoch() }

// Restored installs the cluster's keys and issues a certificate for the node with which a cluster goes on from a backup. It
// returns that node's identity. Its module has the wrapping key already.
func Restored(ctx context.Context, pool Module, s machine.State, m machine.Member) (Identity, error) {
	info, _, err := s.Cluster()
	if err != nil {
		return Identity{}, err
	}
	keys, err := s.Keys()
	if err != nil {
		return Identity{}, err
	}
	if err := pool.InstallClusterKeys(ctx, keys); err != nil {
		return Identity{}, ModuleError("installing the cluster's keys", err)
	}
	roots, err := readTrustedRoots(s)
	if err != nil {
		return Identity{}, err
	}
	identity, err := x509.ParsePKIXPublicKey(m.IdentityKey)
	if err != nil {
		return Identity{}, fmt.Errorf("reading the identity key: %w", err)
	}
	authority, err := pool.Signer(ctx, hsm.KeyAuthority.OfVersion(roots[0].version))
	if err != nil {
		return Identity{}, ModuleError("signing with the authority key", err)
	}
	template := nodeTemplate(info.TrustDomain, m.ID, time.Now(), m.ClusterAddr, m.APIAddr)
	leaf, err := signCertificate(rand.Reader, authority, roots[0].Certificate, template, identity)
	if err != nil {
		return Identity{}, ModuleError("signing the node's certificate", err)
	}
	return Identity{
		ClusterID: info.ID, NodeID: m.ID, TrustDomain: info.TrustDomain, Chain: roots[0].encodeChain(leaf), Authority: encodeRoots(roots, nil),
	}, nil
}
