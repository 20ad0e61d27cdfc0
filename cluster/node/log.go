package node

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

// LogTree is a tree of the key-usage log as this node has it.
type LogTree struct {
	audit.Head
	Origin  string
	Closed  bool
	Minimum int64 // position below which entries are pruned
	Signed  int64 // size of the newest checkpoint; 0 while there is none
}

// ErrPruned: the entry is no longer on the nodes; an archive has it.
var ErrPruned = errors.New("the log entry was pruned from the nodes; read it from an archive")

// ErrNeverSigned: the entry's tree has ended without a checkpoint that covers the entry.
var ErrNeverSigned = errors.New("a restore came before the nodes had signed this entry, so only an export can prove it")

// LogTrees are all trees of the log, oldest first; at least one.
func (n *Node) LogTrees(context.Context) ([]LogTree, error) {
	info, err := n.Cluster()
	if err != nil {
		return nil, err
	}
	heads, err := n.Engine.Log().Heads()
	if err != nil {
		return nil, err
	}
	return View(n, func(r machine.State) ([]LogTree, error) {
		pruned, err := r.Pruned()
		if err != nil {
			return nil, err
		}
		trees := make([]LogTree, len(heads))
		for i, h := range heads {
			c, err := r.Checkpoint(h.Tree)
			if err != nil {
				return nil, err
			}
			trees[i] = LogTree{
				Head: h, Origin: audit.Origin(info.TrustDomain, h.Tree), Closed: i < len(heads)-1, Signed: c.Size,
				Minimum: pruned[h.Tree] &^ (tiles.BundleSize - 1),
			}
		}
		return trees, nil
	})
}

// SignedUpTo returns how many entries of the whole log the newest checkpoint covers.
func SignedUpTo(trees []LogTree) int64 {
	for _, t := range slices.Backward(trees) {
		if t.Signed > 0 {
			return t.First + t.Signed
		}
	}
	return 0
}

// LogCheckpoint is the newest checkpoint of a tree, with its signatures; ErrNotFound while there is none.
func (n *Node) LogCheckpoint(_ context.Context, tree string) ([]byte, error) {
	info, err := n.Cluster()
	if err != nil {
		return nil, err
	}
	c, err := n.latestCheckpoint(tree)
	if err != nil {
		return nil, err
	}
	if c.Size == 0 {
		return nil, ErrNotFound
	}
	return c.Note(info.TrustDomain), nil
}

// readFromTree reads from a tree. Other nodes may have more already, and the caller a checkpoint of it. So this
// node catches up before it says that something is absent.
func readFromTree[T any](ctx context.Context, n *Node, tree string, read func(*tiles.Reader) (T, error)) (v T, err error) {
	for caughtUp := false; ; caughtUp = true {
		t, err := n.Engine.Log().Tree(tree)
		if err == nil {
			v, err = read(t)
		}
		if err = translateLogError(err); caughtUp || !errors.Is(err, ErrNotFound) {
			return v, err
		}
		if err := n.Sync(ctx); err != nil {
			return v, err
		}
	}
}

// LogTile is a hash tile of a tree, by C2SP tlog-tiles: width hashes of a level from n*256 on. ErrNotFound for one that
// the tree doesn't have, ErrPruned, and ErrUnavailable for one that this node has yet to get.
func (n *Node) LogTile(ctx context.Context, tree string, level int, at int64, width int) ([]byte, error) {
	return readFromTree(ctx, n, tree, func(t *tiles.Reader) ([]byte, error) { return t.Tile(level, at, width) })
}

// LogBundle is an entry bundle of a tree: width entries from n*256 on. Errors are those of LogTile.
func (n *Node) LogBundle(ctx context.Context, tree string, at int64, width int) ([]byte, error) {
	return readFromTree(ctx, n, tree, func(t *tiles.Reader) ([]byte, error) { return t.Bundle(at, width) })
}

// LogPolicy is the C2SP tlog-policy that this cluster proposes to auditors.
func (n *Node) LogPolicy(ctx context.Context) ([]byte, error) {
	if err := n.Sync(ctx); err != nil { // the witness that was just added belongs into it
		return nil, err
	}
	witnesses, err := View(n, machine.State.Witnesses)
	if err != nil {
		return nil, err
	}
	policy, err := n.LogPolicyWith(witnesses)
	if err != nil {
		return nil, err
	}

	clock, err := View(n, machine.State.Clock)
	return audit.AppendClockCorrections(policy, clock.Corrections), err
}

// LogPolicyWith is LogPolicy with other witnesses than those in force, as this node sees the cluster.
func (n *Node) LogPolicyWith(witnesses []audit.Witness) ([]byte, error) {
	info, err := n.Cluster()
	if err != nil {
		return nil, err
	}
	signers, err := n.logSigners()
	if err != nil {
		return nil, err
	}
	heads, err := n.Engine.Log().Heads()
	if err != nil {
		return nil, err
	}
	return audit.FormatPolicy(info.TrustDomain, heads[len(heads)-1].Tree, signers, witnesses)
}

// NextLog is the origin of the tree that the next year begins, and the keys that will sign it (C2SP vkeys): some witnesses have to
// know them before.
func (n *Node) NextLog() (origin string, keys []string, err error) {
	info, err := n.Cluster()
	if err != nil {
		return "", nil, err
	}
	heads, err := n.Engine.Log().Heads()
	if err != nil {
		return "", nil, err
	}
	next := machine.TreeAt(n.Time())
	if heads[len(heads)-1].Tree >= next { // else the leader is about to begin it
		next = strconv.Itoa(n.Now().UTC().Year() + 1)
	}
	origin = audit.Origin(info.TrustDomain, next)
	signers, err := n.logSigners()
	for _, s := range signers {
		key, kerr := audit.LogVerifierKey(origin, s.Key)
		keys, err = append(keys, key), errors.Join(err, kerr)
	}
	return origin, keys, err
}

