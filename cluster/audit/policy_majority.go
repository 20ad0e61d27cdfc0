package audit

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// WithMajorityAsQuorum returns a policy to which a majority of its quorum's nodes is enough too. A receipt is made as
// soon as a majority has signed, so it lacks the other nodes and the witnesses. If the quorum names only witnesses,
// all nodes of the policy count.
func (p *Policy) WithMajorityAsQuorum() *Policy {
	const either = "either quorum" // no name in a file has a space
	if p.quorum == "none" || p.quorum == either {
		return p
	}

	nodeSets := p.findNodeSets(p.quorum)
	if len(nodeSets) == 0 {
		isOutside := func(name string) bool { return !p.isNode(name) }
		nodeSets = [][]string{slices.DeleteFunc(slices.Collect(maps.Keys(p.witnesses)), isOutside)}
	}

	wider := &Policy{logs: p.logs, witnesses: p.witnesses, groups: maps.Clone(p.groups), quorum: either}
	quorums := []string{p.quorum}
	for i, nodes := range nodeSets {
		name := "majority " + strconv.Itoa(i)
		wider.groups[name] = witnessGroup{need: Majority(len(nodes)), members: nodes}
		quorums = append(quorums, name)
	}
	wider.groups[either] = witnessGroup{need: 1, members: quorums}
	return wider
}

// findNodeSets returns the nodes under a name of the policy. They are one set, unless the policy has a choice of
// groups, such as the nodes before and after a restore.
func (p *Policy) findNodeSets(name string) (sets [][]string) {
	if p.isNode(name) {
		return [][]string{{name}}
	}

	group, membersWithNodes := p.groups[name], 0
	for _, member := range group.members {
		if found := p.findNodeSets(member); len(found) > 0 {
			sets = append(sets, found...)
			membersWithNodes++
		}
	}

	isChoiceOfGroups := group.need == 1 && !slices.ContainsFunc(group.members, p.isNode)
	if isChoiceOfGroups || membersWithNodes <= 1 {
		return sets
	}
	return [][]string{slices.Concat(sets...)}
}

// isNode reports whether a name of the policy stands for a node, and not for a group or an outside witness.
func (p *Policy) isNode(name string) bool {
	trustDomain := strings.TrimSuffix(p.logs[0].originPrefix, Origin("", ""))
	w, found := p.witnesses[name]
	return found && strings.HasPrefix(w.Name(), CosignerName(trustDomain, ""))
}
