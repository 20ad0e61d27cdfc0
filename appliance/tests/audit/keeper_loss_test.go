package audit

import (
	"context"
	"fmt"
	"os"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/tests/rig"
)

// ageLog fills a bundle on each of the days 1 to 3, and waits until day 100, when the nodes delete those.
// The keepers run on each of these four days.
func (q keptQuarter) ageLog(runKeepers func()) {
	for day := 1; day <= 3; day++ {
		q.advanceTo(day)
		q.fillBundles(1)
		runKeepers()
	}

	q.advanceTo(100)
	runKeepers()
	q.awaitDeletedBundles(3)
	q.awaitTroubles()
}

func (q keptQuarter) keepBoth() {
	q.t.Helper()
	q.keep("a", 0)
	q.keep("b", 0)
}

func (q keptQuarter) awaitDeletedBundles(count int64) {
	q.t.Helper()
	rig.Eventually(q.t, func(context.Context) error {
		if deleted := q.countDeleted(); deleted < count*tiles.BundleSize {
			return fmt.Errorf("%d entries are deleted, want %d bundles", deleted, count)
		}
		return nil
	})
}

func (q keptQuarter) keepCopiesFrom(day int, keeper string) {
	q.t.Helper()
	request := wire.LogCopyRetention{KeepFrom: q.date(day), Keeper: keeper}
	p, err := q.openSession("alice").PutLogCopyRetention(q.t.Context(), request)
	rig.Check(q.t, err)
	q.approve(p, "alice", "bob")
}

// removeFilesOf removes what a keeper has written on a day.
func (q keptQuarter) removeFilesOf(keeper string, day int) {
	rig.Shell(q.t, q.path(keeper+"-copy"), "rm "+q.date(day)+"*")
}

func (q keptQuarter) emptyFolder(keeper string) {
	rig.Shell(q.t, q.path(keeper+"-copy"), "find . -mindepth 1 -delete")
}

func TestKeepersWarnOfLostExportsUntilTheLossIsAccepted(t *testing.T) {
	t.Parallel()
	q := startKeptQuarter(t)
	q.ageLog(q.keepBoth)

	q.removeFilesOf("a", 1)
	q.emptyFolder("b")
	for range 2 { // a second run doesn't get used to it
		q.expectText(q.keep("a", 1), "keep-copies-from "+q.date(2)+" --keeper a")
		q.expectText(q.keep("b", 1), "keep-copies-from "+q.date(4)+" --keeper b")
		q.awaitTroubles("keeper-copy a", "keeper-copy b")
	}
	q.expectText(q.run("a", 0, "log", "get"), "incomplete  "+q.date(2))

	report := []string{"audit", "report", q.path("a-copy"), "--policy", q.path("log.policy"), "--out"}
	q.expectText(q.run("", 3, append(report, q.path("all.html"))...), "the servers have deleted old entries")
	q.run("", 0, append(report, q.path("rest.html"), "--from", q.date(2), "--to", q.date(5))...)

	// The nodes go on deleting what both keepers have verified.
	q.fillBundles(1)
	q.advanceTo(200)
	q.keep("a", 1)
	q.keep("b", 1)
	q.awaitDeletedBundles(4)

	q.keepCopiesFrom(4, "b")
	q.awaitTroubles("keeper-copy a")
	q.keepCopiesFrom(2, "a")
	q.awaitTroubles()
	q.keepBoth()
}

func TestKeepersWarnOfDamageAndGapsButNotOfApprovedDeletions(t *testing.T) {
	t.Parallel()
	q := startKeptQuarter(t)
	q.ageLog(q.keepBoth)

	// One has a damaged export, and the other lacks the same days. A backup repairs both.
	rig.Shell(t, q.dir, "cp -r a-copy backup")
	rig.Check(t, os.Truncate(q.listFiles("a-copy/*.tar")[1], 20_000))
	q.removeFilesOf("b", 2)
	q.expectText(q.keep("a", 1), "doesn't count as a copy")
	q.expectText(q.keep("b", 1), "lacks the entries")
	q.awaitTroubles("keeper-copy a", "keeper-copy b")

	rig.Shell(t, q.dir, "cp backup/*.tar a-copy/; cp backup/*.tar b-copy/")
	q.keepBoth()
	q.awaitTroubles()

	// A names file is cut short at the end of a line, so it looks as if the next one had all its names.
	names := q.listFiles("a-copy/*.names")[0]
	rig.Shell(t, q.dir, "sed -i '$d' "+names)
	for range 2 {
		q.expectText(q.keep("a", 1), names+" doesn't verify")
		q.awaitTroubles("keeper-copy a")
	}
	rig.Shell(t, q.dir, "rm "+names+"; cp b-copy/*.names a-copy/")
	q.keep("a", 0)
	q.awaitTroubles()

	// Old exports are deleted on purpose, also with a gap. Then one too many is.
	q.keepCopiesFrom(3, "")
	q.removeFilesOf("a", 1)
	q.removeFilesOf("a", 2)
	q.removeFilesOf("b", 2)
	q.keepBoth()
	q.awaitTroubles()

	q.removeFilesOf("a", 3)
	q.keep("a", 1)
	q.awaitTroubles("keeper-copy a")
}

func TestKeeperWarnsIfItsFolderIsEmptiedBetweenSigningAndDeletion(t *testing.T) {
	t.Parallel()
	q := startKeptQuarter(t)
	q.fillBundles(1)
	q.advanceTo(100)
	q.keep("a", 0)
	q.emptyFolder("a")
	q.keep("a", 0) // the nodes still have everything

	q.emptyFolder("a")
	q.keep("b", 0)
	q.awaitDeletedBundles(1)
	q.expectText(q.keep("a", 1), "is missing audit log entries")
	q.awaitTroubles("keeper-copy a")

	rig.Shell(t, q.dir, "cp b-copy/* a-copy/")
	q.keep("a", 0)
	q.awaitTroubles()

	rig.Check(t, os.RemoveAll(q.path("a-copy")))
	q.expectText(q.keep("a", 1), "must be a folder that exists")
	q.awaitTroubles("keeper-copy a")
}

func TestKeepersInOneFolderCountAsOne(t *testing.T) {
	t.Parallel()
	q := startKeptQuarter(t)
	q.fillBundles(1)
	q.advanceTo(100)

	rig.Shell(t, q.dir, "rmdir b-copy; ln -s a-copy b-copy")
	q.keep("a", 0)
	for _, name := range []string{"b", "b", "a", "a"} {
		q.expectText(q.keep(name, 1), "count as one")
		q.awaitTroubles("deletion-stalled", "keeper-copy a", "keeper-copy b")
	}

	rig.Shell(t, q.dir, "rm b-copy; cp -a a-copy b-copy")
	q.keep("b", 1) // an exact copy looks like the same folder until the other keeper has run
	q.keepBoth()
	q.awaitDeletedBundles(1)
	q.awaitTroubles()
}
