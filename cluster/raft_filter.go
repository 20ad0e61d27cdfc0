package cluster

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// errVetted: another node's Raft message would harm this one.
var errVetted = errors.New("refused a message of another node's Raft")

// vet refuses a message, and answers it, or returns what Raft may see of it. Of a leader's entries, these are the ones before
// the first that is refused. Raft must not see more: it cuts its own log before it stores entries, and panics on some.
func (r *Raft) vet(m raft.RPC) (raft.RPC, bool) {
	if !r.partakes.Load() {
		m.Respond(nil, errNotHeard)
		return m, false
	}
	var err error
	switch q := m.Command.(type) {
	case *raft.AppendEntriesRequest:
		if err = r.vetTerm(q.Term); err == nil && len(q.Entries) > 0 {
			return r.vetAppend(m, q), true
		}
	case *raft.RequestVoteRequest:
		err = r.vetTerm(q.Term)
	case *raft.RequestPreVoteRequest:
		err = r.vetTerm(q.Term)
	case *raft.TimeoutNowRequest:
		if !r.mayStand(raft.ServerID(q.ID)) {
			m.Respond(nil, errNotAlone)
			return m, false
		}
	case *raft.InstallSnapshotRequest:
		if err = r.vetTerm(q.Term); err == nil && q.SnapshotVersion != raft.SnapshotVersionMax {
			err = fmt.Errorf("%w: a snapshot of version %d", errVetted, q.SnapshotVersion)
		}
		if err == nil { // the members in it are compared with the signed state
			_, err = decodeConfiguration(q.Configuration)
		}
		if rest := r.rest.Load(); err == nil && rest != nil && time.Now().Before(*rest) {
			err = fmt.Errorf("%w: the last snapshot came too slowly, and the next one is taken at %v", errVetted, *rest)
		}
		m.Reader = &hurried{m.Reader, r, time.Now(), r.patience()}
	}
	if err != nil {
		r.cfg.Logger.Warn("another node breaks the rules of Raft", "error", err)
		m.Respond(nil, err)
	}
	return m, err == nil
}

const (
	// snapshotRate is how many bytes of a snapshot have to come in a second.
	snapshotRate = 64 << 10
	// snapshotPatience is how long a snapshot may take that comes fast enough.
	snapshotPatience = time.Hour
)

// hurried is a snapshot that is given up if it comes too slowly. Raft reads it in its main loop: a leader could hold
// this node up with it for ever.
type hurried struct {
	io.Reader
	r     *Raft
	began time.Time
	left  time.Duration // that this node waits for the next bytes
}

func (h *hurried) Read(b []byte) (int, error) {
	began := time.Now()
	late := time.AfterFunc(min(h.left, time.Until(h.began.Add(snapshotPatience))), h.giveUp)
	defer late.Stop()
	n, err := h.Reader.Read(b)
	h.left = min(h.left-time.Since(began)+time.Duration(n)*time.Second/snapshotRate, h.r.patience())
	return n, err
}

// giveUp ends the connection on which it comes. Which one that is, only Raft knows. The next snapshot has to wait for
// as long as this one took: meanwhile this node can vote, and follow another leader.
func (h *hurried) giveUp() {
	now := time.Now()
	rest := now.Add(now.Sub(h.began))
	h.r.rest.Store(&rest)
	h.r.link.closeWhere("a snapshot comes too slowly", func(c *peerConn) bool { return c.accepted })
}

// vetTerm bounds terms by the clock, one for each millisecond since 1970: after the last possible one, nobody could lead. A
// bound above this node's own term would keep a node out that was down while a member had the others count up.
func (r *Raft) vetTerm(term uint64) error {
	if most := uint64(r.steady().UnixMilli()); term > most {
		return fmt.Errorf("%w: the term %d can't have come yet", errVetted, term)
	}
	return nil
}

// refusal is of a leader's entry. The leader sends it again and again.
type refusal struct {
	entry uint64
	since time.Time
}

