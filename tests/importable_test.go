package tests

import (
	"go/build"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Each package that other modules can import is promised for good, so there are no more than release 1.7.0 had.
func TestNewPackagesAreInternal(t *testing.T) {
	released, err := os.ReadFile("compat/testdata/1.7.0/go.txt")
	if err != nil {
		t.Fatal(err)
	}
	root, packages := packagesOfOurs(t)
	for path := range packages {
		p, err := build.ImportDir(filepath.Join(root, path), 0)
		if err != nil {
			t.Fatal(err)
		}
		hasCode := len(p.GoFiles)+len(p.CgoFiles) > 0
		isHidden := p.IsCommand() || within(path, "tests") || slices.Contains(strings.Split(path, "/"), "internal")
		if hasCode && !isHidden && !strings.Contains(string(released), "-- "+module+path+" --\n") {
			t.Errorf("other modules can import %s: move it below a folder named internal", path)
		}
	}
}
