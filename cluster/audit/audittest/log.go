// Package audittest makes signed key-usage logs for tests: any number of trees and entries, nodes' keys, and all static
// resources of C2SP tlog-tiles. The same [Config] makes the same log, byte for byte, and a log that differs only in the
// size of its last tree has the same entries as far as both go: it is the same log, earlier.
//
// This package is a part of Strongroom's own programs, and isn't meant for import by others.
package audittest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
)

// Config says what log to make. The zero value is a log of one tree with one entry and three nodes.
type Config struct {
	// Trees are the sizes of the trees, the oldest first; none: one tree of one entry. All but the last are closed, so they
	// need two entries, or one for the first.
	Trees []int64
	// Nodes is their number; 0: three. The last has a P-256 key and the others have Ed25519 keys.
	Nodes int
	// Seed is what keys and entries are drawn from.
	Seed uint64
	// TrustDomain is part of every name; "": strongroom.test.
	TrustDomain string
	// Start is the time of the first entry; zero: 2026-01-01.
	Start time.Time
	// Interval is the time between one trio of entries and the next; the three of a trio have the same time. 0: a minute.
	Interval time.Duration
	// Edit changes an entry before it goes into a tree, for logs that are signed and wrong; nil: nothing is changed.
	Edit func(tree string, position int64, entry []byte) []byte
	// Dir is an empty directory for the resources, for logs that are larger than memory; "": they are kept in memory.
	Dir string
}

// Tree is one tree of a log.
type Tree struct {
	audit.Head
	Origin string
	Closed bool
	// Minimum is the position below which the log is pruned. A test may set it, and Read then keeps to it.
	Minimum int64

	hashes storedHashes
}

// storedHashes are all hashes of a tree's perfect subtrees, in the order of [tlog.StoredHashIndex].
type storedHashes []tlog.Hash

func (s storedHashes) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	hashes := make([]tlog.Hash, len(indexes))
	for i, x := range indexes {
		hashes[i] = s[x]
	}
	return hashes, nil
}

func bundlePath(n int64, width int) string {
	return torchwood.TilePath(tlog.Tile{H: torchwood.TileHeight, L: -1, N: n, W: width})
}

// Log is a log with all its resources. It is an [export.Source]. Reading is safe for concurrent use.
type Log struct {
	Config Config
	Nodes  []Node
	All    []*Tree // oldest first

	resources map[string][]byte // by tree/path, when they are in memory
}

var _ export.Source = (*Log)(nil)

// MakeLog makes a log.
func MakeLog(c Config) (*Log, error) {
	if len(c.Trees) == 0 {
		c.Trees = []int64{1}
	}
	if c.Nodes == 0 {
		c.Nodes = 3
	}
	if c.TrustDomain == "" {
		c.TrustDomain = "strongroom.test"
	}
	if c.Start.IsZero() {
		c.Start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	if c.Interval == 0 {
		c.Interval = time.Minute
	}
	l := &Log{Config: c, resources: map[string][]byte{}}
	var err error
	if l.Nodes, err = makeNodes(c); err != nil {
		return nil, fmt.Errorf("making a log: %w", err)
	}
	for k := range c.Trees {
		if err := l.buildTree(k); err != nil {
			return nil, fmt.Errorf("making a log: %w", err)
		}
	}
	return l, nil
}

func (l *Log) buildTree(k int) error {
	t := &Tree{Head: audit.Head{Tree: l.treeName(k), Size: l.Config.Trees[k]}, Closed: k+1 < len(l.Config.Trees)}
	t.Origin = audit.Origin(l.Config.TrustDomain, t.Tree)
	least := int64(1)
	if k > 0 {
		t.First = l.All[k-1].First + l.All[k-1].Size
		if t.Closed {
			least = 2
		}
	}
	if t.Size < least {
		return fmt.Errorf("tree %d needs %d entries", k, least)
	}
	var line, bundle []byte
	for position := range t.Size {
		e := l.makeEntry(t.First + position)
		switch {
		case position == 0 && k > 0:
			old := l.All[k-1]
			setTreeBoundary(&e, "begin-tree", t.Tree, audit.CheckpointText(old.Origin, old.Size, old.Root))
		case position == t.Size-1 && t.Closed:
			setTreeBoundary(&e, "end-tree", l.treeName(k+1), "")
		}
		line = e.AppendJSON(line[:0])
		if l.Config.Edit != nil {
			line = l.Config.Edit(t.Tree, position, line)
		}
		completed, err := tlog.StoredHashes(position, line, t.hashes)
		if err != nil {
			return err
		}
		t.hashes = append(t.hashes, completed...)
		if bundle, err = torchwood.AppendTileEntry(bundle, line); err != nil {
			return err
		}
		if width := int(position%torchwood.TileWidth) + 1; width == torchwood.TileWidth || position == t.Size-1 {
			if err := l.Put(t.Tree, bundlePath(position/torchwood.TileWidth, width), bundle); err != nil {
				return err
			}
			bundle = bundle[:0]
		}
	}
	for _, tile := range tlog.NewTiles(torchwood.TileHeight, 0, t.Size) {
		b, err := tlog.ReadTileData(tile, t.hashes)
		if err == nil {
			err = l.Put(t.Tree, torchwood.TilePath(tile), b)
		}
		if err != nil {
			return err
		}
	}
	root, err := tlog.TreeHash(t.Size, t.hashes)
	if err != nil {
		return err
	}
	t.Root = root
	l.All = append(l.All, t)
	checkpoint, err := l.Checkpoint(audit.CheckpointText(t.Origin, t.Size, t.Root))
	if err != nil {
		return err
	}
	return l.Put(t.Tree, "checkpoint", checkpoint)
}

func (l *Log) treeName(k int) string { return strconv.Itoa(l.Config.Start.Year() + k) }

// Put replaces a resource: a test's way to break a log.
func (l *Log) Put(tree, path string, b []byte) error {
	if l.Config.Dir == "" {
		l.resources[tree+"/"+path] = slices.Clone(b)
		return nil
	}
	name := filepath.Join(l.Config.Dir, tree, filepath.FromSlash(path))
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, b, 0o644)
}

