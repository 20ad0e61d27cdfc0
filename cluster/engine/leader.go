package engine

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/internal/peer"
)

// leadership is the time in which this node takes one node for the leader, or knows none. Calls to that node are cancelled
// when this time ends. Otherwise two nodes that each took the other for the leader would wait for each other.
type leadership struct {
	leader raft.ServerAddress // "": none is known
	began  time.Time          // zero: when the node started
	ctx    context.Context
	end    context.CancelCauseFunc

	mu                 sync.Mutex // guards what follows
	waiting            int        // batches of commands that this node has sent there, and that have no answer
	ticksSinceSend     int        // ticks since the last batch was sent. If the process is paused, that is one tick
	ticksWithoutCommit int        // ticks since the first batch of which no command was committed; 0: the last one had some
	ticksSinceRemoval  int        // ticks since operators have removed the leader

	useless atomic.Bool // the leader has committed no command of this node for long, or stays though it was removed
}

const ticksPerHeartbeat = 10

// trackBatch counts a batch of commands that is sent to the leader. The caller says when it has an answer, and whether any
// command was committed.
func (l *leadership) trackBatch() (answered func(committed bool)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting++
	l.ticksSinceSend, l.ticksWithoutCommit = 0, max(l.ticksWithoutCommit, 1)
	return func(committed bool) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.waiting--; committed {
			l.ticksWithoutCommit = min(l.waiting, 1)
		}
	}
}

// tickLeaderTimers counts one tick, and decides whether the leader is useless.
func (r *Raft) tickLeaderTimers(l *leadership) {
	most := int(r.leaderStallTimeout() * ticksPerHeartbeat / r.cfg.Heartbeat)
	id, _, _ := peer.SplitAddress(l.leader)
	removed := id != "" && r.isRetired(id)
	l.mu.Lock()
	defer l.mu.Unlock()
	if removed {
		l.ticksSinceRemoval++
	}
	if l.ticksWithoutCommit > 0 {
		l.ticksWithoutCommit++
	}
	if l.ticksSinceSend++; l.ticksSinceSend > most && l.waiting == 0 {
		l.ticksWithoutCommit = 0
	}
	l.useless.Store(l.ticksWithoutCommit > most || l.ticksSinceRemoval > most)
}

// leaderStallTimeout is how long this node waits for a leader that says it is well: its disk may stand still for a while.
func (r *Raft) leaderStallTimeout() time.Duration { return r.cfg.rpcTimeout() + r.cfg.StoreDeadline }

var errDeposed = errors.New("that node is no longer the leader")

func (r *Raft) newLeadership(leader raft.ServerAddress, began time.Time) *leadership {
	l := &leadership{leader: leader, began: began}
	l.ctx, l.end = context.WithCancelCause(r.life)
	return l
}

func (r *Raft) isSelf(a raft.ServerAddress) bool {
	return a == peer.Address(r.cfg.NodeID, r.link.Advertised())
}

// bindContext returns a context that also ends with the leadership.
func (l *leadership) bindContext(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(l.ctx, func() { cancel(errDeposed) })
	return ctx, func() { stop(); cancel(nil) }
}

// watchLeaderChanges notes when another node leads. Raft may drop an observation, so it also looks by itself.
func (r *Raft) watchLeaderChanges(observations <-chan raft.Observation) {
	tick := time.Tick(r.cfg.Heartbeat / ticksPerHeartbeat)
	for {
		leader, _ := r.raft.LeaderWithID()
		if r.isIsolated() {
			leader = "" // Raft may have heard of one, which this node can't reach
		}
		if was := r.leadership.Load(); leader != was.leader {
			if leader == "" {
				r.isolation.suspect()
			}
			if was.useless.Load() {
				r.link.Shun(was.leader)
			}
			r.leadership.Store(r.newLeadership(leader, time.Now()))
			was.end(errDeposed)
		}
		select {
		case <-observations:
		case <-tick:
			r.isolation.countTick()
			now := r.leadership.Load()
			if r.tickLeaderTimers(now); now.leader == "" && time.Since(now.began) > 3*r.cfg.Heartbeat {
				r.link.Shun("") // the others may have elected it again
			}
		case <-r.stopping:
			return
		}
	}
}

