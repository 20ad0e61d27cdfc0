//go:build e2e

// Package compat checks that programs which follow the last release's manual keep working. It compares today's
// interfaces with that release's baseline in testdata. README.md says what the baseline holds, and how to replace it.
package compat

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

// The baseline and its hash. They change only when a release replaces it.
const (
	baselineFolder = "testdata/1.12.0"
	baselineDigest = "0b79029cdeeef2f3e01fec3285f5299204a09e04dd05824c8b253cd57db1771d"
)

var (
	record = flag.Bool("record", false, "write a new baseline to baselineFolder")
	source = flag.String("source", "", "`folder` with the source tree to observe (default: this one)")
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

// goSurface is the file of the baseline that has the Go packages.
const goSurface = "go"

// surfaces are the other files of the baseline. An observer gets the baseline's facts,
// so that it can ask for what today's program accepts but no longer advertises.
var surfaces = map[string]func(t *testing.T, p *product, known facts) facts{
	"openapi":    observeOpenAPI,
	"problems":   observeProblems,
	"routes":     observeRoutes,
	"metrics":    observeMetrics,
	"commands":   observeCommands,
	"exits":      observeExits,
	"config":     observeConfig,
	"typescript": observeTypeScript,
}

func TestProgramsKeepWorking(t *testing.T) {
	p, folder := newProduct(t), baselineFolder

	for _, name := range slices.Sorted(maps.Keys(surfaces)) {
		t.Run(name, func(t *testing.T) {
			known := parseFacts(read(t, folder, name+".txt"))
			expectOnlyListedBreaks(t, name, breaks(known, surfaces[name](t, p, known)))
		})
	}
	t.Run(goSurface, func(t *testing.T) {
		now, others := loadPackages(t, p.root)
		expectOnlyListedBreaks(t, goSurface, packageBreaks(read(t, folder, goSurface+".txt"), now, others))
	})
}

// TestBaselineIsUnchanged first writes the baseline, if -record is set.
func TestBaselineIsUnchanged(t *testing.T) {
	folder := baselineFolder
	if *record {
		recordBaseline(t, folder)
	}

	all, err := filepath.Glob("testdata/*")
	rig.Check(t, err)
	if !slices.Equal(all, []string{folder}) {
		t.Errorf("testdata has %v, want only the last release's %s", all, folder)
	}
	if got := digest(t, folder); got != baselineDigest {
		t.Errorf("%s has the hash %s, want %s. Only a release replaces the baseline; list a deliberate break in breaks.txt",
			folder, got, baselineDigest)
	}
}

// digest is what `sha256sum * | sha256sum` prints in a folder.
func digest(t *testing.T, folder string) string {
	t.Helper()
	files, err := os.ReadDir(folder)
	rig.Check(t, err)

	sum := sha256.New()
	for _, f := range files {
		fmt.Fprintf(sum, "%x  %s\n", sha256.Sum256([]byte(read(t, folder, f.Name()))), f.Name())
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// recordBaseline writes what the product advertises to a new folder. It fails if the folder exists.
func recordBaseline(t *testing.T, folder string) {
	t.Helper()
	p := newProduct(t)
	packages, others := loadPackages(t, p.root)
	files := map[string]string{goSurface: declarations(packages)}
	if found := packageBreaks(files[goSurface], packages, others); found != nil {
		t.Fatalf("the declarations don't describe their own packages:\n%s", strings.Join(found, "\n"))
	}
	for _, name := range slices.Sorted(maps.Keys(surfaces)) {
		files[name] = surfaces[name](t, p, facts{}).String()
	}

	rig.Check(t, os.Mkdir(folder, 0o755))
	for name, text := range files {
		rig.Check(t, os.WriteFile(filepath.Join(folder, name+".txt"), []byte(text), 0o644))
	}
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	rig.Check(t, err)
	return string(text)
}

// goCommand runs the go command in a folder, and returns its standard output.
func goCommand(t *testing.T, dir string, arguments ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	c := exec.CommandContext(t.Context(), "go", arguments...)
	c.Dir, c.Stderr = dir, &stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(arguments, " "), err, &stderr)
	}
	return string(out)
}
