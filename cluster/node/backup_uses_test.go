package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

func makeBackup(t *testing.T, n *nodetest.Node, actor string) backup.About {
	t.Helper()
	var file bytes.Buffer
	errMaking := n.BackupFor(t.Context(), node.Caller{Identity: actor}, 0, &file)
	about, err := backup.Read(&file)
	if err := errors.Join(errMaking, err); err != nil {
		t.Fatal(err)
	}
	return about
}

// describeBackupEntries returns a line for each entry about a backup.
func describeBackupEntries(n *nodetest.Node) (lines string, _ error) {
	for index := int64(0); index < n.Raft.Status().LogSize; index++ {
		entries, err := n.Engine.Log().Entries(index, 1)
		if err != nil || len(entries) == 0 {
			return "", err
		}
		if e, _ := audit.ParseEntry(entries[0]); strings.HasSuffix(e.Operation, "-backup") {
			lines += fmt.Sprintf("%s by %q with %s %d: %s\n", e.Operation, e.Actor, e.Key, e.KeyVersion, e.Detail)
		}
	}
	return lines, nil
}

// awaitBackupEntries waits until the entries about backups are exactly those that the patterns match.
func awaitBackupEntries(t *testing.T, n *nodetest.Node, patterns ...string) {
	t.Helper()
	want := regexp.MustCompile("^" + strings.Join(patterns, "\n") + "\n$")
	nodetest.Eventually(t, func() error {
		got, err := describeBackupEntries(n)
		if err == nil && !want.MatchString(got) {
			return fmt.Errorf("the log has\n%swant\n%s", got, want)
		}
		return err
	})
}

func TestBackupsAreLogged(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := nodetest.New(t, func(c *node.Config) { c.NotesDir = dir })

	requested := makeBackup(t, n, "olga")
	n.LogScheduledBackupCheck(t.Context(), makeBackup(t, n, ""))
	errDamaged := os.WriteFile(filepath.Join(dir, "unlogged-backup-0.cbor"), []byte("holds up no other note"), 0o600)
	if err := errors.Join(errDamaged, node.NoteBackupCheck(dir, requested, time.Unix(86400, 0))); err != nil {
		t.Fatal(err)
	}

	state := fmt.Sprintf("state sha256 %x", requested.State)
	awaitBackupEntries(t, n,
		`make-backup by "olga" with wrapping 1: on request, .*`+state,
		`make-backup by "" with wrapping 1: on schedule, .*`,
		`open-backup by "" with wrapping 1: on schedule, .*`,
		`open-backup by "" with wrapping 1: on request, .*`+state+", logged afterwards, key used at 1970-01-02T00:00:00Z",
	)
}

func TestBackupIsMadeWhileNoEntryCanBeWritten(t *testing.T) {
	for name, wantFiles := range map[string]int{"the note waits in a file": 1, "the disk takes no note": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			engine, dir := &lossy{}, t.TempDir()
			if wantFiles == 0 {
				dir = filepath.Join(dir, "missing")
			}
			n := nodetest.New(t, func(c *node.Config) { engine.Engine, c.Engine, c.NotesDir = c.Engine, engine, dir })

			engine.lose.Store(new(func([]byte) bool { return true }))
			makeBackup(t, n, "olga")
			if files, _ := os.ReadDir(dir); len(files) != wantFiles {
				t.Errorf("the folder has %v", files)
			}

			engine.lose.Store(nil)
			awaitBackupEntries(t, n, `make-backup by "olga" .*, logged afterwards, .*`)
			nodetest.Eventually(t, func() error {
				if files, _ := os.ReadDir(dir); len(files) > 0 {
					return errors.New("the note is still there")
				}
				return nil
			})
		})
	}
}
