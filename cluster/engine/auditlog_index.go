package engine

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/audit/tiles"
)

// indexEvery is how often the index is updated from the log's files.
const indexEvery = time.Second

// logIndex keeps the search index of the log up to date, in the background and from the files. Nobody waits for it. If
// the index is lost or damaged, a new one is made. Until a bundle is in the index, a search reads the bundle.
type logIndex struct {
	r *Raft
	x *index.Index

	// Only run's goroutine uses these.
	forgottenBelow map[string]int64 // by tree: the bundles below this one were removed from the index
	lastError      string           // the last error that was logged
}

func newLogIndex(r *Raft) (*logIndex, error) {
	x, err := index.Open(filepath.Join(r.cfg.DataDir, logIndexDir), index.Config{
		Logger: r.cfg.Logger.Named("index"), OnFatal: r.stopWithFatalError,
	})
	if err != nil {
		return nil, err
	}
	return &logIndex{r: r, x: x, forgottenBelow: map[string]int64{}}, nil
}

func (i *logIndex) run() {
	tick := time.Tick(indexEvery)
	for {
		i.logErrorOnce(i.indexNewBundles(i.r.life))
		select {
		case <-tick:
		case <-i.r.stopping:
			return
		}
	}
}

func (i *logIndex) logErrorOnce(err error) {
	switch {
	case err == nil:
		i.lastError = ""
	case err.Error() != i.lastError && i.r.life.Err() == nil:
		i.lastError = err.Error()
		i.r.cfg.Logger.Warn("the log's index is behind; searches read the log instead", "error", err)
	}
}

// indexNewBundles adds the bundles that are in files and not in the index, and forgets those that were pruned.
func (i *logIndex) indexNewBundles(ctx context.Context) error {
	heads, err := i.r.Log().Heads()
	if err != nil || i.r.writer.countMissingEntries() > 0 { // a new node has to fetch the log before it gets a vote
		return nil //nolint:nilerr // the node is stopping
	}
	for _, h := range heads {
		s, err := i.r.writer.openTreeStore(h.Tree)
		if err != nil {
			return err
		}
		if pruned := s.Pruned() / tiles.BundleSize; pruned > i.forgottenBelow[h.Tree] {
			if err := i.x.Forget(h.Tree, pruned); err != nil {
				return err
			}
			i.forgottenBelow[h.Tree] = pruned
		}
		if err := i.indexTree(ctx, h, s); err != nil {
			return err
		}
	}
	return nil
}

func (i *logIndex) indexTree(ctx context.Context, h audit.Head, s *tiles.Store) error {
	t := tiles.NewReader(s, h.Size, nil)
	for b := i.x.Added(h.Tree); (b+1)*tiles.BundleSize <= min(s.Complete(), h.Size) && ctx.Err() == nil; b++ {
		entries, err := t.Entries(b*tiles.BundleSize, tiles.BundleSize)
		if errors.Is(err, tiles.ErrPruned) {
			return nil // pruned meanwhile; the next round removes it from the index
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

// search implements Log.Search for one tree.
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
