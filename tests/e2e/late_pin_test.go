//go:build e2e

package e2e

import (
	"crypto/rand"
	"fmt"
	"os"
	"strings"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestPINThatIsAddedAfterTheJoinLeavesTheRisk(t *testing.T) {
	t.Parallel()
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1, Hardware: firmwaresim.TPM})
	node := r.Chassis[0]
	rig.Check(t, node.PowerOff())

	config, err := os.ReadFile(node.ConfigFile())
	rig.Check(t, err)
	withPIN := fmt.Sprintf("[module]\npin_file = %q\n", rig.Write(t, node.PINFile(), rand.Text()))
	rig.Write(t, node.ConfigFile(), strings.Replace(string(config), "[module]\n", withPIN, 1))
	ctx := rig.Deadline(t, rig.Patience)
	rig.Check(t, node.PowerOn(ctx))
	rig.Check(t, node.AwaitReady(ctx))

	status, err := r.RunAs(ctx, r.Rack.Operator(), "", "cluster", "status", "--output", "json")
	rig.Check(t, err)
	if !strings.Contains(status, `"no-pin"`) {
		t.Errorf("the status doesn't say that the keys work without the PIN:\n%s", status)
	}
}
