package rig

import (
	_ "embed"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"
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
		if time.Since(start).Abs() > time.Hour { // the package may have set up its servers first
			t.Fatalf("the clock says %s, want %s. The test has to be linked with glibc", time.Now().UTC(), date)
		}
		test()
		return
	}

	ownShift, _ := strconv.ParseInt(os.Getenv(shiftVariable), 10, 64) // 0, unless this process has another date too
	clock := newShiftedClock(t, ownShift+start.Unix()-time.Now().Unix())
	runAgain(t, "at "+date, syscall.SysProcAttr{}, append(clock.Env, shiftedTestVariable+"="+t.Name()))
}

// ShiftedClock is a wall clock for the programs that have its variables.
type ShiftedClock struct {
	Env []string

	t           testing.TB
	advanceFile string
}

// NewShiftedClock returns a clock that is right until Advance is called.
func NewShiftedClock(t testing.TB) *ShiftedClock { return newShiftedClock(t, 0) }

func newShiftedClock(t testing.TB, seconds int64) *ShiftedClock {
	t.Helper()
	dir := t.TempDir()
	Write(t, dir+"/clock.c", clockSource)
	Shell(t, dir, "gcc -shared -fPIC -O2 -Wall -Werror -Wl,-z,now -o clock.so clock.c")

	c := &ShiftedClock{t: t, advanceFile: Write(t, dir+"/advance", string(make([]byte, advanceSize)))}
	c.Env = []string{"LD_PRELOAD=" + dir + "/clock.so", fmt.Sprint(shiftVariable, "=", seconds), advanceVariable + "=" + c.advanceFile}
	return c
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
// No timer fires because of it. A running node follows a large step only after engine.ConfirmClock.
func AdvanceClock(t testing.TB, by time.Duration) {
	t.Helper()
	(&ShiftedClock{t: t, advanceFile: os.Getenv(advanceVariable)}).Advance(by)
}

// Advance steps the clock by whole seconds.
func (c *ShiftedClock) Advance(by time.Duration) {
	t := c.t
	t.Helper()
	file, err := os.OpenFile(c.advanceFile, os.O_RDWR, 0)
	if err != nil {
		t.Fatalf("only a test under RunAt can advance the clock: %v", err)
	}
	defer file.Close()

	shared, err := syscall.Mmap(int(file.Fd()), 0, advanceSize, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	Check(t, err)
	(*atomic.Int64)(unsafe.Pointer(&shared[0])).Add(int64(by / time.Second))
	Check(t, syscall.Munmap(shared))
}
