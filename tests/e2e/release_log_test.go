//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"strongroom.internal/tests/rig"
)

// recordedLogs pins the SHA-256 of each archive that has only a node's state and its complete Raft log.
// TestRecordedLogsReplay in package engine replays them.
var recordedLogs = map[string]string{
	"log-1.9.0.tar.gz":  "12e3a16e25235d6099b81aaf2f27b66cdeebf300553fc6fe2eca81d3bfb877c5",
	"log-1.10.0.tar.gz": "514d7c55f08c7f3159e4b0b45e658cc988dc9e4d3544153c11e46ce474874257",
	"log-1.11.0.tar.gz": "edbe37e52a6644acd3d6219be3b4f466986d12463ff28222f08989582acd48f5",
	"log-1.12.0.tar.gz": "50e8076cc80110991a1f27e03d637978f33b5f606fb0b46a987f0eb0d4ed53ac",
}

const clusterFolder = "n1/data/cluster"

// recordLog runs the checks on the fixture that -record has just written, and writes the resulting Raft log to an
// archive. So that log has the commands that make each kind of state, and those that use it.
func recordLog(t *testing.T) {
	dir := rig.Unpack(t, "testdata/release-"+*record+".tar.gz")
	allowCut := keepRaftLog(t, dir)
	o := openRelease(t, dir)
	o.checkData()
	if t.Failed() {
		return
	}

	rig.Check(t, o.rack.Close())
	allowCut()

	packed := t.TempDir()
	folder := filepath.Join(packed, clusterFolder)
	rig.Check(t, os.CopyFS(folder, os.DirFS(filepath.Join(dir, clusterFolder))))
	rig.Check(t, os.RemoveAll(filepath.Join(folder, "key-usage-log-index")))
	rig.PackFolder(t, packed, "testdata/log-"+*record+".tar.gz")
}

// keepRaftLog keeps the node in a rack's folder from cutting its Raft log after an erasure. A node postpones the cut
// while it can't read the name of a segment, and Raft itself ignores folders.
func keepRaftLog(t *testing.T, dir string) (allowCut func()) {
	t.Helper()
	obstacle := filepath.Join(dir, clusterFolder, "log/keep.wal")
	rig.Check(t, os.Mkdir(obstacle, 0o700))
	return func() { rig.Check(t, os.Remove(obstacle)) }
}
