package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"strongroom.internal/api"
	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

func newJoin(t *terminal) *cobra.Command {
	var authority, safeKey string
	var peers []string
	var timeout time.Duration
	c := onNode(t, &cobra.Command{
		Use:   "join --peer https://HOST:PORT --authority FILE",
		Short: "Join a cluster when its operators have approved it",
		Long: `Makes the keys of this node in its module, and writes a request to join.json in the data directory. Give this file to
an operator, who runs strongroom node admit join.json. When enough operators have approved exactly this request, run strongroom
ceremony where the safe is. It wraps the keys of the cluster for this module alone. If this command is interrupted, run it again.

The file authority.pem is in the data directory of each node. It tells this node which cluster is the right one.

When this node has joined, start it with strongroom serve. It gets a vote when it has caught up.`,
		Example: "  strongroom join --config n2.toml --peer https://n1.strongroom.example:7300 --authority authority.pem",
		PreRunE: func(c *cobra.Command, _ []string) (err error) {
			if peers, err = peerAddresses(peers); err != nil {
				return usage(c, err)
			}
			return nil
		},
	}, func(ctx context.Context, cfg *config.Config) (any, error) {
		trusted, err := os.ReadFile(authority)
		if err != nil {
			return nil, fmt.Errorf("reading the authority's certificate: %w", err)
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return join(ctx, cfg, commandLogger(cfg, t.err), peers, trusted, safeKey, t.say)
	})
	c.Flags().StringSliceVar(&peers, "peer", nil, "API address of a node of the cluster; can be repeated")
	c.Flags().StringVar(&authority, "authority", "", "File authority.pem of the cluster")
	c.Flags().StringVar(&safeKey, "safe-key", "",
		"SHA-256 of the safe's key, in hex; only if the cluster has another safe than at its founding")
	c.Flags().DurationVar(&timeout, "timeout", 24*time.Hour, "Time to wait for the approval")
	_ = c.MarkFlagRequired("peer")
	_ = c.MarkFlagRequired("authority")
	return c
}

// joinFile has a node's request to join, until it has joined.
const joinFile = "join.json"

// request makes the keys of this node and its request, or reads the one of an interrupted join: its keys are in the module.
func request(
	ctx context.Context, cfg *config.Config, pool *hsm.Pool, path string, progress func(string, ...any),
) (r wire.JoinRequest, err error) {
	raw, err := os.ReadFile(path)
	if err == nil {
		if err := wire.UnmarshalStrict(raw, &r); err != nil {
			return r, fmt.Errorf("reading the request of an interrupted join: %w; remove %s to make a new one", err, path)
		}
		key, err := signingKey(ctx, pool) // another one if the token was initialised since
		if err != nil {
			return r, err
		}
		if r.Node == cfg.Node.ID && r.ClusterAddress == cfg.ClusterAddress() && r.APIAddress == cfg.APIAddress() &&
			r.ModuleSerial == pool.Info().Serial && bytes.Equal(r.IdentityKey, key) {
			return r, nil
		}
	}
	made, err := node.PrepareJoin(ctx, node.JoinConfig{
		Pool: pool, NodeID: cfg.Node.ID, ClusterAddr: cfg.ClusterAddress(), APIAddr: cfg.APIAddress(),
	})
	if err != nil {
		return r, err
	}
	r = api.WireJoinRequest(made)
	hash := machine.JoinHash(made.Member(), made.TransportKey)
	if r.BootProof, err = cfg.Boot.Prove(hash[:]); err != nil {
		progress("operators will see no proof of what this machine has booted: %v", err)
	}
	if raw, err = wire.Marshal(r); err != nil {
		return r, err
	}
	if err := durable.WriteFile(path, raw, 0o644); err != nil {
		return r, fmt.Errorf("writing the request to join: %w", err)
	}
	return r, nil
}

// join lets this node in. If it is killed before it has taken in the keys, the same request gets them again. If it is killed
// after that, the module holds the wrapping key, and takes in no other: see errModuleUsed.
func join(
	ctx context.Context, cfg *config.Config, log hclog.Logger, nodes []string, authority []byte,
	safeKey string, progress func(string, ...any),
) (_ *membership, err error) {
	dir := cfg.Node.DataDir
	unlock, err := lockDataDir(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if birth, err := readFounding(dir); err != nil || birth != nil {
		return nil, errors.Join(err,
			errors.New("`strongroom init` was interrupted on this node: it has a cluster of its own"))
	}
	if err := checkUnused(dir); err != nil {
		return nil, err
	}
	progress("opening the module")
	pool, err := openModule(ctx, cfg, log)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, pool.Close()) }()
	if err := moduleUnused(ctx, pool); err != nil { // before an approval and an id are used up
		return nil, err
	}
	progress("making this node's keys in the module")
	path := filepath.Join(dir, joinFile)
	r, err := request(ctx, cfg, pool, path, progress)
	if err != nil {
		return nil, err
	}
	hash := machine.JoinHash(api.JoinMember(&r), r.TransportKey)
	progress("waiting until operators let this node in. One of them runs `strongroom node admit %s`", path)
	progress("the text that they sign must say\n  keys: SHA-256 %x", hash)
	sayCeremony := sync.OnceFunc(func() {
		progress("operators have approved this node. Now run `strongroom ceremony` where the safe is")
	})
	answer, err := client.Join(ctx, nodes, authority, r, func(p *client.Problem) {
		if p.Named("no-keys") {
			sayCeremony()
		}
	})
	if problem := (*client.Problem)(nil); errors.As(err, &problem) && problem.Named("exists") {
		return nil, fmt.Errorf("joining: there was a node %s, and an id is never used twice. Choose another node.id", cfg.Node.ID)
	}
	if errors.Is(err, client.ErrUnavailable) {
		return nil, &exitError{exitFailure, fmt.Errorf("joining: %w; --peer must be the API address of a node that is ready", err)}
	}
	if err != nil {
		return nil, fmt.Errorf("joining: %w", err)
	}
	progress("taking in the wrapping key")
	joined := api.JoinResponse(answer)
	joined.Authority = authority // the node that answers may lie
	var module node.Module = pool
	if r.BootProof != nil {
		module = unlocking{pool, cfg}
	}
	id, err := node.FinishJoin(ctx, module, joined, safeKey)
	if err != nil {
		return nil, err
	}
	if id.NodeID != cfg.Node.ID {
		return nil, fmt.Errorf("joining: the cluster's certificate is for node %s, not %s", id.NodeID,
			cfg.Node.ID)
	}
	if err := (&identity{Identity: id}).write(dir); err != nil {
		return nil, err
	}
	if err := durable.Remove(path); err != nil {
		return nil, fmt.Errorf("ending join: %w", err)
	}
	progress("done; %s", howToStart(cfg))
	return &membership{
		ClusterID: id.ClusterID, Node: id.NodeID, TrustDomain: id.TrustDomain, Authority: filepath.Join(dir, authorityFile),
	}, nil
}

// peerAddresses takes https://host:port and host:port.
func peerAddresses(peers []string) ([]string, error) {
	var nodes []string
	for _, p := range peers {
		address := p
		if strings.Contains(p, "://") {
			u, err := url.Parse(p)
			if err != nil || u.Scheme != "https" || u.Path != "" && u.Path != "/" || u.User != nil || u.RawQuery != "" {
				return nil, fmt.Errorf("%q is not https://HOST:PORT", p)
			}
			address = u.Host
		}
		nodes = append(nodes, address)
	}
	return nodes, nil
}
