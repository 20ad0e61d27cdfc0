package machine

import (
	"crypto/ed25519"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

const wrongTime = testTime + 3*dayLength

func TestClockCorrectionSignsAStableText(t *testing.T) {
	vote := CorrectClock{Number: 2, Correction: audit.ClockCorrection{From: 3001, To: 2000, Since: 1000}}
	want := "strongroom clock correction v1\nd.test\n2\nfrom 1970-01-01T00:00:03.001Z to 1970-01-01T00:00:02.000Z " +
		"and ahead since 1970-01-01T00:00:01.000Z or earlier\n"
	if got := string(vote.Text("d.test")); got != want {
		t.Errorf("the text is %q, want %q", got, want)
	}
}

func TestClockCorrectionNeedsAMajority(t *testing.T) {
	all := replicas(t, 5)
	state := all[0]
	state.head.Time = int64(wrongTime)
	vote := func(by *replica, now account.Time) LogCommand {
		signed := audit.ClockCorrection{From: int64(wrongTime), To: int64(now), Since: int64(now)}
		q := &CorrectClock{Number: 1, Correction: signed}
		q.Signature = ed25519.Sign(by.key, q.Text("d.test"))
		return LogCommand{Time: now, Node: by.id, CorrectClock: q}
	}
	expect := func(what string, count uint32, commands ...LogCommand) {
		t.Helper()
		for _, cmd := range commands {
			applyAll(t, all[:1], cmd)
		}
		if clock, err := (State{state}).Clock(); err != nil || clock.Count != count {
			t.Fatalf("after %s: %+v, %v", what, clock, err)
		}
	}

	expect("votes at an earlier level", 0, vote(all[0], testTime), vote(all[1], testTime))
	state.Set([]byte(levelRecord), Encode(Level{Number: LevelClockCorrections}))

	const lie = testTime - 365*dayLength
	forged, backdated := vote(all[0], lie), vote(all[1], testTime)
	forged.Node, backdated.Time = "n2", lie
	expect("one node's votes", 0, vote(all[0], lie), vote(all[0], lie), forged, backdated)

	expect("a second node's vote", 1, vote(all[1], testTime))
	expect("replayed votes", 1, vote(all[0], lie), vote(all[1], testTime), vote(all[2], testTime))
	if got := state.intent(t).Time; got != testTime {
		t.Errorf("the time is set back to %d, want the honest node's %d", got, testTime)
	}
}

func TestClockCorrectionRevivesNoProposal(t *testing.T) {
	m, operators := founded(t)
	expired := m.propose(t, "expired", sevenDays)
	const ahead = 3 * dayLength
	m.Set([]byte("time"), Encode(ahead))
	m.Set([]byte(clockRecord), Encode(Clock{Count: 1, Corrections: []audit.ClockCorrection{{From: int64(ahead)}}}))
	if got := m.approve(t, operators, "alice", expired); got != account.Ended {
		t.Errorf("approving the expired proposal: %v", got)
	}

	m.apply(t, Command{Propose: &Propose{ID: idOf("new"), By: "alice", Until: ahead + dayLength, Act: sevenDays}})
	fresh, _, _ := State{m}.Proposal(idOf("new"))
	m.approve(t, operators, "alice", fresh)
	if got := m.approve(t, operators, "bob", fresh); got != account.Done || m.keepDays(t) != 7 {
		t.Errorf("approving a new proposal: %v", got)
	}
}

func TestClockCorrectionDestroysNoKeyEarly(t *testing.T) {
	m, _ := founded(t)
	day := account.DayOf(testTime)
	m.Set([]byte("time"), Encode(DayOver(day)))
	correction := audit.ClockCorrection{From: int64(DayOver(day)), To: int64(testTime)}
	m.Set([]byte(clockRecord), Encode(Clock{Count: 1, Corrections: []audit.ClockCorrection{correction}}))

	for _, now := range []account.Time{testTime, DayOver(day)} {
		got := m.apply(t, Command{Time: now, Node: "n1", DestroyDay: &DestroyDay{Node: "n1", Day: day}})
		if (got == account.Done) != (now == DayOver(day)) {
			t.Errorf("at %d: %v", now, got)
		}
	}
}
