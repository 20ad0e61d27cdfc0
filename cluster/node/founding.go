package node

import (
	"cmp"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"io"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// Identity is what a node keeps on its own disk to know who it is. Nothing of it is secret: the key is in the module.
type Identity struct {
	ClusterID   string
	NodeID      string
	TrustDomain string
	Chain       []byte // PEM, the node's certificate
	Authority   []byte // PEM, the cluster's root

	Members map[string][]byte // identity keys (PKIX DER) of the members when this node joined, by their ids
}

// FoundConfig describes the first node of a new cluster.
type FoundConfig struct {
	Pool        *hsm.Pool
	NodeID      string
	TrustDomain string
	ClusterAddr string
	APIAddr     string
	Safe        []byte           // its key, PKIX DER; nil, in tests: keys from any safe are taken
	Transport   []byte           // the transport key with which the node got the wrapping key, PKIX DER
	Roster      *machine.Roster  // nil, in tests: one operator's certificate is enough for everything
	Version     string           // of this program
	Now         func() time.Time // nil: time.Now
	Rand        io.Reader        // nil: crypto/rand.Reader

	SafeLabel *machine.SafeLabel // nil: the cluster learns it in a ceremony

	// Order is a signed machine.CreateCluster, or nil. With it, the cluster has this id.
	Order     *machine.Proposal
	ClusterID string
}

// Found makes the keys of a new cluster in the module of its first node, which has the wrapping key already, and the command
// that has to be the first in the new engine.
func Found(ctx context.Context, c FoundConfig) (Identity, []byte, error) {
	now, random := time.Now(), rand.Reader
	if c.Now != nil {
		now = c.Now()
	}
	if c.Rand != nil {
		random = c.Rand
	}
	if !nodeIDPattern.MatchString(c.NodeID) {
		return Identity{}, nil, &InvalidError{Field: "node id", Reason: nodeIDRule}
	}
	if !ValidName(c.TrustDomain) {
		return Identity{}, nil, &InvalidError{Field: "trust domain", Reason: NameRule}
	}
	var id [16]byte
	if _, err := io.ReadFull(random, id[:]); err != nil {
		return Identity{}, nil, fmt.Errorf("generating the cluster's id: %w", err)
	}
	clusterID := cmp.Or(c.ClusterID, hex.EncodeToString(id[:]))
	keys, err := generateAndInstallKeys(ctx, c.Pool, 1)
	if err != nil {
		return Identity{}, nil, err
	}
	node, err := createNodeKeys(ctx, c.Pool)
	if err != nil {
		return Identity{}, nil, err
	}
	authority, err := c.Pool.Signer(ctx, hsm.KeyAuthority)
	if err != nil {
		return Identity{}, nil, ModuleError("signing with the authority key", err)
	}
	root := authorityTemplate(clusterID, c.Safe, now)
	rootDER, err := signCertificate(random, authority, root, root, authority.Public())
	if err != nil {
		return Identity{}, nil, ModuleError("signing the authority's certificate", err)
	}
	if root, err = x509.ParseCertificate(rootDER); err != nil {
		return Identity{}, nil, fmt.Errorf("parsing the authority's certificate: %w", err)
	}
	leaf, err := signCertificate(random, authority, root,
		nodeTemplate(c.TrustDomain, c.NodeID, now, c.ClusterAddr, c.APIAddr), node.identity)
	if err != nil {
		return Identity{}, nil, ModuleError("signing the node's certificate", err)
	}
	info := c.Pool.Info()
	command := machine.Command{
		Time: account.Time(now.UnixMilli()), Node: c.NodeID, Module: info.Serial, Strict: true,
		Found: &machine.Found{
			Cluster: machine.Cluster{ID: clusterID, TrustDomain: c.TrustDomain, Authority: rootDER, Safe: c.Safe},
			Keys:    keys,
			Member: machine.Member{
				ID: c.NodeID, ClusterAddr: c.ClusterAddr, APIAddr: c.APIAddr, IdentityKey: node.identityDER,
				LogKey: node.logDER, Serial: info.Serial, Module: describeModule(info), Joined: true,
				Transport: permanentTransportHash(c.Transport, info.KeepsTransport),
			},
			Roster: c.Roster,
			Level:  &machine.Level{Number: machine.Known, Release: c.Version},
			Order:  c.Order,
		},
	}
	command.Found.Member.Labels = LabelModule(command.Found.Member.Module, nil)
	command.Found.SafeLabel = c.SafeLabel
	if c.Order != nil { // the module's firmware may have changed since operators signed
		create := c.Order.Act.CreateCluster
		command.Found.Member, command.Found.SafeLabel = create.Nodes[0].FirstMember(), create.SafeLabel()
	}
	return Identity{
		ClusterID: clusterID, NodeID: c.NodeID, TrustDomain: c.TrustDomain,
		Chain: PEM(leaf), Authority: PEM(rootDER),
	}, command.Encode(), nil
}

// nodePublicKeys are the public halves of the keys that never leave a node's module.
type nodePublicKeys struct {
	identity            crypto.PublicKey
	identityDER, logDER []byte
}

func createNodeKeys(ctx context.Context, pool *hsm.Pool) (k nodePublicKeys, err error) {
	if k.identity, err = pool.CreateNodeKey(ctx, hsm.KeyIdentity); err != nil {
		return k, ModuleError("making the identity key", err)
	}
	if k.identityDER, err = x509.MarshalPKIXPublicKey(k.identity); err != nil {
		return k, fmt.Errorf("encoding the identity key: %w", err)
	}
	logKey, err := pool.CreateNodeKey(ctx, hsm.KeyLog)
	if err != nil {
		return k, ModuleError("making the log key", err)
	}
	if k.logDER, err = x509.MarshalPKIXPublicKey(logKey); err != nil {
		return k, fmt.Errorf("encoding the log key: %w", err)
	}
	return k, nil
}

func describeModule(i hsm.Info) string { return machine.DescribeModule(i) }
