package tiles

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"strongroom.internal/cluster/audit"
)

// Open opens the directory of a tree and finds out how far it is complete. It makes the directory if there is none. A file
// that has to be there and isn't is ErrDamaged.
//
// It reads the mark, at most 255 tiles of each level, for the right edge, and the bundles that were completed after the
// mark, which are fewer than 128. A directory that has lost its mark is read whole; if its tree was pruned, that fails.
func Open(dir string) (*Store, error) { return open(dir, osDisk{}) }

func open(dir string, d disk) (*Store, error) {
	s := &Store{dir: filepath.Clean(dir), disk: d, markedComplete: -1, durableDirs: map[string]bool{}}
	if err := s.load(); err != nil {
		return nil, fmt.Errorf("opening the tree in %s: %w", dir, err)
	}
	return s, nil
}

func (s *Store) load() error {
	if err := ensureRootDir(s.disk, s.dir); err != nil {
		return err
	}
	if err := s.clearTmpDir(); err != nil {
		return err
	}
	m, found, err := s.readMark()
	if err != nil {
		return err
	}
	if found {
		s.markedComplete = m.complete
	}
	st, err := s.rebuildState(m, found)
	if err != nil {
		return err
	}
	if !st.finished {
		if st, err = s.recoverBundlesAfterMark(st); err != nil {
			return err
		}
	}
	if !found && st.complete == 0 {
		// The first mark is there before the first tile is.
		if _, err := os.Stat(s.path("tile")); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: there are tiles, but neither %s nor %s", ErrDamaged, s.path(markFile),
				s.path(tilePath(entriesLevel, 0, BundleSize)))
		}
	}
	s.state.Store(st)
	return nil
}

