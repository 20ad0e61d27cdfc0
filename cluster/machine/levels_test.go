package machine

import (
	"errors"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
)

func TestTheFeatureLevelOnlyRises(t *testing.T) {
	raise := func(to uint32) Command { return Command{Strict: true, Raise: &Level{Number: to, Release: "v9"}} }
	m := memory{}
	for _, x := range []struct {
		command Command
		want    account.Outcome
		level   Level
	}{
		{Command{Remark: &Remark{}}, account.Done, Level{}},
		{Command{Strict: true, Remark: &Remark{}}, account.Done, Level{Number: 1}},
		{raise(1), account.Exists, Level{Number: 1}},
		{raise(2), account.Done, Level{2, "v9"}},
		{raise(1), account.Exists, Level{2, "v9"}},
		{Command{Strict: true, Remark: &Remark{}}, account.Done, Level{2, "v9"}},
	} {
		got := m.apply(t, x.command)
		if level, err := (State{m}).Level(); got != x.want || level != x.level || err != nil {
			t.Errorf("%+v: %v, and the level is %+v, %v; want %v and %+v", x.command, got, level, err, x.want, x.level)
		}
	}
	old := memory{} // of a release without Command.Strict
	if got := old.apply(t, raise(2)); got != account.Done || string(old[levelRecord]) != string(m[levelRecord]) {
		t.Errorf("from level 0: %v, %x", got, old[levelRecord])
	}
}

// TestAnOldProgramDecidesNothing by rules that it doesn't know, wherever it meets them.
func TestAnOldProgramDecidesNothing(t *testing.T) {
	next := Level{Known + 1, "v9"}
	m := memory{levelRecord: Encode(next)}
	raise := Command{Raise: &next}
	_, applied := (&Machine{}).Apply(memory{}, raise.Encode())
	for where, err := range map[string]error{
		"in a state": (&Machine{}).Fits(m), "in its own log": applied,
		"in the log of a leader": (&Machine{}).Check(raise.Encode(), "", 0),
		"at the founding":        (&Machine{}).Check((&Command{Found: &Found{Level: &next}}).Encode(), "", 0),
	} {
		if !errors.Is(err, ErrOldProgram) || !strings.Contains(err.Error(), `start Strongroom "v9" or a later release`) {
			t.Errorf("%s: %v", where, err)
		}
	}
}
