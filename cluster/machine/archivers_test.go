package machine

import (
	"slices"
	"testing"

	"strongroom.internal/cluster/account"
)

func TestArchiversAreExpectedUntilTheyStopOrAreSuspended(t *testing.T) {
	client := Client{Identity: "spiffe://strongroom.test/auditor/sql"}
	m := newState()
	m.Set(clientKey(client.Key), Encode(client))
	run := func(hours uint16) account.Outcome {
		return m.apply(t, Command{Time: 1000, Archive: &Archive{Tree: "2026", Size: 10, Run: &ArchiveRun{client.Identity, hours}}})
	}
	expect := func(when string, want ...Archiver) {
		t.Helper()
		if got, err := (State{m}).Archivers(); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %+v, %v", when, got, err)
		}
	}
	expect("before the first run")
	run(48)
	expect("after a run", Archiver{client.Identity, 1000, 1000 + 2*dayLength})
	if _, prunable := m[archivePrefix+"2026"]; prunable {
		t.Error("an auditor has made entries prunable")
	}
	run(0)
	expect("after its last run")
	run(48)
	client.Suspended = true
	m[string(clientKey(client.Key))] = Encode(client)
	expect("suspended")
}
