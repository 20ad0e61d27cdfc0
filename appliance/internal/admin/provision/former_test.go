//go:build e2e

package provision_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

const (
	saysStopped = "a restore has stopped this node"
	saysServing = "serving"
	saysRunning = `most nodes of the cluster still run \(`
)

// disaster is a cluster of three nodes with a backup, whose power has failed.
type disaster struct {
	*team
	old     []*server
	counter int // of ann's next code
}

func newDisaster(t *testing.T, h hardware) *disaster {
	t.Parallel()
	x := &disaster{team: newTeam(t, h)}
	x.buyServers("n1", "n2", "n3")
	x.pairServers()
	x.createCluster()
	giveOutFob(x.team)
	rig.Write(t, x.alice.home+"/apps.csv", "account,secret,encoding,mode\ntom,"+strings.Repeat("4445464748494a4b4c4d", 2)+",hex,totp\n")
	x.alice.run("", "account", "import", "apps.csv", "--create-accounts", "--credentials", "web").succeeds()
	x.alice.run("", "backup", "make", "monday.backup").succeeds()

	x.old, x.servers = x.servers, nil
	cutPower(x.old...)
	return x
}

func cutPower(servers ...*server) {
	for _, s := range servers {
		s.current().stop(syscall.SIGKILL)
	}
}

func powerOn(servers ...*server) {
	for _, s := range servers {
		s.mu.Lock()
		s.process = s.run("", "serve")
		s.mu.Unlock()
	}
}

func (x *disaster) enterCode(at *server, counter int) *process {
	code := rig.Shell(x.t, "", fmt.Sprint("oathtool --hotp -c ", counter, " ", fobSeed))
	return x.alice.run(code, "account", "verify", "ann", "--credentials", "web", "--nodes", at.api, "--timeout", "30s")
}

// expectServing has each node accept ann's next code.
func (x *disaster) expectServing(servers ...*server) {
	x.t.Helper()
	for _, s := range servers {
		x.awaitReady(s)
		x.enterCode(s, x.counter).succeeds()
		x.counter++
	}
}

func (x *disaster) awaitReady(s *server) {
	x.t.Helper()
	rig.Eventually(x.t, func(context.Context) error {
		if p := x.alice.run("", "health", "--credentials", "web", "--nodes", s.api); p.exitCode() != 0 {
			return fmt.Errorf("%s isn't ready: %s", s.id, p.said())
		}
		return nil
	})
}

func (x *disaster) expectStopped(servers ...*server) {
	x.t.Helper()
	for _, s := range servers {
		if s.current().find(saysStopped) == "" {
			x.t.Fatalf("%s has ended", s.id)
		}
		x.alice.run("", "health", "--credentials", "web", "--nodes", s.api).fails("connection refused")
	}
}

// expectStopAtStart starts nodes, none of which may open its API even for a moment.
func (x *disaster) expectStopAtStart(servers ...*server) {
	x.t.Helper()
	powerOn(servers...)
	x.expectStopped(servers...)
	for _, s := range servers {
		if strings.Contains(s.current().said(), saysServing) {
			x.t.Errorf("%s has served before it stopped", s.id)
		}
	}
}

