package audit

import (
	"errors"
	"strings"
)

// Operations of the first entry of a tree, but for the log's first tree. They are signed: never change one.
const (
	OpBeginTree = "begin-tree"
	// OpBeginEpoch: the cluster goes on from a backup or from its last node. The tree before may have had more entries, which
	// are lost.
	OpBeginEpoch = "begin-epoch"
)

// DetailNotRestored ends the detail of a deletion that a restore has caused, because earlier backup files were missing.
const DetailNotRestored = "missing from the restored backup"

// Before is what a tree's first entry says of the tree before it.
type Before struct {
	Origin string
	Size   int64
	Root   [HashSize]byte
	// Epoch says that the tree before wasn't ended, but cut off. Known is then the text of the newest checkpoint that anybody
	// had shown; empty: none that is newer than the end of the tree.
	Epoch bool
	Known string
}

// Begins says whether an entry is the first of a tree, and not of the log.
func (e *Entry) Begins() bool { return e.Operation == OpBeginTree || e.Operation == OpBeginEpoch }

// Before reads the detail of an entry that begins a tree. It has the three lines of the last checkpoint of the tree before. In a
// new epoch, those of the newest known checkpoint can follow.
func (e *Entry) Before() (b Before, err error) {
	text := e.Detail
	if b.Epoch = e.Operation == OpBeginEpoch; b.Epoch {
		if lines := strings.SplitAfterN(text, "\n", 4); len(lines) == 4 {
			text, b.Known = strings.Join(lines[:3], ""), lines[3]
		}
	}
	if b.Known != "" {
		if _, _, _, err := ParseCheckpointText(b.Known); err != nil {
			return b, errors.New("the text given as the newest known checkpoint is not a checkpoint of the log")
		}
	}
	b.Origin, b.Size, b.Root, err = ParseCheckpointText(text)
	return b, err
}