// awaitNextLeader reports whether this node knows a leader within half a Heartbeat: time for an election that is under way.
func (r *Raft) awaitNextLeader() bool {
	tooLate := time.After(r.cfg.Heartbeat / 2)
	for !r.isIsolated() {
		l := r.leadership.Load()
		if l.leader != "" {
			return true
		}
		select {
		case <-l.ctx.Done():
		case <-tooLate:
			return false
		case <-r.stopping:
			return false
		}
	}
	return false
}

// Raft alone takes 1 to 3 times Heartbeat to miss its leader, and 1 to 2 times more whenever nobody wins the vote. So
// the voters agree that the leader is gone, and have the one with the longest log stand for election at once. If they
// can't, Raft does it in its own time.
//
// Raft keeps a leader that says it is well and commits nothing. The voters replace it in the same way if most of them
// have sent it commands in vain.
const (
	goneAfter = 0.75 // times Heartbeat without a word of the leader, it is gone
	askAfter  = 0.3  // times Heartbeat, it is asked. It is gone if nobody is there to answer
)

func (r *Raft) replaceFailedLeaders(trans raft.Transport) {
	const steps = 20 // of a Heartbeat
	var rest time.Time
	tries := 0
	for tick := time.Tick(r.cfg.Heartbeat / steps); ; {
		select {
		case <-tick:
		case <-r.stopping:
			return
		}
		r.leaderUnreachable.Store(r.heartbeatsSinceLeaderContact() > askAfter && !r.isLeaderReachable())
		if !r.isLeaderless() {
			tries = 0
		} else if time.Now().After(rest) {
			// The election takes a moment. A node that was removed would ask the others for ever.
			if tries++; r.nominateCandidate(trans) || tries > steps {
				rest = time.Now().Add(r.cfg.Heartbeat)
			}
		}
	}
}

// heartbeatsSinceLeaderContact is how long this node has heard nothing of its leader, in Heartbeats.
func (r *Raft) heartbeatsSinceLeaderContact() float64 {
	silent := time.Since(r.raft.LastContact())
	if at := r.heartbeatAnsweredAt.Load(); at != nil {
		silent = min(silent, time.Since(*at))
	}
	return float64(silent) / float64(r.cfg.Heartbeat)
}

// HearsLeader says whether this node leads, or has just heard its leader. If not, its state may be old, and it may be unable to commit.
func (r *Raft) HearsLeader() bool {
	return r.raft.State() == raft.Leader || r.leadership.Load().leader != "" && r.heartbeatsSinceLeaderContact() < askAfter
}

// isLeaderReachable is false if nobody is there to answer. A leader that hangs is waited for.
func (r *Raft) isLeaderReachable() bool {
	leader, _ := r.raft.LeaderWithID()
	if leader == "" || r.isSelf(leader) {
		return true
	}
	ctx, cancel := context.WithTimeout(r.life, r.cfg.Heartbeat/10)
	defer cancel()
	_, err := r.peers.Call(ctx, leader, peer.KindPing, nil)
	return err == nil || ctx.Err() != nil
}

// isLeaderless reports whether this node follows nobody, or a leader that is gone or serves nobody. It is false for a
// candidate, which must not be disturbed, and for a node that has just voted, which Raft counts as contact. Otherwise,
// voters could depose the winner of an election before its first message reaches them.
func (r *Raft) isLeaderless() bool {
	leader, _ := r.raft.LeaderWithID()
	silence := r.heartbeatsSinceLeaderContact()
	isAbsent := leader == "" || r.leaderUnreachable.Load()
	gone := silence > goneAfter || silence > askAfter && isAbsent || r.leadership.Load().useless.Load()
	return gone && r.participates.Load() && r.raft.State() == raft.Follower
}

var errHasLeader = fmt.Errorf("%w: this node hasn't lost its leader, so it takes no part in an election", ErrNoEffect)

// handleLeaderlessQuery answers with the last position in the log. A candidate adds one byte.
func (r *Raft) handleLeaderlessQuery() ([]byte, error) {
	isCandidate := r.participates.Load() && r.raft.State() == raft.Candidate
	if !isCandidate && !r.isLeaderless() {
		return nil, errHasLeader
	}

	var last raft.Log
	if err := r.log.GetLog(r.raft.LastIndex(), &last); err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		return nil, err
	}

	answer := position{last.Index, last.Term}.encode()
	if isCandidate {
		answer = append(answer, 1)
	}
	return answer, nil
}

