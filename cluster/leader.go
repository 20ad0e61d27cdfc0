package cluster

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
)

// leadership is the time in which this node takes one node for the leader, or knows none. Calls to that node are cancelled
// when this time ends. Otherwise two nodes that each took the other for the leader would wait for each other.
type leadership struct {
	leader raft.ServerAddress // "": none is known
	began  time.Time          // zero: when the node started
	ctx    context.Context
	end    context.CancelCauseFunc

	mu      sync.Mutex // guards what follows
	waiting int        // batches of commands that this node has sent there, and that have no answer
	quiet   int        // ticks since the last batch was sent. If the process is paused, that is one tick
	vain    int        // ticks since the first batch of which no command was committed; 0: the last one had some
	stays   int        // ticks since operators have removed the leader

	useless atomic.Bool // the leader has committed no command of this node for long, or stays though it was removed
}

// ticks are in a Heartbeat.
const ticks = 10

// send notes a batch of commands. The caller says when it has an answer, and whether any command was committed.
func (l *leadership) send() (answered func(committed bool)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting++
	l.quiet, l.vain = 0, max(l.vain, 1)
	return func(committed bool) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.waiting--; committed {
			l.vain = min(l.waiting, 1)
		}
	}
}

// tick counts the time.
func (r *Raft) tick(l *leadership) {
	most := int(r.patience() * ticks / r.cfg.Heartbeat)
	id, _, _ := splitAddress(l.leader)
	removed := id != "" && r.retired(id)
	l.mu.Lock()
	defer l.mu.Unlock()
	if removed {
		l.stays++
	}
	if l.vain > 0 {
		l.vain++
	}
	if l.quiet++; l.quiet > most && l.waiting == 0 {
		l.vain = 0
	}
	l.useless.Store(l.vain > most || l.stays > most)
}

// patience is how long this node waits for a leader that says it is well: its disk may stand still for a while.
func (r *Raft) patience() time.Duration { return r.cfg.rpcTimeout() + r.cfg.StoreDeadline }

// shunFor is how long a node can't lead again after it has served nobody.
const shunFor = time.Minute

// shun takes no messages of Raft from a node for a while. The node can still follow: others connect to it.
func (l *link) shun(a raft.ServerAddress) {
	id, _, _ := splitAddress(a)
	l.mu.Lock()
	l.shunned, l.shunnedAt = id, time.Now()
	l.mu.Unlock()
	l.closeWhere("it has led and served nobody", func(c *peerConn) bool { return c.accepted && c.id == id })
}

func (l *link) shuns(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return id == l.shunned && time.Since(l.shunnedAt) < shunFor
}

var errDeposed = errors.New("that node leads no more")

func (r *Raft) newLeadership(leader raft.ServerAddress, began time.Time) *leadership {
	l := &leadership{leader: leader, began: began}
	l.ctx, l.end = context.WithCancelCause(r.life)
	return l
}

func (r *Raft) isSelf(a raft.ServerAddress) bool { return a == address(r.cfg.NodeID, r.link.advertise) }

// during has a context end with the leadership too.
func (l *leadership) during(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(l.ctx, func() { cancel(errDeposed) })
	return ctx, func() { stop(); cancel(nil) }
}

