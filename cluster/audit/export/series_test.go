package export_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/audittest"
	"strongroom.internal/cluster/audit/export"
)

// In these logs, entry i is written in second i. A restore goes back to a backup of backupSize entries, and from then on
// the entries are outageSeconds later.
const (
	backupSize    = 700
	outageSeconds = 1000
)

func timeAt(second int64) time.Time { return time.Date(2026, 1, 1, 0, 0, int(second), 0, time.UTC) }

func periodOf(from, to int64) export.Asked {
	return export.Asked{From: timeAt(from).Format(time.RFC3339), To: timeAt(to).Format(time.RFC3339)}
}

func secondAfterRestore(index int64) int64 {
	if index >= backupSize {
		return index + outageSeconds
	}
	return index
}

// logMoment describes the log at the moment of an export.
type logMoment struct {
	size       int64
	isRestored bool
	nodes      uint64 // the seed of the keys that sign
	rewritten  int64  // an entry that differs; 0: none
	minimum    int64
}

func (m logMoment) makeLog(t *testing.T) *audittest.Log {
	trees := []int64{m.size}
	if m.isRestored {
		trees = []int64{backupSize, m.size - backupSize}
	}

	l := makeLog(t, audittest.Config{Trees: trees, Seed: m.nodes, Edit: func(_ string, _ int64, line []byte) []byte {
		made, err := audit.ParseEntry(line)
		failIfError(t, err)
		e := audit.Entry{Index: made.Index, Time: timeAt(made.Index).UnixMilli(), Operation: "verify", Outcome: "accepted"}
		if m.isRestored {
			e.Time = timeAt(secondAfterRestore(e.Index)).UnixMilli()
		}
		if made.Begins() {
			e.Operation, e.Subject, e.Detail = audit.OpBeginEpoch, made.Subject, made.Detail
		}
		if m.rewritten > 0 && e.Index == m.rewritten {
			e.Outcome = "wrong"
		}
		return e.AppendJSON(nil)
	}})
	l.All[0].Minimum = m.minimum
	return l
}

// auditorsFolder has exports, and the policy of the one that was added last.
type auditorsFolder struct {
	*testing.T
	dir string
	export.TrustFiles
	count int
}

func newAuditorsFolder(t *testing.T) *auditorsFolder {
	dir := t.TempDir()
	return &auditorsFolder{T: t, dir: dir, TrustFiles: export.TrustFiles{Policy: filepath.Join(dir, "log.policy")}}
}

func (f *auditorsFolder) add(m logMoment, asked export.Asked) (path string) {
	l := m.makeLog(f.T)
	f.count++
	path = filepath.Join(f.dir, fmt.Sprintf("%d.tar", f.count))
	_, err := export.Run(f.Context(), l, export.Config{Out: path, Asked: asked})
	failIfError(f, err)

	policy, err := l.Policy(f.Context())
	failIfError(f, err)
	failIfError(f, os.WriteFile(f.Policy, policy, 0o600))
	return path
}

// read returns the report on a period, and the second of each of its entries.
func (f *auditorsFolder) read(period export.Asked, paths ...string) (r *export.Report, seconds []int64, _ error) {
	series, err := export.OpenSeries(f.Context(), paths, nil)
	if err != nil {
		return nil, nil, err
	}
	defer series.Close()
	trust, err := series.ReadTrust(f.TrustFiles)
	if err != nil {
		return nil, nil, err
	}

	trust.Each = func(_ string, e *audit.Entry) error {
		seconds = append(seconds, e.Time/1000-timeAt(0).Unix())
		return nil
	}
	r, err = series.Verify(f.Context(), period, trust.Options)
	return r, seconds, err
}

// expect wants the whole folder to give a result that contains a text: "refused" and the error, or the gaps.
func (f *auditorsFolder) expect(period export.Asked, want string) {
	f.Helper()
	r, _, err := f.read(period, f.dir)
	got := fmt.Sprint("refused: ", err)
	if !export.Refused(err) {
		failIfError(f, err)
		got = fmt.Sprintf("%d entries, %d gaps %+v %s", r.Entries, len(r.Gaps), r.Gaps, r.Notes)
	}
	if !strings.Contains(got, want) {
		f.Errorf("got %q, want %q in it", got, want)
	}
}

func fromIndex(index int64) export.Asked { return export.Asked{From: fmt.Sprint(index)} }

