//go:build release

// Package release uses the files of `make release` as their users would. `make release-test` runs it as root, in namespaces of its own:
// only loopback is there, and mounts end with the test.
package release

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// TestReleaseWorksWithARealNode starts one node of the amd64 package, which the other files ask.
func TestReleaseWorksWithARealNode(t *testing.T) {
	interfaces, err := net.Interfaces()
	rig.Check(t, err)
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 {
			t.Fatalf("%s is up, so this is no new network namespace; run `make release-test`", i.Name)
		}
	}
	dir := t.TempDir()
	rig.Shell(t, dir, fmt.Sprintf("ip link set lo up; dpkg-deb --extract %q .", findFile(t, "strongroom_*_amd64.deb")))
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1, Binary: filepath.Join(dir, "usr/bin/strongroom")})

	t.Run("RPM", func(t *testing.T) { testRPM(t, r) })
	t.Run("container", func(t *testing.T) { testContainer(t, r) })
	t.Run("dev in the container", testDevInContainer)
	t.Run("arm64", func(t *testing.T) { testARM64(t, r) })
	t.Run("Windows", func(t *testing.T) { testWindows(t, r) })
}

// findFile returns the one file of the release that matches a pattern.
func findFile(t *testing.T, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(inBin(t, "release"), pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("bin/release has %v for %s, want one file; run `make release`", found, pattern)
	}
	return found[0]
}

func inBin(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("../../bin", name))
	rig.Check(t, err)
	return path
}

// copyRoot returns a copy of a root that tests/release/fetch has unpacked.
func copyRoot(t *testing.T, name string) string {
	t.Helper()
	root := t.TempDir()
	rig.Shell(t, root, fmt.Sprintf("cp -a %q/. .", inBin(t, "release-roots/"+name)))
	return root
}

// mount mounts something on a new folder until the test ends.
func mount(t *testing.T, what, folder string) {
	t.Helper()
	rig.Shell(t, "/", fmt.Sprintf("mkdir -p %[2]q; mount %[1]s %[2]q", what, folder))
	t.Cleanup(func() { rig.Check(t, exec.Command("umount", "--lazy", folder).Run()) })
}

// expectation is how commands have to end.
type expectation struct {
	exit int
	says string
}

// check runs the commands in a folder.
func (e expectation) check(t *testing.T, dir, commands string) {
	t.Helper()
	c := exec.CommandContext(t.Context(), "bash", "-e", "-o", "pipefail", "-c", commands)
	c.Dir = dir
	said, err := c.CombinedOutput()
	if _, hasEnded := errors.AsType[*exec.ExitError](err); !hasEnded {
		rig.Check(t, err)
	}
	if exit := c.ProcessState.ExitCode(); exit != e.exit || !strings.Contains(string(said), e.says) {
		t.Fatalf("%s\nended with %d, want %d and %q:\n%s", commands, exit, e.exit, e.says, said)
	}
}

// signIn is a new account ann, and a client that may verify her codes.
type signIn struct {
	seed string
	key  firmwaresim.Credentials
}

func newSignIn(t *testing.T, r *rig.Rack) signIn {
	t.Helper()
	tenant := r.Tenant(t)
	key, err := r.IssueClient(rig.Deadline(t, rig.Patience), "verifier", tenant.Name, "gate")
	rig.Check(t, err)
	return signIn{tenant.Named("ann").Import(), key}
}

// checkPAMAcceptsACodeOnce runs the program of tests/pam twice with one code.
func (s signIn) checkPAMAcceptsACodeOnce(t *testing.T, login string) {
	t.Helper()
	code := rig.TOTP(t, s.seed, time.Now())
	for _, result := range []string{"Success", "Authentication failure"} {
		expectation{says: "Verification code: \n" + result + "\n"}.check(t, "/", "echo "+code+" | "+login)
	}
}

// compileLogin needs the compiler's command and its output, such as "gcc -o FILE".
func compileLogin(t *testing.T, compiler string) {
	t.Helper()
	rig.Shell(t, ".", compiler+" -idirafter ../../bin/include -idirafter /usr/include ../pam/testdata/login.c -l:libpam.so.0")
}

func nodesLine(r *rig.Rack) string { return fmt.Sprintf("nodes = [%q]\n", r.Chassis[0].APIAddr()) }

// printedCommands returns the commands of a named block.
func printedCommands(t *testing.T, block string) string {
	t.Helper()
	return strings.Join(codeblock.Commands(t, block), "\n")
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	rig.Check(t, err)
	return string(text)
}
