package durable_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"strongroom.internal/cluster/durable"
)

func names(t *testing.T, dir string) (all []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return all
}

func TestWriteFileReplacesContentAndMode(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "state")
	for content, mode := range map[string]fs.FileMode{"one": 0o600, "longer": 0o644, "": 0o400} {
		if err := durable.WriteFile(path, []byte(content), mode); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(path)
		if err != nil || string(got) != content {
			t.Errorf("it reads %q, %v; %q was written", got, err, content)
		}
		if info, err := os.Stat(path); err != nil || info.Mode() != mode {
			t.Errorf("its mode is %v, %v; want %v", info.Mode(), err, mode)
		}
	}
	if all := names(t, dir); len(all) != 1 {
		t.Errorf("the directory has %q", all)
	}
}

func TestWriteFileFailsWithTheSameTextEachTime(t *testing.T) {
	path := filepath.Join(t.TempDir(), "missing", "state")
	first, second := durable.WriteFile(path, nil, 0o600), durable.WriteFile(path, nil, 0o600)
	if !errors.Is(first, fs.ErrNotExist) || first.Error() != fmt.Sprint(second) {
		t.Errorf("the errors are %v and %v, want the same missing folder", first, second)
	}
}

func TestWriteFileLeavesNothingWhenItFails(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "state")
	if err := os.MkdirAll(filepath.Join(path, "in the way"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := durable.WriteFile(path, []byte("x"), 0o600); err == nil {
		t.Error("a file took the place of a directory")
	}
	if all := names(t, dir); len(all) != 1 {
		t.Errorf("the directory has %q", all)
	}
}

// Writers at the same time never mix what they write.
func TestWriteFileIsWhole(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	var wg sync.WaitGroup
	for writer := range 8 {
		wg.Go(func() {
			for range 5 {
				content := bytes.Repeat(fmt.Append(nil, writer), 10_000)
				got, err := []byte(nil), durable.WriteFile(path, content, 0o600)
				if err == nil {
					got, err = os.ReadFile(path)
				}
				if err != nil || len(got) != 10_000 || !bytes.Equal(got, bytes.Repeat(got[:1], 10_000)) {
					t.Errorf("%d bytes of several writers, %v", len(got), err)
				}
			}
		})
	}
	wg.Wait()
}

func TestRemove(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	if err := errors.Join(durable.WriteFile(path, nil, 0o600), durable.Remove(path)); err != nil {
		t.Fatal(err)
	}
	if err := durable.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("removing it again: %v", err)
	}
}

func TestSyncNeedsADirectory(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(durable.SyncDir(dir), durable.SyncTree(dir)); err != nil {
		t.Error(err)
	}
	missing := filepath.Join(dir, "missing")
	for _, err := range []error{durable.SyncDir(missing), durable.SyncTree(missing)} {
		if !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a directory that isn't there: %v", err)
		}
	}
}
