//go:build e2e && !race

package models

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// cutOffAgentsNode separates the node that HAProxy has chosen for the agent from the others, and reports how long the agent needs.
func (s *slowSite) cutOffAgentsNode() fault {
	verifications := func(n *slowNode) string {
		return site.FindGroup(verificationsPattern, s.readPage(n.MetricsAddr(), "/metrics"))
	}
	verify := func() bool {
		u := s.takeAppUser()
		answer, _ := s.agentSocket.Verify(rig.Attempt{Account: u.login, Code: u.takeCode()})
		return answer.Outcome == wire.Accepted
	}
	before := map[*slowNode]string{}
	for _, n := range s.nodes {
		before[n] = verifications(n)
	}
	s.await("the agent works", rig.Patience, verify)
	chosen := s.nodes[slices.IndexFunc(s.nodes, func(n *slowNode) bool { return verifications(n) != before[n] })]

	chosen.fromNodes.Cut()
	for _, other := range s.listOthers(chosen) {
		other.fromNodes.CutProcess(chosen.PID())
	}
	return fault{hasActed: verify, read: s.readOwnStatus, named: "node " + chosen.ID() + ": quorum", end: s.restoreLinks}
}

var verificationsPattern = regexp.MustCompile(`\nstrongroom_api_requests_total{outcome="accepted",route="POST [^\n]*/verifications"} (\d+)`)

func (s *slowSite) restoreLinks() {
	for _, n := range s.nodes {
		n.fromNodes.Restore()
		n.fromAPI.Restore()
	}
}

func (s *slowSite) cutFollowersLink() fault {
	leader := s.findLeader()
	a, b := s.listOthers(leader)[0], s.listOthers(leader)[1]
	a.fromNodes.CutProcess(b.PID())
	b.fromNodes.CutProcess(a.PID())

	named := fmt.Sprintf(`(?s:the cluster stops if node %s fails.*node %s: it can't reach node %s)`, leader.ID(), a.ID(), b.ID())
	return fault{keepsLeader: true, read: s.readOwnStatus, named: named, end: s.restoreLinks}
}

func (s *slowSite) slowFollowersLinks() fault {
	follower := s.listOthers(s.findLeader())[0]
	return fault{
		end: delayRoutes(300*time.Millisecond, follower.fromNodes), keepsLeader: true,
		read: s.readOwnStatus, named: `it waits 3\d\dms for each answer from node ` + follower.ID(),
	}
}

// hideNodesFromOperator closes the addresses that the cluster knows. All clients use the balancer.
func (s *slowSite) hideNodesFromOperator() fault {
	for _, m := range s.machines {
		m.nodes = []string{s.apiBalancer}
	}
	s.restartConnectors()
	for _, m := range s.machines {
		m.nodes = nil
	}
	for _, n := range s.nodes {
		n.fromAPI.Cut()
	}

	read := func() string { return s.readStatus(s.apiBalancer) }
	return fault{
		hasActed: func() bool { return strings.HasSuffix(read(), "exit code 0") },
		read:     read, named: "it is up, and the other nodes hear it", end: s.restoreLinks,
	}
}

func (s *slowSite) listDeadNodes() fault {
	dead := rig.FreeAddress(s.T)
	s.agentNodes = []string{dead}
	s.restartAgent()

	warning := "the cluster has no node at " + dead
	return fault{
		hasActed: func() bool {
			hasAlert := strings.Contains(s.readPage(s.agentMetrics, "/metrics"), `strongroom_connector_stale_nodes{connector="agent"} 1`)
			return hasAlert && strings.Contains(s.readStatus(s.apiBalancer, dead), warning)
		},
		read: s.runCheckOf(connectorProcess{name: "agent", config: s.path("agent.toml")}), named: warning,
		end: func() {
			s.agentNodes = nil
			s.restartAgent()
		},
	}
}

func (s *slowSite) silenceNameServers(servers []*rig.Program) (repair func()) {
	for _, server := range servers {
		server.Pause()
	}

	repair = func() {
		for _, server := range servers {
			server.Resume()
		}
	}
	s.T.Cleanup(repair)
	return repair
}

// silenceFirstNameServer restarts the connectors, so that they know no address, like each new command.
func (s *slowSite) silenceFirstNameServer() fault {
	repair := s.silenceNameServers(s.nameServers[:1])
	s.restartConnectors()
	return fault{hasActed: func() bool { return strings.HasSuffix(s.readStatus(), "exit code 0") }, end: repair}
}

func (s *slowSite) silenceDNSAndKillLeader() fault {
	leader := s.findLeader()
	for _, first := range s.listOthers(leader) { // so that each connector has once reached each node
		s.listOthers(first)[0].fromAPI.Cut()
		s.listOthers(first)[1].fromAPI.Cut()
		for _, m := range s.machines {
			for _, p := range []connectorProcess{m.portal, m.radius} {
				s.await(p.name+" uses "+first.ID(), rig.Patience, func() bool {
					return s.isReady(p) && first.fromAPI.HasClient(p.PID())
				})
			}
		}
		s.restoreLinks()
	}

	repair := s.silenceNameServers(s.nameServers)
	rig.Check(s.T, leader.Kill())
	return fault{
		hasActed: func() bool { return slices.ContainsFunc(s.listOthers(leader), s.isLeader) },
		read:     s.readOwnStatus, named: "the DNS lookup", end: repair,
	}
}

// moveAllNodes gives all nodes new addresses, and starts each one that ends, as systemd does.
func (s *slowSite) moveAllNodes() fault {
	var peers []string
	for _, n := range s.nodes {
		n.fromNodes.Cut()
		n.fromNodes = rig.StartRelay(s.T, n.ClusterAddr())
		peers = append(peers, n.ID()+"="+n.nameRoute(n.fromNodes))
	}
	for _, n := range s.nodes {
		s.editFile(n.ConfigFile(), `\[cluster]\nadvertise = .*`,
			fmt.Sprintf("[cluster]\nadvertise = %q\npeers = %s", n.nameRoute(n.fromNodes), formatList(peers)))
		rig.Check(s.T, syscall.Kill(n.PID(), syscall.SIGUSR1))
	}

	restarts := 0
	return fault{end: func() {}, hasActed: func() bool {
		for _, n := range s.nodes {
			if n.Power() == firmwaresim.Ended {
				rig.Check(s.T, n.PowerOn(s.T.Context()))
				restarts++
			}
		}
		return restarts == len(s.nodes) && slices.ContainsFunc(s.nodes, s.isLeader)
	}}
}
