package rig

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
)

// original is the archive of a new rack with one node. The first call of OpenCopy makes it.
var original struct {
	sync.Mutex
	archive []byte
}

// OpenCopy powers up a rack of the test's own, with one node on SoftHSM. It is cheaper than Open, because it copies a
// stopped rack. All copies in a package have the same keys, so use Open for clusters that must differ.
func OpenCopy(t testing.TB) *Rack {
	t.Helper()
	archive := filepath.Join(t.TempDir(), "rack.tar.gz")
	writeOriginal(t, archive)
	return Open(t, firmwaresim.Config{Dir: Unpack(t, archive)})
}

func writeOriginal(t testing.TB, path string) {
	t.Helper()
	original.Lock()
	defer original.Unlock()
	if original.archive != nil {
		Check(t, os.WriteFile(path, original.archive, 0o600))
		return
	}

	Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1}).Pack(t, path)
	archive, err := os.ReadFile(path)
	Check(t, err)
	original.archive = archive
}
