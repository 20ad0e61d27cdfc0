package engine

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/tests/inputs"
)

// recordingFolders have archives of the racks that earlier releases have left. An archive can contain further ones.
var recordingFolders = []string{
	"../../tests/e2e/testdata",
	"../../firmware-sim/cmd/firmware-sim/testdata",
	"../../appliance/internal/admin/provision/testdata",
}

// archivesBeforeFirstRelease are older than release 1.5.0. Their states open, but their commands needn't replay.
var archivesBeforeFirstRelease = []string{
	"data-9954f95.tar.gz", "release-level-1.tar.gz", "release-2026-12-17.tar.gz", "release-2026-12-25.tar.gz",
}

// archivesWithCutLog lack the start of their Raft log, because of an erasure or a restore. All others must have it.
var archivesWithCutLog = []string{
	"release-1.9.0.tar.gz", "release-1.9.0.tar.gz/restored.tar.gz",
	"release-1.10.0.tar.gz", "release-1.10.0.tar.gz/restored.tar.gz",
	"release-1.11.0.tar.gz", "release-1.11.0.tar.gz/restored.tar.gz",
	"release-1.12.0.tar.gz/restored.tar.gz",
}

// TestRecordedLogsReplay gives each recorded Raft log, from its first entry, to today's state machine. It must write
// the same audit log and the same records, in the same order. Otherwise, a node that decides old commands again, after
// a crash or an absence, would differ from the others.
func TestRecordedLogsReplay(t *testing.T) {
	for _, folder := range recordingFolders {
		inputs.AddFiles(folder)
		archives := findPaths(t, folder, "*.tar.gz")
		if len(archives) == 0 {
			t.Errorf("%s has no archives", folder)
		}

		for _, archive := range archives {
			name := filepath.Base(archive)
			if slices.Contains(archivesBeforeFirstRelease, name) {
				continue
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				replayArchive(t, archive, name)
			})
		}
	}
}

// replayArchive replays the log of each node in an archive, and in the archives that it contains.
func replayArchive(t *testing.T, archive, name string) {
	dir := t.TempDir()
	if out, err := exec.Command("tar", "-xzf", archive, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("unpacking %s: %v\n%s", name, err, out)
	}

	var signedSize int64
	if strings.HasPrefix(name, "killed-") {
		signedSize = readSignedSize(t, dir)
	}

	nodes := findPaths(t, dir, "*/data/cluster")
	if len(nodes) == 0 {
		t.Errorf("%s has no node", name)
	}
	for _, dataDir := range nodes {
		node := filepath.Base(filepath.Join(dataDir, "../.."))
		err := replayNode(t, dataDir, signedSize)
		if slices.Contains(archivesWithCutLog, name) {
			if !errors.Is(err, errLogIsCut) {
				t.Errorf("%s is in archivesWithCutLog, but the replay of node %s returns %v", name, node, err)
			}
		} else if err != nil {
			t.Errorf("%s, node %s: %v", name, node, err)
		}
	}

	for _, inner := range findPaths(t, dir, "*.tar.gz") {
		replayArchive(t, inner, name+"/"+filepath.Base(inner))
	}
}

// readSignedSize returns the number of audit entries that the nodes in a folder had signed when they were killed.
func readSignedSize(t *testing.T, dir string) int64 {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(dir, "left.json"))
	if err != nil {
		t.Fatal(err)
	}

	var kept struct{ Log int64 }
	if err := json.Unmarshal(raw, &kept); err != nil {
		t.Fatal(err)
	}
	if kept.Log == 0 {
		t.Fatal("left.json lacks the size of the audit log")
	}
	return kept.Log
}

func findPaths(t *testing.T, dir, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

var errLogIsCut = errors.New("the Raft log lacks its first entry")

// replayNode applies a node's Raft log to an empty state, and compares the result with the node's own state.
// signedSize is 0, unless the node was killed.
func replayNode(t *testing.T, dataDir string, signedSize int64) error {
	recorded := openReplayState(t, dataDir)
	log, err := openRaftLog(recorded.cfg)
	if err != nil {
		return err
	}
	defer log.Close()

	first, err := log.FirstIndex()
	if err != nil {
		return err
	}
	if first != 1 {
		return errLogIsCut
	}

	replayed := openReplayState(t, t.TempDir())
	if err := replayEntries(log, replayed, recorded); err != nil {
		return err
	}
	if err := compareLedgers(replayed, recorded); err != nil {
		return err
	}

	if signedSize > 0 {
		return replayUnappliedEntries(log, replayed, signedSize)
	}
	return nil
}

// replayUnappliedEntries applies the rest of the log of a node that was killed. The members have signed their
// audit tree and their hash of effects in it. The machine publishes such a checkpoint only if it has the same ones.
func replayUnappliedEntries(log logStore, state *fsm, signedSize int64) error {
	if state.ledger.nextIndex() >= signedSize {
		return errors.New("the state on disk lacks no committed entry, so the archive shows nothing about a crash")
	}

	last, err := log.LastIndex()
	if err != nil {
		return err
	}
	for index := state.applied.index + 1; index <= last; index++ {
		if err := replayEntry(log, state, index); err != nil {
			return fmt.Errorf("Raft entry %d: %w", index, err)
		}
	}

	checkpoint, err := machine.State{Reader: &stateReader{src: state.st.db}}.Checkpoint(state.ledger.name)
	if err != nil {
		return err
	}
	if checkpoint.Size < signedSize {
		return fmt.Errorf("the replay matches the members' signatures up to audit entry %d, want %d", checkpoint.Size, signedSize)
	}
	return nil
}

// openReplayState opens the state in a data directory until the test ends. It creates one if there is none.
func openReplayState(t *testing.T, dataDir string) *fsm {
	t.Helper()
	cfg := Config{DataDir: dataDir, Machine: &machine.Machine{}}.withDefaults()
	root := filepath.Join(dataDir, stateDir)
	if err := os.MkdirAll(root, 0o700); err != nil {
		t.Fatal(err)
	}

	state, err := openFSM(&cfg, root, func(error) {}) // Apply also returns the error
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := state.close(false); err != nil {
			t.Error(err)
		}
	})
	return state
}

