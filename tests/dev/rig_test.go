//go:build e2e || packaged

// Package dev tests `strongroom dev` as a front-end's developer uses it.
package dev

import (
	"fmt"
	"os"
	"strings"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(firmwaresim.Main(m)) }

// newScratchFolder returns a folder that each user can write. Its name is short enough for a socket.
func newScratchFolder(t testing.TB) string {
	t.Helper()
	need.Installed(t, "softhsm2-util", "curl", "jq", "oathtool")
	dir, err := os.MkdirTemp("", "dev")
	rig.Check(t, err)
	t.Cleanup(func() { rig.Check(t, os.RemoveAll(dir)) })
	rig.Check(t, os.Chmod(dir, 0o777))
	return dir
}

// inFolder returns the arguments with which env runs a command that has a folder as its only place for files.
func inFolder(dir string, command ...string) []string {
	return append([]string{"--chdir", dir, "TMPDIR=" + dir, "HOME=" + dir}, command...)
}

func expectEntries(t *testing.T, dir string, want int) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) != want {
		t.Errorf("the folder has %v (error %v), want %d entries", left, err, want)
	}
}

// printedSignIn matches the lines that the server offers for pasting.
const printedSignIn = `not for real accounts(?s:.*)\n(  ask\(\) .*'http://127\.0\.0\.1:.*\n.*\n.*)\n`

// expectPrintedSignInToWorkOnce pastes the server's sign-in into a shell twice.
func expectPrintedSignInToWorkOnce(t *testing.T, server *rig.Program) {
	t.Helper()
	lines := server.Await(printedSignIn)
	for _, want := range []string{`"permit":`, `"outcome":"wrong"`} {
		if got := rig.Shell(t, "/", lines); !strings.Contains(got, want) {
			t.Errorf("the printed sign-in gives %s, want %s", got, want)
		}
	}
}

// readPeakMegabytes returns the most memory that a process has had resident.
func readPeakMegabytes(t testing.TB, pid int) float64 {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	rig.Check(t, err)

	var kibibytes float64
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(peak, &kibibytes)
	rig.Check(t, err)
	return kibibytes * 1024 / 1e6
}
