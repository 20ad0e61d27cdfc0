package engine

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/internal/peer"
)

// Raft is the engine on hashicorp/raft: one node of a cluster, in this process.
type Raft struct {
	reconfiguring sync.Mutex // see reconfigure

	cfg    Config
	clock  steadyClock
	atBoot time.Time // what the wall clock of this node's start says of the time of sinceBoot's zero
	id     *nodeIdentity
	link   *peer.Link
	log    raft.LogStore
	store  *guardedStore
	fsm    *fsm
	raft   *raft.Raft
	peers  *peer.Client
	watch  peerWatch

	started        atomic.Bool                    // raft is set; until then this node only answers pings
	leaving        atomic.Bool                    // see AwaitTurn
	participates   atomic.Bool                    // in Raft: see checkDiskRollback
	signedPosition atomic.Pointer[signedPosition] // that this node has signed

	writer *logWriter
	index  *logIndex

	queue                chan *proposal
	reads                readRounds    // of Sync here
	leaderReads          readRounds    // of all nodes, while this one leads
	openTerm             atomic.Uint64 // the last term in which this leader's barrier was applied
	acks                 ackTracker    // of this leader's requests
	idle                 idleFollowers
	isolation            isolation
	leadership           atomic.Pointer[leadership]
	transport            transport
	lastRefusal          atomic.Pointer[refusedEntry] // the last one
	refuseSnapshotsUntil atomic.Pointer[time.Time]    // until when no snapshot is taken: see snapshotDeadlineReader
	heartbeatAnsweredAt  atomic.Pointer[time.Time]    // when a heartbeat was last answered without Raft: see answerHeartbeat
	leaderUnreachable    atomic.Bool                  // by a leader that has ended: see replaceFailedLeaders
	membersMu            sync.Mutex                   // held while the leader changes the members
	commitMu             sync.RWMutex                 // held while a node is added, and shared by each batch that this leader commits

	life     context.Context // ends when Close begins, or with the first fatal error
	endLife  context.CancelFunc
	stopping <-chan struct{} // life.Done()
	running  sync.WaitGroup  // goroutines of this engine
	stopOnce sync.Once
	closeErr error
	fatalErr atomic.Pointer[error] // the first fatal error
}

var _ Engine = (*Raft)(nil)

// Create makes a new cluster, whose one member is this node, and opens it. It answers ErrExists when the data directory
// has anything in it; an interrupted Create can be repeated.
func Create(cfg Config) (*Raft, error) {
	return openInPhase(context.Background(), cfg, "creating a cluster", phaseCreating)
}

// Open opens the node that the data directory has. It answers ErrNoNode when there is none, or when its log is gone: a
// lost disk never becomes a new cluster or a voter without memory. The context bounds nothing but this call.
func Open(ctx context.Context, cfg Config) (*Raft, error) {
	return openInPhase(ctx, cfg, "opening a node", phaseMember)
}

// OpenJoining makes a new node that waits to be added to a cluster by AddNode on one of its nodes. It answers ErrExists
// when the data directory has anything in it. Once it has succeeded, the node is opened by Open, whether it was added
// meanwhile or not. While it waits, only Config.Members may talk with it.
func OpenJoining(ctx context.Context, cfg Config) (*Raft, error) {
	return openInPhase(ctx, cfg, "opening a new node", phaseJoining)
}

// openInPhase opens the member that there is, or makes a node in another phase.
func openInPhase(ctx context.Context, cfg Config, doing string, p nodePhase) (r *Raft, err error) {
	var id *nodeIdentity
	if err = errors.Join(ctx.Err(), cfg.Validate()); err == nil {
		cfg = cfg.withDefaults()
		if p == phaseMember {
			id, err = repairAndReadIdentity(&cfg)
		} else {
			id, err = prepareDataDir(&cfg, p)
		}
	}
	if err == nil {
		r, err = startNode(cfg, id)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", doing, err)
	}
	return r, nil
}

