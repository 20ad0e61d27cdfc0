package audit

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The comments in which a followed policy remembers what C2SP tlog-policy has no line for.
const (
	// commentFollowed keeps an old receipt from bringing a removed node back.
	commentFollowed = "# Changes of nodes were followed up to: "
	// commentQuorum keeps a quorum above the majority while the cluster is too small to show it.
	commentQuorum = "# When nodes change, the number that must sign is at least: "
)

// FollowSignerChange returns the policy after the change that a receipt proves. Witnesses, comments and a quorum above the majority
// stay. If the policy is past the change, or has no group of exactly the nodes before it, it stays as it is and proved is nil.
// A receipt that applies and proves too little is ErrReceipt or ErrCheckpoint.
func FollowSignerChange(policy string, receipt []byte) (next string, proved *Receipt, err error) {
	p, err := ParsePolicy([]byte(policy))
	if err != nil {
		return "", nil, err
	}
	e, change, err := readUnverifiedChange(receipt)
	if err != nil {
		return "", nil, err
	}
	lines := policyLines(strings.Split(strings.TrimRight(policy, "\n"), "\n"))
	group := lines.findNodeGroup(change.Before)
	followed, _ := time.Parse(time.RFC3339, lines.findComment(commentFollowed)) // without it, any time is later
	if group == nil || e.Time < followed.UnixMilli() {
		return policy, nil, nil
	}
	staying := slices.DeleteFunc(slices.Clone(group.members), func(name string) bool { return lines.findWitnessKey(name) == change.Key })
	p.quorum = "none" // witnesses have to sign the export's checkpoint, and see only some of those before it
	if proved, err = VerifyReceipt(p, receipt); err == nil {
		err = group.checkConsent(proved, staying)
	}
	if err != nil {
		return "", nil, fmt.Errorf("the change of node %q in entry %d: %w", e.Subject, e.Index, err)
	}
	if change.IsRemoval {
		lines[group.line] = group.formatWith(staying)
		lines = slices.DeleteFunc(lines, func(line string) bool { return hasKeyOfCosigner(line, change.Key) })
	} else {
		lines[group.line] = group.formatWith(append(staying, e.Subject))
		lines = lines.insertAfterItsKind(group.line, []string{"witness", e.Subject, change.Key})
		lines = lines.insertAfterItsKind(len(lines), logLineOfCosigner(proved.Head.Origin, change.Key))
	}
	if group.atLeast > 0 {
		lines = lines.setComment(commentQuorum, strconv.Itoa(group.atLeast))
	}
	lines = lines.setComment(commentFollowed, time.UnixMilli(e.Time).UTC().Format(time.RFC3339Nano))
	next = strings.Join(lines, "\n") + "\n"
	if _, err := ParsePolicy([]byte(next)); err != nil {
		return "", nil, fmt.Errorf("the policy can't take the change of node %q in entry %d: %w", e.Subject, e.Index, err)
	}
	return next, proved, nil
}

// WithFormerSigners returns a policy to which any one node is enough, also a removed one that a receipt names. It tells a cluster's
// old checkpoint from a wrong file, and proves nothing to an auditor.
func (p *Policy) WithFormerSigners(receipts []string) *Policy {
	wider := &Policy{logs: slices.Clone(p.logs), quorum: "none"}
	for _, receipt := range receipts {
		if _, change, err := readUnverifiedChange([]byte(receipt)); err == nil && change.IsRemoval {
			prefix := p.logs[0].originPrefix
			raw := decodeVerifierKey(logLineOfCosigner(prefix, change.Key)[1])
			if !slices.ContainsFunc(wider.logs, func(k logKey) bool { return bytes.Equal(k.key, raw[1:]) }) {
				wider.logs = append(wider.logs, logKey{originPrefix: prefix, alg: raw[0], key: raw[1:]})
			}
		}
	}
	return wider
}

// ListNodes returns the sorted ids of a cluster's nodes whose cosignatures the policy knows.
func (p *Policy) ListNodes(trustDomain string) (ids []string) {
	for _, w := range p.witnesses {
		if id, isNode := strings.CutPrefix(w.Name(), CosignerName(trustDomain, "")); isNode {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// readUnverifiedChange reads the entry that VerifyReceipt would prove.
func readUnverifiedChange(receipt []byte) (*Entry, SignerChange, error) {
	encoded, _, _ := strings.Cut(strings.TrimPrefix(string(receipt), proofHeader+"\nextra "), "\n")
	raw, _ := base64.StdEncoding.DecodeString(encoded) // then it is no entry
	if e, err := ParseEntry(raw); err == nil && len(strings.Fields(e.Subject)) == 1 {
		if change, found := e.SignerChange(); found {
			return e, change, nil
		}
	}
	return nil, SignerChange{}, fmt.Errorf("%w: its log entry is not about a change of signers", ErrReceipt)
}

// nodeGroup is a policy's group of a cluster's nodes.
type nodeGroup struct {
	line     int
	name     string
	members  []string
	needsAll bool
	atLeast  int // 0: a majority
}

// countNeeded returns how many of so many nodes have to sign.
func (g *nodeGroup) countNeeded(nodes int) int {
	if g.needsAll {
		return nodes
	}
	return max(Majority(nodes), min(g.atLeast, nodes))
}

// checkConsent wants the operators' approval, and a majority of the old nodes. The node that is removed doesn't count.
func (g *nodeGroup) checkConsent(r *Receipt, staying []string) error {
	signed := slices.DeleteFunc(slices.Clone(staying), func(name string) bool { return !slices.Contains(r.Head.Signed, name) })
	if needed := max(Majority(len(g.members)), g.countNeeded(len(staying))); len(signed) < needed {
		return fmt.Errorf("%w: only %v have signed it, and %d of %v must sign a change of nodes",
			ErrCheckpoint, signed, needed, staying)
	}
	if r.Entry.FindDetail(DetailApprovers) == "" {
		return fmt.Errorf("%w: no operators have approved this change of nodes", ErrReceipt)
	}
	return nil
}

func (g *nodeGroup) formatWith(members []string) string {
	needed := strconv.Itoa(g.countNeeded(len(members)))
	if g.needsAll {
		needed = "all"
	}
	return fmt.Sprintf("group %s %s %s", g.name, needed, strings.Join(members, " "))
}
