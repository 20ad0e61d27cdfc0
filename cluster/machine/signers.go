package machine

import (
	"cmp"
	"slices"

	"strongroom.internal/cluster/audit"
)

// An auditor follows a change of the log's signers by its entry, under a checkpoint that a majority of the signers before it has
// signed. The newest checkpoint won't do once those nodes are gone. So the state keeps one for each change.

const (
	levelSignerChanges = 6

	handoversRecord     = "g/handovers"
	openHandoversRecord = "g/handovers-open" // there while one is open, so that other signatures don't read the list

	maxHandovers = 64
)

// Handover records a change of the nodes that sign the log, with the checkpoint that proves it to an auditor.
type Handover struct {
	Tree     string   `cbor:"1,keyasint"`
	Position int64    `cbor:"2,keyasint"` // of the first entry of its command
	Before   []string `cbor:"3,keyasint"` // the ids of the signers before it
	// Checkpoint covers the change, and has the most signatures of Before so far. It is nil until they are a majority.
	Checkpoint *Checkpoint `cbor:"4,keyasint,omitempty"`
	Signatures int         `cbor:"5,keyasint,omitempty"`
	// IsOpen is true while a later checkpoint could still have more signatures of the nodes in Before. Auditors can ask
	// for more than a majority.
	IsOpen bool `cbor:"6,keyasint,omitempty"`
}

// Handovers reads the last changes of signers, the oldest first.
func (s State) Handovers() ([]Handover, error) { return readOrZero[[]Handover](s, handoversRecord) }

// addSignerChange extends a decision by which a member starts or stops signing the log: it adds a log entry, and a
// Handover with which auditors can follow the change. member is the changed member.
func addSignerChange(tx Tx, result *decision, member Member) error {
	state := State{tx}
	if isOn, err := state.AtLeast(levelSignerChanges); err != nil || !isOn {
		return err
	}
	info, _, errCluster := state.Cluster()
	members, errMembers := state.Members()
	handovers, errHandovers := state.Handovers()
	if err := cmp.Or(errCluster, errMembers, errHandovers); err != nil {
		return err
	}

	head := tx.LogHead()
	next := Handover{Tree: head.Tree, Position: head.Size, IsOpen: true}
	var keys []string
	for _, old := range members {
		if old.Votes() {
			next.Before, keys = append(next.Before, old.ID), append(keys, old.cosignerKey(info.TrustDomain))
		}
	}

	change := audit.SignerChange{
		Key: member.cosignerKey(info.TrustDomain), IsRemoval: !member.Votes(), Before: audit.HashSigners(keys),
	}
	logged := decision{
		entryDraft: entryDraft{operation: audit.OpChangeSigners, subject: member.ID, detail: change.Detail()},
	}
	if !change.IsRemoval { // a removal is the act of a proposal, which adds itself
		if err := state.addApprovalOfNode(&logged, member.ID); err != nil {
			return err
		}
	}

	result.moreEntries = append(result.moreEntries, logged.entryDraft)
	writeMember := result.write
	result.write = func() {
		writeMember()
		writeHandovers(tx, append(handovers, next))
	}
	return nil
}

// addApprovalOfNode names, in result's log entries, the proposal that admitted a node. That is either the proposal to
// add this node, or the proposal to create or restore the cluster that listed it.
func (s State) addApprovalOfNode(result *decision, id string) error {
	order, found, err := s.readOrder("node/" + id)
	if err == nil && !found {
		err = scanRecords(s, orderPrefix, func(_ string, other Proposal) {
			if slices.ContainsFunc(other.FirstNodes(), func(n ApproveNode) bool { return n.Member.ID == id }) {
				order, found = other, true
			}
		})
	}
	if err != nil || !found {
		return err
	}
	return order.addAuthority(s, result)
}

// improveHandovers updates the proofs with which auditors follow recent changes of the log's signers. In each open
// Handover, the newest checkpoint replaces the stored one if more of the former signers have signed it, and they are a
// majority. agreed has the newest checkpoint's signatures.
func improveHandovers(tx Tx, tree string, agreed []Vote, voters map[string]Member) error {
	if open, err := tx.Get([]byte(openHandoversRecord)); err != nil || open == nil {
		return err
	}
	checkpoint, errCheckpoint := State{tx}.Checkpoint(tree)
	handovers, errHandovers := State{tx}.Handovers()
	if err := cmp.Or(errCheckpoint, errHandovers); err != nil {
		return err
	}
	var kept []Handover
	hasChanged := false
	for _, old := range handovers {
		handover := old.withCheckpoint(&checkpoint, agreed, voters)
		hasChanged = hasChanged || handover.Signatures != old.Signatures || handover.IsOpen != old.IsOpen
		kept = append(kept, handover)
		// nobody can follow past it, and earlier ones could only lead to removed nodes
		if !handover.IsOpen && handover.Checkpoint == nil {
			kept = nil
		}
	}
	if hasChanged {
		writeHandovers(tx, kept)
	}
	return nil
}

func (h Handover) withCheckpoint(checkpoint *Checkpoint, agreed []Vote, voters map[string]Member) Handover {
	if !h.IsOpen || checkpoint.Tree < h.Tree || checkpoint.Tree == h.Tree && checkpoint.Size <= h.Position {
		return h
	}
	signed, possible := 0, 0
	for _, id := range h.Before {
		if _, votes := voters[id]; votes && checkpoint.Tree == h.Tree {
			possible++
			signed += boolToInt(slices.ContainsFunc(agreed, func(v Vote) bool { return v.Node == id }))
		}
	}
	majority := audit.Majority(len(h.Before))
	if signed >= majority && signed > h.Signatures {
		h.Checkpoint, h.Signatures = checkpoint, signed
	}
	h.IsOpen = possible >= majority && possible > h.Signatures
	return h
}

func writeHandovers(tx Tx, handovers []Handover) {
	handovers = handovers[max(0, len(handovers)-maxHandovers):]
	tx.Set([]byte(handoversRecord), Encode(handovers))
	if slices.ContainsFunc(handovers, func(h Handover) bool { return h.IsOpen }) {
		tx.Set([]byte(openHandoversRecord), Encode(true))
	} else {
		tx.Delete([]byte(openHandoversRecord))
	}
}