// startNode starts the node whose file is id.
func startNode(cfg Config, id *nodeIdentity) (_ *Raft, err error) {
	wall, uptime := readClocks(cfg.Clock)
	r := &Raft{cfg: cfg, id: id, queue: make(chan *proposal, queueLength), atBoot: wall.Add(-uptime)}
	r.life, r.endLife = context.WithCancel(context.Background())
	r.stopping = r.life.Done()
	r.leadership.Store(r.newLeadership("", time.Time{}))
	var undo []func()
	defer func() {
		if err != nil {
			r.endLife()
			for i := len(undo) - 1; i >= 0; i-- {
				undo[i]()
			}
		}
	}()
	if err := probeDisk(&r.cfg); err != nil {
		return nil, err
	}
	w, err := checkStateAndOpenLog(&r.cfg)
	if err != nil {
		return nil, err
	}
	r.store = &guardedStore{logStore: w, deadline: cfg.StoreDeadline, fatal: r.stopWithFatalError, writing: &r.idle.written}
	undo = append(undo, func() { w.Close() })
	if testStore != nil {
		r.store.logStore = testStore(r.cfg.NodeID, w)
	}
	if r.log, err = raft.NewLogCache(128, r.store); err != nil {
		return nil, err
	}
	if r.fsm, err = openFSM(&r.cfg, filepath.Join(cfg.DataDir, stateDir), r.stopWithFatalError); err != nil {
		return nil, err
	}
	undo = append(undo, func() { r.fsm.close(false) })
	r.fsm.eraser.r, r.fsm.states.r = r, r
	if r.writer, err = newLogWriter(r); err != nil {
		return nil, err
	}
	if r.index, err = newLogIndex(r); err != nil {
		return nil, err
	}
	undo = append(undo, func() { r.index.x.Close() })
	r.store.checkTruncation, r.store.keepFrom = r.fsm.checkTruncation, r.fsm.states.firstIndexToKeep
	if err := r.discardStaleRaftLog(); err != nil {
		return nil, err
	}
	if r.link, err = peer.Listen(r.peerConfig()); err != nil {
		return nil, err
	}
	undo = append(undo, r.link.Close)
	r.peers = peer.NewClient(r.life, r.link)
	r.watch.init(cfg.Members)
	r.isolation.pingNow = make(chan struct{}, 1)
	r.reads.r, r.reads.ask = r, r.requestReadIndex
	r.leaderReads.r, r.leaderReads.ask = r, r.leaderReadIndex

	r.transport = transport{r: r, filtered: make(chan raft.RPC), NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: r.link.RaftStream(), MaxPool: keptConnections, Timeout: r.cfg.rpcTimeout(),
		Logger:          quietLogger{cfg.Logger.Named("transport")},
		MaxRPCsInFlight: 1, // pipelining wedges a follower after its disk stalled (hashicorp/raft issue 612)
	})}
	trans := r.transport
	undo = append(undo, func() { trans.Close() })
	conf := r.raftConfig()
	if err := r.bootstrapOrCheckRaftLog(conf, trans); err != nil {
		return nil, err
	}
	r.link.Start() // nodes that start together ask each other
	if err := r.checkDiskRollback(); err != nil {
		return nil, err
	}
	r.running.Go(r.transport.run)
	if r.raft, err = raft.NewRaft(conf, r.fsm, r.log, r.store, snapshotStore{r.fsm}, trans); err != nil {
		return nil, fmt.Errorf("starting Raft: %w", err)
	}
	r.started.Store(true)
	observations := make(chan raft.Observation, 16)
	r.raft.RegisterObserver(raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	}))
	for _, loop := range []func(){
		r.writer.run, r.index.run, r.fsm.eraser.run, r.fsm.states.run,
		r.batchProposals, r.watchPeers, r.keepAdjustingSteadyClock, r.keepSigningPosition, r.handOverWhenSlow,
		r.adaptElectionTimeout,
		func() { r.watchLeaderChanges(observations) }, func() { r.replaceFailedLeaders(trans) },
	} {
		r.running.Go(loop)
	}
	return r, nil
}

// testStore lets tests put a faulty disk under a node.
var testStore func(nodeID string, s logStore) logStore

func (r *Raft) peerConfig() peer.Config {
	return peer.Config{
		NodeID:      r.cfg.NodeID,
		TrustDomain: r.cfg.TrustDomain,
		Listen:      r.cfg.Listen,
		Listener:    r.cfg.Listener,
		Advertise:   r.cfg.Advertise,
		Certificate: r.cfg.Certificate,
		Roots:       r.cfg.Roots,
		AddRoots:    r.addRootsOfState,
		Dial:        r.cfg.Dial,
		Logger:      r.cfg.Logger,
		Timeout:     r.cfg.rpcTimeout(),
		CheckKey:    r.checkPeerKey,
		IsAllowed:   r.isPeerAllowed,
		Handle:      r.handlePeerRequest,

		QueueHandshake: r.cfg.QueueHandshake,
	}
}

func (r *Raft) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(r.cfg.NodeID)
	c.HeartbeatTimeout = r.cfg.Heartbeat
	c.ElectionTimeout = r.cfg.Heartbeat
	c.LeaderLeaseTimeout = r.cfg.Heartbeat / 2
	c.CommitTimeout = 10 * time.Millisecond
	// An entry has up to 256 KiB. A node that catches up holds 128 times as many, and raft-wal keeps as much memory for each
	// of its files as the largest append to it took.
	c.MaxAppendEntries = 4
	c.BatchApplyCh = true
	c.ShutdownOnRemove = false // a removed node says that it was removed
	c.SnapshotThreshold = r.cfg.SnapshotEntries
	c.TrailingLogs = 4 * r.cfg.SnapshotEntries // fewer, and a follower that installs a snapshot may need the next one
	c.SnapshotInterval = 2 * r.cfg.Heartbeat   // how often the threshold is looked at
	c.NoSnapshotRestoreOnStart = true          // the state is the snapshot
	c.NoLegacyTelemetry = true
	c.Logger = quietLogger{r.cfg.Logger.Named("raft")}
	return c
}

