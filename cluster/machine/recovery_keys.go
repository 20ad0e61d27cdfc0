package machine

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
)

// levelRecoveryKeys is the feature level from which nodes on the appliance's image get recovery keys for their disks.
const levelRecoveryKeys = 7

const (
	recipientKeySize = 32 // bytes, X25519
	maxP256Signature = 72 // bytes, ASN.1
)

// RecoveryRecipient is the public key for disk recovery, whose private half is in the safe (the offline HSM). Nodes
// that run the appliance's image use it to make the recovery keys of their encrypted disks.
type RecoveryRecipient struct {
	Key     []byte `cbor:"1,keyasint"`
	Version uint32 `cbor:"2,keyasint"` // of the wrapping key that the private half needs
	Number  uint32 `cbor:"3,keyasint"` // counts the recipients of one version

	// Signature is the approved safe's, over Text. The cluster checks it.
	Signature []byte `cbor:"4,keyasint"`
	// Approval is the approval key's, over Text. The image's supervisor checks it, because it doesn't trust the node's state.
	Approval []byte `cbor:"5,keyasint"`
}

// Text returns the statement with which the safe signs its public key for disk recovery.
func (q *RecoveryRecipient) Text(cluster string) string {
	return fmt.Sprintf("strongroom recovery recipient v1\ncluster: %s\nkey: X25519 %x\nwrapping key: version %d\nnumber: %d\n",
		cluster, q.Key, q.Version, q.Number)
}

// IsNewerThan reports whether this public key for disk recovery supersedes other, which may be the zero value.
func (q *RecoveryRecipient) IsNewerThan(other *RecoveryRecipient) bool {
	return cmp.Or(cmp.Compare(q.Version, other.Version), cmp.Compare(q.Number, other.Number)) > 0
}

// Validate returns an error if a field has the wrong size.
func (q *RecoveryRecipient) Validate() error {
	if len(q.Key) != recipientKeySize || max(len(q.Signature), len(q.Approval)) > maxP256Signature {
		return errors.New("the public key for disk recovery, or a signature of that key, has the wrong size")
	}
	return nil
}

func (q *RecoveryRecipient) check(string) error { return q.Validate() }

func (q *RecoveryRecipient) decide(tx Tx, _ account.Time) (result decision, err error) {
	state := State{tx}
	isKnown, errLevel := state.AtLeast(levelRecoveryKeys)
	info, _, errInfo := state.Cluster()
	approved, errSafe := state.Safe()
	old, errOld := readOrZero[RecoveryRecipient](state, recipientRecord)

	result.operation = "set-recovery-recipient"
	result.detail = fmt.Sprintf("key %x, version %d of the wrapping key", q.Key, q.Version)
	switch {
	case !isKnown:
		result.outcome = account.RefusedByPolicy
	case !Signed(approved, q.Text(info.ID), q.Signature):
		result.outcome = account.BadSignature
	case !q.IsNewerThan(&old):
		result.outcome = account.Conflict
	default:
		result.outcome, result.write = account.Done, func() { tx.Set([]byte(recipientRecord), Encode(q)) }
	}
	return result, errors.Join(errLevel, errInfo, errSafe, errOld)
}

// NodeRecoveryKey is a node's report about the recovery key of its encrypted disk. It has no secret, and no key depends
// on it.
type NodeRecoveryKey struct {
	Node      string `cbor:"1,keyasint"`
	Recipient []byte `cbor:"2,keyasint,omitempty"` // RecoveryRecipient.Key; empty: the node has no recovery key
	Uses      uint32 `cbor:"3,keyasint,omitempty"` // how often a recovery key has opened its disk
}

// Equal reports whether two reports say the same.
func (q *NodeRecoveryKey) Equal(other NodeRecoveryKey) bool {
	return q.Node == other.Node && bytes.Equal(q.Recipient, other.Recipient) && q.Uses == other.Uses
}

func (q *NodeRecoveryKey) check(node string) error {
	if len(q.Recipient) != 0 && len(q.Recipient) != recipientKeySize {
		return errors.New("the node reports a public key for disk recovery that has the wrong size")
	}
	return checkIsSender(q.Node, node)
}

func (q *NodeRecoveryKey) decide(tx Tx, _ account.Time) (result decision, err error) {
	isKnown, errLevel := State{tx}.AtLeast(levelRecoveryKeys)
	old, errOld := readOrZero[NodeRecoveryKey](tx, recoveryKeyPrefix+q.Node)

	result.entryDraft = entryDraft{operation: "report-recovery-key", subject: q.Node, detail: "none"}
	if len(q.Recipient) > 0 {
		result.detail = fmt.Sprintf("for the recipient %x", q.Recipient)
	}
	if q.Uses > old.Uses {
		result.operation, result.detail = "unlock-node", fmt.Sprintf("use %d of a recovery key at its console", q.Uses)
	}

	result.outcome = account.RefusedByPolicy
	if isKnown {
		result.outcome, result.write = account.Done, func() { tx.Set([]byte(recoveryKeyPrefix+q.Node), Encode(q)) }
	}
	return result, errors.Join(errLevel, errOld)
}

// RecoveryKeys is what the cluster knows about the recovery keys of its nodes.
type RecoveryKeys struct {
	// Recipient is the zero value if there is none, or if a rotation has outdated it.
	Recipient RecoveryRecipient `cbor:"1,keyasint"`
	Nodes     []NodeRecoveryKey `cbor:"2,keyasint,omitempty"` // the members that run the image
	Safe      []byte            `cbor:"3,keyasint,omitempty"` // the approved one, which alone can name a recipient
}

// IsRecipientMissingFrom reports whether a safe lacks the key that recovers the nodes' disks. recipients lists the
// public keys that the safe has.
func (k *RecoveryKeys) IsRecipientMissingFrom(recipients [][]byte) bool {
	isPresent := func(key []byte) bool { return bytes.Equal(key, k.Recipient.Key) }
	return len(k.Nodes) > 0 && k.Recipient.Key != nil && !slices.ContainsFunc(recipients, isPresent)
}

// RecoveryKeys returns the safe's current public key for disk recovery, and the members' reports about their recovery
// keys.
func (s State) RecoveryKeys() (RecoveryKeys, error) {
	recipient, errRecipient := readOrZero[RecoveryRecipient](s, recipientRecord)
	wrapping, errWrapping := s.Wrapping()
	approved, errSafe := s.Safe()
	members, errMembers := s.Members()

	keys := RecoveryKeys{Safe: approved}
	if recipient.Version >= wrapping.Active {
		keys.Recipient = recipient
	}
	for _, member := range members {
		report, err := readOrZero[NodeRecoveryKey](s, recoveryKeyPrefix+member.ID)
		if err != nil {
			return keys, err
		}
		if report.Node != "" && !member.Retired {
			keys.Nodes = append(keys.Nodes, report)
		}
	}
	return keys, errors.Join(errRecipient, errWrapping, errSafe, errMembers)
}