func TestPeriodIsIncompleteIfItTouchesTheTimeThatARestoreLost(t *testing.T) {
	const backup, restore = backupSize - 1, backupSize + outageSeconds
	for _, c := range []struct {
		from, to   int64
		isComplete bool
	}{
		{0, backup - 1, true},
		{0, backup, false},
		{0, backup + 9, false},
		{backup + 5, backup + 9, false},
		{backup + 5, restore + 5, false},
		{0, restore + 5, false},
		{restore, restore + 5, false},
		{restore + 1, restore + 5, true},
	} {
		f, moment := newAuditorsFolder(t), logMoment{size: 800, isRestored: true}
		path := f.add(moment, periodOf(c.from, c.to))
		verified, err := verify(t, path, export.Options{Policy: policyOf(t, moment.makeLog(t))})
		failIfError(t, err)
		reported, _, err := f.read(periodOf(c.from, c.to), path)
		failIfError(t, err)

		for _, v := range []export.Verdict{verified.Verdict, reported.Verdict} {
			namesRestore := len(v.Gaps) == 1 && v.Gaps[0].Kind == export.GapRestore &&
				v.Gaps[0].After.Time.Equal(timeAt(backup)) && v.Gaps[0].Before.Time.Equal(timeAt(restore))
			if v.Complete != c.isComplete || namesRestore == c.isComplete {
				t.Errorf("seconds %d to %d: %+v", c.from, c.to, v)
			}
		}
	}
}

// Random exports from before and after a restore give each entry that they have once. A period is complete exactly if they
// have its entries and both neighbours, and the restore isn't among them.
func TestSeriesAgreesWithAListOfWhatWasExported(t *testing.T) {
	const size = 1500
	f, random := newAuditorsFolder(t), rand.New(rand.NewPCG(1, 1))
	type made struct {
		path     string
		from, to int64
	}
	var all []made
	for i := range 24 {
		moment := logMoment{size: 1 + random.Int64N(1100)}
		if i%2 == 0 {
			moment = logMoment{size: backupSize + 1 + random.Int64N(size-backupSize), isRestored: true}
		}
		from := random.Int64N(moment.size)
		to := min(moment.size, from+1+random.Int64N(900))
		path := f.add(moment, export.Asked{From: fmt.Sprint(from), To: fmt.Sprint(to - 1)})
		if !moment.isRestored {
			to = min(to, backupSize)
		}
		all = append(all, made{path, from, to})
	}
	newest := made{f.add(logMoment{size: size, isRestored: true}, fromIndex(size-1)), size - 1, size}

	for range 80 {
		random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		has, paths := map[int64]bool{}, []string{}
		for _, m := range append(slices.Clone(all[:random.IntN(10)]), newest) {
			paths = append(paths, m.path)
			for index := m.from; index < m.to; index++ {
				has[index] = true
			}
		}

		from := 1 + random.Int64N(size+outageSeconds)
		to := from + random.Int64N(400)
		isComplete := to < backupSize-1 || from > backupSize+outageSeconds
		var want []int64
		for index := range int64(size + 1) {
			second := secondAfterRestore(index)
			if has[index] && from <= second && second <= to {
				want = append(want, second)
			}
			isComplete = isComplete && (has[index] || second < from-1 || second > to+1)
		}

		r, got, err := f.read(periodOf(from, to), paths...)
		failIfError(t, err)
		if r.Complete != isComplete || !slices.Equal(got, want) {
			t.Fatalf("seconds %d to %d of %q: %d entries of %d, and %+v", from, to, paths, len(got), len(want), r.Verdict)
		}
	}
}

func TestSeriesProvesExportsOfFormerNodesByHashes(t *testing.T) {
	f := newAuditorsFolder(t)
	f.add(logMoment{size: 300, nodes: 1}, export.Asked{})
	second := f.add(logMoment{size: 600, nodes: 2}, fromIndex(300))
	f.add(logMoment{size: 900, nodes: 3}, fromIndex(600))
	f.expect(export.Asked{}, "900 entries, 0 gaps")

	afterRestore := f.add(logMoment{size: 1000, nodes: 4, isRestored: true}, fromIndex(backupSize))
	f.add(logMoment{size: 1300, nodes: 4, isRestored: true}, fromIndex(1000))
	f.expect(export.Asked{}, "1300 entries, 1 gaps")
	f.expect(periodOf(750, 760), "some are in 3.tar")
	f.expect(periodOf(750, 760), "The restore also undid the changes")
	f.expect(periodOf(0, 650), "651 entries, 0 gaps")

	// Nothing proves the last 44 entries of the first export now.
	failIfError(t, os.Remove(second))
	f.expect(periodOf(0, 650), "between 2026-01-01 00:04:15 UTC (entry 255) and 2026-01-01 00:10:00 UTC (entry 600) are missing")

	failIfError(t, os.Remove(afterRestore))
	f.expect(periodOf(0, 650), "No later export vouches for it")
}

