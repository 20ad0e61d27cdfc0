package client_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/inputs"
)

// TestTheProgramOfTheREADMECompiles is the quick part: tests/interop runs the whole section against a node.
func TestTheProgramOfTheREADMECompiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(file, []byte(codeblock.Text(t, "block:go-program")), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := inputs.AddPackages(t.Context(), "."); err != nil {
		t.Fatal(err)
	}
	// "go list -export" compiles without linking.
	if out, err := exec.CommandContext(t.Context(), "go", "list", "-export", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
