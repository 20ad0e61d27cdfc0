//go:build unix

package backups

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/tests/rig"
)

// hangFolder puts a FIFO with a backup's name into a folder, so that opening it hangs until release.
func hangFolder(t *testing.T, dir string) (release func()) {
	t.Helper()
	path, movedPath := filepath.Join(dir, backupPrefix+"fifo"+backupSuffix), filepath.Join(dir, "fifo")
	rig.Check(t, syscall.Mkfifo(path, 0o600))

	release = func() {
		_ = os.Rename(path, movedPath) // fails only the second time
		writer, err := os.OpenFile(movedPath, os.O_RDWR, 0)
		rig.Check(t, err)
		rig.Check(t, writer.Close())
	}
	t.Cleanup(release)
	return release
}

func TestScheduleReportsAHungFolderUntilItAnswers(t *testing.T) {
	n, dir := nodetest.New(t), t.TempDir()
	s := NewSchedule(config.Backup{To: dir, Every: 24 * time.Hour, Keep: 2}, n.Node, hclog.NewNullLogger())
	s.folder.guard.limit = time.Second
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.Run(t.Context())
	}()
	t.Cleanup(func() { <-ended })
	awaitProblem := func(want error) {
		t.Helper()
		began := time.Now()
		rig.Eventually(t, func(context.Context) error {
			if status := n.LastBackup.Load(); !errors.Is(status.Err, want) || status.Made.IsZero() {
				return fmt.Errorf("the status is %+v, and should have a backup and the problem %v", status, want)
			}
			return nil
		})
		t.Logf("after %v: %v", time.Since(began), n.LastBackup.Load().Err)
	}
	awaitProblem(nil)

	release := hangFolder(t, dir)
	awaitProblem(ErrFolderStalled)

	release()
	awaitProblem(nil)
}
