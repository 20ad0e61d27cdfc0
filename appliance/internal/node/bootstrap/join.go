package bootstrap

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api"
	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// JoinOptions say which cluster a node joins.
type JoinOptions struct {
	Peers     []string // API addresses of its nodes, HOST:PORT
	Authority []byte   // its root certificate, PEM
	SafeKey   string   // SHA-256 of the safe's key in hex; empty for the safe that the cluster was created with
	// Certificate is a file with the certificate of the TPM's maker, for a TPM that doesn't hold it; may be nil.
	Certificate []byte
}

// Join lets this node in. If it is killed before it has taken in the keys, the same request gets them again. If it is killed
// after that, the module holds the wrapping key, and takes in no other: see module.ErrUsed.
func Join(
	ctx context.Context, cfg *config.Config, log hclog.Logger, o JoinOptions, progress func(string, ...any),
) (_ *Membership, err error) {
	dir := cfg.Node.DataDir
	unlock, err := datadir.Lock(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if birth, err := datadir.ReadFounding(dir); err != nil || birth != nil {
		return nil, errors.Join(err,
			errors.New("`strongroom init` was interrupted on this node: it has a cluster of its own"))
	}
	if err := datadir.CheckUnused(dir); err != nil {
		return nil, err
	}
	if _, err := checkFitness(ctx, cfg, progress); err != nil {
		return nil, err
	}
	progress("opening the module")
	pool, err := module.Open(ctx, cfg, log)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, pool.Close()) }()
	if err := module.CheckUnused(ctx, pool); err != nil { // before an approval and an id are used up
		return nil, err
	}
	progress("making this node's keys in the module")
	path := filepath.Join(dir, datadir.JoinFile)
	j := joiner{cfg, pool, o.Certificate, progress}
	r, err := j.loadOrCreateRequest(ctx, path)
	if err != nil {
		return nil, err
	}
	hash := machine.JoinHash(api.JoinMember(&r), r.TransportKey)
	progress("waiting until operators let this node in. One of them runs `strongroom node admit %s`", path)
	progress("the text that they sign must say\n  keys: SHA-256 %x", hash)
	answer, err := j.askToJoin(ctx, r, o)
	if errors.Is(err, client.ErrUnavailable) {
		return nil, term.WithExit(term.ExitFailure, fmt.Errorf("%w; --peer must be the API address of a node that is ready", err))
	}
	if err != nil {
		return nil, err
	}
	id, err := j.finishJoin(ctx, j.receivingModule(&r), answer, o)
	if err != nil {
		return nil, err
	}
	if err := durable.Remove(path); err != nil {
		return nil, fmt.Errorf("removing the request file after joining: %w", err)
	}
	progress("done; %s", datadir.HowToStart(cfg))
	return newMembership(cfg, id), nil
}

// askToJoin returns when operators have approved the request, and the safe has wrapped the keys for it.
func (j joiner) askToJoin(ctx context.Context, r wire.JoinRequest, o JoinOptions) (*wire.Admission, error) {
	sayCeremony := sync.OnceFunc(func() {
		j.progress("operators have approved this node. Now run `strongroom ceremony` where the safe is")
	})
	answer, err := client.Join(ctx, o.Peers, o.Authority, r, func(p *client.Problem) {
		if p.Named("no-keys") {
			sayCeremony()
		}
	})
	if problem := (*client.Problem)(nil); errors.As(err, &problem) && problem.Named("exists") {
		return nil, fmt.Errorf("joining: there was a node %s, and an id is never used twice. Choose another node.id", j.cfg.Node.ID)
	}
	if err != nil {
		return nil, fmt.Errorf("joining: %w", err)
	}
	return answer, nil
}

// receivingModule returns the module as it takes in what the safe has wrapped for a request.
func (j joiner) receivingModule(r *wire.JoinRequest) node.Module {
	if r.BootProof != nil {
		return j.newAttestedModule(r.BootProof)
	}
	return j.pool
}

// finishJoin takes the keys in, and writes the node's identity.
func (j joiner) finishJoin(ctx context.Context, own node.Module, answer *wire.Admission, o JoinOptions) (*node.Identity, error) {
	j.progress("importing the wrapping key")
	joined := api.JoinResponse(answer)
	joined.Authority = o.Authority // the node that answers may lie
	id, err := node.FinishJoin(ctx, own, joined, o.SafeKey)
	if err != nil {
		return nil, err
	}
	failpoint.Hit("join-took-keys")
	if id.NodeID != j.cfg.Node.ID {
		return nil, fmt.Errorf("joining: the cluster's certificate is for node %s, not %s", id.NodeID, j.cfg.Node.ID)
	}
	return &id, (&datadir.Identity{Identity: id}).Write(j.cfg.Node.DataDir)
}

// joiner creates a node's request to join.
type joiner struct {
	cfg         *config.Config
	pool        *hsm.Pool
	certificate []byte // see JoinOptions
	progress    func(string, ...any)
}

// loadOrCreateRequest makes the keys of this node and its request, or reads the one of an interrupted join: its keys are in the module.
func (j joiner) loadOrCreateRequest(ctx context.Context, path string) (r wire.JoinRequest, err error) {
	cfg, pool := j.cfg, j.pool
	raw, err := os.ReadFile(path)
	if err == nil {
		if err := wire.UnmarshalStrict(raw, &r); err != nil {
			return r, fmt.Errorf("reading the request of an interrupted join: %w; remove %s to make a new one", err, path)
		}
		key, err := module.IdentityKey(ctx, pool) // another one if the token was initialised since
		if err != nil {
			return r, err
		}
		if r.Node == cfg.Node.ID && r.ClusterAddress == cfg.ClusterAddress() && r.APIAddress == cfg.APIAddress() &&
			r.ModuleSerial == pool.Info().Serial && bytes.Equal(r.IdentityKey, key) && !j.haveLeaksChanged(ctx, r) {
			if j.certificate == nil {
				return r, nil
			}
			return j.writeRequest(r, path)
		}
	}
	made, err := node.PrepareJoin(ctx, node.JoinConfig{
		Pool: pool, NodeID: cfg.Node.ID, ClusterAddr: cfg.ClusterAddress(), APIAddr: cfg.APIAddress(),
	})
	if err != nil {
		return r, err
	}
	if info := pool.Info(); info.Leaks != "" {
		j.progress("Warning about this node's module: %s.", info.Warning)
	}
	return j.writeRequest(api.WireJoinRequest(made), path)
}

// haveLeaksChanged reports whether a request names other leaks than the module has now, for example because a mechanism
// was switched off. Once the module has taken the keys in, the request that operators have signed has to stay.
func (j joiner) haveLeaksChanged(ctx context.Context, r wire.JoinRequest) bool {
	now := machine.LeaksOfModule(machine.DescribeModule(j.pool.Info()))
	if slices.Equal(now, machine.LeaksOfModule(r.ModuleDetails)) {
		return false
	}
	return !errors.Is(module.CheckUnused(ctx, j.pool), module.ErrUsed)
}

// writeRequest completes a request with the proof of the TPM, and writes it.
func (j joiner) writeRequest(r wire.JoinRequest, path string) (wire.JoinRequest, error) {
	if err := j.attachProof(&r); err != nil {
		return r, err
	}
	raw, err := wire.Marshal(r)
	if err != nil {
		return r, err
	}
	if err := durable.WriteFile(path, raw, 0o644); err != nil {
		return r, fmt.Errorf("writing the request to join: %w", err)
	}
	return r, nil
}
