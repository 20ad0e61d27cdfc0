package term

import (
	"strings"
	"testing"
)

func TestCSVHasNoFormula(t *testing.T) {
	for cell, want := range map[string]string{
		"ann": "ann", "a-b@example.com": "a-b@example.com", "=1+1": "'=1+1", "+41": "'+41", "-2": "'-2", "@x": "'@x", "＝1": "'＝1",
		"\t=1": "'\t=1", "a;=1": "a;'=1", `a;"=1`: `"a;'""=1"`,
		"a,b": `"a,b"`, "ann ": `"'""ann """`, " ann": "' ann", "#x": "'#x",
	} {
		var out strings.Builder
		if err := (&Terminal{Out: &out}).WriteCSV([]string{cell}); err != nil || out.String() != want+"\n" {
			t.Errorf("%q is written as %q, want %q (%v)", cell, out.String(), want, err)
		}
	}
}
