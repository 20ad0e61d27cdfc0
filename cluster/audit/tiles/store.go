package tiles

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/mod/sumdb/tlog"
)

// Store is the directory of one tree. It has one writer, that calls Append and Finish; everything else is safe beside it.
// Nothing else may write to the directory.
type Store struct {
	dir  string
	disk disk

	state atomic.Pointer[state]

	checked [levels]atomic.Pointer[fullTile] // the last of each level that was read and found right; none of level 0
	recheck atomic.Pointer[func() error]     // see Damage

	write          sync.Mutex      // guards the steps from one state to the next, and what follows
	markedComplete int64           // what the mark says is complete; -1 if there is none
	durableDirs    map[string]bool // directories that are known to be there, synced in their parents

	removing sync.Mutex // held by the one Prune that removes files
}

// Complete is the number of entries that are durable in full bundles with their tiles: those at positions below it.
func (s *Store) Complete() int64 { return s.state.Load().complete }

// Pruned is the minimum: entries at positions below it were given up.
func (s *Store) Pruned() int64 { return s.state.Load().pruned }

// Finished gives the size of a tree that Finish was called on.
func (s *Store) Finished() (size int64, ok bool) {
	st := s.state.Load()
	return st.size(), st.finished
}

// Append writes the next full bundles, the entries at [Store.Complete] and after it: a multiple of [BundleSize], at
// most [MaxAppend], each of at most [audit.MaxEntry] bytes; and the tiles that are full by them. If it answers nil they
// are durable and count. If not, none of them counts, and the same entries are to be given again when the disk is
// better. A finished tree answers ErrFinished.
func (s *Store) Append(entries [][]byte) error {
	if len(entries) == 0 || len(entries)%BundleSize != 0 || len(entries) > MaxAppend {
		return fmt.Errorf("internal error: appending to a tree: %d entries are not 1 to %d full bundles", len(entries),
			MaxAppend/BundleSize)
	}
	s.write.Lock()
	defer s.write.Unlock()
	st := s.state.Load()
	if st.finished {
		return fmt.Errorf("appending to a tree: %w", ErrFinished)
	}
	next := st
	var outputs []pendingFile
	for bundle := range slices.Chunk(entries, BundleSize) {
		var files []pendingFile
		var err error
		if next, files, err = planBundleAppend(next, bundle); err != nil {
			return fmt.Errorf("appending to a tree: %w", err)
		}
		outputs = append(outputs, files...)
	}
	return s.publish(next, markEvery, outputs, fmt.Sprintf("writing bundle %d", st.complete/BundleSize))
}

// publish writes the files that a new state needs, and a mark if it has that many entries more than the last mark. The
// mark comes before the state counts: an error after it counts would have the caller append a bundle twice. s.write is held.
func (s *Store) publish(next *state, every int64, outputs []pendingFile, doing string) (err error) {
	if s.markedComplete < 0 { // the files of a tree without a mark would be those of a tree that lost it
		err = s.writeMark(s.state.Load())
	}
	if err == nil && len(outputs) > 0 {
		err = s.writeDurably(outputs...)
	}
	if err == nil && next.complete-s.markedComplete >= every {
		err = s.writeMark(next)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", doing, err)
	}
	s.state.Store(next)
	return nil
}

// planBundleAppend returns the state after one more full bundle, and the files to write for it.
func planBundleAppend(st *state, entries [][]byte) (*state, []pendingFile, error) {
	bundle, err := appendBundle(nil, entries)
	if err != nil {
		return nil, nil, err
	}
	outputs := []pendingFile{{tilePath(entriesLevel, st.complete/BundleSize, BundleSize), bundle}}
	next, full := st.withLeafTile(hashEntries(entries))
	for _, t := range full {
		outputs = append(outputs, pendingFile{tilePath(t.level, t.n, BundleSize), t.content})
	}
	return next, outputs, nil
}

// Finish writes the right edge of a tree that grows no more: rest are the entries after [Store.Complete], fewer than
// [BundleSize], or none. After it the directory has every file of a log of that size. Calling it again with the same
// entries does nothing, with others answers ErrFinished.
func (s *Store) Finish(rest [][]byte) error {
	if len(rest) >= BundleSize {
		return fmt.Errorf("internal error: a tree's last bundle must be partial, but it has %d entries", len(rest))
	}
	s.write.Lock()
	defer s.write.Unlock()
	st := s.state.Load()
	next := *st
	next.finished = true
	next.edge[0] = hashEntries(rest)
	if st.finished {
		if !bytes.Equal(st.edge[0], next.edge[0]) {
			return fmt.Errorf("finishing a tree: %w", ErrFinished)
		}
		return nil
	}
	bundle, err := appendBundle(nil, rest)
	if err != nil {
		return fmt.Errorf("finishing a tree: %w", err)
	}
	var outputs []pendingFile
	if len(rest) > 0 {
		outputs = append(outputs, pendingFile{tilePath(entriesLevel, st.complete/BundleSize, len(rest)), bundle})
	}
	for level, edge := range next.edge {
		if width := len(edge) / hashSize; width > 0 {
			n := hashCount(st.complete, level) / BundleSize
			outputs = append(outputs, pendingFile{tilePath(level, n, width), edge})
		}
	}
	return s.publish(&next, 0, outputs, "finishing a tree")
}

// Skip goes on past bundles that were pruned elsewhere before they were here, by the roots of their level-0 tiles, which
// are the tree's hashes of level 1 from Complete/256 on. The caller must have verified them. If it answers
// nil, all bundles up to there are complete and pruned, and that is durable; what was here of them is for [Store.Prune] to
// remove. If not, nothing has changed, and the same may be tried again. It is the writer's, as Append is.
func (s *Store) Skip(roots []tlog.Hash) error {
	if len(roots) == 0 {
		return errors.New("internal error: the list of bundles to skip is empty")
	}
	s.write.Lock()
	defer s.write.Unlock()
	old := s.state.Load()
	if old.finished {
		return fmt.Errorf("skipping bundles: %w", ErrFinished)
	}
	var outputs []pendingFile
	next := old
	for _, root := range roots {
		var full []fullTile
		next, full = next.withLeafTileRoot(root)
		for _, t := range full {
			outputs = append(outputs, pendingFile{tilePath(t.level, t.n, BundleSize), t.content})
		}
	}
	next.pruned = next.complete
	if w, ok := keptEdgeWidth(next.pruned, next.complete); ok {
		outputs = append(outputs, pendingFile{tilePath(1, hashCount(next.pruned, 2), w), next.edge[1]})
	}
	return s.publish(next, 0, outputs, fmt.Sprintf("skipping bundles from %d on", old.complete/BundleSize))
}
