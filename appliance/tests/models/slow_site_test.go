//go:build e2e && !race

package models

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// nameServers are those of the test's own network. They know every name in nodeDomain.
var nameServers = []string{"127.0.0.53", "127.0.0.54"}

const nodeDomain = ".strongroom.test"

// slowSite is an installation in which each part can be slow. It has three nodes with TPMs, which all reach by DNS names.
// Two machines each have a portal and a RADIUS server. HAProxy stands before the portals, and between the agent and the nodes.
type slowSite struct {
	*deployment
	*userPool

	nodes       []*slowNode
	machines    [2]*connectorMachine
	nameServers []*rig.Program
	sms, agent  *rig.Program
	agentSocket rig.AgentSocket

	apiBalancer, agentMetrics string
	agentNodes                []string
	startedAt                 time.Time
}

// slowNode is a node with the routes to it.
type slowNode struct {
	*firmwaresim.Chassis
	chip               *rig.SlowTPM
	fromNodes, fromAPI *rig.Relay
}

// nameRoute returns the address at which others know a route to the node.
func (n *slowNode) nameRoute(route *rig.Relay) string {
	return strings.Replace(route.Address, "127.0.0.1", n.ID()+nodeDomain, 1)
}

// connectorMachine runs a portal and a RADIUS server.
type connectorMachine struct {
	portal, radius connectorProcess
	directory      [2]*rig.Relay // its routes to the first and the second server
	nodes          []string      // nil: all, the leader first
	clock          *rig.ShiftedClock
	journal        string // the path to which its connectors write their logs; empty: the test's own file
}

type connectorProcess struct {
	*rig.Program
	name, address, metrics, config string
}

func startSlowSite(t *testing.T) *slowSite {
	need.Installed(t, "/usr/sbin/dnsmasq", "/usr/sbin/haproxy", "strace")
	s := &slowSite{deployment: &deployment{Site: site.New(t, site.Config{}), dir: t.TempDir()}, userPool: &userPool{}}
	for _, address := range nameServers {
		s.nameServers = append(s.nameServers, rig.Start(t, "/usr/sbin/dnsmasq", "--no-daemon", "--conf-file=/dev/null",
			"--no-resolv", "--bind-interfaces", "--listen-address="+address, "--local=/"+nodeDomain[1:]+"/",
			"--address=/"+nodeDomain[1:]+"/127.0.0.1"))
		rig.AwaitPort(t, address+":53")
	}

	s.Directory = rig.StartCompany(t)
	s.Directory.Add("admin") // the portal refuses a directory without people
	s.mailServer = rig.StartRelay(t, strings.TrimPrefix(rig.StartMailServer(t).Clear, "smtp://"))
	s.startNodes()
	s.setUpConnectors()
	s.startBalancer()
	s.startedAt = time.Now()
	s.restartConnectors()
	s.hireUsers()
	return s
}

func (s *slowSite) startNodes() {
	rig.Check(s.T, os.Mkdir(s.path("backups"), 0o700))
	var chips []*rig.SlowTPM
	s.rack, chips = rig.CreateOnSlowTPMs(s.T, swtpm.Speed{}, func(c *firmwaresim.Chassis) {
		n := &slowNode{Chassis: c, fromNodes: rig.StartRelay(s.T, c.ClusterAddr()), fromAPI: rig.StartRelay(s.T, c.APIAddr())}
		s.nodes = append(s.nodes, n)
		s.editFile(c.ConfigFile(), `\[cluster]\n`, fmt.Sprintf("[cluster]\nadvertise = %q\n", n.nameRoute(n.fromNodes)))
		s.editFile(c.ConfigFile(), `\[api]\n`, fmt.Sprintf("[api]\nadvertise = %q\n", n.fromAPI.Address))
		s.editFile(c.ConfigFile(), `\[place]\n`, fmt.Sprintf("[backup]\nto = %q\n[place]\n", s.path("backups")))
	})

	s.node = s.rack.Chassis[0]
	for i, n := range s.nodes {
		n.chip = chips[i]
		s.T.Cleanup(func() {
			if s.T.Failed() {
				log, _ := n.Logs()
				s.T.Logf("the log of %s ends with:\n%s", n.ID(), log[max(0, len(log)-3000):])
			}
		})
	}
}

// editFile replaces the first match of a pattern.
func (s *slowSite) editFile(path, pattern, replacement string) {
	text, err := os.ReadFile(path)
	rig.Check(s.T, err)
	at := regexp.MustCompile(pattern).FindIndex(text)
	if at == nil {
		s.T.Fatalf("%s lacks %q:\n%s", path, pattern, text)
	}
	rig.Write(s.T, path, string(text[:at[0]])+replacement+string(text[at[1]:]))
}