// followLeader notes when another node leads. Raft may drop an observation, so it also looks by itself.
func (r *Raft) followLeader(observations <-chan raft.Observation) {
	tick := time.Tick(r.cfg.Heartbeat / ticks)
	for {
		leader, _ := r.raft.LeaderWithID()
		if was := r.leadership.Load(); leader != was.leader {
			if was.useless.Load() {
				r.link.shun(was.leader)
			}
			r.leadership.Store(r.newLeadership(leader, time.Now()))
			was.end(errDeposed)
		}
		select {
		case <-observations:
		case <-tick:
			now := r.leadership.Load()
			if r.tick(now); now.leader == "" && time.Since(now.began) > 3*r.cfg.Heartbeat {
				r.link.shun("") // the others may have elected it again
			}
		case <-r.stopping:
			return
		}
	}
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

func (r *Raft) replaceLeader(trans raft.Transport) {
	const steps = 20 // of a Heartbeat
	var rest time.Time
	tries := 0
	for tick := time.Tick(r.cfg.Heartbeat / steps); ; {
		select {
		case <-tick:
		case <-r.stopping:
			return
		}
		r.deserted.Store(r.silence() > askAfter && !r.leaderAnswers())
		if !r.alone() {
			tries = 0
		} else if time.Now().After(rest) {
			// The election takes a moment. A node that was removed would ask the others for ever.
			if tries++; r.nominate(trans) || tries > steps {
				rest = time.Now().Add(r.cfg.Heartbeat)
			}
		}
	}
}

// silence is how long this node has heard nothing of its leader, in Heartbeats.
func (r *Raft) silence() float64 {
	silent := time.Since(r.raft.LastContact())
	if at := r.confirmed.Load(); at != nil {
		silent = min(silent, time.Since(*at))
	}
	return float64(silent) / float64(r.cfg.Heartbeat)
}

// HearsLeader says whether this node leads, or has just heard its leader. If not, its state may be old, and it may be unable to commit.
func (r *Raft) HearsLeader() bool {
	return r.raft.State() == raft.Leader || r.leadership.Load().leader != "" && r.silence() < askAfter
}

// leaderAnswers is false if nobody is there to answer. A leader that hangs is waited for.
func (r *Raft) leaderAnswers() bool {
	leader, _ := r.raft.LeaderWithID()
	if leader == "" || r.isSelf(leader) {
		return true
	}
	ctx, cancel := context.WithTimeout(r.life, r.cfg.Heartbeat/10)
	defer cancel()
	_, err := r.peers.call(ctx, leader, kindPing, nil)
	return err == nil || ctx.Err() != nil
}

// alone says whether this node follows nobody, or a leader that is gone or serves nobody. A candidate isn't disturbed.
func (r *Raft) alone() bool {
	leader, _ := r.raft.LeaderWithID()
	silence := r.silence()
	gone := leader == "" || silence > goneAfter || silence > askAfter && r.deserted.Load() ||
		r.leadership.Load().useless.Load()
	return gone && r.partakes.Load() && r.raft.State() == raft.Follower
}

var errNotAlone = fmt.Errorf("%w: this node doesn't miss its leader", ErrNoEffect)

func (r *Raft) handleAlone() ([]byte, error) {
	if !r.alone() {
		return nil, errNotAlone
	}
	var last raft.Log
	if err := r.log.GetLog(r.raft.LastIndex(), &last); err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		return nil, err
	}
	return position{last.Index, last.Term}.bytes(), nil
}

// nominee is a voter without a leader.
type nominee struct {
	Member
	last position // in its log
}

// nominate has the voter with the longest log stand for election, if most voters have no leader. Only the second one in
// line does so. It says whether it did.
func (r *Raft) nominate(trans raft.Transport) bool {
	ctx, cancel := context.WithTimeout(r.life, r.cfg.Heartbeat/10)
	defer cancel()
	var mu sync.Mutex // guards line
	var line []nominee
	var asked sync.WaitGroup
	voters, now := 0, r.leadership.Load()
	for _, m := range r.known() {
		if !m.Voter {
			continue
		}
		voters++
		if id, _, _ := splitAddress(now.leader); id == m.ID && now.useless.Load() {
			continue // it could say anything
		}
		asked.Go(func() {
			ask := r.handleAlone
			if m.ID != r.cfg.NodeID {
				ask = func() ([]byte, error) { return r.peers.call(ctx, address(m.ID, m.Address), kindAlone, nil) }
			}
			if at, err := ask(); err == nil && len(at) == 16 {
				mu.Lock()
				defer mu.Unlock()
				line = append(line, nominee{m, position{binary.BigEndian.Uint64(at), binary.BigEndian.Uint64(at[8:])}})
			}
		})
	}
	asked.Wait()
	if 2*len(line) <= voters || len(line) < 2 {
		return false
	}
	if now.leader != "" && !now.useless.Load() { // it has failed, and the node that led before may be needed
		r.link.shun("")
	}
	slices.SortFunc(line, func(a, b nominee) int {
		return cmp.Or(cmp.Compare(b.last.term, a.last.term), cmp.Compare(b.last.index, a.last.index),
			cmp.Compare(a.ID, b.ID))
	})
	if line[1].ID != r.cfg.NodeID {
		return false
	}
	first := line[0]
	r.cfg.Logger.Info("the leader is gone: another node stands for election", "node", first.ID)
	err := r.tellToStand(trans, first.Member)
	if err != nil {
		r.cfg.Logger.Warn("it can't be told", "node", first.ID, "error", err)
	}
	return err == nil
}

func (r *Raft) tellToStand(trans raft.Transport, m Member) error {
	q := &raft.TimeoutNowRequest{RPCHeader: r.header()}
	return trans.TimeoutNow(raft.ServerID(m.ID), address(m.ID, m.Address), q, &raft.TimeoutNowResponse{})
}

// mayStand says whether this node stands for election when another one tells it to: its leader hands over, or it misses its
// leader. Raft itself would always obey, even just after it has won an election.
func (r *Raft) mayStand(sender raft.ServerID) bool {
	if !r.started.Load() {
		return false
	}
	_, leader := r.raft.LeaderWithID()
	return sender == leader || r.alone()
}