// nominee is a voter without a leader.
type nominee struct {
	Member
	last        position // in its log
	isCandidate bool
}

// compareLogs is positive if n has the longer log.
func (n nominee) compareLogs(other nominee) int {
	return cmp.Or(cmp.Compare(n.last.term, other.last.term), cmp.Compare(n.last.index, other.last.index))
}

// nominateCandidate has the voter with the longest log stand for election, if most voters have no leader. Only the second one in
// line does so. It says whether it did.
func (r *Raft) nominateCandidate(trans raft.Transport) bool {
	now := r.leadership.Load()
	answers, voters := r.askVotersForLeader(now)
	line := slices.DeleteFunc(slices.Clone(answers), func(n nominee) bool { return n.isCandidate })
	if 2*len(line) <= voters || len(line) < 2 {
		return false
	}
	if now.leader != "" && !now.useless.Load() { // it has failed, and the node that led before may be needed
		r.link.Shun("")
	}

	slow := r.findSlowDisks()
	slices.SortFunc(line, func(a, b nominee) int {
		return cmp.Or(b.compareLogs(a), cmp.Compare(slow[a.ID], slow[b.ID]), cmp.Compare(a.ID, b.ID))
	})
	first := line[0]

	// Leave the election to a candidate with a longer log. It would refuse the nominee, and lose the nominee's vote.
	isBetter := func(n nominee) bool { return n.isCandidate && slow[n.ID] == 0 && n.compareLogs(first) > 0 }
	if line[1].ID != r.cfg.NodeID || slices.ContainsFunc(answers, isBetter) {
		return false
	}

	r.cfg.Logger.Info("the leader is gone: another node stands for election", "node", first.ID)
	err := r.sendTimeoutNow(trans, first.Member)
	if err != nil {
		r.cfg.Logger.Warn("it can't be told", "node", first.ID, "error", err)
	}
	return err == nil
}

// askVotersForLeader returns the voters that have no leader, and the number of all voters.
func (r *Raft) askVotersForLeader(now *leadership) (leaderless []nominee, voters int) {
	ctx, cancel := context.WithTimeout(r.life, r.cfg.Heartbeat/10)
	defer cancel()

	var mu sync.Mutex // guards leaderless
	var asked sync.WaitGroup
	for _, m := range r.knownMembers() {
		if !m.Voter {
			continue
		}
		voters++
		if id, _, _ := peer.SplitAddress(now.leader); id == m.ID && now.useless.Load() {
			continue // it could say anything
		}
		asked.Go(func() {
			ask := r.handleLeaderlessQuery
			if m.ID != r.cfg.NodeID {
				ask = func() ([]byte, error) {
					return r.peers.Call(ctx, peer.Address(m.ID, m.Address), peer.KindLeaderless, nil)
				}
			}
			if at, err := ask(); err == nil && len(at) >= 16 {
				mu.Lock()
				defer mu.Unlock()
				last := position{binary.BigEndian.Uint64(at), binary.BigEndian.Uint64(at[8:])}
				leaderless = append(leaderless, nominee{Member: m, last: last, isCandidate: len(at) > 16})
			}
		})
	}
	asked.Wait()
	return leaderless, voters
}

// sendTimeoutNow tells a member to stand for election at once.
func (r *Raft) sendTimeoutNow(trans raft.Transport, m Member) error {
	q := &raft.TimeoutNowRequest{RPCHeader: r.rpcHeader()}
	return trans.TimeoutNow(raft.ServerID(m.ID), peer.Address(m.ID, m.Address), q, &raft.TimeoutNowResponse{})
}

// canStandForElection says whether this node stands for election when another one tells it to: its leader hands over, or it
// misses its leader. Raft itself would always obey, even just after it has won an election.
func (r *Raft) canStandForElection(sender raft.ServerID) bool {
	if !r.started.Load() {
		return false
	}
	_, leader := r.raft.LeaderWithID()
	return sender == leader || r.isLeaderless()
}
