//go:build e2e

package compat

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/inputs"
	"strongroom.internal/tests/rig"
)

// product is a source tree, its programs, and a running node. The tests see the programs only from outside, so code can
// move freely.
type product struct {
	root    string
	sources []string // all Go files that ship
	bin     string
	rack    *rig.Rack
	tenant  string
}

func newProduct(t *testing.T) *product {
	t.Helper()
	root, err := filepath.Abs(cmp.Or(*source, "../.."))
	rig.Check(t, err)
	p := &product{root: root, sources: goFiles(t, root), bin: t.TempDir()}
	inputs.AddFiles(filepath.Join(root, "go.mod"))
	// Not the program of other tests: that may have the race detector, and this one starts hundreds of times.
	goCommand(t, root, "build", "-buildvcs=false", "-ldflags=-s -w", "-o", p.bin, "./appliance/cmd/...", "./firmware-sim/cmd/...")
	p.rack = rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1, Binary: filepath.Join(p.bin, "strongroom")})
	p.tenant = p.rack.Tenant(t).Name
	return p
}

// goFiles lists the Go files that ship. It also shows them to the test cache, which can't see what the go command reads.
func goFiles(t *testing.T, root string) (files []string) {
	t.Helper()
	for _, folder := range []string{"api", "appliance", "cluster", "firmware-sim", "hsm"} {
		rig.Check(t, filepath.WalkDir(filepath.Join(root, folder), func(path string, d fs.DirEntry, err error) error {
			if err == nil && (d.Name() == "testdata" || d.Name() == "node_modules") {
				return filepath.SkipDir
			}
			if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
				files = append(files, path)
			}
			return err
		}))
	}
	return files
}

// run runs a command line in a folder, and returns all that it printed. Words are separated by spaces, and "" is an
// empty word.
func (p *product) run(t *testing.T, dir, line string) (output string, code int) {
	t.Helper()
	words := strings.Fields(line)
	for i := range words {
		words[i] = strings.Trim(words[i], `"`)
	}
	c := exec.CommandContext(rig.Deadline(t, rig.Patience), filepath.Join(p.bin, words[0]), words[1:]...)
	c.Stdin = strings.NewReader("000000\n")                            // for commands that read a code
	c.Dir, c.Env = dir, append(os.Environ(), "XDG_CONFIG_HOME="+p.bin) // not the user's client.toml
	out, err := c.CombinedOutput()
	if _, ended := errors.AsType[*exec.ExitError](err); !ended {
		rig.Check(t, err)
	}
	return string(out), c.ProcessState.ExitCode()
}
