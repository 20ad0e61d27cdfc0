package tests

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestProgramsStaySmall counts the lines, also empty ones and comments, of our Go files in the two programs that are shipped.
// The simulator, the demo, tests and their support are in neither.
func TestProgramsStaySmall(t *testing.T) {
	const most = 100_000
	root, packages := packagesOfOurs(t)
	shipped := map[string]bool{}
	for _, program := range []string{"appliance/cmd/strongroom", "appliance/cmd/strongroom-verify"} {
		for _, p := range append(reachable(packages)(program), program) {
			shipped[strings.TrimPrefix(p, module)] = true
		}
	}
	lines := 0
	for p := range shipped {
		names, _ := filepath.Glob(filepath.Join(root, p, "*.go"))
		for _, name := range names {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(name, "_test.go") {
				lines += bytes.Count(text, []byte("\n"))
			}
		}
	}
	if t.Logf("the programs have %d lines in %d packages", lines, len(shipped)); lines == 0 || lines > most {
		t.Errorf("they may have %d: remove as much as you add", most)
	}
}
