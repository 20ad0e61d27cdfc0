package fence

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
)

// openGuard returns the guard of n1, and shows it a roster at the entry with the same number.
func openGuard(t testing.TB, dir string, roster uint32) *Guard {
	cfg := &config.Config{}
	cfg.Node.ID, cfg.Node.DataDir = "n1", dir
	g, err := Open(cfg, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}

	standing := machine.Standing{Members: []machine.Peer{{ID: "n1"}}, Roster: machine.Roster{Approvals: 2, Number: roster}}
	if err := g.KeepStanding(standing, uint64(roster)); err != nil {
		t.Fatal(err)
	}
	return g
}

// Otherwise, former operators could stop a node after a power cut.
func TestStandingNeverGoesBackWithTheState(t *testing.T) {
	dir := t.TempDir()
	for _, start := range []struct{ inState, want uint32 }{{5, 5}, {4, 5}, {6, 6}} {
		if got := openGuard(t, dir, start.inState).Standing().Roster.Number; got != start.want {
			t.Errorf("the state has roster %d, and the guard %d; want %d", start.inState, got, start.want)
		}
	}
}

func TestRecordIsWrittenForAnOutageButNotForATimestamp(t *testing.T) {
	dir := t.TempDir()
	g := openGuard(t, dir, 1)
	standing := g.Standing()

	for _, run := range []struct{ from, to, stored account.Time }{{0, 10, 0}, {20, 30, 30}, {30, 40, 30}} {
		standing.Uptime = standing.Uptime.AddRun(run.from, run.to)
		if err := g.KeepStanding(standing, uint64(run.to)); err != nil {
			t.Fatal(err)
		}
		if got := openGuard(t, dir, 1).Standing().Uptime.Last; got != run.stored {
			t.Errorf("after the timestamp %d, the file has %d; want %d", run.to, got, run.stored)
		}
	}
}

// With a higher Applied, the guard would never again take the operators or the uptime from the state.
func TestFlippedBitInTheRecordIsNamed(t *testing.T) {
	g := openGuard(t, t.TempDir(), 1)
	standing := g.Standing()
	standing.Uptime = machine.Uptime{Last: 10, Term: 1}
	g.record.Stop = &stop{Notice: machine.StopNotice{Signature: make([]byte, 64)}} // 96 would include the checksum
	writeErr := g.KeepStanding(standing, 1000)
	intact, readErr := os.ReadFile(g.recordPath())
	if _, err := Open(g.cfg, g.log); errors.Join(writeErr, readErr, err) != nil {
		t.Fatal(writeErr, readErr, err)
	}

	for bit := range 8 * len(intact) {
		content := bytes.Clone(intact)
		content[bit/8] ^= 1 << (bit % 8)
		if err := os.WriteFile(g.recordPath(), content, 0o600); err != nil {
			t.Fatal(err)
		}

		_, err := Open(g.cfg, g.log)
		if damage, isNamed := errors.AsType[*durable.DamagedError](err); !isNamed || damage.Path != g.recordPath() {
			t.Errorf("bit %d: %v", bit, err)
		}
	}
}

func TestRecordIsPlainCBORWhileADowngradeIsPossible(t *testing.T) {
	content, err := os.ReadFile(openGuard(t, t.TempDir(), 1).recordPath())
	if err = errors.Join(err, machine.Decode(content, &record{})); err != nil {
		t.Error(err)
	}
}

func TestMessageHasALimit(t *testing.T) {
	var wire bytes.Buffer
	err := writeMessage(&wire, request{Approvals: [][]byte{make([]byte, maxMessage)}})

	if err = errors.Join(err, readMessage(&wire, &request{})); !errors.Is(err, errNoMessage) {
		t.Errorf("reading a message that is too long: %v", err)
	}
}

func FuzzRequest(f *testing.F) {
	for _, act := range []machine.Command{{}, {BeginEpoch: &machine.BeginEpoch{Number: 2, Off: 1, StopsFormer: true}}} {
		var wire bytes.Buffer
		notice := &machine.StopNotice{Order: machine.Encode(machine.Proposal{Act: act})}
		if err := writeMessage(&wire, request{Notice: notice}); err != nil {
			f.Fatal(err)
		}
		f.Add(wire.Bytes())
	}

	g := openGuard(f, f.TempDir(), 0)
	f.Fuzz(func(t *testing.T, wire []byte) {
		var q request
		if readMessage(bytes.NewReader(wire), &q) == nil && g.answerRequest(q).IsStopped {
			t.Error("a request without signatures has stopped the node")
		}
	})
}
