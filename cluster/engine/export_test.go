package engine

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/internal/peer"
	"strongroom.internal/cluster/pebbles"
)

// Crash ends the node and leaves on disk what a power cut would leave: the log as far as it was synced, the state as far
// as it was flushed.
func (r *Raft) Crash() {
	r.stopOnce.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		r.closeErr = r.stop(ctx, false)
	})
}

// IsLeaderless is isLeaderless.
func (r *Raft) IsLeaderless() bool { return r.isLeaderless() }

// FirstEntry is the first entry that Raft's log still has.
func (r *Raft) FirstEntry() uint64 {
	first, err := r.store.FirstIndex()
	if err != nil {
		return 0
	}
	return first
}

// ProposeAlone is Propose without batches, on the leader: one entry for one command.
func (r *Raft) ProposeAlone(ctx context.Context, command []byte) (Result, error) {
	p := &proposal{command: command, done: make(chan proposalOutcome, 1)}
	r.commitAsLeader([]*proposal{p})
	o := <-p.done
	return o.result, o.err
}

// SetTestStore puts a faulty disk under the nodes that are opened from now on.
func SetTestStore(fn func(nodeID string, s LogStore) LogStore) {
	testStore = func(nodeID string, s logStore) logStore {
		if s = (forgetful{s}); fn != nil {
			s = fn(nodeID, s)
		}
		return s
	}
}

func init() { SetTestStore(nil) }

// forgetful loses entries as soon as they are deleted. raft-wal goes on reading those in its newest file, which has 4 MiB: no
// node in a small test would need a snapshot.
type forgetful struct{ logStore }

func (s forgetful) GetLog(index uint64, l *raft.Log) error {
	if first, err := s.FirstIndex(); err == nil && index < first {
		return raft.ErrLogNotFound
	}
	return s.logStore.GetLog(index, l)
}

// LogStore is logStore.
type LogStore = logStore

// CutForward ends this node's connections on which it asks others.
func (r *Raft) CutForward() { r.peers.CloseConnections() }

// Overwrite has another node replace the last entry that this node has applied, as if this node led a later term.
func (r *Raft) Overwrite(id, hostPort string) error {
	trans := r.secondTransport()
	defer trans.Close()
	term, at := r.raft.CurrentTerm()+1, r.fsm.progress.load()
	var before raft.Log
	if err := r.log.GetLog(at-1, &before); err != nil {
		return err
	}
	return trans.AppendEntries(raft.ServerID(id), peer.Address(id, hostPort), &raft.AppendEntriesRequest{
		RPCHeader: r.rpcHeader(),
		Term:      term, PrevLogEntry: before.Index, PrevLogTerm: before.Term,
		Entries: []*raft.Log{{Index: at, Term: term, Type: raft.LogNoop}},
	}, &raft.AppendEntriesResponse{})
}

// StateHash is the hash of the records that all nodes have in common, at the last entry that was applied.
func (r *Raft) StateHash() (applied uint64, sum []byte, err error) {
	st, err := r.fsm.acquireState()
	if err != nil {
		return 0, nil, err
	}
	defer st.release()
	snap := st.db.NewSnapshot()
	defer snap.Close()
	m, err := readMeta(snap)
	if err != nil {
		return 0, nil, err
	}
	it, err := snap.NewIter(nil)
	if err != nil {
		return 0, nil, err
	}
	h := newStateHash()
	for ok := it.First(); ok; ok = it.Next() {
		h.add(it.Key(), it.Value())
	}
	return m.at.index, h.Sum(nil), it.Close()
}

// InBubble says whether the caller runs under virtual time, which begins in the year 2000.
func InBubble() bool { return time.Now().Year() == 2000 }

// Nodes in a bubble go by its time.
func init() {
	machine := sinceBoot
	sinceBoot = func() time.Duration {
		if InBubble() {
			return time.Duration(time.Now().UnixNano())
		}
		return machine()
	}
}

// Agrees says whether this node counts a member's signatures of states.
func (r *Raft) Agrees(id string) bool {
	st, err := r.fsm.acquireState()
	if err != nil {
		return false
	}
	defer st.release()
	b, _ := pebbles.Get(st.db, []byte(agreedPrefix+id))
	return b != nil
}

// Forge changes a record of this node's state behind the machine's back, has the state signed, and gives it to another
// node, as if this node led a later term.
func (r *Raft) Forge(id, hostPort string, key, value []byte, sign func(text []byte) map[string][]byte) error {
	st, err := r.fsm.acquireState()
	if err != nil {
		return err
	}
	defer st.release()
	ahead := position{r.fsm.progress.load() + 1000, r.raft.CurrentTerm()} // what the other node has in its log, it doesn't take
	if err := errors.Join(st.db.Set(append([]byte(userPrefix), key...), value, pebble.NoSync), st.db.Set(keyPosition, ahead.encode(), pebble.NoSync)); err != nil {
		return err
	}
	snap := st.db.NewSnapshot()
	defer snap.Close()
	s := r.fsm.states
	k := &markedState{snap: snap}
	if k.stateMeta, err = readMeta(snap); err != nil {
		return err
	}
	if err := s.hashState(r.life, k); err != nil {
		return err
	}
	k.signed = sign(k.text)
	proof, err := s.encodeSignatures(k)
	if err != nil {
		return err
	}
	meta, data, err := snapshotStore{r.fsm}.streamState(st, snap, proof, func() error { return nil })
	if err != nil {
		return err
	}
	defer data.Close()
	trans := r.secondTransport()
	defer trans.Close()
	var answer raft.InstallSnapshotResponse
	err = trans.InstallSnapshot(raft.ServerID(id), peer.Address(id, hostPort), &raft.InstallSnapshotRequest{
		RPCHeader:       r.rpcHeader(),
		SnapshotVersion: meta.Version, Term: r.raft.CurrentTerm() + 1, Leader: r.rpcHeader().Addr, LastLogIndex: meta.Index, LastLogTerm: meta.Term,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex, Size: meta.Size,
	}, &answer, data)
	if err == nil && !answer.Success {
		err = errors.New("it was not taken")
	}
	return err
}