// logSigners are the members with their log keys.
func (n *Node) logSigners() ([]audit.Signer, error) {
	members, err := View(n, machine.State.Members)
	if err != nil {
		return nil, err
	}
	return ListLogSigners(members)
}

// ListLogSigners returns the voting members with their log keys.
func ListLogSigners(members []machine.Member) (signers []audit.Signer, err error) {
	for _, m := range members {
		if !m.Votes() {
			continue
		}
		key, err := x509.ParsePKIXPublicKey(m.LogKey)
		if err != nil {
			return nil, fmt.Errorf("reading the log key of %s: %w", m.ID, err)
		}
		signers = append(signers, audit.Signer{Node: m.ID, Key: key})
	}
	return signers, nil
}

// LogEntries returns the exact bytes of up to n entries, all of one tree.
func (n *Node) LogEntries(_ context.Context, from int64, most int) ([][]byte, error) {
	entries, err := n.Engine.Log().Entries(from, most)
	return entries, translateLogError(err)
}

// LogNews returns when this node's log has an entry with this index, or a checkpoint counts that covers more entries of
// the whole log than signed. It may return early.
func (n *Node) LogNews(ctx context.Context, index, signed int64) error {
	var waiting sync.WaitGroup
	defer waiting.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	logged := make(chan error, 1)
	waiting.Go(func() { logged <- n.Engine.Log().Wait(ctx, index) })
	for {
		published := n.checkpointSignal.waitChannel()
		trees, err := n.LogTrees(ctx)
		if err != nil || SignedUpTo(trees) > signed {
			return err
		}
		select {
		case err := <-logged:
			return err
		case <-published:
		}
	}
}

// LogReceipt is the C2SP tlog-proof of an entry: the entry, its inclusion proof, and a checkpoint that counts. It waits
// for one that has the entry, as long as ctx lasts.
func (n *Node) LogReceipt(ctx context.Context, index int64) ([]byte, error) {
	info, err := n.Cluster()
	if err != nil {
		return nil, err
	}
	if err := n.Sync(ctx); err != nil {
		return nil, err
	}
	trees, err := n.LogTrees(ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range trees {
		position := index - t.First
		if position < 0 || position >= t.Size {
			continue
		}
		if position >= t.Signed && index < SignedUpTo(trees) { // nodes never go back to an older tree
			return nil, ErrNeverSigned
		}

		c, err := n.awaitCheckpoint(ctx, t.Tree, position+1)
		if err != nil {
			return nil, err
		}
		return n.buildReceipt(*info, c, position)
	}
	return nil, ErrNotFound
}

func (n *Node) buildReceipt(info machine.Cluster, c machine.Checkpoint, position int64) ([]byte, error) {
	t, err := n.Engine.Log().Tree(c.Tree)
	if err != nil {
		return nil, translateLogError(err)
	}
	entry, err := t.Entries(position, 1)
	if err != nil {
		return nil, translateLogError(err)
	}
	if len(entry) != 1 {
		return nil, ErrNotFound
	}
	proof, err := tlog.ProveRecord(c.Size, position, t)
	if err != nil {
		return nil, translateLogError(err)
	}
	return audit.FormatReceipt(position, entry[0], proof, c.Note(info.TrustDomain)), nil
}

// LogRoot is the root that a tree had at a size. Errors are those of LogTile.
func (n *Node) LogRoot(tree string, size int64) (root [audit.HashSize]byte, err error) {
	t, err := n.Engine.Log().Tree(tree)
	if err == nil && (size < 0 || size > t.Size()) { // another member can ask for any
		return root, ErrNotFound
	}
	if err == nil {
		root, err = tlog.TreeHash(size, t)
	}
	return root, translateLogError(err)
}

// LogEntry is the entry at a position of a tree; nil when the tree isn't that long. Errors are those of LogTile.
func (n *Node) LogEntry(tree string, position int64) (*audit.Entry, error) {
	t, err := n.Engine.Log().Tree(tree)
	if err != nil {
		return nil, translateLogError(err)
	}
	if position >= t.Size() {
		return nil, nil
	}
	found, err := t.Entries(position, 1)
	if err != nil || len(found) == 0 {
		return nil, translateLogError(err)
	}
	return audit.ParseEntry(found[0])
}

// FindLogEntry returns the entry at an index of the whole log, or nil if none of the trees has it.
func (n *Node) FindLogEntry(trees []LogTree, index int64) (*audit.Entry, error) {
	for _, t := range trees {
		if index >= t.First && index < t.First+t.Size {
			return n.LogEntry(t.Tree, index-t.First)
		}
	}
	return nil, nil
}

func translateLogError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, engine.ErrNoTree), errors.Is(err, tiles.ErrNoTile):
		return ErrNotFound
	case errors.Is(err, tiles.ErrPruned):
		return ErrPruned
	case errors.Is(err, tiles.ErrAbsent):
		return fmt.Errorf("this node is still fetching that part of the log: %w", ErrUnavailable)
	case errors.Is(err, tiles.ErrDamaged): // its path is for this node's log; another node has the file as it was
		return fmt.Errorf("%w: %w", err, ErrUnavailable)
	case errors.Is(err, index.ErrDamaged), errors.Is(err, index.ErrClosed):
		return fmt.Errorf("this node is rebuilding its index of the log: %w", ErrUnavailable)
	}
	return err
}