// expectCodesSpent checks that a restored node takes no code that old nodes may have taken up to a time.
func (x *disaster) expectCodesSpent(restored *server, epoch int, until time.Time) {
	x.t.Helper()
	used := x.counter - 1
	x.counter = 2 + 50*(epoch-1) // its owner has pressed the button so often
	x.expectServing(restored)
	x.enterCode(restored, used).fails("outcome is")

	tom := x.alice.run("123456", "account", "verify", "tom", "--credentials", "web", "--nodes", restored.api, "--output", "json")
	tom.fails("too_soon")
	retry, err := time.Parse(time.RFC3339, regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:]+Z`).FindString(tom.said()))
	if err != nil || retry.Sub(until) < 6*time.Minute {
		x.t.Errorf("old nodes have served until %v, and TOTP codes work from %v: %v", until, retry, err)
	}
}

// signFile has alice and bob sign a text, and returns a flag for each signature.
func (x *team) signFile(path string) (flags []string) {
	for name, p := range map[string]*person{"alice": x.alice, "bob": x.bob} {
		rig.Shell(x.t, p.home, fmt.Sprintf("ssh-keygen -q -Y sign -n strongroom-act-v1 -f .config/strongroom/%s/operator <%s >sig",
			name, path))
		flags = append(flags, "--approval="+p.home+"/sig")
	}
	return flags
}

// approveRestore has operators sign that a node goes on, and returns the command that does it.
func (x *team) approveRestore(s *server, flags ...string) []string {
	command := append([]string{"restore"}, flags...)
	s.run(x.safeAnswers(), command...).fails("0 of 2 operators have approved it")
	return append(command, x.signFile(s.home+"/data/begin-epoch.txt")...)
}

// resume undoes the stop of some nodes, after one operator has tried it alone.
func (x *disaster) resume(servers ...*server) {
	x.t.Helper()
	command := []string{"node", "resume"}
	for _, s := range servers {
		command = append(command, s.cluster)
	}
	x.carol.run("", command...).fails("(?s)epoch: 2.*operators have to approve it")
	approvals := x.signFile(x.carol.home + "/resume.txt")

	x.carol.run("", append(command, approvals[0], approvals[0])...).fails("stays stopped.*1 of 2")
	x.carol.run("", append(command, approvals...)...).succeeds()
}

func TestOldNodesStopWhenTheLastNodeGoesOn(t *testing.T) {
	x := newDisaster(t, tpmSafe)
	last, others := x.old[0], x.old[1:]

	// They come back before the restore, or while operators sign.
	restore := x.approveRestore(last)
	powerOn(others...)
	x.expectServing(others...)
	last.run("", "restore").fails(saysRunning + "n2, n3")
	last.run("", restore...).fails(saysRunning)

	// One of them holds nothing up. The other comes back before the restored node's first start, which may never come.
	cutPower(others[1])
	last.run("", restore...).succeeds()
	powerOn(others[1])
	x.expectServing(others...)
	cutPower(others[1])
	servedUntil, counter := time.Now(), x.counter
	powerOn(last)
	x.expectStopped(others[0])
	x.expectCodesSpent(last, 2, servedUntil)

	// A stop outlasts a restart, and a stopped node passes it on.
	cutPower(last, others[0])
	others[0].run("", "restore").fails(saysStopped)
	x.expectStopAtStart(others[0])
	x.expectStopAtStart(others[1])

	// Operators undo it. The nodes have their data, and that restore never stops them again.
	x.resume(others...)
	x.counter = counter
	x.expectServing(others...)
	rig.Eventually(t, func(context.Context) error {
		entries := x.alice.run("", "log", "entries", "--operation", "resume-former-nodes", "--output", "json").succeeds()
		if !strings.Contains(entries, "approved by") {
			return fmt.Errorf("the log doesn't say who has undone the stop: %s", entries)
		}
		return nil
	})
	powerOn(last)
	last.current().find("doesn't stop.*operators have undone")
	x.awaitReady(last)
	for _, nodes := range []string{others[0].api, last.api + "," + others[0].api} {
		status := x.alice.run("", "cluster", "status", "--nodes", nodes).showsStatus()
		if !strings.Contains(status, "critical: nodes of different epochs") {
			t.Errorf("the status at %s doesn't name the two clusters:\n%s", nodes, status)
		}
	}
}

func TestOldNodesStopAfterARestoreOnNewMachines(t *testing.T) {
	x := newDisaster(t, tokens)
	x.buyServers("m1", "m2", "m3")
	x.pairServers()
	startRestore := func(flags ...string) *process {
		// The operator knows none of the old addresses.
		command := []string{"cluster", "restore", "--safe", "safe", "--backup", "monday.backup", "--yes"}
		return x.alice.run(x.safeAnswers(), slices.Concat(command, []string{"--nodes", rig.FreeAddress(t)}, flags, x.codes)...)
	}

	// They come back while operators sign. The signed restore is abandoned.
	restore := startRestore()
	code := x.awaitCode(restore)
	powerOn(x.old...)
	x.expectServing(x.old[0])
	x.awaitReady(x.old[1]) // the refusal must name it, and n1 can serve without it
	signer := x.bob.run("", "cluster", "connect", "--yes", code)
	restore.fails(saysRunning + "n1, n2")
	signer.stop(syscall.SIGINT)
	checkHaveNoKeys(x.team)

	// They are back before the restore.
	startRestore().fails(saysRunning)
	x.expectServing(x.old...)
	for _, s := range x.old {
		s.halt()
		rig.Shell(t, s.home, "cp -a data before")
	}
	powerOn(x.old...)
	x.expectServing(x.old[0])

	restore = startRestore("--stop-running-nodes")
	if restore.find(`(?s)made at 2.*former members: stop.*override: restore even`) == "" {
		t.Fatal("the text lacks the backup's date, the stop or the override")
	}
	servedUntil := time.Now()
	x.finish(restore, x.bob)
	x.expectStopped(x.old...)
	x.expectCodesSpent(x.servers[1], 3, servedUntil) // the abandoned text has had epoch 2

	// All come back afterwards, and none has heard of the restore. The node that has countersigned it is down.
	cutPower(append(x.old, x.servers[0])...)
	for _, s := range x.old {
		rig.Check(t, os.RemoveAll(s.home+"/data"))
		rig.Check(t, os.Rename(s.home+"/before", s.home+"/data"))
	}
	rig.Check(t, os.Remove(x.old[2].home+"/data/fence.cbor")) // release 1.8.0 has run it so far
	x.expectStopAtStart(x.old...)
	x.expectServing(x.servers[1:]...)
}

// bringBackup prepares a server with a TPM for a restore with the safe at the node, and returns the arguments.
func (x *team) bringBackup(s *server) []string {
	rig.Shell(x.t, x.alice.home, "cp safe/approval.pub "+s.home)
	return []string{x.alice.home + "/monday.backup", "--safe", x.alice.home + "/safe"}
}

func TestOldNodesStopAfterARestoreWithTheSafeAtTheNode(t *testing.T) {
	x := newDisaster(t, tpmSafe)
	restored := newServer(t, x.hardware, "m1")
	restore := x.approveRestore(restored, x.bringBackup(restored)...)
	powerOn(x.old[:2]...)
	x.expectServing(x.old[0])
	restored.run(x.safeAnswers(), restore...).fails(saysRunning + "n1, n2")

	cutPower(x.old[1])
	servedUntil, counter := time.Now(), x.counter
	restored.run(x.safeAnswers(), restore...).succeeds()
	powerOn(restored)
	x.expectStopped(x.old[0])
	x.expectCodesSpent(restored, 2, servedUntil)

	// The other two serve as a majority before they hear of it.
	cutPower(x.old[0], restored)
	powerOn(x.old[1:]...)
	x.counter = counter
	x.expectServing(x.old[1:]...)
	powerOn(restored)
	x.expectStopped(x.old[1:]...)
	x.old[1].current().find(`alice and bob signed the restore of 2.* on node "m1".*strongroom node resume`)
}

// expectConflict waits until a node's status names a node of the other cluster.
func (x *disaster) expectConflict(at *server, other string) {
	x.t.Helper()
	rig.Eventually(x.t, func(context.Context) error {
		status := x.alice.run("", "cluster", "status", "--nodes", at.api)
		if status.exitCode(); !regexp.MustCompile("critical: .*" + other).MatchString(status.said()) {
			return fmt.Errorf("the status at %s doesn't name %s:\n%s", at.id, other, status.said())
		}
		return nil
	})
}

func TestAbandonedRestoreStopsNobody(t *testing.T) {
	x := newDisaster(t, tokens)
	abandoned, others := x.old[0], x.old[1:]
	abandoned.run("", x.approveRestore(abandoned)...).succeeds()

	// The power returns, and operators continue without the restored node.
	powerOn(others...)
	x.expectServing(others...)
	x.approve(x.bob, "node", "remove", abandoned.id)

	powerOn(abandoned)
	abandoned.current().find("the old cluster rejects this restore.*n2, n3")
	x.expectConflict(others[0], `restored node "n1"`)

	// Restarting one of the others doesn't let it serve.
	cutPower(others[1])
	powerOn(others[1])
	x.expectServing(others...)
	x.alice.run("", "health", "--credentials", "web", "--nodes", abandoned.api).fails("connection refused")

	// Switching them off does. If they return, both sides serve and report it.
	cutPower(others...)
	x.awaitReady(abandoned)
	powerOn(others...)
	x.expectServing(others...)
	x.expectConflict(others[0], `restored node "n1"`)
	x.expectConflict(abandoned, `old node "n2"`)
}
