package engine

import (
	"cmp"
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/internal/peer"
)

// Config says how a node of a Raft cluster is run. Fields without a default are required.
type Config struct {
	// NodeID names this node for as long as its disk lives. A node whose disk was lost gets a new one: an id that comes
	// back with an empty disk could vote twice in a term. Lower-case letters, digits and hyphens, at most 63.
	NodeID string
	// DataDir holds the node's log and state; it is made when it isn't there. Nothing else may be kept in it.
	DataDir string
	// Listen is the host:port to listen on for other nodes.
	Listen string
	// Listener is used instead of Listen when it is set, such as a socket that systemd opened. The node closes it.
	Listener net.Listener
	// Advertise is the host:port at which other nodes reach this one. Default: the address of the listener.
	Advertise string

	// Addresses are where this node also looks for others, by their ids, as long as it doesn't reach them.
	Addresses map[string]string

	// Certificate returns the node's certificate, chain and key, for each handshake, so that it can be renewed. Its one
	// URI SAN is spiffe://<TrustDomain>/node/<NodeID>. The key may be a crypto.Signer in hardware.
	Certificate func() (*tls.Certificate, error)
	// QueueHandshake, if set, wraps that key for each connection that the node accepts, so that a slow module can be shared
	// fairly. isMember says that a member has the other end's address. A signature after the deadline is of no use.
	QueueHandshake func(conn net.Conn, key crypto.Signer, isMember bool, deadline time.Time) crypto.Signer
	// Roots are the authorities of nodes' certificates.
	Roots *x509.CertPool
	// MoreRoots reads further authorities (DER) from the state, for each handshake. Default: there are none.
	MoreRoots func(r Reader) ([][]byte, error)
	// TrustDomain names the cluster: no node talks with one of another trust domain, or takes a snapshot from it.
	TrustDomain string

	// Machine decides commands.
	Machine Machine
	// Impostor reports whether the state has another key (PKIX DER) for a node. A certificate alone isn't enough: an attacker
	// who once had a module of the cluster may have issued one to themselves. Default: no node is an impostor.
	Impostor func(r Reader, node string, key []byte) (bool, error)
	// Members are the keys (PKIX DER) of the members that a new node knows from its join, by their ids. It talks with no other
	// node until it is a member. Default: with every node of its trust domain.
	Members map[string][]byte
	// SnapshotMAC computes a MAC of 32 bytes under a key that all nodes have and nobody else. Snapshots are sent with it
	// and refused without it. Default: none; a snapshot is then protected by the nodes' mutual TLS and its own hash.
	SnapshotMAC func(message []byte) ([]byte, error)

	// Level is the highest feature level that this node's program knows. The other nodes hear it: see MemberStatus.
	Level uint32
	// LastSigned is the last head of the log that this node has signed. It shows whether other nodes were rolled back,
	// also if a power cut has left this node's state behind. Default: none.
	LastSigned audit.Head

	// Ready says, without waiting, whether this node serves its clients. Other nodes don't restart while it is false. Default: true.
	Ready func() bool
	// Fitness describes, without waiting, the node's module and webhooks. The engine adds the disk. Default: only the disk counts.
	Fitness func() Fitness
	// Logger gets what operators should see. Default: nothing is logged.
	Logger hclog.Logger
	// Clock is the node's wall clock, which is compared with those of its peers. Default: time.Now.
	Clock func() time.Time
	// Heartbeat is how long a follower waits for its leader before it seeks election. Default: 1 s.
	Heartbeat time.Duration
	// StoreDeadline is how long one write to the disk may take before the node ends itself. Default: 3 s.
	StoreDeadline time.Duration
	// ProposeTimeout bounds Propose and Sync whose context has no deadline. Default: 10 s.
	ProposeTimeout time.Duration
	// CacheBytes is the memory for blocks of the state. Default: 64 MiB.
	CacheBytes int64
	// SnapshotEntries is the number of Raft entries after which the state is flushed to disk and older entries may go;
	// four times as many are kept for followers that are behind. An entry holds up to 256 commands. Default: 4096.
	SnapshotEntries uint64
	// EraseEvery is how often what commands have erased (Applied.Erases) is cleared from the disk, and how long it waits for
	// that at least. Default: 2 s.
	EraseEvery time.Duration
	// MinFreeBytes is the free disk space below which Health complains, and no new node is made. Default: 256 MiB.
	MinFreeBytes uint64

	// OnFatal is called once, in a goroutine of its own, when the node must not go on: its disk failed or hung, or a
	// command could not be decided. It must end the process. Default: print the error and exit with status 70.
	OnFatal func(error)
	// Dial opens connections to other nodes. Default: a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Validate reports everything that is wrong, joined.
func (c *Config) Validate() error {
	var errs []error
	wrong := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if !peer.IsNodeID(c.NodeID) {
		wrong("NodeID %q: 1 to 63 lower-case letters, digits and inner hyphens are needed", c.NodeID)
	}
	if c.DataDir == "" {
		wrong("DataDir is needed")
	}
	if c.Listener == nil {
		if _, _, err := net.SplitHostPort(c.Listen); err != nil {
			wrong("Listen %q: %v", c.Listen, err)
		}
	}
	if c.Advertise != "" || c.Listener == nil {
		address := c.Advertise
		if address == "" {
			address = c.Listen
		}
		host, port, err := net.SplitHostPort(address)
		switch ip := net.ParseIP(host); {
		case err != nil:
			if c.Advertise != "" {
				wrong("Advertise %q: %v", c.Advertise, err)
			}
		case host == "" || ip != nil && ip.IsUnspecified():
			wrong("Advertise: other nodes can't reach %q; a host name or an address is needed", address)
		case port == "0" && c.Advertise != "":
			wrong("Advertise %q: a port is needed", address)
		}
	}
	if c.Certificate == nil {
		wrong("Certificate is needed")
	}
	if c.Roots == nil {
		wrong("Roots are needed")
	}
	if c.TrustDomain == "" {
		wrong("TrustDomain is needed")
	}
	if c.Machine == nil {
		wrong("Machine is needed")
	}
	for _, d := range []struct {
		name  string
		value time.Duration
		least time.Duration
	}{
		{"Heartbeat", c.Heartbeat, 20 * time.Millisecond},
		{"StoreDeadline", c.StoreDeadline, 10 * time.Millisecond},
		{"ProposeTimeout", c.ProposeTimeout, 10 * time.Millisecond},
		{"EraseEvery", c.EraseEvery, 10 * time.Millisecond},
	} {
		if d.value != 0 && d.value < d.least {
			wrong("%s %v: at least %v, or 0 for the default", d.name, d.value, d.least)
		}
	}
	if c.CacheBytes < 0 {
		wrong("CacheBytes %d is negative", c.CacheBytes)
	}
	return errors.Join(errs...)
}

// withDefaults returns a copy in which each field has its value.
func (c Config) withDefaults() Config {
	c.Heartbeat = cmp.Or(c.Heartbeat, time.Second)
	c.StoreDeadline = cmp.Or(c.StoreDeadline, 3*time.Second)
	c.ProposeTimeout = cmp.Or(c.ProposeTimeout, 10*time.Second)
	c.EraseEvery = cmp.Or(c.EraseEvery, 2*time.Second)
	c.CacheBytes = cmp.Or(c.CacheBytes, 64<<20)
	c.SnapshotEntries = cmp.Or(c.SnapshotEntries, 4096)
	c.MinFreeBytes = cmp.Or(c.MinFreeBytes, 256<<20)
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.OnFatal == nil {
		c.OnFatal = func(err error) {
			fmt.Fprintln(os.Stderr, "strongroom: this node must not go on:", err)
			os.Exit(70) // EX_SOFTWARE
		}
	}
	if c.Dial == nil {
		c.Dial = (&net.Dialer{}).DialContext
	}
	return c
}

// rpcTimeout bounds one exchange with another node.
func (c *Config) rpcTimeout() time.Duration { return max(5*c.Heartbeat, time.Second) }
