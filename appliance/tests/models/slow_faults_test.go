//go:build e2e && !race

package models

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/rig"
)

// slowParts are the rows, in groups that each have a site of their own.
var slowParts = map[string][]slowPart{
	"nodes": {
		{name: "the leader's disk needs 2 s", begin: (*slowSite).slowLeadersDisk},
		{name: "the leader's TPM needs 0.3 s", begin: slowLeadersTPM(300)},
		{name: "the leader's TPM needs 1.5 s", begin: slowLeadersTPM(1500)},
		{name: "the leader's TPM needs 3 s", begin: slowLeadersTPM(3000)},
		{
			name: "a follower's disk needs 0.6 s, and the leader dies", begin: (*slowSite).slowFollowersDiskAndKillLeader,
			whyUsersSuffer: "with two faults, each commit waits for the slow disk",
		},
		{name: "the leader has no file descriptors", begin: (*slowSite).exhaustLeadersFiles},
		{name: "the leader's journal blocks while a follower restarts", begin: (*slowSite).blockLeadersJournal},
	},
	"network": {
		{name: "the agent's node is cut off behind HAProxy", begin: (*slowSite).cutOffAgentsNode},
		{name: "the link between the followers is cut", begin: (*slowSite).cutFollowersLink},
		{name: "a follower's links need 0.3 s", begin: (*slowSite).slowFollowersLinks},
		{name: "the operator reaches only HAProxy", begin: (*slowSite).hideNodesFromOperator},
		{name: "the agent lists nodes that are gone", begin: (*slowSite).listDeadNodes},
		{
			name: "the first name server is silent", begin: (*slowSite).silenceFirstNameServer,
			whyUnnamed: "every lookup succeeds, and the product doesn't monitor DNS",
		},
		{name: "both name servers are silent, and the leader dies", begin: (*slowSite).silenceDNSAndKillLeader},
		{name: "all nodes move, and reload", begin: (*slowSite).moveAllNodes, whyUnnamed: "the reload ends the fault"},
	},
	"connectors": {
		{name: "the first directory server needs 0.55 s", begin: (*slowSite).slowFirstDirectoryServer},
		{name: "one machine's path to the directory needs 1 s", begin: (*slowSite).slowOneDirectoryPath},
		{name: "one machine loses the directory", begin: (*slowSite).cutOneDirectoryPath},
		{name: "one machine loses the cluster", begin: (*slowSite).cutOneClusterPath},
		{name: "one machine's journal blocks", begin: (*slowSite).blockConnectorsJournal},
		{name: "one machine's clock is 90 s ahead", begin: stepClocks(90*time.Second, 1)},
		{name: "the mail server trickles", begin: (*slowSite).slowMailServer},
	},
	// If every part of a kind is slow, nothing is better. The product must stay where it is, and say so.
	"shared": {
		{
			name: "all directory servers need 0.4 s", begin: (*slowSite).slowAllDirectoryServers,
			whyUsersSuffer: "a sign-in needs up to a dozen answers", whyUnnamed: "each question still fits its time",
		},
		{name: "all disks need 0.4 s", begin: (*slowSite).slowAllDisks, whyUsersSuffer: "each commit waits for two disks"},
		{name: "all TPMs are overloaded", begin: (*slowSite).overloadAllTPMs, whyUsersSuffer: "the flood gets its share"},
		{name: "the backup folder hangs", begin: (*slowSite).hangBackupFolder},
		{name: "all clocks of connectors are 90 s behind", begin: stepClocks(-90*time.Second, 2)},
	},
}

// handOver completes the fault of a leader. The node restarts afterwards, because it hands over only once in five minutes.
func (s *slowSite) handOver(leader *slowNode, named string, repair func()) fault {
	return fault{
		hasActed: func() bool { return slices.ContainsFunc(s.listOthers(leader), s.isLeader) },
		read:     s.readOwnStatus, named: "node " + leader.ID() + ": " + named, end: repair, restarts: leader,
	}
}

// slowDisk delays each sync of a node.
func (s *slowSite) slowDisk(n *slowNode, delay time.Duration) (repair func()) {
	tracer := rig.Start(s.T, "strace", "--follow-forks", "--output=/dev/null", "--trace=fsync,fdatasync",
		fmt.Sprint("--inject=fsync,fdatasync:delay_exit=", delay.Microseconds()), fmt.Sprint("--attach=", n.PID()))
	tracer.Await("attached")
	return func() { tracer.Stop() }
}

