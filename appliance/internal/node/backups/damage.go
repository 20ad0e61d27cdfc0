package backups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"strongroom.internal/cluster/backup"
)

// fileStamp changes when a file is cut short or written to.
type fileStamp struct {
	size     int64
	modified time.Time // zero in a bucket
	etag     string    // empty in a folder
}

func readStamp(ctx context.Context, in store, name string) (stamp fileStamp, err error) {
	opened, err := in.open(ctx, name)
	if err != nil {
		return stamp, err
	}
	defer opened.Close()

	switch f := opened.(type) {
	case *guardedFile:
		info, err := f.Stat()
		if err != nil {
			return stamp, err
		}
		return fileStamp{size: info.Size(), modified: info.ModTime()}, nil
	case *download:
		return f.readStamp()
	}
	return stamp, nil
}

// dropDamaged forgets backups until the newest series is whole, and names those that it has dropped.
func (s *Schedule) dropDamaged(ctx context.Context, in store, present backup.About) error {
	for _, i := range newestSeriesIndexes(s.known) {
		b := s.known[i]
		if !b.Lasts(present.Keys) { // the module can't open it any more
			continue
		}

		err := s.verifyUnlessUnchanged(ctx, in, b.name)
		if IsUnreachable(err) {
			return fmt.Errorf("reading %s: %w", b.name, err)
		}
		if err != nil {
			s.known = slices.Delete(s.known, i, i+1)
			return errors.Join(fmt.Errorf("reading %s: %w", b.name, err), s.dropDamaged(ctx, in, present))
		}
	}

	maps.DeleteFunc(s.verified, func(name string, _ fileStamp) bool {
		return !slices.ContainsFunc(s.known, func(b storedBackup) bool { return b.name == name })
	})
	return nil
}

// verifyUnlessUnchanged reads a file once after the node's start, and again whenever it has changed.
func (s *Schedule) verifyUnlessUnchanged(ctx context.Context, in store, name string) error {
	stamp, err := readStamp(ctx, in, name)
	if was, isKnown := s.verified[name]; err != nil || isKnown && was == stamp {
		return err
	}

	if err := s.verifyReadable(ctx, in, name); err != nil {
		return err
	}
	s.verified[name] = stamp
	return nil
}

func (s *Schedule) verifyReadable(ctx context.Context, in store, name string) error {
	about, err := readDescription(ctx, in, name)
	if err != nil {
		return err
	}

	file, err := in.open(ctx, name)
	if err != nil {
		return err
	}
	defer file.Close()
	return s.verifyContent(ctx, about, file)
}

// bucketListPause is the time between two listings of a bucket by haveFilesChanged. Providers charge for each one.
const bucketListPause = time.Minute

// haveFilesChanged reports whether a backup has come, gone or changed since the store was read last. It reads no
// content. A folder that begins or ceases to hang counts as changed, so that the status follows at once.
func (s *Schedule) haveFilesChanged(ctx context.Context) bool {
	if s.folder != nil && s.folder.guard.takeRecovery() {
		return true
	}
	if strings.HasPrefix(s.To, s3Scheme) && time.Since(s.listedAt) < bucketListPause {
		return false
	}
	s.listedAt = time.Now()

	in, err := s.openStore()
	var names map[string]bool
	if err == nil {
		names, err = listBackupNames(ctx, in)
	}
	reported := s.Node.LastBackup.Load().Err
	if errors.Is(err, ErrFolderStalled) {
		return !errors.Is(reported, ErrFolderStalled)
	}
	if err != nil && !isNotExist(err) {
		return reported == nil // after a failure, Run has its own pauses
	}
	return !maps.Equal(names, s.names) || s.forgetChangedFiles(ctx, in)
}

// forgetChangedFiles removes the files of the newest series from s.verified if they were written to, and reports
// whether there were any. So each change counts once, even if the node can't verify the file now.
func (s *Schedule) forgetChangedFiles(ctx context.Context, in store) (hasChanged bool) {
	for _, i := range newestSeriesIndexes(s.known) {
		name := s.known[i].name
		was, isVerified := s.verified[name]
		if !isVerified {
			continue
		}

		if stamp, err := readStamp(ctx, in, name); err == nil && stamp != was {
			delete(s.verified, name)
			hasChanged = true
		}
	}
	return hasChanged
}
