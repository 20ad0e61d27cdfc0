package main

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api"
	"strongroom.internal/api/place"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/cluster"
	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// parts are what a node is put together from, once it has an identity and an open module.
type parts struct {
	config  *config.Config
	id      *identity
	log     hclog.Logger
	pool    node.Module
	machine *machine.Machine
	engine  *cluster.Raft
	node    *node.Node
	chain   atomic.Pointer[[][]byte] // the node's certificate, leaf first
	ready   atomic.Bool              // it can verify codes, as far as it knows without asking the others
}

// engineConfig is the engine's.
func (p *parts) engineConfig() (cluster.Config, error) {
	certificate, authority, err := p.credentials()
	if err != nil {
		return cluster.Config{}, err
	}
	roots := x509.NewCertPool()
	roots.AddCert(authority)
	return cluster.Config{
		NodeID:      p.config.Node.ID,
		DataDir:     filepath.Join(p.config.Node.DataDir, clusterDir),
		Listen:      p.config.Cluster.Listen,
		Advertise:   p.config.ClusterAddress(),
		Addresses:   p.config.Peers(),
		Certificate: certificate,
		Roots:       roots,
		TrustDomain: p.id.TrustDomain,
		Machine:     p.machine,
		Impostor: func(r cluster.Reader, node string, key []byte) (bool, error) {
			return machine.State{Reader: r}.Impostor(node, key)
		},
		Members:      p.id.Members,
		SnapshotMAC:  p.snapshotMAC,
		Level:        machine.Known,
		Ready:        p.ready.Load,
		Logger:       p.log.Named("cluster"),
		Clock:        failpoint.Now,
		Heartbeat:    p.config.Cluster.Heartbeat,
		CacheBytes:   int64(p.config.Limits.CacheMiB) << 20,
		MinFreeBytes: uint64(p.config.Limits.MinFreeMiB) << 20,
	}, nil
}

// snapshotTimeout bounds the module's part in sending or taking a snapshot.
const snapshotTimeout = 10 * time.Second

func (p *parts) snapshotMAC(message []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), snapshotTimeout)
	defer cancel()
	return p.pool.SnapshotMAC(ctx, message)
}

// openEngine opens the engine. Only a node that joined and has never started gets a new directory: any other whose
// directory is missing has lost its disk, and would vote twice.
func (p *parts) openEngine(ctx context.Context) error {
	c, err := p.engineConfig()
	if err != nil {
		return err
	}
	if !p.id.Started {
		p.engine, err = cluster.OpenJoining(ctx, c)
		if errors.Is(err, cluster.ErrExists) { // the process ended before it could note that it had started
			p.engine, err = cluster.Open(ctx, c)
		}
		if err != nil {
			return err
		}
		p.id.Started = true
		return p.id.write(p.config.Node.DataDir)
	}
	if p.engine, err = cluster.Open(ctx, c); errors.Is(err, cluster.ErrNoNode) {
		return fmt.Errorf("%w. This node had a state, and it is gone. It can't continue as %s, which may have voted: "+
			"run `strongroom node remove %s`, initialise the token, empty %s, choose a new node.id, and join",
			err, p.config.Node.ID, p.config.Node.ID, p.config.Node.DataDir)
	}
	return err
}

// newNode makes the node over the open engine.
func (p *parts) newNode() (err error) {
	c := node.Config{
		NodeID: p.config.Node.ID, Pool: p.pool, Engine: p.engine, Members: p.engine, Machine: p.machine,
		Memory: &signedMemory{dir: p.config.Node.DataDir}, Log: p.log.Named("node"), Version: version,
		Body: api.NoticeBody, Now: failpoint.Now,
		Addresses: node.Addresses{
			Cluster: p.config.ClusterAddress(), API: p.config.APIAddress(), Names: p.config.API.Names,
		},
		Chain: func() []byte { return p.id.Chain }, KeepChain: p.keepChain, // of one goroutine
	}
	places, err := place.Open(p.config.Place.MMDB)
	if err != nil {
		p.log.Warn("sign-ins will have no place", "error", err)
	}
	c.Locate = places.Locate
	p.node, err = node.New(c)
	return err
}

// close ends the engine and the module, in this order.
func (p *parts) close(ctx context.Context) error {
	var errs []error
	if p.engine != nil {
		errs = append(errs, p.engine.Close(ctx))
	}
	if p.pool != nil {
		errs = append(errs, p.pool.Close())
	}
	return errors.Join(errs...)
}
