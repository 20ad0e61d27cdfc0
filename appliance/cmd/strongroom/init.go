package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"strongroom.internal/api"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/cluster"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// initTimeout bounds each step of init that waits for the engine.
const initTimeout = 60 * time.Second

// initOptions are what init is told.
type initOptions struct {
	trustDomain string
	operators   []string // NAME=FILE
	approvals   int
	safe        *safe
}

// membership is what init and join say at the end.
type membership struct {
	ClusterID   string `json:"cluster_id"`
	Node        string `json:"node"`
	TrustDomain string `json:"trust_domain"`
	Operators   string `json:"operators,omitzero"` // of a new cluster
	Authority   string `json:"authority"`          // the file that clients need to know the cluster
}

func newInit(t *terminal) *cobra.Command {
	o := initOptions{safe: &safe{terminal: t}}
	c := onNode(t, &cobra.Command{
		Use:   "init --safe FILE --trust-domain DOMAIN --operator NAME=FILE...",
		Short: "Found a new cluster on this node",
		Long: `Makes the wrapping key of the cluster in the safe, and the other keys in the module of this node. Starts the key-usage
log. The safe is a token apart from all nodes. Only it can pass the wrapping key on, so you need it again for each node that
joins. The command reads the PIN of its security officer from the terminal without echo, or from stdin.

Name the operators with their SSH public keys. Each makes a key with ssh-keygen -t ed25519, and gives away only the .pub file.

With three operators or more, two of them must approve what gives power. One operator is enough for a lab: then one
person can do everything.

A data directory or a module that belongs to a cluster is refused. If it is interrupted, run the same command again:
it continues. Then start the node with strongroom serve.`,
		Example: "  strongroom init --config n1.toml --safe safe.toml --trust-domain strongroom.example --operator alice=alice.pub " +
			"--operator bob=bob.pub --operator carol=carol.pub",
	}, func(ctx context.Context, cfg *config.Config) (any, error) {
		m, err := initCluster(ctx, cfg, commandLogger(cfg, t.err), o, t.say)
		return m, errors.Join(err, o.safe.close())
	})
	safeFlag(c, &o.safe.path)
	c.Flags().StringVar(&o.trustDomain, "trust-domain", "",
		"Name of the cluster in every certificate, such as strongroom.example; it can't be changed")
	c.Flags().StringArrayVar(&o.operators, "operator", nil, operatorsHelp)
	c.Flags().IntVar(&o.approvals, "approvals", 0, "How many must approve what gives power (default 2, or 1 if there is one)")
	_ = c.MarkFlagRequired("trust-domain")
	_ = c.MarkFlagRequired("operator")
	return c
}

