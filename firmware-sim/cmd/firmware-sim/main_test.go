//go:build e2e

package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/inputs"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// maxStartLines leaves three of a terminal's 25 lines to make, which says that it installs and builds.
const maxStartLines = 22

func TestMain(m *testing.M) { os.Exit(firmwaresim.Main(m)) }

// TestDemoLinesWorkWhenPasted does what `make run` does, runs exactly the lines of its tour, ends it with Ctrl-C,
// and finds its state the second time.
func TestDemoLinesWorkWhenPasted(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	dir := t.TempDir()
	programs := filepath.Join(dir, "bin")
	link(ctx, t, programs)

	lines := powerUp(ctx, t, dir, func(lines []string, acme printedCompany) {
		acme.setUpApp(t)
		acme.signInAsAnn(t)
		acme.makeOfficers(t)
		acme.signInToWiki(t)
		expectDrillAndNames(t, dir)
		expectAgentsTextInOutput(t, dir, acme.output)
		out := bash(ctx, t, dir, lines)
		outcomes := regexp.MustCompile(`"outcome":"(\w+)"`).FindAllStringSubmatch(out, -1)
		var got []string
		for _, o := range outcomes[:min(5, len(outcomes))] {
			got = append(got, o[1])
		}
		if want := []string{"accepted", "spent", "spent", "spent", "spent"}; !slices.Equal(got, want) {
			t.Errorf("outcomes %v, want %v, in:\n%s", got, want, out)
		}
		for _, want := range []string{
			`"operation":"verify"`, "quorum", "off", // entries, strongroom cluster status, firmware-sim status
			"act: admit-node", "nodes  n4", "unknown-client", // a node gets the keys, and a front-end is suspended
			"Failed to connect",                                                                            // the node that was killed
			"the entry is in the signed log", "every entry and tile of the export", "strongroom.test/log/", // the proof, and the export
		} {
			if !strings.Contains(out, want) {
				t.Errorf("no %s in:\n%s", want, out)
			}
		}
		second := exec.CommandContext(ctx, filepath.Join(programs, "firmware-sim"), "up")
		second.Dir = dir
		if out, err := second.CombinedOutput(); err == nil || !strings.Contains(string(out), "is up already") {
			t.Errorf("a second up: %v: %s", err, out)
		}
	})
	again := powerUp(ctx, t, dir, func(lines []string, acme printedCompany) {
		if acme.app != acme.portal+"key/" {
			t.Errorf("ann has her app, and its address is %s", acme.app)
		}
		acme.signInAsAnn(t)
		// The code was spent in another life, if its 90 s aren't over.
		if out := bash(ctx, t, dir, lines[:4]); !strings.Contains(out, `"outcome"`) {
			t.Errorf("the second time:\n%s", out)
		}
	})
	if !slices.Equal(lines, again) {
		t.Errorf("the second time other lines were printed:\n%s\n%s", strings.Join(lines, "\n"), strings.Join(again, "\n"))
	}
	down := exec.CommandContext(ctx, filepath.Join(programs, "firmware-sim"), "status")
	down.Dir = dir
	if out, err := down.CombinedOutput(); err == nil || !strings.Contains(string(out), "is not up") {
		t.Errorf("status of a rack that is down: %v: %s", err, out)
	}
}

// expectAgentsTextInOutput adds a phone through the agent, and reads on until its code is printed.
func expectAgentsTextInOutput(t *testing.T, dir string, output *bufio.Scanner) {
	t.Helper()
	rig.Shell(t, dir, `ask() { curl -fsS --unix-socket run/agent.sock "http://agent/v1/accounts/$1" "${@:2}"; }
		ask u-1042 -X PUT
		ask u-1042/credentials --json '{"phone": {"number": "+41445550199", "channel": "text"}}'`)

	for output.Scan() {
		if output.Text() == "To +41445550199, by text:" {
			return
		}
	}
	t.Fatal("the text that was asked for through the agent never appeared")
}

// link puts both programs side by side, as make build does.
func link(ctx context.Context, t *testing.T, programs string) {
	t.Helper()
	need.Installed(t, "softhsm2-util", "/usr/sbin/slapd", "curl", "jq", "oathtool")
	strongroom, err := firmwaresim.TestBinary(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(programs, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(strongroom, filepath.Join(programs, "strongroom")); err != nil {
		t.Fatal(err)
	}
	if err := inputs.AddPackages(ctx, "."); err != nil {
		t.Fatal(err)
	}
	build := exec.CommandContext(ctx, "go", "build", "-ldflags=-s -w", "-o", programs, ".")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// powerUp runs `firmware-sim up --demo` in dir until it is ready, calls meanwhile with the lines to paste
// and the company, and ends it as Ctrl-C does.
func powerUp(
	ctx context.Context, t *testing.T, dir string, meanwhile func(lines []string, acme printedCompany),
) (lines []string) {
	t.Helper()
	up := exec.CommandContext(ctx, filepath.Join("bin", "firmware-sim"), "up", "--demo",
		"--hardware", os.Getenv(firmwaresim.HardwareVariable))
	up.Dir, up.Path = dir, filepath.Join(dir, "bin", "firmware-sim")
	up.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	up.Cancel = func() error { return up.Process.Signal(syscall.SIGTERM) }
	up.WaitDelay = time.Minute
	messages, err := os.Create(filepath.Join(dir, "stderr"))
	rig.Check(t, err)
	defer messages.Close()
	up.Stderr = messages
	readMessages := func() string {
		text, err := os.ReadFile(messages.Name())
		rig.Check(t, err)
		return string(text)
	}
	out, err := up.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := up.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := up.Process.Signal(syscall.SIGINT); err != nil {
			t.Error(err)
		}
		if err := up.Wait(); err != nil {
			t.Errorf("%v: %s", err, readMessages())
		}
	}()
	printed, acme := "", printedCompany{output: bufio.NewScanner(out)}
	for in := acme.output; in.Scan() && !strings.HasPrefix(in.Text(), "Strongroom is ready."); {
		acme.readLine(in.Text())
		printed += in.Text() + "\n"
	}
	if count := strings.Count(readMessages()+printed, "\n") + 1; count > maxStartLines {
		t.Errorf("the start prints %d lines:\n%s%s", count, readMessages(), printed)
	}
	logins := bash(ctx, t, dir, []string{"bin/firmware-sim logins"})
	if !strings.HasPrefix(logins, "Begin here") || !strings.Contains(printed, logins+"To try the API") {
		t.Errorf("the instructions don't begin with the logins:\n%s\n%s", printed, logins)
	}
	codeblock.CheckOutput(t, "block:quickstart-demo-output", printed)
	for line := range strings.SplitSeq(bash(ctx, t, dir, []string{"bin/firmware-sim tour"}), "\n") {
		if command, ok := strings.CutPrefix(line, "  "); ok {
			lines = append(lines, command)
		}
	}
	if len(lines) < 8 {
		t.Errorf("not ready, %d lines: %s", len(lines), readMessages())
		return lines
	}
	meanwhile(lines, acme)
	return lines
}

func bash(ctx context.Context, t *testing.T, dir string, lines []string) string {
	t.Helper()
	shell := exec.CommandContext(ctx, "bash")
	shell.Dir = dir
	shell.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	out, err := shell.CombinedOutput()
	if err != nil {
		return fmt.Sprintf("%s(bash: %v)", out, err)
	}
	return string(out)
}
