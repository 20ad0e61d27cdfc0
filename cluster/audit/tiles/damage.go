package tiles

import (
	"bytes"
	"errors"
	"io/fs"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/durable"
)

// Damage returns the last ErrDamaged that the store has met, or nil once that file is repaired or pruned.
func (s *Store) Damage() error {
	recheck := s.recheck.Load()
	if recheck == nil {
		return nil
	}
	if err := (*recheck)(); errors.Is(err, ErrDamaged) {
		return err
	}

	s.recheck.CompareAndSwap(recheck, nil)
	return nil
}

// noteDamage takes a function that returns ErrDamaged while the damage lasts.
func (s *Store) noteDamage(recheck func() error) { s.recheck.Store(&recheck) }

// noteBrokenBundle reports the first bundle that Open couldn't take, until it is written again. A crash can leave a file
// missing, but not changed, because files get their names after they are synced.
func (s *Store) noteBrokenBundle(position int64, err error) {
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	s.noteDamage(func() error {
		if s.Complete() > position {
			return nil
		}
		return err
	})
}

// CheckEdge compares the tiles from which Open has computed the root with the files below them. Use it to find the
// damaged file of a tree whose root is wrong.
func (s *Store) CheckEdge() error {
	st := s.state.Load()
	for level := range levels - 1 {
		count := hashCount(st.complete, level+1)
		for n := count / BundleSize * BundleSize; n < count; n++ {
			if err := s.checkTile(level, n, BundleSize); err != nil {
				return err
			}
		}
	}

	if width := st.partialBundleLen(); width > 0 {
		return s.checkTile(0, st.complete/BundleSize, width)
	}
	return nil
}

// checkTile passes a tile that can't be compared, as after pruning.
func (s *Store) checkTile(level int, n int64, width int) error {
	stored, errStored := s.readTile(level, n, width)
	computed, errComputed := s.computeTile(level, n, width)

	switch err := errors.Join(errStored, errComputed); {
	case errors.Is(err, fs.ErrNotExist), durable.IsSystemError(err):
		return nil
	case err == nil && !bytes.Equal(stored, computed):
		return s.tileChangedError(level, n, width)
	default:
		return err
	}
}

func (s *Store) computeTile(level int, n int64, width int) (hashes []byte, _ error) {
	if level == 0 {
		entries, err := s.readBundle(n, width)
		return hashEntries(entries), err
	}

	for i := range int64(width) {
		below, err := s.readTile(level-1, n*BundleSize+i, BundleSize)
		if err != nil {
			return nil, err
		}
		root := audit.PerfectRoot(below)
		hashes = append(hashes, root[:]...)
	}
	return hashes, nil
}
