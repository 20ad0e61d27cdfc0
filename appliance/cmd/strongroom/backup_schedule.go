package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// schedule makes backups while the node runs. The nodes of a cluster don't agree on who makes the next one. Each looks now and then
// whether there is one of this period, and makes it if not. So it goes on while a node is down. Two at once do no harm.
type schedule struct {
	config.Backup
	node *node.Node
	log  hclog.Logger
}

func (s *schedule) run(ctx context.Context) {
	last := &node.LastBackup{}
	for ctx.Err() == nil {
		wait := time.Second // until the node is ready
		if s.node.Usable() == nil {
			wait = s.Every/24 + rand.N(s.Every/24)
			newest, err := s.look(ctx)
			if err != nil && ctx.Err() == nil {
				err = fmt.Errorf("making a backup in %s: %w", s.To, err)
				s.log.Warn("will try again", "error", err)
			}
			if newest.IsZero() { // it isn't known
				newest = last.Made
			}
			last = &node.LastBackup{Made: newest, Err: err}
			s.node.LastBackup.Store(last)
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
}

// look returns when the newest backup was made. If there is none of this period, it makes one, and deletes old ones.
func (s *schedule) look(ctx context.Context) (newest time.Time, err error) {
	info, err := s.node.Cluster()
	if err != nil {
		return newest, err
	}
	in, err := openStore(&s.Backup, s.To)
	if err != nil {
		return newest, err
	}
	all, err := storedBackups(ctx, in)
	if err != nil {
		return newest, err
	}
	all = slices.DeleteFunc(all, func(b storedBackup) bool { return b.Cluster != info.ID })
	// Each node can write there. A file for each day to come would keep all nodes from making backups, and look new.
	early := func(b storedBackup) bool { return time.Until(b.Made) > time.Minute }
	if i := slices.IndexFunc(all, early); i >= 0 {
		wrong := fmt.Errorf("%q says that it was made at %s, which is still to come. Find out who has written it, and delete it",
			all[i].name, all[i].Made.Format(time.RFC3339))
		defer func() { err = errors.Join(err, wrong) }()
		all = all[:i]
	}
	w, err := node.View(s.node, machine.State.Wrapping)
	if err != nil {
		return newest, err
	}
	newest, due := newestUsable(all, w.Versions(), time.Now().Truncate(s.Every))
	if !due {
		return newest, nil
	}
	made, err := s.make(ctx, in, all)
	if err != nil {
		return newest, err
	}
	s.log.Info("made a backup", "name", made.name, "log_entries", made.Entries())
	for _, name := range surplus(append(all, made), s.Keep) {
		if err := in.remove(ctx, name); err != nil {
			return made.Made, fmt.Errorf("deleting an old one: %w", err)
		}
	}
	return made.Made, nil
}

// newestUsable returns when the newest backup was made that needs no retired version of the wrapping key.
// A new one is due if that was before the period began.
func newestUsable(all []storedBackup, versions []uint32, period time.Time) (made time.Time, due bool) {
	for _, b := range all {
		if b.Lasts(versions) {
			made = b.Made
		}
	}
	return made, made.Before(period)
}

// make makes a backup, and reads it back. Before that, it doesn't have the name of one.
func (s *schedule) make(ctx context.Context, in store, all []storedBackup) (made storedBackup, err error) {
	epoch, err := node.View(s.node, machine.State.Epoch)
	if err != nil {
		return made, err
	}
	part := "." + s.node.NodeID + ".part"
	r, w := io.Pipe()
	put := make(chan error, 1)
	go func() {
		err := in.put(ctx, part, r)
		r.CloseWithError(err)
		put <- err
	}()
	if err = s.node.Backup(ctx, logFrom(all, epoch.Number, s.Keep), w); err != nil {
		err = fmt.Errorf("reading the state and the log: %w", err)
	}
	w.CloseWithError(err)
	if err := <-put; err != nil {
		return made, err
	}
	if err := s.readBack(ctx, in, part); err != nil {
		return made, fmt.Errorf("reading it back: %w", err)
	}
	if made.About, err = describe(ctx, in, part); err != nil {
		return made, err
	}
	made.name = fmt.Sprintf("%s%s-%s%s", backupPrefix, made.Made.Format("20060102T150405Z"), s.node.NodeID, backupSuffix)
	return made, in.rename(ctx, part, made.name)
}

// readBack has the module open a backup, and finds out whether something is missing or was changed.
func (s *schedule) readBack(ctx context.Context, in store, name string) error {
	f, err := in.open(ctx, name)
	if err != nil {
		return err
	}
	defer f.Close()
	content, err := backup.Open(f, func(message []byte) ([]byte, error) { return s.node.Pool.BackupKey(ctx, message) })
	if err != nil {
		return err
	}
	_, err = io.Copy(backup.Gently(ctx, io.Discard), content)
	return err
}

// Names of backups that a schedule has made. It deletes no others.
const (
	backupPrefix = "strongroom-"
	backupSuffix = ".backup"
)

type storedBackup struct {
	name string
	backup.About
}

// storedBackups are those that schedules have made, the newest one last. A file that is damaged is none.
func storedBackups(ctx context.Context, in store) (all []storedBackup, err error) {
	names, err := in.list(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if !strings.HasPrefix(name, backupPrefix) || !strings.HasSuffix(name, backupSuffix) {
			continue
		}
		a, err := describe(ctx, in, name)
		if errors.Is(err, backup.ErrFormat) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, storedBackup{name, a})
	}
	slices.SortFunc(all, func(a, b storedBackup) int {
		return cmp.Or(a.Made.Compare(b.Made), cmp.Compare(a.Entry, b.Entry))
	})
	return all, nil
}

// describe reads the description of a backup.
func describe(ctx context.Context, in store, name string) (a backup.About, err error) {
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

// series are the indexes of the newest backup and of the earlier ones that have the older part of its log.
func series(all []storedBackup) (indexes []int) {
	var from int64 // where the log of those that were found begins
	for i, b := range slices.Backward(all) {
		switch {
		case indexes == nil:
		case from == 0:
			return indexes
		case b.To != from || b.From == b.To || follows(&all[len(all)-1].About, &b.About) != nil:
			continue
		}
		indexes, from = slices.Insert(indexes, 0, i), b.From
	}
	return indexes
}

// logFrom is the index of the first log entry of the next backup. It is 0, for a whole log, when as many others as are kept need the last
// whole one. So old ones can be deleted at some time.
func logFrom(all []storedBackup, epoch uint32, keep int) int64 {
	needed := series(all)
	if needed == nil || all[needed[0]].From > 0 || len(all)-needed[0] >= keep || all[len(all)-1].Epoch != epoch {
		return 0
	}
	return all[len(all)-1].To
}

// surplus are the backups that the newest ones don't need.
func surplus(all []storedBackup, keep int) (names []string) {
	needed := map[int]bool{}
	for end := len(all); end > max(len(all)-keep, 0); end-- {
		for _, i := range series(all[:end]) {
			needed[i] = true
		}
	}
	for i, b := range all {
		if !needed[i] {
			names = append(names, b.name)
		}
	}
	return names
}
