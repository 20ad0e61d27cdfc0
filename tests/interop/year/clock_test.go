//go:build interop

package year

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"strongroom.internal/tests/rig"
)

const root = "../../.."

// clockFile is the memory that the test shares with package shift in each program. All times are in nanoseconds.
type clockFile struct {
	jumps atomic.Int64
	woken atomic.Int64    // how much has passed for the timers of machine 0, which has all programs but the nodes
	error [7]atomic.Int64 // of each machine's wall clock; machine 0 is always right
	jump  [1024]struct{ at, passed int64 }
}

// newClock makes the clock of all programs that the test starts. It begins at the real time. This machine's clock is never set.
func newClock(t *testing.T) *clockFile {
	const size = int(unsafe.Sizeof(clockFile{}))
	file, err := os.Create(filepath.Join(t.TempDir(), "clock"))
	rig.Check(t, err)
	defer file.Close()
	rig.Check(t, file.Truncate(int64(size)))
	shared, err := unix.Mmap(int(file.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	rig.Check(t, err)
	t.Setenv("SHIFT_FILE", file.Name())
	t.Setenv("SHIFT_MACHINE", "0")
	return (*clockFile)(unsafe.Pointer(&shared[0]))
}

func (c *clockFile) passed() time.Duration { return time.Duration(c.jump[c.jumps.Load()].passed) }

// now is the right time.
func (c *clockFile) now() time.Time { return time.Now().Add(c.passed()).UTC() }

// jumpBy lets time pass at once, on all machines. Each timer of a node that is due by then fires once, so the nodes miss their leader.
func (c *clockFile) jumpBy(d time.Duration) {
	next := &c.jump[c.jumps.Load()+1]
	next.at, next.passed = time.Now().UnixNano(), int64(c.passed()+max(d, 0))
	c.jumps.Add(1)
}

// wake fires the timers of the clients that are due. Otherwise each of their renewals would meet an election.
func (c *clockFile) wake() { c.woken.Store(int64(c.passed())) }

// step sets only the wall clock of a node, as NTP does: to the right time and an error.
func (c *clockFile) step(node int, by time.Duration) { c.error[1+node].Store(int64(by)) }

// machineOf is the environment of a node.
func machineOf(node int) string { return fmt.Sprint("SHIFT_MACHINE=", 1+node) }

var (
	packageLine = regexp.MustCompile(`(?m)^package \w+`)
	modTime     = regexp.MustCompile(`\w+\.ModTime\(\)`)
)

// buildShifted builds strongroom with package shift. Nothing else differs from the program that people install.
func buildShifted(t *testing.T) (binary string) {
	dir, replace := t.TempDir(), map[string]string{}
	top, err := filepath.Abs(root)
	rig.Check(t, err)
	for _, folder := range []string{"api", "appliance", "cluster", "hsm"} {
		rig.Check(t, filepath.WalkDir(filepath.Join(top, folder), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") {
				return err
			}
			source, err := os.ReadFile(path)
			text := strings.ReplaceAll(modTime.ReplaceAllString(string(source), "shift.Then($0)"), "unix.ClockGettime(", "shift.ClockGettime(")
			if text != string(source) {
				text = packageLine.ReplaceAllString(text, `$0; import "strongroom.internal/tests/interop/year/testdata/shift"`)
				replace[path] = rig.Write(t, filepath.Join(dir, fmt.Sprint(len(replace), ".go")), text)
			}
			return err
		}))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	rig.Check(t, err)
	binary = filepath.Join(dir, "strongroom")
	rig.Shell(t, top, fmt.Sprintf("go build -overlay %q -ldflags '-s -w -checklinkname=0' -o %q ./appliance/cmd/strongroom",
		rig.Write(t, dir+"/overlay.json", string(overlay)), binary))
	return binary
}
