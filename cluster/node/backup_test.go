package node_test

import (
	"bytes"
	"errors"
	"testing"

	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

// Nodes of release 1.9 would refuse the hashes that make a backup self-contained.
func TestBackupsAreSelfContainedFromTheirLevelOn(t *testing.T) {
	t.Parallel()
	n, raiseLevel := nodetest.NewHeldAtLevel(t, machine.LevelDrills)
	n.FillAccounts(t, "acme", 150)

	for _, want := range []bool{false, true} {
		if want {
			raiseLevel()
		}

		var file bytes.Buffer
		errMaking := n.Backup(t.Context(), 256, &file)
		about, err := backup.Read(&file)
		if err = errors.Join(errMaking, err); err != nil || about.IsSelfContained() != want {
			t.Errorf("want self-contained %t, got %+v, %v", want, about, err)
		}
	}
}

func TestNodeKnowsWhetherAnyAccountHasASeed(t *testing.T) {
	t.Parallel()
	n := nodetest.New(t)

	for i, tenant := range []string{"a-without-seeds", "b-with-a-seed"} {
		n.FillAccounts(t, tenant, i+1) // the first account gets no factor
		if got, err := node.View(n.Node, n.MayHaveSeeds); err != nil || got != (i > 0) {
			t.Errorf("after the tenant %s: %t, %v", tenant, got, err)
		}
	}
}
