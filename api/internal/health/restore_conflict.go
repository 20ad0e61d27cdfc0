package health

import (
	"strings"

	"strongroom.internal/api/wire"
)

// findRestoreConflicts reports that a restored cluster runs beside the cluster that it was meant to replace.
func findRestoreConflicts(f *facts) []wire.Trouble {
	if len(f.restoreConflicts) == 0 {
		return nil
	}

	return []wire.Trouble{{
		Node: f.node, Severity: wire.SeverityCritical,
		Text: "node " + f.node + ": " + strings.Join(f.restoreConflicts, "; "),
		Fix: "A code may work once in each cluster. Decide which one to keep, and switch the other off. " +
			"If that is done, a stopped node still passes the restore on: run `strongroom node resume` for it. " +
			`See "Old nodes stop by themselves" in disaster-recovery.md.`,
	}}
}
