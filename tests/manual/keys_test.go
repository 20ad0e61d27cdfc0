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
	t.Parallel()
	r := newReader(t, rig.OpenCopy(t))
	seed := r.tenant.Named("ann").Import()

	spreadRoots := func(block, warning string) {
		t.Helper()
		r.run("strongroom cluster status", warning)
		r.follow(block)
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

	r.follow("block:rotate-all", "safe: unchanged", "made 2", "made_other_keys 2", "block:rotate-all-output")
	r.follow("block:rotate-retire-key")
	spreadRoots("block:rotate-spread-root", "hasn't reported the new root")
	r.follow("block:rotate-retire-root", "retired 1", "block:rotate-retire-root-output")
	spreadRoots("block:rotate-drop-root", "still trusts the old root")
	r.follow("block:rotate-drill", "block:rotate-drill-output")

	code := rig.OathtoolAt(t, seed, time.Now(), "--totp")
	r.run("strongroom account verify ann --client-config web-1.toml <<<"+code, "outcome accepted")
	r.run("strongroom cluster status", "recovery.verdict proved", "recovery.backup.off_nodes yes")
}