func (s *slowSite) slowLeadersDisk() fault {
	leader := s.findLeader()
	return s.handOver(leader, `the disk takes 2(\.\d+)?s`, s.slowDisk(leader, 2*time.Second))
}

func (s *slowSite) slowFollowersDiskAndKillLeader() fault {
	leader := s.findLeader()
	slow := s.listOthers(leader)[0]
	f := fault{
		hasActed: func() bool { return slices.ContainsFunc(s.listOthers(leader), s.isLeader) },
		read:     s.readOwnStatus, named: "node " + slow.ID() + ": the disk takes", end: s.slowDisk(slow, 600*time.Millisecond),
		restarts: slow,
	}

	users := s.startTraffic() // their writes measure the disk
	s.awaitNaming(f, true)
	users.stop()
	rig.Check(s.T, leader.Kill())
	return f
}

func (s *slowSite) slowAllDisks() fault {
	var repairs []func()
	for _, n := range s.nodes {
		repairs = append(repairs, s.slowDisk(n, 400*time.Millisecond))
	}
	return fault{keepsLeader: true, read: s.readOwnStatus, named: `the disk takes 4\d\dms`, end: func() {
		for _, repair := range repairs {
			repair()
		}
	}}
}

func (s *slowSite) readOwnStatus() string { return s.readStatus() }

func slowLeadersTPM(millis float64) func(*slowSite) fault {
	return func(s *slowSite) fault {
		leader := s.findLeader()
		leader.chip.SetSpeed(swtpm.Speed{Any: millis, HMAC: millis, Create: millis, Sign: millis, Swap: 1})
		return s.handOver(leader, `the TPM or HSM (takes|took) \d`, func() { leader.chip.SetSpeed(swtpm.Speed{}) })
	}
}

// overloadAllTPMs gives the nodes real chips, and has a client guess at many names.
func (s *slowSite) overloadAllTPMs() fault {
	for _, n := range s.nodes {
		n.chip.SetSpeed(swtpm.Speeds[len(swtpm.Speeds)-1])
	}
	ctx, stop := context.WithCancel(s.T.Context())
	var flood sync.WaitGroup
	for worker := range 60 {
		flood.Go(func() {
			for i, tick := 0, time.Tick(200*time.Millisecond); ctx.Err() == nil; <-tick {
				i++
				_, _ = s.Frontend.Verify(client.WithSource(ctx, "flood"), fmt.Sprint("nobody", worker, "-", i), wire.Verification{Code: wire.NewSecret("123456")})
			}
		})
	}

	return fault{
		keepsLeader: true, stillHolds: s.areAllConnectorsReady,
		read: s.readOwnStatus, named: "TPM is overloaded",
		end: func() {
			stop()
			flood.Wait()
			for _, n := range s.nodes {
				n.chip.SetSpeed(swtpm.Speed{})
			}
		},
	}
}

func (s *slowSite) areAllConnectorsReady() bool {
	return !slices.ContainsFunc(s.machines[:], func(m *connectorMachine) bool { return !s.isReady(m.portal) || !s.isReady(m.radius) })
}

func (s *slowSite) isReady(p connectorProcess) bool {
	return s.readPage(p.metrics, "/readyz") == "ready\n"
}

// exhaustLeadersFiles also restarts the SMS connector, so that the leader needs a new connection.
func (s *slowSite) exhaustLeadersFiles() fault {
	leader := s.findLeader()
	var usual unix.Rlimit
	rig.Check(s.T, unix.Prlimit(leader.PID(), unix.RLIMIT_NOFILE, nil, &usual))
	rig.Check(s.T, unix.Prlimit(leader.PID(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: usual.Max}, nil))
	s.restartSMS()

	return s.handOver(leader, "it can't deliver to the webhook acme/gateway.*too many open files", func() {
		rig.Check(s.T, unix.Prlimit(leader.PID(), unix.RLIMIT_NOFILE, &usual, nil))
	})
}

