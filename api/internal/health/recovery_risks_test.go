package health

import (
	"io/fs"
	"strings"
	"testing"

	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

func TestRisksNameNodesWithoutACurrentRecoveryKey(t *testing.T) {
	f := &recoveryFacts{nodeKeys: machine.RecoveryKeys{
		Recipient: machine.RecoveryRecipient{Key: []byte("new")},
		Nodes: []machine.NodeRecoveryKey{
			{Node: "n1"}, {Node: "n2", Recipient: []byte("old")}, {Node: "n3", Recipient: []byte("new")},
		},
	}}
	risks := checkRecoveryKeys(f)
	if len(risks) != 2 || !strings.Contains(risks[0].Text, "n1 has no") || !strings.Contains(risks[1].Text, "n2 needs a new") {
		t.Errorf("got %+v", risks)
	}

	f.nodeKeys.Recipient.Key = nil
	if risks := checkRecoveryKeys(f); len(risks) != 3 || !strings.Contains(risks[0].Fix, "ceremony") {
		t.Errorf("without a recipient: %+v", risks)
	}
}

func TestSafeWithoutTheNodesRecipientIsNotCurrent(t *testing.T) {
	present, earlier := []byte("present"), []byte("earlier")
	f := &recoveryFacts{
		approved: []byte("first"),
		safes: []machine.SafeStatement{
			{Safe: []byte("first"), Recipients: [][]byte{present, earlier}},
			{Safe: []byte("second"), Recipients: [][]byte{earlier}},
		},
		nodeKeys: machine.RecoveryKeys{Recipient: machine.RecoveryRecipient{Key: present}},
	}
	if risks := checkSecondSafe(f); len(risks) > 0 {
		t.Errorf("without a node on the image: %+v", risks)
	}

	f.nodeKeys.Nodes = []machine.NodeRecoveryKey{{Node: "n1", Recipient: present}}
	if safes := f.describeRecovery().Safes; !safes[0].Current || safes[1].Current {
		t.Errorf("only the first safe is current: %+v", safes)
	}
	if risks := checkSecondSafe(f); len(risks) != 1 || !strings.Contains(risks[0].Text, "recovery.json") {
		t.Errorf("got %+v", risks)
	}
}

func TestRisksNameASecondSafeWithARetiredKey(t *testing.T) {
	keys := []hsm.KeyCheck{{Name: hsm.KeyWrapping, Version: 1}, {Name: hsm.KeyWrapping, Version: 2}}
	f := &recoveryFacts{
		approved: []byte("first"), basis: machine.RestoreBasis{Keys: []uint32{2}},
		safes: []machine.SafeStatement{{Safe: []byte("first"), Keys: keys[1:]}, {Safe: []byte("second"), Keys: keys}},
	}
	if risks := checkSecondSafe(f); len(risks) != 1 || !strings.Contains(risks[0].Text, "retired version") {
		t.Errorf("got %+v", risks)
	}

	f.safes[1].Keys = keys[1:]
	if risks := checkSecondSafe(f); len(risks) > 0 {
		t.Errorf("after its ceremony: %+v", risks)
	}
}

func TestRisksNameAPINThatIsNotChecked(t *testing.T) {
	risks := checkPINIsSealed(&recoveryFacts{node: "n1", pinFileError: fs.ErrPermission})
	if len(risks) != 1 || risks[0].Node != "n1" || !strings.Contains(risks[0].Text, "can't check") {
		t.Errorf("got %+v", risks)
	}
}

func TestRisksNameTheSettingOfAPINInClear(t *testing.T) {
	risks := checkPINIsSealed(&recoveryFacts{node: "n1", pinFileInClear: "/etc/n1/pin"})
	if len(risks) != 1 || !strings.Contains(risks[0].Text, "module.pin_file") || strings.Contains(risks[0].Text, "/") {
		t.Errorf("got %+v", risks)
	}
}

// After a restore with the second safe, no ceremony with that safe brings the approved one up to date.
func TestOutdatedSafeIsToldFromItsCurrentCopy(t *testing.T) {
	f := &recoveryFacts{
		approved: []byte("first"), basis: machine.RestoreBasis{Epoch: 2},
		safes: []machine.SafeStatement{{Safe: []byte("first")}, {Safe: []byte("second")}},
	}
	if risks := checkApprovedSafe(f); len(risks) != 1 || strings.Contains(risks[0].Fix, "second safe") {
		t.Errorf("with both safes outdated: %+v", risks)
	}

	f.safes[1].Epoch = 2
	if risks := checkApprovedSafe(f); len(risks) != 1 || !strings.Contains(risks[0].Fix, "Switch to the second safe") {
		t.Errorf("with a current copy: %+v", risks)
	}
}
