//go:build e2e

// Package compat checks that programs written for an earlier release keep working. It compares today's interfaces with
// the baselines in testdata, one folder for each release. README.md says what a baseline holds and how to add one.
package compat

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

// releases pins the folders of testdata. A release adds a line, and no line ever changes.
var releases = map[string]string{
	"1.5.0":  "17fb162445196aa938bdce64e26d67b968e6118074f4c2695e259f2a65e41e81",
	"1.6.0":  "5214f36252c003695bf503c5be2e27c1db5f610da4cc3ea5b8f64fdb299a7ebe",
	"1.7.0":  "0a447aad1ecc26bf5b559662a15909f31d5d883b82dd72d2d91a978814f373eb",
	"1.8.0":  "762c7fc1b3bc4134de2d5012c742339e36b7061b98c474178f85aa09db7cc5d3",
	"1.9.0":  "db3ccdd955a2496c3287dd6fb9f2300febd1c9a5f6512a335ca2d8ce4440ae9c",
	"1.10.0": "d599d2ea10593e128233d22754ddf7e95ac0b7f8e59d7783d7f218100341b7d6",
	"1.11.0": "074da51d788b6f83bde017c2e4e69a09042a5b7148649eadf62beee40ef1ea3b",
}

var (
	record = flag.String("record", "", "write the baseline of this new `release` to testdata")
	source = flag.String("source", "", "`folder` with the source tree to observe (default: this one)")
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

// surfaces are the files of a baseline, except for that of the Go packages. An observer gets the facts of all releases,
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
	p, observed := newProduct(t), map[string]facts{}
	observe := func(t *testing.T, name string) facts {
		if observed[name] == nil {
			observed[name] = surfaces[name](t, p, known(t, name))
		}
		return observed[name]
	}
	for _, name := range slices.Sorted(maps.Keys(surfaces)) {
		t.Run(name, func(t *testing.T) {
			now := observe(t, name)
			for release := range releases {
				report(t, release, breaks(parseFacts(read(t, "testdata", release, name+".txt")), now))
			}
		})
	}
	t.Run("go", func(t *testing.T) {
		now, others := loadPackages(t, p.root)
		for release := range releases {
			report(t, release, packageBreaks(read(t, "testdata", release, "go.txt"), now, others))
		}
	})
}

func report(t *testing.T, release string, found []string) {
	t.Helper()
	if len(found) > 0 {
		t.Errorf("this breaks programs that were written for %s:\n\t%s\nPut back what was there, and add the new form beside it. "+
			"Make new inputs optional. Don't edit the baseline: see tests/compat/README.md.", release, strings.Join(found, "\n\t"))
	}
}

// known gathers the facts of a surface from all releases.
func known(t *testing.T, surface string) facts {
	t.Helper()
	var all strings.Builder
	for release := range releases {
		all.WriteString(read(t, "testdata", release, surface+".txt"))
	}
	return parseFacts(all.String())
}

func TestBaselinesAreUnchanged(t *testing.T) {
	folders, err := os.ReadDir("testdata")
	rig.Check(t, err)
	if len(folders) != len(releases) {
		t.Errorf("testdata has %d folders, and releases pins %d", len(folders), len(releases))
	}
	for release, want := range releases {
		if got := digest(t, release); got != want {
			t.Errorf("testdata/%s has the hash %s, want %s. A baseline never changes: restore it from git", release, got, want)
		}
	}
}

// digest is what `sha256sum * | sha256sum` prints in the folder of a release.
func digest(t *testing.T, release string) string {
	t.Helper()
	files, err := os.ReadDir(filepath.Join("testdata", release))
	rig.Check(t, err)
	sum := sha256.New()
	for _, f := range files {
		fmt.Fprintf(sum, "%x  %s\n", sha256.Sum256([]byte(read(t, "testdata", release, f.Name()))), f.Name())
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// TestRecordingKeepsExistingBaselines also writes a new baseline, if -record names one.
func TestRecordingKeepsExistingBaselines(t *testing.T) {
	for release := range releases {
		if err := vacant(release); err == nil {
			t.Errorf("-record %s would overwrite a baseline", release)
		}
	}
	if *record == "" {
		return
	}
	rig.Check(t, vacant(*record))
	p := newProduct(t)
	packages, others := loadPackages(t, p.root)
	files := map[string]string{"go.txt": declarations(packages)}
	if found := packageBreaks(files["go.txt"], packages, others); found != nil {
		t.Fatalf("the declarations don't describe their own packages:\n%s", strings.Join(found, "\n"))
	}
	for _, name := range slices.Sorted(maps.Keys(surfaces)) {
		files[name+".txt"] = surfaces[name](t, p, known(t, name)).String()
	}
	rig.Check(t, os.Mkdir(filepath.Join("testdata", *record), 0o755))
	for name, text := range files {
		rig.Check(t, os.WriteFile(filepath.Join("testdata", *record, name), []byte(text), 0o644))
	}
	t.Logf("add this line to releases: %q: %q,", *record, digest(t, *record))
}

func vacant(release string) error {
	_, err := os.Stat(filepath.Join("testdata", release))
	if _, pinned := releases[release]; pinned || !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("release %s has a baseline, and a baseline is never rewritten", release)
	}
	return nil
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
