package rig

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/inputs"
	"strongroom.internal/tests/need"
)

// runAgain runs the calling test in a new process, which has more variables. circumstance is for the messages.
func runAgain(t *testing.T, circumstance string, attributes syscall.SysProcAttr, env []string) {
	t.Helper()
	inputs.AddFiles("testdata") // only the new process reads it

	onlyThisTest := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.timeout=25m", "-test.run="+onlyThisTest)
	attributes.Pdeathsig = syscall.SIGKILL
	again.SysProcAttr = &attributes
	again.Env = slices.Concat(os.Environ(), []string{firmwaresim.BinaryVariable + "=" + Binary(t)}, env)

	printed, err := again.CombinedOutput()
	if err == nil {
		need.SkipIfChildSkipped(t, string(printed))
	}
	if err != nil || !strings.Contains(string(printed), "--- PASS: "+t.Name()+" ") {
		t.Errorf("the test hasn't passed %s: %v\n%s", circumstance, err, printed)
	} else if testing.Verbose() {
		t.Logf("%s:\n%s", circumstance, printed)
	}
}

// isolatedTestVariable has the name of the test for which RunInOwnNetwork has started this process.
const isolatedTestVariable = "STRONGROOM_ISOLATED_TEST"

// RunInOwnNetwork runs a test on a machine that has only loopback, and whose resolver asks the given name servers there. It runs
// the test again in a new process, so whatever comes before the call happens twice.
func RunInOwnNetwork(t *testing.T, nameServers []string, test func()) {
	t.Helper()
	need.Root(t) // to make a network of its own
	need.Installed(t, "ip")
	if os.Getenv(isolatedTestVariable) != t.Name() {
		// For a new mount namespace, Go also stops mounts from spreading to the old one.
		namespaces := syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET}
		runAgain(t, "in its own network", namespaces, []string{isolatedTestVariable + "=" + t.Name()})
		return
	}

	dir := t.TempDir()
	Shell(t, dir, "ip link set lo up")
	settings := Write(t, dir+"/resolv.conf", "nameserver "+strings.Join(nameServers, "\nnameserver ")+"\n")
	Check(t, syscall.Mount(settings, "/etc/resolv.conf", "", syscall.MS_BIND, ""))
	test()
}
