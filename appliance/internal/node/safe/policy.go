package safe

import (
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
)

// TrustedRoster is what the safe knows of the cluster without asking a node: who must have signed what it does.
type TrustedRoster struct {
	ClusterID string `json:"cluster_id"`
	Number    uint32 `json:"number"`         // counts the changes
	Epoch     uint32 `json:"epoch,omitzero"` // the newest that a restore was prepared for: no two get the same
	wire.Roster
	Former map[uint32]wire.Roster `json:"former,omitzero"` // the operators before, by Number
	// Version is the newest version of the wrapping key, and Nodes are those that operators have approved it for.
	Version uint32              `json:"version,omitzero"`
	Nodes   []machine.KeyHolder `json:"nodes,omitzero"`
	Joined  []machine.KeyHolder `json:"joined,omitzero"` // since Version
	Gone    []string            `json:"gone,omitzero"`   // nodes that a version was not for, though they had keys

	// EverInSoftware says that the keys were copied to or from a safe in software.
	EverInSoftware bool `json:"ever_in_software,omitzero"`

	// Safes has what this safe and its copies have signed, and Changes the signed changes of the operators, oldest first.
	Safes   []machine.SafeStatement `json:"safes,omitempty"`
	Changes [][]byte                `json:"changes,omitempty"`
}

// RosterFile has the TrustedRoster, next to the configuration of the safe.
const RosterFile = "operators.json"

// Present returns the newest operators that the file has.
func (r *TrustedRoster) Present() (*machine.Roster, error) { return parseRoster(r.Roster, r.Number) }

func parseRoster(operators wire.Roster, number uint32) (*machine.Roster, error) {
	roster, err := api.Roster(&operators)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", RosterFile, err)
	}
	roster.Number = number
	return roster, nil
}

// errSignersForgotten comes with a retirement whose signatures can't be checked, because the file was written again
// after its signers had been replaced. The safe's keeper can stand in for them.
var errSignersForgotten = errors.New("the safe keeps a retired version of the wrapping key, " +
	"because its " + RosterFile + " no longer lists the operators who retired that version, " +
	"so their signatures can't be checked. Make a backup, run the drill, and then add --lose-backups to " +
	"`strongroom ceremony`")

// verifyOrder reads an order, and checks that these operators have signed it.
func (r *TrustedRoster) verifyOrder(order []byte) (*machine.Proposal, error) {
	var p machine.Proposal
	if err := machine.Decode(order, &p); err != nil {
		return nil, fmt.Errorf("reading an approved proposal: %w", err)
	}
	number, operators := r.Number, r.Roster
	// The safe may have to wait for nodes before it destroys a version. Their signatures protect it from former operators.
	if former, found := r.Former[p.Roster]; found && p.Act.RetireKey != nil {
		number, operators = p.Roster, former
	} else if p.Act.RetireKey != nil && p.Roster < r.Number {
		return &machine.Proposal{Act: machine.Command{RetireKey: p.Act.RetireKey}}, errSignersForgotten
	}
	roster, err := parseRoster(operators, number)
	if err != nil {
		return nil, err
	}
	if err := roster.Verify(r.ClusterID, &p); err != nil {
		return nil, fmt.Errorf("the safe refuses the proposal %s: %w. Compare the operators in %s with the real "+
			"ones. If a node reports false operators, investigate that node. If the file is old, delete it, "+
			"and run this command again", p.ID, err, RosterFile)
	}
	return &p, nil
}

// replaceOperators takes the operators that the former ones have approved.
func (r *TrustedRoster) replaceOperators(q *machine.SetRoster) {
	if r.Former == nil {
		r.Former = map[uint32]wire.Roster{}
	}
	r.Former[r.Number] = r.Roster
	r.Number++
	r.Roster = api.WireRoster(&q.Roster)
}

// ListRosterChanges returns the changes of the operators that a state has after those with this number. Each is an encoded proposal.
func ListRosterChanges(s machine.State, number uint32) (changes [][]byte, err error) {
	roster, _, err := s.Roster()
	for ; err == nil && number < roster.Number; number++ {
		next, found, err := s.NextRoster(number)
		if err == nil && !found {
			err = fmt.Errorf("the %s of this safe is older than the backup: use the newest copy", RosterFile)
		}
		if err != nil {
			return nil, err
		}
		changes = append(changes, machine.Encode(next))
	}
	return changes, err
}

