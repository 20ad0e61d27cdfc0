package node

import (
	"context"
	"crypto/rand"
	"encoding/base32"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

// Members is what a node needs of an engine whose nodes come and go. Only the leader can add and remove them.
type Members interface {
	// AddNode makes a node a member: first without a vote, with one when it has caught up. Repeating it is harmless.
	AddNode(ctx context.Context, id, addr string) error
	// RemoveNode ends a membership. Repeating it is harmless.
	RemoveNode(ctx context.Context, id string) error
	Status() engine.Status
	// SignState has the newest marked state signed by this node, unless that was done.
	SignState(sign func(text []byte) ([]byte, error)) error
	// Exchange tells all other members something, and returns what each of them has said last. It goes from node to node, and
	// not by way of the leader.
	Exchange(own []byte) map[string][]byte
	// Backup writes a backup, with the entries of the key-usage log from an index on.
	Backup(ctx context.Context, from int64, create func(backup.About) (io.WriteCloser, error)) error
	// ClockError says that this node's clock is off its peers' median by more than a second.
	ClockError() error
	// ClockOffset is how far this clock is from that median; false when too few peers were heard.
	ClockOffset() (time.Duration, bool)
	// HearsLeader says whether this node leads, or has just heard its leader.
	HearsLeader() bool
}

// Config is what a Node is made of. Pool, Engine, Members, Body and NodeID are required.
type Config struct {
	NodeID string
	Pool   Module
	// Queue is that of a TPM, if the engine shares it. Otherwise New makes one. It stays nil for other modules.
	Queue   *ModuleQueue
	Engine  engine.Engine
	Members Members
	// Body writes a notice as the receiver of a webhook reads it, and the reader of a stream. It must not keep the secret,
	// and its errors must not have it.
	Body    func(Notice) ([]byte, error)
	Machine *machine.Machine // that Engine runs
	Hooks   *Hooks           // of Machine, from SetHooks; nil: New sets them, and Engine must apply nothing meanwhile
	Memory  Memory           // of what this node signed; nil: it signs no checkpoints, and raises no feature level
	Log     hclog.Logger     // nil: none
	// Locate returns the approximate place of an address; the zero Place when it isn't known. Nil: it never is.
	Locate func(netip.Addr) account.Place
	// Addresses are how others reach this node now. Empty: where they did when it joined. Otherwise Chain is its certificate (PEM),
	// and KeepChain replaces that.
	Addresses Addresses
	Chain     func() []byte
	KeepChain func([]byte) error
	// NotesDir is the folder in which uses of a backup's key wait for their log entries. Empty: they wait in memory.
	NotesDir string

	// Dial opens connections to webhooks, witnesses and new members. Nil: a net.Dialer does.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	Now     func() time.Time // nil: time.Now
	Rand    io.Reader        // nil: crypto/rand.Reader
	Version string
}

// Node is one node of the cluster. [Node.Run] does what a node does without being asked. The other methods are what the
// use cases of the API are made of: they read the state, ask the module and commit commands. They are safe for
// concurrent use.
type Node struct {
	Config // with its defaults filled in; must not be changed

	LastBackup atomic.Pointer[LastBackup] // nil: this node has no schedule for backups, or has just started
	// Schedule is nil like LastBackup.
	Schedule atomic.Pointer[ScheduledBackups]
	// BackupPlace is where this node's backups go. It is nil until that is known.
	BackupPlace atomic.Pointer[BackupPlace]
	// FindPINFileInClear returns the path of the module's PIN, unless that is sealed. Set it before the node serves, or never.
	// An error means that it can't tell.
	FindPINFileInClear func() (string, error)
	// BootChanges names the parts of the Secure Boot state that have changed since the boot of a node with a sealed PIN.
	BootChanges atomic.Pointer[[]string]
	// LacksPIN says that the module is a TPM whose keys work without a PIN. Set it before the node serves, or never.
	LacksPIN bool
	// ListRestoreConflicts describes the nodes that run on the other side of a rejected restore. Set it before the node
	// serves, or never.
	ListRestoreConflicts func() []string

	gate    attemptGate
	cluster atomic.Pointer[machine.Cluster] // set once the cluster keys are installed

	logFilesError atomic.Pointer[error] // why the log's files can't be kept; nil: they can

	keysLogged       bool                            // logKeysInstalled has done its part; of its goroutine alone
	pruned           map[string]int64                // by tree; of pruneLogFiles's goroutine alone
	witnesses        map[audit.Witness]*witnessState // of collectCosignatures's goroutine alone
	witnessTroubles  atomic.Pointer[[]WitnessTrouble]
	fork             atomic.Pointer[forkProof]
	isForkSaved      bool                          // in Memory; of detectLogFork's goroutine alone
	checkpointsAhead map[string]machine.Checkpoint // of other nodes, that this node's log hasn't reached; of detectLogFork's goroutine alone
	http             *http.Client                  // for witnesses and webhooks
	checkpointSignal signal                        // fired when there may be a new checkpoint

	lastSigning atomic.Pointer[checkpointSigning] // nil: this node has signed no checkpoint since its start

	backupNotes      waitingBackupNotes
	sessions         sessionQueue
	reads            readCounter
	refusals         refusalCounter
	notFoundRefusals refusalCounter // of commands about what doesn't exist
	delivery         deliveryState
	probes           webhookProbes
	noticesExpiredAt time.Time // of removeExpiredNotices's goroutine alone
	days             dayKeyState
	upkeep           upkeepState
	contact          leaderContact
	level            levelState

	lacksActiveKey atomic.Bool  // the module has only older versions of the wrapping key than the active one
	versionsKept   []byte       // the machine.Wrapping that maintainWrappingKeys has done its part for; of its goroutine alone
	sealsLeft      atomic.Int64 // seeds under old versions, when they were counted last
	nextSealCount  time.Time    // of countOldSeals's goroutine alone

	installed   installedKeys
	permitKeys  permitKeys
	rootReports rootReportQueue
	leftovers   leftoverCensus

	census          accountCensus
	sweptUpTo       map[machine.Sweep]string  // the last name that is done; of advanceSweeps's goroutine alone
	certificateRoot atomic.Uint32             // its version; 0 until announceAddresses has read the certificate
	lacksAPIName    atomic.Bool               // the certificate isn't valid for the host in Addresses.API
	certificateEnds atomic.Pointer[time.Time] // nil until announceAddresses has read the certificate
}

// New makes a Node. It becomes ready while Run runs.
func New(c Config) (*Node, error) {
	if c.NodeID == "" || c.Pool == nil || c.Engine == nil || c.Members == nil || c.Body == nil {
		return nil, errors.New("making a node: NodeID, Pool, Engine, Members and Body are required")
	}
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Rand == nil {
		c.Rand = rand.Reader
	}
	if c.Locate == nil {
		c.Locate = func(netip.Addr) account.Place { return account.Place{} }
	}
	if c.Dial == nil {
		c.Dial = new(net.Dialer).DialContext
	}
	if c.Hooks == nil {
		c.Hooks = SetHooks(c.Machine)
	}
	if c.Queue == nil {
		c.Queue = NewModuleQueue(c.Pool)
	}
	if c.Queue != nil {
		c.Pool = queuedModule{c.Pool, c.Queue}
	}

	n := &Node{
		Config:           c,
		pruned:           map[string]int64{},
		checkpointsAhead: map[string]machine.Checkpoint{},
		http:             newExternalHTTPClient(c.Dial),
	}
	n.loadFork()
	return n, nil
}

// IDEncoding writes ids and tokens: lower-case base32 without padding.
var IDEncoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// Draw returns size random bytes from n.Rand.
func (n *Node) Draw(size int) ([]byte, error) {
	b := make([]byte, size)
	if _, err := io.ReadFull(n.Rand, b); err != nil {
		return nil, fmt.Errorf("generating random bytes: %w", err)
	}
	return b, nil
}

// NewID draws an id of 80 random bits: 16 characters of IDEncoding.
func (n *Node) NewID() (string, error) {
	b, err := n.Draw(10)
	return IDEncoding.EncodeToString(b), err
}

// Cluster is what the nodes of the cluster agree on; ErrUnavailable until this node has the cluster's keys.
func (n *Node) Cluster() (*machine.Cluster, error) {
	if info := n.cluster.Load(); info != nil {
		return info, nil
	}
	return nil, errNoKeys
}

var errNoKeys = fmt.Errorf("the cluster's keys are not installed yet: %w", ErrUnavailable)

// Usable says whether this node may use the cluster's keys now. The error is ErrUnavailable: the module has no keys
// yet, the feature level is too low, the log can't be kept or has two histories, or the clock is off.
func (n *Node) Usable() error {
	if n.cluster.Load() == nil {
		return errNoKeys
	}
	if err := n.CheckFloor(); err != nil {
		return err
	}
	if trouble := n.logFilesError.Load(); trouble != nil {
		return fmt.Errorf("this node has a problem with the files of the key-usage log: %w: %w", *trouble, ErrUnavailable)
	}
	if err := n.checkNoFork(); err != nil {
		return err
	}
	return n.OnTime()
}

// OnTime returns ErrUnavailable unless this node's clock is good enough for a command. The log's times never run backwards, so a
// clock that is far ahead would hold them for all nodes.
func (n *Node) OnTime() error {
	if err := n.Members.ClockError(); err != nil {
		return fmt.Errorf("%w: %w", err, ErrUnavailable)
	}
	return nil
}

// recordLogHealth records whether this node can keep the log's files. One that can't computes no codes, because they wouldn't
// be logged.
func (n *Node) recordLogHealth(context.Context) error {
	if err := n.Engine.Log().Health(); err != nil {
		n.logFilesError.Store(&err)
	} else {
		n.logFilesError.Store(nil)
	}
	return nil
}

// Time is now, as commands have it.
func (n *Node) Time() account.Time { return account.Time(n.Now().UnixMilli()) }

// Moment converts the time of a record or a result to a time.Time in UTC; 0 becomes the zero time.
func Moment(t account.Time) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(t)).UTC()
}
