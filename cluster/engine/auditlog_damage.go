package engine

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/durable"
)

// LogDamage names a damaged file of the audit log and its fix, or returns nil. It knows only the files that were read.
func (r *Raft) LogDamage() error {
	r.writer.mu.Lock()
	stores := maps.Clone(r.writer.stores)
	r.writer.mu.Unlock()

	for _, tree := range slices.Sorted(maps.Keys(stores)) {
		if err := stores[tree].Damage(); err != nil {
			return addLogDamageFix(err)
		}
	}
	return nil
}

// addLogDamageFix adds the fix to an error about a damaged file of the audit log. Other errors stay as they are.
func addLogDamageFix(err error) error {
	if !errors.Is(err, tiles.ErrDamaged) || durable.IsSystemError(err) {
		return err
	}
	return fmt.Errorf("%w. If another node has intact files, let this node fetch them again. Otherwise delete nothing. "+
		`See "A file is damaged" in troubleshooting.md`, err)
}
