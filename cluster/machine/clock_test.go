package machine

import (
	"crypto/ed25519"
	"fmt"
	"maps"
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

// voteForClock is the node's vote to set the state's time back from wrongTime to now.
func (r *replica) voteForClock(now account.Time) LogCommand {
	signed := audit.ClockCorrection{From: int64(wrongTime), To: int64(now), Since: int64(now)}
	q := &CorrectClock{Number: 1, Correction: signed}
	q.Signature = ed25519.Sign(r.key, q.Text("d.test"))
	return LogCommand{Time: now, Node: r.id, CorrectClock: q}
}

func TestClockCorrectionNeedsAMajority(t *testing.T) {
	all := replicas(t, 5)
	state := all[0]
	state.head.Time = int64(wrongTime)
	expect := func(what string, count uint32, commands ...LogCommand) {
		t.Helper()
		for _, cmd := range commands {
			applyAll(t, all[:1], cmd)
		}
		if clock, err := (State{state}).Clock(); err != nil || clock.Count != count {
			t.Fatalf("after %s: %+v, %v", what, clock, err)
		}
	}

	const lie = testTime - 365*dayLength
	forged, backdated := all[0].voteForClock(lie), all[1].voteForClock(testTime)
	forged.Node, backdated.Time = "n2", lie
	expect("one node's votes", 0, all[0].voteForClock(lie), all[0].voteForClock(lie), forged, backdated)

	expect("a second node's vote", 1, all[1].voteForClock(testTime))
	expect("replayed votes", 1, all[0].voteForClock(lie), all[1].voteForClock(testTime), all[2].voteForClock(testTime))
	if got := state.intent(t).Time; got != testTime {
		t.Errorf("the time is set back to %d, want the honest node's %d", got, testTime)
	}
}

// correctClocksTwice sets the clocks back by nine days and by one. It returns how many days each recorded error reached.
func correctClocksTwice(t *testing.T, level uint32) string {
	m := newStateAtLevel(level)
	m.setClocksBack(t, testTime+9*dayLength, testTime)
	m.setClocksBack(t, testTime+dayLength, testTime)

	days := map[uint32]float64{}
	for number, reached := range must(State{m}.Clock()).Reached {
		days[number] = float64(reached-testTime) / float64(dayLength)
	}
	return fmt.Sprint(days)
}

func TestClockCorrectionsRecordHowFarEachErrorWent(t *testing.T) {
	if got := correctClocksTwice(t, account.NewestLevel); got != "map[1:9 2:1]" {
		t.Error(got)
	}
}

// setClocksBack has a node, which is the only voter, correct the state's time.
func (m memory) setClocksBack(t *testing.T, from, to account.Time) {
	t.Helper()
	voter := replicas(t, 1)[0]
	m[memberPrefix+voter.id] = voter.memory[memberPrefix+voter.id]
	m[clusterRecord] = voter.memory[clusterRecord]
	m[intentRecord] = Encode(Intent{Time: from})
	m["time"] = Encode(max(m.LogHead().Time, int64(from)))

	vote := must(State{m}.FindClockError(voter.id, to, account.Time(m.LogHead().Time)))
	vote.Signature = ed25519.Sign(voter.key, vote.Text("d.test"))
	cmd := LogCommand{Time: to, Node: voter.id, CorrectClock: vote}
	if applied, err := new(Machine).Apply(m, cmd.Encode()); err != nil || len(applied.Entries) != 1 {
		t.Fatalf("correcting the clocks: %+v, %v", applied, err)
	}
}

func TestClockCorrectionNeitherRevivesNorProlongsProposals(t *testing.T) {
	const hour = dayLength / 24
	m, operators := founded(t)
	propose := func(name string, now account.Time) {
		t.Helper()
		q := &Propose{ID: idOf(name), By: "alice", Until: now + dayLength, Act: sevenDays}
		if got := m.apply(t, Command{Time: now, Propose: q}); got != account.Done {
			t.Fatalf("proposing %q: %v", name, got)
		}
	}
	isApprovable := func(name string, now account.Time) bool {
		trial := maps.Clone(m)
		proposal, _, _ := State{m}.Proposal(idOf(name))
		for _, operator := range []string{"alice", "bob"} {
			vote := &Decide{ID: proposal.ID, Operator: operator, Approve: true}
			vote.Signature = operators.sign(t, operator, ActNamespace, proposal.Text)
			trial.apply(t, Command{Time: now, Decide: vote})
		}
		return trial.keepDays(t) == 7
	}
	expectExpiry := func(name string, at account.Time) {
		t.Helper()
		if before, after := isApprovable(name, at-1), isApprovable(name, at); !before || after {
			t.Errorf("%q can be approved before its expiry: %v, and after it: %v", name, before, after)
		}
	}

	propose("expired", testTime)
	propose("open", wrongTime-hour)
	m.setClocksBack(t, wrongTime, testTime)
	if isApprovable("expired", testTime) || isApprovable("expired", testTime-7*dayLength) {
		t.Error("an expired proposal can be approved")
	}
	expectExpiry("open", testTime+23*hour)

	propose("new", testTime)
	expectExpiry("new", testTime+24*hour)
	if proposal, _, _ := (State{m}).Proposal(idOf("new")); proposal.Opened != testTime {
		t.Errorf("the new proposal is dated %d, want %d", proposal.Opened, testTime)
	}

	m.setClocksBack(t, testTime+2*hour, testTime)
	expectExpiry("open", testTime+21*hour)
	expectExpiry("new", testTime+22*hour)
}

func TestClockCorrectionNeitherRevivesNorProlongsPermissionsToJoin(t *testing.T) {
	m, operators := founded(t)
	expired, valid := [32]byte{1}, [32]byte{2}
	m[tokenKey(expired)] = Encode(token{Expires: wrongTime - 1})
	m[tokenKey(valid)] = Encode(token{Expires: wrongTime + dayLength})

	// A third one is proposed during the error, and approved after it.
	approval := &ApproveNode{Member: Member{ID: "n9"}, Until: wrongTime + dayLength}
	q := &Propose{ID: idOf("n9"), By: "alice", Until: approval.Until, Act: Command{ApproveNode: approval}}
	m.apply(t, Command{Time: wrongTime, Propose: q})
	m.setClocksBack(t, wrongTime, testTime)
	proposal, _, _ := State{m}.Proposal(q.ID)
	m.approve(t, operators, "alice", proposal)
	m.approve(t, operators, "bob", proposal)
	if order, found, _ := (State{m}).readOrder("node/n9"); !found || order.Shortened != 0 {
		t.Errorf("the order is missing, or has a field that older safes don't know: %+v", order)
	}

	canJoin := func(hash [32]byte, now account.Time) bool {
		return must(State{m}.Admittable(hash, "n9", now)) == account.Done
	}
	if canJoin(expired, testTime) {
		t.Error("an expired permission works again")
	}
	for _, hash := range [][32]byte{valid, JoinHash(approval.Member, nil)} {
		if !canJoin(hash, testTime+dayLength) || canJoin(hash, testTime+dayLength+1) {
			t.Errorf("the permission %x had one day left, but doesn't last one day", hash)
		}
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
