package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

// A deleted record leaves the views at once, but not the disk. There it can stay for months: in old tables of the
// state, and in the segments of Raft's log that have its commands. The salt of an erased account would still link the
// log to a person. So each node clears both, a few seconds after a command that erases something (Applied.Erases): DESIGN.md,
// Erasure, says how. Only blocks remain that a file system has freed and not yet used again.
type eraser struct {
	r *Raft

	mu         sync.Mutex      // guards what follows
	index      uint64          // of the last entry that erased something that may still be on the disk; 0: none
	since      time.Time       // when the first of these was applied here
	prefixes   map[string]bool // prefixes of the state's keys that are to be compacted
	compactAll bool            // there are more than are in prefixes

	needsPadding atomic.Bool // this node's log has to go on to another segment

	// Of run's goroutine alone.
	cutUpTo        uint64 // entry up to which Raft's log is to be cut now; 0: all is done
	paddedAt       time.Time
	waitingSince   time.Time // since when it waits for a state to be signed
	nextCompaction time.Time // when the state may be compacted again
}

const (
	// erasePatience is for how long a member that is away keeps the others' logs from being cut.
	erasePatience = 10 * time.Minute
	// eraseSlack is how many entries a busy log keeps: members are that far behind now and then, and a snapshot is dear.
	eraseSlack = 1024
	// maxErasedPrefixes is how many prefixes are remembered; when there are more, all of the machine's keys are compacted.
	maxErasedPrefixes = 4096
	// compactionRestFactor is how many times as long as a compaction took the next one waits at least.
	compactionRestFactor = 10
	// padEvery is how many times Config.EraseEvery there are at least between two paddings.
	padEvery = 5
)

// Keys of the state.
var (
	keyErase   = []byte("z/erase")   // index and term of the last entry that erased something
	keyErased  = []byte("z/erased")  // index up to which that is cleared away
	keyRenewed = []byte("z/renewed") // nothing: see renewManifest
)

func (e *eraser) scheduleErasure(index uint64, under [][]byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.index == 0 {
		e.since = time.Now()
	}
	e.index = index
	for _, prefix := range under {
		e.addPrefix(userPrefix + string(prefix))
	}
}

// addPrefix remembers a prefix. The caller holds mu.
func (e *eraser) addPrefix(prefix string) {
	if e.compactAll || len(e.prefixes) >= maxErasedPrefixes {
		e.prefixes, e.compactAll = nil, true
		return
	}
	if e.prefixes == nil {
		e.prefixes = map[string]bool{}
	}
	e.prefixes[prefix] = true
}

// resumeErasure schedules an erasure that was unfinished when the state was opened.
func (e *eraser) resumeErasure(index uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.index == 0 {
		e.since = time.Now()
	}
	e.index, e.prefixes, e.compactAll = max(e.index, index), nil, true
}

// run clears away until the node stops.
func (e *eraser) run() {
	var last string
	tick := time.Tick(e.r.cfg.EraseEvery)
	for {
		select {
		case <-e.r.stopping:
			return
		case <-tick:
		}
		err := errors.Join(e.erasePending(e.r.life), e.padRaftLog())
		switch {
		case err == nil:
			last = ""
		case errors.Is(err, errNotYet) && time.Since(e.pendingSince()) < erasePatience:
		case err.Error() != last && e.r.life.Err() == nil:
			last = err.Error()
			e.r.cfg.Logger.Warn("what was erased is still on this disk; will try again", "error", err)
		}
	}
}

func (e *eraser) pendingSince() time.Time {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.since
}

// errNotYet: the erasure goes on the next time.
var errNotYet = errors.New("removing erased data from the disk has to wait")

// takePending hands over the erasures that are due.
func (e *eraser) takePending() (index uint64, under map[string]bool, whole bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.index == 0 || time.Since(e.since) < e.r.cfg.EraseEvery {
		return 0, nil, false
	}
	under, whole = e.prefixes, e.compactAll
	e.prefixes, e.compactAll = nil, false
	return e.index, under, whole
}

// putBackPending schedules prefixes again that were not compacted.
func (e *eraser) putBackPending(under map[string]bool, whole bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.compactAll = e.compactAll || whole
	for prefix := range under {
		e.addPrefix(prefix)
	}
}

