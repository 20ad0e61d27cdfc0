package machine

import (
	"fmt"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// LogCommand is about the signing of the key-usage log, or about the cluster's time. Exactly one pointer is set.
type LogCommand struct {
	Time account.Time `cbor:"1,keyasint"`
	Node string       `cbor:"2,keyasint"`

	Intend *Intend `cbor:"10,keyasint,omitempty"`
	Sign   *Sign   `cbor:"11,keyasint,omitempty"`
	Cosign *Cosign `cbor:"12,keyasint,omitempty"`
	Begin  *Begin  `cbor:"13,keyasint,omitempty"`

	CorrectClock *CorrectClock `cbor:"14,keyasint,omitempty"`
	Timestamp    *Timestamp    `cbor:"15,keyasint,omitempty"`
}

// Encode serialises the command for the engine to replicate.
func (c *LogCommand) Encode() []byte { return encode(aboutLog, c) }

// logKind is the interface that each type of operation in a LogCommand implements. A command that comes too late, or
// that is not right, changes nothing. An error stops the node.
type logKind interface {
	apply(tx Tx, cmd *LogCommand, info Cluster) (Applied, error)
}

// kind returns the operation that the command carries, which is its one non-nil field, or nil if there is none.
func (c *LogCommand) kind() logKind {
	switch {
	case c.Intend != nil:
		return c.Intend
	case c.Sign != nil:
		return c.Sign
	case c.Cosign != nil:
		return c.Cosign
	case c.Begin != nil:
		return c.Begin
	case c.CorrectClock != nil:
		return c.CorrectClock
	case c.Timestamp != nil:
		return c.Timestamp
	}
	return nil
}

func (c *LogCommand) origin() (node string, at account.Time) { return c.Node, c.Time }

// check requires a known kind, and that a new tree is named after the command's year. Any other name could be invalid
// in the log, or block all later trees.
func (c *LogCommand) check() error {
	if c.kind() == nil {
		return errKind
	}
	if c.Begin != nil && (c.Begin.Tree != TreeAt(c.Time) || c.Time < 0) { // "999" would come after all years to come
		return fmt.Errorf("the log's next tree can't be named %q", c.Begin.Tree)
	}
	return nil
}

func (c *LogCommand) apply(machine *Machine, tx Tx) (Applied, error) {
	info, founded, err := State{tx}.Cluster()
	if err != nil {
		return Applied{}, err
	}
	if !founded {
		return Applied{}, fmt.Errorf("a command about the log arrived before the cluster was created")
	}
	cmdKind := c.kind()
	if cmdKind == nil {
		return Applied{}, errKind
	}
	applied, err := cmdKind.apply(tx, c, info)
	if err != nil || applied.IsQuiet {
		return applied, err
	}
	c.callHooks(machine, State{tx})
	return applied, nil
}

// callHooks tells the node of a command that was applied.
func (c *LogCommand) callHooks(machine *Machine, state State) {
	if c.Sign != nil && machine.CheckpointSigned != nil {
		if newest, err := state.Checkpoint(c.Sign.Tree); err == nil && newest.Size > 0 {
			machine.CheckpointSigned(newest)
		}
	}
	if cosign := c.Cosign; cosign != nil && machine.Cosigned != nil &&
		max(len(cosign.Tree), len(cosign.VKey), len(cosign.Line)) <= MaxWitnessLine {
		machine.Cosigned(*cosign)
	}
	if machine.LogChanged != nil {
		machine.LogChanged()
	}
}

// Begin closes the log's current Merkle tree, and starts a new one.
type Begin struct {
	Tree string `cbor:"1,keyasint"`
}

// Operations about the log itself, as its entries name them. They are signed: never change one.
const (
	opEndTree = "end-tree"
)

// apply closes the log's Merkle tree and starts the next, whose first entry names the old tree's head. It asks the
// nodes to sign that head, so the old tree's last checkpoint comes before the new tree's first.
func (b *Begin) apply(tx Tx, cmd *LogCommand, info Cluster) (Applied, error) {
	name, head := b.Tree, tx.LogHead()
	old, err := State{tx}.Intent()
	if err != nil {
		return Applied{}, err
	}
	if name <= head.Tree || !old.Published && old.Tree != "" && old.Tree != head.Tree {
		return Applied{}, nil
	}

	first := &audit.Entry{
		Time: int64(cmd.Time), Operation: audit.OpBeginTree, Subject: name,
		Outcome: account.Done.String(), Node: cmd.Node,
	}
	last := *first
	last.Operation = opEndTree
	var ended audit.Head
	return Applied{
		Entries: []*audit.Entry{&last, first},
		NewTree: &NewTree{Name: name, At: 1, Closed: func(closed audit.Head) {
			ended = closed
			first.Detail = audit.CheckpointText(audit.Origin(info.TrustDomain, closed.Tree), closed.Size, closed.Root)
		}},
		Finish: func(int64) []byte {
			tx.Set([]byte(intentRecord), Encode(Intent{
				Tree: ended.Tree, Size: ended.Size, Root: ended.Root, Effects: head.Effects,
				Time: max(cmd.Time, old.Time),
			}))
			return nil
		},
	}, nil
}
