package datadir

import (
	"encoding/json"
	"fmt"
	"path/filepath"

	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/node"
)

// Founding is the progress of the creation of a cluster: with it on disk, an interrupted init goes on where
// it was. It holds no secret; the keys in the command are sealed.
type Founding struct {
	Format   int           `json:"format"`
	Identity node.Identity `json:"identity"`
	Command  []byte        `json:"command"` // the first of the engine
}

// ReadFounding returns nil when there is none.
func ReadFounding(dir string) (*Founding, error) {
	var f Founding
	found, err := ReadRecord(dir, FoundingFile, &f)
	if err != nil || !found {
		return nil, err
	}
	if f.Format != 1 {
		return nil, fmt.Errorf("reading the node's %s: format %d is not known", FoundingFile, f.Format)
	}
	return &f, nil
}

// Write makes the record durable.
func (f *Founding) Write(dir string) error {
	raw, err := json.Marshal(f)
	if err != nil {
		return fmt.Errorf("encoding the new cluster: %w", err)
	}
	return durable.WriteFile(filepath.Join(dir, FoundingFile), raw, 0o600)
}

// JoinFile has a node's request to join, until it has joined.
const JoinFile = "join.json"

// Files of a restore in the data directory.
const (
	EpochFile = "begin-epoch.json"
	EpochText = "begin-epoch.txt" // what operators sign

	RevocationsText = "revocations.txt" // the list whose hash is in EpochText
)

// EpochRecord has the progress of a restore. It is removed at the end.
type EpochRecord struct {
	Format  int    `json:"format"`
	Cluster string `json:"cluster"`
	Order   []byte `json:"order"` // machine.Proposal, CBOR
	// Rehearsal is the safe's signed result of reading the backup, in CBOR. It saves the next run from repeating that.
	Rehearsal []byte `json:"rehearsal,omitempty"`
	// Revocations is the revocation.List that the order names, in CBOR.
	Revocations []byte `json:"revocations,omitempty"`
	// Identity is set when the disk is ready. From then on, this node can't serve before the epoch has begun.
	Identity *node.Identity `json:"identity,omitempty"`
}

// Write makes the record durable.
func (e *EpochRecord) Write(dir string) error {
	raw, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, EpochFile), raw, 0o600)
}
