package node

import (
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/machine"
)

// ForkRecord is the proof that the log has two histories, as a node keeps it across restarts.
type ForkRecord struct {
	Checkpoint []byte   `json:"checkpoint"` // of the other history, with its signatures; CBOR
	LocalRoot  []byte   `json:"local_root"`
	Signers    []string `json:"signers"`
	SignedBoth []string `json:"signed_both,omitempty"`
}

// forkMemory is a Memory that also keeps a ForkRecord.
type forkMemory interface {
	// Fork returns nil if there is none.
	Fork() (*ForkRecord, error)
	// KeepFork returns when the record is durable. Nil deletes it.
	KeepFork(*ForkRecord) error
}

// loadFork keeps a node stopped that had found a fork before it restarted. A record that can't be read counts as a fork.
func (n *Node) loadFork() {
	memory, canKeep := n.Memory.(forkMemory)
	if !canKeep {
		return
	}
	record, err := memory.Fork()
	if record == nil && err == nil {
		return
	}

	var proof *forkProof
	if err == nil {
		proof, err = record.decode()
	}
	if err != nil {
		proof = &forkProof{damage: err}
	}
	n.Log.Error("this node refuses all requests from now on", "error", proof)
	n.fork.Store(proof)
	n.isForkSaved = true
}

func (r *ForkRecord) decode() (*forkProof, error) {
	proof := &forkProof{signers: r.Signers, signedBoth: r.SignedBoth}
	if err := machine.Decode(r.Checkpoint, &proof.Checkpoint); err != nil {
		return nil, fmt.Errorf("decoding the saved checkpoint: %w", err)
	}
	if len(r.Signers) == 0 || len(r.LocalRoot) != len(proof.localRoot) {
		return nil, errors.New("the saved record is incomplete")
	}
	copy(proof.localRoot[:], r.LocalRoot)
	return proof, nil
}

// saveFork makes a proof durable, unless that is done.
func (n *Node) saveFork(proof *forkProof) error {
	memory, canKeep := n.Memory.(forkMemory)
	if !canKeep || n.isForkSaved {
		return nil
	}

	err := memory.KeepFork(&ForkRecord{
		Checkpoint: machine.Encode(proof.Checkpoint), LocalRoot: proof.localRoot[:],
		Signers: proof.signers, SignedBoth: proof.signedBoth,
	})
	if err != nil {
		return fmt.Errorf("saving the proof of two histories, which a restart would lose: %w", err)
	}
	n.isForkSaved = true
	return nil
}

// followFork saves a proof, and lets the node serve again once all who have signed the other history are removed.
func (n *Node) followFork(proof *forkProof) error {
	if proof.damage != nil {
		return nil
	}
	errSaving := n.saveFork(proof)

	// A state that is behind may lack a signer only because that node joined later. So only a removal counts.
	members, err := View(n, machine.State.Members)
	isLeft := func(signer string) bool {
		return !slices.ContainsFunc(members, func(m machine.Member) bool { return m.ID == signer && m.Retired })
	}
	if err != nil || slices.ContainsFunc(proof.signers, isLeft) {
		return errors.Join(errSaving, err)
	}

	if memory, canKeep := n.Memory.(forkMemory); canKeep {
		if err := memory.KeepFork(nil); err != nil {
			return fmt.Errorf("deleting the proof of two histories: %w", err)
		}
	}
	n.Log.Info("all nodes that have signed another history of the log are removed: this node answers again")
	n.fork.Store(nil)
	n.isForkSaved = false
	return nil
}
