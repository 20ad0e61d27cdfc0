//go:build e2e && interop

package faults

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// upgradeTools runs what operators and log keepers have on their own machines, which may be upgraded before or after
// the nodes. Keeper a has the earlier release, and keeper b the new one.
type upgradeTools struct {
	keptRack
	earlier, present string // the programs
}

func prepareTools(t *testing.T, r *rig.Rack, earlier string) upgradeTools {
	t.Helper()
	u := upgradeTools{keptRack{r, t, t.TempDir()}, earlier, rig.Binary(t)}
	u.savePolicy()
	u.startDeleting()
	return u
}

// runWith runs a command that has to succeed, and returns all that it has printed.
func (u upgradeTools) runWith(program, command string) string {
	u.t.Helper()
	config := u.ClientConfig(u.t, u.Rack.Rack.Operator(), "")
	return rig.Shell(u.t, u.dir, fmt.Sprintf("%q %s --client-config %q", program, command, config))
}

// useBothReleases runs both keepers, the status of both releases, and the new release's drill on a backup that the
// earlier one has saved.
func (u upgradeTools) useBothReleases() {
	u.t.Helper()
	began := time.Now().Truncate(time.Second)
	u.keepLog(u.earlier, "a")
	u.keepLog(u.present, "b")
	u.awaitKeepers(func(k wire.LogKeeper) bool { return !k.VerifiedAt.Before(began) })

	backup := u.t.TempDir() + "/backup"
	u.runWith(u.earlier, fmt.Sprintf("backup make %q", backup))
	drill := fmt.Sprintf("backup verify %q --safe %q --output json <%q", backup, u.Safe.ConfigFile(), u.Safe.SOPINFile())
	if said := u.runWith(u.present, drill); !strings.Contains(strings.ReplaceAll(said, " ", ""), `"logged":true`) {
		u.t.Errorf("the cluster hasn't recorded the drill:\n%s", said)
	}

	u.runWith(u.earlier, "cluster status")
	u.runWith(u.present, "cluster status")
}

// upgradeKeepers has the new release continue the folder of the earlier one.
func (u upgradeTools) upgradeKeepers() {
	u.t.Helper()
	u.keepLog(u.present, "a")
	u.awaitKeepers(func(k wire.LogKeeper) bool { return k.Copy == "intact" })
}

func (u upgradeTools) keepLog(program, keeper string) {
	u.t.Helper()
	u.runWith(program, fmt.Sprintf("audit keep --dir %s --key %[1]s.key --policy policy", keeper))
}

func (u upgradeTools) awaitKeepers(isExpected func(wire.LogKeeper) bool) {
	u.t.Helper()
	rig.Eventually(u.t, func(ctx context.Context) error {
		log, err := u.Operator.GetLog(ctx)
		if err == nil && (len(log.Keepers) != 2 || !isExpected(log.Keepers[0]) || !isExpected(log.Keepers[1])) {
			return fmt.Errorf("the keepers are %+v", log.Keepers)
		}
		return err
	})
}
