package node_test

import (
	"crypto/ed25519"
	"errors"
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

func TestLateCosignatureIsServedWithItsCheckpoint(t *testing.T) {
	t.Parallel()
	n := nodetest.New(t)
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	const name = "witness.example"
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	vkey, _ := audit.CosignerVerifierKey(name, key.Public())
	growLog := func() node.LogTree {
		list := &machine.SetWitnesses{Witnesses: []audit.Witness{{VKey: vkey}}} // without an address, it isn't reached
		check(n.CommitCluster(t.Context(), machine.Command{SetWitnesses: list}))
		trees, err := n.LogTrees(t.Context())
		check(nil, err)
		tree := trees[len(trees)-1]
		check(n.LogReceipt(t.Context(), tree.First+tree.Size-1))
		return tree
	}
	tree := growLog().Tree
	old, err := n.LogCheckpoint(t.Context(), tree)
	check(nil, err)
	text, _, _ := strings.Cut(string(old), "\n— ")
	origin, size, _, err := audit.ParseCheckpointText(text)
	check(nil, err)
	growLog()

	for _, signed := range []string{audit.CheckpointText(origin, size, [32]byte{}), text} {
		lines, err := audit.Sign(nil, signed, name, time.Now().Unix(), key)
		check(nil, err)
		cosign := &machine.Cosign{Tree: tree, Size: size, VKey: vkey, Line: lines.Cosigner}
		command := machine.LogCommand{Time: n.Time(), Node: n.NodeID, Cosign: cosign}
		check(n.Engine.Propose(t.Context(), command.Encode()))

		got, err := n.LogCosignedCheckpoint(tree, size)
		if isServed := string(got) == string(old)+lines.Cosigner; err != nil || isServed != (signed == text) {
			t.Errorf("after a cosignature of\n%s\ngot %v:\n%s", signed, err, got)
		}
	}

	if got, err := n.LogCosignedCheckpoint(tree, size+1); err != nil || strings.Contains(string(got), name) {
		t.Errorf("asking for a newer checkpoint gives %v:\n%s", err, got)
	}
	if _, err := n.LogCosignedCheckpoint(tree, size+1000); !errors.Is(err, node.ErrNotFound) {
		t.Errorf("asking beyond the log gives %v", err)
	}
}