// discardStaleRaftLog clears a log that a crash left behind an installed snapshot. Raft empties its log after it has installed
// one; if the node went down in between, the log ends before the state, or holds at the state's position an entry of
// another term. Everything in such a log is either in the state or was never committed.
func (r *Raft) discardStaleRaftLog() error {
	at := r.fsm.applied
	first, err := r.store.FirstIndex()
	if err != nil {
		return err
	}
	last, err := r.store.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	stale := last < at.index
	if !stale && first <= at.index {
		var l raft.Log
		if err := r.store.GetLog(at.index, &l); err != nil {
			return fmt.Errorf("reading entry %d of the Raft log: %w", at.index, err)
		}
		stale = l.Term != at.term
	}
	if !stale {
		if first > at.index+1 {
			return newGapError(at.index, first)
		}
		return nil
	}
	r.fsm.installed.Store(true)
	return r.store.DeleteRange(first, last)
}

// bootstrapOrCheckRaftLog finishes what a new node needs, and refuses a node that has lost its log.
func (r *Raft) bootstrapOrCheckRaftLog(conf *raft.Config, trans raft.Transport) error {
	has, err := raft.HasExistingState(r.log, r.store, snapshotStore{r.fsm})
	if err != nil {
		return err
	}
	switch r.id.Phase {
	case phaseMember:
		// A member has a term since it first heard of a leader. Without it the vote is lost too.
		if term, err := r.store.GetUint64([]byte(keyTerm)); !has || err != nil || term == 0 {
			return fmt.Errorf("the node's Raft log or its recorded vote is missing: %w", ErrNoNode)
		}
	case phaseCreating:
		err := raft.BootstrapCluster(conf, r.log, r.store, snapshotStore{r.fsm}, trans, raft.Configuration{
			Servers: []raft.Server{{ID: conf.LocalID, Address: trans.LocalAddr(), Suffrage: raft.Voter}},
		})
		if err != nil {
			return fmt.Errorf("writing the first entry: %w", err)
		}
		return r.becomeMember()
	}
	return nil
}

func (r *Raft) becomeMember() error {
	r.id.Phase = phaseMember
	return r.id.write(r.cfg.DataDir)
}

// stopWithFatalError ends the node and calls Config.OnFatal. Only the first call counts.
func (r *Raft) stopWithFatalError(err error) {
	if r.fatalErr.CompareAndSwap(nil, &err) {
		r.endLife()
		r.cfg.Logger.Error("this node must not go on", "error", err)
		go r.cfg.OnFatal(err)
	}
}

// handlePeerRequest answers a request of another node.
func (r *Raft) handlePeerRequest(ctx context.Context, sender string, kind byte, payload []byte) ([]byte, error) {
	if !r.started.Load() && kind != peer.KindPing {
		return nil, fmt.Errorf("%w: this node is starting", errNoLeader)
	}
	switch kind {
	case peer.KindPropose:
		return r.handlePropose(ctx, sender, payload)
	case peer.KindReadIndex:
		return r.handleReadIndex(ctx)
	case peer.KindPing:
		return r.handlePing(sender, payload)
	case peer.KindLogFile:
		return r.handleLogFileRequest(payload)
	case peer.KindSignatures:
		return r.handleSignaturesRequest(payload)
	case peer.KindLeaderless:
		return r.handleLeaderlessQuery()
	case peer.KindSignedState:
		return r.handleSignedStateRequest(payload)
	}
	return nil, fmt.Errorf("%w: a request of kind %d is not known", ErrNoEffect, kind)
}

// Close hands leadership to another node, if there is one, stops this one, and flushes its state. Calls that are under
// way return ErrUnknown or ErrNoEffect, as the case may be. The context bounds the wait; when it ends first, what is
// still running is left to run. After a fatal error Close does not touch the disk.
func (r *Raft) Close(ctx context.Context) error {
	r.stopOnce.Do(func() {
		if r.raft.State() == raft.Leader && r.hasOtherVoters() {
			if err := r.TransferLeadership(ctx); err != nil {
				r.cfg.Logger.Warn("leadership was not handed over", "error", err)
			}
		}
		r.closeErr = r.stop(ctx, true)
	})
	return r.closeErr
}

// stop ends the node; without flush it leaves on disk what a crash would leave.
func (r *Raft) stop(ctx context.Context, flush bool) error {
	r.endLife()
	ended := make(chan error, 1)
	shutdown := r.raft.Shutdown()
	go func() {
		_ = r.transport.Close() // first: else it complains that nobody connects any more
		r.link.Close()
		if r.fatalErr.Load() != nil { // Raft may be blocked for ever in a write
			ended <- nil
			return
		}
		err := shutdown.Error()
		r.running.Wait()
		ended <- errors.Join(err, r.index.x.Close(), r.fsm.close(flush), r.store.Close())
	}()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return fmt.Errorf("stopping the node: %w", ctx.Err())
	}
}
