package audit_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/audittest"
)

func TestMajorityAsQuorumCountsOnlyNodes(t *testing.T) {
	const domain = "example.com"
	text := audit.CheckpointText(audit.Origin(domain, "2026"), 1, [32]byte{})
	var signers []audit.Signer
	lines := map[string][]string{}
	for _, id := range []string{"n1", "n2", "n3", "outside"} {
		name := audit.CosignerName(domain, id)
		if id == "outside" {
			name = id
		}
		node, errNode := audittest.MakeNode(1, id, false)
		signed, err := audit.Sign(nil, text, name, time.Now().Unix(), node.Key)
		if err = errors.Join(errNode, err); err != nil {
			t.Fatal(err)
		}
		signers = append(signers, audit.Signer{Node: id, Key: node.Key.Public()})
		lines[id] = []string{signed.Log, signed.Cosigner}
	}

	vkey, errKey := audit.CosignerVerifierKey("outside", signers[3].Key)
	proposed, errFormat := audit.FormatPolicy(domain, "2026", signers[:3], []audit.Witness{{VKey: vkey}})
	stricter := strings.NewReplacer("nodes 2", "nodes all", "quorum nodes", "group g all nodes external-1\nquorum g")
	strict, err := audit.ParsePolicy([]byte(stricter.Replace(string(proposed))))
	if err = errors.Join(errKey, errFormat, err); err != nil {
		t.Fatal(err)
	}

	for second, want := range map[string]bool{"n2": true, "outside": false, "nobody": false} {
		checkpoint := audit.Checkpoint(text, append(lines["n1"], lines[second]...)...)
		if _, err := strict.WithMajorityAsQuorum().Open(checkpoint); (err == nil) != want {
			t.Errorf("signed by n1 and %s: %v", second, err)
		}
		if _, err := strict.Open(checkpoint); err == nil {
			t.Errorf("signed by n1 and %s: the policy itself has become weaker", second)
		}
	}
}
