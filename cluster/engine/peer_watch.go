package engine

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/internal/peer"
)

// Each second every node asks the others how they are: their clock, what they have applied, and the members as they
// know them.
const (
	pingEvery = time.Second
	// pongValidFor is how long a node's answer counts.
	pongValidFor = 5 * time.Second
)

// Member is one node of the cluster.
type Member struct {
	ID      string `cbor:"1,keyasint" json:"id"`
	Address string `cbor:"2,keyasint" json:"address"` // host:port
	Voter   bool   `cbor:"3,keyasint" json:"voter"`
}

func membersOf(c raft.Configuration) []Member {
	all := make([]Member, 0, len(c.Servers))
	for _, s := range c.Servers {
		_, hostPort, err := peer.SplitAddress(s.Address)
		if err != nil {
			hostPort = string(s.Address)
		}
		all = append(all, Member{string(s.ID), hostPort, s.Suffrage == raft.Voter})
	}
	return all
}

func hasMember(all []Member, id string) bool {
	return slices.ContainsFunc(all, func(m Member) bool { return m.ID == id })
}

// pong answers a ping.
type pong struct {
	Clock       int64           `cbor:"1,keyasint"` // steady, as Unix nanoseconds
	Applied     uint64          `cbor:"2,keyasint"`
	ConfigIndex uint64          `cbor:"3,keyasint"` // of the newest committed configuration
	Members     []Member        `cbor:"4,keyasint"` // in it, and where this node reaches them
	LogMissing  int64           `cbor:"5,keyasint"` // entries of the key-usage log that it has still to fetch
	WantsPad    bool            `cbor:"6,keyasint"` // its Raft log has to go on to another segment, see eraser
	Marks       bool            `cbor:"7,keyasint"` // always true: a leader with release 1.11 marks no state without it
	Reached     *signedPosition `cbor:"8,keyasint"` // by this node
	Yours       *signedPosition `cbor:"9,keyasint"` // by the node that asks, as far as this one knows

	Admissions map[string][]byte `cbor:"10,keyasint,omitempty"` // of the members of which the other node asks
	Said       []byte            `cbor:"11,keyasint,omitempty"` // see Exchange
	Level      uint32            `cbor:"12,keyasint,omitempty"` // Config.Level
	Leaving    bool              `cbor:"13,keyasint,omitempty"` // see AwaitTurn
	Unready    bool              `cbor:"14,keyasint,omitempty"` // see Config.Ready
	Misses     string            `cbor:"15,keyasint,omitempty"` // a third voter that doesn't answer it
	Step       time.Duration     `cbor:"16,keyasint,omitempty"` // how far its wall clock is ahead of Clock
	Vouches    bool              `cbor:"17,keyasint,omitempty"` // a person has confirmed Clock
	LogTime    int64             `cbor:"18,keyasint,omitempty"` // of its log's last entry, in Unix milliseconds
	History    *historyAnswer    `cbor:"19,keyasint,omitempty"` // only if the ping has a historyMark
	Fitness    *Fitness          `cbor:"20,keyasint,omitempty"`
	Reaches    []string          `cbor:"21,keyasint,omitempty"` // see listSteadyMembers
	Started    int64             `cbor:"22,keyasint,omitempty"` // peerWatch.started
}

