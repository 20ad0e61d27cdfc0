package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"filippo.io/torchwood"
	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"
	"golang.org/x/mod/sumdb/tlog"
	"golang.org/x/sync/errgroup"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/internal/peer"
)

// A node whose state came as a snapshot has the log's edge and its last entries. The files of all earlier ones it fetches
// from its peers, and believes nothing that does not hash up to the root that its own state has.

// logRequest asks a peer for a file of its log. Level is -1 for an entry bundle.
type logRequest struct {
	Tree  string `cbor:"1,keyasint"`
	Level int    `cbor:"2,keyasint"`
	N     int64  `cbor:"3,keyasint"`
	Width int    `cbor:"4,keyasint"`
}

func (r *Raft) handleLogFileRequest(payload []byte) ([]byte, error) {
	var q logRequest
	if err := cbor.Unmarshal(payload, &q); err != nil {
		return nil, fmt.Errorf("%w: reading the request: %v", ErrNoEffect, err)
	}
	t, err := r.Log().Tree(q.Tree)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrNoEffect, err)
	}
	var b []byte
	if q.Level < 0 {
		b, err = t.Bundle(q.N, q.Width)
	} else {
		b, err = t.Tile(q.Level, q.N, q.Width)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrNoEffect, err)
	}
	return b, nil
}

// errFetch: this node could not get what it lacks, for now. It serves all the same.
var errFetch = errors.New("fetching the log from other nodes failed")

// fetchFromPeers gets entries at a position of a tree, from the first peer that has them and proves them.
func (w *logWriter) fetchFromPeers(ctx context.Context, h audit.Head, at int64, n int) (entries [][]byte, err error) {
	err = w.tryEachPeer(ctx, h, func(p *peerTileReader) (err error) {
		entries, err = p.fetchVerifiedEntries(h, at, n)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%w: entries %d to %d: %w", errFetch, h.First+at, h.First+at+int64(n), err)
	}
	return entries, nil
}

// tryEachPeer asks one peer after the other, until one has what is wanted.
func (w *logWriter) tryEachPeer(ctx context.Context, h audit.Head, one func(*peerTileReader) error) error {
	errs := []error{errors.New("no other node could supply the missing log entries")}
	_, c := w.r.fsm.appliedConfiguration() // Raft learns that of a new state later
	for _, m := range membersOf(c) {
		if m.ID == w.r.cfg.NodeID {
			continue
		}
		err := one(&peerTileReader{ctx, w.r, peer.Address(m.ID, m.Address), h.Tree})
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("fetching from node %s: %w", m.ID, err))
	}
	return errors.Join(errs...)
}

// peerTileReader reads a peer's tiles. It is a tlog.TileReader.
type peerTileReader struct {
	ctx  context.Context
	r    *Raft
	peer raft.ServerAddress
	tree string
}

// fetchVerifiedEntries gets full bundles, or the last one of a tree, and compares them with hashes that lead to the tree's root.
func (p *peerTileReader) fetchVerifiedEntries(h audit.Head, at int64, n int) ([][]byte, error) {
	if n < tiles.BundleSize {
		want, err := p.fetchVerifiedHashes(h, 0, at, n)
		if err != nil {
			return nil, err
		}
		return p.fetchBundle(h, at, n, func(leaves []byte) bool {
			return slices.EqualFunc(want, slices.Collect(slices.Chunk(leaves, tlog.HashSize)),
				func(a tlog.Hash, b []byte) bool { return a == tlog.Hash(b) })
		})
	}
	roots, err := p.fetchVerifiedHashes(h, p.Height(), at/tiles.BundleSize, n/tiles.BundleSize)
	if err != nil {
		return nil, err
	}
	bundles := make([][][]byte, len(roots))
	var group errgroup.Group
	group.SetLimit(maxParallelFetches)
	for i, root := range roots {
		group.Go(func() (err error) {
			bundles[i], err = p.fetchBundle(h, at+int64(i)*tiles.BundleSize, tiles.BundleSize,
				func(leaves []byte) bool { return audit.PerfectRoot(leaves) == root })
			return err
		})
	}
	err = group.Wait()
	return slices.Concat(bundles...), err
}

// maxParallelFetches is how many bundles are asked for at once.
const maxParallelFetches = 8

