package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/api/wire"
)

// findEpoch returns the epoch of a node's log. A restore begins a tree such as 2026-e2, in all releases.
func findEpoch(log *wire.Log) int {
	epoch := 1
	for _, tree := range log.Trees {
		_, suffix, _ := strings.Cut(tree.Name, "-e")
		if number, err := strconv.Atoi(suffix); err == nil {
			epoch = max(epoch, number)
		}
	}
	return epoch
}

// isOfSameRestore reports whether two nodes are in one epoch. A safe that has missed a restore gives the next one the same
// number, but the two clusters have no member in common.
func (n *nodeStatus) isOfSameRestore(other nodeStatus) bool {
	isCommon := func(key string) bool { return slices.Contains(other.logKeys, key) }
	return n.epoch == other.epoch && (n.epoch == 1 || slices.ContainsFunc(n.logKeys, isCommon))
}

// epochTroubles reports nodes that serve beside those of another restore.
func (s *clusterStatus) epochTroubles() []wire.Trouble {
	var firstNodes []nodeStatus // one of each group
	var groups []string
	for _, n := range slices.Concat(s.Nodes, s.outsiders) {
		switch i := slices.IndexFunc(firstNodes, n.isOfSameRestore); {
		case n.epoch == 0:
		case i >= 0:
			groups[i] += ", " + n.APIAddress
		default:
			firstNodes = append(firstNodes, n)
			groups = append(groups, fmt.Sprintf("epoch %d at %s", n.epoch, n.APIAddress))
		}
	}
	if len(groups) < 2 {
		return nil
	}

	slices.Sort(groups)
	return []wire.Trouble{{
		Cause: "epochs-differ", Severity: wire.SeverityCritical,
		Text: "nodes of different epochs or restores serve, so a code may work twice: " + strings.Join(groups, "; "),
		Fix:  `Switch off the nodes that you have given up. See "Old nodes stop by themselves" in disaster-recovery.md.`,
	}}
}
