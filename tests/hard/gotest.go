package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// goTest is a test that the program runs. The name is a regular expression.
type goTest struct {
	pkg, name string
	env       []string
	patience  time.Duration
	mustFail  bool // so it ends at the first failure, and doesn't look for a smaller case
}

// run returns what the test said, and whether it passed. An error says that it didn't run.
func (g goTest) run(ctx context.Context) (said string, passed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, g.patience+10*time.Minute) // the program is compiled first
	defer cancel()
	args := []string{"test", "-tags=e2e,soak", "-vet=off", "-ldflags=-s -w", "-v", "-timeout", g.patience.String(), "-run", "^(" + g.name + ")$"}
	if g.mustFail {
		args = append(args, "-failfast")
	}
	args = append(args, g.pkg)
	if g.random() {
		args = append(args, "-rapid.nofailfile")
		if g.mustFail {
			args = append(args, "-rapid.shrinktime=1ms")
		}
	}
	c := exec.CommandContext(ctx, "go", args...)
	c.Env = append(os.Environ(), g.env...)
	out, err := c.CombinedOutput()
	said = string(out)
	if strings.Contains(said, "--- SKIP") || !strings.Contains(said, "=== RUN") {
		return said, false, fmt.Errorf("%s of %s didn't run: %v\n%s", g.name, g.pkg, err, said)
	}
	return said, err == nil, nil
}

// random says whether the package uses rapid, which writes a file for each failure.
func (g goTest) random() bool {
	files, _ := filepath.Glob(filepath.Join(g.pkg, "*_test.go")) // the pattern is one
	for _, name := range files {
		if source, err := os.ReadFile(name); err == nil && bytes.Contains(source, []byte(`"pgregory.net/rapid"`)) {
			return true
		}
	}
	return false
}
