package account

import (
	"slices"

	"strongroom.internal/hsm/message"
)

// Evidence is one piece of evidence that the person who is recovering the account owns it.
type Evidence struct {
	Kind EvidenceKind `cbor:"1,keyasint"`
	At   Time         `cbor:"2,keyasint"`
	By   string       `cbor:"3,keyasint,omitempty"` // the phone or device
}

// EvidenceKind is a way to show, during an account recovery, that one owns the account. Only the kinds that are
// declared here count as evidence.
type EvidenceKind uint8

// Kinds of evidence that somebody who recovers an account owns it. The core checks the first two. The front-end vouches
// for the others.
const (
	InvalidEvidence   EvidenceKind = iota
	PhoneCodeEvidence              // a code that was sent to a verified phone
	DeviceEvidence                 // a device's signature
	PasswordEvidence
	EmailEvidence // the person answered a message to a known address
)

var evidenceNames = [...]string{"invalid", "phone_code", "device", "password", "email"}

// String is the kind's name on the wire.
func (k EvidenceKind) String() string {
	if int(k) >= len(evidenceNames) {
		return evidenceNames[0]
	}
	return evidenceNames[k]
}

// ParseEvidence is the reverse of String. An unknown name gives InvalidEvidence.
func ParseEvidence(s string) EvidenceKind {
	return EvidenceKind(max(slices.Index(evidenceNames[1:], s)+1, 0))
}

// EvidenceKinds lists all kinds of evidence of ownership that an account recovery accepts.
var EvidenceKinds = [...]EvidenceKind{PhoneCodeEvidence, DeviceEvidence, PasswordEvidence, EmailEvidence}

func (r *Recovery) hasEvidence(kind EvidenceKind) bool {
	return slices.ContainsFunc(r.Evidence, func(e Evidence) bool { return e.Kind == kind })
}

// RecoverySigned is a trusted device's signed confirmation or cancellation of an account recovery: see RecoveryMessage.
type RecoverySigned struct {
	Device    string `cbor:"1,keyasint"`
	Time      Time   `cbor:"2,keyasint"` // of the device's clock, as it was signed; nothing depends on it
	Signature []byte `cbor:"3,keyasint"`
}

const recoveryDomain = "strongroom/recovery/v1"

// RecoveryMessage is what a device signs about a recovery: the domain string, tenant, account, recovery, nonce, device,
// "confirm" or "cancel", and the time in Unix milliseconds as eight bytes, encoded like a DecisionMessage.
func RecoveryMessage(tenant, account string, recovery *Recovery, signed *RecoverySigned, cancel bool) []byte {
	decision := "confirm"
	if cancel {
		decision = "cancel"
	}
	return message.New(recoveryDomain, tenant, account, recovery.ID, string(recovery.Nonce), signed.Device, decision,
		message.Uint64(uint64(signed.Time)))
}

// checkRecoverySignature checks a device's signature about the account's recovery.
func (s *State) checkRecoverySignature(
	policy Policy, cmd *Command, signed *RecoverySigned, cancel bool,
) (*Credential, Outcome) {
	device := s.Find(signed.Device)
	if device == nil || device.Kind != Device {
		return nil, NotFound
	}
	if !device.hasSigned(RecoveryMessage(cmd.Tenant, cmd.Account, &s.Access.Recovery, signed, cancel),
		signed.Signature) {
		return device, BadSignature
	}
	if s.isBarredUnder(policy, device.ID) {
		return device, Suspended
	}
	return device, Done
}