func (s *slowSite) setUpConnectors() {
	s.PortalURL = "http://" + strings.Replace(rig.FreeAddress(s.T), "127.0.0.1", site.RelyingParty, 1)
	s.apiBalancer, s.agentMetrics, s.agentSocket = rig.FreeAddress(s.T), rig.FreeAddress(s.T), rig.NewAgentSocket(s.T)
	s.applyCompanyFile("testdata/slow_parts.toml", map[string]any{
		"Folder": s.dir, "Directory": s.Directory, "PortalURL": s.PortalURL, "MailServer": s.mailServer.Address,
		"SMS": rig.FreeAddress(s.T), "SMSProvider": s.startPhones(s.T),
	})
	s.Frontend = s.admitClient("frontend", "application", "--until-suspended")

	for i := range s.machines {
		m := &connectorMachine{clock: rig.NewShiftedClock(s.T)}
		for server := range m.directory {
			m.directory[server] = rig.StartRelay(s.T, strings.TrimPrefix(s.Directory.LDAPS, "ldaps://"))
		}
		for name, process := range map[string]*connectorProcess{"portal": &m.portal, "radius": &m.radius} {
			*process = connectorProcess{
				name: name, address: rig.FreeAddress(s.T), metrics: rig.FreeAddress(s.T), config: s.path(fmt.Sprint(name, i, ".toml")),
			}
		}
		s.machines[i] = m
	}
}

// startBalancer runs HAProxy with the manual's settings for the API, and likewise for the portals.
func (s *slowSite) startBalancer() {
	settings := codeblock.Find(s.T, "block:haproxy-api").Text
	settings = strings.Replace(settings, ":7300\n", s.apiBalancer+"\n", 1)
	for i, n := range s.nodes {
		_, metricsPort, _ := net.SplitHostPort(n.MetricsAddr())
		settings = strings.Replace(settings, fmt.Sprintf("n%d.strongroom.example:7300 check port 7302", i+1),
			n.APIAddr()+" check port "+metricsPort, 1)
	}

	settings += "\nlisten portal\n  mode http\n  bind " + strings.Replace(s.PortalURL, "http://"+site.RelyingParty, "127.0.0.1", 1) +
		"\n  balance roundrobin\n  option httpchk GET /readyz\n  timeout connect 2s\n  timeout client 1m\n  timeout server 1m\n" +
		"  timeout check 5s\n"
	for i, m := range s.machines {
		_, metricsPort, _ := net.SplitHostPort(m.portal.metrics)
		settings += fmt.Sprintf("  server portal%d %s check port %s inter 1s fall 2 rise 1\n", i, m.portal.address, metricsPort)
	}

	rig.Start(s.T, "/usr/sbin/haproxy", "-db", "-f", rig.Write(s.T, s.path("haproxy.cfg"), settings))
	rig.AwaitPort(s.T, s.apiBalancer)
}

// restartConnectors gives all connectors new processes and connections. They prefer the leader, which most faults hit.
func (s *slowSite) restartConnectors() {
	leader, nodes := s.findLeader(), []string{}
	for _, n := range slices.Concat([]*slowNode{leader}, s.listOthers(leader)) {
		nodes = append(nodes, n.nameRoute(n.fromAPI))
	}

	s.Web.CloseIdleConnections()
	for _, m := range s.machines {
		s.restartOn(m, &m.portal, nodes)
		s.restartOn(m, &m.radius, nodes)
	}
	s.restartSMS()
	s.restartAgent()

	for _, m := range s.machines {
		s.awaitReady(m.portal.metrics)
		s.awaitReady(m.radius.metrics)
	}
	s.awaitReady(s.agentMetrics)
	rig.Eventually(s.T, func(ctx context.Context) error {
		page, err := rig.Get(ctx, s.PortalURL)
		if err == nil && strings.Contains(page, "No server is available") {
			err = fmt.Errorf("HAProxy says: %s", page)
		}
		return err
	})
}

