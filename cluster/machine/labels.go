package machine

import (
	"errors"
	"fmt"
)

// ModuleLabels say what a node's module is, and how that is known. Operators read them when they admit the node.
type ModuleLabels struct {
	Kind  ModuleKind  `cbor:"1,keyasint"`
	Proof ModuleProof `cbor:"2,keyasint"`
}

// ModuleKind says whether a module is hardware or software. The zero value means that it isn't known.
type ModuleKind string

// The kinds of modules. They are stored and signed: never change one.
const (
	KindHardware ModuleKind = "hardware"
	KindSoftware ModuleKind = "software" // also a virtual machine's TPM
)

// ModuleProof is the evidence for a module's kind.
type ModuleProof string

// The kinds of evidence for whether a module is hardware or software. They are stored and signed: never change one.
const (
	// ProofCertificate: the node has shown a certificate of its TPM. The cluster doesn't verify the maker: each operator's
	// command line does.
	ProofCertificate ModuleProof = "certificate"
	ProofReported    ModuleProof = "reported" // only the node says what its module is
)

// IsValid reports whether the value is one of the defined ModuleKind constants.
func (k ModuleKind) IsValid() bool { return k == KindHardware || k == KindSoftware }

// check returns an error for an unknown kind or proof. Nil labels are valid.
func (l *ModuleLabels) check() error {
	if l != nil && (!l.Kind.IsValid() || l.Proof != ProofCertificate && l.Proof != ProofReported) {
		return fmt.Errorf("a module's label is invalid: the kind %q or the proof %q is unknown", l.Kind, l.Proof)
	}
	return nil
}

// textLines describes the labels for operators to sign. For nil, it returns the line that is used below
// levelModuleLabels.
func (l *ModuleLabels) textLines() []string {
	if l == nil {
		return []string{"module proof: none: the keys may have been made in software"}
	}
	kind, proof := "hardware", "reported by the node: the keys may have been made in software"
	if l.Kind != KindHardware {
		kind = "software or virtual: whoever controls its host can copy all seeds"
	}
	if l.Proof == ProofCertificate {
		proof = "maker's certificate in the boot proof: the cluster has not verified it"
	}
	return []string{"module kind: " + kind, "module proof: " + proof}
}

// Lines returns the line with the kind and the line with the proof, as operators sign them.
func (l ModuleLabels) Lines() (kind, proof string) {
	lines := l.textLines()
	return lines[0], lines[1]
}

// logSuffix is the end of the detail of a log entry about the module. It is empty without labels.
func (l *ModuleLabels) logSuffix() string {
	if l == nil {
		return ""
	}
	return fmt.Sprintf(", module kind %s, module proof %s", l.Kind, l.Proof)
}

// ShownLabels returns whether the member's module is hardware or software, for display and metrics, even if no labels
// were stored. A module that this release recognises as software is always shown as such. The result can differ between
// releases, so no command may depend on it.
func (m Member) ShownLabels() ModuleLabels {
	labels := ModuleLabels{Kind: KindHardware, Proof: ProofReported}
	if m.Labels != nil {
		labels = *m.Labels
	}
	if RecogniseModuleKind(m.Module) == KindSoftware {
		labels.Kind = KindSoftware
	}
	return labels
}

// LabelledMember returns the member as the state stores it: with the module's labels (hardware or software) that
// operators have signed.
func (a *ApproveNode) LabelledMember() Member {
	member := a.Member
	member.Labels = a.Labels
	return member
}

func (a *ApproveNode) check(string) error {
	if a.Member.Labels != nil { // the text wouldn't show them
		return errors.New("a node's request to join must not supply the labels that describe its module")
	}
	return a.Labels.check()
}

func (f *Found) checkLabels() error {
	if (f.Member.Labels != nil || f.SafeLabel != nil) && (f.Level == nil || f.Level.Number < levelModuleLabels) {
		return fmt.Errorf("labels that describe modules need feature level %d", levelModuleLabels)
	}
	return errors.Join(f.Member.Labels.check(), f.SafeLabel.check())
}

// hasLabelsTooEarly reports whether the act has labels although the cluster is below levelModuleLabels, where a member
// may be unable to decode them.
func (a *ApproveNode) hasLabelsTooEarly(state State) (bool, error) {
	if a == nil || a.Labels == nil {
		return false, nil
	}
	known, err := state.AtLeast(levelModuleLabels)
	return !known, err
}

// approvedLabels returns the module's labels (hardware or software) that operators have signed for a request to join;
// nil if there are none.
func (s State) approvedLabels(member Member, transport []byte) (*ModuleLabels, error) {
	order, found, err := s.readOrder("node/" + member.ID)
	if approval := order.Act.ApproveNode; found &&
		JoinHash(approval.Member, approval.Transport) == JoinHash(member, transport) {
		return approval.Labels, err
	}
	return nil, err
}