// handlePing answers a ping. Its payload has, in CBOR, the ids of members that the other node doesn't know, or the address of that
// node, or its historyMark; or nothing.
func (r *Raft) handlePing(sender string, payload []byte) ([]byte, error) {
	var at string
	if cbor.Unmarshal(payload, &at) == nil && at != "" {
		r.link.RecordAddress(sender, at)
	}
	yours, err := r.loadPeerPosition(sender)
	if err != nil {
		return nil, err
	}
	admissions, err := r.lookUpAdmissions(payload)
	if err != nil {
		return nil, err
	}
	index, c := r.fsm.appliedConfiguration()
	all := membersOf(c)
	for i, m := range all {
		all[i].Address = r.link.AddressOf(m.ID, m.Address)
	}
	return cbor.Marshal(pong{
		Clock: r.steadyTime().UnixNano(), Applied: r.fsm.progress.load(), ConfigIndex: index, Members: all,
		LogMissing: r.writer.countMissingEntries(), WantsPad: r.fsm.eraser.needsPadding.Load(), Marks: true,
		Reached: r.signedPosition.Load(), Yours: yours, Admissions: admissions,
		Said: r.watch.ownExchangeMessage(), Level: r.cfg.Level,
		Leaving: r.leaving.Load(), Unready: !r.isReady(), Misses: r.findAbsentVoter(sender),
		Step: r.wallClockLead(), Vouches: r.clock.isRecentlyConfirmed(), LogTime: r.fsm.time.Load(),
		History: r.answerHistoryMark(payload), Fitness: r.measureFitness(), Reaches: r.watch.listSteadyMembers(),
		Started: r.watch.started,
	})
}

// maxExchangeBytes bounds what a node says to the others, in bytes.
const maxExchangeBytes = 16 << 10

// Exchange sets the message that this node sends to all other members with its answers to their pings. It returns the last
// message of each of them.
//
// A node exchanges nothing until it takes part in Raft. Otherwise, one that stays out because the other disks were
// rolled back would prove a fork of the log to those nodes, and no node would serve.
func (r *Raft) Exchange(own []byte) map[string][]byte {
	all := map[string][]byte{}
	if !r.participates.Load() {
		return all
	}

	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()
	r.watch.ownMessage = own
	for id, h := range r.watch.reports {
		if len(h.message) > 0 && time.Since(h.at) < pongValidFor {
			all[id] = h.message
		}
	}
	return all
}

func (w *peerWatch) ownExchangeMessage() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ownMessage
}

// peerWatch is what a node knows of its peers.
type peerWatch struct {
	started int64 // in Unix nanoseconds. It shows the others a restart that has missed none of their pings

	mu       sync.Mutex // guards what follows
	reports  map[string]peerReport
	absent   map[string]absence
	present  map[string]time.Time // since when a member has answered each ping, without a restart
	newcomer string               // the node that this leader is adding, and must reach before it is a member

	ownMessage []byte            // to the others
	keys       map[string][]byte // of other nodes (PKIX DER), by Config.Members and by admissions
	rolledBack map[string]bool   // see compareHistory
}

func (w *peerWatch) setNewcomer(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.newcomer = id
}

// peerReport is a peer's last answer to a ping.
type peerReport struct {
	at             time.Time     // monotonic
	offset         time.Duration // of its steady clock, from this node's unadjustedTime
	step           time.Duration // see pong
	clockConfirmed bool
	applied        uint64
	logTime        int64
	wantsPadding   bool
	link           linkTimes

	configIndex uint64   // of the newest committed configuration that it knows
	members     []Member // in it, if operators have let them in
	unknown     []string // those of whom this node's own Raft doesn't know
	message     []byte   // see Exchange
	level       uint32   // Config.Level
	addresses   []Member // see searchMovedMember

	isReady bool     // see Config.Ready
	fitness *Fitness // nil if its answer had none
	reaches []string // see listSteadyMembers
	started int64    // see peerWatch
}

// findCurrentReport returns a member's last report, and whether it has answered the last ping. The caller holds mu.
func (w *peerWatch) findCurrentReport(id string) (_ peerReport, isHeard bool) {
	report, hasReport := w.reports[id]
	_, isAbsent := w.absent[id]
	return report, hasReport && !isAbsent && time.Since(report.at) < pongValidFor
}

func (w *peerWatch) init(keys map[string][]byte) {
	w.reports, w.absent, w.keys = map[string]peerReport{}, map[string]absence{}, map[string][]byte{}
	w.rolledBack, w.present = map[string]bool{}, map[string]time.Time{}
	maps.Copy(w.keys, keys)
	w.started = time.Now().UnixNano()
}