func (s *slowSite) restartOn(m *connectorMachine, process *connectorProcess, nodes []string) {
	if process.Program != nil {
		process.Stop()
	}
	if m.nodes != nil {
		nodes = m.nodes
	}

	settings, err := os.ReadFile(s.path(process.name + ".toml"))
	rig.Check(s.T, err)
	rig.Write(s.T, process.config, string(settings))
	s.editFile(process.config, `(?m)^nodes = .*`, "nodes = "+formatList(nodes))
	s.editFile(process.config, `127.0.0.1:1\b`, process.address)
	s.editFile(process.config, `127.0.0.1:2\b`, process.metrics)
	s.editFile(process.config, `(?m)^urls = .*`,
		"urls = "+formatList([]string{"ldaps://" + m.directory[0].Address, "ldaps://" + m.directory[1].Address}))

	script := `exec "$@"`
	if m.journal != "" {
		script += " 2>" + m.journal
	}
	process.Program = rig.Start(s.T, "env", slices.Concat(m.clock.Env,
		[]string{"sh", "-c", script, "sh", rig.Binary(s.T), "connect", process.name, "--config", process.config})...)
}

func formatList(items []string) string {
	quoted := make([]string, len(items))
	for i, item := range items {
		quoted[i] = strconv.Quote(item)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

func (s *slowSite) restartSMS() {
	if s.sms != nil {
		s.sms.Stop()
	}
	s.sms = s.startConnector("sms")
	s.sms.Await("listening")
}

func (s *slowSite) restartAgent() {
	if s.agent != nil {
		s.agent.Stop()
	}
	rig.Write(s.T, s.path("agent.toml"), fmt.Sprintf("nodes = %s\ncredentials = 'application'\nsocket = %q\nmetrics_listen = %q\n",
		formatList(append([]string{s.apiBalancer}, s.agentNodes...)), s.agentSocket, s.agentMetrics))
	s.agent = s.startConnector("agent")
	s.agent.Await("listening")
}

func (s *slowSite) awaitReady(metrics string) {
	rig.Eventually(s.T, func(ctx context.Context) error {
		if page := s.readPage(metrics, "/readyz"); page != "ready\n" {
			return fmt.Errorf("%s says %q", metrics, page)
		}
		return nil
	})
}

// readPage returns a page of a monitoring port, or the error.
func (s *slowSite) readPage(address, path string) string {
	page, err := rig.Get(rig.Deadline(s.T, rig.Patience), "http://"+address+path)
	if err != nil {
		return err.Error()
	}
	return page
}

// findLeader asks the monitoring ports, because a slow TPM keeps a node from taking other connections.
func (s *slowSite) findLeader() (leader *slowNode) {
	rig.Eventually(s.T, func(context.Context) error {
		i := slices.IndexFunc(s.nodes, s.isLeader)
		if i < 0 {
			return fmt.Errorf("no node leads")
		}
		leader = s.nodes[i]
		return nil
	})
	return leader
}

func (s *slowSite) isLeader(n *slowNode) bool {
	page, _ := rig.Get(rig.Deadline(s.T, scrapeTimeout), "http://"+n.MetricsAddr()+"/metrics") // a node that is silent doesn't lead
	return strings.Contains(page, "\nstrongroom_raft_is_leader 1\n")
}

func (s *slowSite) listOthers(than *slowNode) []*slowNode {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n *slowNode) bool { return n == than })
}

func (s *slowSite) restartNode(n *slowNode) {
	rig.Check(s.T, n.PowerOff())
	rig.Check(s.T, n.PowerOn(s.T.Context()))
	s.healNodes()
}

// healNodes starts the nodes that have ended, and waits until all are ready. Rack.Heal would miss their usual addresses.
func (s *slowSite) healNodes() {
	for _, n := range s.nodes {
		if power := n.Power(); power == firmwaresim.Off || power == firmwaresim.Ended {
			rig.Check(s.T, n.PowerOn(s.T.Context()))
		}
	}
	for _, n := range s.nodes {
		s.awaitReady(n.MetricsAddr())
	}
}

// runProgram returns all that a command has printed, whatever its exit code.
func (s *slowSite) runProgram(args ...string) string {
	var printed strings.Builder
	command := exec.CommandContext(s.T.Context(), rig.Binary(s.T), args...)
	command.Stdout, command.Stderr = &printed, &printed
	_ = command.Run()
	return fmt.Sprint(&printed, "exit code ", command.ProcessState.ExitCode())
}

// readStatus returns what `strongroom cluster status` prints for an operator who has these addresses, or those of all nodes.
func (s *slowSite) readStatus(addresses ...string) string {
	if addresses == nil {
		for _, n := range s.nodes {
			addresses = append(addresses, n.nameRoute(n.fromAPI))
		}
	}
	return s.runProgram("cluster", "status", "--nodes", strings.Join(addresses, ","), "--credentials", s.rack.Rack.Operator().Dir)
}
