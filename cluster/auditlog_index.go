package cluster

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/audit/tiles"
)

// indexEvery is how often the index is brought up to the files.
const indexEvery = time.Second

// logIndex keeps the search index of the log up to date, in the background and from the files. Nobody waits for it. If
// the index is lost or damaged, a new one is made. Until a bundle is in the index, a search reads the bundle.
type logIndex struct {
	r *Raft
	x *index.Index

	// Of run's goroutine alone.
	forgotten map[string]int64 // by tree: bundles below this one
	last      string           // error that was logged
}

func newLogIndex(r *Raft) (*logIndex, error) {
	x, err := index.Open(filepath.Join(r.cfg.DataDir, logIndexDir), index.Config{
		Logger: r.cfg.Logger.Named("index"), OnFatal: r.die,
	})
	if err != nil {
		return nil, err
	}
	return &logIndex{r: r, x: x, forgotten: map[string]int64{}}, nil
}

func (i *logIndex) run() {
	tick := time.Tick(indexEvery)
	for {
		i.note(i.catchUp(i.r.life))
		select {
		case <-tick:
		case <-i.r.stopping:
			return
		}
	}
}

func (i *logIndex) note(err error) {
	switch {
	case err == nil:
		i.last = ""
	case err.Error() != i.last && i.r.life.Err() == nil:
		i.last = err.Error()
		i.r.cfg.Logger.Warn("the log's index is behind; searches read the log instead", "error", err)
	}
}

// catchUp adds the bundles that are in files and not in the index, and forgets those that were pruned.
func (i *logIndex) catchUp(ctx context.Context) error {
	heads, err := i.r.Log().Heads()
	if err != nil || i.r.writer.missing() > 0 { // a new node has to fetch the log before it gets a vote
		return nil //nolint:nilerr // the node is stopping
	}
	for _, h := range heads {
		s, err := i.r.writer.store(h.Tree)
		if err != nil {
			return err
		}
		if pruned := s.Pruned() / tiles.BundleSize; pruned > i.forgotten[h.Tree] {
			if err := i.x.Forget(h.Tree, pruned); err != nil {
				return err
			}
			i.forgotten[h.Tree] = pruned
		}
		if err := i.add(ctx, h, s); err != nil {
			return err
		}
	}
	return nil
}

func (i *logIndex) add(ctx context.Context, h audit.Head, s *tiles.Store) error {
	t := tiles.NewReader(s, h.Size, nil)
	for b := i.x.Added(h.Tree); (b+1)*tiles.BundleSize <= min(s.Complete(), h.Size) && ctx.Err() == nil; b++ {
		entries, err := t.Entries(b*tiles.BundleSize, tiles.BundleSize)
		if errors.Is(err, tiles.ErrPruned) {
			return nil // meanwhile: to be forgotten the next time
		}
		if err != nil {
			return err
		}
		if err := i.x.Add(h.Tree, h.First, b, entries); err != nil {
			return err
		}
	}
	return nil
}

// search is of Log.
func (i *logIndex) search(
	ctx context.Context, t *tiles.Reader, s *tiles.Store, tree string, q index.Query, o index.Options,
) (index.Page, error) {
	if o.End == 0 || o.End > t.Size() {
		o.End = t.Size()
	}
	for {
		pruned := s.Pruned()
		if o.Begin = max(o.Begin, pruned); o.Begin >= o.End {
			return index.Page{Next: o.End}, q.Validate()
		}
		p, err := i.x.Search(ctx, tree, q, o, func(_ string, bundle int64) ([][]byte, error) {
			return t.Entries(bundle*tiles.BundleSize, tiles.BundleSize)
		})
		if errors.Is(err, tiles.ErrPruned) && s.Pruned() > pruned {
			continue
		}
		return p, err
	}
}
