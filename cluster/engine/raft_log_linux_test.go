package engine

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

// fullSyncCounter counts the calls of its Sync, which always succeed.
type fullSyncCounter struct {
	*os.File
	calls int
}

func (f *fullSyncCounter) Sync() error {
	f.calls++
	return nil
}

// The kernel refuses to sync /dev/null, which shows that it was asked.
func TestRaftLogSyncsAFileFullyOnceAndThenItsData(t *testing.T) {
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	counter := &fullSyncCounter{File: null}
	file := withDataSync(counter)

	if err := file.Sync(); err != nil || counter.calls != 1 {
		t.Errorf("the first sync: %v, after %d full ones", err, counter.calls)
	}
	if err := file.Sync(); !errors.Is(err, syscall.EINVAL) || counter.calls != 1 {
		t.Errorf("the second sync: %v, after %d full ones", err, counter.calls)
	}
}

func TestRaftLogFilesHaveDescriptorsToSync(t *testing.T) {
	dir := t.TempDir()
	created, errCreate := newRaftLogFS().Create(dir, "segment", walSegment)
	reopened, errOpen := newRaftLogFS().OpenWriter(dir, "segment")
	if err := errors.Join(errCreate, errOpen); err != nil {
		t.Fatal(err)
	}

	for _, opened := range []any{created, reopened} {
		file, syncsData := opened.(*dataSyncFile)
		if !syncsData {
			t.Fatalf("a %T is synced with its times", opened)
		}
		if err := errors.Join(file.Sync(), file.Sync(), file.Close()); err != nil {
			t.Error(err)
		}
	}
}
