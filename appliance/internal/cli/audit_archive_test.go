//go:build e2e || race

package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/tests/postgres"
)

// TestAuditArchive archives a served log, checks the archive, and finds a changed row and a lying node.
func TestAuditArchive(t *testing.T) {
	connection := database.Database(t)
	s := serveLog(t, makeLog(t, 300))
	policy := filepath.Join(t.TempDir(), "log.policy")
	if err := os.WriteFile(policy, []byte(s.expect(t, 0, nil, "audit", "policy")), 0o600); err != nil {
		t.Fatal(err)
	}
	archive := func(db string) []string { return []string{"audit", "archive", "--db", db, "--policy", policy} }
	check := []string{"audit", "archive", "check", "--db", connection, "--policy", policy, "--max-age", "876000h"}

	s.expect(t, term.ExitFailure, []string{"no archive"}, check...)
	root := fmt.Sprintf("%x", s.log.All[0].Root)
	s.expect(t, 0, []string{"300 new entries are stored", root}, archive(connection)...)
	// This server knows no reports of runs, and that is no failure.
	s.expect(t, 0, []string{"0 new entries are stored", "has not recorded this run"}, archive(connection)...)
	s.expect(t, term.ExitUsage, []string{"whole number of hours"}, append(archive(connection), "--warn-after", "90m")...)
	s.expect(t, 0, []string{`"signed": 300`}, append(check, "--output", "json")...)

	serveLog(t, makeLog(t, 200)).expect(t, term.ExitRefused, []string{"The log went back", "size 200, and 300"}, archive(connection)...)

	c, err := pgx.Connect(t.Context(), connection)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	if _, err := c.Exec(t.Context(), `UPDATE log_entries SET outcome = 'another' WHERE position = 7`); err != nil {
		t.Fatal(err)
	}
	if out := s.expect(t, term.ExitRefused, []string{"position 7", "column outcome"}, check...); out != "" {
		t.Errorf("it printed %q", out)
	}

	s.spoil = func(path string, b []byte) {
		if at := bytes.Index(b, []byte(`"index":280,`)); at >= 0 {
			b[at+10] = '1'
		}
	}
	s.expect(t, term.ExitRefused, []string{"position 280"}, archive(database.Database(t))...)

	s.expect(t, term.ExitUsage, []string{"sslmode=verify-full"}, archive("postgres://ada@db.example/audit")...)
	_, _, messages := s.strongroom(archive("postgres://ada:geheim@localhost/audit")...)
	if !strings.Contains(messages, "~/.pgpass") || strings.Contains(messages, "geheim") {
		t.Errorf("about a password in --db, it says: %s", messages)
	}
}

// database is for the tests that need one.
var database postgres.Server

func TestMain(m *testing.M) {
	code := m.Run()
	if err := database.Stop(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}
