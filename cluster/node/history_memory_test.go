package node

import (
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/cluster/machine"
)

// forkFile is a forkMemory whose disk can fail.
type forkFile struct {
	Memory
	record *ForkRecord
	err    error
}

func (f *forkFile) Fork() (*ForkRecord, error) { return f.record, f.err }

func (f *forkFile) KeepFork(record *ForkRecord) error {
	if f.err == nil {
		f.record = record
	}
	return f.err
}

func startWithForkFile(file *forkFile, state written) *Node {
	n := &Node{Config: Config{Engine: &lagging{behind: state}, Memory: file, Log: hclog.NewNullLogger()}}
	n.loadFork()
	n.cluster.Store(&machine.Cluster{})
	return n
}

func TestForkOutlivesARestartUntilItsSignersAreRemoved(t *testing.T) {
	file, state := &forkFile{err: errors.New("the disk is full")}, written{}
	first := startWithForkFile(&forkFile{}, state)
	first.Memory = file
	first.fork.Store(&forkProof{Checkpoint: machine.Checkpoint{Tree: "2026", Size: 7}, signers: []string{"n2", "n3"}})
	if err := first.detectLogFork(t.Context()); err == nil || first.checkNoFork() == nil {
		t.Fatalf("while the proof can't be saved: %v, %v", err, first.checkNoFork())
	}
	file.err = nil
	if err := first.detectLogFork(t.Context()); err != nil {
		t.Fatal(err)
	}

	restarted := startWithForkFile(file, state)
	if got, want := restarted.checkNoFork(), first.checkNoFork(); got == nil || got.Error() != want.Error() {
		t.Fatalf("after the restart: %v, want %v", got, want)
	}
	for _, step := range []struct {
		name     string
		member   machine.Member
		isForked bool
	}{
		{"a state from before the signers joined", machine.Member{ID: "n1", Joined: true}, true},
		{"one signer is removed", machine.Member{ID: "n2", Retired: true}, true},
		{"the other is about to join", machine.Member{ID: "n3"}, true},
		{"both are removed", machine.Member{ID: "n3", Retired: true}, false},
	} {
		state["n/"+step.member.ID] = step.member
		err := restarted.detectLogFork(t.Context())
		if isForked := restarted.checkNoFork() != nil; err != nil || isForked != step.isForked || isForked != (file.record != nil) {
			t.Errorf("%s: %v, forked: %v, saved: %v", step.name, err, isForked, file.record)
		}
	}
}

func TestDamagedProofCountsAsAFork(t *testing.T) {
	for name, file := range map[string]*forkFile{
		"unreadable":      {err: errors.New("not JSON")},
		"empty":           {record: &ForkRecord{}},
		"without signers": {record: &ForkRecord{Checkpoint: machine.Encode(machine.Checkpoint{}), LocalRoot: make([]byte, 32)}},
	} {
		n := startWithForkFile(file, written{})
		_ = n.detectLogFork(t.Context())
		if err := n.checkNoFork(); err == nil || !strings.Contains(err.Error(), "two histories") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
