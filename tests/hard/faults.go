package main

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

//go:embed faults.txt
var faultsFile string

// fault is a change of the code that breaks a promise, and the test that has to fail then.
type fault struct {
	what      string
	file      string // from the root of the repository
	pkg, test string
	old, next string // whole lines; next may be empty
}

// parseFaults reads a file like faults.txt, whose head describes the format.
func parseFaults(text string) (all []fault, err error) {
	for _, block := range strings.Split(text, "\n\n") {
		var f fault
		for line := range strings.Lines(block) {
			if change := strings.TrimSuffix(line, "\n") + "\n"; change[0] == '-' {
				f.old += change[1:]
				continue
			} else if change[0] == '+' {
				f.next += change[1:]
				continue
			}
			line = strings.TrimSpace(line)
			switch words := strings.Fields(line); {
			case line == "" || line[0] == '#':
			case f.what == "":
				f.what = line
			case f.file == "" && len(words) == 3:
				f.file, f.pkg, f.test = words[0], words[1], words[2]
			default:
				return nil, fmt.Errorf("reading the faults: %q: must be a file, a package and a test", line)
			}
		}
		if f.what == "" {
			continue
		}
		if f.file == "" || f.old == "" {
			return nil, fmt.Errorf("reading the faults: %q: it has no file or no lines that go", f.what)
		}
		all = append(all, f)
	}
	return all, nil
}

// plant returns the source with the fault in it. The lines that go must be there exactly once.
func (f *fault) plant(root string) ([]byte, error) {
	source, err := os.ReadFile(filepath.Join(root, f.file))
	if err != nil {
		return nil, err
	}
	old := []byte("\n" + f.old)
	if n := bytes.Count(source, old); n != 1 {
		return nil, fmt.Errorf("planting %q: the lines are in %s %d times, and not once. If the code has changed, change "+
			"tests/hard/faults.txt too", f.what, f.file, n)
	}
	return bytes.Replace(source, old, []byte("\n"+f.next), 1), nil
}

// patience is how long a test has to find a fault.
const patience = 10 * time.Minute

// caught has the test run with the fault in the code, and returns what it said. The source stays as it is: the compiler reads
// another file in its place. That is also true of programs that the test builds.
func (f *fault) caught(ctx context.Context) (said string, err error) {
	source, err := f.plant(".")
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp("", "strongroom-fault-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	file, err := filepath.Abs(f.file)
	changed, overlay := filepath.Join(dir, "changed.go"), filepath.Join(dir, "overlay.json")
	replace, _ := json.Marshal(map[string]map[string]string{"Replace": {file: changed}}) // two texts
	if err := errors.Join(err, os.WriteFile(changed, source, 0o600), os.WriteFile(overlay, replace, 0o600)); err != nil {
		return "", err
	}
	said, passed, err := goTest{pkg: f.pkg, name: f.test, patience: patience, mustFail: true, env: []string{
		"GOFLAGS=" + os.Getenv("GOFLAGS") + " -overlay=" + overlay, "STRONGROOM_SCHEDULES=50",
	}}.run(ctx)
	if err == nil && passed {
		err = fmt.Errorf("%s of %s passes, and the code has this fault: %s", f.test, f.pkg, f.what)
	}
	return said, err
}

// plantFaults plants one fault after the other, and lists them.
func plantFaults(ctx context.Context, o options) (string, error) {
	all, err := parseFaults(faultsFile)
	if err != nil {
		return "", err
	}
	match, err := regexp.Compile(o.match)
	if err != nil {
		return "", fmt.Errorf("reading -match: %w", err)
	}
	all = slices.DeleteFunc(all, func(f fault) bool { return !match.MatchString(f.what + " " + f.file + " " + f.test) })
	if len(all) == 0 {
		return "", fmt.Errorf("no fault in tests/hard/faults.txt matches %q", o.match)
	}
	if err := runWithoutFaults(ctx, all); err != nil {
		return "", err
	}
	var wrong []error
	table := &strings.Builder{}
	for i, f := range all {
		began := time.Now()
		said, err := f.caught(ctx)
		wrong = append(wrong, err)
		fmt.Fprintf(os.Stderr, "%d of %d, %v: %s: %s\n", i+1, len(all), time.Since(began).Round(time.Second), f.what, verdict(said, err))
		fmt.Fprintf(table, "| %s | `%s` | `%s` |\n", f.what, f.file, f.test)
	}
	return fmt.Sprintf("%d faults were planted in the code, one at a time. Each time, the test in the last column failed. Without the "+
		"fault it passes.\n\n| fault | in | found by |\n|---|---|---|\n%s", len(all), table), errors.Join(wrong...)
}

// runWithoutFaults makes sure that the faults' tests pass on the code as it is. Each package is linked once for that.
func runWithoutFaults(ctx context.Context, all []fault) error {
	testsByPackage := map[string][]string{}
	for _, f := range all {
		testsByPackage[f.pkg] = append(testsByPackage[f.pkg], f.test)
	}
	for _, pkg := range slices.Sorted(maps.Keys(testsByPackage)) {
		began := time.Now()
		said, passed, err := goTest{pkg: pkg, name: strings.Join(testsByPackage[pkg], "|"), patience: patience}.run(ctx)
		if err != nil {
			return err
		}
		if !passed {
			return fmt.Errorf("a test of %s fails without a fault:\n%s", pkg, said)
		}
		fmt.Fprintf(os.Stderr, "%s passes without a fault, %v\n", pkg, time.Since(began).Round(time.Second))
	}
	return nil
}

// verdict is the first complaint of a test that failed.
func verdict(said string, err error) string {
	if err != nil {
		return "NOT FOUND"
	}
	for line := range strings.Lines(said) {
		if strings.Contains(line, "_test.go:") && !strings.Contains(line, "[rapid] draw") || strings.Contains(line, "panic:") {
			return "found: " + strings.TrimSpace(line)
		}
	}
	return "found"
}
