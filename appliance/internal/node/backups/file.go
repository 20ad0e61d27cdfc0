package backups

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/durable"
)

// Save asks the cluster for a backup. It writes the file under another name, and reads it back before it gets its own. It can
// follow an earlier backup.
func Save(
	ctx context.Context, cluster *client.Client, path string, earlier *backup.About, say func(string, ...any),
) (made backup.About, err error) {
	if _, err := os.Stat(path); err == nil {
		return made, fmt.Errorf("%s exists already; choose another name", path)
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-")
	if err != nil {
		return made, err
	}
	defer func() {
		f.Close()
		if err != nil {
			_ = os.Remove(f.Name())
		}
	}()
	say("waiting until most nodes have signed the state; without a quorum, no backup can be made")
	var from int64
	if earlier != nil {
		from = earlier.To
	}
	sum := sha256.New()
	if err := cluster.Backup(ctx, from, io.MultiWriter(f, sum, &progressWriter{say: say, label: "written"})); err != nil {
		return made, err
	}
	if err := f.Sync(); err != nil {
		return made, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return made, err
	}
	again := sha256.New()
	if _, err := io.Copy(again, f); err != nil {
		return made, fmt.Errorf("reading the new backup back: %w", err)
	}
	if !slices.Equal(again.Sum(nil), sum.Sum(nil)) {
		return made, fmt.Errorf("reading the new backup back: the disk of %s returns different bytes from those "+
			"that were written", path)
	}
	if made, err = DescribeFile(ctx, f.Name()); err != nil {
		return made, err
	}
	if earlier != nil {
		if err := checkFollows(&made, earlier); err != nil {
			return made, fmt.Errorf("%w. Leave out --after", err)
		}
		// Otherwise the new backup would be lost with the old version, and so would all that follow it.
		if was := earlier.Seed.KeyVersion; was != 0 && was != made.Seed.KeyVersion {
			return made, fmt.Errorf("the wrapping key was rotated after the earlier backup, which opens only with version %d. Leave out --after", was)
		}
	}
	return made, durable.Rename(f.Name(), path)
}

// DescribeFile reads the description of the backup at a path.
func DescribeFile(ctx context.Context, path string) (backup.About, error) {
	return readDescription(ctx, newFolder(""), path)
}

func readDescription(ctx context.Context, in store, name string) (a backup.About, err error) {
	f, err := in.open(ctx, name)
	if err != nil {
		return a, err
	}
	defer f.Close()
	if a, err = backup.Read(f); err != nil {
		err = fmt.Errorf("reading %s: %w", name, err)
	}
	return a, err
}

// progressWriter counts bytes, and prints the count every few seconds.
type progressWriter struct {
	say       func(string, ...any)
	label     string
	bytes     int64
	printedAt time.Time
}

func (m *progressWriter) Write(b []byte) (int, error) {
	m.bytes += int64(len(b))
	if m.printedAt.IsZero() {
		m.printedAt = time.Now()
	}
	if time.Since(m.printedAt) > 2*time.Second {
		m.printedAt = time.Now()
		m.say("%d MiB %s", m.bytes>>20, m.label)
	}
	return len(b), nil
}
