package datadir

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// Identity is what the data directory says of the node.
type Identity struct {
	node.Identity
	// Started is set once the engine has a directory of its own: from then on a missing one is a lost disk, and never
	// again a new node.
	Started bool
	Level   machine.Level // of the cluster
}

// ErrNoIdentity says that this node is in no cluster yet.
var ErrNoIdentity = errors.New("this node is in no cluster yet")

type identityRecord struct {
	Format      int    `json:"format"`
	ClusterID   string `json:"cluster_id"`
	NodeID      string `json:"node_id"`
	TrustDomain string `json:"trust_domain"`
	Started     bool   `json:"started"`

	Members map[string][]byte `json:"members,omitempty"`
	Level   machine.Level     `json:"feature_level,omitzero"` // earlier programs refuse a field that they don't know
}

// ReadIdentity answers ErrNoIdentity when there is none, and machine.ErrOldProgram if this program must not start the node.
func ReadIdentity(dir string) (*Identity, error) {
	var r identityRecord
	found, err := ReadRecord(dir, IdentityFile, &r)
	switch {
	case err != nil:
		return nil, err
	case !found:
		return nil, ErrNoIdentity
	case r.Format != 1:
		return nil, newUnknownContentError(dir, IdentityFile, fmt.Errorf("format %d is not known", r.Format))
	}
	if err := r.Level.Fits(); err != nil {
		return nil, err
	}
	id := &Identity{node.Identity{ClusterID: r.ClusterID, NodeID: r.NodeID, TrustDomain: r.TrustDomain, Members: r.Members}, r.Started, r.Level}
	if id.Chain, err = os.ReadFile(filepath.Join(dir, chainFile)); err != nil {
		return nil, fmt.Errorf("reading the node's certificate: %w", err)
	}
	if id.Authority, err = os.ReadFile(filepath.Join(dir, AuthorityFile)); err != nil {
		return nil, fmt.Errorf("reading the cluster's authority: %w", err)
	}
	return id, nil
}

// Write makes the identity durable. The record goes last: without it there is no identity.
func (id *Identity) Write(dir string) error {
	record, err := json.MarshalIndent(identityRecord{1, id.ClusterID, id.NodeID, id.TrustDomain, id.Started, id.Members, id.Level}, "", "\t")
	if err != nil {
		return fmt.Errorf("encoding the node's identity: %w", err)
	}
	for _, f := range []struct {
		name    string
		content []byte
	}{{chainFile, id.Chain}, {AuthorityFile, id.Authority}, {IdentityFile, append(record, '\n')}} {
		if err := durable.WriteFile(filepath.Join(dir, f.name), f.content, 0o644); err != nil {
			return fmt.Errorf("saving the node's identity: %w", err)
		}
	}
	return nil
}

// Certificates parses the chain, leaf first, and the cluster's root. The root's expiry is lifted: its key lasts as long as the
// cluster, and a node may start from a backup or a file that has only the first certificate.
func (id *Identity) Certificates() (chain [][]byte, authority *x509.Certificate, err error) {
	for rest := id.Chain; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		chain = append(chain, block.Bytes)
	}
	if len(chain) == 0 {
		return nil, nil, fmt.Errorf("reading %s: no certificate is in it", chainFile)
	}
	block, _ := pem.Decode(id.Authority)
	if block == nil {
		return nil, nil, fmt.Errorf("reading %s: no certificate is in it", AuthorityFile)
	}
	if authority, err = x509.ParseCertificate(block.Bytes); err != nil {
		return nil, nil, fmt.Errorf("reading %s: %w", AuthorityFile, err)
	}
	authority.NotAfter = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
	return chain, authority, nil
}
