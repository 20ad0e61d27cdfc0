package machine

import (
	"crypto/ed25519"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// report has a keeper report a copy that begins at an index, after any changes to its statement.
func (l *keptLog) report(keeper string, from int64, changes ...func(*CopyReport)) account.Outcome {
	l.now++
	r := CopyReport{
		Keeper: keeperNamed(keeper).Key, Checked: l.now, Finding: CopyIntact, Storage: StorageID{keeper[0]},
		Oldest: from, Unbroken: from, UnbrokenTime: timeOfEntry(from),
	}
	for _, change := range changes {
		change(&r)
	}

	copy(r.Signature[:], ed25519.Sign(keeperKey(keeper), r.Text("")))
	return l.apply(l.t, Command{Time: l.now, ReportCopy: &r})
}

func (l *keptLog) expectCopies(what string, want ...CopyState) {
	l.t.Helper()
	got, err := State{l.memory}.KeeperStatuses()
	l.check(err)
	if !slices.EqualFunc(got, want, func(k KeeperStatus, state CopyState) bool { return k.Copy == state }) {
		l.t.Errorf("%s: the keepers are %+v, want %q", what, got, want)
	}
}

func keepCopiesFrom(day account.Time, keeper *Keeper) *Command {
	return &Command{KeepCopiesFrom: &KeepCopiesFrom{Day: day * dayLength, Keeper: keeper}}
}

func TestCopiesMustReachBackAsFarAsAnyKeepersDid(t *testing.T) {
	l := newKeptLog(t)
	l.report("b", 0, func(r *CopyReport) { r.Finding = CopyUnverified })
	l.report("a", bundleSize)
	l.expectCopies("entries were deleted before there were keepers", CopyIntact, CopyUnverified)

	l.decide(startDeleting("c", "d"), "alice", "bob")
	l.report("c", oldSize)
	l.expectCopies("both keepers are replaced", CopyIncomplete, "")
	l.report("d", oldSize)

	l.decide(keepCopiesFrom(3, nil), "alice", "bob")
	l.expectCopies("a part of the required day may be missing", CopyIncomplete, CopyIncomplete)
	l.decide(keepCopiesFrom(94, nil), "alice", "bob")
	l.expectCopies("a future day", CopyIncomplete, CopyIncomplete)
	l.decide(keepCopiesFrom(4, &Keeper{Name: "d", Key: keeperNamed("c").Key}), "alice", "bob")
	l.expectCopies("one keeper's name with another's key", CopyIncomplete, CopyIncomplete)

	l.decide(keepCopiesFrom(4, new(keeperNamed("c"))), "alice", "bob")
	l.expectCopies("accepted for one", CopyIntact, CopyIncomplete)
	l.decide(keepCopiesFrom(4, nil), "alice", "bob")
	l.report("c", oldSize+bundleSize)
	l.expectCopies("accepted for all, and a further loss", CopyIncomplete, CopyIntact)
	l.decide(keepCopiesFrom(1, nil), "alice", "bob")
	l.expectCopies("taken back", CopyIncomplete, CopyIncomplete)
}

func TestCopyReportMustBeSignedAndNew(t *testing.T) {
	l := newKeptLog(t)
	l.report("a", oldSize, func(r *CopyReport) { r.Oldest = 0 })
	for name, change := range map[string]func(*CopyReport){
		"forged":          func(r *CopyReport) { r.Keeper = keeperNamed("b").Key },
		"replayed":        func(r *CopyReport) { r.Checked -= 100 },
		"dated ahead":     func(r *CopyReport) { r.Checked += maxKeeperLead + 1 },
		"negative index":  func(r *CopyReport) { r.Oldest = -1 },
		"unknown finding": func(r *CopyReport) { r.Finding = "fine" },
	} {
		l.report("a", 0, change)
		l.expectCopies(name, CopyIncomplete, "")
	}

	l.Set([]byte(clockRecord), Encode(Clock{Count: 1, Corrections: []audit.ClockCorrection{{From: int64(l.now)}}}))
	l.now -= dayLength
	l.report("a", 0)
	l.expectCopies("after the clocks were set back", CopyIntact, "")
}

func TestExpiryIgnoresSharedAndUnverifiedCopies(t *testing.T) {
	for name, change := range map[string]func(*CopyReport){
		"shared":     func(r *CopyReport) { r.Storage = StorageID{'a'} },
		"unverified": func(r *CopyReport) { r.Finding = CopyUnverified },
	} {
		l := newKeptLog(t)
		l.sign("a")
		l.sign("b")
		l.report("a", 0)
		l.report("b", 0, change)
		l.expectExpiry(name, l.prove(oldSize), 0)

		l.report("b", 0)
		l.expectExpiry(name+", then repaired", l.prove(oldSize), oldSize)
	}
}

func TestExpiryWorksWithKeepersThatNeverReport(t *testing.T) {
	l := newKeptLog(t)
	l.sign("a")
	l.sign("b")
	l.expectExpiry("no reports", l.prove(oldSize), oldSize)
	l.expectCopies("no reports", "", "")
}

func TestStopDeletingEndsOpenProposalsThatDelete(t *testing.T) {
	for _, hasKeepers := range []bool{true, false} {
		l := newKeptLog(t)
		l.Set([]byte(archivePrefix+"2026"), Encode(Archive{Tree: "2026", Size: keptSize}))
		if !hasKeepers {
			l.Delete([]byte(deletionRecord))
		}

		prune := &Command{Prune: new(l.prove(oldSize))}
		for _, act := range []*Command{prune, keepCopiesFrom(3, nil), &sevenDays, startDeleting("a", "b")} {
			open := l.decide(act, "alice")
			l.decide(&Command{StopDeleting: &StopDeleting{}}, "carol")
			if got := l.approve(t, l.operators, "bob", open); got != account.Ended {
				t.Errorf("an approval after the stop is %v:\n%s", got, open.Text)
			}
			if later := l.decide(act); !strings.Contains(later.Text, "\nhold: ") {
				t.Errorf("a later proposal doesn't name the stop:\n%s", later.Text)
			}
		}
	}
}

func TestSetRetentionTurnsDeletionOffOnlyWithZeroDays(t *testing.T) {
	l := newKeptLog(t)
	l.sign("a")
	l.sign("b")
	l.decide(&sevenDays, "alice", "bob")
	l.expectExpiry("a shorter retention", l.prove(keptSize), keptSize)

	l.decide(&Command{StopDeleting: &StopDeleting{}}, "carol")
	for _, step := range []struct {
		days int
		want DeletionState
	}{{30, DeletionStopped}, {0, DeletionOff}, {30, DeletionOff}} {
		l.decide(&Command{SetRetention: &SetRetention{Retention{KeepDays: step.days}}}, "alice", "bob")
		if _, got, err := (State{l.memory}).Deletion(); got != step.want {
			t.Errorf("with %d days, the deletion is %s, want %s: %v", step.days, got, step.want, err)
		}
	}
}

func TestCopyReportsHaveGoldenTexts(t *testing.T) {
	l := newKeptLog(t)
	report := CopyReport{Checked: 9, Finding: CopyIntact, Storage: StorageID{1}, Oldest: 2, Unbroken: 3, UnbrokenTime: 4}
	got := string(report.Text("strongroom.example"))
	addText := func(act operatorAct) {
		lines, err := act.textLines(State{l.memory})
		l.check(err)
		got += "\n" + strings.Join(lines, "\n") + "\n"
	}

	addText(sevenDays.SetRetention)
	addText(&KeepCopiesFrom{Day: dayLength})
	l.decide(&Command{StopDeleting: &StopDeleting{}}, "carol")
	addText(sevenDays.SetRetention)
	addText(&KeepCopiesFrom{Day: dayLength, Keeper: new(keeperNamed("a"))})

	want, err := os.ReadFile("testdata/golden/copy-reports.txt")
	l.check(err)
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("the texts changed (-want +got):\n%s", diff)
	}
}
