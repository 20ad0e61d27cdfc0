package machine

import (
	"crypto/sha256"
	"fmt"
)

// SafeLabel says what a safe is. The state has one for each safe's key that it was told about.
type SafeLabel struct {
	Kind ModuleKind `cbor:"1,keyasint"` // zero: not known
	// EverInSoftware says that the cluster's keys are or were in a safe in software: this one, or another.
	EverInSoftware bool `cbor:"2,keyasint,omitempty"`
}

func safeLabelKey(safe []byte) string { return fmt.Sprintf("%s%x", safeLabelPrefix, sha256.Sum256(safe)) }

// SafeLabel reads the kind of the present safe, and whether the keys were ever in a safe in software.
func (s State) SafeLabel() (SafeLabel, error) {
	safe, err := s.Safe()
	if err != nil {
		return SafeLabel{}, err
	}
	label, err := readOrZero[SafeLabel](s, safeLabelKey(safe))
	if err != nil {
		return label, err
	}
	err = scanRecords(s, safeLabelPrefix, func(_ string, other SafeLabel) {
		label.EverInSoftware = label.EverInSoftware || other.EverInSoftware
	})
	return label, err
}

// Merge returns the label after a report about the same safe. Software never becomes hardware, and is never forgotten.
func (l SafeLabel) Merge(reported SafeLabel) SafeLabel {
	if l.Kind != KindSoftware {
		l.Kind = reported.Kind
	}
	l.EverInSoftware = l.EverInSoftware || reported.EverInSoftware || l.Kind == KindSoftware
	return l
}

// check accepts nil: there is no label.
func (l *SafeLabel) check() error {
	if l != nil && !l.Kind.IsValid() {
		return fmt.Errorf("a safe can't have the kind %q", l.Kind)
	}
	return nil
}

// labelSafe decides the label of the safe with this key (PKIX DER). It returns the log entry, and the function that writes the
// record: call it from the decision's write.
func labelSafe(tx Tx, safe []byte, reported SafeLabel) (entry entryDraft, write func(), err error) {
	old, err := readOrZero[SafeLabel](tx, safeLabelKey(safe))
	label := old.Merge(reported)
	entry = entryDraft{operation: "label-safe", detail: fmt.Sprintf("key sha256 %x, module kind %s", sha256.Sum256(safe), label.Kind)}
	if label.EverInSoftware && label.Kind != KindSoftware {
		entry.detail += ", the keys were in a safe in software"
	}
	return entry, func() { tx.Set([]byte(safeLabelKey(safe)), Encode(label)) }, err
}
