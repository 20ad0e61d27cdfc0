//go:build e2e || race

package archive

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
)

// prune deletes a tree's entries before a position, and logs that as a node does.
func (l *testLog) prune(tree int, position int64) *testLog {
	t := l.trees[tree]
	t.Minimum = position
	l.append(&audit.Entry{Operation: "prune-log", Subject: t.Name, Outcome: "done", Detail: fmt.Sprint("below position ", position)})
	return l.sign()
}

// restore begins a new epoch a day later, as if the log so far were a backup.
func (l *testLog) restore(name string) *testLog {
	old := l.last()
	l.trees = append(l.trees, &testTree{Tree: Tree{Name: name, Origin: audit.Origin(domain, name), First: l.next}})
	l.append(&audit.Entry{
		Operation: audit.OpBeginEpoch, Subject: name, Outcome: "done", Time: l.time + 24*3_600_000,
		Detail: audit.CheckpointText(old.Origin, old.Size, old.root(old.Size)),
	})
	return l
}

// exportArchive exports from the archive, and verifies the export.
func (l *testLog) exportArchive(t *testing.T, db *pgx.Conn, lastTree string) (*export.Report, error) {
	source, err := NewExportSource(deadline(t), db, SourceOptions{Policy: l.file, LastTree: lastTree})
	if err != nil {
		return nil, err
	}
	out := filepath.Join(t.TempDir(), "export")
	if _, err := export.Run(deadline(t), source, export.Config{Out: out}); err != nil {
		return nil, err
	}

	series, policy := must(export.OpenSeries(deadline(t), []string{out}, nil)), out+".policy"
	defer series.Close()
	if err := os.WriteFile(policy, l.file, 0o600); err != nil {
		t.Fatal(err)
	}
	return series.Verify(deadline(t), export.Asked{}, must(series.ReadTrust(export.TrustFiles{Policy: policy})).Options)
}

// expectOneGap wants the archive's check and an export from the archive to name the same gap, and no other.
func (l *testLog) expectOneGap(t *testing.T, db *pgx.Conn, kind export.GapKind, before int64) {
	t.Helper()
	checked := must(must(Inspect(deadline(t), db, l.policy)).Coverage.Judge(export.Asked{}, 0))
	if checked.Complete || len(checked.Gaps) != 1 || checked.Gaps[0].Kind != kind || checked.Gaps[0].Before.Index != before {
		t.Errorf("the check says %+v; want the gap %q before entry %d", checked, kind, before)
	}

	exported := must(l.exportArchive(t, db, ""))
	isSame := func(a, b export.Gap) bool { return a.Text == b.Text }
	if exported.To != l.next || !slices.EqualFunc(exported.Gaps, checked.Gaps, isSame) {
		t.Errorf("the export ends at %d of %d, and says %+v", exported.To, l.next, exported.Verdict)
	}
}

func TestArchiveBeginsWhereTheLogDoes(t *testing.T) {
	for name, l := range map[string]*testLog{
		"in the first tree":           newLog(1).add(600).prune(0, 512),
		"in a later tree":             newLog(1).add(300).turn("2027").add(300).prune(0, 256).prune(1, 256),
		"in a closed tree":            newLog(1).add(300).turn("2027").prune(0, 256),
		"at the end of a tree":        newLog(1).add(255).turn("2027").prune(0, 256),
		"before a tile above is full": newLog(1).add(65_400).prune(0, 65_280),
	} {
		t.Run(name, func(t *testing.T) {
			db, beginning := emptyDatabase(t), export.LogBeginning(must(l.Trees(t.Context())))
			l.archive(t, db)
			l.expectOneGap(t, db, export.GapDeleted, beginning)

			l.add(600).turn("2028").sign().archive(t, db)
			change(t, db, `DELETE FROM log_entries WHERE log_index = $1`, beginning+5)
			checkFault(t, db, l)
			l.archive(t, db)
			l.prune(len(l.trees)-2, l.trees[len(l.trees)-2].Size/256*256).archive(t, db)
			l.expectOneGap(t, db, export.GapDeleted, beginning)

			second := emptyDatabase(t)
			l.archive(t, second)
			l.expectOneGap(t, second, export.GapDeleted, export.LogBeginning(must(l.Trees(t.Context()))))
		})
	}
}