// Drip gives another node a snapshot, as if this node led a later term.
func (r *Raft) Drip(id, hostPort string, snapshot io.Reader) error {
	trans := r.secondTransport()
	defer trans.Close()
	return trans.InstallSnapshot(raft.ServerID(id), peer.Address(id, hostPort), &raft.InstallSnapshotRequest{
		RPCHeader:       r.rpcHeader(),
		SnapshotVersion: raft.SnapshotVersionMax, Term: r.raft.CurrentTerm() + 1, Leader: r.rpcHeader().Addr, LastLogIndex: 1 << 40,
		Configuration: raft.EncodeConfiguration(r.latestConfiguration()), Size: 1 << 40,
	}, &raft.InstallSnapshotResponse{}, snapshot)
}

// secondTransport sends what Raft itself would not.
func (r *Raft) secondTransport() *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: dialOnly{r.link.RaftStream(), make(chan struct{})}, MaxPool: 1, Timeout: time.Minute, Logger: r.cfg.Logger,
	})
}

// dialOnly is a stream layer for a second transport, which nobody connects to.
type dialOnly struct {
	raft.StreamLayer
	closed chan struct{}
}

func (d dialOnly) Accept() (net.Conn, error) { <-d.closed; return nil, net.ErrClosed }
func (d dialOnly) Close() error              { close(d.closed); return nil }

// ALPN of the two protocols.
const (
	ALPNRaft    = peer.ALPNRaft
	ALPNForward = peer.ALPNForward
)

// KnownOf is the last entry that another node has signed to have applied, as far as this one knows.
func (r *Raft) KnownOf(node string) uint64 {
	p, err := r.loadPeerPosition(node)
	if err != nil || p == nil {
		return 0
	}
	return p.Applied
}

// MakeUp has this node say that another one was much further.
func (r *Raft) MakeUp(node string) error {
	return r.storePeerPosition(node, &signedPosition{Term: 1 << 40, Applied: 1 << 40, Signature: make([]byte, 64)})
}

// Append makes something an entry of Raft's log on this leader, whatever it is.
func (r *Raft) Append(entry []byte) { r.raft.Apply(entry, time.Second) }

// Expel removes a member from Raft on this leader, whatever the state says.
func (r *Raft) Expel(id string) { r.raft.RemoveServer(raft.ServerID(id), 0, time.Second) }

// AskVote asks another node for its vote in a term.
func (r *Raft) AskVote(id, hostPort string, term uint64) error {
	trans := r.secondTransport()
	defer trans.Close()
	return trans.RequestVote(raft.ServerID(id), peer.Address(id, hostPort), &raft.RequestVoteRequest{
		RPCHeader: r.rpcHeader(),
		Term:      term, LeadershipTransfer: true,
	}, &raft.RequestVoteResponse{})
}

// Heartbeat sends another node a heartbeat of this node's term, on a connection of its own.
func (r *Raft) Heartbeat(id, hostPort string) error {
	trans := r.secondTransport()
	defer trans.Close()
	q := &raft.AppendEntriesRequest{RPCHeader: r.rpcHeader(), Term: r.raft.CurrentTerm()}
	return trans.AppendEntries(raft.ServerID(id), peer.Address(id, hostPort), q, &raft.AppendEntriesResponse{})
}

// AddWithoutVote does the first half of AddNode.
func (r *Raft) AddWithoutVote(ctx context.Context, id, hostPort string) error {
	return r.addOrMoveServer(ctx, peer.Address(id, hostPort), r.raft.AddNonvoter)
}

// Nominate tells another node to stand for election.
func (r *Raft) Nominate(id, hostPort string) error {
	trans := r.secondTransport()
	defer trans.Close()
	return r.sendTimeoutNow(trans, Member{ID: id, Address: hostPort})
}

// Shun has this node take no messages of Raft from another one.
func (r *Raft) Shun(id, hostPort string) { r.link.Shun(peer.Address(id, hostPort)) }

// Refused says whether this node has refused an entry of a leader.
func (r *Raft) Refused() bool { return r.lastRefusal.Load() != nil }

// VetEntries is countAcceptableEntries.
func (r *Raft) VetEntries(q *raft.AppendEntriesRequest) (int, error) {
	return r.countAcceptableEntries(q)
}

// LastLog is the last entry of Raft's log.
func (r *Raft) LastLog() (l raft.Log) {
	_ = r.log.GetLog(r.raft.LastIndex(), &l)
	return l
}

// Expect lets this node talk with one that is no member yet.
func (r *Raft) Expect(id string) { r.watch.setNewcomer(id) }

// IsIsolated reports whether this node has found that no other one answers it.
func (r *Raft) IsIsolated() bool { return r.isIsolated() }
