package health

import (
	"io/fs"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// newProvedFacts describes a cluster without a schedule, whose only backup has just passed a drill.
func newProvedFacts() *recoveryFacts {
	now := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	backup := machine.BackupReceipt{
		Made: account.Time(now.UnixMilli()), Basis: machine.RestoreBasis{Epoch: 1, Keys: []uint32{1}},
	}
	return &recoveryFacts{
		now: now, basis: backup.Basis,
		drills: machine.DrillRecord{Last: &machine.Drill{Backup: backup}, LastTime: backup.Made, Backup: &backup},
	}
}

// scheduleAfter lets days pass, and gives the node a daily schedule that has just made a backup on its own disk.
func (f *recoveryFacts) scheduleAfter(days int) *node.LastBackup {
	f.now = f.now.AddDate(0, 0, days)
	receipt := &machine.BackupReceipt{Made: account.Time(f.now.UnixMilli()), Basis: f.basis, IsOnNode: true}
	f.scheduled = &node.LastBackup{Every: oneDay, Receipt: receipt}
	return f.scheduled
}

func TestRecoveryIsProvedOnlyByAPassedDrillOfACurrentBackup(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*recoveryFacts)
		want   string
	}{
		"a passed drill":     {func(*recoveryFacts) {}, wire.VerdictProved},
		"a failed drill":     {func(f *recoveryFacts) { f.drills.Last.Problem = "damaged" }, wire.VerdictNo},
		"a restore":          {func(f *recoveryFacts) { f.basis.Epoch++ }, wire.VerdictNo},
		"no drill":           {func(f *recoveryFacts) { f.drills.Last = nil }, wire.VerdictNotProved},
		"a rotation":         {func(f *recoveryFacts) { f.isRotating = true }, wire.VerdictNotProved},
		"a new key":          {func(f *recoveryFacts) { f.basis.Keys = []uint32{1, 2} }, wire.VerdictNotProved},
		"other operators":    {func(f *recoveryFacts) { f.basis.Roster++ }, wire.VerdictNotProved},
		"a backup on a node": {func(f *recoveryFacts) { f.drills.Last.Backup.IsOnNode = true }, wire.VerdictNotProved},
	} {
		f := newProvedFacts()
		c.change(f)
		if got, reason, _ := f.chooseVerdict(); got != c.want {
			t.Errorf("%s: the verdict is %q (%s), want %q", name, got, reason, c.want)
		}
	}
}

func TestProofIsAboutToday(t *testing.T) {
	type facts = recoveryFacts
	passThreeDays := func(f *facts) { f.now = f.now.Add(3 * oneDay) }

	for name, c := range map[string]struct {
		change func(*facts)
		reason string // empty: it is proved
	}{
		"own copies, day 100":  {func(f *facts) { f.scheduleAfter(100) }, ""},
		"own copies, day 101":  {func(f *facts) { f.scheduleAfter(101) }, "last 100 days"},
		"a drill dated ahead":  {func(f *facts) { f.scheduleAfter(-400) }, "last 100 days"},
		"an old manual backup": {passThreeDays, "last two days"},
		"a stalled schedule":   {func(f *facts) { f.scheduleAfter(0); passThreeDays(f) }, "no recent"},
		"a weekly schedule":    {func(f *facts) { f.scheduleAfter(0).Every = 7 * oneDay; passThreeDays(f) }, ""},
		"deleted files":        {func(f *facts) { f.scheduleAfter(0).Receipt = nil }, "no recent"},
		"a failing schedule":   {func(f *facts) { f.scheduleAfter(0).Err = fs.ErrPermission }, "failing"},
		"a rollback":           {func(f *facts) { f.scheduleAfter(0).Foreign = "a file" }, "another history"},
		"the last bucket gone": {func(f *facts) { f.drills.HadWriterOffNodes = true }, "none does now"},
		"a bucket that stays":  {func(f *facts) { f.drills.HadWriterOffNodes, f.hasWriterOffNodes = true, true }, ""},
		"a node that starts":   {func(f *facts) { f.scheduleAfter(0).IsUncompared = true }, "hasn't checked"},
	} {
		f := newProvedFacts()
		c.change(f)
		verdict, reason, _ := f.chooseVerdict()
		if (verdict == wire.VerdictProved) != (c.reason == "") || !strings.Contains(reason, c.reason) {
			t.Errorf("%s: the verdict is %q, because %q; want the reason %q", name, verdict, reason, c.reason)
		}
	}
}

func TestOnlyTheBackupPlaceProvesRecovery(t *testing.T) {
	type source = machine.BackupSource
	for name, c := range map[string]struct {
		source                  *source
		bucket                  string
		wasOffNodes, isOffNodes bool
		reason                  string // empty: it is proved
	}{
		"a file by hand":       {source: &source{}, reason: "by hand"},
		"a copy of the folder": {source: &source{IsScheduled: true}},
		"a drill of 1.11":      {bucket: "main", wasOffNodes: true, isOffNodes: true},
		"the bucket":           {&source{IsScheduled: true, Bucket: "main"}, "main", true, true, ""},
		"another bucket":       {&source{IsScheduled: true, Bucket: "old"}, "main", true, true, "the bucket main"},
		"a move to a bucket":   {&source{IsScheduled: true}, "main", false, true, "the bucket main"},
		"a shared folder":      {&source{IsScheduled: true}, "", true, true, ""},
		"a bucket to a share":  {&source{IsScheduled: true, Bucket: "main"}, "", true, true, "has changed"},
		"a move to a share":    {&source{IsScheduled: true}, "", false, true, "has changed"},
	} {
		f := newProvedFacts()
		f.scheduleAfter(0)
		f.drills.Last.Source, f.bucket = c.source, c.bucket
		f.drills.HadWriterOffNodes, f.hasWriterOffNodes = c.wasOffNodes, c.isOffNodes
		f.writesOffNodes = c.isOffNodes

		verdict, reason, _ := f.chooseVerdict()
		if (verdict == wire.VerdictProved) != (c.reason == "") || !strings.Contains(reason, c.reason) {
			t.Errorf("%s: the verdict is %q, because %q; want the reason %q", name, verdict, reason, c.reason)
		}
	}
}

func TestDataAtRiskCountsOnlyBackupsOffTheNodes(t *testing.T) {
	f := newProvedFacts()
	scheduled := f.scheduleAfter(30).Receipt
	if got := f.describeDataAtRisk(); !got.Unchecked || !strings.Contains(got.Text, "(30 days)") {
		t.Errorf("with the drill's copy: %+v", got)
	}

	f.drills.Backup = nil
	if got := f.describeDataAtRisk(); !got.Everything {
		t.Errorf("without it: %+v", got)
	}

	scheduled.IsOnNode = false
	if got := f.describeDataAtRisk(); got.Everything || got.Unchecked || !got.Since.Equal(f.now) {
		t.Errorf("with a bucket: %+v", got)
	}
}

func TestOperatorsReportIsNoCheckedBackup(t *testing.T) {
	f := newProvedFacts()
	f.basis.Keys = []uint32{2}
	f.drills.Backup.Basis = f.basis
	if got := f.describeRecovery(); got.Backup == nil || got.CheckedBackup != nil {
		t.Errorf("after a retirement and a report: %+v", got)
	}

	f.scheduleAfter(0)
	if f.describeRecovery().CheckedBackup == nil {
		t.Error("a backup that the node has read doesn't count")
	}
}