// makeJournal makes a pipe that nobody reads until resume is called. block fills it.
func (s *slowSite) makeJournal(path string) (block, resume func()) {
	rig.Check(s.T, syscall.Mkfifo(path, 0o600))
	pipe, err := os.OpenFile(path, os.O_RDWR, 0)
	rig.Check(s.T, err)
	s.T.Cleanup(func() { _ = pipe.Close() })

	block = func() {
		rig.Check(s.T, pipe.SetWriteDeadline(time.Now().Add(time.Second)))
		for _, err := pipe.WriteString("\n"); err == nil; {
			_, err = pipe.WriteString("\n")
		}
	}
	return block, func() { go func() { _, _ = io.Copy(io.Discard, pipe) }() }
}

func (s *slowSite) blockLeadersJournal() fault {
	leader := s.findLeader()
	rig.Check(s.T, leader.PowerOff())
	rig.Check(s.T, os.Remove(leader.LogFile()))
	block, resume := s.makeJournal(leader.LogFile())
	rig.Check(s.T, leader.PowerOn(s.T.Context()))
	rig.Check(s.T, os.Remove(leader.LogFile())) // the node keeps the pipe

	for s.healNodes(); s.findLeader() != leader; {
		s.restartNode(s.findLeader())
	}
	s.restartConnectors()
	block()

	f := fault{
		read: s.readOwnStatus, named: "node " + leader.ID() + ": .*the journal has been blocked",
		end: resume, restarts: leader,
	}
	rig.Check(s.T, s.listOthers(leader)[0].PowerOff()) // the leader logs that from within Raft
	s.awaitNaming(f, true)
	s.healNodes()
	return f
}

func (s *slowSite) blockConnectorsJournal() fault {
	m := s.machines[0]
	m.journal = s.path("journal")
	block, resume := s.makeJournal(m.journal)
	s.restartConnectors()
	block()

	m.journal = ""
	return fault{read: s.readMetricsOf(m.radius), named: `task_failing.*writing its own log"} 1`, end: resume}
}

func (s *slowSite) readMetricsOf(p connectorProcess) func() string {
	return func() string { return s.readPage(p.metrics, "/metrics") }
}

func (s *slowSite) runCheckOf(p connectorProcess) func() string {
	return func() string { return s.runProgram("connect", p.name, "check", "--config", p.config) }
}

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
	signal := func(which syscall.Signal) {
		for _, server := range servers {
			_ = syscall.Kill(server.PID(), which) // it may have ended with the test
		}
	}
	signal(syscall.SIGSTOP)
	s.T.Cleanup(func() { signal(syscall.SIGCONT) })
	return func() { signal(syscall.SIGCONT) }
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

func delayRoutes(delay time.Duration, routes ...*rig.Relay) (repair func()) {
	for _, route := range routes {
		route.SetDelay(delay)
	}
	return func() { delayRoutes(0, routes...) }
}

func (s *slowSite) slowFirstDirectoryServer() fault {
	a, b := s.machines[0], s.machines[1]
	return fault{
		end: delayRoutes(550*time.Millisecond, a.directory[0], b.directory[0]),
		hasActed: func() bool {
			return strings.Contains(s.readMetricsOf(a.portal)(), `directory_server_up{connector="portal",server="1"} 0`)
		},
		read: s.runCheckOf(a.radius), named: a.directory[0].Address + ": too slow: .*a search 0.5",
	}
}

func (s *slowSite) slowAllDirectoryServers() fault {
	routes := slices.Concat(s.machines[0].directory[:], s.machines[1].directory[:])
	return fault{end: delayRoutes(400*time.Millisecond, routes...), stillHolds: s.areAllConnectorsReady}
}

// leaveMachine completes the fault of the first machine. HAProxy and the gateway leave it when its health checks fail.
func (s *slowSite) leaveMachine(check string, repair func()) fault {
	m := s.machines[0]
	return fault{
		hasActed: func() bool { return !s.isReady(m.portal) && s.isRADIUSDown[0].Load() },
		read:     s.readMetricsOf(m.portal), named: `connector_ready{check="` + check + `".*} 0`, end: repair,
	}
}

func (s *slowSite) slowOneDirectoryPath() fault {
	return s.leaveMachine("directory", delayRoutes(time.Second, s.machines[0].directory[:]...))
}