// findNode finds a node by its id; nil if the safe doesn't know it.
func (r *TrustedRoster) findNode(id string) *machine.KeyHolder {
	all := slices.Concat(r.Joined, r.Nodes)
	if i := slices.IndexFunc(all, func(n machine.KeyHolder) bool { return n.ID == id }); i >= 0 {
		return &all[i]
	}
	return nil
}

// recordJoinedNode remembers a node that operators have let in.
func (r *TrustedRoster) recordJoinedNode(n machine.KeyHolder) {
	r.Joined = append(slices.DeleteFunc(r.Joined, func(old machine.KeyHolder) bool { return old.ID == n.ID }), n)
}

// recordKeyRotation records the nodes that operators have approved a version for. The others that have keys are gone for good.
func (r *TrustedRoster) recordKeyRotation(q *machine.RotateKey) {
	for _, n := range slices.Concat(r.Nodes, r.Joined) {
		if !slices.ContainsFunc(q.Nodes, func(m machine.KeyHolder) bool { return m.ID == n.ID }) && !slices.Contains(r.Gone, n.ID) {
			r.Gone = append(r.Gone, n.ID)
		}
	}
	r.Version, r.Nodes, r.Joined = q.Version, q.Nodes, nil
}

// canAdmitNode says whether an approval still lets a node in. Its signatures stay good after the node was removed. Somebody who has
// stolen the node could show it, to get the version that was made to lock them out.
func (r *TrustedRoster) canAdmitNode(a *machine.ApproveNode) bool {
	i := slices.IndexFunc(r.Nodes, func(n machine.KeyHolder) bool { return n.ID == a.Member.ID })
	return !slices.Contains(r.Gone, a.Member.ID) && (i < 0 || r.Nodes[i].Equal(a.Member.Holder()))
}

// canWrapForOffer says whether the newest version may be wrapped to a transport key: operators have named the node when they
// approved this version. The key is the one with which the node has joined, if its module keeps that. Otherwise the
// node's identity key has signed it. So no other node can put one of its own there, and only root on this node can.
func (r *TrustedRoster) canWrapForOffer(q *machine.OfferKey) bool {
	i := slices.IndexFunc(r.Nodes, func(n machine.KeyHolder) bool { return n.ID == q.Node })
	return i >= 0 && q.Version == r.Version && r.Nodes[i].Takes(q.Transport) &&
		machine.Signed(r.Nodes[i].Key, q.Text(r.ClusterID), q.Signature)
}

// isDestroyedByMajority says whether most nodes have signed that they have destroyed a version. Operators may have signed to retire it
// too early. The cluster refuses that then, but one node alone could still show their signatures.
func (r *TrustedRoster) isDestroyedByMajority(version, newest uint32, held [][]byte) bool {
	nodes, agree := map[string]bool{}, 0
	for _, n := range slices.Concat(r.Joined, r.Nodes) {
		if nodes[n.ID] {
			continue
		}
		nodes[n.ID] = true
		if slices.ContainsFunc(held, func(raw []byte) bool {
			var q machine.HoldKeys
			return machine.Decode(raw, &q) == nil && q.Node == n.ID && q.Destroyed(version, newest) &&
				machine.Signed(n.Key, q.Text(r.ClusterID), q.Signature)
		}) {
			agree++
		}
	}
	return agree >= audit.Majority(len(nodes))
}

// checkRotationIsCurrent refuses an approval that was carried out before, or that a newer one has replaced. A node that was removed
// since could show it, to get the version that was made to lock it out. It also refuses one that gives a node other
// keys than it has joined with: operators have signed what a node showed them, and may not have compared its hashes.
func (r *TrustedRoster) checkRotationIsCurrent(q *machine.RotateKey, have []uint32) error {
	for _, n := range q.Nodes {
		if known := r.findNode(n.ID); known != nil && !known.Equal(n) {
			return fmt.Errorf("the approval of version %d of the wrapping key names different keys for node %s from "+
				"those that it joined with. Investigate this node, and the one that has shown the proposal", q.Version, n.ID)
		}
	}
	same := slices.EqualFunc(q.Nodes, r.Nodes, machine.KeyHolder.Equal)
	if q.Version > r.Version && !slices.ContainsFunc(have, func(v uint32) bool { return v >= q.Version }) ||
		q.Version == r.Version && same {
		return nil
	}
	return fmt.Errorf("the node that answers shows an old approval, of version %d of the wrapping key. "+
		"Investigate this node, and leave it out of --nodes", q.Version)
}
