//go:build e2e

package provision_test

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

// The restores of TestClusterSurvivesItsLifeInProduction.

// strayNode is what a practice restore or an abandoned one leaves behind.
type strayNode struct {
	*server
	knownServers []*server // production at the time of its restore
	mayServe     bool      // it has served before, or operators have signed --stop-running-nodes
}

func skipWithoutNetworkNamespaces(t *testing.T) {
	if exec.Command("unshare", "--map-root-user", "--net", "true").Run() != nil {
		t.Skip("needs user namespaces, to cut a node off the network: allow them, or run `sudo make e2e`")
	}
}

// offlineScript runs a program in an empty network namespace. It can listen at its usual addresses, and reaches nobody.
const offlineScript = `#!/bin/sh
exec unshare --map-root-user --net sh -ec 'echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind; exec "$0" "$@"' %q "$@"
`

// unplug takes the network away from the programs that the server starts from now on.
func (s *server) unplug() (plugIn func()) {
	program := s.program
	s.program = rig.Write(s.t, s.home+"/offline", fmt.Sprintf(offlineScript, program))
	rig.Check(s.t, os.Chmod(s.program, 0o700))
	return func() { s.program = program }
}

// practiseRestore restores a real backup with the real safe, in a lab that can't reach production.
func (p *production) practiseRestore() {
	lab := &strayNode{server: newServer(p.t, p.hardware, p.newName("lab")), knownServers: slices.Clone(p.servers)}
	if p.hardware != tokens {
		rig.Shell(p.t, p.alice.home, "cp safe/approval.pub "+lab.home)
	}
	p.alice.run("", "backup", "make", lab.home+"/practice.backup").succeeds()
	args := []string{lab.home + "/practice.backup", "--safe", p.alice.home + "/safe"}
	overrides := p.drawWhether("with --stop-running-nodes")
	if overrides {
		args, lab.mayServe = append(args, "--stop-running-nodes"), true
	}

	plugIn := lab.unplug()
	lab.run(p.safeAnswers(), p.approveRestore(lab.server, args...)...).succeeds()
	if p.drawWhether("it serves in the lab") {
		powerOn(lab.server)
		if lab.mayServe = lab.current().find(`serving: api=`) != ""; !lab.mayServe {
			p.t.Fatal("the restored node doesn't serve in the lab")
		}
		lab.halt()
	}
	plugIn()
	p.strays = append(p.strays, lab)

	if overrides { // for a day, a stop is what operators have asked for
		p.passDaysAndStartStrays(2)
		return
	}
	p.stepClocks(5*time.Minute, p.servers)
	p.startStray(lab)
}

// abandonRestore restores from one node's disk. The other two are back before it starts, and the team keeps them.
func (p *production) abandonRestore() {
	last := &strayNode{server: p.takeOutRandomServer()}
	last.knownServers = slices.Clone(p.servers)
	last.halt()
	isOutage := p.drawWhether("the others are off, and not just out of reach")
	if isOutage {
		cutPower(p.servers...)
		rig.AdvanceClock(p.t, time.Hour)
	} else {
		p.awaitServing()
	}

	plugIn := last.unplug()
	last.run("", p.approveRestore(last.server)...).succeeds()
	plugIn()

	if isOutage { // until operators decide something else, this is a real restore
		powerOn(p.servers...)
		p.awaitServing()
	} else {
		p.startStray(last)
	}
	p.replaceServer(last.server)
	p.startStray(last)
	p.strays = append(p.strays, last)
}

// startStray runs a stray node on production's network, until production has reported it.
func (p *production) startStray(stray *strayNode) {
	isReplaced := func(s *server) bool { return !slices.Contains(p.servers, s) }
	stray.knownServers = slices.DeleteFunc(stray.knownServers, isReplaced)
	switch len(stray.knownServers) {
	case 0:
		return
	case 1: // no majority is left to reject it
		stray.mayServe = true
	}

	isReported := func(s productionStatus) bool {
		return strings.Contains(s.findCritical("restore-conflict"), strconv.Quote(stray.id))
	}
	p.awaitStatusOf(p.servers, "the last report of "+stray.id+" to end", func(s productionStatus) bool {
		return !isReported(s)
	})

	p.t.Log("  start", stray.id)
	earlierFiles := p.listBackupFiles()
	powerOn(stray.server)
	p.awaitStatusOf(p.servers, "a report of "+stray.id, isReported)
	if !stray.mayServe {
		const saysRejected = "the old cluster rejects this restore"
		if stray.current().find(saysRejected+"|serving: api=") != saysRejected {
			p.t.Fatalf("%s doesn't wait, although production rejects its restore", stray.id)
		}
	}

	stray.halt()
	p.awaitServing()
	p.moveBackupsAway(p.listNewBackupsOf(earlierFiles, stray.server))
}

// restoreAfterDisaster cuts the power while the recovery is proved, and restores on new servers. Then the old
// nodes return.
func (p *production) restoreAfterDisaster() {
	old := p.servers
	cutPower(old...)
	rig.AdvanceClock(p.t, time.Hour)
	if p.drawWhether("only the newest backup is left") {
		p.deleteAllButNewestBackup()
	}

	p.pairThreeServers()
	restore := append([]string{"cluster", "restore", "--safe", "safe", "--backup", p.folder, "--yes"}, p.codes...)
	p.finish(p.alice.run(p.safeAnswers(), restore...), p.bob)
	p.users = p.savedUsers
	p.awaitTodaysBackup()

	earlierFiles := p.listBackupFiles()
	if p.drawWhether("the old nodes serve before they hear of it") {
		p.serveWithOldNodes(old)
	} else {
		p.stepClocks(10*time.Minute, p.servers) // TOTP codes are refused for some minutes after a restore
		powerOn(old...)
	}
	for _, s := range old {
		if s.current().find(saysStopped) == "" {
			p.t.Fatalf("%s has ended instead of stopping", s.id)
		}
	}
	cutPower(old...)
	p.moveBackupsAway(p.listNewBackupsOf(earlierFiles, old...))

	p.awaitServing()
	p.admitFrontEnd() // the last one may be newer than the backup
	for _, user := range p.users {
		p.signIn(user, pick(p.life, p.servers))
	}
}

// serveWithOldNodes has the old nodes serve for ten minutes, in which the restored ones don't call them.
func (p *production) serveWithOldNodes(old []*server) {
	p.shutDown()
	powerOn(old...)
	p.awaitStatusOf(old, "the old nodes to serve", isAnyStatus)

	p.stepClocks(10*time.Minute, old)
	p.awaitStatusOf(old, "the old nodes to follow the clock", isAnyStatus)
	if !p.isIdle {
		p.signIn(p.users[0], old[0])
	}
	powerOn(p.servers...)
}
