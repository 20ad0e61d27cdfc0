package node

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"io"
	"time"

	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// LastBackup is what a schedule for backups reports.
type LastBackup struct {
	Made time.Time // of the newest one; the zero time if there is none
	Err  error     // why the last try has failed
}

// Backup writes a backup of the cluster as it is now. It has the entries of the key-usage log from an index on.
func (n *Node) Backup(ctx context.Context, from int64, to io.Writer) error {
	info, err := n.Cluster()
	if err != nil {
		return err
	}
	epoch, err := View(n, machine.State.Epoch)
	if err != nil {
		return err
	}
	w, err := View(n, machine.State.Wrapping)
	if err != nil {
		return err
	}
	return n.Members.Backup(ctx, from, func(a backup.About) (io.WriteCloser, error) {
		a.Cluster, a.Epoch, a.Keys = info.ID, epoch.Number, append(w.Old, w.Active)
		return backup.Create(backup.Gently(ctx, to), a, func(message []byte) ([]byte, error) { return n.Pool.BackupKey(ctx, message) })
	})
}

// Restored is the identity of the node with which a cluster goes on from a backup. Its module has the wrapping key already.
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
	root, err := x509.ParseCertificate(info.Authority)
	if err != nil {
		return Identity{}, fmt.Errorf("parsing the authority's certificate: %w", err)
	}
	identity, err := x509.ParsePKIXPublicKey(m.IdentityKey)
	if err != nil {
		return Identity{}, fmt.Errorf("reading the identity key: %w", err)
	}
	authority, err := pool.Signer(ctx, hsm.KeyAuthority)
	if err != nil {
		return Identity{}, ModuleError("signing with the authority key", err)
	}
	leaf, err := signCertificate(rand.Reader, authority, root, nodeTemplate(info.TrustDomain, m.ID, time.Now(), m.ClusterAddr, m.APIAddr), identity)
	if err != nil {
		return Identity{}, ModuleError("signing the node's certificate", err)
	}
	return Identity{
		ClusterID: info.ID, NodeID: m.ID, TrustDomain: info.TrustDomain, Chain: PEM(leaf), Authority: PEM(info.Authority),
	}, nil
}
