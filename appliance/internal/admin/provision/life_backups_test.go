//go:build e2e

package provision_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// The events of TestClusterSurvivesItsLifeInProduction that endanger backups, and the model of the verdict.

const drillLifetime = 100 * oneDay

// listBackupFiles returns the scheduled backups, with the newest one last.
func (p *production) listBackupFiles() []string {
	files, err := filepath.Glob(p.folder + "/*.backup")
	rig.Check(p.t, err)
	return files
}

// listNewBackupsOf returns the backups that some nodes have made since an earlier listing.
func (p *production) listNewBackupsOf(earlier []string, makers ...*server) []string {
	return slices.DeleteFunc(p.listBackupFiles(), func(file string) bool {
		isMaker := func(s *server) bool { return strings.HasSuffix(file, "-"+s.id+".backup") }
		return slices.Contains(earlier, file) || !slices.ContainsFunc(makers, isMaker)
	})
}

// awaitTodaysBackup waits until each node has seen a backup that was due.
func (p *production) awaitTodaysBackup() productionStatus {
	p.t.Helper()
	p.savedUsers = slices.Clone(p.users)
	return p.awaitStatusOf(p.servers, "today's backup", func(s productionStatus) bool {
		return !slices.ContainsFunc(s.Nodes, func(n productionNode) bool {
			age, err := time.ParseDuration(n.BackupAge)
			return err != nil || age > oneDay/2
		})
	})
}

// checkVerdict fails the test if the status says "proved" and the model knows better.
func (p *production) checkVerdict(s productionStatus) {
	p.t.Helper()
	switch age := time.Since(p.drilledAt); {
	case s.Recovery.Verdict != wire.VerdictProved:
	case len(p.listBackupFiles()) == 0:
		p.t.Error("the recovery is proved, but every backup is deleted")
	case age > drillLifetime:
		p.t.Errorf("the recovery is proved, but the last drill is %d days old", age/oneDay)
	}
}

// drillFolder demands that the scheduled backups restore.
func (p *production) drillFolder(before productionStatus) {
	p.t.Helper()
	drill := p.alice.run(p.safeAnswers(), "backup", "verify", p.folder, "--safe", "safe")
	if drill.exitCode() != 0 {
		p.t.Fatalf("the recovery was %q, and the backups don't restore:\n%s", before.Recovery.Verdict, drill.said())
	}

	p.drilledAt = time.Now().Round(0) // without the monotonic clock, which ignores the steps
}

func (p *production) checkVerdictAndDrill() {
	p.t.Helper()
	status := p.awaitServing()
	p.checkVerdict(status)
	p.drillFolder(status)

	p.awaitStatusOf(p.servers, "the verdict after a drill", func(s productionStatus) bool {
		return s.Recovery.Verdict == wire.VerdictProved
	})
}

// enrolAfterFirstDrill is a team that works through the production checklist before it has users.
func (p *production) enrolAfterFirstDrill() {
	p.checkVerdictAndDrill()
	p.enrolUser()
	p.awaitNextDaysBackup()
	p.checkVerdictAndDrill()
}

// deleteAllBackups takes the folder away too, so that the nodes can't write new ones until it is back.
func (p *production) deleteAllBackups() {
	p.shutDown()
	rig.Check(p.t, os.RemoveAll(p.folder))
	powerOn(p.servers...)
	p.checkVerdict(p.awaitStatusOf(p.servers, "the nodes to miss their backups", func(s productionStatus) bool {
		return !slices.ContainsFunc(s.Nodes, func(n productionNode) bool { return n.BackupAge != "none" })
	}))

	rig.Check(p.t, os.Mkdir(p.folder, 0o700))
	p.awaitNextDaysBackup()
}

// giveUpBucket has one node write to a bucket during a drill, and then to the folder again.
func (p *production) giveUpBucket() {
	writer := pick(p.life, p.servers)
	restartWith := func(backup string) {
		writer.halt()
		writer.writeConfig(backup)
		powerOn(writer)
	}

	restartWith(startBucket(p.t))
	p.drillFolder(p.awaitStatusOf(p.servers, "a backup in the bucket", func(s productionStatus) bool {
		return s.Recovery.AtRisk != nil && !s.Recovery.AtRisk.Everything && !s.Recovery.AtRisk.Unchecked
	}))

	restartWith(fmt.Sprintf("[backup]\nto = %q", p.folder))
	p.awaitStatusOf(p.servers, "the proof to end", func(s productionStatus) bool {
		return strings.Contains(s.Recovery.Reason, "none does now")
	})
}

