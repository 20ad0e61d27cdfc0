package engine_test

import (
	"bytes"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
)

// inBubble runs a test under virtual time, so that its times don't depend on the speed of the machine. The nodes that it starts
// talk over a memoryNet. A test can't run in a bubble if it opens sockets itself, if its load never pauses, or if a node ends
// itself, because such a node leaves its databases open. These tests run in parallel instead.
//
// When a node ends, some of Raft's futures stay open, and so do the goroutines that wait for them (see Raft.awaitFuture). Any other
// goroutine that is left is a failure.
func inBubble(t *testing.T, test func(*testing.T)) {
	// The race detector of Go 1.26 has crashed in a timer of a bubble, probably because two threads ran timers at once.
	if build, ok := debug.ReadBuildInfo(); ok && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	}
	emptyPools()
	defer emptyPools()
	defer func() {
		why := recover()
		if why == nil {
			return
		}
		stacks := make([]byte, 16<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		for goroutine := range bytes.SplitSeq(stacks, []byte("\n\n")) {
			if bytes.Contains(goroutine, []byte("synctest bubble")) && !bytes.Contains(goroutine, []byte("raft.(*deferError).Error")) {
				panic(why)
			}
		}
	}()
	synctest.Test(t, test)
}

// emptyPools empties each sync.Pool. Pebble keeps channels in them, and a channel must not pass from one bubble to another, or out.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// inVirtualTime runs a test in a bubble, with three nodes.
func inVirtualTime(t *testing.T, test func(*testing.T, *testCluster)) {
	inBubble(t, func(t *testing.T) { test(t, startCluster(t, 3, Machine{}, steady)) })
}