// fetchBundle gets n entries, whose leaf hashes have to be right.
func (p *peerTileReader) fetchBundle(h audit.Head, at int64, n int, right func(leaves []byte) bool) ([][]byte, error) {
	b, err := p.requestFile(logRequest{Tree: h.Tree, Level: -1, N: at / tiles.BundleSize, Width: n})
	if err != nil {
		return nil, err
	}
	entries, leaves := make([][]byte, 0, n), make([]byte, 0, n*tlog.HashSize)
	for len(b) > 0 && len(entries) < n {
		var e []byte
		if e, b, err = torchwood.ReadTileEntry(b); err != nil {
			return nil, err
		}
		leaf := audit.LeafHash(e)
		entries, leaves = append(entries, e), append(leaves, leaf[:]...)
	}
	if len(entries) != n || len(b) != 0 {
		return nil, errors.New("another node sent a bundle of log entries with the wrong length")
	}
	if !right(leaves) {
		return nil, fmt.Errorf("the fetched entries %d to %d are not those that were logged",
			h.First+at, h.First+at+int64(n))
	}
	return entries, nil
}

func (p *peerTileReader) Height() int { return torchwood.TileHeight }

func (p *peerTileReader) ReadTiles(list []tlog.Tile) ([][]byte, error) {
	all := make([][]byte, len(list))
	for i, t := range list {
		var err error
		if all[i], err = p.requestFile(logRequest{Tree: p.tree, Level: t.L, N: t.N, Width: t.W}); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (p *peerTileReader) SaveTiles([]tlog.Tile, [][]byte) {}

func (p *peerTileReader) requestFile(q logRequest) ([]byte, error) {
	payload, err := cbor.Marshal(q)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(p.ctx, p.r.cfg.rpcTimeout())
	defer cancel()
	return p.r.peers.Call(ctx, p.peer, peer.KindLogFile, payload)
}

// raisePrunePosition records the position below which a tree is pruned, as Log.Prune was told. No node has the entries any
// more, so a node that hasn't fetched them yet is complete without them. A peer's claim that it has pruned something would not
// be enough.
func (w *logWriter) raisePrunePosition(tree string, position int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.prunedBelow[tree] = max(w.prunedBelow[tree], position)
}

// skipPrunedEntries brings a tree's files past what is pruned and not on this node. Of that, peers have kept the roots of the
// level-0 tiles, which hash up to the tree's root as entries do.
func (w *logWriter) skipPrunedEntries(ctx context.Context, st *stateDB, s *tiles.Store, h audit.Head) error {
	w.mu.Lock()
	to := min(w.prunedBelow[h.Tree], h.Size) &^ (tiles.BundleSize - 1)
	w.mu.Unlock()
	for at := s.Complete(); at < to && ctx.Err() == nil; at = s.Complete() {
		here, err := readEntriesFromState(st, h.First+at, tiles.BundleSize)
		if err != nil || len(here) == tiles.BundleSize { // this node has them, and all after them, and will prune them itself
			return err
		}
		first := at / tiles.BundleSize
		n := min(to/tiles.BundleSize-first, tiles.BundleSize-first%tiles.BundleSize) // to the end of the level-1 tile
		var roots []tlog.Hash
		err = w.tryEachPeer(ctx, h, func(p *peerTileReader) (err error) {
			roots, err = p.fetchVerifiedHashes(h, p.Height(), first, int(n))
			return err
		})
		if err != nil {
			return fmt.Errorf("%w: hashes of entries %d to %d, which are pruned: %w", errFetch, h.First+at, h.First+at+n*tiles.BundleSize, err)
		}
		if err := s.Skip(roots); err != nil {
			return err
		}
	}
	return nil
}

// fetchVerifiedHashes gets n hashes of a level of the tree, from a position on, that hash up to the tree's root.
func (p *peerTileReader) fetchVerifiedHashes(h audit.Head, level int, from int64, n int) ([]tlog.Hash, error) {
	indexes := make([]int64, n)
	for i := range indexes {
		indexes[i] = tlog.StoredHashIndex(level, from+int64(i))
	}
	return tlog.TileHashReader(tlog.Tree{N: h.Size, Hash: h.Root}, p).ReadHashes(indexes)
}