func TestLateBeginningMustBeProved(t *testing.T) {
	db, l := emptyDatabase(t), newLog(2).add(600).sign()
	l.trees[0].Minimum = 512
	l.archive(t, db)
	if fault := checkFault(t, db, l); !strings.Contains(fault.Reason, "no entry says that the nodes have deleted it") {
		t.Errorf("without the deletion's entry: %v", fault)
	}

	l.prune(0, 512).archive(t, db)
	must(Check(deadline(t), db, l.policy))
	for _, damage := range []string{
		`UPDATE log_checkpoints SET note = replace(note, 'archive-begins ', 'archive-begins AAAA')`,
		`DELETE FROM log_checkpoints WHERE size = 512`,
		`UPDATE log_trees SET first_index = 1`,
		`CREATE TEMP TABLE copied AS SELECT * FROM log_entries WHERE position = 512;
			UPDATE copied SET position = 7; INSERT INTO log_entries SELECT * FROM copied`,
	} {
		within(t, db, func() {
			change(t, db, damage)
			checkFault(t, db, l)
		})
	}
}

func TestArchiveBehindADeletionIsToldToBeginAgain(t *testing.T) {
	for _, later := range []*testLog{newLog(3).add(600).prune(0, 512), newLog(3).add(10).turn("2027").add(300).prune(1, 256)} {
		db := emptyDatabase(t)
		newLog(3).add(10).sign().archive(t, db)
		if _, err := Archive(deadline(t), db, later, later.policy, Options{}); !errors.Is(err, ErrPruned) {
			t.Errorf("got %v", err)
		}
	}
}

func TestArchiveKeepsWhatARestoreHasLost(t *testing.T) {
	db, old := emptyDatabase(t), newLog(4).add(309).sign()
	old.archive(t, db)
	l := newLog(4).add(300).restore("2026-e2").add(3).sign()
	l.archive(t, db)

	l.expectOneGap(t, db, export.GapRestore, 300)
	if lost := must(ListLost(deadline(t), db)); len(lost) != 1 || lost[0].Entries != 9 || lost[0].First.Index != 300 {
		t.Errorf("lost: %+v", lost)
	}
	if r := must(l.exportArchive(t, db, "2026")); r.Entries != 309 {
		t.Errorf("the export of the old tree has %d entries", r.Entries)
	}

	// Operators undo the restore, and the old nodes go on.
	old.time = l.time + 1
	old.add(1).sign().archive(t, db)
	if lost := must(ListLost(deadline(t), db)); len(lost) != 1 || lost[0].Tree != "2026-e2" {
		t.Errorf("lost after the restore is undone: %+v", lost)
	}
}

func TestExportOfAChangedArchiveIsRefused(t *testing.T) {
	db, l := emptyDatabase(t), newLog(5).add(600).sign()
	l.archive(t, db)
	if r := must(l.exportArchive(t, db, "")); !r.Complete || r.Entries != 600 {
		t.Errorf("%d entries, and %+v", r.Entries, r.Verdict)
	}

	change(t, db, `UPDATE log_entries SET bytes = bytes || ' ' WHERE position = 300`)
	if _, err := l.exportArchive(t, db, ""); !export.Refused(err) {
		t.Errorf("got %v", err)
	}
}

func TestArchiverWaitsForTheRestoredNodesFirstCheckpoint(t *testing.T) {
	l := newLog(6).add(10).sign().restore("2026-e2")
	newNodes := []audit.Signer{{Node: "n4", Key: newKey("restored").Public()}}
	policy := must(audit.ParsePolicy(must(audit.FormatPolicy(domain, "2026-e2", newNodes, nil))))

	_, err := Archive(deadline(t), emptyDatabase(t), l, policy, Options{})
	if err == nil || !strings.Contains(err.Error(), "haven't signed the log yet") {
		t.Errorf("got %v", err)
	}
}

func TestExportFromTheArchiveNamesClockCorrections(t *testing.T) {
	l, db := newLog(1).add(3), emptyDatabase(t)
	correction := audit.ClockCorrection{Since: l.time, To: l.time, From: l.time + 3_600_000}
	l.append(&audit.Entry{Operation: audit.OpCorrectClock, Outcome: "done", Detail: correction.String()})
	l.sign().archive(t, db)

	source := must(NewExportSource(deadline(t), db, SourceOptions{Policy: l.file}))
	if got := audit.FindClockCorrections(must(source.Policy(deadline(t)))); len(got) != 1 || got[0] != correction {
		t.Errorf("the policy names %v, want %v", got, correction)
	}
	if report := must(l.exportArchive(t, db, "")); len(report.Gaps) != 1 || report.Gaps[0].Kind != export.GapClock {
		t.Errorf("the export says %+v", report.Verdict)
	}
}
