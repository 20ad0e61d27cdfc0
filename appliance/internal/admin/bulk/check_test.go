package bulk

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
)

func TestCheck(t *testing.T) {
	f := newFakeCluster(t)
	f.reset("user0", "user1")
	g := newRig(t, f)
	j, err := ReadJournal(g.path, "file", "target")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		create bool
		limit  int
		want   map[Outcome]int
	}{
		{false, 0, map[Outcome]int{Refused: 2, Left: 4}},
		{true, 0, map[Outcome]int{Left: 6}},
		{false, 1, map[Outcome]int{Refused: 4, Left: 2}},
		{true, 2, map[Outcome]int{Left: 6}},
	} {
		rows, err := Plan(records(6), &Mapping{}, j, f.time())
		if err != nil {
			t.Fatal(err)
		}
		im := &Import{Cluster: g.client, Timeout: time.Minute, Journal: j, Create: c.create}
		if err := im.Check(t.Context(), rows, &wire.Policy{MaxCredentials: c.limit, OpenEnrolment: true}); err != nil {
			t.Fatal(err)
		}
		Settle(rows, Left, "")
		if got := Counts(rows); fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%+v: %v", c, got)
		}
	}
	if f.adds != 0 || len(f.accounts) != 2 {
		t.Error("a check changed something")
	}
	rows, _ := Plan(records(6), &Mapping{}, j, f.time())
	im := &Import{Cluster: nowhere(t), Timeout: 100 * time.Millisecond, Journal: j}
	if err := im.Check(t.Context(), rows, nil); !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("with nobody there: %v", err)
	}
}

func TestCheckKnowsPasskeysAndBackupCodes(t *testing.T) {
	for name, c := range map[string]struct {
		has            wire.Credential
		open, keysOnly bool
		refused        int
	}{
		"a passkey":              {wire.Credential{Kind: wire.KindPasskey, Passkey: &wire.Passkey{}}, false, false, 1},
		"a passkey, open":        {wire.Credential{Kind: wire.KindPasskey, Passkey: &wire.Passkey{}}, true, false, 0},
		"keys only, open":        {wire.Credential{Kind: wire.KindPasskey, Passkey: &wire.Passkey{}}, true, true, 1},
		"a lost passkey":         {wire.Credential{Kind: wire.KindPasskey, State: wire.StateLost}, false, false, 0},
		"backup codes":           {wire.Credential{Kind: wire.KindBackupCodes, CodesLeft: new(1)}, false, false, 1},
		"backup codes, all used": {wire.Credential{Kind: wire.KindBackupCodes, CodesLeft: new(0)}, false, false, 0},
	} {
		f := newFakeCluster(t)
		f.reset("user0")
		if f.accounts["user0"] = []fakeAuthenticator{{Credential: c.has}}; c.keysOnly {
			f.keysOnly = "user0"
		}
		g := newRig(t, f)
		j := open(t, g.path)
		rows, err := Plan(records(1), &Mapping{}, j, f.time())
		if err == nil {
			err = (&Import{Cluster: g.client, Timeout: time.Minute, Journal: j}).Check(t.Context(), rows, &wire.Policy{OpenEnrolment: c.open})
		}
		if got := Counts(rows)[Refused]; err != nil || got != c.refused {
			t.Errorf("%s: %d rows are refused, %v", name, got, err)
		}
	}
}

// TestCheckBeside: a file that was edited, or a journal that was lost, doubles nothing.
func TestCheckBeside(t *testing.T) {
	f := newFakeCluster(t)
	f.reset(users(4)...)
	g := newRig(t, f)
	if _, err := g.run(t.Context(), records(4), false); err != nil {
		t.Fatal(err)
	}
	lost, err := ReadJournal(filepath.Join(t.TempDir(), "lost"), "file", "target")
	if err != nil {
		t.Fatal(err)
	}
	kept, err := ReadJournal(g.path, "file", "target")
	if err != nil {
		t.Fatal(err)
	}
	// A run that was killed: of user0's tokens one was added and is not accounted for.
	f.mu.Lock()
	f.accounts["user0"] = append(f.accounts["user0"],
		fakeAuthenticator{Credential: newAuthenticator("killed", records(1)[0].URI.Params, f.now)})
	f.mu.Unlock()
	killed := open(t, filepath.Join(t.TempDir(), "killed"))
	write(t, killed, journalLine{Done: 1, Account: "user0", Credential: f.accounts["user0"][0].ID},
		journalLine{Done: 2, Account: "user0", Credential: f.accounts["user0"][1].ID},
		journalLine{Sent: 5, Account: "user0", At: &f.now},
		journalLine{Done: 3, Account: "user1", Credential: f.accounts["user1"][0].ID},
		journalLine{Done: 4, Account: "user1", Credential: f.accounts["user1"][1].ID})
	resumed := records(6)
	resumed[4].Owner, resumed[5].Owner = "user0", "user0"
	more := func() []tokenrecord.Record { // a third token for an account that has two of this import, and the one above
		all := records(5)
		all[4].Owner = "user0"
		return all
	}
	other := records(5)
	for i := range other {
		other[i].URI.Params.Digits = 8
	}
	for name, c := range map[string]struct {
		records []tokenrecord.Record
		journal *Journal
		beside  bool
		want    map[Outcome]int
	}{
		"a lost journal":         {records(4), lost, false, map[Outcome]int{Refused: 4}},
		"a lost journal, forced": {records(4), lost, true, map[Outcome]int{Left: 4}},
		"one more token":         {more(), kept, false, map[Outcome]int{Before: 4, Refused: 1}},
		"one more token, forced": {more(), kept, true, map[Outcome]int{Before: 4, Left: 1}},
		"a run that was killed":  {resumed, killed, false, map[Outcome]int{Before: 4, Left: 2}},
		"other parameters":       {other[:4], lost, false, map[Outcome]int{Left: 4}},
	} {
		rows, err := Plan(c.records, &Mapping{}, c.journal, f.time())
		if err != nil {
			t.Fatal(err)
		}
		im := &Import{Cluster: g.client, Timeout: time.Minute, Journal: c.journal, Beside: c.beside}
		if err := im.Check(t.Context(), rows, nil); err != nil {
			t.Fatal(err)
		}
		Settle(rows, Left, "")
		if got := Counts(rows); fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestCheckTakesAStepUpOrOpenEnrolmentForASecondFactor(t *testing.T) {
	for name, c := range map[string]struct {
		stepUp    string
		policy    wire.Policy
		isRefused bool
	}{
		"neither":        {isRefused: true},
		"a step-up":      {stepUp: "mfzgk5dfon2gs3th.secret"},
		"open enrolment": {policy: wire.Policy{OpenEnrolment: true}},
	} {
		rows, err := Plan(records(1), &Mapping{}, &Journal{}, time.Now())
		if err != nil {
			t.Fatal(err)
		}

		im := &Import{Journal: &Journal{}, Proofs: Proofs{StepUp: c.stepUp}}
		im.checkTokens(&wire.Account{HadFactor: true, Managed: true}, rows, &c.policy)
		if isRefused := rows[0].Outcome == Refused; isRefused != c.isRefused {
			t.Errorf("%s: the row is %q: %s", name, rows[0].Outcome, rows[0].Reason)
		}
	}
}