// deferForSigning reports whether to wait for a state that is being signed, and tracks how long it has waited. An erasure drops
// that state. So with an erasure every few seconds, a large one would never be signed: there would be no backup, and no state
// for a node that is behind.
func (e *eraser) deferForSigning() bool {
	if e.waitingSince.IsZero() {
		e.waitingSince = time.Now()
	}
	if e.r.fsm.states.isSigningInProgress() && time.Since(e.waitingSince) < refreshPatience {
		return true
	}
	e.waitingSince = time.Time{}
	return false
}

func (e *eraser) erasePending(ctx context.Context) error {
	if e.deferForSigning() {
		return nil
	}
	index, under, whole := e.takePending()
	if index == 0 {
		return nil
	}
	st, err := e.r.fsm.acquireState()
	if err != nil {
		return nil //nolint:nilerr // the node is stopping
	}
	defer st.release()
	e.r.fsm.states.releaseBefore(index) // the leader has another one signed
	err = e.compactPrefixes(ctx, st, under, whole)
	if err != nil {
		e.putBackPending(under, whole)
	}
	// New erasures must not move the goal, or it would never be reached.
	if e.cutUpTo == 0 && err == nil {
		e.cutUpTo = index
	}
	if e.cutUpTo == 0 {
		return err
	}
	if err := e.truncateRaftLog(e.cutUpTo); err != nil {
		return err
	}
	// A crash that lost this would have all of the state compacted.
	if err := errors.Join(st.db.Set(keyErased, position{index: e.cutUpTo}.encode(), pebble.NoSync), st.db.Flush()); err != nil {
		return err
	}
	e.r.cfg.Logger.Info("what was erased is gone from this disk", "up to entry", e.cutUpTo)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.since = time.Now(); e.index == e.cutUpTo {
		e.index = 0
	}
	e.cutUpTo = 0
	return nil
}

// compactPrefixes leaves under the prefixes what a view shows. A view that was opened before the erasure would keep more; but for
// those that are sent to other nodes they are short, and Config.EraseEvery is waited for.
func (e *eraser) compactPrefixes(ctx context.Context, st *stateDB, under map[string]bool, whole bool) error {
	switch {
	case len(under) == 0 && !whole:
		return nil
	case st.streams.Load() > 0:
		return fmt.Errorf("%w: the state is being sent to another node", errNotYet)
	case time.Now().Before(e.nextCompaction):
		return fmt.Errorf("%w: the database was compacted recently, and the next compaction follows after a pause",
			errNotYet)
	}
	start := time.Now()
	ranges := slices.Sorted(maps.Keys(under))
	if whole || int64(len(ranges)) >= countTables(st) { // each has at least one new table
		ranges = []string{userPrefix}
	}
	for _, prefix := range ranges {
		if err := st.db.Compact(ctx, []byte(prefix), prefixUpperBound([]byte(prefix)), false); err != nil {
			return fmt.Errorf("compacting the state: %w", err)
		}
	}
	err := renewManifest(st)
	e.nextCompaction = time.Now().Add(compactionRestFactor * time.Since(start))
	return err
}

// renewManifest makes Pebble drop the MANIFESTs that there are, of which it keeps two. It begins a new one when as many
// tables have come and gone as there are (see maxManifest): flushing a record of a few bytes makes one come.
func renewManifest(st *stateDB) error {
	old, err := listManifests(st)
	if err != nil {
		return err
	}
	for range 2*countTables(st) + 16 {
		if err := errors.Join(st.db.Set(keyRenewed, nil, pebble.NoSync), st.db.Flush()); err != nil {
			return err
		}
		now, err := listManifests(st)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(now, func(f string) bool { return slices.Contains(old, f) }) {
			return nil
		}
	}
	return errors.New("the database didn't start a new manifest file, so the old one may still name erased data")
}

func countTables(st *stateDB) (n int64) {
	m := st.db.Metrics()
	for i := range m.Levels {
		n += m.Levels[i].TablesCount
	}
	return n
}

func listManifests(st *stateDB) ([]string, error) {
	return filepath.Glob(filepath.Join(st.dir, "MANIFEST-*"))
}

