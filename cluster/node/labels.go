package node

import (
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm/boot"
)

// LabelModule returns the labels of a module with this description (JoinRequest.ModuleDetails) and this boot proof, which may be nil.
// It only sees that the proof has a certificate. The operators' command line verifies the maker.
func LabelModule(description string, bootProof []byte) *machine.ModuleLabels {
	labels := &machine.ModuleLabels{Kind: machine.RecogniseModuleKind(description), Proof: machine.ProofReported}
	if proof, err := boot.ParseProof(bootProof); err == nil && len(proof.Certificate) > 0 {
		labels.Proof = machine.ProofCertificate
	}
	return labels
}
