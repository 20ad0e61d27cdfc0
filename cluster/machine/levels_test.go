package machine

import (
	"errors"
	"strings"
	"testing"
)

// TestAnOldProgramDecidesNothing by rules that it doesn't know, wherever it meets them.
func TestAnOldProgramDecidesNothing(t *testing.T) {
	next := Level{Known + 1, "v9"}
	m := memory{levelRecord: Encode(next)}
	raise := Command{Raise: &next}
	_, applied := (&Machine{}).Apply(newState(), raise.Encode())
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