func cutRoutes(routes ...*rig.Relay) (repair func()) {
	for _, route := range routes {
		route.Cut()
	}
	return func() {
		for _, route := range routes {
			route.Restore()
		}
	}
}

func (s *slowSite) cutOneDirectoryPath() fault {
	return s.leaveMachine("directory", cutRoutes(s.machines[0].directory[:]...))
}

func (s *slowSite) cutOneClusterPath() fault {
	route := rig.StartRelay(s.T, s.apiBalancer)
	s.machines[0].nodes = []string{route.Address}
	s.restartConnectors()
	s.machines[0].nodes = nil
	return s.leaveMachine("cluster", cutRoutes(route))
}

// stepClocks makes the clocks of some machines wrong. They must stay in service, and tell the phone app the right time.
func stepClocks(by time.Duration, machines int) func(*slowSite) fault {
	return func(s *slowSite) fault {
		step := func(by time.Duration) {
			for _, m := range s.machines[:machines] {
				m.clock.Advance(by)
			}
		}
		s.await("the site's new certificates are valid by that clock", 2*rig.Patience, func() bool {
			return time.Now().Add(by).After(s.startedAt)
		})
		s.checkAppsTime() // so that the portal has measured its clock before the step
		step(by)
		s.checkAppsTime()

		return fault{
			stillHolds: s.areAllConnectorsReady, read: s.readMetricsOf(s.machines[0].portal),
			named: `connector_clock_offset_seconds.* -?\d\d+`,
			end: func() {
				step(-by)
				s.checkAppsTime()
			},
		}
	}
}

// checkAppsTime checks the times that the first portal tells the phone app, and an app of an earlier release.
func (s *slowSite) checkAppsTime() {
	request, err := http.NewRequest(http.MethodPost, "http://"+s.machines[0].portal.address+"/key/api/inbox", strings.NewReader("{}"))
	rig.Check(s.T, err)
	request.Host = strings.TrimPrefix(s.PortalURL, "http://")
	asked := time.Now()
	answer, err := s.Web.Do(request)
	rig.Check(s.T, err)
	defer answer.Body.Close()

	told := answer.Header.Get("Cluster-Time")
	millis, _ := strconv.ParseInt(told, 10, 64)
	date, _ := http.ParseTime(answer.Header.Get("Date"))
	for _, at := range []time.Time{time.UnixMilli(millis), date} {
		const tolerance = 15 * time.Second // half of a code's period
		if told != "unknown" && (asked.Sub(at) > tolerance || time.Until(at) > tolerance) {
			s.T.Errorf("at %v, the portal tells the app %v", asked, at)
		}
	}
}

func (s *slowSite) slowMailServer() fault {
	s.mailServer.SetDelay(time.Hour)
	s.RequireDone(s.Frontend.ChangePassword(s.T.Context(), s.withPhone[0].login, wire.PasswordChange{}))
	s.SuspendCredential(s.withPhone[0].login, s.FindNewestCredential(s.withPhone[0].login, wire.KindAuthenticator))

	return fault{
		keepsLeader: true,
		hasActed:    func() bool { return strings.Contains(s.readStatus(), "The portal waits for its mail server") },
		read: func() string {
			return s.readMetricsOf(s.machines[0].portal)() + s.readMetricsOf(s.machines[1].portal)()
		},
		named: `task_failing.*the mail server"} 1`,
		end: func() {
			s.mailServer.SetDelay(0)
			s.mailServer.Cut() // what is under way would stay an hour late
			s.mailServer.Restore()
		},
	}
}

// hangBackupFolder adds a pipe with the name of a backup. Opening it waits for a writer. A node must still be able to restart.
func (s *slowSite) hangBackupFolder() fault {
	pipe := s.path("backups/strongroom-20200101T000000Z-n1.backup")
	rig.Check(s.T, syscall.Mkfifo(pipe, 0o600))

	return fault{read: s.readOwnStatus, named: "backups: .*the folder doesn't answer", end: func() {
		s.restartNode(s.nodes[0])
		writer, err := os.OpenFile(pipe, os.O_RDWR, 0)
		rig.Check(s.T, err)
		rig.Check(s.T, os.Remove(pipe))
		rig.Check(s.T, writer.Close())
	}}
}
