package cli

import (
	"crypto/x509"
	"errors"
	"fmt"
	"path"
	"slices"

	"strongroom.internal/api/wire"
)

// explainWrongAddresses gives the real cause to each node that isn't where the cluster has it, or that shares its
// address. seen is the description from which s.Nodes were made.
func (s *clusterStatus) explainWrongAddresses(seen *wire.Cluster) {
	for i, member := range seen.Nodes {
		n := &s.Nodes[i]
		sharer := slices.IndexFunc(seen.Nodes, func(other wire.Node) bool {
			return other.Voter && other.ClusterAddress == member.ClusterAddress
		})
		isDisplaced := slices.ContainsFunc(seen.Nodes, func(other wire.Node) bool {
			return other.ID == n.answeredAs && other.APIAddress != member.APIAddress
		})

		switch {
		case !member.Voter && sharer >= 0:
			voter := seen.Nodes[sharer].ID
			n.markMisplaced(wire.Trouble{
				Text: fmt.Sprintf("it stays a learner, because node %s still has its address %s", voter, member.ClusterAddress),
				Fix:  fmt.Sprintf("If it replaces that node, run `strongroom node remove %s`.", voter),
			})
		case isDisplaced:
			n.markMisplaced(wire.Trouble{
				Text: fmt.Sprintf("the machine at its address %s calls itself node %s", n.APIAddress, n.answeredAs),
				Fix:  `A node can't move to an address that another member has. See "Swap addresses" in nodes.md.`,
			})
		case n.ID == seen.Node && n.unreachableReason != "" && !s.Quorum:
			n.markMisplaced(wire.Trouble{
				Text: "it runs, but doesn't answer at the address that the cluster has: " + n.unreachableReason,
				Fix:  `If all nodes have new addresses, they need cluster.peers. See "Change the IP address of a node" in nodes.md.`,
			})
		}
	}
}

// markMisplaced replaces what was learned at the node's address, which may be another node's answer, by a trouble.
func (n *nodeStatus) markMisplaced(t wire.Trouble) {
	*n = nodeStatus{
		ID: n.ID, Role: n.Role, APIAddress: n.APIAddress,
		ModuleSerial: n.ModuleSerial, ModuleKind: n.ModuleKind, ModuleProof: n.ModuleProof,
		unreachableReason: t.Text, unreachableFix: t.Fix,
	}
}

// findClaimedNodeID returns the id in a certificate that was refused for its host names, or "". Nothing proves that id.
func findClaimedNodeID(err error) string {
	refused, is := errors.AsType[x509.HostnameError](err)
	if !is || len(refused.Certificate.URIs) != 1 {
		return ""
	}
	return path.Base(refused.Certificate.URIs[0].Path)
}
