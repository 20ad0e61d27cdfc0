package siem

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
)

func event(index int64) Event {
	return NewEvent("test/log/2026", &audit.Entry{Index: index, Time: 1767225600001, Operation: "verify", Outcome: "wrong", Detail: "<a>\n\u2028"})
}

func TestAnEventHasTheBytesThatWereHashed(t *testing.T) {
	e := event(7)
	want := `{"origin":"test/log/2026","index":7,"leaf_hash":"` + e.LeafHash + `","time":"2026-01-01T00:00:00.001Z",` +
		`"kind":"sign-in","description":"Code. Refused: wrong code or proof.","entry":` + string(e.Entry) + "}"
	if got := string(e.JSON()); got != want || strings.Contains(got, "\n") {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestThePositionFollowsTheTrees(t *testing.T) {
	trees := []wire.LogTree{{Origin: "2025", Minimum: 256, Size: 300}, {Origin: "2026-e2", First: 300, Size: 50}}
	for name, x := range map[string]struct {
		at, from position
		end      int64
	}{
		"the first start":        {position{}, position{"2025", 256}, 300},
		"pruned meanwhile":       {position{"2025", 9}, position{"2025", 256}, 300},
		"in a tree":              {position{"2025", 299}, position{"2025", 299}, 300},
		"at its end":             {position{"2025", 300}, position{"2026-e2", 300}, 350},
		"a restore lost entries": {position{"2025", 400}, position{"2026-e2", 300}, 350},
		"a restore lost a tree":  {position{"2026", 400}, position{"2026-e2", 300}, 350},
		"a node is behind":       {position{"2026-e2", 360}, position{"2026-e2", 360}, 360},
		"a node lacks the tree":  {position{"2027", 360}, position{"2027", 360}, 360},
	} {
		if from, end := x.at.nextUnsentRange(trees); from != x.from || end != x.end {
			t.Errorf("%s: %v to %d, want %v to %d", name, from, end, x.from, x.end)
		}
	}
}

func TestAPositionBeyondTheLogIsNoticed(t *testing.T) {
	for at, want := range map[position]bool{{}: false, {"2025", 99}: false, {"2026", 50}: false, {"2026", 51}: true, {"9999", 5}: true} {
		if got := at.isPastEnd([]wire.LogTree{{Origin: "2026", Size: 50}}); got != want {
			t.Errorf("%v: %v, want %v", at, got, want)
		}
	}
}

func TestEventsAreRecognisedAsASIEMWritesThem(t *testing.T) {
	var members map[string]any
	if err := json.Unmarshal(event(2).JSON(), &members); err != nil {
		t.Fatal(err)
	}
	members["host"] = "added"
	delete(members, "description") // as release 1.7 has sent it
	sorted, _ := json.Marshal(members)
	line := func(index int64) string { return string(event(index).JSON()) }
	r, err := Read(strings.NewReader(strings.Join([]string{
		line(9), "<110>1 - - - " + line(1), line(1), string(sorted), line(3)[:40], strings.Replace(line(4), `"wrong"`, `"accepted"`, 1), line(4),
	}, "\n")))
	if err != nil || r.First != 1 || r.Last != 9 || r.Events != 4 || r.Skipped != 1 {
		t.Fatalf("%+v, %v", r, err)
	}
	for index, want := range map[int64][2]bool{1: {true, true}, 2: {true, true}, 3: {false, false}, 4: {true, false}} {
		if found, same := r.Take(event(index)); [2]bool{found, same} != want {
			t.Errorf("event %d: found %v, same %v", index, found, same)
		}
	}
	if rest := r.Rest(); !slices.Equal(rest, []int64{9}) {
		t.Errorf("left: %v", rest)
	}
}

func TestAChangedDenialIsNoticed(t *testing.T) {
	denied := NewEvent("test/log/2026", &audit.Entry{
		Operation: "deny-sign-in", Outcome: "done", Detail: "reason not_me",
	})
	withDenial := func(e Event, denial string) Event {
		e.Denial = denial
		return e
	}
	old := withDenial(denied, "")
	old.Description = "Deny a sign-in on a trusted device. Done."

	for name, c := range map[string]struct {
		logged   Event
		received []Event
		isSame   bool
		unmarked int
	}{
		"kept":                {denied, []Event{denied}, true, 0},
		"removed":             {denied, []Event{withDenial(denied, "")}, false, 0},
		"altered":             {denied, []Event{withDenial(denied, "mistake")}, false, 0},
		"added":               {event(0), []Event{withDenial(event(0), "not-me")}, false, 0},
		"altered in one copy": {denied, []Event{withDenial(denied, "mistake"), old, denied}, false, 0},
		"from release 1.8":    {denied, []Event{old}, true, 1},
		"from both releases":  {denied, []Event{old, denied, old}, true, 0},
	} {
		var lines []string
		for _, e := range c.received {
			lines = append(lines, string(e.JSON()))
		}
		r, err := Read(strings.NewReader(strings.Join(lines, "\n")))
		if err != nil {
			t.Fatal(err)
		}

		if found, same := r.Take(c.logged); !found || same != c.isSame || len(r.Unmarked) != c.unmarked {
			t.Errorf("%s: found %v, same %v, unmarked %v", name, found, same, r.Unmarked)
		}
	}
}

func TestHalfALineSpoilsNoEvent(t *testing.T) {
	path := filepath.Join(t.TempDir(), "events")
	if err := os.WriteFile(path, []byte(`{"orig`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := File(path)(t.Context(), []Event{event(1)}); err != nil {
		t.Fatal(err)
	}
	if got, _ := os.ReadFile(path); string(got) != "{\"orig\n"+string(event(1).JSON())+"\n" {
		t.Errorf("the file has %s", got)
	}
}

func FuzzRead(f *testing.F) {
	f.Add(string(event(1).JSON()))
	f.Fuzz(func(t *testing.T, text string) {
		if r, err := Read(strings.NewReader(text)); err == nil && len(r.Rest()) != r.Events {
			t.Errorf("%+v", r)
		}
	})
}
