package engine

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/internal/peer"
)

// transport retries a request whose pooled connection was closed before an answer came, because the peer may have
// restarted. Raft doesn't retry votes itself.
//
// It also checks what comes: a member that was taken over must not be able to stop the others. See filterRPC.
type transport struct {
	*raft.NetworkTransport
	r        *Raft
	filtered chan raft.RPC
}

// Without an optional interface, Raft would switch pre-vote off and say nothing.
var _ interface {
	raft.WithPreVote
	raft.WithClose
} = transport{}

// keptConnections is how many Raft keeps to each node.
const keptConnections = 4

func retryOnClosedConn(ask func() error) (err error) {
	for range keptConnections + 1 {
		err = ask()
		closed := func(why error) bool { return errors.Is(err, why) }
		if !slices.ContainsFunc([]error{io.EOF, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE}, closed) {
			break
		}
	}
	return err
}

func (t transport) RequestPreVote(
	id raft.ServerID, a raft.ServerAddress, q *raft.RequestPreVoteRequest, p *raft.RequestPreVoteResponse,
) error {
	if !t.r.participates.Load() {
		return errNotParticipating
	}
	if t.r.yieldsElection() {
		return errYields
	}

	// A voter refuses while it still knows the leader. Raft would ask it again only after the election timeout, which a
	// slow disk makes long.
	lastTry := time.Now().Add(t.r.raft.ReloadableConfig().ElectionTimeout - t.r.cfg.Heartbeat)
	for {
		err := retryOnClosedConn(func() error { return t.NetworkTransport.RequestPreVote(id, a, q, p) })
		isFinal := err == nil && (p.Granted || p.Term > q.Term)
		if isFinal || !time.Now().Before(lastTry) || !t.r.staysCandidate(q.Term-1) {
			if err != nil {
				return err
			}
			return t.r.checkTermBound(p.Term)
		}
	}
}

func (t transport) RequestVote(
	id raft.ServerID, a raft.ServerAddress, q *raft.RequestVoteRequest, p *raft.RequestVoteResponse,
) error {
	// A slow disk may need longer for a vote than a request may take. Asked again, that voter confirms it without a write.
	for {
		began := time.Now()
		err := retryOnClosedConn(func() error { return t.NetworkTransport.RequestVote(id, a, q, p) })
		if err == nil {
			break
		}
		if hasTimedOut := time.Since(began) >= t.r.cfg.rpcTimeout(); !hasTimedOut || !t.r.isCandidateIn(q.Term) {
			return err
		}
	}
	return t.r.checkTermBound(p.Term)
}

func (t transport) TimeoutNow(
	id raft.ServerID, a raft.ServerAddress, q *raft.TimeoutNowRequest, p *raft.TimeoutNowResponse,
) error {
	return retryOnClosedConn(func() error { return t.NetworkTransport.TimeoutNow(id, a, q, p) })
}

// maxReturnWait is how long one append waits for a node that is down.
const maxReturnWait = time.Minute

// AppendEntries reports a failure only when the node answers again. Raft doubles its pause after each failure, up to ten seconds.
// A node that is back would get no entries for so long. Heartbeats have short pauses, and are reported at once.
func (t transport) AppendEntries(
	id raft.ServerID, a raft.ServerAddress, q *raft.AppendEntriesRequest, p *raft.AppendEntriesResponse,
) error {
	if earlier := t.r.idle.delayIdleAppend(t.r.life, id, q, t.r.cfg.Heartbeat/20); earlier != nil {
		*p = *earlier
		return nil
	}
	request := t.r.acks.nextRequestNumber()
	err := t.NetworkTransport.AppendEntries(id, a, q, p)
	if err == nil && p.Success {
		t.r.acks.add(id, ack{term: q.Term, request: request})
		t.r.idle.recordAccepted(id, q, p)
	}
	if heartbeat := q.PrevLogEntry == 0 && len(q.Entries) == 0; err != nil && !heartbeat && t.r.started.Load() {
		t.r.awaitMemberReturn(a, q.Term)
	}
	return err
}

// awaitMemberReturn waits until a member answers, while this node leads in a term.
func (r *Raft) awaitMemberReturn(a raft.ServerAddress, term uint64) {
	ctx, cancel := context.WithTimeout(r.life, maxReturnWait)
	defer cancel()
	member := func(s raft.Server) bool { return s.Address == a }
	for r.raft.State() == raft.Leader && r.raft.CurrentTerm() == term && slices.ContainsFunc(r.latestConfiguration().Servers, member) {
		asking, asked := context.WithTimeout(ctx, r.cfg.rpcTimeout())
		_, err := r.peers.Call(asking, a, peer.KindPing, nil)
		if asked(); err == nil {
			return
		}
		select {
		case <-time.After(r.cfg.Heartbeat / 4):
		case <-ctx.Done():
			return
		}
	}
}

// Consumer implements raft.Transport.
func (t transport) Consumer() <-chan raft.RPC { return t.filtered }

// SetHeartbeatHandler implements raft.Transport. Raft's own handler isn't used: it runs beside Raft's main loop, and can change
// the term under a leader that is appending. That leader then applies a command that was never committed (hashicorp/raft issue 695).
// So only the main loop gets heartbeats, and while it is busy, answerHeartbeat answers those that change nothing.
func (t transport) SetHeartbeatHandler(func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(m raft.RPC) {
		m, ok := t.r.filterRPC(m)
		if !ok {
			return
		}
		select {
		case t.filtered <- m:
			return
		default:
		}
		for !t.r.answerHeartbeat(m) {
			select {
			case t.filtered <- m:
				return
			case <-t.r.stopping:
				return
			case <-time.After(t.r.cfg.Heartbeat / ticksPerHeartbeat): // the main loop may have learnt of this leader, and be writing its entries
			}
		}
	})
}

// answerHeartbeat answers a heartbeat if this node follows its sender in that term, and says whether it did. Otherwise a leader
// would lose its lease whenever the disks of its followers are slow.
//
// The answer says that this node knew of no later term when the heartbeat had come. That is true, because Raft raises the term
// before it votes.
func (r *Raft) answerHeartbeat(m raft.RPC) bool {
	q, ok := m.Command.(*raft.AppendEntriesRequest)
	if !ok || !r.started.Load() || r.raft.State() != raft.Follower {
		return false
	}
	if _, leader := r.raft.LeaderWithID(); leader == "" || leader != raft.ServerID(q.ID) || q.Term != r.raft.CurrentTerm() {
		return false
	}
	r.heartbeatAnsweredAt.Store(new(time.Now()))
	m.Respond(&raft.AppendEntriesResponse{RPCHeader: r.rpcHeader(), Term: q.Term, LastLog: r.raft.LastIndex(), Success: true}, nil)
	return true
}

// rpcHeader returns the header of each Raft message that this node makes itself.
func (r *Raft) rpcHeader() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(r.cfg.NodeID), Addr: []byte(r.transport.LocalAddr())}
}

// run hands Raft the messages that it may see.
func (t transport) run() {
	for {
		select {
		case m := <-t.NetworkTransport.Consumer():
			m, ok := t.r.filterRPC(m)
			if !ok {
				continue
			}
			select {
			case t.filtered <- m:
			case <-t.r.stopping:
				return
			}
		case <-t.r.stopping:
			return
		}
	}
}
