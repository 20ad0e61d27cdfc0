package node

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/internal/pace"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

const (
	// checkpointEvery is how often the leader has the log signed when there is news, unless its module is slow. Who waits for a
	// checkpoint asks for one at once, unless a TPM is busy: see signing_pace.go.
	checkpointEvery = time.Second
	// checkpointPollInterval is how often a caller that waits for a checkpoint looks whether there is one.
	checkpointPollInterval = 100 * time.Millisecond
	// signTimeout bounds one signature with the module, and its way into the log.
	signTimeout = 5 * time.Second
)

// SignedHead is what a node remembers of the last checkpoint that it signed.
type SignedHead struct {
	Tree string   `json:"tree"`
	Size int64    `json:"size"`
	Root [32]byte `json:"root"`
}

// headOfIntent returns the head that an intent asks the nodes to sign.
func headOfIntent(i machine.Intent) SignedHead {
	return SignedHead{Tree: i.Tree, Size: i.Size, Root: i.Root}
}

// Memory keeps what this node signed last, outside of the replicated state: a state that was rolled back can't make it
// sign another root at a size. It also keeps the feature level, for the next start.
type Memory interface {
	// Last is the zero SignedHead when there is none yet.
	Last() (SignedHead, error)
	// Keep returns when h is durable.
	Keep(h SignedHead) error
	// KeepLevel returns when the level is durable. A program that doesn't know it must not start this node.
	KeepLevel(machine.Level) error
}

// ErrRolledBack ends the node: see Node.Run.
var ErrRolledBack = errors.New("this node's state is not the one that the node has signed")

// runLogSigning is a node's part in the log's checkpoints, until ctx ends: it signs what is to be signed, and on the leader it
// asks for more when there is news. It tries again what fails; only a state that was rolled back is an error.
func (n *Node) runLogSigning(ctx context.Context) error {
	tick := time.Tick(checkpointEvery)
	proposeCheckpoint := n.skipBelowFloor(n.proposeCheckpointAsLeader)

	var trouble errorLogger
	for {
		const task = "signing the audit log"
		end := n.WatchTask(task, stallLimit)
		err := n.signPendingCheckpoint(ctx)
		if errors.Is(err, ErrRolledBack) {
			end()
			return err
		}
		n.upkeep.recordResult(task, err, time.Now())

		// A leader that can't sign, because it is still fetching its log or its module is away, asks the others all the same.
		trouble.warnOnce(ctx, n.Log, "signing the log", errors.Join(err, proposeCheckpoint(ctx), n.signMarkedState(ctx)))
		end()

		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		case <-n.Hooks.logChanged:
			n.Settle(ctx)
		}
		n.checkpointSignal.broadcast()
	}
}

func (n *Node) signPendingCheckpoint(ctx context.Context) error {
	info := n.cluster.Load()
	if info == nil || n.Memory == nil || n.fork.Load() != nil {
		return nil
	}
	i, err := n.awaitIntentToSign(ctx)
	if err != nil || i.Tree == "" {
		return err
	}
	failpoint.Hit("log-intent")
	ctx, cancel := context.WithTimeout(ctx, signTimeout)
	defer cancel()
	if may, err := n.checkAndPersistHead(ctx, headOfIntent(i)); err != nil || !may {
		return err
	}
	failpoint.Hit("log-remembered")
	key, err := n.Pool.Signer(ctx, hsm.KeyLog)
	if err != nil {
		return ModuleError("signing a checkpoint", err)
	}
	text := audit.CheckpointText(audit.Origin(info.TrustDomain, i.Tree), i.Size, i.Root)
	began, signing := time.Now(), checkpointSigning{intended: i.Time, began: n.Time()}
	lines, err := audit.Sign(n.Rand, text, audit.CosignerName(info.TrustDomain, n.NodeID), int64(i.Time)/1000, key)
	if err != nil {
		return ModuleError("signing a checkpoint", err)
	}
	sign := &machine.Sign{Tree: i.Tree, Size: i.Size, Root: i.Root, Effects: i.Effects, Log: lines.Log, Cosigner: lines.Cosigner}
	if sign.EffectsSignature, err = n.signWithLogKey(key, sign.EffectsText(info.TrustDomain)); err != nil {
		return ModuleError("signing a checkpoint", err)
	}
	signing.took = time.Since(began)
	n.lastSigning.Store(&signing)
	failpoint.Hit("log-signed")

	// A node signs below the floor too. The old nodes that still serve need a majority for their receipts.
	vote := machine.LogCommand{Time: n.Time(), Node: n.NodeID, Sign: sign}
	if _, err := n.Engine.Propose(ctx, vote.Encode()); err != nil {
		return translateEngineError(err)
	}
	failpoint.Hit("log-voted")
	return nil
}

