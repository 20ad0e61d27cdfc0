package provision

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/node/pairing"
	"strongroom.internal/cluster/node"
)

// Admission is what `node admit` is told with a pairing code.
type Admission struct {
	Node    pairing.NodeCode
	Cluster *wire.Cluster // as one of its nodes describes it
	SafeKey string        // see bootstrap.JoinOptions
}

// Candidate is a node that asks to join a cluster.
type Candidate struct {
	Request  *wire.JoinRequest  // which operators have to approve
	Settings *wire.NodeSettings // nil: it hasn't told them
}

// PointAtCluster pairs a waiting node, and has it ask a cluster to let it in.
func (o *Operator) PointAtCluster(ctx context.Context, a Admission) (*Candidate, error) {
	authority, err := client.Folder(o.Profile.Credentials).Authority()
	if err != nil {
		return nil, err
	}
	if err := checkSafeKey(authority, a); err != nil {
		return nil, err
	}
	n, err := o.pairNode(ctx, a.Node)
	if err != nil {
		return nil, err
	}
	defer n.Close()
	if err := errors.Join(n.checkFitsCluster(a.Cluster), pairedNodes{n}.checkClocks()); err != nil {
		return nil, err
	}
	if err := o.checkReachesCluster(ctx, n, a.Cluster); err != nil {
		return nil, err
	}

	settings, err := pairing.GetSettings.Call(ctx, n.Client, pairing.None{})
	if err != nil {
		return nil, err
	}

	cluster := pairing.Cluster{Authority: authority, SafeKey: a.SafeKey, ApprovalKey: a.Cluster.ApprovalKey}
	for _, member := range a.Cluster.Nodes {
		cluster.Peers = append(cluster.Peers, member.APIAddress)
	}
	_, err = pairing.Join.Call(ctx, n.Client, cluster)
	return &Candidate{Request: &n.Request, Settings: &settings}, err
}

// checkSafeKey finds now what the new node would find after the ceremony.
func checkSafeKey(authority []byte, a Admission) error {
	root, sum := pairing.ParseCertificate(authority), fmt.Sprintf("%x", sha256.Sum256(a.Cluster.SafeKey))
	switch {
	case a.Cluster.SafeKey == nil || root == nil:
		return nil
	case a.SafeKey != "" && !strings.EqualFold(a.SafeKey, sum):
		return fmt.Errorf("--safe-key: the cluster's safe has the key SHA-256 %s, which is not the one that you gave", sum)
	case a.SafeKey == "" && len(root.URIs) > 0 && !node.NamesSafe(root, a.Cluster.SafeKey):
		return fmt.Errorf("the cluster has changed its safe since it was created. "+
			"If `strongroom ceremony` shows the key SHA-256 %s for your safe, "+
			"run this command again with --safe-key %[1]s", sum)
	}
	return nil
}

func (n *pairedNode) checkFitsCluster(seen *wire.Cluster) error {
	id := n.Request.Node
	switch {
	case n.KnownLevel < seen.FeatureLevel:
		return fmt.Errorf("node %s runs release %.64q, which is too old for the cluster: install %.64q on it", id, n.Version, seen.Version)
	case slices.ContainsFunc(seen.Nodes, func(m wire.Node) bool { return !strings.HasPrefix(m.Module, n.ModuleKind+" ") }):
		return fmt.Errorf("node %s has a module of the kind %s, and the cluster's nodes don't. TPMs and tokens can't be in one cluster", id, n.ModuleKind)
	}
	return nil
}

// checkReachesCluster only warns of single members: the new node may replace one that is dead.
func (o *Operator) checkReachesCluster(ctx context.Context, n *pairedNode, seen *wire.Cluster) error {
	var apiPorts, clusterPorts []pairing.Target
	for _, m := range seen.Nodes {
		if m.ID != n.Request.Node { // it is a member already if this command is repeated late
			apiPorts, clusterPorts = append(apiPorts, pairing.Target{Address: m.APIAddress}), append(clusterPorts, pairing.Target{Address: m.ClusterAddress})
		}
	}
	for _, targets := range [][]pairing.Target{apiPorts, clusterPorts} {
		failures, err := n.probe(ctx, targets)
		if err != nil {
			return err
		}
		if len(failures) == len(targets) {
			return errors.Join(append(failures, errors.New("the new node can't reach the cluster: "+
				"open that port for the new node, and run this command again"))...)
		}
		for _, failure := range failures {
			o.Warn(failure.Error())
		}
	}
	return nil
}
