package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// Temporary describes a cluster of one node that is never started again, for `strongroom dev`. Its token is open in
// this process, and makes the wrapping key itself. So it needs no safe, and no RSA key to reach one.
type Temporary struct {
	Config      *config.Config // with an empty token and an empty data directory
	TrustDomain string
	Roster      *machine.Roster
	API, Peers  net.Listener     // at the addresses in Config
	Now         func() time.Time // the time by which the node decides; it may be ahead of the machine's
	Log         hclog.Logger
	Version     string // of this program
}

// TemporaryNode is the node of a Temporary. The caller runs Core and Server, and then closes it.
type TemporaryNode struct {
	*Node
	Core   *node.Node
	Server *api.Server
}

// Create makes the cluster's keys, and commits its first command.
func (t Temporary) Create(ctx context.Context) (*TemporaryNode, error) {
	pool, err := module.Open(ctx, t.Config, t.Log)
	if err != nil {
		return nil, err
	}
	n := &TemporaryNode{Node: NewNode(t.Config, t.Log, pool)}
	n.listener = t.Peers

	founding, err := t.createKeys(ctx, n, pool)
	if err == nil {
		err = t.createEngine(ctx, n, founding)
	}
	if err == nil {
		err = t.createServer(n)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("creating the cluster: %w", err), n.Close(ctx))
	}
	return n, nil
}

// createKeys gives the node its identity, and returns the cluster's first command.
func (t Temporary) createKeys(ctx context.Context, n *TemporaryNode, pool *hsm.Pool) ([]byte, error) {
	if err := pool.CreateWrappingKey(ctx, 1); err != nil {
		return nil, err
	}
	ownKey, err := module.IdentityKey(ctx, pool)
	if err != nil {
		return nil, err
	}

	id, founding, err := node.Found(ctx, node.FoundConfig{
		Pool: pool, NodeID: t.Config.Node.ID, TrustDomain: t.TrustDomain, Roster: t.Roster, Safe: ownKey,
		ClusterAddr: t.Config.ClusterAddress(), APIAddr: t.Config.APIAddress(), Version: t.Version,
	})
	if err != nil {
		return nil, err
	}
	n.Identity = &datadir.Identity{Identity: id, Started: true}
	return founding, n.Identity.Write(t.Config.Node.DataDir)
}

func (t Temporary) createEngine(ctx context.Context, n *TemporaryNode, founding []byte) error {
	c, err := n.engineConfig()
	if err != nil {
		return err
	}
	c.Machine = shiftedMachine{n.Machine, t.Now}
	c.StoreDeadline = time.Minute // builds share the disk, and no other node could take over
	if n.Engine, err = engine.Create(c); err != nil {
		return err
	}

	if err := n.Engine.Sync(ctx); err != nil { // waits for the election
		return err
	}
	committed, err := n.Engine.Propose(ctx, founding)
	if err != nil {
		return err
	}
	return n.Engine.WaitApplied(ctx, committed.Position)
}

func (t Temporary) createServer(n *TemporaryNode) error {
	certificate, authority, err := n.loadTLSCredentials()
	if err != nil {
		return err
	}

	// Without Chain, the node keeps its certificate. Clients would refuse one that it had renewed in their future.
	n.Core, err = node.New(node.Config{
		NodeID: t.Config.Node.ID, Pool: n.pool, Engine: n.Engine, Members: n.Engine, Machine: n.Machine, Hooks: n.hooks,
		Memory: &datadir.Memory{Dir: t.Config.Node.DataDir}, Log: t.Log.Named("node"), Version: t.Version,
		Body: api.NoticeBody, Now: t.Now, NotesDir: t.Config.Node.DataDir,
	})
	if err != nil {
		return err
	}

	handler, err := api.New(api.Config{
		Node: n.Core, TrustDomain: t.TrustDomain, Log: t.Log.Named("api"), MaxWrong: t.Config.Limits.WrongCodes,
	})
	n.Server = &api.Server{API: handler, TLS: api.ServerTLS(certificate, authority), Listener: t.API}
	return err
}

// shiftedMachine checks commands against the node's time. The engine keeps the machine's, because it stops at a step.
type shiftedMachine struct {
	*machine.Machine
	now func() time.Time
}

func (m shiftedMachine) Check(command []byte, sender string, _ int64) error {
	return m.Machine.Check(command, sender, m.now().UnixMilli())
}
