package machine

import (
	"bytes"
	"errors"
	"fmt"

	"strongroom.internal/cluster/account"
)

// A node that was offline doesn't know the nodes that joined meanwhile, and one of them may be the leader. Another node
// could lie about them, so it has to show proof, called an admission: the signed order that admitted the node, preceded
// by the signed changes of the operators since the cluster was created.

// Admission returns the encoded proof that operators have admitted a member, or nil if the state no longer has it.
func (*Machine) Admission(reader Reader, node string) ([]byte, error) {
	state := State{reader}
	member, _, err := readRecord[Member](state, memberPrefix+node)
	if err != nil {
		return nil, err
	}
	last, found, err := state.findAdmission(node)
	if err != nil || !found || !bytes.Equal(last.Act.ApproveNode.Member.IdentityKey, member.IdentityKey) {
		return nil, err
	}
	var orders []Proposal
	for number := range last.Roster {
		next, found, err := state.NextRoster(number)
		if err != nil {
			return nil, err
		}
		if found { // nobody has signed the first one of an earlier release
			orders = append(orders, next)
		}
	}
	return Encode(append(orders, last)), nil
}

// findAdmission finds the newest proposal that has let a node in.
func (s State) findAdmission(node string) (order Proposal, found bool, err error) {
	all, err := s.Proposals()
	for _, other := range all {
		if approval := other.Act.ApproveNode; approval != nil && approval.Member.ID == node &&
			other.Outcome == account.Done.String() && other.Ended >= order.Ended {
			order, found = other, true
		}
	}
	return order, found, err
}

// Admitted verifies that a node may be a member, and returns its identity key (PKIX DER). If the state doesn't know the
// node, it checks admission, which is the operators' signed approval as another node has sent it. A cluster of an
// earlier release may have no operators to check that against: for an unknown node, it then returns a nil key and no
// error.
func (*Machine) Admitted(reader Reader, node string, admission []byte) (key []byte, err error) {
	state := State{reader}
	member, found, err := readRecord[Member](state, memberPrefix+node)
	if err != nil || found && !member.Retired {
		return member.IdentityKey, err
	}
	if found {
		return nil, fmt.Errorf("node %s was removed", node)
	}

	roster, found, err := state.Roster()
	if err != nil || !found {
		return nil, err
	}
	if own, found, err := state.findAdmission(node); err != nil || found {
		return own.Act.ApproveNode.Member.IdentityKey, err
	}

	info, _, err := state.Cluster()
	if err != nil {
		return nil, err
	}
	var orders []Proposal
	if err := Decode(admission, &orders); err != nil {
		return nil, fmt.Errorf("reading the admission of node %s: %w", node, err)
	}

	for _, order := range orders {
		if order.Roster < roster.Number { // it was before this state
			continue
		}
		if err := roster.Verify(info.ID, &order); err != nil {
			return nil, fmt.Errorf("the admission of node %s: %w", node, err)
		}
		if next := order.Act.SetRoster; next != nil {
			next.Roster.Number = roster.Number + 1
			roster = next.Roster
		} else if approval := order.Act.ApproveNode; approval != nil && approval.Member.ID == node {
			return approval.Member.IdentityKey, nil
		}
	}
	return nil, errors.New("node " + node + " is not a member, and operators haven't approved adding it")
}

// Introduced returns, by node id, the identity keys (PKIX DER) of the members and of the nodes that operators have
// approved. A joining node needs both, because any of them may be the leader by the time it is added.
func (s State) Introduced() (map[string][]byte, error) {
	keys := map[string][]byte{}
	err := scanRecords(s, orderPrefix+"node/", func(id string, p Proposal) { keys[id] = p.Act.ApproveNode.Member.IdentityKey })
	members, merr := s.Members()
	for _, member := range members {
		if keys[member.ID] = member.IdentityKey; member.Retired {
			delete(keys, member.ID)
		}
	}
	return keys, errors.Join(err, merr)
}
