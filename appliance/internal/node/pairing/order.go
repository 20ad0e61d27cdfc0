package pairing

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/node/revocation"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// Order is the act that creates or restores a cluster, with all that is needed to check it while no cluster runs.
type Order struct {
	ClusterID   string           `cbor:"1,keyasint"`
	TrustDomain string           `cbor:"2,keyasint"`
	Roster      machine.Roster   `cbor:"3,keyasint"` // who signs it
	Proposal    machine.Proposal `cbor:"4,keyasint"`
	// RosterChanges lead from a backup's roster to Roster, if that is newer.
	RosterChanges [][]byte `cbor:"5,keyasint,omitempty"`
	// Revocations is the list that a restore's act names; nil if it names none.
	Revocations *revocation.List `cbor:"6,keyasint,omitempty"`
}

// Validate checks that the order's text says what the order does.
func (o *Order) Validate() error {
	if err := o.Roster.ValidateInUse(); err != nil {
		return err
	}
	if len(o.Nodes()) == 0 {
		return errors.New("the request neither creates nor restores a cluster")
	}
	if create := o.Proposal.Act.CreateCluster; create != nil {
		if create.TrustDomain != o.TrustDomain || !bytes.Equal(machine.Encode(create.Roster), machine.Encode(o.Roster)) {
			return errors.New("the request's operators or trust domain differ from the text to be signed")
		}
	}
	if restore := o.Proposal.Act.BeginEpoch; restore != nil {
		if err := o.Revocations.CheckIsSigned(restore); err != nil {
			return err
		}
	}
	text, err := o.Roster.OrderText(o.ClusterID, &o.Proposal)
	if err == nil && text != o.Proposal.Text {
		err = errors.New("the request doesn't match the text to be signed")
	}
	return err
}

// Nodes are those with which the cluster begins. The first one makes the state.
func (o *Order) Nodes() []machine.ApproveNode { return o.Proposal.FirstNodes() }

// FindNode finds a node by its identity key (PKIX DER); nil if the order doesn't have it.
func (o *Order) FindNode(identityKey []byte) *machine.ApproveNode {
	nodes := o.Nodes()
	i := slices.IndexFunc(nodes, func(n machine.ApproveNode) bool { return bytes.Equal(n.Member.IdentityKey, identityKey) })
	if i < 0 {
		return nil
	}
	return &nodes[i]
}

// FindOperator finds an operator by their SSH key; nil if the order doesn't have them.
func (o *Order) FindOperator(key []byte) *machine.Operator {
	i := slices.IndexFunc(o.Roster.Operators, func(x machine.Operator) bool { return bytes.Equal(x.Key, key) })
	if i < 0 {
		return nil
	}
	return &o.Roster.Operators[i]
}

// AddSignatures adds those of the signatures, by operators' names, that are right. It drops all others, also those that it had.
func (o *Order) AddSignatures(more map[string][]byte) {
	p := &o.Proposal
	had := p.Signatures
	p.Yes, p.Signatures = nil, map[string][]byte{}
	for _, operator := range o.Roster.Operators {
		for _, signature := range [][]byte{had[operator.Name], more[operator.Name]} {
			if operator.Signed(machine.ActNamespace, p.Text, signature) == nil {
				p.Yes, p.Signatures[operator.Name] = append(p.Yes, operator.Name), signature
				break
			}
		}
	}
}

// IsApproved reports whether enough operators have signed.
func (o *Order) IsApproved() bool { return o.Roster.Verify(o.ClusterID, &o.Proposal) == nil }

// CheckCertificates checks what the first node has made: each node has a certificate of its own key, from one authority. That of a
// new cluster names the safe.
func (o *Order) CheckCertificates(c Certificates) error {
	refuse := func(what string) error {
		return fmt.Errorf("node %s has made %s. Don't use that machine, and find out why", o.Nodes()[0].Member.ID, what)
	}
	authority := ParseCertificate(c.Authority)
	if create := o.Proposal.Act.CreateCluster; authority == nil || create != nil && !node.NamesSafe(authority, create.Safe) {
		return refuse("an authority that doesn't name the safe")
	}
	for _, n := range o.Nodes() {
		leaf := ParseCertificate(c.Chains[n.Member.ID])
		if leaf == nil || leaf.CheckSignatureFrom(authority) != nil || !bytes.Equal(leaf.RawSubjectPublicKeyInfo, n.Member.IdentityKey) {
			return refuse("no certificate for the key of node " + n.Member.ID)
		}
	}
	return nil
}

// ParseCertificate reads the first certificate in PEM; nil if there is none.
func ParseCertificate(text []byte) *x509.Certificate {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil
	}
	certificate, _ := x509.ParseCertificate(block.Bytes)
	return certificate
}

// Code is what the other operators need to sign the order, and to connect afterwards.
func (o *Order) Code() ClusterCode {
	s := summary{ClusterID: o.ClusterID, TrustDomain: o.TrustDomain, Operators: o.Roster.Operators, Approvals: o.Roster.Approvals}
	for _, n := range o.Nodes() {
		s.Nodes = append(s.Nodes, nodeSummary{n.Member.ID, n.Member.APIAddr, n.Member.IdentityKey, n.Member.LogKey})
	}
	code := s.code()
	code.Order = NewDigest([]byte(o.Proposal.Text))
	return code
}

// NewClusterCode returns the code of a cluster as one of its nodes describes it.
func NewClusterCode(seen *wire.Cluster) (ClusterCode, error) {
	roster, err := api.Roster(&wire.Roster{Operators: seen.Operators, Approvals: seen.Approvals})
	if err != nil {
		return ClusterCode{}, fmt.Errorf("reading the operators of the cluster: %w", err)
	}
	s := summary{ClusterID: seen.ID, TrustDomain: seen.TrustDomain, Operators: roster.Operators, Approvals: roster.Approvals}
	for _, n := range seen.Nodes {
		s.Nodes = append(s.Nodes, nodeSummary{n.ID, n.APIAddress, n.IdentityKey, n.LogKey})
	}
	return s.code(), nil
}

// summary is what an order and all nodes of its cluster must agree on.
type summary struct {
	ClusterID   string
	TrustDomain string
	Operators   []machine.Operator
	Approvals   int
	Nodes       []nodeSummary
}

type nodeSummary struct {
	ID, APIAddress      string
	IdentityKey, LogKey []byte
}

func (s summary) code() ClusterCode {
	slices.SortFunc(s.Nodes, func(a, b nodeSummary) int { return cmp.Compare(a.ID, b.ID) })
	code := ClusterCode{Summary: NewDigest(append([]byte("strongroom cluster summary v1\n"), machine.Encode(s)...))}
	for _, n := range s.Nodes {
		code.Addresses = append(code.Addresses, n.APIAddress)
	}
	return code
}
