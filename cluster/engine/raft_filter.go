package engine

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/internal/peer"
)

// errMessageRefused: another node's Raft message would harm this one.
var errMessageRefused = errors.New("refused a message of another node's Raft")

// filterRPC refuses a message, and answers it, or returns what Raft may see of it. Of a leader's entries, these are the ones before
// the first that is refused. Raft must not see more: it cuts its own log before it stores entries, and panics on some.
func (r *Raft) filterRPC(m raft.RPC) (raft.RPC, bool) {
	if !r.participates.Load() {
		m.Respond(nil, errNotParticipating)
		return m, false
	}
	var err error
	switch q := m.Command.(type) {
	case *raft.AppendEntriesRequest:
		if err = r.checkTermBound(q.Term); err == nil && len(q.Entries) > 0 {
			return r.filterAppendRequest(m, q), true
		}
	case *raft.RequestVoteRequest:
		err = r.checkTermBound(q.Term)
	case *raft.RequestPreVoteRequest:
		err = r.checkTermBound(q.Term)
	case *raft.TimeoutNowRequest:
		if !r.canStandForElection(raft.ServerID(q.ID)) {
			m.Respond(nil, errHasLeader)
			return m, false
		}
	case *raft.InstallSnapshotRequest:
		if err = r.checkTermBound(q.Term); err == nil && q.SnapshotVersion != raft.SnapshotVersionMax {
			err = fmt.Errorf("%w: the snapshot has the unsupported version %d", errMessageRefused, q.SnapshotVersion)
		}
		if err == nil { // the members in it are compared with the signed state
			_, err = decodeConfiguration(q.Configuration)
		}
		if rest := r.refuseSnapshotsUntil.Load(); err == nil && rest != nil && time.Now().Before(*rest) {
			err = fmt.Errorf("%w: the last snapshot came too slowly, and the next one is taken at %v", errMessageRefused, *rest)
		}
		m.Reader = &snapshotDeadlineReader{m.Reader, r, time.Now(), r.leaderStallTimeout()}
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

// snapshotDeadlineReader gives up a snapshot that comes too slowly. Raft reads it in its main loop, so a leader could hold this
// node up with it for ever.
type snapshotDeadlineReader struct {
	io.Reader
	r     *Raft
	began time.Time
	left  time.Duration // that this node waits for the next bytes
}

func (h *snapshotDeadlineReader) Read(b []byte) (int, error) {
	began := time.Now()
	late := time.AfterFunc(min(h.left, time.Until(h.began.Add(snapshotPatience))), h.abortTransfer)
	defer late.Stop()
	n, err := h.Reader.Read(b)
	h.left = min(h.left-time.Since(began)+time.Duration(n)*time.Second/snapshotRate, h.r.leaderStallTimeout())
	return n, err
}

// abortTransfer closes all accepted connections, because only Raft knows on which one the snapshot comes. The next snapshot has
// to wait for as long as this one took: meanwhile this node can vote, and follow another leader.
func (h *snapshotDeadlineReader) abortTransfer() {
	now := time.Now()
	rest := now.Add(now.Sub(h.began))
	h.r.refuseSnapshotsUntil.Store(&rest)
	h.r.link.CloseAccepted("a snapshot comes too slowly")
}

// checkTermBound bounds terms by the clock, one for each millisecond since 1970: after the last possible one, nobody could lead. A
// bound above this node's own term would keep a node out that was down while a member had the others count up.
func (r *Raft) checkTermBound(term uint64) error {
	if most := uint64(r.steadyTime().UnixMilli()); term > most {
		return fmt.Errorf("%w: the term %d is implausibly high", errMessageRefused, term)
	}
	return nil
}

// refusedEntry is a leader's entry that this node refuses. The leader sends it again and again.
type refusedEntry struct {
	entry uint64
	since time.Time
}

// filterAppendRequest cuts off what is refused. The leader gets an error, and sends the same entries again: the state may only be
// behind. Raft's own refusal would send the leader back by one entry, and just after a snapshot, back to another snapshot.
func (r *Raft) filterAppendRequest(m raft.RPC, q *raft.AppendEntriesRequest) raft.RPC {
	q = r.trimStoredEntries(q)
	n, err := r.countAcceptableEntries(q)
	if err == nil {
		m.Command = q
		return m
	}
	at := q.PrevLogEntry + uint64(n) + 1
	if was := r.lastRefusal.Load(); was == nil || was.entry != at {
		r.lastRefusal.Store(&refusedEntry{entry: at, since: time.Now()})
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

// trimStoredEntries takes those entries off the beginning that this node's log has. Otherwise Raft would refuse the first entries
// after a snapshot when they come a second time: it looks for the entry before them, which is in no log.
func (r *Raft) trimStoredEntries(q *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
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

// countAcceptableEntries returns how many of the entries may be stored, and why the next one may not. Raft cuts its log off at
// the first entry that it doesn't have: it then stores all the following ones again, so they are vetted too.
func (r *Raft) countAcceptableEntries(q *raft.AppendEntriesRequest) (int, error) {
	if len(q.Entries) == 0 {
		return 0, nil
	}

	now := r.clusterTime().Add(maxClockOffset).UnixMilli() // the leader's may be ahead
	_, applied := r.fsm.appliedConfiguration()
	before := []raft.Configuration{applied, r.latestConfiguration()}
	term, stored := q.PrevLogTerm, true // stored: this entry and all before it
	for i, l := range q.Entries {
		switch {
		case l == nil || l.Index != q.PrevLogEntry+uint64(i)+1 || l.Term < term || l.Term > q.Term:
			return i, fmt.Errorf("%w: an entry's index or term is out of sequence", errMessageRefused)
		case len(l.Data)+len(l.Extensions) > 2*maxBatchBytes:
			return i, fmt.Errorf("%w: an entry of %d bytes is over the size limit",
				errMessageRefused, len(l.Data)+len(l.Extensions))
		}
		term, stored = l.Term, stored && r.hasEntry(l)
		var err error
		switch l.Type {
		case raft.LogNoop, raft.LogBarrier: // no state advances with them, so the log keeps them
			if len(l.Data)+len(l.Extensions) > 0 {
				err = fmt.Errorf("%w: a no-op entry must be empty, but has data", errMessageRefused)
			}
		case raft.LogCommand:
			if err = r.checkCommands(l, now); err != nil {
				err = r.checkCommands(l, r.findVouchedTime(l.Index, now))
			}
		case raft.LogConfiguration:
			var c raft.Configuration
			if c, err = decodeConfiguration(l.Data); err == nil && !stored {
				err = r.checkNewConfiguration(c, before)
				before = append(before, c)
			}
		default:
			err = fmt.Errorf("%w: the entry's type %d is not known", errMessageRefused, l.Type)
		}
		if err != nil {
			return i, err
		}
	}
	return len(q.Entries), nil
}

// findVouchedTime returns the latest time that the entry with this index may have. That is now, unless a majority has
// applied the entry and has a log that is ahead. So a node can catch up after all clocks were set back, but a leader
// alone can't date an entry ahead.
func (r *Raft) findVouchedTime(index uint64, now int64) int64 {
	voters := slices.DeleteFunc(r.knownMembers(), func(member Member) bool { return !member.Voter })
	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()

	var logTimes []int64
	ahead := now + maxClockBehindLog.Milliseconds() // more than a leader can cause
	for _, voter := range voters {
		if report := r.watch.reports[voter.ID]; report.applied >= index && report.logTime > ahead {
			logTimes = append(logTimes, report.logTime)
		}
	}
	if 2*len(logTimes) <= len(voters) {
		return now
	}
	return slices.Min(logTimes) + maxLogPause.Milliseconds() // not every command leaves an entry
}

// hasEntry says whether this node has an entry. Leaders send some twice, and then the state may be further.
func (r *Raft) hasEntry(l *raft.Log) bool {
	var own raft.Log
	if r.log.GetLog(l.Index, &own) != nil { // it was applied, and Raft's log begins behind it
		return l.Index <= r.fsm.progress.load()
	}
	return own.Term == l.Term
}

func (r *Raft) checkCommands(l *raft.Log, now int64) error {
	if isPadding(l.Data) || isMark(l) {
		return nil
	}
	commands, err := parseBatch(l.Data)
	for i := 0; i < len(commands) && err == nil; i++ {
		err = r.cfg.Machine.Check(commands[i], "", now)
	}
	return err
}

// decodeConfiguration decodes and validates a list of members. Raft's own decoder panics.
// A member that is in a list more than once would have more than one vote.
func decodeConfiguration(b []byte) (c raft.Configuration, err error) {
	defer func() {
		if why := recover(); why != nil {
			err = fmt.Errorf("%w: %v", errMessageRefused, why)
		}
	}()
	c = raft.DecodeConfiguration(b)
	if len(c.Servers) > maxMembers {
		return c, fmt.Errorf("%w: its list of %d members is over the limit", errMessageRefused, len(c.Servers))
	}
	seen := map[string]bool{}
	for _, s := range c.Servers {
		id, hostPort, err := peer.SplitAddress(s.Address)
		if err != nil || id != string(s.ID) || seen[id] || seen[hostPort] {
			return c, fmt.Errorf("%w: member %q is in the list twice, or has the address of another one", errMessageRefused, s.ID)
		}
		seen[id], seen[hostPort] = true, true
	}
	return c, nil
}

// checkNewConfiguration accepts only a change of the members that the state knows: the new ones have joined, and have no vote
// yet. Only those that were retired are gone. Members that are new or have moved are where the state has them. It is a change
// of the newest members, or of an earlier list if that one was never committed.
func (r *Raft) checkNewConfiguration(next raft.Configuration, before []raft.Configuration) error {
	if r.fsm.states.signers == nil {
		return nil
	}
	joined, err := r.membersInState()
	if err != nil {
		return err
	}
	for _, c := range before {
		if err = checkMemberChange(c, next, joined, r.isRetired, r.hasAddressInState); err == nil {
			break
		}
	}
	return err
}

// isRetired reports whether the state says that a node was removed.
func (r *Raft) isRetired(id string) (is bool) {
	who := r.fsm.states.signers
	if who == nil {
		return false
	}
	err := r.View(func(s Reader) (err error) { is, err = who.Retired(s, id); return err })
	return err == nil && is
}

// hasAddressInState says whether the state has a node at an address.
func (r *Raft) hasAddressInState(id, hostPort string) bool {
	at := ""
	err := r.View(func(s Reader) (err error) { at, err = r.fsm.states.signers.Address(s, id); return err })
	return err == nil && at == hostPort
}

// membersInState returns the members that the state has, without those that were retired; none on a node without a state.
func (r *Raft) membersInState() ([]string, error) {
	if r.fsm.states.signers == nil {
		return nil, nil
	}
	st, err := r.fsm.acquireState()
	if err != nil {
		return nil, err
	}
	defer st.release()
	_, joined, err := r.fsm.states.verifySignatures(st.db, nil, nil)
	return joined, err
}

// checkOwnMemberChange keeps this leader from a change that the others would refuse: it could commit nothing any more. An empty
// address means that the node is to be removed.
func (r *Raft) checkOwnMemberChange(id, hostPort string) error {
	joined, err := r.membersInState()
	switch is := slices.Contains(joined, id); {
	case err != nil || len(joined) == 0:
	case is != (hostPort != ""):
		err = errors.New("the change doesn't match the members in the cluster's state")
	case is && !r.hasAddressInState(id, hostPort):
		err = fmt.Errorf("according to the cluster's state, node %s isn't at %s", id, hostPort)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoEffect, err)
	}
	return nil
}

func checkMemberChange(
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
			return fmt.Errorf("%w: the state has no member %q", errMessageRefused, s.ID)
		}
		if old != nil && old.Suffrage == raft.Voter && s.Suffrage != raft.Voter {
			return fmt.Errorf("%w: member %q would lose its vote, which is never allowed", errMessageRefused, s.ID)
		}
		if old == nil && len(joined) > 0 && s.Suffrage == raft.Voter {
			return fmt.Errorf("%w: the new member %q would have a vote at once, but must join without one",
				errMessageRefused, s.ID)
		}
		moves := old == nil && len(joined) > 0 || old != nil && old.Address != s.Address
		if _, hostPort, _ := peer.SplitAddress(s.Address); moves && !isAt(string(s.ID), hostPort) {
			return fmt.Errorf("%w: member %q isn't at %s according to the cluster's state", errMessageRefused, s.ID, hostPort)
		}
	}
	for _, s := range before.Servers {
		if find(next, s.ID) == nil && !retired(string(s.ID)) {
			return fmt.Errorf("%w: member %q would be gone, and nobody has removed it", errMessageRefused, s.ID)
		}
	}
	return nil
}
