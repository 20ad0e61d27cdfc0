package machine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
)

// Move changes a node's addresses. The node signs it, so nobody else can send its traffic elsewhere. It needs no
// operator: at any address, others only talk with the holder of the node's key.
type Move struct {
	ID          string   `cbor:"1,keyasint"`
	ClusterAddr string   `cbor:"2,keyasint"`
	APIAddr     string   `cbor:"3,keyasint"`
	Names       []string `cbor:"4,keyasint,omitempty"` // see Member
	Number      uint32   `cbor:"5,keyasint"`           // counts this node's moves from 1, so that none can be replayed
	Signature   []byte   `cbor:"6,keyasint"`           // made with the node's identity key, over Text
}

const (
	maxAddresses = 18
	maxAddress   = 256 // bytes
)

// Text returns the statement of its new addresses that the node signs.
func (m *Move) Text(cluster string) string {
	b := fmt.Sprintf("strongroom move v1\ncluster: %s\nnode: %s\nnumber: %d\ncluster address: %s\napi address: %s\n",
		cluster, quoteASCII(m.ID), m.Number, quoteASCII(m.ClusterAddr), quoteASCII(m.APIAddr))
	for _, name := range m.Names {
		b += "name: " + quoteASCII(name) + "\n"
	}
	return b
}

func (m *Move) check(node string) error {
	all := append([]string{m.ClusterAddr, m.APIAddr}, m.Names...)
	if len(all) > maxAddresses || slices.ContainsFunc(all, func(s string) bool { return s == "" || len(s) > maxAddress }) {
		return errors.New("a node's addresses are missing, too long or too many")
	}
	return checkIsSender(m.ID, node)
}

// Outcome returns the outcome that the change of addresses would have: Done, Exists if another member has one of the
// addresses, or NotFound if the node isn't a member.
func (m *Move) Outcome(state State) (account.Outcome, error) {
	all, err := state.Members()
	known := account.NotFound
	for _, other := range all {
		switch {
		case other.Retired:
		case other.ID == m.ID:
			known = account.Done
		case other.ClusterAddr == m.ClusterAddr || other.APIAddr == m.APIAddr:
			return account.Exists, err
		}
	}
	return known, err
}

func (m *Move) decide(tx Tx, _ account.Time) (result decision, err error) {
	state := State{tx}
	result.entryDraft = entryDraft{
		operation: "move-node", subject: m.ID,
		detail: fmt.Sprintf("cluster %s, api %s", m.ClusterAddr, strings.Join(append([]string{m.APIAddr}, m.Names...), " ")),
	}
	info, _, err := state.Cluster()
	if err != nil {
		return result, err
	}
	old, err := readOrZero[Member](state, memberPrefix+m.ID)
	if err != nil {
		return result, err
	}
	if result.outcome, err = m.Outcome(state); err != nil || result.outcome != account.Done {
		return result, err
	}
	if m.Number != old.Moves+1 || !Signed(old.IdentityKey, m.Text(info.ID), m.Signature) {
		result.outcome = account.RefusedByPolicy
		return result, nil
	}
	old.ClusterAddr, old.APIAddr, old.Names, old.Moves = m.ClusterAddr, m.APIAddr, m.Names, m.Number
	result.write = func() { tx.Set([]byte(memberPrefix+m.ID), Encode(old)) }
	return result, nil
}
