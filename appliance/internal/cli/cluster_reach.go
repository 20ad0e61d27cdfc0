package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
)

// The status describes the cluster, and not this machine's network. So a node that doesn't answer at its own address may
// still be found at another one, or be heard by the other nodes.

// queryOtherAddresses asks the configured addresses that no member has. A member may answer there through NAT or a load
// balancer, or a node of another epoch.
func (in *inspector) queryOtherAddresses(ctx context.Context, seen *wire.Cluster) (outsiders []nodeStatus) {
	for _, address := range in.nodes {
		if !slices.ContainsFunc(seen.Nodes, func(n wire.Node) bool { return n.APIAddress == address }) {
			outsiders = append(outsiders, nodeStatus{APIAddress: address})
		}
	}

	var asking sync.WaitGroup
	for i := range outsiders {
		asking.Go(func() { outsiders[i].queryNode(ctx, in) })
	}
	asking.Wait()
	return outsiders
}

// adoptOutsiders gives a member that didn't answer at its own address the answers that it gave at another one. Only
// those of a node with a quorum count: otherwise its address may be what is wrong.
func (s *clusterStatus) adoptOutsiders() {
	for i, member := range s.Nodes {
		isSameNode := func(o nodeStatus) bool { return o.hasQuorum && o.ownView.ID == s.ID && o.ownView.Node == member.ID }
		found := slices.IndexFunc(s.outsiders, isSameNode)
		if member.unreachableReason == "" || found < 0 {
			continue
		}

		n := s.outsiders[found]
		n.ID, n.Role, n.APIAddress = member.ID, member.Role, member.APIAddress
		n.ModuleSerial, n.ModuleKind, n.ModuleProof = member.ModuleSerial, member.ModuleKind, member.ModuleProof
		s.Nodes[i] = n
	}
}

const (
	// nextPingWithin is the time in which a node that is up answers another node's next ping.
	nextPingWithin      = 1500 * time.Millisecond
	contactPollInterval = 200 * time.Millisecond
)

// askAboutUnreachable finds out which of the nodes that didn't answer the cluster still hears. An answer from before the
// failed question doesn't count, because the node may have ended in between.
func (in *inspector) askAboutUnreachable(ctx context.Context, s *clusterStatus) {
	informant := slices.IndexFunc(s.Nodes, func(n nodeStatus) bool { return n.hasQuorum && n.ownView.ID != "" })
	if informant < 0 || !s.hasNode(nodeStatus.isDown) {
		return
	}

	for {
		var view wire.Cluster
		if in.getJSON(ctx, s.Nodes[informant].answeredAt, "/v1/cluster", &view) != nil || !s.noteContacts(view, time.Now()) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(contactPollInterval):
		}
	}
}

// noteContacts records which of the nodes that seem down another node has heard since. It reports whether it is too early
// to say for one of them.
func (s *clusterStatus) noteContacts(view wire.Cluster, now time.Time) (isTooEarly bool) {
	for _, member := range view.Nodes {
		i := slices.IndexFunc(s.Nodes, func(n nodeStatus) bool { return n.ID == member.ID && n.isDown() })
		if i < 0 || s.Nodes[i].unreachableFix != "" {
			continue
		}
		s.Nodes[i].isUnheard = true // contact overrules it
		if member.Contact == nil {
			continue
		}

		n, age := &s.Nodes[i], time.Duration(member.Contact.AgeMS)*time.Millisecond
		if sinceAsked := now.Sub(n.askedAt); age+contactPollInterval < sinceAsked {
			n.contact = member.Contact
		} else if sinceAsked < nextPingWithin {
			isTooEarly = true
		}
	}
	return isTooEarly
}

// isDown reports whether a node didn't answer, and no other node is known to hear it.
func (n nodeStatus) isDown() bool { return n.unreachableReason != "" && n.contact == nil }

// isReady reports whether a node can verify codes, by its own word or by what the others hear from it.
func (n nodeStatus) isReady() bool { return n.Ready || n.contact != nil && n.contact.Ready }

// failoverTroubles warns if the loss of one more node would stop the cluster. others has the reports of cut links.
func (s *clusterStatus) failoverTroubles(others []wire.Trouble) []wire.Trouble {
	voters := slices.DeleteFunc(slices.Clone(s.Nodes), func(n nodeStatus) bool { return n.Role == "learner" })
	isLinked := func(a, b nodeStatus) bool {
		return !slices.ContainsFunc(others, func(t wire.Trouble) bool {
			isBetweenThem := t.Node == a.ID && t.Subject == b.ID || t.Node == b.ID && t.Subject == a.ID
			return t.Cause == "link-cut" && isBetweenThem
		})
	}
	if len(voters) < 3 || !s.Quorum || !canServeWithout("", voters, isLinked) { // other lines say more
		return nil
	}

	var needed []string
	for _, n := range voters {
		if !canServeWithout(n.ID, voters, isLinked) {
			needed = append(needed, n.ID)
		}
	}
	if needed == nil {
		return nil
	}
	return []wire.Trouble{{
		Cause: "no-failover", StopsSignIns: true,
		Text: fmt.Sprintf("the cluster stops if node %s fails", strings.Join(needed, " or ")),
		Fix:  "Repair the nodes and links that the other lines name, before you restart a node.",
	}}
}

// canServeWithout reports whether, without one node, some voter reaches a majority that includes a ready node.
func canServeWithout(lost string, voters []nodeStatus, isLinked func(a, b nodeStatus) bool) bool {
	isUp := func(n nodeStatus) bool { return n.ID != lost && !n.isDown() }
	for _, leader := range voters {
		reached := slices.DeleteFunc(slices.Clone(voters), func(n nodeStatus) bool { return !isUp(n) || !isLinked(leader, n) })
		if isUp(leader) && 2*len(reached) > len(voters) && slices.ContainsFunc(reached, nodeStatus.isReady) {
			return true
		}
	}
	return false
}

// warnOfStaleNodes tells an operator whose list of nodes is out of date.
func (o *connection) warnOfStaleNodes(ctx context.Context, cluster *client.Client, configured []string) {
	if o.operator == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, nodeQueryTimeout)
	defer cancel()
	if stale, _ := connect.FindStaleNodes(ctx, cluster, configured); stale != nil { // the command itself reports an outage
		o.Say("warning: %v", stale)
	}
}
