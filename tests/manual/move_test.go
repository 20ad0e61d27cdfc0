//go:build e2e

package manual

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// TestNodesMoveToOtherAddresses: one after the other, and then all at once while they are off. Clients believe the new addresses,
// because the certificates have them.
func TestNodesMoveToOtherAddresses(t *testing.T) {
	t.Parallel()
	ctx := rig.Deadline(t, 3*rig.Patience)
	binary, err := firmwaresim.TestBinary(ctx)
	rig.Check(t, err)
	own, err := firmwaresim.Create(ctx, firmwaresim.Config{Dir: t.TempDir(), Binary: binary})
	rig.Check(t, err)
	t.Cleanup(func() { rig.Check(t, own.Close()) })
	rig.Check(t, own.Up(ctx))
	r := &rig.Rack{Rack: own} // others share theirs, and know its addresses
	know := func(c *firmwaresim.Chassis) {
		t.Helper()
		rig.Eventually(t, func(ctx context.Context) error {
			seen, err := r.Cluster(ctx, c)
			if err != nil {
				return err
			}
			for i, n := range seen.Nodes {
				if at := r.Chassis[i]; n.APIAddress != at.APIAddr() || n.ClusterAddress != at.ClusterAddr() || !n.Voter {
					err = errors.Join(err, fmt.Errorf("%s is known as %+v", at.ID(), n))
				}
			}
			return err
		})
	}
	for _, c := range r.Chassis {
		rig.Check(t, c.PowerOff())
		rig.Check(t, r.Move(c))
		rig.Check(t, c.PowerOn(t.Context()))
		know(c)
	}
	var peers []string
	for _, c := range r.Chassis {
		rig.Check(t, c.Kill())
		rig.Check(t, r.Move(c))
		peers = append(peers, fmt.Sprintf("%q", c.ID()+"="+c.ClusterAddr()))
	}
	for _, c := range r.Chassis {
		text, err := os.ReadFile(c.ConfigFile())
		rig.Check(t, err)
		moved := strings.Replace(string(text), "[cluster]\n", "[cluster]\npeers = ["+strings.Join(peers, ", ")+"]\n", 1)
		rig.Check(t, os.WriteFile(c.ConfigFile(), []byte(moved), 0o600))
		rig.Check(t, c.PowerOn(t.Context()))
	}
	for _, c := range r.Chassis {
		know(c)
	}
}
