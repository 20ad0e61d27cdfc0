package rig

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
)

// FailpointFile is where the node of a chassis looks for the point at which it has to die: see package failpoint.
func FailpointFile(c *firmwaresim.Chassis) string { return c.Dir() + "/failpoint" }

// KillFirstNodeAt kills the first node that comes to each point while do runs, and then heals the rack.
// Use it for a point that belongs to a role, such as the leader or the node that a client asks. On a busy machine, a
// role can pass to another node at any time.
func (r *Rack) KillFirstNodeAt(t testing.TB, points []string, do func() error) {
	t.Helper()
	shared := t.TempDir()
	for _, point := range points {
		Write(t, filepath.Join(shared, point), "")
	}
	for _, c := range r.Chassis {
		Check(t, os.Symlink(shared, FailpointFile(c)))
	}

	done := make(chan error, 1)
	go func() { done <- do() }()
	defer func() {
		if t.Failed() && len(done) > 0 {
			t.Logf("the command has ended with: %v", <-done)
		}
	}()

	Eventually(t, func(context.Context) error {
		deaths := 0
		for _, c := range r.Chassis {
			if c.Power() == firmwaresim.Ended {
				deaths++
			}
		}
		unreached, err := os.ReadDir(shared)
		if err == nil && (len(unreached) > 0 || deaths != len(points)) {
			err = fmt.Errorf("%d nodes have died, and none has come to %v", deaths, unreached)
		}
		return err
	})
	r.Heal(t) // which removes the links
	Check(t, <-done)
}
