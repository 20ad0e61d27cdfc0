package machine

import (
	"cmp"
	"crypto/sha256"
	"fmt"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// SafeLabel records whether a safe (an offline module that holds the wrapping keys) is hardware or software. The state
// stores one label for each safe that was reported to it, by the safe's public key.
type SafeLabel struct {
	Kind ModuleKind `cbor:"1,keyasint"` // zero: not known
	// EverInSoftware says that the cluster's keys are or were in a safe in software: this one, or another.
	EverInSoftware bool   `cbor:"2,keyasint,omitempty"`
	TPMSerial      string `cbor:"3,keyasint,omitempty"` // empty for a token
}

const maxSerial = 64 // bytes

// NewSafeLabel classifies a safe as hardware or software, from what its module reports about itself.
func NewSafeLabel(info hsm.Info) SafeLabel {
	member := Member{Module: DescribeModule(info), Serial: info.Serial}
	return SafeLabel{}.Merge(SafeLabel{Kind: KindOfModule(info), TPMSerial: member.tpmSerial()})
}

func safeLabelKey(safe []byte) string {
	return fmt.Sprintf("%s%x", safeLabelPrefix, sha256.Sum256(safe))
}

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

// Merge returns the label updated with a new report about the same safe (offline module). A safe that was once reported
// as software stays labelled as software, and EverInSoftware is never cleared.
func (l SafeLabel) Merge(reported SafeLabel) SafeLabel {
	if l.Kind != KindSoftware {
		l.Kind = reported.Kind
	}
	l.TPMSerial = cmp.Or(l.TPMSerial, reported.TPMSerial)
	l.EverInSoftware = l.EverInSoftware || reported.EverInSoftware || l.Kind == KindSoftware
	return l
}

// check returns an error for an unknown kind or a serial that is too long. A nil label is valid.
func (l *SafeLabel) check() error {
	if l != nil && (!l.Kind.IsValid() || len(l.TPMSerial) > maxSerial) {
		return fmt.Errorf("the safe's label is invalid: the kind %q is unknown, or the serial %q is too long",
			l.Kind, l.TPMSerial)
	}
	return nil
}

// labelSafe decides the label of the safe with this key (PKIX DER). It returns the log entry, and the function that writes the
// record: call it from the decision's write.
func labelSafe(tx Tx, safe []byte, reported SafeLabel) (entry entryDraft, write func(), err error) {
	old, err := readOrZero[SafeLabel](tx, safeLabelKey(safe))
	label := old.Merge(reported)
	entry = entryDraft{operation: opLabelSafe, detail: fmt.Sprintf("key sha256 %x, module kind %s", sha256.Sum256(safe), label.Kind)}
	if label.EverInSoftware && label.Kind != KindSoftware {
		entry.detail += ", the keys were in a safe in software"
	}
	return entry, func() { tx.Set([]byte(safeLabelKey(safe)), Encode(label)) }, err
}

// Text returns the statement that the safe signs about whether it is hardware or software.
func (l SafeLabel) Text(cluster string) string {
	return fmt.Sprintf("strongroom safe label v1\ncluster: %s\nkind: %s\never in software: %t\ntpm serial: %s\n",
		cluster, quoteASCII(string(l.Kind)), l.EverInSoftware, quoteASCII(l.TPMSerial))
}

// LabelSafe records whether the current safe (the offline module that holds the wrapping keys) is hardware or software,
// as the safe reports it. It needs the safe's signature. Otherwise, a node could pass software off as hardware, and
// attaching the wrong safe once would mark the cluster's keys as held in software for good.
type LabelSafe struct {
	Label     SafeLabel `cbor:"1,keyasint"`
	Signature []byte    `cbor:"2,keyasint"` // over SafeLabel.Text
}

func (q *LabelSafe) check(string) error { return q.Label.check() }

// Outcome returns the outcome that the command would have. That is Exists if it wouldn't change the stored label.
func (q *LabelSafe) Outcome(state State) (account.Outcome, error) {
	if known, err := state.AtLeast(levelModuleLabels); err != nil || !known {
		return account.RefusedByPolicy, err
	}
	info, _, err := state.Cluster()
	if err != nil {
		return account.BadSignature, err
	}
	safe, err := state.Safe()
	if err != nil || !Signed(safe, q.Label.Text(info.ID), q.Signature) {
		return account.BadSignature, err
	}
	old, err := readOrZero[SafeLabel](state, safeLabelKey(safe))
	if old.Merge(q.Label) == old {
		return account.Exists, err
	}
	return account.Done, err
}

func (q *LabelSafe) decide(tx Tx, _ account.Time) (result decision, err error) {
	result.operation = opLabelSafe
	if result.outcome, err = q.Outcome(State{tx}); err != nil || result.outcome != account.Done {
		return result, err
	}
	safe, err := State{tx}.Safe()
	if err != nil {
		return result, err
	}
	result.entryDraft, result.write, err = labelSafe(tx, safe, q.Label)
	return result, err
}

// addSafeLabel extends a successful decision, so that it also logs and stores a safe's label. Without a label, it does
// nothing.
func (d *decision) addSafeLabel(tx Tx, safe []byte, label *SafeLabel) error {
	if label == nil {
		return nil
	}
	entry, writeLabel, err := labelSafe(tx, safe, *label)
	writeRest := d.write
	d.moreEntries, d.write = append(d.moreEntries, entry), func() { writeRest(); writeLabel() }
	return err
}

const opLabelSafe = "label-safe"
