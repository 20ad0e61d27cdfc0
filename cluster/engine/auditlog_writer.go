package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/failpoint"
)

const (
	// logRetry is how long the writer rests after a failure, and how often it looks for a tree that has ended.
	logRetry = time.Second
	// maxLogLag is how many entries may wait for their files before the node says that it is not ready. Until then they
	// are in the state, and go to a follower with it.
	maxLogLag = 64 * tiles.BundleSize
	// logWriteThreshold is how many new entries the writer waits for, or for logRetry: each time it looks at the state and compares it
	// with the files, which costs as much as writing a bundle.
	logWriteThreshold = 4 * tiles.BundleSize
	// dropThreshold is how many entries that are in files are dropped from the state at once.
	dropThreshold = 16 * tiles.BundleSize
)

// logWriter moves the log's entries from the state into files, a bundle at a time, after they were applied. Everything it
// does can be done again: the files of a bundle are a function of its entries, and entries are dropped from the state only
// when their files are durable. DESIGN.md has the crash points.
//
// A state that came as a snapshot lacks the older entries. They are fetched from peers: see auditlog_backfill.go.
type logWriter struct {
	r   *Raft
	dir string

	mu            sync.Mutex // guards what follows
	stores        map[string]*tiles.Store
	prunedBelow   map[string]int64 // by tree, see raisePrunePosition
	err           error            // why files can't be written now
	completeState *stateDB         // that has nothing missing: all entries are in it or in files
	lag           int64            // entries of full bundles that wait for their files

	// Of run's goroutine alone.
	finished     map[string]bool  // closed trees that are whole
	checkedSizes map[string]int64 // sizes at which files and state agreed
	droppedBelow int64            // entries below this index are no more in the state
	droppedFrom  *stateDB         // that droppedBelow is about
}

func newLogWriter(r *Raft) (*logWriter, error) {
	w := &logWriter{
		r: r, dir: filepath.Join(r.cfg.DataDir, logFilesDir), stores: map[string]*tiles.Store{},
		prunedBelow: map[string]int64{}, finished: map[string]bool{}, checkedSizes: map[string]int64{},
	}
	return w, os.MkdirAll(w.dir, 0o700)
}

// openTreeStore opens a tree's files, once.
func (w *logWriter) openTreeStore(tree string) (*tiles.Store, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s := w.stores[tree]; s != nil {
		return s, nil
	}
	if !isValidTreeName(tree) {
		return nil, ErrNoTree
	}
	s, err := tiles.Open(filepath.Join(w.dir, tree))
	if err != nil {
		return nil, fmt.Errorf("opening the files of the log's tree %s: %w", tree, addLogDamageFix(err))
	}
	w.stores[tree] = s
	return s, nil
}

func (w *logWriter) run() {
	for {
		next := w.r.fsm.logged.load()
		err := w.writePendingFiles(w.r.life)
		w.recordError(err)
		if err != nil {
			// Nothing is lost by waiting: the entries stay in the state.
			next = ^uint64(0) >> 1
		}
		ctx, cancel := context.WithTimeout(w.r.life, logRetry)
		_ = w.r.fsm.logged.waitFor(ctx, w.r.stopping, next+logWriteThreshold)
		cancel()
		if w.r.life.Err() != nil {
			return
		}
	}
}

func (w *logWriter) recordError(err error) {
	w.mu.Lock()
	before := w.err
	w.err = err
	w.mu.Unlock()
	switch {
	case err != nil && (before == nil || before.Error() != err.Error()):
		w.r.cfg.Logger.Error("the log's files can't be written; entries wait in the state", "error", err)
	case err == nil && before != nil:
		w.r.cfg.Logger.Info("the log's files are written again")
	}
}

func (w *logWriter) writePendingFiles(ctx context.Context) error {
	st, err := w.r.fsm.acquireState()
	if err != nil {
		return nil //nolint:nilerr // the node is stopping
	}
	defer st.release()
	l, err := readLedger(st.db)
	if err != nil {
		return err
	}
	if w.droppedFrom != st {
		w.droppedFrom, w.droppedBelow = st, 0
	}
	for _, h := range l.closed {
		if w.finished[h.Tree] {
			continue
		}
		if err := w.writeTree(ctx, st, h, true); err != nil {
			return err
		}
	}
	growing := l.head().Head
	if err := w.writeTree(ctx, st, growing, false); err != nil {
		return err
	}
	if full := growing.Size &^ (tiles.BundleSize - 1); full != w.checkedSizes[growing.Tree] {
		floor := l.tree.Floor(tiles.BundleSize)
		if err := w.checkRootMatchesState(growing.Tree, full, floor.Root()); err != nil {
			return err
		}
	}
	w.mu.Lock()
	w.completeState = st
	w.mu.Unlock()
	return nil
}

