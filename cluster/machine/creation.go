package machine

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// CreateCluster describes a new cluster. Operators sign it before the safe (the offline HSM) makes that cluster's keys.
// The command Found then creates the cluster.
type CreateCluster struct {
	TrustDomain string        `cbor:"1,keyasint"`
	Roster      Roster        `cbor:"2,keyasint"`
	Safe        []byte        `cbor:"3,keyasint"` // its key, PKIX DER
	SafeModule  string        `cbor:"4,keyasint"` // manufacturer, model and firmware
	SafeKind    ModuleKind    `cbor:"5,keyasint"`
	Nodes       []ApproveNode `cbor:"6,keyasint"`           // the first one makes the state
	SafeSerial  string        `cbor:"7,keyasint,omitempty"` // of a TPM
}

// MaxFirstNodes bounds the nodes with which a cluster or an epoch begins. An engine takes no more members.
const MaxFirstNodes = 7

// FirstNodes returns the initial nodes that a proposal to create or restore a cluster lists, or nil for other
// proposals. The first of them builds the initial state.
func (p *Proposal) FirstNodes() []ApproveNode {
	switch {
	case p.Act.CreateCluster != nil:
		return p.Act.CreateCluster.Nodes
	case p.Act.BeginEpoch != nil:
		return p.Act.BeginEpoch.Nodes
	}
	return nil
}

func (q *CreateCluster) textLines(State) ([]string, error) {
	kind := "hardware"
	if q.SafeKind != KindHardware {
		kind = "software: it can be copied without going missing, and a ceremony's machine sees its keys"
	}
	lines := []string{"act: create-cluster", "trust domain: " + quoteASCII(q.TrustDomain)}
	for _, operator := range q.Roster.Operators {
		lines = append(lines, fmt.Sprintf("operator: %s, key %s", quoteASCII(operator.Name), operator.Fingerprint()))
	}
	lines = append(lines, fmt.Sprintf("approvals: %d", q.Roster.Approvals),
		fmt.Sprintf("safe: key SHA-256 %x", sha256.Sum256(q.Safe)), "safe module: "+quoteASCII(q.SafeModule), "safe kind: "+kind)
	if q.SafeSerial != "" {
		lines = append(lines, "safe serial: "+quoteASCII(q.SafeSerial))
	}
	return append(lines, describeFirstNodes(q.Nodes)...), nil
}

func (q *CreateCluster) check(string) error {
	if !q.SafeKind.IsValid() {
		return fmt.Errorf("the safe (the offline module) must be labelled as hardware or software, not %q", q.SafeKind)
	}
	if slices.ContainsFunc(q.Nodes, func(n ApproveNode) bool { return n.Member.HasModule(q.Safe, q.SafeSerial) }) {
		return errors.New("a node uses the same module as the safe, which must stay offline: " +
			"give the node an HSM or TPM of its own")
	}
	return checkFirstNodes(q.Nodes)
}

// SafeLabel returns the safe's label as the operators have signed it.
func (q *CreateCluster) SafeLabel() *SafeLabel {
	return &SafeLabel{Kind: q.SafeKind, EverInSoftware: q.SafeKind == KindSoftware, TPMSerial: q.SafeSerial}
}

func (q *CreateCluster) orderName(uint32) string { return "creation" }

func (q *CreateCluster) changedRecord() string { return clusterRecord }

// decide always refuses to create a cluster from within a running one. Only the first command, Found, can create it.
func (q *CreateCluster) decide(Tx, account.Time) (decision, error) {
	return decision{entryDraft: entryDraft{operation: opFoundCluster}, outcome: account.Exists}, nil
}

// isAsOrdered reports whether the command creates exactly the cluster that enough operators have signed for. This keeps
// the first node from changing the operators, the safe (the offline HSM) or a node's keys.
func (f *Found) isAsOrdered() bool {
	act := f.Order.Act.CreateCluster
	return f.Roster != nil && bytes.Equal(Encode(f.Roster), Encode(act.Roster)) &&
		act.Roster.Verify(f.Cluster.ID, f.Order) == nil &&
		f.Cluster.TrustDomain == act.TrustDomain && bytes.Equal(f.Cluster.Safe, act.Safe) &&
		bytes.Equal(Encode(f.SafeLabel), Encode(act.SafeLabel())) &&
		bytes.Equal(Encode(f.Member), Encode(act.Nodes[0].FirstMember()))
}

