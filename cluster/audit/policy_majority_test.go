package audit_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/audittest"
)

func TestMajorityAsQuorumCountsOnlyTheQuorumsNodes(t *testing.T) {
	const domain = "example.com"
	text := audit.CheckpointText(audit.Origin(domain, "2026"), 1, [32]byte{})
	var signers []audit.Signer
	lines := map[string][]string{}
	for _, id := range []string{"n1", "n2", "n3", "n4", "n5", "n6", "outside"} {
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

	vkey, errKey := audit.CosignerVerifierKey("outside", signers[6].Key)
	proposed, errFormat := audit.FormatPolicy(domain, "2026", signers[:6], []audit.Witness{{VKey: vkey}})
	if err := errors.Join(errKey, errFormat); err != nil {
		t.Fatal(err)
	}
	keys, _, _ := strings.Cut(string(proposed), "group nodes")

	for name, c := range map[string]struct {
		groups   string
		isEnough map[string]bool // by who has signed
	}{
		"all nodes and a witness": {
			"group nodes all n1 n2 n3\ngroup g all nodes external-1",
			map[string]bool{"n1 n2": true, "n1": false, "n1 outside": false, "n1 n4 n5 n6": false},
		},
		"any node and a witness": {
			"group nodes any n1 n2 n3\ngroup g all nodes external-1",
			map[string]bool{"n1 n2": true, "n1": false},
		},
		"after a restore": {
			"group old 2 n1 n2 n3\ngroup new 2 n4 n5 n6\ngroup nodes any old new\ngroup g all nodes external-1",
			map[string]bool{"n1 n2": true, "n4 n6": true, "n1 n4": false},
		},
		"two sites": {
			"group east all n1 n2 n3\ngroup west all n4 n5\ngroup g all east west",
			map[string]bool{"n1 n2 n4": true, "n1 n2": false, "n4 n5": false},
		},
		"only a witness": {
			"group g all external-1",
			map[string]bool{"n1 n2 n3 n4": true, "n1 n2 n3": false},
		},
	} {
		strict, err := audit.ParsePolicy([]byte(keys + c.groups + "\nquorum g\n"))
		if err != nil {
			t.Fatal(err)
		}

		for ids, want := range c.isEnough {
			var signatures []string
			for id := range strings.FieldsSeq(ids) {
				signatures = append(signatures, lines[id]...)
			}
			checkpoint := audit.Checkpoint(text, signatures...)

			if _, err := strict.WithMajorityAsQuorum().Open(checkpoint); (err == nil) != want {
				t.Errorf("%s, signed by %s: %v", name, ids, err)
			}
			if _, err := strict.Open(checkpoint); err == nil {
				t.Errorf("%s, signed by %s: the policy itself has become weaker", name, ids)
			}
		}
	}
}