// truncateRaftLog has the segments of Raft's log removed that have entries up to index.
func (e *eraser) truncateRaftLog(index uint64) error {
	next, done, err := e.findSegmentAfter(index)
	e.needsPadding.Store(false)
	if err != nil || done {
		return err
	}
	last, err := e.r.store.LastIndex()
	if err != nil {
		return err
	}
	if next == 0 || last < next { // Raft does not get on well with an empty log
		e.needsPadding.Store(true)
		return fmt.Errorf("%w: Raft still writes to the log segment that has the erased data", errNotYet)
	}
	if time.Since(e.pendingSince()) < erasePatience {
		id := e.findLaggingMember(next - 1)
		if id == "" && last-next < eraseSlack {
			id = e.findLaggingMember(last)
		}
		if id != "" {
			return fmt.Errorf("%w: %s has not caught up yet", errNotYet, id)
		}
	}
	e.r.fsm.states.releaseBefore(next) // Raft's log can't be cut behind them
	if err := e.snapshotAndTruncate(next-1, last); err != nil {
		return fmt.Errorf("truncating Raft's log: %w", err)
	}
	if _, done, err = e.findSegmentAfter(index); err == nil && !done {
		err = fmt.Errorf("%w: truncating Raft's log didn't remove the segment with the erased data", errNotYet)
	}
	return err
}

// findSegmentAfter finds the first entry of the first segment that has none up to index; 0 if there is no such segment. It is
// done when all segments are such.
func (e *eraser) findSegmentAfter(index uint64) (first uint64, done bool, err error) {
	files, err := os.ReadDir(filepath.Join(e.r.cfg.DataDir, logDir))
	if err != nil {
		return 0, false, err
	}
	done = true
	for _, f := range files {
		if filepath.Ext(f.Name()) != ".wal" {
			continue
		}
		var base, id uint64
		if n, err := fmt.Sscanf(f.Name(), "%020d-%016x.wal", &base, &id); n != 2 || err != nil {
			return 0, false, fmt.Errorf("the name of Raft's segment %s can't be read", f.Name())
		}
		switch {
		case base <= index:
			done = false
		case first == 0 || base < first:
			first = base
		}
	}
	return first, done, nil
}

// padRaftLog runs on the leader. It fills more than one segment of every Raft log, if a node needs that.
func (e *eraser) padRaftLog() error {
	if e.r.raft.State() != raft.Leader || !e.isPaddingWanted() || time.Since(e.paddedAt) < padEvery*e.r.cfg.EraseEvery {
		return nil
	}
	e.paddedAt = time.Now()
	for range walSegment/maxBatchBytes + 1 {
		timeout := e.r.cfg.rpcTimeout()
		if err := e.r.awaitFuture(e.r.raft.Apply(paddingEntry, timeout), timeout); err != nil {
			return fmt.Errorf("padding Raft's log: %w", err)
		}
	}
	return nil
}

// isPaddingWanted says whether this node, or one that answered recently, waits for padding.
func (e *eraser) isPaddingWanted() bool {
	if e.needsPadding.Load() {
		return true
	}
	w := &e.r.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range w.reports {
		if h.wantsPadding && time.Since(h.at) < pongValidFor {
			return true
		}
	}
	return false
}

// findLaggingMember names a member that this node doesn't know to have applied all up to an entry, if there is one.
func (e *eraser) findLaggingMember(index uint64) string {
	index = e.r.lastEntryWithEffect(index)
	for _, m := range e.r.Status().Members {
		if m.Applied < index || time.Since(m.LastContact) > pongValidFor {
			return m.ID
		}
	}
	return ""
}

// snapshotAndTruncate has Raft flush the state and drop its log up to an entry; last is the log's last.
func (e *eraser) snapshotAndTruncate(upTo, last uint64) error {
	setTrailingLogs := func(count uint64) error {
		return e.r.reconfigure(func(c *raft.ReloadableConfig) { c.TrailingLogs = count })
	}
	keep := e.r.raft.ReloadableConfig().TrailingLogs
	defer func() { _ = setTrailingLogs(keep) }() // it was valid before
	if err := setTrailingLogs(min(keep, last-upTo)); err != nil {
		return err
	}

	err := e.r.awaitFuture(e.r.raft.Snapshot(), e.r.cfg.ProposeTimeout)
	if errors.Is(err, raft.ErrNothingNewToSnapshot) { // since this node started
		return fmt.Errorf("%w: %w", errNotYet, err)
	}
	return err
}

// lastEntryWithEffect is the last entry up to an index that the state machine gets to see.
func (r *Raft) lastEntryWithEffect(index uint64) uint64 {
	for ; index > 0; index-- {
		var l raft.Log
		if r.log.GetLog(index, &l) != nil || l.Type == raft.LogCommand || l.Type == raft.LogConfiguration {
			break
		}
	}
	return index
}