func (s *Store) clearTmpDir() error {
	left, err := os.ReadDir(s.path(tmpDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range left {
		if err := s.disk.remove(s.path(tmpDir + "/" + e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// rebuildState makes the state that the mark describes, from the tiles along the right edge.
func (s *Store) rebuildState(m mark, found bool) (*state, error) {
	st := &state{complete: m.complete, pruned: m.pruned, removed: m.removed, finished: found && m.size >= 0}
	if m.complete > m.pruned {
		// The edge is of tiles. One look at the entries finds out that they are somewhere else.
		if _, err := s.readBundle(m.complete/BundleSize-1, BundleSize); err != nil {
			return nil, err
		}
	}
	for level := 1; level < levels; level++ {
		count := hashCount(m.complete, level)
		from := count / BundleSize * BundleSize
		if w, ok := keptEdgeWidth(m.pruned, m.complete); ok && level == 1 {
			kept, err := s.readTile(1, from/BundleSize, w)
			if err != nil {
				return nil, err
			}
			st.edge[1] = kept
			from += int64(w)
		}
		for n := from; n < count; n++ {
			tile, err := s.readTile(level-1, n, BundleSize)
			if err != nil {
				return nil, err
			}
			root := audit.PerfectRoot(tile)
			st.edge[level] = append(st.edge[level], root[:]...)
		}
	}
	if rest := int(m.size - m.complete); st.finished && rest > 0 {
		var err error
		if st.edge[0], err = s.readTile(0, m.complete/BundleSize, rest); err != nil {
			return nil, err
		}
	}
	return st, nil
}

// recoverBundlesAfterMark goes forward over the bundles that are wholly in place, and makes sure that they stay there.
func (s *Store) recoverBundlesAfterMark(st *state) (*state, error) {
	var dirs []string
	for {
		entries, err := s.readBundle(st.complete/BundleSize, BundleSize)
		if ok, failure := isIntact(err); failure != nil {
			return nil, failure
		} else if !ok {
			s.noteBrokenBundle(st.complete, err)
			break
		}
		next, outputs, err := planBundleAppend(st, entries)
		if err != nil {
			return nil, err
		}
		whole := true
		for _, o := range outputs[1:] {
			b, err := readFile(s.path(o.path), tileSize)
			ok, err := isIntact(err)
			if err != nil {
				return nil, err
			}
			if ok && !bytes.Equal(b, o.content) {
				s.noteBrokenBundle(st.complete,
					fmt.Errorf("%w: %s doesn't match %s", ErrDamaged, s.path(o.path), s.path(outputs[0].path)))
			}
			whole = whole && ok && bytes.Equal(b, o.content)
		}
		if !whole {
			break
		}
		for _, o := range outputs {
			if d := path.Dir(o.path); !slices.Contains(dirs, d) {
				dirs = append(dirs, d)
			}
		}
		st = next
	}
	// The process that put them there may have ended before it synced the directories. Those themselves were durable before
	// anything was put in them.
	for _, d := range dirs {
		if err := s.disk.syncDir(s.path(d)); err != nil {
			return nil, err
		}
	}
	return st, nil
}

// isIntact is false after the error of a missing or incomplete file. It returns the errors that leave this open.
func isIntact(err error) (bool, error) {
	var pathErr *fs.PathError
	switch {
	case err == nil:
		return true, nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, errSize), !errors.As(err, &pathErr):
		return false, nil
	}
	return false, err
}

// The mark is a file of text beside the tiles, replaced whole:
//
//	strongroom tiles 1
//	complete 65536
//	pruned 512
//	removed 512
//	size -1
//	sha256 ae82…
//
// Numbers are of entries. complete, pruned and removed are multiples of 256: what is in full bundles, the minimum that is
// served, and how far what is below the minimum has been removed. size is -1 while the tree grows, and the tree's size
// once it is finished. The last line is the hash of those before it, in hex. All that it says was durable before it was
// written; there may be more bundles than it says. It is there before the first file of the tree is.
const (
	markFile   = "mark"
	markFormat = "strongroom tiles 1\ncomplete %d\npruned %d\nremoved %d\nsize %d\n"
	maxMark    = 512
	// markEvery is how many entries are completed between marks: Open has to look at them, and at what was being
	// appended. A mark costs two fsyncs.
	markEvery = 64 * BundleSize
)

type mark struct {
	complete, pruned, removed, size int64
}

func (st *state) mark() mark {
	m := mark{st.complete, st.pruned, st.removed, -1}
	if st.finished {
		m.size = st.size()
	}
	return m
}

func (m mark) encode() []byte {
	b := fmt.Appendf(nil, markFormat, m.complete, m.pruned, m.removed, m.size)
	return fmt.Appendf(b, "sha256 %x\n", sha256.Sum256(b))
}

// parseMark reads what encode made, and nothing else.
func parseMark(b []byte) (m mark, err error) {
	if len(b) > maxMark {
		return mark{}, errors.New("the marker file is too long")
	}
	_, err = fmt.Sscanf(string(b), markFormat, &m.complete, &m.pruned, &m.removed, &m.size)
	if err != nil || string(b) != string(m.encode()) {
		return mark{}, errors.New("the marker file is malformed")
	}
	whole := m.complete%BundleSize == 0 && m.pruned%BundleSize == 0 && m.removed%BundleSize == 0
	ordered := 0 <= m.removed && m.removed <= m.pruned && m.pruned <= m.complete && m.complete < maxTree
	if !whole || !ordered || m.size != -1 && (m.size < m.complete || m.size >= m.complete+BundleSize) {
		return mark{}, errors.New("the marker file has impossible values")
	}
	return m, nil
}

// readMark answers false if there is none.
func (s *Store) readMark() (mark, bool, error) {
	b, err := readFile(s.path(markFile), maxMark)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return mark{}, false, nil
	case err != nil:
		return mark{}, false, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	m, err := parseMark(b)
	if err != nil {
		return mark{}, false, fmt.Errorf("%w: %s: %w", ErrDamaged, s.path(markFile), err)
	}
	return m, true, nil
}

// writeMark replaces the mark. s.write is held.
func (s *Store) writeMark(st *state) error {
	if err := s.writeDurably(pendingFile{markFile, st.mark().encode()}); err != nil {
		return err
	}
	s.markedComplete = st.complete
	return nil
}
