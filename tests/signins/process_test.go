//go:build e2e

package signins

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

// readStatus returns the fields of a process after its name, as in proc_pid_stat(5): the state is the first. It is empty for a process
// that has ended.
func readStatus(pid int) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
}

func readName(pid int) string {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	return strings.TrimSpace(string(name))
}

func findChildren(b *testing.B, parent int) (children []int) {
	folders, err := filepath.Glob("/proc/[0-9]*")
	rig.Check(b, err)
	for _, folder := range folders {
		pid, _ := strconv.Atoi(filepath.Base(folder))
		if status := readStatus(pid); len(status) > 1 && status[1] == strconv.Itoa(parent) {
			children = append(children, pid)
		}
	}
	return children
}

func readCPUTimes(b *testing.B, processes map[string][]int) map[string]time.Duration {
	const userField, systemField, tick = 11, 12, 10 * time.Millisecond
	times := map[string]time.Duration{}
	for name, pids := range processes {
		for _, pid := range pids {
			for _, field := range readStatus(pid)[userField : systemField+1] {
				ticks, err := strconv.Atoi(field)
				rig.Check(b, err)
				times[name] += time.Duration(ticks) * tick
			}
		}
	}
	return times
}

// readPeakMemory returns the largest resident size that a process has had, in MB.
func readPeakMemory(b *testing.B, pid int) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	rig.Check(b, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kibibytes float64
	_, err = fmt.Sscan(rest, &kibibytes)
	rig.Check(b, err)
	return kibibytes * 1024 / 1e6
}
