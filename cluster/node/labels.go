package node

import (
	"context"

	"strongroom.internal/cluster/account"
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

// ModuleClashError is the refusal of a request to join whose module isn't the node's own.
func ModuleClashError(clash *machine.ModuleClash) error {
	return &InvalidError{Field: "module_serial", Reason: "must identify a module that only this node uses: " + clash.Error()}
}

// checkOwnModule is for a node that was approved by a release that didn't compare modules.
func (n *Node) checkOwnModule(m machine.Member) error {
	clash, err := View(n, func(s machine.State) (*machine.ModuleClash, error) { return s.FindModuleClash(m, n.Time()) })
	if clash != nil {
		return ModuleClashError(clash)
	}
	return err
}

// commitSafeLabel records a label if it is news, and if it is that of the present safe. Another safe may hold a ceremony too.
func (n *Node) commitSafeLabel(ctx context.Context, actor string, q *machine.LabelSafe) error {
	if q == nil {
		return nil
	}
	if outcome, err := View(n, q.Outcome); err != nil || outcome != account.Done {
		return err
	}
	_, _, err := n.ProposeCluster(ctx, machine.Command{Actor: actor, LabelSafe: q})
	return err
}

// readModules fills in what the state knows of the safe, and of modules in software.
func (c *ClusterStatus) readModules(s machine.State) (_ struct{}, err error) {
	if c.Safe, err = s.SafeLabel(); err == nil {
		c.Software, err = s.SoftwareModules()
	}
	return struct{}{}, err
}
