package client_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"strongroom.internal/tests/inputs"
)

// TestTheProgramOfTheREADMECompiles is the quick part: tests/interop runs the whole section against a node.
func TestTheProgramOfTheREADMECompiles(t *testing.T) {
	page, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	program := regexp.MustCompile("(?ms)^```go\n(.*?)^```").FindSubmatch(page)
	if program == nil {
		t.Fatal("the README has no Go program")
	}
	file := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(file, program[1], 0o600); err != nil {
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