func (p *production) deleteAllButNewestBackup() {
	files := p.listBackupFiles()
	for _, file := range files[:len(files)-1] {
		rig.Check(p.t, os.Remove(file))
	}
}

// fillLogTile adds 256 entries to the audit log. A backup leaves only whole tiles to the files before it.
func (p *production) fillLogTile() {
	tls, err := firmwaresim.Credentials{Dir: p.alice.home + "/" + p.frontEnd}.TLS()
	rig.Check(p.t, err)
	frontEnd, err := client.New(client.Config{Nodes: []string{p.servers[0].api}, TLS: tls})
	rig.Check(p.t, err)
	defer frontEnd.Close()

	var requests errgroup.Group
	requests.SetLimit(16)
	prefix := p.newName("guest")
	for i := range 256 {
		requests.Go(func() error {
			_, err := frontEnd.PutAccount(p.t.Context(), fmt.Sprint(prefix, "-", i), wire.NewAccount{})
			return err
		})
	}
	rig.Check(p.t, requests.Wait())
}

// runPastSnapshots takes snapshots of all disks, lets the nodes run, and switches them off. It returns the backups of
// the history that a rollback loses.
func (p *production) runPastSnapshots(meanwhile func()) (lostFiles []string) {
	p.replaceAgedFrontEnd()
	p.shutDown()
	for _, s := range p.servers {
		rig.Shell(p.t, s.home, "cp -a data snapshot")
	}
	earlierFiles, earlierUsers := p.listBackupFiles(), slices.Clone(p.users)

	p.startNextDay()
	meanwhile()
	p.shutDown()

	p.users = earlierUsers
	return p.listNewBackupsOf(earlierFiles, p.servers...)
}

func (p *production) revertToSnapshots() {
	for _, s := range p.servers {
		rig.Shell(p.t, s.home, "rm -r data; mv snapshot data")
	}
}

// moveBackupsAway follows the advice for files from another history. It fails the test if a node has deleted one.
func (p *production) moveBackupsAway(files []string) {
	for _, file := range files {
		rig.Check(p.t, os.Rename(file, filepath.Join(p.alice.home, filepath.Base(file))))
	}
}

// rollAllDisksBack lets the new log grow as long as the lost one, so that only their roots differ at the next backup.
func (p *production) rollAllDisksBack() {
	lostFiles := p.runPastSnapshots(func() {
		p.fillLogTile()
		p.awaitNextDaysBackup()
	})
	p.revertToSnapshots()
	powerOn(p.servers...)
	p.awaitServing()
	p.fillLogTile()
	p.shutDown()

	status := p.startNextDay()
	if status.findCritical("backups-differ") == "" {
		p.t.Errorf("the status doesn't report the rollback: %+v", status.Troubles)
	}
	p.drillFolder(status)
	p.moveBackupsAway(lostFiles)
}

// rollTwoDisksBack starts those two first. The team then decides to go on with them, and replaces the third node.
func (p *production) rollTwoDisksBack() {
	lostFiles := p.runPastSnapshots(func() { p.enrolUser() })
	newest := p.takeOutRandomServer()
	p.revertToSnapshots()
	rig.AdvanceClock(p.t, oneDay)
	powerOn(p.servers...)
	p.awaitServing()
	p.workUnlessIdle()

	powerOn(newest)
	status := p.awaitStatusOf(p.servers, newest.id+" to report the rollback", func(s productionStatus) bool {
		return strings.Contains(s.findCritical("logs-differ"), "keep its newer data")
	})
	givingUp := regexp.MustCompile(`(?i)(erase|empty|replace|remove) (the|this|its|it|a) `)
	for _, trouble := range status.Troubles {
		if trouble.Node == newest.id && givingUp.MatchString(trouble.Fix) {
			p.t.Errorf("the status advises giving up the only disk with the newest data: %+v", trouble)
		}
	}

	newest.halt()
	p.moveBackupsAway(lostFiles)
	p.replaceServer(newest)
}
