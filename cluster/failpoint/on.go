//go:build failpoints

package failpoint

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// STRONGROOM_FAILPOINT is name or name:n: the process kills itself with SIGKILL when it comes to that point for the n-th
// time, 1 by default. @ and a path stand for what the file of that path says; it may come, change and go while the process
// runs, so that a test can choose a node by what it has become, such as the leader.
//
// If the path is a folder, each file in it names a point, and kills only the first process that comes there. Nodes can
// share the folder when a test can't know which of them a client will ask.
var setting = os.Getenv("STRONGROOM_FAILPOINT")

var armed struct {
	sync.Mutex
	by   string // what was wanted when hits were counted last
	hits int64
}

func requestedFailpoint() string {
	path, ok := strings.CutPrefix(setting, "@")
	if !ok {
		return setting
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}

func parseFailpoint(s string) (name string, times int64) {
	name, n, _ := strings.Cut(s, ":")
	times, err := strconv.ParseInt(n, 10, 64)
	if err != nil {
		times = 1
	}
	return name, times
}

// Known is the feature level in STRONGROOM_KNOWN, if there is one: a test has the program of an earlier release with it.
func Known(level uint32) uint32 {
	if older, err := strconv.ParseUint(os.Getenv("STRONGROOM_KNOWN"), 10, 32); err == nil {
		return uint32(older)
	}
	return level
}

var clockOffset, _ = time.ParseDuration(os.Getenv("STRONGROOM_AHEAD"))

// Now is a clock that is ahead by STRONGROOM_AHEAD: a test can't set the clock of one process.
func Now() time.Time { return time.Now().Add(clockOffset) }

// Hit kills the process if this is the point that was asked for.
func Hit(point string) {
	if setting == "" {
		return
	}

	armed.Lock()
	defer armed.Unlock()
	if claimSharedPoint(point) || isRequestedHit(point) {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {} // the signal is on its way
	}
}

// claimSharedPoint reports whether this process is the first at a point in the shared folder.
func claimSharedPoint(point string) bool {
	folder, isPath := strings.CutPrefix(setting, "@")
	return isPath && os.Remove(filepath.Join(folder, point)) == nil
}

// isRequestedHit counts a hit, and reports whether it is the one that was asked for. The caller locks armed.
func isRequestedHit(point string) bool {
	requested := requestedFailpoint()
	name, times := parseFailpoint(requested)
	if point != name {
		return false
	}

	if armed.by != requested {
		armed.by, armed.hits = requested, 0
	}
	armed.hits++
	return armed.hits == times
}
