package daemon

import (
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api"
	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/logqueue"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/place"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// Node is what a node is put together from, once it has an identity and an open module.
type Node struct {
	Identity *datadir.Identity
	Machine  *machine.Machine
	Engine   *engine.Raft // nil until it is opened

	config *config.Config
	log    hclog.Logger
	pool   node.Module
	queue  *node.ModuleQueue // nil unless the module is a TPM
	hooks  *node.Hooks       // of Machine
	node   *node.Node
	chain  atomic.Pointer[[][]byte] // the node's certificate, leaf first
	ready  atomic.Bool              // it can verify codes, as far as it knows without asking the others

	started atomic.Pointer[node.Node] // node, for the engine, which runs before that is set

	identityKey atomic.Pointer[crypto.Signer] // nil until the module has found it

	listener net.Listener // for other nodes; nil: the engine opens the port
}

// NewNode takes over an open module: Close closes it. Set Identity before the engine is opened.
func NewNode(cfg *config.Config, log hclog.Logger, pool node.Module) *Node {
	m := &machine.Machine{}
	return &Node{config: cfg, log: log, pool: pool, queue: node.NewModuleQueue(pool), Machine: m, hooks: node.SetHooks(m)}
}

// loadTLSCredentials returns the node's certificate, with its key in the module, and the cluster's root.
func (n *Node) loadTLSCredentials() (func() (*tls.Certificate, error), *x509.Certificate, error) {
	chain, authority, err := n.Identity.Certificates()
	if err != nil {
		return nil, nil, err
	}
	n.chain.Store(&chain)
	return func() (*tls.Certificate, error) {
		signer, err := n.findIdentityKey()
		if err != nil {
			return nil, fmt.Errorf("finding the identity key: %w", err)
		}
		return &tls.Certificate{Certificate: *n.chain.Load(), PrivateKey: signer}, nil
	}, authority, nil
}

// findIdentityKey asks the module only until it has answered once. Otherwise each handshake would wait for a busy TPM
// before it reaches the queue.
func (n *Node) findIdentityKey() (crypto.Signer, error) {
	if known := n.identityKey.Load(); known != nil {
		return *known, nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	signer, err := n.pool.Signer(ctx, hsm.KeyIdentity)
	if err == nil {
		n.identityKey.Store(&signer)
	}
	return signer, err
}

// queuePeerHandshake is the engine's engine.Config.QueueHandshake.
func (n *Node) queuePeerHandshake(conn net.Conn, key crypto.Signer, isMember bool, deadline time.Time) crypto.Signer {
	if n.queue == nil {
		return key
	}

	work := &node.Work{Class: node.MemberHandshakeWork, Deadline: deadline}
	if !isMember {
		work.Class, work.MaxBacklog = node.PeerStrangerWork, time.Until(deadline)/2
	}
	return n.queue.QueueHandshake(conn, key, work)
}

// saveCertificateChain replaces the node's certificate, for all connections from now on.
func (n *Node) saveCertificateChain(chain []byte) error {
	id, err := datadir.ReadIdentity(n.config.Node.DataDir) // KeepLevel has changed it since the start
	if err != nil {
		return err
	}
	id.Chain = chain
	if err := id.Write(n.config.Node.DataDir); err != nil {
		return err
	}
	next, _, err := id.Certificates()
	if err == nil {
		n.Identity.Chain = chain
		n.chain.Store(&next)
	}
	return err
}

func (n *Node) engineConfig() (engine.Config, error) {
	certificate, authority, err := n.loadTLSCredentials()
	if err != nil {
		return engine.Config{}, err
	}
	roots := x509.NewCertPool()
	roots.AddCert(authority)
	roots.AppendCertsFromPEM(n.Identity.Authority) // the next root, which the state on the disk may still lack

	signed, _ := (&datadir.Memory{Dir: n.config.Node.DataDir}).Last() // a damaged file is reported where the node needs it
	return engine.Config{
		NodeID:      n.config.Node.ID,
		DataDir:     filepath.Join(n.config.Node.DataDir, datadir.ClusterDir),
		Listen:      n.config.Cluster.Listen,
		Listener:    n.listener,
		Advertise:   n.config.ClusterAddress(),
		Addresses:   n.config.Peers(),
		Certificate: certificate,
		Roots:       roots,
		MoreRoots:   func(r engine.Reader) ([][]byte, error) { return machine.State{Reader: r}.PeerRoots() },
		TrustDomain: n.Identity.TrustDomain,
		Machine:     n.Machine,
		Impostor: func(r engine.Reader, node string, key []byte) (bool, error) {
			return machine.State{Reader: r}.Impostor(node, key)
		},
		QueueHandshake: n.queuePeerHandshake,
		Members:        n.Identity.Members,
		SnapshotMAC:    n.snapshotMAC,
		Level:          machine.Known,
		LastSigned:     audit.Head{Tree: signed.Tree, Size: signed.Size, Root: signed.Root},
		Ready:          n.ready.Load,
		Fitness:        n.measureFitness,
		OnFatal:        exitAtOnce,
		Dial:           client.Dialer{}.DialContext,
		Logger:         n.log.Named("cluster"),
		Clock:          failpoint.Now,
		Heartbeat:      n.config.Cluster.Heartbeat,
		CacheBytes:     int64(n.config.Limits.CacheMiB) << 20,
		MinFreeBytes:   uint64(n.config.Limits.MinFreeMiB) << 20,
	}, nil
}

func (n *Node) measureFitness() engine.Fitness {
	if started := n.started.Load(); started != nil {
		return started.Fitness()
	}
	return engine.Fitness{}
}

// exitAtOnce ends a node that must not go on, even if its journal is blocked.
func exitAtOnce(why error) {
	stderr := logqueue.OfProcess()
	fmt.Fprintln(stderr, "strongroom: this node must not go on:", why)
	stderr.Flush()
	os.Exit(term.ExitFatal)
}

// snapshotTimeout bounds the module's part in sending or taking a snapshot.
const snapshotTimeout = 10 * time.Second

func (n *Node) snapshotMAC(message []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), snapshotTimeout)
	defer cancel()
	return n.pool.SnapshotMAC(ctx, message)
}