// signMarkedState signs the state that the engine has marked, if there is one: other nodes take no state without the signatures
// of a majority.
func (n *Node) signMarkedState(ctx context.Context) error {
	if n.cluster.Load() == nil || n.fork.Load() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, signTimeout)
	defer cancel()
	return n.Members.SignState(func(text []byte) ([]byte, error) {
		key, err := n.Pool.Signer(ctx, hsm.KeyLog)
		if err != nil {
			return nil, ModuleError("signing the state", err)
		}
		return n.signWithLogKey(key, text)
	})
}

// signWithLogKey signs a text that is no checkpoint with the log key.
func (n *Node) signWithLogKey(key crypto.Signer, text []byte) ([]byte, error) {
	if _, ok := key.Public().(ed25519.PublicKey); ok {
		return key.Sign(n.Rand, text, crypto.Hash(0))
	}
	digest := sha256.Sum256(text)
	return key.Sign(n.Rand, digest[:], crypto.SHA256)
}

// checkAndPersistHead durably records what is about to be signed, and reports whether it may be signed. A head that was
// recorded before is signed again: it may never have got out. It returns false for an intent that is over: a node that has just
// started sees it again while it catches up. It returns errRootMismatch for a root that this node's log does not have.
func (n *Node) checkAndPersistHead(ctx context.Context, h SignedHead) (may bool, err error) {
	last, err := n.Memory.Last()
	if err != nil {
		return false, fmt.Errorf("reading what this node signed last: %w", err)
	}
	switch {
	case last == h:
		return true, nil
	case h.isBefore(last):
		// It had seen the noted intent committed. So a state with all that is committed has that intent, or a later one.
		if err := n.Sync(ctx); err != nil {
			return false, err
		}
		i, err := View(n, machine.State.Intent)
		if err != nil || !headOfIntent(i).isBefore(last) {
			return false, err
		}
		return false, rollbackError(last, headOfIntent(i))
	case h.Tree == last.Tree && h.Size == last.Size:
		return false, rollbackError(last, h)
	}
	if err := n.checkRootsAgainstOwnLog(last, h); err != nil {
		return false, err
	}
	if err := n.Memory.Keep(h); err != nil {
		return false, fmt.Errorf("saving the checkpoint that this node signs: %w", err)
	}
	return true, nil
}

// errRootMismatch: this node's log has another root at that size.
var errRootMismatch = errors.New("the root hash that this node is asked to sign doesn't match its own log")

// checkRootsAgainstOwnLog compares what is to be signed, and what was signed last, with the entries and tiles that this node
// holds. The intent's own root isn't enough: it may have come in a snapshot with the whole state, from a leader that made it up,
// and that one's signature and this one's would be a majority. A node that has yet to fetch its part of the log signs nothing.
func (n *Node) checkRootsAgainstOwnLog(last, h SignedHead) error {
	if last.Size > 0 {
		root, err := n.LogRoot(last.Tree, last.Size)
		switch {
		case errors.Is(err, ErrPruned): // long ago, then: nothing is left of it to compare
		case err != nil:
			return fmt.Errorf("reading the log that was signed last: %w", err)
		case root != last.Root:
			return rollbackError(last, SignedHead{Tree: last.Tree, Size: last.Size, Root: root})
		}
	}
	root, err := n.LogRoot(h.Tree, h.Size)
	if err != nil {
		return fmt.Errorf("reading the log that is to be signed: %w", err)
	}
	if root != h.Root {
		return fmt.Errorf("at size %d of tree %s, the root hash is %x, but this node computes %x: %w",
			h.Size, h.Tree, h.Root, root, errRootMismatch)
	}
	return nil
}

