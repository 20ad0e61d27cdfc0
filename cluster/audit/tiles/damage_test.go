package tiles

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

// Open doesn't verify the files below the mark, so their damage shows later.
func TestStoreNamesADamagedOldFileUntilItIsRepaired(t *testing.T) {
	for _, level := range []int{entriesLevel, 0} {
		var entries [][]byte
		for i := range 2 * BundleSize {
			entries = append(entries, fmt.Append(nil, "entry ", i))
		}
		s, err := Open(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.Append(entries), s.Finish(entries[:3]), s.CheckEdge(), s.Damage()); err != nil {
			t.Fatal(err)
		}

		path := s.path(tilePath(level, 0, BundleSize))
		intact, err := os.ReadFile(path)
		if err := errors.Join(err, os.WriteFile(path, make([]byte, len(intact)), 0o600)); err != nil {
			t.Fatal(err)
		}
		_, errRead := NewReader(s, s.Complete(), nil).Entries(0, 1)
		for _, err := range []error{errRead, s.Damage(), s.CheckEdge()} {
			if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), path) {
				t.Errorf("got %v, want that %s is damaged", err, path)
			}
		}

		if err := errors.Join(os.WriteFile(path, intact, 0o600), s.Damage()); err != nil {
			t.Errorf("after the repair: %v", err)
		}
	}
}
