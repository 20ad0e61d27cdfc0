//go:build e2e && !race

package models

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/rig"
)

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

func (s *slowSite) slowFollowersTPMAndRestartLeader() fault {
	slow := s.listOthers(s.findLeader())[0]
	slow.chip.SetSpeed(swtpm.Speed{Any: 400, HMAC: 400, Create: 400, Sign: 400, Swap: 1})
	return s.restartLeaderBeside(slow, `the TPM or HSM (takes|took) \d`, func() { slow.chip.SetSpeed(swtpm.Speed{}) })
}

func (s *slowSite) slowFollowersDiskAndRestartLeader() fault {
	slow := s.listOthers(s.findLeader())[0]
	return s.restartLeaderBeside(slow, "the disk takes", s.slowDisk(slow, 2*time.Second))
}

// restartLeaderBeside completes the fault of a follower, which must not end up with the lead.
func (s *slowSite) restartLeaderBeside(slow *slowNode, named string, repair func()) fault {
	f := fault{
		hasActed: func() bool { return slices.ContainsFunc(s.listOthers(slow), s.isLeader) },
		read:     s.readOwnStatus, named: "node " + slow.ID() + ": " + named, end: repair, restarts: slow,
	}

	users := s.startTraffic() // their sign-ins measure the part
	s.awaitNaming(f, true)
	users.stop()
	leader := s.findLeader()
	rig.Check(s.T, leader.PowerOff())
	rig.Check(s.T, leader.PowerOn(s.T.Context()))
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
