package auditreport

import (
	"strings"
	"testing"

	"strongroom.internal/cluster/audit"
)

func TestEventsNameWhoIsBehindThem(t *testing.T) {
	const olga, otto = "spiffe://x/officer/a1", "spiffe://x/officer/b2"
	var got [][]string
	in := newInterpreter(&people{}, func(e *event) error {
		got = append(got, []string{e.client, e.proposer, e.approvers})
		return nil
	})
	for _, e := range []audit.Entry{
		{Operation: audit.OpBeginEpoch},
		{Operation: "approve-act", Subject: "p1", Detail: `approved by ["bob" "carol"]`},
		{Operation: "stop-former-nodes", Time: 1000},
		{Operation: "propose-act", Subject: "p2", Actor: olga},
		{Operation: "approve-act", Subject: "p2", Actor: olga, Detail: "by olga"},
		{Operation: "approve-act", Subject: "p2", Actor: otto, Detail: `by otto; approved by ["olga" "otto"]`},
		{Operation: audit.OpCountRefusals, Coalesced: 2, Detail: "reason locked"},
	} {
		e.Outcome = "done"
		check(t, in.add(&e))
	}
	check(t, in.flush())

	restore := []string{"Strongroom itself", notRecorded, "bob, carol"}
	expectRows(t, got[:3], restore, restore, restore)
	expectRows(t, got[5:], []string{"officer with key b2", "olga", "olga, otto"}, []string{notRecorded, "", ""})
}

func TestLiveReadClaimsNoExtent(t *testing.T) {
	read := audit.Entry{Operation: audit.OpReadLog, Detail: "stream, entries between 3 and 3"}
	page := makePage(t, specimenOf(read).export(t, t.TempDir()))
	expectRows(t, page.Rows("reads", "Extent"), []string{"from entry 3 on; how many is not recorded"})
}

func TestRejectedRequestConcernsItsAccountAndItsStaff(t *testing.T) {
	ann, hal, otto := strings.Repeat("a", 32), strings.Repeat("b", 32), strings.Repeat("c", 32)
	found := map[string][]string{}
	in := newInterpreter(&people{}, func(e *event) error {
		for _, pseudonym := range []string{ann, hal, otto} {
			if e.concerns(func(other string) bool { return other == pseudonym }) {
				found[pseudonym] = append(found[pseudonym], e.Operation+" of "+e.nameSubject())
			}
		}
		return nil
	})

	for _, e := range []audit.Entry{
		{Operation: "propose-act", Subject: "p1", Detail: "act: x, " + audit.DetailAbout + ann + ", " + staffDetail + hal},
		{Operation: "reject-act", Subject: "p1", Detail: "by otto, " + staffDetail + otto},
	} {
		e.Outcome = "done"
		check(t, in.add(&e))
	}
	check(t, in.flush())

	both := []string{"propose-act of unnamed aaaaaaaaaaaa", "reject-act of unnamed aaaaaaaaaaaa"}
	expectRows(t, [][]string{found[ann], found[hal], found[otto]}, both, both, both[1:])
}

func TestReportOfTheftCountsOnce(t *testing.T) {
	var counted suspensions
	for _, e := range []audit.Entry{
		{Operation: "suspend-credential", Account: "a", Detail: audit.DetailReportedStolen},
		{Operation: "suspend-credential", Account: "a", Detail: audit.DetailReportedStolen},
		{Operation: "suspend-account", Account: "b"},
		{Operation: "suspend-account", Account: "c", Detail: audit.DetailByDirectory},
	} {
		e.Outcome = "done"
		counted.add(&event{Entry: e})
	}

	if counted.Total != 2 || counted.Thefts != 1 {
		t.Errorf("%d suspensions and %d thefts are counted", counted.Total, counted.Thefts)
	}
}
