//go:build e2e || race

package archive

import "testing"

// TestArchiveBehindPgBouncer has all runs share one session of the server, as a pooler in transaction mode may.
func TestArchiveBehindPgBouncer(t *testing.T) {
	connection := server.Pooled(t)
	l := newLog(1)
	for range 3 {
		db := connect(t, connection)
		if r := l.add(300).sign().archive(t, db); r.Inserted == 0 {
			t.Error("nothing was stored")
		}
		l.check(t, db)
	}
}