// vetAppend cuts off what is refused. The leader gets an error, and sends the same entries again: the state may only be behind.
// Raft's own refusal would send the leader back by one entry, and just after a snapshot, back to another snapshot.
func (r *Raft) vetAppend(m raft.RPC, q *raft.AppendEntriesRequest) raft.RPC {
	q = r.withoutStored(q)
	n, err := r.vetEntries(q)
	if err == nil {
		m.Command = q
		return m
	}
	at := q.PrevLogEntry + uint64(n) + 1
	if was := r.refused.Load(); was == nil || was.entry != at {
		r.refused.Store(&refusal{entry: at, since: time.Now()})
	} else if time.Since(was.since) > r.cfg.Heartbeat {
		r.cfg.Logger.Warn("this node refuses an entry of its leader. If this goes on, stop the leader, and find out who changed it",
			"leader", string(q.ID), "entry", at, "error", err)
	}
	part := *q
	part.Entries = q.Entries[:n]
	// Behind these entries, this node may have others that were never committed.
	part.LeaderCommitIndex = min(q.LeaderCommitIndex, q.PrevLogEntry+uint64(n))
	answers := make(chan raft.RPCResponse, 1)
	go func() {
		select {
		case a := <-answers:
			if p, ok := a.Response.(*raft.AppendEntriesResponse); ok && p.Success {
				p.Success, a.Error = false, err
			}
			m.Respond(a.Response, a.Error)
		case <-r.stopping:
		}
	}()
	return raft.RPC{Command: &part, RespChan: answers}
}

// withoutStored takes those entries off the beginning that this node's log has. Otherwise Raft would refuse the first entries after
// a snapshot when they come a second time: it looks for the entry before them, which is in no log.
func (r *Raft) withoutStored(q *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	rest := *q
	for _, l := range q.Entries {
		var own raft.Log
		if l == nil || l.Index != rest.PrevLogEntry+1 || r.log.GetLog(l.Index, &own) != nil || own.Term != l.Term {
			break
		}
		rest.PrevLogEntry, rest.PrevLogTerm, rest.Entries = l.Index, l.Term, rest.Entries[1:]
	}
	return &rest
}

// vetEntries returns how many of the entries may be stored, and why the next one may not. Raft cuts its log off at the first
// entry that it doesn't have: it then stores all the following ones again, so they are vetted too.
func (r *Raft) vetEntries(q *raft.AppendEntriesRequest) (int, error) {
	now := r.clusterTime().Add(maxClockOffset).UnixMilli() // the leader's may be ahead
	_, applied := r.fsm.configuration()
	before := []raft.Configuration{applied, r.latest()}
	term, stored := q.PrevLogTerm, true // stored: this entry and all before it
	for i, l := range q.Entries {
		switch {
		case l == nil || l.Index != q.PrevLogEntry+uint64(i)+1 || l.Term < term || l.Term > q.Term:
			return i, fmt.Errorf("%w: it has no place in the log", errVetted)
		case len(l.Data)+len(l.Extensions) > 2*maxBatchBytes:
			return i, fmt.Errorf("%w: it has %d bytes", errVetted, len(l.Data)+len(l.Extensions))
		}
		term, stored = l.Term, stored && r.stored(l)
		var err error
		switch l.Type {
		case raft.LogNoop, raft.LogBarrier: // no state advances with them, so the log keeps them
			if len(l.Data)+len(l.Extensions) > 0 {
				err = fmt.Errorf("%w: an entry that does nothing has data", errVetted)
			}
		case raft.LogCommand:
			err = r.vetCommands(l, now)
		case raft.LogConfiguration:
			var c raft.Configuration
			if c, err = decodeConfiguration(l.Data); err == nil && !stored {
				err = r.vetMembers(c, before)
				before = append(before, c)
			}
		default:
			err = fmt.Errorf("%w: its type %d is not known", errVetted, l.Type)
		}
		if err != nil {
			return i, err
		}
	}
	return len(q.Entries), nil
}

// stored says whether this node has an entry. Leaders send some twice, and then the state may be further.
func (r *Raft) stored(l *raft.Log) bool {
	var own raft.Log
	if r.log.GetLog(l.Index, &own) != nil { // it was applied, and Raft's log begins behind it
		return l.Index <= r.fsm.progress.now()
	}
	return own.Term == l.Term
}

func (r *Raft) vetCommands(l *raft.Log, now int64) error {
	if isPadding(l.Data) || isMark(l) {
		return nil
	}
	commands, err := parseBatch(l.Data)
	for i := 0; i < len(commands) && err == nil; i++ {
		err = r.cfg.Machine.Check(commands[i], "", now)
	}
	return err
}