// openEngine opens the engine. Only a node that joined and has never started gets a new directory: any other whose
// directory is missing has lost its disk, and would vote twice.
func (n *Node) openEngine(ctx context.Context) error {
	c, err := n.engineConfig()
	if err != nil {
		return err
	}
	if !n.Identity.Started {
		n.Engine, err = engine.OpenJoining(ctx, c)
		if errors.Is(err, engine.ErrExists) { // the process ended before it could note that it had started
			n.Engine, err = engine.Open(ctx, c)
		}
		if err != nil {
			return err
		}
		n.Identity.Started = true
		return n.Identity.Write(n.config.Node.DataDir)
	}

	n.Engine, err = engine.Open(ctx, c)
	if _, hasFix := errors.AsType[*durable.DamagedError](err); errors.Is(err, engine.ErrNoNode) && !hasFix {
		return fmt.Errorf("%w. This node had a state, and it is gone. It can't continue as %s, which may have voted. "+
			`%s. See "A file is damaged" in troubleshooting.md`, err, n.config.Node.ID, durable.ReplaceNodeFix)
	}
	return err
}

// initNode sets n.node. The engine must be open.
func (n *Node) initNode(version string) (err error) {
	c := node.Config{
		NodeID: n.config.Node.ID, Pool: n.pool, Queue: n.queue, Engine: n.Engine, Members: n.Engine,
		Machine: n.Machine, Hooks: n.hooks,
		Memory: &datadir.Memory{Dir: n.config.Node.DataDir}, Log: n.log.Named("node"), Version: version,
		Body: api.NoticeBody, Now: failpoint.Now, NotesDir: n.config.Node.DataDir, Dial: client.Dialer{}.DialContext,
		Addresses: node.Addresses{
			Cluster: n.config.ClusterAddress(), API: n.config.APIAddress(), Names: n.config.API.Names,
		},
		Chain: func() []byte { return n.Identity.Chain }, KeepChain: n.saveCertificateChain, // of one goroutine
	}
	var places atomic.Pointer[place.Database]
	c.Locate = func(address netip.Addr) account.Place { return places.Load().Locate(address) }
	started, err := node.New(c)
	if err != nil {
		return err
	}

	n.node = started
	n.started.Store(started)
	n.loadPlaces(&places)
	return nil
}

// placesPatience is how long a node's start waits for the GeoIP file, which may be on a dead network mount.
const placesPatience = 2 * time.Second

// loadPlaces reads the GeoIP file. If that takes long, it goes on in the background, and the status says so.
func (n *Node) loadPlaces(into *atomic.Pointer[place.Database]) {
	const withoutPlaces = "sign-ins will show no location"
	endTask, loaded := n.node.WatchTask("reading place.mmdb", placesPatience), make(chan struct{})
	go func() {
		defer close(loaded)
		defer endTask()

		places, err := place.Open(n.config.Place.MMDB)
		if err != nil {
			n.log.Warn(withoutPlaces, "error", err)
		}
		into.Store(places)
	}()

	select {
	case <-loaded:
	case <-time.After(placesPatience):
		n.log.Warn(withoutPlaces+" until place.mmdb has been read", "file", n.config.Place.MMDB)
	}
}

// Close ends the engine and the module, in this order. It does so even if ctx has ended.
func (n *Node) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	var errs []error
	if n.Engine != nil {
		errs = append(errs, n.Engine.Close(ctx))
	}
	if n.pool != nil {
		errs = append(errs, n.pool.Close())
	}
	return errors.Join(errs...)
}