// isPeerAllowed tells whether a node may talk with this one. A node that waits to be added talks with those that it knows from
// its join.
func (r *Raft) isPeerAllowed(id string) bool {
	r.watch.mu.Lock()
	newcomer := r.watch.newcomer
	r.watch.mu.Unlock()
	known := r.knownMembers()
	waits := len(known) == 0 || r.cfg.Members != nil && !hasMember(known, r.cfg.NodeID)
	return id == newcomer || waits && (r.cfg.Members == nil || r.cfg.Members[id] != nil) || hasMember(r.knownAndReportedMembers(), id)
}

// checkPeerKey refuses a node whose key isn't that of the state.
func (r *Raft) checkPeerKey(id string, key []byte) error {
	r.watch.mu.Lock()
	known := r.watch.keys[id]
	r.watch.mu.Unlock()
	if known != nil && !bytes.Equal(known, key) {
		return fmt.Errorf("node %s has another key, not the one that the cluster has recorded for it", id)
	}
	if r.cfg.Impostor == nil {
		return nil
	}
	return r.View(func(s Reader) error {
		impostor, err := r.cfg.Impostor(s, id, key)
		if err == nil && impostor {
			err = fmt.Errorf("node %s has another key, not the one that the cluster has recorded for it", id)
		}
		return err
	})
}

// latestConfiguration is Raft's newest configuration, committed or not. Before Raft has started, it is that of the state.
func (r *Raft) latestConfiguration() raft.Configuration {
	if !r.started.Load() {
		_, c := r.fsm.appliedConfiguration()
		return c
	}
	return r.raft.GetConfiguration().Configuration()
}

// knownMembers are the members by Raft's newest configuration. Other nodes can't change it: one of them may lie.
func (r *Raft) knownMembers() []Member { return membersOf(r.latestConfiguration()) }

// knownAndReportedMembers returns the known members, and the nodes that these name in a newer committed configuration.
// Otherwise a node that was down while others were replaced could never be told so by the new ones. A member's report isn't
// enough to let a node in (see filterAdmittedMembers), and it removes none.
func (r *Raft) knownAndReportedMembers() []Member {
	all := r.knownMembers()
	applied, _ := r.fsm.appliedConfiguration()
	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()
	known := all
	for id, h := range r.watch.reports {
		if !hasMember(known, id) || h.configIndex <= applied || time.Since(h.at) > pongValidFor { // one that was removed names itself
			continue
		}
		for _, m := range h.members {
			if !hasMember(all, m.ID) {
				all = append(all, m)
			}
		}
	}
	return all
}

func (r *Raft) watchPeers() {
	tick := time.Tick(min(pingEvery, r.cfg.Heartbeat))
	var pings sync.WaitGroup
	defer pings.Wait()
	busy := map[string]chan struct{}{}
	for {
		if r.id.Phase == phaseJoining && len(r.latestConfiguration().Servers) > 0 {
			if err := r.becomeMember(); err != nil {
				r.stopWithFatalError(fmt.Errorf("noting that this node is a member: %w", err))
				return
			}
		}
		for _, m := range r.knownAndReportedMembers() {
			if m.ID == r.cfg.NodeID {
				continue
			}
			select {
			case <-busy[m.ID]: // ended
			default:
				if busy[m.ID] != nil {
					continue // its last ping is still under way
				}
			}
			done := make(chan struct{})
			busy[m.ID] = done
			pings.Go(func() {
				defer close(done)
				r.pingMember(m)
			})
		}
		r.link.DisconnectNonMembers()
		select {
		case <-tick:
		case <-r.isolation.pingNow:
		case <-r.stopping:
			return
		}
	}
}

