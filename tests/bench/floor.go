package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/clustertest"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/hsm/pkcs11"
)

// floor measures the parts alone.
func floor(ctx context.Context, _ options, dir string) error {
	if err := floorModule(ctx, dir); err != nil {
		return fmt.Errorf("measuring SoftHSM: %w", err)
	}
	if err := floorRaft(ctx, dir); err != nil {
		return fmt.Errorf("measuring Raft: %w", err)
	}
	return nil
}

// floorModule measures three MACs with a hot seed and with a cold one, from as many callers as there are cores.
func floorModule(ctx context.Context, dir string) error {
	if err := softhsm.Use(dir); err != nil {
		return err
	}
	token, err := softhsm.Make(ctx)
	if err != nil {
		return err
	}
	backend, err := pkcs11.Open(ctx, token.Config(softhsm.User))
	if err != nil {
		return err
	}
	pool := hsm.NewPool(backend, hsm.PoolConfig{Resident: 64})
	if err := pool.Start(ctx); err != nil {
		return err
	}
	defer func() { _ = pool.Close() }()
	if err := pool.CreateWrappingKey(ctx, 1); err != nil {
		return err
	}
	// More seeds than stay resident: going round, each is cold when its turn comes.
	evaluations := make([]hsm.Evaluation, 256)
	for i := range evaluations {
		binding := hsm.Binding{Tenant: "t", Account: fmt.Sprint(i), Credential: "c", Version: 1}
		seed, _, err := pool.GenerateSeed(ctx, binding, hsm.SHA1, nil)
		if err != nil {
			return err
		}
		evaluations[i] = hsm.Evaluation{
			Binding: binding, Seed: seed, Messages: [][]byte{make([]byte, 8), make([]byte, 8), make([]byte, 8)},
		}
	}
	section("SoftHSM alone: 3 HMAC-SHA-1 of one seed, through the pool")
	for _, kind := range []struct {
		name  string
		seeds int
	}{{"hot", 32}, {"cold", len(evaluations)}} {
		for _, callers := range []int{1, 2, 16} {
			m, err := run(ctx, callers, 1<<30, 2*time.Second, nil, func(ctx context.Context, _, request int) (string, error) {
				_, err := pool.MAC(ctx, evaluations[request%kind.seeds:][:1])
				return "", err
			})
			if err != nil {
				return err
			}
			series{m}.report(kind.name)
		}
	}
	return nil
}

// echo is a machine that only counts: what remains is the engine's own cost.
type echo struct{}

func (echo) Check([]byte, string, int64) error { return nil }

func (echo) Apply(tx engine.Tx, command []byte) (engine.Applied, error) {
	return engine.Applied{
		Entries: []*audit.Entry{{Operation: "bench", Outcome: "done"}},
		Finish: func(int64) []byte {
			tx.Set(command[:16], command)
			return command[:1]
		},
	}, nil
}

// floorRaft measures commits of 300 bytes on three nodes in this process, over mutual TLS, with fsync.
func floorRaft(ctx context.Context, dir string) error {
	authority := clustertest.NewAuthority()
	var nodes []*engine.Raft
	defer func() {
		for i := len(nodes) - 1; i >= 0; i-- {
			_ = nodes[i].Close(context.WithoutCancel(ctx))
		}
	}()
	for i := range 3 {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		config := engineConfig(authority, fmt.Sprintf("n%d", i+1), filepath.Join(dir, fmt.Sprint(i)), echo{})
		config.Listener = listener
		open := func() (*engine.Raft, error) { return engine.OpenJoining(ctx, config) }
		if i == 0 {
			open = func() (*engine.Raft, error) { return engine.Create(config) }
		}
		node, err := open()
		if err != nil {
			return err
		}
		nodes = append(nodes, node)
		if i > 0 {
			if err := nodes[0].AddNode(ctx, config.NodeID, listener.Addr().String()); err != nil {
				return err
			}
		} else if err := awaitLeader(ctx, node); err != nil {
			return err
		}
	}
	section("Raft alone: 300-byte commands committed, applied and logged on 3 nodes")
	for _, callers := range []int{1, 16, 64, 256} {
		m, err := run(ctx, callers, 1<<30, 3*time.Second, nil,
			func(ctx context.Context, caller, request int) (string, error) {
				command := make([]byte, 300)
				copy(command, fmt.Sprintf("%016d", request%10000))
				_, err := nodes[caller%3].Propose(ctx, command)
				return "", err
			})
		if err != nil {
			return err
		}
		series{m}.report("any node")
	}
	return nil
}

func awaitLeader(ctx context.Context, node *engine.Raft) error {
	return await(ctx, 20*time.Millisecond, func() error { return node.Sync(ctx) })
}

const benchDomain = clustertest.TrustDomain

// engine configures a node that this process runs itself.
func engineConfig(a *clustertest.Authority, id, dir string, machine engine.Machine) engine.Config {
	certificate := a.Node(id)
	return engine.Config{
		NodeID: id, DataDir: dir, TrustDomain: benchDomain, Roots: a.Roots(), Machine: machine,
		Certificate: func() (*tls.Certificate, error) { return certificate, nil },
	}
}