// addOrder extends the decision to create the cluster: it logs and stores the operators' approval, and admits the other
// nodes.
func (f *Found) addOrder(tx Tx, result *decision, now account.Time) {
	act := f.Order.Act.CreateCluster
	order := act.Roster.finishOrder(f.Cluster.ID, *f.Order, now)
	result.moreEntries = append(result.moreEntries,
		entryDraft{operation: "set-operators", detail: act.Roster.String()},
		entryDraft{
			operation: "approve-act", subject: order.ID,
			detail: fmt.Sprintf("act: create-cluster, text sha256 %x; approved by %q",
				sha256.Sum256([]byte(order.Text)), order.Yes),
		})
	result.moreEntries = append(result.moreEntries, laterNodeEntries(act.Nodes, act.TrustDomain)...)
	writeCluster := result.write
	result.write = func() {
		writeCluster()
		writeLaterNodes(tx, act.Nodes, []uint32{1})
		tx.Set([]byte(orderPrefix+act.orderName(0)), Encode(order))
		tx.Set([]byte(proposalPrefix+order.ID), Encode(order))
	}
}

// finishOrder marks a proposal as completed, after its signatures have been verified. It recomputes the text and the
// approvers, because the signatures don't cover those fields.
func (r *Roster) finishOrder(cluster string, order Proposal, now account.Time) Proposal {
	order.Text, _ = r.OrderText(cluster, &order) // Verify has written it before
	order.Needed, order.Outcome, order.Ended, order.Yes, order.No = r.Approvals, account.Done.String(), now, nil, nil
	for _, operator := range r.Operators {
		if operator.Signed(ActNamespace, order.Text, order.Signatures[operator.Name]) == nil {
			order.Yes = append(order.Yes, operator.Name)
		}
	}
	return order
}

// FirstMember returns the member record of the node that creates or restores the cluster. That node counts as joined
// from the start.
func (a *ApproveNode) FirstMember() Member {
	member := a.LabelledMember()
	member.Joined = true
	return member
}

// describeFirstNodes describes the initial nodes of a new or restored cluster, for the text that operators sign.
func describeFirstNodes(nodes []ApproveNode) (lines []string) {
	for _, node := range nodes {
		lines = append(lines, node.nodeLines()...)
	}
	return lines
}

// checkFirstNodes validates the nodes with which a cluster or an epoch begins. There must be 1 to MaxFirstNodes, with
// distinct ids and modules, and without the fields that only an existing member has.
func checkFirstNodes(nodes []ApproveNode) error {
	if len(nodes) == 0 || len(nodes) > MaxFirstNodes {
		return fmt.Errorf("a cluster begins with 1 to %d nodes, not %d", MaxFirstNodes, len(nodes))
	}
	var members []Member
	for _, node := range nodes {
		member := node.Member
		if err := node.check(""); err != nil {
			return err
		}
		if member.Joined || member.Retired || member.Moves > 0 || len(member.Names) > 0 {
			return fmt.Errorf("node %q is not new: a cluster can't begin with a node that has joined, "+
				"moved or been removed before", member.ID)
		}
		if slices.ContainsFunc(members, func(other Member) bool { return other.ID == member.ID }) {
			return fmt.Errorf("node %q is listed twice", member.ID)
		}
		members = append(members, member)
	}
	return CheckDistinctModules(members)
}

// laterNodeEntries returns the log entries that admit the initial nodes of a new or restored cluster, except the first.
func laterNodeEntries(nodes []ApproveNode, trustDomain string) (entries []entryDraft) {
	for _, node := range nodes[1:] {
		member := node.LabelledMember()
		entries = append(entries, entryDraft{
			operation: "admit-node", key: hsm.KeyWrapping, subject: member.ID, detail: member.admissionDetail(),
		})
		entries = append(entries, member.joinEntries(trustDomain)...)
	}
	return entries
}

// writeLaterNodes stores the initial nodes of a new or restored cluster as members, except the first. The leader adds
// them to Raft when they run.
func writeLaterNodes(tx Tx, nodes []ApproveNode, versions []uint32) {
	for _, node := range nodes[1:] {
		tx.Set([]byte(memberPrefix+node.Member.ID), Encode(node.LabelledMember()))
		tx.Set([]byte(heldPrefix+node.Member.ID), Encode(HoldKeys{Node: node.Member.ID, Versions: versions}))
	}
}
