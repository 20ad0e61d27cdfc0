package machine

import (
	"slices"
	"testing"
)

func TestRestoreTextNamesMissingEntries(t *testing.T) {
	const want = `missing from the backup: the first 512 entries of tree "2027", which the restored log will lack`
	act := BeginEpoch{Number: 2, Missing: []MissingEntries{{Tree: "2027", Count: 512}}}
	if lines := must(act.textLines(State{})); !slices.Contains(lines, want) || act.check("") != nil {
		t.Errorf("operators sign %q", lines)
	}

	if act.Missing[0].Count = -256; act.check("") == nil {
		t.Error("a negative count is accepted")
	}
}
