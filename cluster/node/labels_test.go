package node_test

import (
	"os"
	"testing"

	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm/boot"
)

func TestLabelModuleSaysCertificateOnlyIfTheProofHasOne(t *testing.T) {
	const chip, swtpm = "tpm IFX SLB9670, firmware 7.85.17.51968", "tpm IBM SW   TPM, firmware 8217.4131.22.13878"
	certified, err := os.ReadFile("../../hsm/boot/testdata/proof-v1")
	if err != nil {
		t.Fatal(err)
	}
	bare, err := boot.ParseProof(certified)
	if err != nil {
		t.Fatal(err)
	}
	bare.Certificate = nil
	for _, x := range []struct {
		name, module string
		proof        []byte
		kind         machine.ModuleKind
		want         machine.ModuleProof
	}{
		{"no proof", chip, nil, machine.KindHardware, machine.ProofReported},
		{"an unreadable proof", chip, []byte("rubbish"), machine.KindHardware, machine.ProofReported},
		{"no certificate", chip, bare.Bytes(), machine.KindHardware, machine.ProofReported},
		{"a certificate", chip, certified, machine.KindHardware, machine.ProofCertificate},
		{"software with a certificate", swtpm, certified, machine.KindSoftware, machine.ProofCertificate},
	} {
		if got := node.LabelModule(x.module, x.proof); got.Kind != x.kind || got.Proof != x.want {
			t.Errorf("%s: %+v, want %s and %s", x.name, got, x.kind, x.want)
		}
	}
}
