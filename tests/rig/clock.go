package rig

import (
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/inputs"
	"strongroom.internal/tests/need"
)

//go:embed testdata/clock.c
var clockSource string

const (
	shiftVariable       = "CLOCK_SHIFT"             // for clock.c, in seconds
	advanceVariable     = "CLOCK_ADVANCE_FILE"      // for clock.c
	shiftedTestVariable = "STRONGROOM_SHIFTED_TEST" // the name of the test for which RunAt has started this process
)

// advanceSize is the size of the file that advanceVariable names.
const advanceSize = 8

// RunAt runs a test at another date, which is in the form of RFC 3339. All programs that the test starts have that date
// too. It runs the test again in a new process, so whatever comes before the call happens twice.
func RunAt(t *testing.T, date string, test func()) {
	t.Helper()
	start, err := time.Parse(time.RFC3339, date)
	Check(t, err)

	if os.Getenv(shiftedTestVariable) == t.Name() {
		if time.Since(start).Abs() > Patience {
			t.Fatalf("the clock says %s, want %s. The test has to be linked with glibc", time.Now().UTC(), date)
		}
		test()
		return
	}

	inputs.AddFiles("testdata") // only the new process reads it
	dir := t.TempDir()
	Write(t, dir+"/clock.c", clockSource)
	Shell(t, dir, "gcc -shared -fPIC -O2 -Wall -Werror -Wl,-z,now -o clock.so clock.c")

	onlyThisTest := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.timeout=15m", "-test.run="+onlyThisTest)
	again.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	again.Env = append(os.Environ(), firmwaresim.BinaryVariable+"="+Binary(t), shiftedTestVariable+"="+t.Name())

	ownShift, _ := strconv.ParseInt(os.Getenv(shiftVariable), 10, 64) // 0, unless this process has another date too
	shift := ownShift + start.Unix() - time.Now().Unix()
	again.Env = append(again.Env, "LD_PRELOAD="+dir+"/clock.so", fmt.Sprint(shiftVariable, "=", shift))
	again.Env = append(again.Env, advanceVariable+"="+Write(t, dir+"/advance", string(make([]byte, advanceSize))))

	printed, err := again.CombinedOutput()
	if err == nil {
		need.SkipIfChildSkipped(t, string(printed))
	}
	if err != nil || !strings.Contains(string(printed), "--- PASS: "+t.Name()+" ") {
		t.Errorf("the test hasn't passed at %s: %v\n%s", date, err, printed)
	} else if testing.Verbose() {
		t.Logf("at %s:\n%s", date, printed)
	}
}

// ClockEnv returns the variables that give the date of RunAt to a program that doesn't inherit the test's environment.
func ClockEnv() (env []string) {
	if os.Getenv(shiftVariable) == "" {
		return nil
	}

	for _, name := range []string{"LD_PRELOAD", shiftVariable, advanceVariable} {
		env = append(env, name+"="+os.Getenv(name))
	}
	return env
}

// AdvanceClock steps the wall clock of a test under RunAt, and of all programs that it has started, by whole seconds.
// No timer fires because of it. A running node follows a large step only after cluster.ConfirmClock.
func AdvanceClock(t testing.TB, by time.Duration) {
	t.Helper()
	file, err := os.OpenFile(os.Getenv(advanceVariable), os.O_RDWR, 0)
	if err != nil {
		t.Fatalf("only a test under RunAt can advance the clock: %v", err)
	}
	defer file.Close()

	shared, err := syscall.Mmap(int(file.Fd()), 0, advanceSize, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	Check(t, err)
	(*atomic.Int64)(unsafe.Pointer(&shared[0])).Add(int64(by / time.Second))
	Check(t, syscall.Munmap(shared))
}