// initCluster founds a cluster. Crash points: before the founding file is on disk, the safe and the module hold keys that
// nobody knows, and both tokens have to be initialised again; from then on every step can be repeated, and the file goes when all
// of them are done.
func initCluster(
	ctx context.Context, cfg *config.Config, log hclog.Logger, o initOptions, progress func(string, ...any),
) (_ *membership, err error) {
	dir := cfg.Node.DataDir
	unlock, err := lockDataDir(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	birth, err := readFounding(dir)
	if err != nil {
		return nil, err
	}
	if birth == nil {
		if err := checkUnused(dir); err != nil {
			return nil, err
		}
	} else if o.trustDomain != birth.Identity.TrustDomain {
		return nil, fmt.Errorf("init was interrupted with the trust domain %s: finish it with the same one",
			birth.Identity.TrustDomain)
	}
	roster, err := o.roster()
	if err != nil {
		return nil, &exitError{exitUsage, err}
	}
	safeConfig, err := config.LoadSafe(o.safe.path)
	if err != nil {
		return nil, err
	}
	progress("opening the module")
	p := &parts{config: cfg, log: log, machine: &machine.Machine{}}
	pool, err := openModule(ctx, cfg, log)
	if err != nil {
		return nil, err
	}
	p.pool = pool
	defer func() {
		end, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		err = errors.Join(err, p.close(end))
	}()
	if birth == nil {
		if sameModule(safeConfig.Module, cfg.Module, pool.Info()) {
			return nil, fmt.Errorf("%s names the module of this node, and a node must not be able to pass the wrapping key on; "+
				"nothing was done: use another token or TPM as the safe", o.safe.path)
		}
		if err := moduleUnused(ctx, pool); err != nil {
			return nil, err
		}
		if birth, err = found(ctx, cfg, pool, o, roster, progress); err != nil {
			return nil, err
		}
	} else {
		progress("continuing an interrupted init")
	}
	p.id = &identity{Identity: birth.Identity, Started: true}
	if err := p.id.write(dir); err != nil {
		return nil, err
	}
	progress("starting the key-usage log")
	if err := p.create(ctx, birth.Command); err != nil {
		return nil, err
	}
	known := &council{ClusterID: p.id.ClusterID, Roster: api.WireRoster(roster)}
	if err := p.engine.View(func(r cluster.Reader) (err error) {
		known.Joined, err = machine.State{Reader: r}.KeyHolders()
		return err
	}); err != nil {
		return nil, err
	}
	if err := o.safe.keep(known); err != nil {
		return nil, err
	}
	if err := durable.Remove(filepath.Join(dir, foundingFile)); err != nil {
		return nil, fmt.Errorf("ending init: %w", err)
	}
	progress("done; %s", howToStart(cfg))
	return &membership{
		ClusterID: p.id.ClusterID, Node: p.id.NodeID, TrustDomain: p.id.TrustDomain, Operators: roster.String(),
		Authority: filepath.Join(dir, authorityFile),
	}, nil
}

func (o *initOptions) roster() (*machine.Roster, error) {
	r, err := parseOperators(o.operators, o.approvals)
	if err != nil {
		return nil, err
	}
	return api.Roster(r)
}

// sameModule reports whether the configuration of a safe leads to the module that the node has open. It finds a copied
// configuration. It doesn't find a module that is reached by two paths.
func sameModule(safe, own config.Module, open hsm.Info) bool {
	return safe.Path == own.Path && safe.InitArgs == own.InitArgs && safe.SoftHSM2Conf == own.SoftHSM2Conf &&
		(safe.TokenLabel == "" || safe.TokenLabel == open.Label) && (safe.Serial == "" || safe.Serial == open.Serial)
}

// checkUnused refuses a data directory that belongs to a node.
func checkUnused(dir string) error {
	id, err := readIdentity(dir)
	switch {
	case err == nil:
		return fmt.Errorf("%s belongs to node %s of cluster %s; nothing was done", dir, id.NodeID, id.ClusterID)
	case !errors.Is(err, errNoIdentity):
		return err
	}
	if _, err := os.Stat(filepath.Join(dir, clusterDir)); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s holds a node's state without its identity; nothing was done: bring back its %s, or "+
			"give an empty "+
			"directory", dir, identityFile)
	}
	return nil
}

// found makes the keys and keeps at once what came of it.
func found(
	ctx context.Context, cfg *config.Config, pool *hsm.Pool, o initOptions, roster *machine.Roster,
	progress func(string, ...any),
) (*founding, error) {
	transport, err := pool.CreateTransportKey(ctx)
	if err != nil {
		return nil, err
	}
	progress("making the wrapping key in the safe")
	raw, err := o.safe.officer(ctx, transport, giveNew)
	if err != nil {
		return nil, err
	}
	var made firstKeys
	if err := machine.Decode(raw, &made); err != nil {
		return nil, fmt.Errorf("reading what the safe has made: %w", err)
	}
	if err := node.TakeKeys(ctx, pool, made.Wrapped); err != nil {
		return nil, fmt.Errorf("%w; initialise both tokens again before the next init", err)
	}
	progress("making the cluster's keys in the module")
	id, command, err := node.Found(ctx, node.FoundConfig{
		Pool: pool, NodeID: cfg.Node.ID, TrustDomain: o.trustDomain, ClusterAddr: cfg.ClusterAddress(),
		APIAddr: cfg.APIAddress(), Roster: roster, Safe: made.Safe, Transport: transport, Version: version,
	})
	if err != nil {
		return nil, fmt.Errorf("founding the cluster: %w; initialise both tokens again before the next init", err)
	}
	birth := &founding{1, id, command}
	if err := birth.write(cfg.Node.DataDir); err != nil {
		return nil, fmt.Errorf("keeping what was founded: %w; initialise both tokens again before the next init", err)
	}
	return birth, nil
}

// create opens the engine, new or from an interrupted init, and has it decide the founding if it hasn't.
func (p *parts) create(ctx context.Context, command []byte) error {
	c, err := p.engineConfig()
	if err != nil {
		return err
	}
	if p.engine, err = cluster.Create(c); errors.Is(err, cluster.ErrExists) {
		p.engine, err = cluster.Open(ctx, c)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, initTimeout)
	defer cancel()
	if err := p.engine.Sync(ctx); err != nil { // also waits for the first election
		return fmt.Errorf("waiting for the new cluster: %w", err)
	}
	heads, err := p.engine.Log().Heads()
	if err != nil || len(heads) > 1 || heads[0].Size > 0 {
		return err
	}
	if _, err := p.engine.Propose(ctx, command); err != nil {
		return fmt.Errorf("writing the cluster's first entry: %w", err)
	}
	return nil
}