// Clone is the same log, whose trees a test can prune without pruning these.
func (l *Log) Clone() *Log {
	c := *l
	c.All = nil
	for _, t := range l.All {
		tree := *t
		c.All = append(c.All, &tree)
	}
	c.resources = maps.Clone(l.resources)
	return &c
}

func (l *Log) Trees(context.Context) ([]export.Tree, error) {
	var all []export.Tree
	for _, t := range l.All {
		all = append(all, export.Tree{
			Name: t.Tree, Origin: t.Origin, First: t.First, Size: t.Size, Closed: t.Closed, Minimum: t.Minimum, Signed: t.Size,
		})
	}
	return all, nil
}

// Policy is that of the nodes of the log, a majority of which has to sign.
func (l *Log) Policy(context.Context) ([]byte, error) {
	var signers []audit.Signer
	for _, n := range l.Nodes {
		signers = append(signers, audit.Signer{Node: n.ID, Key: n.Key.Public()})
	}
	return audit.FormatPolicy(l.Config.TrustDomain, l.All[0].Tree, signers, nil)
}

// Read reads a resource; fs.ErrNotExist when there is none, or it is pruned.
func (l *Log) Read(_ context.Context, tree, path string) ([]byte, error) {
	for _, t := range l.All {
		if t.Tree == tree && t.isPruned(path) {
			return nil, fmt.Errorf("%s/%s is pruned: %w", tree, path, fs.ErrNotExist)
		}
	}
	if l.Config.Dir != "" {
		if !fs.ValidPath(tree+"/"+path) || path == "" {
			return nil, errors.New("no path of a log")
		}
		return os.ReadFile(filepath.Join(l.Config.Dir, tree, filepath.FromSlash(path)))
	}
	b, ok := l.resources[tree+"/"+path]
	if !ok {
		return nil, fmt.Errorf("%s/%s: %w", tree, path, fs.ErrNotExist)
	}
	return slices.Clone(b), nil
}

// Receipt is the receipt of the entry at an index, under its tree's checkpoint.
func (l *Log) Receipt(ctx context.Context, index int64) ([]byte, error) {
	for _, t := range l.All {
		position := index - t.First
		if position < 0 || position >= t.Size {
			continue
		}
		proof, err := tlog.ProveRecord(t.Size, position, t.hashes)
		if err != nil {
			return nil, err
		}
		n := position / torchwood.TileWidth
		rest, err := l.Read(ctx, t.Tree, bundlePath(n, int(min(t.Size-n*torchwood.TileWidth, torchwood.TileWidth))))
		var entry []byte
		for range position%torchwood.TileWidth + 1 {
			if err != nil {
				return nil, err
			}
			entry, rest, err = torchwood.ReadTileEntry(rest)
		}
		checkpoint, err2 := l.Read(ctx, t.Tree, "checkpoint")
		return audit.FormatReceipt(position, entry, proof, checkpoint), errors.Join(err, err2)
	}
	return nil, fmt.Errorf("the log has no entry %d", index)
}

// RootAt is the root of a tree when it had a size.
func (t *Tree) RootAt(size int64) ([audit.HashSize]byte, error) { return tlog.TreeHash(size, t.hashes) }

// isPruned says whether a resource lies wholly below the tree's minimum (C2SP tlog-tiles, Pruning).
func (t *Tree) isPruned(path string) bool {
	tile, err := torchwood.ParseTilePath(path)
	if err != nil || tile.W < torchwood.TileWidth {
		return false
	}
	return (tile.N+1)<<(torchwood.TileHeight*(max(tile.L, 0)+1)) <= t.Minimum
}
