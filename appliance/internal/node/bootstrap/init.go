package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/daemon"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// InitOptions are what init is told.
type InitOptions struct {
	TrustDomain string
	Operators   []string // NAME=FILE
	Approvals   int
	Safe        *safe.Safe
	Version     string // of this program
}

// Init creates a cluster. Crash points: before the founding file is on disk, the safe and the module hold keys that
// nobody knows, and both tokens have to be initialised again; from then on every step can be repeated, and the file goes when all
// of them are done.
func Init(
	ctx context.Context, cfg *config.Config, log hclog.Logger, o InitOptions, progress func(string, ...any),
) (_ *Membership, err error) {
	dir := cfg.Node.DataDir
	unlock, err := datadir.Lock(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	birth, err := datadir.ReadFounding(dir)
	if err != nil {
		return nil, err
	}
	if birth == nil {
		if err := datadir.CheckUnused(dir); err != nil {
			return nil, err
		}
	} else if o.TrustDomain != birth.Identity.TrustDomain {
		return nil, fmt.Errorf("init was interrupted with the trust domain %s: finish it with the same one",
			birth.Identity.TrustDomain)
	}
	roster, err := o.Roster()
	if err != nil {
		return nil, term.WithExit(term.ExitUsage, err)
	}
	if _, err := config.LoadSafe(o.Safe.Path); err != nil {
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
	n := daemon.NewNode(cfg, log, pool)
	defer func() { err = errors.Join(err, n.Close(ctx)) }()
	if birth == nil {
		if birth, err = createClusterKeys(ctx, cfg, pool, o, roster, progress); err != nil {
			return nil, err
		}
	} else {
		progress("continuing an interrupted init")
	}
	n.Identity = &datadir.Identity{Identity: birth.Identity, Started: true}
	if err := n.Identity.Write(dir); err != nil {
		return nil, err
	}
	progress("starting the key-usage log")
	if err := n.CreateCluster(ctx, birth.Command); err != nil {
		return nil, err
	}
	known := &safe.TrustedRoster{ClusterID: n.Identity.ClusterID, Roster: api.WireRoster(roster)}
	if err := n.Engine.View(func(r engine.Reader) (err error) {
		known.Joined, err = machine.State{Reader: r}.KeyHolders()
		return err
	}); err != nil {
		return nil, err
	}
	if err := o.Safe.KeepRoster(known); err != nil {
		return nil, err
	}
	if err := durable.Remove(filepath.Join(dir, datadir.FoundingFile)); err != nil {
		return nil, fmt.Errorf("removing the progress file after init: %w", err)
	}
	progress("done; %s", datadir.HowToStart(cfg))
	return &Membership{
		ClusterID: n.Identity.ClusterID, Node: n.Identity.NodeID, TrustDomain: n.Identity.TrustDomain, Operators: roster.String(),
		Authority: filepath.Join(dir, datadir.AuthorityFile),
	}, nil
}

// Roster reads the keys of the operators, and checks that they make a roster.
func (o *InitOptions) Roster() (*machine.Roster, error) {
	r, err := ParseOperators(o.Operators, o.Approvals)
	if err != nil {
		return nil, err
	}
	roster, err := api.Roster(r)
	if err != nil {
		return nil, err
	}
	return roster, roster.Validate()
}

// createClusterKeys creates the keys in the safe and the module, and writes the founding file at once.
func createClusterKeys(
	ctx context.Context, cfg *config.Config, pool *hsm.Pool, o InitOptions, roster *machine.Roster,
	progress func(string, ...any),
) (*datadir.Founding, error) {
	safeLabel, err := o.Safe.CheckApartFromNode(ctx, pool)
	if err != nil {
		return nil, err
	}
	if err := module.CheckUnused(ctx, pool); err != nil {
		return nil, err
	}
	transport, err := pool.CreateTransportKey(ctx)
	if err != nil {
		return nil, err
	}
	// Only now, because making the transport key has tried that key too.
	if err := safe.CheckHasNoLeaks("node "+cfg.Node.ID, machine.DescribeModule(pool.Info())); err != nil {
		return nil, err
	}

	progress("making the wrapping key in the safe")
	raw, err := o.Safe.AsOfficer(ctx, transport, safe.GiveNew)
	if err != nil {
		return nil, err
	}
	var made safe.FirstKeys
	if err := machine.Decode(raw, &made); err != nil {
		return nil, fmt.Errorf("decoding the keys that the safe has generated: %w", err)
	}
	if err := node.TakeKeys(ctx, pool, made.Wrapped); err != nil {
		return nil, fmt.Errorf("%w; initialise both tokens again before the next init", err)
	}
	progress("making the cluster's keys in the module")
	id, command, err := node.Found(ctx, node.FoundConfig{
		Pool: pool, NodeID: cfg.Node.ID, TrustDomain: o.TrustDomain, ClusterAddr: cfg.ClusterAddress(),
		APIAddr: cfg.APIAddress(), Roster: roster, Safe: made.Safe, Transport: transport, Version: o.Version, SafeLabel: safeLabel,
	})
	if err != nil {
		return nil, fmt.Errorf("creating the cluster: %w; initialise both tokens again before the next init", err)
	}
	birth := &datadir.Founding{Format: 1, Identity: id, Command: command}
	if err := birth.Write(cfg.Node.DataDir); err != nil {
		return nil, fmt.Errorf("saving the new cluster: %w; initialise both tokens again before the next init", err)
	}
	return birth, nil
}
