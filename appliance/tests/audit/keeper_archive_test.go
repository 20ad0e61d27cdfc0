//go:build e2e || race

package audit

import (
	"fmt"
	"testing"

	"strongroom.internal/tests/postgres"
	"strongroom.internal/tests/rig"
)

func TestKeepersOfArchivesWarnOfLossDamageAndSharing(t *testing.T) {
	t.Parallel()
	var server postgres.Server
	t.Cleanup(func() { rig.Check(t, server.Stop()) })
	q, first, second := startKeptQuarter(t), server.Database(t), server.Database(t)

	fill := func(database string) {
		export := t.TempDir() + "/signed.tar"
		q.run("a", 0, "audit", "export", "--out", export) // it waits until all entries are signed
		q.run("a", 0, "audit", "archive", "--db", database, "--policy", q.path("log.policy"))
	}
	keep := func(name, database string, wantCode int) string {
		t.Helper()
		return q.run(name, wantCode, "audit", "keep",
			"--db", database, "--key", q.path(name+".key"), "--policy", q.path("log.policy"))
	}
	change := func(statement string) { rig.Shell(t, q.dir, fmt.Sprintf("psql -X %q -c %q", second, statement)) }
	const dropTables = "DROP TABLE IF EXISTS log_entries, log_checkpoints, log_trees, log_schema"

	fill(first)
	rig.Shell(t, q.dir, fmt.Sprintf("pg_dump %q >old.sql", first))
	q.ageLog(func() {
		fill(first)
		fill(second)
		keep("a", first, 0)
		keep("b", second, 0)
	})
	fill(first)
	rig.Shell(t, q.dir, fmt.Sprintf("pg_dump %q >new.sql", first))
	restore := func(dump string) {
		change(dropTables)
		rig.Shell(t, q.dir, fmt.Sprintf("psql -X %q -f %s", second, dump))
	}

	q.expectText(keep("b", first, 1), "count as one")
	q.awaitTroubles("keeper-copy a", "keeper-copy b")

	for _, mishap := range []struct {
		happen  func()
		code    int
		message string
	}{
		{func() { change("DELETE FROM log_entries WHERE log_index < 100") }, 4, "the row is missing"},
		{func() { change("UPDATE log_entries SET actor = '' WHERE log_index = 200") }, 4, "column actor"},
		{func() { change(dropTables) }, 1, "has no archive"},
		{func() { restore("old.sql") }, 1, "the nodes have deleted them"},
	} {
		mishap.happen()
		q.expectText(keep("b", second, mishap.code), mishap.message)
		q.awaitTroubles("keeper-copy b")

		restore("new.sql")
		keep("b", second, 0)
		q.awaitTroubles()
	}

	// The archiver fills an emptied database again, with what the nodes have left.
	change(dropTables)
	fill(second)
	q.expectText(keep("b", second, 1), "keep-copies-from "+q.date(4)+" --keeper b")
	q.awaitTroubles("keeper-copy b")
	q.keepCopiesFrom(4, "b")
	keep("b", second, 0)
	q.awaitTroubles()
}