// writeTree brings a tree's files up to its last full bundle; those of a tree that is over, to its end.
func (w *logWriter) writeTree(ctx context.Context, st *stateDB, h audit.Head, closed bool) error {
	if h.Size == 0 {
		return nil
	}
	s, err := w.openTreeStore(h.Tree)
	if err != nil {
		return err
	}
	full := h.Size &^ (tiles.BundleSize - 1)
	if err := w.skipPrunedEntries(ctx, st, s, h); err != nil {
		return err
	}
	fetching, cancel := context.WithCancel(ctx)
	var next func() ([][]byte, error) // the entries that come after those that are being written
	defer func() {
		if cancel(); next != nil {
			_, _ = next()
		}
	}()
	for at := s.Complete(); at < full; at = s.Complete() {
		if ctx.Err() != nil {
			return nil
		}
		if next == nil {
			next = func() ([][]byte, error) { return w.readOrFetchEntries(fetching, st, h, at, tiles.BundleSize) }
		}
		entries, err := next()
		next = nil
		if err != nil {
			return err
		}
		if after := at + int64(len(entries)); len(entries) > tiles.BundleSize && after < full { // they came from peers
			next = startAsync(func() ([][]byte, error) { return w.readOrFetchEntries(fetching, st, h, after, tiles.BundleSize) })
		}
		failpoint.Hit("log-tile")
		if err := s.Append(entries); err != nil {
			return fmt.Errorf("writing %d entries of the log's tree %s, from %d on: %w", len(entries), h.Tree, at, err)
		}
		failpoint.Hit("log-published")
		w.setLag(full - s.Complete())
		if err := w.dropWrittenEntries(st, h.First+s.Complete(), dropThreshold); err != nil {
			return err
		}
	}
	w.setLag(0)
	if closed {
		return w.finishClosedTree(ctx, st, s, h)
	}
	return w.dropWrittenEntries(st, h.First+s.Complete(), 1)
}

// startAsync runs a function in the background. It returns a function that waits for the result.
func startAsync[T any](fn func() (T, error)) func() (T, error) {
	var v T
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		v, err = fn()
	}()
	return func() (T, error) {
		<-done
		return v, err
	}
}

// finishClosedTree writes the right edge of a tree that grows no more.
func (w *logWriter) finishClosedTree(ctx context.Context, st *stateDB, s *tiles.Store, h audit.Head) error {
	full := h.Size &^ (tiles.BundleSize - 1)
	if _, ok := s.Finished(); !ok {
		entries, err := w.readOrFetchEntries(ctx, st, h, full, int(h.Size-full))
		if err != nil {
			return err
		}
		if err := s.Finish(entries); err != nil {
			return fmt.Errorf("writing the end of the log's tree %s: %w", h.Tree, err)
		}
	}
	if err := w.checkRootMatchesState(h.Tree, h.Size, h.Root); err != nil {
		return err
	}
	w.finished[h.Tree] = true
	return w.dropWrittenEntries(st, h.First+h.Size, 1)
}

// rootFromFiles is the root that a tree's files have at a size.
func rootFromFiles(s *tiles.Store, size int64) (tlog.Hash, error) {
	none := func(int64, int) ([][]byte, error) { return nil, nil }
	return tlog.TreeHash(size, tiles.NewReader(s, size, none))
}

// checkRootMatchesState stops the node if the files and the state have different roots: one of the two was changed.
func (w *logWriter) checkRootMatchesState(tree string, size int64, root [audit.HashSize]byte) error {
	s, err := w.openTreeStore(tree)
	if err != nil {
		return err
	}
	if size > 0 {
		got, err := rootFromFiles(s, size)
		if errors.Is(err, tiles.ErrPruned) {
			return nil // its leaves are gone, and with them what there was to compare
		}
		if err != nil {
			return fmt.Errorf("reading the files of the log's tree %s: %w", tree, addLogDamageFix(err))
		}
		if got != tlog.Hash(root) {
			err := fmt.Errorf("the files of the log's tree %s have a different root at size %d from the state: "+
				"one of the two was changed",
				tree, size)
			if damage := s.CheckEdge(); damage != nil {
				err = fmt.Errorf("%w: %w", err, addLogDamageFix(damage))
			}
			w.r.stopWithFatalError(err)
			return err
		}
	}
	w.checkedSizes[tree] = size
	return nil
}

// readOrFetchEntries gets entries that are to be written: from the state, or from peers. Of full bundles, peers give as many as can
// be written at once.
func (w *logWriter) readOrFetchEntries(ctx context.Context, st *stateDB, h audit.Head, at int64, n int) ([][]byte, error) {
	if n == 0 {
		return nil, nil
	}
	entries, err := readEntriesFromState(st, h.First+at, n)
	if err != nil {
		return nil, err
	}
	if len(entries) == n {
		return entries, nil
	}
	if n == tiles.BundleSize {
		n = int(min(h.Size-at, tiles.MaxAppend)) &^ (tiles.BundleSize - 1)
	}
	return w.fetchFromPeers(ctx, h, at, n)
}

// dropWrittenEntries removes entries below an index from the state, once there are enough of them to be worth it.
func (w *logWriter) dropWrittenEntries(st *stateDB, below, enough int64) error {
	if below-w.droppedBelow < enough {
		return nil
	}
	if err := deleteEntriesBelow(st, below); err != nil {
		return err
	}
	failpoint.Hit("log-dropped")
	w.droppedBelow = below
	return nil
}

// setLag records how many entries of full bundles have no files yet.
func (w *logWriter) setLag(lag int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lag = lag
}

// countMissingEntries returns how many entries this node has still to fetch, as far as it knows. A state that was just
// installed counts as incomplete until the writer has been through it.
func (w *logWriter) countMissingEntries() int64 {
	st, err := w.r.fsm.acquireState()
	if err != nil {
		return 0
	}
	defer st.release()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.completeState == st {
		return 0
	}
	return max(w.lag, 1)
}

// checkHealth returns an error if the files can't be written, or are too far behind.
func (w *logWriter) checkHealth() error {
	missing := w.countMissingEntries()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.err != nil && !errors.Is(w.err, errFetch):
		return w.err
	case w.lag > maxLogLag && missing == 0:
		return fmt.Errorf("the log's files are %d entries behind the replicated state; check this node's disk", w.lag)
	}
	return nil
}
