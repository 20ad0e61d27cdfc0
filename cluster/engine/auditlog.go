package engine

import (
	"context"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/audit/tiles"
)

// Log implements Engine.
func (r *Raft) Log() Log { return nodeLog{r} }

type nodeLog struct{ r *Raft }

func (n nodeLog) currentLedger() (l ledger, err error) {
	st, err := n.r.fsm.acquireState()
	if err != nil {
		return l, err
	}
	defer st.release()
	snap := st.db.NewSnapshot() // the edge and the record of one moment
	defer snap.Close()
	return readLedger(snap)
}

func (n nodeLog) Heads() ([]audit.Head, error) {
	l, err := n.currentLedger()
	if err != nil {
		return nil, err
	}
	return append(l.closed, l.head().Head), nil
}

// headForIndex returns the head of the tree that has an index, or will have it.
func headForIndex(heads []audit.Head, index int64) audit.Head {
	for _, h := range heads[:len(heads)-1] {
		if index < h.First+h.Size {
			return h
		}
	}
	return heads[len(heads)-1]
}

func (n nodeLog) Tree(name string) (*tiles.Reader, error) {
	heads, err := n.Heads()
	if err != nil {
		return nil, err
	}
	for _, h := range heads {
		if h.Tree == name {
			return n.openReader(h)
		}
	}
	return nil, ErrNoTree
}

func (n nodeLog) openReader(h audit.Head) (*tiles.Reader, error) {
	s, err := n.r.writer.openTreeStore(h.Tree)
	if err != nil {
		return nil, err
	}
	return tiles.NewReader(s, h.Size, func(from int64, count int) ([][]byte, error) {
		st, err := n.r.fsm.acquireState()
		if err != nil {
			return nil, err
		}
		defer st.release()
		return readEntriesFromState(st, h.First+from, count)
	}), nil
}

func (n nodeLog) Entries(from int64, count int) ([][]byte, error) {
	if from < 0 || count <= 0 {
		return nil, nil
	}
	heads, err := n.Heads()
	if err != nil {
		return nil, err
	}
	h := headForIndex(heads, from)
	at := from - h.First
	if at >= h.Size {
		return nil, nil
	}
	t, err := n.openReader(h)
	if err != nil {
		return nil, err
	}
	return t.Entries(at, int(min(int64(count), h.Size-at)))
}

func (n nodeLog) Search(ctx context.Context, tree string, q index.Query, o index.Options) (index.Page, error) {
	t, err := n.Tree(tree)
	if err != nil {
		return index.Page{}, err
	}
	s, err := n.r.writer.openTreeStore(tree)
	if err != nil {
		return index.Page{}, err
	}
	return n.r.index.search(ctx, t, s, tree, q, o)
}

func (n nodeLog) Wait(ctx context.Context, index int64) error {
	return n.r.fsm.logged.waitFor(ctx, n.r.stopping, uint64(index)+1)
}

func (n nodeLog) Health() error {
	if err := n.r.writer.checkHealth(); err != nil {
		return err
	}
	return n.r.cfg.checkFreeSpace()
}

func (n nodeLog) Prune(tree string, position int64) error {
	n.r.writer.raisePrunePosition(tree, position)
	s, err := n.r.writer.openTreeStore(tree)
	if err != nil {
		return err
	}
	return s.Prune(position)
}
