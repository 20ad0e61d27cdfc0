//go:build e2e

package manual

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// TestAllKeysAreRotatedAsPrinted has a rack of its own, because each client and each operator has to follow the new root.
func TestAllKeysAreRotatedAsPrinted(t *testing.T) {
	const page, heading = "rotation.md", "Rotate all keys"
	r := newReader(t, rig.OpenCopy(t))
	seed := r.tenant.Named("ann").Import()

	spreadRoots := func(block int, warning string) {
		t.Helper()
		r.run("strongroom cluster status", warning)
		r.follow(page, heading, block)
		for _, operator := range firmwaresim.Operators[1:] {
			r.run("strongroom key list --credentials ~/.config/strongroom/" + operator)
		}
		rig.Eventually(t, func(context.Context) error {
			if status := r.desk.Run("strongroom cluster status"); strings.Contains(status, warning) {
				return errors.New(status)
			}
			return nil
		})
	}

	r.follow(page, heading, 0, "safe: unchanged", "made 2", "made_other_keys 2")
	r.follow(page, heading, 1)
	spreadRoots(2, "hasn't reported the new root")
	r.follow(page, heading, 3, "retired 1", "ended_old_roots yes")
	spreadRoots(4, "still trusts the old root")
	r.follow(page, heading, 5, "the drill has passed")

	code := rig.OathtoolAt(t, seed, time.Now(), "--totp")
	r.run("strongroom account verify ann --client-config web-1.toml <<<"+code, "outcome accepted")
	r.run("strongroom cluster status", "recovery.verdict proved", "recovery.backup.off_nodes yes")
}