// replayEntries applies the entries that the recorded state has applied. It stops at the first audit entry that differs.
func replayEntries(log logStore, replayed, recorded *fsm) error {
	want, err := readAuditLog(recorded)
	if err != nil {
		return fmt.Errorf("reading the recorded audit log: %w", err)
	}

	for index := uint64(1); index <= recorded.applied.index; index++ {
		from := replayed.ledger.nextIndex()
		if err := replayEntry(log, replayed, index); err != nil {
			return fmt.Errorf("Raft entry %d: %w", index, err)
		}

		written, err := readEntriesFromState(replayed.st, from, int(replayed.ledger.nextIndex()-from))
		if err != nil {
			return err
		}
		for i, got := range written {
			at := from + int64(i)
			if at >= recorded.ledger.nextIndex() {
				return fmt.Errorf("Raft entry %d writes audit entry %d, which wasn't recorded:\n%s", index, at, got)
			}
			then, isKept := want[at]
			if isKept && !bytes.Equal(got, then) {
				return fmt.Errorf("Raft entry %d writes another audit entry %d:\nthen %s\nnow  %s", index, at, then, got)
			}
		}
	}
	return nil
}

// replayEntry checks and applies one entry, as a node does that gets it from the leader.
func replayEntry(log logStore, state *fsm, index uint64) error {
	var entry raft.Log
	if err := log.GetLog(index, &entry); err != nil {
		return err
	}
	if entry.Type != raft.LogCommand && entry.Type != raft.LogConfiguration {
		return nil
	}

	hasCommands := entry.Type == raft.LogCommand && !isPadding(entry.Data) && !isMark(&entry)
	if hasCommands {
		commands, err := parseBatch(bytes.Clone(entry.Data))
		if err != nil {
			return err
		}
		for _, command := range commands {
			const anyLaterTime = math.MaxInt64 / 2
			if err := state.cfg.Machine.Check(command, "", anyLaterTime); err != nil {
				return fmt.Errorf("a node that catches up would refuse it: %w", err)
			}
		}
	}

	err, _ := state.Apply(&entry).(error)
	return err
}

// readAuditLog returns the entries of a node's audit log by their indexes, apart from those that were pruned.
func readAuditLog(state *fsm) (map[int64][]byte, error) {
	entries := map[int64][]byte{}
	for _, head := range listHeads(state) {
		store, err := tiles.Open(filepath.Join(state.cfg.DataDir, logFilesDir, head.Tree))
		if err != nil {
			return nil, err
		}
		tree := tiles.NewReader(store, head.Size, func(from int64, count int) ([][]byte, error) {
			return readEntriesFromState(state.st, head.First+from, count)
		})

		kept, err := tree.Entries(store.Pruned(), int(head.Size))
		if err != nil {
			return nil, err
		}
		for i, entry := range kept {
			entries[head.First+store.Pruned()+int64(i)] = entry
		}
	}
	return entries, nil
}

func listHeads(state *fsm) []audit.Head {
	return append(slices.Clone(state.ledger.closed), state.ledger.head().Head)
}

// compareLedgers returns an error if two states differ in their audit trees or in their hashes of effects.
func compareLedgers(replayed, recorded *fsm) error {
	got, want := listHeads(replayed), listHeads(recorded)
	if !slices.Equal(got, want) {
		return fmt.Errorf("after Raft entry %d, the audit trees are %+v, want %+v", recorded.applied.index, got, want)
	}
	if replayed.ledger.effects != recorded.ledger.effects {
		return fmt.Errorf("after Raft entry %d, the hash of effects is %x, want %x: a write or the order of writes differs",
			recorded.applied.index, replayed.ledger.effects, recorded.ledger.effects)
	}
	return nil
}
