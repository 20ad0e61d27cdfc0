package export_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"strongroom.internal/cluster/audit/export"
)

// keepAsSince makes the checkpoint of an earlier audit.
func (f *auditorsFolder) keepAsSince(m logMoment) {
	l := m.makeLog(f.T)
	checkpoint, err := l.Read(f.Context(), l.All[len(l.All)-1].Tree, "checkpoint")
	failIfError(f, err)
	f.Since = filepath.Join(f.TempDir(), "checkpoint")
	failIfError(f, os.WriteFile(f.Since, checkpoint, 0o600))
}

func TestPeriodIncludesAllEntriesAfterTheEarlierCheckpoint(t *testing.T) {
	for _, test := range []struct {
		name         string
		exported     []export.Asked
		period       export.Asked
		wantComplete bool
		wantFrom     int64
	}{
		{"an overlap", []export.Asked{periodOf(290, 500)}, export.Asked{To: "500"}, true, 300},
		{"an early end", []export.Asked{periodOf(290, 500)}, export.Asked{}, false, 300},
		{"no overlap", []export.Asked{fromIndex(300)}, export.Asked{}, true, 300},
		{"one entry is missing", []export.Asked{fromIndex(301)}, export.Asked{}, false, 301},
		{"one entry is only beside the range", []export.Asked{periodOf(301, 500)}, export.Asked{To: "500"}, true, 300},
		{"the auditor excludes the gap", []export.Asked{fromIndex(400)}, fromIndex(400), true, 400},
		{"the auditor excludes a part of it", []export.Asked{fromIndex(400)}, fromIndex(399), false, 400},
		{"the auditor chooses only the end", []export.Asked{fromIndex(400)}, export.Asked{To: "500"}, false, 400},
		{"a series", []export.Asked{periodOf(300, 400), periodOf(401, 500)}, export.Asked{To: "500"}, true, 300},
		{"a late series", []export.Asked{periodOf(310, 400), periodOf(401, 500)}, export.Asked{}, false, 309},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newAuditorsFolder(t)
			f.keepAsSince(logMoment{size: 300})
			var paths []string
			for _, asked := range test.exported {
				paths = append(paths, f.add(logMoment{size: 600}, asked))
			}

			r, _, err := f.read(test.period, paths...)
			failIfError(t, err)
			if r.Complete != test.wantComplete || r.From != test.wantFrom {
				t.Errorf("the period begins with entry %d, and has the gaps %+v", r.From, r.Gaps)
			}
		})
	}
}

func TestRestoreCountsOnlyAfterTheEarlierCheckpoint(t *testing.T) {
	for _, test := range []struct {
		earlier logMoment
		want    error
	}{
		{logMoment{size: backupSize}, export.ErrIncomplete},
		{logMoment{size: backupSize + 10, isRestored: true}, nil},
	} {
		f := newAuditorsFolder(t)
		f.keepAsSince(test.earlier)
		verify := export.VerifyCommand{
			Path: f.add(logMoment{size: 900, isRestored: true}, export.Asked{}), Policy: f.Policy, Since: f.Since,
			Period: export.Asked{To: "899"},
		}

		if err := verify.Run(t.Context(), io.Discard, nil); !errors.Is(err, test.want) {
			t.Errorf("since %+v, the result is %v, want %v", test.earlier, err, test.want)
		}
	}
}

func TestPeriodBeginsWhereTheEarlierExportsEntriesEnd(t *testing.T) {
	for from, wantComplete := range map[int64]bool{201: true, 300: false} {
		f := newAuditorsFolder(t)
		f.Since = newAuditorsFolder(t).add(logMoment{size: 300}, export.Asked{To: "200"}) // it was made after its period

		r, _, err := f.read(export.Asked{}, f.add(logMoment{size: 600}, fromIndex(from)))
		failIfError(t, err)
		if r.Complete != wantComplete || r.From != from {
			t.Errorf("an export from %d on is read from %d on, with the gaps %+v", from, r.From, r.Gaps)
		}
	}
}
