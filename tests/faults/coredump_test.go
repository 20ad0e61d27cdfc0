//go:build e2e

package faults

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// coreDump writes the memory of a process of a node to a new file, whose name it returns: every page of every mapping
// that the process has touched, in the order of addresses. The node stands still meanwhile and goes on afterwards. It
// needs the right to trace, which root has.
//
// gcore shows the same, but for what it leaves out because the process asked for that, and it writes gigabytes of pages
// that nothing was ever in.
func coreDump(t testing.TB, c *firmwaresim.Chassis, pid int) string {
	t.Helper()
	to, err := os.Create(filepath.Join(t.TempDir(), "core"))
	rig.Check(t, err)
	rig.Check(t, c.Pause())
	err = rig.DumpMemory(rig.Deadline(t, rig.Patience), pid, to)
	rig.Check(t, errors.Join(err, c.Resume(), to.Close()))
	return to.Name()
}
