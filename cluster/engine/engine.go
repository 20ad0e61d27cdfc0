package engine

import (
	"context"
	"errors"
	"fmt"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/internal/peer"
	"strongroom.internal/cluster/machine"
)

// Machine decides commands. Apply is called once for every committed command, in the committed order, on every node,
// and must give the same writes, entry and result each time. An error stops the node: a command of an unknown kind or
// version must never be skipped, or two versions drift apart.
//
// The engine owns what Apply returns; Apply must not keep tx or command.
type Machine interface {
	Apply(tx Tx, command []byte) (Applied, error)
	// Check says why a command must not be committed. Apply must decide every command that Check lets through, whatever the
	// state is: a node that is taken over must not be able to stop the others. The sender is the node that sends the command
	// to the leader; empty for an entry of the log, which may be old and of any node. now is the cluster's time in Unix
	// milliseconds. Each node calls it before it stores an entry.
	Check(command []byte, sender string, now int64) error
}

// Package machine specifies what it needs of an engine with these types. Every engine and every machine uses them.
type (
	Reader  = machine.Reader
	Tx      = machine.Tx
	LogHead = machine.LogHead
	Applied = machine.Applied
	NewTree = machine.NewTree
)

// Result answers Propose.
type Result struct {
	Data     []byte // what Finish returned
	Position uint64 // of the command: a view that WaitApplied(Position) let through contains it
}

// Engine is the contract of every engine. Methods are safe for concurrent use.
type Engine interface {
	// Propose returns when the command is committed on a majority, applied, and its log entry kept. An error is of
	// exactly one of two classes: ErrNoEffect (safe to propose again, anywhere) or ErrUnknown (it may have been or may
	// still be committed). The engine may put many commands into one commit. Commands are at most MaxCommand bytes.
	// Any node may propose; a follower forwards to the leader.
	Propose(ctx context.Context, command []byte) (Result, error)

	// View reads a consistent state that may be behind.
	View(fn func(Reader) error) error

	// Get reads one record of the newest state of this node. A View that reads only one record costs much more.
	// While commands are applied, Get has their writes before a View does.
	Get(key []byte) ([]byte, error)

	// Sync returns when a View on this node contains everything that was committed before the call (ReadIndex). Without
	// a majority it fails with ErrNoEffect.
	Sync(ctx context.Context) error

	// WaitApplied returns when a View contains the command at this position.
	WaitApplied(ctx context.Context, position uint64) error

	// Log reads the key-usage log as this node has it.
	Log() Log
}

// Log is the key-usage log as one node has it. Methods are safe for concurrent use.
type Log interface {
	// Heads are the heads of all trees, oldest first; the last is the one that grows.
	Heads() ([]audit.Head, error)
	// Tree reads a tree at the size that it has now. It answers ErrNoTree for a name that no tree has.
	Tree(name string) (*tiles.Reader, error)
	// Entries returns the exact bytes of up to n entries from an index on, those of one tree at most: what is asked for
	// past a tree's end is to be asked for again.
	Entries(from int64, n int) ([][]byte, error)
	// Search finds the entries of a tree that a query matches, except for pruned ones. A page has all of them up to its
	// end. Errors: ErrNoTree, index.ErrQuery, index.ErrOptions, and index.ErrDamaged while the node makes a new index.
	Search(ctx context.Context, tree string, q index.Query, o index.Options) (index.Page, error)
	// Wait returns when the log has an entry with this index.
	Wait(ctx context.Context, index int64) error
	// Health says what keeps this node from writing the log's files, or from having all of them.
	Health() error
	// Prune removes the files of entries of a tree below a position, but for what later entries' proofs need.
	Prune(tree string, position int64) error
}

// ErrNoTree: the log has no tree of that name.
var ErrNoTree = errors.New("there is no such tree in the log")

// MaxCommand bounds one command, in bytes.
const MaxCommand = 64 << 10

// The two classes of error that Propose never mixes. Errors wrap exactly one of them.
var (
	// ErrNoEffect: the command was not and will not be committed. Retrying is safe.
	ErrNoEffect = peer.ErrNoEffect
	// ErrUnknown: the command may have been committed. Retry it only with the same request id.
	ErrUnknown = peer.ErrUnknown
)

// ErrLeaderReplaced is an ErrUnknown: the command was sent to a leader that has been replaced. This node knows the new one, so
// it is a good place to retry.
var ErrLeaderReplaced = fmt.Errorf("%w: the leader was replaced before it answered", ErrUnknown)
