//go:build e2e

package dev

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"strongroom.internal/tests/rig"
)

func startIn(t *testing.T, dir string, flags ...string) *rig.Program {
	t.Helper()
	return rig.Start(t, "env", append(inFolder(dir, rig.Binary(t), "dev"), flags...)...)
}

func awaitEntries(t *testing.T, dir string, want int) {
	t.Helper()
	rig.Eventually(t, func(context.Context) error {
		if left, _ := os.ReadDir(dir); len(left) != want {
			return fmt.Errorf("the folder has %v, want %d entries", left, want)
		}
		return nil
	})
}

func TestPrintedSignInWorks(t *testing.T) {
	dir := newScratchFolder(t)
	const uri = "otpauth://hotp/x?secret=JBSWY3DPEHPK3PXP&counter=7&digits=8&algorithm=SHA256"
	expectPrintedSignInToWorkOnce(t, startIn(t, dir, "--account", "o'neil@example.com="+uri, "--policy", "managed=true"))

	lines := startIn(t, dir, "--account", "ann=JBSWY3DPEHPK3PXP").Await(printedSignIn)
	if got := rig.Shell(t, "/", lines); !strings.Contains(got, `"permit":`) {
		t.Errorf("the sign-in with TOTP gives %s", got)
	}
}

func TestFolderIsInMemoryIfThereIsRoom(t *testing.T) {
	want := rig.Shell(t, newScratchFolder(t), `free=$(findmnt -nb -t tmpfs -o AVAIL /dev/shm | tail -n 1) || true
		if [[ -w /dev/shm && $free -ge $((512 << 20)) ]]; then printf /dev/shm; else printf /tmp; fi`)

	server := rig.Start(t, "env", "--unset", "TMPDIR", rig.Binary(t), "dev")
	if got := server.Await(`socket +(.*)/strongroom-dev-`); got != want {
		t.Errorf("the folder is in %s, want %s", got, want)
	}
}

func TestSignalsLeaveNothing(t *testing.T) {
	dir := newScratchFolder(t)
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		server := rig.Start(t, "env", append([]string{"--default-signal"}, inFolder(dir, rig.Binary(t), "dev")...)...)
		server.Await("is ready")
		rig.Check(t, syscall.Kill(server.PID(), signal))
		awaitEntries(t, dir, 0)
	}

	starting := startIn(t, dir)
	awaitEntries(t, dir, 1)
	if code := starting.Stop(); code != 0 {
		t.Errorf("SIGTERM during the start gives exit code %d", code)
	}
	expectEntries(t, dir, 0)
}

func TestStartRemovesOnlyFoldersOfKilledServers(t *testing.T) {
	dir := newScratchFolder(t)
	rig.Check(t, os.Mkdir(dir+"/strongroom-dev-notes", 0o700))
	living, killed := startIn(t, dir), startIn(t, dir)
	living.Await("is ready")
	killed.Await("is ready")
	killed.Kill()

	next := startIn(t, dir)
	next.Await("is ready")
	next.Stop()

	expectEntries(t, dir, 2)
	expectPrintedSignInToWorkOnce(t, living)
}

func TestFailedStartSaysWhyAndLeavesNothing(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	rig.Check(t, err)
	defer taken.Close()

	dir := newScratchFolder(t)
	for command, want := range map[string]string{
		"PATH=/nowhere $0 dev":                                          "apt-get install softhsm2",
		"TMPDIR=missing $0 dev":                                         "set TMPDIR",
		"TMPDIR=" + strings.Repeat("x", 70) + " $0 dev":                 "no room for a socket",
		"$0 dev --listen " + taken.Addr().String():                      "address already in use",
		"$0 dev --listen 7303":                                          "must be IP:PORT",
		"$0 dev --token 'a b'":                                          "--token: can have",
		"$0 dev --policy browser_day=3":                                 "did you mean",
		"$0 dev --policy browser_days=401":                              "browser_days",
		"$0 dev --policy-file missing.toml":                             "missing.toml",
		"$0 dev --account ann=1":                                        "needs a seed in base32",
		"$0 dev --account ann --account ann":                            "given twice",
		"$0 dev --account ''":                                           "must begin with a name",
		"$0 dev --messages missing/texts":                               "--messages",
		"$0 dev >/dev/full":                                             "no space",
		"$0 dev --messages texts --account " + strings.Repeat("n", 300): "--account nnn",
	} {
		shell := inFolder(dir, "bash", "-c", "exec env "+command, rig.Binary(t))
		said, err := exec.CommandContext(rig.Deadline(t, rig.Patience), "env", shell...).CombinedOutput()
		if err == nil || !strings.Contains(string(said), want) {
			t.Errorf("%s: got %v and %q, want a failure with %q", command, err, said, want)
		}
		expectEntries(t, dir, 0)
	}
}
