//go:build interop

package interop

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/tests/rig"
)

// TestAWitnessGoesOnOverNewYear: litewitness cosigns only the logs that its owner has registered. The next one's origin and keys are
// known before the year ends.
func TestAWitnessGoesOnOverNewYear(t *testing.T) {
	rig.Check(t, softhsm.Use(t.TempDir()))
	defer os.Unsetenv("SOFTHSM2_CONF")
	var ahead atomic.Int64 // the clock of the node
	now := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	n := nodetest.New(t, func(c *node.Config) { c.Now = now })

	trees, err := n.LogTrees(t.Context())
	rig.Check(t, err)
	old := trees[len(trees)-1]
	next, keys, err := n.NextLog()
	rig.Check(t, err)
	vkey, url := startWitness(t, map[string][]string{old.Origin: {logKey(t, n, old.Origin)}, next: keys})
	_, err = n.CommitCluster(t.Context(), machine.Command{SetWitnesses: &machine.SetWitnesses{
		Witnesses: []audit.Witness{{VKey: vkey, URL: url}},
	}})
	rig.Check(t, err)
	cosigned := func(origin string) {
		t.Helper()
		tree := origin[strings.LastIndexByte(origin, '/')+1:]
		nodetest.Eventually(t, func() error {
			c, err := node.View(n.Node, func(s machine.State) (machine.Checkpoint, error) { return s.Checkpoint(tree) })
			trees, terr := n.LogTrees(t.Context())
			for _, l := range trees {
				if l.Tree == tree && len(c.Witnesses) == 1 && c.Size == l.Size {
					t.Logf("%s: the witness has cosigned all %d entries", origin, c.Size)
					return nil
				}
			}
			return errors.Join(err, terr, fmt.Errorf("%s isn't cosigned to its end: %+v", origin, c))
		})
	}
	cosigned(old.Origin)
	newYear := time.Date(now().UTC().Year()+1, 1, 1, 0, 0, 0, 0, time.UTC)
	ahead.Store(int64(time.Until(newYear.Add(-time.Second))))
	cosigned(next)
	cosigned(old.Origin) // with its last entry, which comes at New Year
}

// TestAWitnessThatLacksNextYearIsFoundInDecember: one litewitness knows the next origin, and the other doesn't.
func TestAWitnessThatLacksNextYearIsFoundInDecember(t *testing.T) {
	rig.Check(t, softhsm.Use(t.TempDir()))
	defer os.Unsetenv("SOFTHSM2_CONF")
	year := time.Now().Year() + 1
	ahead := time.Until(time.Date(year, 12, 10, 0, 0, 0, 0, time.UTC))
	n := nodetest.New(t, func(c *node.Config) { c.Now = func() time.Time { return time.Now().Add(ahead) } })
	origin, next := audit.Origin(nodetest.TrustDomain, fmt.Sprint(year)), audit.Origin(nodetest.TrustDomain, fmt.Sprint(year+1))
	var told, untold audit.Witness
	told.VKey, told.URL = startWitness(t, map[string][]string{origin: {logKey(t, n, origin)}, next: {logKey(t, n, next)}})
	untold.VKey, untold.URL = startWitness(t, map[string][]string{origin: {logKey(t, n, origin)}})
	_, err := n.CommitCluster(t.Context(), machine.Command{SetWitnesses: &machine.SetWitnesses{Witnesses: []audit.Witness{told, untold}}})
	rig.Check(t, err)
	nodetest.Eventually(t, func() error {
		got := n.WitnessTroubles()
		if len(got) != 1 || got[0].URL != untold.URL || !got[0].Next {
			return fmt.Errorf("the troubles are %+v", got)
		}
		t.Log(got[0].Text)
		return nil
	})
}

func logKey(t *testing.T, n *nodetest.Node, origin string) string {
	t.Helper()
	members, err := node.View(n.Node, machine.State.Members)
	rig.Check(t, err)
	key, err := audit.LogVerifierKey(origin, mustKey(t, members[0].LogKey))
	rig.Check(t, err)
	return key
}
