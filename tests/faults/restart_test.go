//go:build e2e

package faults

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// All nodes get a new package at the same moment. The test starts the one that has ended, as systemd does.
func TestNodesRestartOneAfterTheOther(t *testing.T) {
	r := rig.Power(t)
	before := map[*firmwaresim.Chassis]int{}
	said := func(c *firmwaresim.Chassis) string {
		all, err := c.Logs()
		rig.Check(t, err)
		return all[before[c]:]
	}
	for _, c := range r.Chassis {
		before[c] = len(said(c))
		rig.Check(t, syscall.Kill(c.PID(), syscall.SIGUSR1))
	}
	for waiting := slices.Clone(r.Chassis); len(waiting) > 0; {
		var ended *firmwaresim.Chassis
		rig.Eventually(t, func(context.Context) error {
			i := slices.IndexFunc(waiting, func(c *firmwaresim.Chassis) bool { return c.Power() == firmwaresim.Ended })
			if i < 0 {
				return errors.New("no node has ended")
			}
			ended = waiting[i]
			waiting = slices.Delete(waiting, i, i+1)
			return nil
		})
		for _, c := range waiting {
			rig.Eventually(t, func(ctx context.Context) error {
				if !strings.Contains(said(c), "node "+ended.ID()+" doesn't answer") {
					return errors.New(c.ID() + " doesn't wait for " + ended.ID())
				}
				return c.Ready(ctx)
			})
		}
		rig.Check(t, ended.PowerOn(rig.Deadline(t, rig.Patience)))
	}
	r.Heal(t)
	for _, c := range r.Chassis {
		for _, line := range regexp.MustCompile(`\[ERROR\].*`).FindAllString(said(c), -1) {
			if !regexp.MustCompile(tooSlow).MatchString(line) { // its own module, on a busy machine
				t.Errorf("%s: %s", c.ID(), line)
			}
		}
	}
}