// decodeConfiguration is Raft's, which panics. A member that is in a list more than once would have more than one vote.
func decodeConfiguration(b []byte) (c raft.Configuration, err error) {
	defer func() {
		if why := recover(); why != nil {
			err = fmt.Errorf("%w: %v", errVetted, why)
		}
	}()
	c = raft.DecodeConfiguration(b)
	if len(c.Servers) > maxMembers {
		return c, fmt.Errorf("%w: a list of %d members", errVetted, len(c.Servers))
	}
	seen := map[string]bool{}
	for _, s := range c.Servers {
		id, hostPort, err := splitAddress(s.Address)
		if err != nil || id != string(s.ID) || seen[id] || seen[hostPort] {
			return c, fmt.Errorf("%w: member %q is in the list twice, or has the address of another one", errVetted, s.ID)
		}
		seen[id], seen[hostPort] = true, true
	}
	return c, nil
}

// vetMembers wants a change of the members to be one that the state knows: the new ones have joined, and have no vote yet. Only
// those that were retired are gone. Members that are new or have moved are where the state has them. It is a change of the newest
// members, or of an earlier list if that one was never committed.
func (r *Raft) vetMembers(next raft.Configuration, before []raft.Configuration) error {
	if r.fsm.states.who == nil {
		return nil
	}
	joined, err := r.joined()
	if err != nil {
		return err
	}
	for _, c := range before {
		if err = vetChange(c, next, joined, r.retired, r.isAt); err == nil {
			break
		}
	}
	return err
}

// retired says whether the state has a node that was removed.
func (r *Raft) retired(id string) (is bool) {
	who := r.fsm.states.who
	if who == nil {
		return false
	}
	err := r.View(func(s Reader) (err error) { is, err = who.Retired(s, id); return err })
	return err == nil && is
}

// isAt says whether the state has a node at an address.
func (r *Raft) isAt(id, hostPort string) bool {
	at := ""
	err := r.View(func(s Reader) (err error) { at, err = r.fsm.states.who.Address(s, id); return err })
	return err == nil && at == hostPort
}

// joined are the members that the state has, without those that were retired; none on a node without a state.
func (r *Raft) joined() ([]string, error) {
	if r.fsm.states.who == nil {
		return nil, nil
	}
	st, err := r.fsm.current()
	if err != nil {
		return nil, err
	}
	defer st.release()
	_, joined, err := r.fsm.states.check(st.db, nil, nil)
	return joined, err
}

// vetOwn keeps this leader from a change that the others refuse: it could commit nothing any more. A node that is removed has no
// address.
func (r *Raft) vetOwn(id, hostPort string) error {
	joined, err := r.joined()
	switch is := slices.Contains(joined, id); {
	case err != nil || len(joined) == 0:
	case is != (hostPort != ""):
		err = errors.New("the state says otherwise")
	case is && !r.isAt(id, hostPort):
		err = fmt.Errorf("by the state, node %s isn't at %s", id, hostPort)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoEffect, err)
	}
	return nil
}

func vetChange(
	before, next raft.Configuration, joined []string, retired func(id string) bool, isAt func(id, hostPort string) bool,
) error {
	find := func(c raft.Configuration, id raft.ServerID) *raft.Server {
		if i := slices.IndexFunc(c.Servers, func(s raft.Server) bool { return s.ID == id }); i >= 0 {
			return &c.Servers[i]
		}
		return nil
	}
	for _, s := range next.Servers {
		old := find(before, s.ID)
		if (old == nil || old.Suffrage != s.Suffrage) && len(joined) > 0 && !slices.Contains(joined, string(s.ID)) {
			return fmt.Errorf("%w: the state has no member %q", errVetted, s.ID)
		}
		if old != nil && old.Suffrage == raft.Voter && s.Suffrage != raft.Voter {
			return fmt.Errorf("%w: member %q loses its vote", errVetted, s.ID)
		}
		if old == nil && len(joined) > 0 && s.Suffrage == raft.Voter {
			return fmt.Errorf("%w: the new member %q has a vote at once", errVetted, s.ID)
		}
		moves := old == nil && len(joined) > 0 || old != nil && old.Address != s.Address
		if _, hostPort, _ := splitAddress(s.Address); moves && !isAt(string(s.ID), hostPort) {
			return fmt.Errorf("%w: member %q isn't at %s by the state", errVetted, s.ID, hostPort)
		}
	}
	for _, s := range before.Servers {
		if find(next, s.ID) == nil && !retired(string(s.ID)) {
			return fmt.Errorf("%w: member %q would be gone, and nobody has removed it", errVetted, s.ID)
		}
	}
	return nil
}