// pingMember asks one node. If it does not answer, its connections are given up, so that what waits on them learns of it.
func (r *Raft) pingMember(m Member) {
	a := peer.Address(m.ID, m.Address)
	ctx, cancel := context.WithTimeout(r.life, r.cfg.rpcTimeout())
	defer cancel()
	began := time.Now() // read first, so that a pause of this process counts as a slow answer
	before := r.unadjustedTime()
	r.watch.mu.Lock()
	unknown, err := cbor.Marshal(r.watch.reports[m.ID].unknown)
	r.watch.mu.Unlock()
	if err != nil {
		return
	}
	body, err := r.peers.Call(ctx, a, peer.KindPing, unknown)
	r.logAbsence(m.ID, err)
	if err != nil {
		if ctx.Err() != nil {
			r.link.DisconnectSilent(m.ID)
		}
		r.searchMovedMember(m)
		return
	}
	took := time.Since(began)
	r.isolation.recordAnswer()
	var p pong
	if err := cbor.Unmarshal(body, &p); err != nil || len(p.Members) > maxMembers {
		r.cfg.Logger.Warn("a node's answer can't be read", "node", m.ID, "error", err)
		return
	}
	if err := r.recordPeerPosition(m.ID, p.Reached); err != nil {
		r.cfg.Logger.Warn("recording another node's position in the Raft log", "node", m.ID, "error", err)
	}
	// Its clock was read at some moment of the exchange; half-way is off by at most half of what it took.
	offset := time.Unix(0, p.Clock).Sub(before.Round(0).Add(took / 2))
	admitted, strangers := r.filterAdmittedMembers(&p)
	if len(p.Said) > maxExchangeBytes {
		p.Said = nil
	}
	if p.Fitness != nil {
		p.Fitness.trimToLimits()
	}
	reaches := slices.DeleteFunc(p.Reaches, func(id string) bool { return !peer.IsNodeID(id) })
	reaches = slices.Clone(reaches[:min(len(reaches), maxMembers)])

	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()
	if p.Started != r.watch.reports[m.ID].started {
		r.watch.present[m.ID] = time.Now()
	}

	// Of all offsets that fit, take the one nearest to the last one. Otherwise a slow answer would look like a wrong clock.
	offset = min(max(r.watch.reports[m.ID].offset, offset-took/2), offset+took/2)
	r.watch.reports[m.ID] = peerReport{
		at: time.Now(), offset: offset, step: p.Step, clockConfirmed: p.Vouches, logTime: p.LogTime,
		applied: p.Applied, wantsPadding: p.WantsPad,
		configIndex: p.ConfigIndex, members: admitted, unknown: strangers, message: p.Said, level: p.Level, addresses: p.Members,
		isReady: !p.Unready, fitness: p.Fitness, reaches: reaches, started: p.Started,
		link: r.watch.reports[m.ID].link.add(took, max(slowLatency, r.cfg.Heartbeat/4)),
	}
}

// searchMovedMember looks for a node that doesn't answer where others say that it is: both may have moved. If it is there, it
// learns where this node is, and comes back to it. So the word of others counts only until then, and nobody can answer without
// the node's key.
func (r *Raft) searchMovedMember(m Member) {
	places := []string{r.cfg.Addresses[m.ID]}
	r.watch.mu.Lock()
	for _, h := range r.watch.reports {
		for _, o := range h.addresses {
			if o.ID == m.ID && time.Since(h.at) < pongValidFor {
				places = append(places, o.Address)
			}
		}
	}
	r.watch.mu.Unlock()
	slices.Sort(places)
	for _, place := range slices.Compact(places) {
		if place == "" || place == r.link.AddressOf(m.ID, m.Address) {
			continue
		}
		ctx, cancel := context.WithTimeout(r.life, r.cfg.rpcTimeout())
		err := r.peers.GreetAt(ctx, m.ID, place)
		if cancel(); err == nil {
			return
		}
	}
}