func TestSeriesRefusesAnExportOfAnotherLog(t *testing.T) {
	for name, from := range map[string]int64{"covered": 0, "overlapping": 200, "adjacent": 300, "after a gap": 800} {
		t.Run(name, func(t *testing.T) {
			for nodes := range uint64(2) {
				f := newAuditorsFolder(t)
				f.add(logMoment{size: 300, rewritten: 7, nodes: nodes}, export.Asked{})
				f.add(logMoment{size: 900}, fromIndex(from))
				f.expect(export.Asked{}, "refused: 1.tar")
			}
		})
	}

	f := newAuditorsFolder(t)
	f.add(logMoment{size: 900, nodes: 1}, fromIndex(300))
	f.add(logMoment{size: 300}, export.Asked{})
	f.expect(export.Asked{}, "no key of the policy has signed it")
}

func TestSeriesRefusesDamageInANeededExport(t *testing.T) {
	f := newAuditorsFolder(t)
	path := f.add(logMoment{size: 300, nodes: 1}, export.Asked{})
	f.add(logMoment{size: 600}, fromIndex(300))
	good, err := os.ReadFile(path)
	failIfError(t, err)

	for at := 200; at < len(good); at += 2999 {
		flipped := bytes.Clone(good)
		flipped[at] ^= 1
		for _, content := range [][]byte{flipped, good[:at]} {
			failIfError(t, os.WriteFile(path, content, 0o600))
			f.expect(export.Asked{}, "refused: 1.tar")
		}
	}
}

func TestDeletionIsNamedUntilKeptExportsFillIt(t *testing.T) {
	f := newAuditorsFolder(t)
	f.add(logMoment{size: 66_000, minimum: 65_792}, export.Asked{})
	f.expect(export.Asked{}, "208 entries, 1 gaps [{Kind:deleted")
	f.expect(export.Asked{To: timeAt(5).Format(time.RFC3339)}, "0 entries, 1 gaps [{Kind:deleted")
	f.expect(periodOf(65_800, 65_900), "101 entries, 0 gaps")
	f.expect(periodOf(65_800, 67_000), "200 entries, 1 gaps [{Kind:unsigned-end")

	first := f.add(logMoment{size: 300}, export.Asked{})
	f.expect(export.Asked{}, "2.tar is signed by the policy's keys, but couldn't be compared")
	f.Since = first
	f.expect(export.Asked{}, "add the exports in between")

	f.add(logMoment{size: 65_900}, fromIndex(300))
	f.expect(export.Asked{}, "65700 entries, 0 gaps") // those after the earlier export
	f.Since = newAuditorsFolder(t).add(logMoment{size: 300, rewritten: 299}, export.Asked{})
	f.expect(export.Asked{}, "refused: the earlier checkpoint: its tree 2026 contradicts")
}

func TestSeriesReadsAZippedFolderWithoutItsUnfinishedExport(t *testing.T) {
	f := newAuditorsFolder(t)
	f.add(logMoment{size: 300}, export.Asked{})
	f.add(logMoment{size: 600}, fromIndex(300))
	failIfError(t, os.MkdirAll(filepath.Join(f.dir, "3.tar.partial/2026/tile/0"), 0o700))
	f.expect(export.Asked{}, "600 entries, 0 gaps")

	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	failIfError(t, w.AddFS(os.DirFS(f.dir)))
	failIfError(t, w.Close())
	f.dir = filepath.Join(t.TempDir(), "exports.zip")
	failIfError(t, os.WriteFile(f.dir, packed.Bytes(), 0o600))
	f.expect(export.Asked{}, "600 entries, 0 gaps")
}

func TestSeriesProvesAReceiptOfFormerNodes(t *testing.T) {
	f := newAuditorsFolder(t)
	f.add(logMoment{size: 300, nodes: 1}, export.Asked{})
	f.add(logMoment{size: 600}, fromIndex(300))
	series, err := export.OpenSeries(t.Context(), []string{f.dir}, nil)
	failIfError(t, err)
	defer series.Close()
	_, err = series.ReadTrust(f.TrustFiles)
	failIfError(t, err)

	for _, rewritten := range []int64{0, 7} {
		receipt, err := logMoment{size: 300, nodes: 1, rewritten: rewritten}.makeLog(t).Receipt(t.Context(), 7)
		failIfError(t, err)
		if _, err := series.VerifyReceipt(receipt); export.Refused(err) != (rewritten == 7) {
			t.Errorf("with entry %d rewritten: %v", rewritten, err)
		}
	}
}