func (h SignedHead) isBefore(other SignedHead) bool {
	return h.Tree < other.Tree || h.Tree == other.Tree && h.Size < other.Size
}

func rollbackError(signed, state SignedHead) error {
	return fmt.Errorf("%w: size %d of tree %s with root %x was signed, and size %d of tree %s with root %x is in the state. "+
		`If the other nodes were rolled back, keep this disk, and see "After a snapshot rollback" in backup.md. `+
		"Otherwise, remove the node, and let a new one join",
		ErrRolledBack, signed.Size, signed.Tree, signed.Root, state.Size, state.Tree, state.Root)
}

// proposeCheckpointAsLeader begins a new tree with the new year, and proposes an intent to sign when the log has grown. Other
// nodes do nothing.
func (n *Node) proposeCheckpointAsLeader(ctx context.Context) error {
	if n.cluster.Load() == nil || !n.isLeader() || n.Members.ClockError() != nil {
		return nil
	}
	heads, err := n.Engine.Log().Heads()
	if err != nil {
		return err
	}
	head := heads[len(heads)-1]
	if year := machine.TreeAt(n.Time()); head.Size > 0 && head.Tree < year {
		return n.proposeLogCommand(ctx, machine.LogCommand{Begin: &machine.Begin{Tree: year}})
	}
	i, err := View(n, machine.State.Intent)
	if err != nil {
		return err
	}
	now, interval := n.Time(), pace.Interval(checkpointEvery, n.readLastSigning().took)
	if head.Size == 0 || !i.Due(head, now) || i.Published && now-i.Time < account.Time(interval.Milliseconds())*9/10 {
		return nil
	}
	if err := n.proposeLogCommand(ctx, machine.LogCommand{Intend: &machine.Intend{}}); err != nil {
		return err
	}
	failpoint.Hit("log-intended")
	return nil
}

func (n *Node) proposeLogCommand(ctx context.Context, cmd machine.LogCommand) error {
	cmd.Time, cmd.Node = n.Time(), n.NodeID
	_, err := n.proposeEncoded(ctx, cmd.Encode())
	return err
}

// latestCheckpoint returns the newest checkpoint of a tree that this node knows of; its size is 0 while there is none.
func (n *Node) latestCheckpoint(tree string) (machine.Checkpoint, error) {
	return View(n, func(r machine.State) (machine.Checkpoint, error) { return r.Checkpoint(tree) })
}

// proposeCheckpointIfDue proposes to sign the log as it is, unless that would be refused: many wait for one checkpoint, and look
// again and again while there is no majority.
func (n *Node) proposeCheckpointIfDue(ctx context.Context, i machine.Intent) error {
	if n.shouldDelayProposal(i) {
		return nil
	}

	heads, err := n.Engine.Log().Heads()
	if err != nil || !i.Due(heads[len(heads)-1], n.Time()) {
		return err
	}
	return n.proposeLogCommand(ctx, machine.LogCommand{Intend: &machine.Intend{}})
}

// awaitCheckpoint returns a checkpoint of the tree of at least that size, asking for one if need be.
func (n *Node) awaitCheckpoint(ctx context.Context, tree string, size int64) (machine.Checkpoint, error) {
	for {
		published := n.checkpointSignal.waitChannel()
		c, err := n.latestCheckpoint(tree)
		if err != nil || c.Size >= size {
			return c, err
		}
		i, err := View(n, machine.State.Intent)
		if err != nil {
			return c, err
		}
		if i.Tree != tree || i.Size < size {
			if err := n.proposeCheckpointIfDue(ctx, i); err != nil {
				return c, err
			}
		}
		select {
		case <-published:
		case <-time.After(checkpointPollInterval):
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return c, fmt.Errorf("waiting for a checkpoint: %w: %w", ctx.Err(), ErrUnavailable)
		}
	}
}
