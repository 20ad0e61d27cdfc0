package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// Schedule makes backups while the node runs. The nodes of a cluster don't agree on who makes the next one. Each looks now and then
// whether there is one of this period, and makes it if not. So it goes on while a node is down. Two at once do no harm.
type Schedule struct {
	config.Backup
	Node *node.Node
	Log  hclog.Logger
}

// Run makes the backups that are due until ctx ends.
func (s *Schedule) Run(ctx context.Context) {
	last := &node.LastBackup{}
	for ctx.Err() == nil {
		wait := time.Second // until the node is ready
		if s.Node.Usable() == nil {
			wait = s.Every/24 + rand.N(s.Every/24)
			newest, err := s.look(ctx)
			if err != nil && ctx.Err() == nil {
				err = fmt.Errorf("making a backup in %s: %w", s.To, err)
				s.Log.Warn("will try again", "error", err)
			}
			if newest.IsZero() { // it isn't known
				newest = last.Made
			}
			last = &node.LastBackup{Made: newest, Err: err}
			s.Node.LastBackup.Store(last)
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
}

// look returns when the newest backup was made. If there is none of this period, it makes one, and deletes old ones.
func (s *Schedule) look(ctx context.Context) (newest time.Time, err error) {
	info, err := s.Node.Cluster()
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
	w, err := node.View(s.Node, machine.State.Wrapping)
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
	s.Log.Info("made a backup", "name", made.name, "log_entries", made.Entries())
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
func (s *Schedule) make(ctx context.Context, in store, all []storedBackup) (made storedBackup, err error) {
	epoch, err := node.View(s.Node, machine.State.Epoch)
	if err != nil {
		return made, err
	}
	part := "." + s.Node.NodeID + ".part"
	r, w := io.Pipe()
	put := make(chan error, 1)
	go func() {
		err := in.put(ctx, part, r)
		r.CloseWithError(err)
		put <- err
	}()
	if err = s.Node.Backup(ctx, logFrom(all, epoch.Number, s.Keep), w); err != nil {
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
	made.name = fmt.Sprintf("%s%s-%s%s", backupPrefix, made.Made.Format("20060102T150405Z"), s.Node.NodeID, backupSuffix)
	return made, in.rename(ctx, part, made.name)
}

// readBack has the module open a backup, and finds out whether something is missing or was changed.
func (s *Schedule) readBack(ctx context.Context, in store, name string) error {
	f, err := in.open(ctx, name)
	if err != nil {
		return err
	}
	defer f.Close()
	content, err := backup.Open(f, func(message []byte) ([]byte, error) { return s.Node.Pool.BackupKey(ctx, message) })
	if err != nil {
		return err
	}
	_, err = io.Copy(backup.Gently(ctx, io.Discard), content)
	return err
}
