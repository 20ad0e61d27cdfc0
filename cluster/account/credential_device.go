package account

import (
	"encoding/base64"

	"strongroom.internal/hsm/message"
)

// CheckDevice asks whether a device is trusted now. The device signs a TrustMessage, and every node checks the
// signature.
type CheckDevice struct {
	Device    string      `cbor:"1,keyasint"`
	Challenge []byte      `cbor:"2,keyasint"` // random bytes, drawn for this question
	Time      Time        `cbor:"3,keyasint"` // of the device's clock, as it was signed; nothing depends on it
	Signature []byte      `cbor:"4,keyasint"` // ECDSA P-256 with SHA-256, ASN.1 DER
	Session   *NewSession `cbor:"100,keyasint,omitempty"`
}

func (*CheckDevice) operationName() string { return "verify-device" }

func (q *CheckDevice) validate(v *validation) {
	q.Session.validate(v)
	v.checkText("device", q.Device, 1, MaxID)
	v.check(len(q.Challenge) >= MinChallenge && len(q.Challenge) <= MaxChallenge,
		"challenge", "must have 16 to 64 bytes")
	v.checkSignature(q.Time, q.Signature)
}

func (q *CheckDevice) signatureDigest() uint64 { return digestSignature(q.Time, q.Signature) }

func (q *CheckDevice) fingerprint() (kind uint8, about uint64) {
	return requestCheckDevice, q.Session.addToFingerprint(digest(q.Device, string(q.Challenge)))
}

func (*CheckDevice) decidesAnyName() {}

// decide verifies the device's signature over the challenge. It has one outcome for a device that isn't the account's
// and another one for a wrong signature. Front-ends are told the same in both cases; the log entry says which it was.
func (q *CheckDevice) decide(policy Policy, prev *State, cmd *Command) Decision {
	message := TrustMessage(cmd.Tenant, cmd.Account, q)
	result := verdict{outcome: NotFound}
	if prev == nil || prev.Phantom {
		decoyDevice.hasSigned(message, q.Signature)
		return logOnly(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	i := prev.credentialIndex(q.Device)
	if i < 0 || prev.Credentials[i].Kind != Device {
		decoyDevice.hasSigned(message, q.Signature)
		return saveAndRemember(next, cmd, result)
	}

	result.key = &prev.Credentials[i]
	if !result.key.hasSigned(message, q.Signature) {
		result.outcome = BadSignature
		return saveAndRemember(next, cmd, result)
	}
	if prev.isBarredUnder(policy, q.Device) {
		result.outcome = Suspended
		return saveAndRemember(next, cmd, result)
	}
	// it would be a trusted browser by another name
	if policy.Level >= levelWebApps && policy.NoBrowserTrust && result.key.IsWebApp() {
		result.outcome = RefusedByPolicy
		return saveAndRemember(next, cmd, result)
	}

	next.cloneCredentials()
	next.Credentials[i].LastUsed = next.Time
	result.outcome, result.credential = Accepted, q.Device
	return saveAndRemember(next, cmd, result)
}

const trustDomain = "strongroom/device-trust/v1"

// TrustMessage is what a device signs to prove that it is there: the domain string, tenant, account, device, challenge,
// and the time in Unix milliseconds as eight bytes, high byte first. Each part follows its length in four bytes, high
// byte first. The golden files of api/device have an example.
func TrustMessage(tenant, account string, check *CheckDevice) []byte {
	return message.New(trustDomain, tenant, account, check.Device, string(check.Challenge),
		message.Uint64(uint64(check.Time)))
}

// decoyDevice stands in for a missing device, so that a signature is checked in any case. Its key is P-256's generator,
// and no signature of it is ever accepted.
var decoyDevice = Credential{PublicKey: must(base64.StdEncoding.DecodeString(
	"MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEaxfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpZP40Li" +
		"/hp/m47n60p8D54WK84zV2sxXs7LtkBoN79R9Q=="))}

// UpdateDevice changes what is known of a device. Empty fields stay as they are.
type UpdateDevice struct {
	Device        string `cbor:"1,keyasint"`
	Name          string `cbor:"2,keyasint,omitempty"`
	SystemVersion string `cbor:"3,keyasint,omitempty"`
	Push          string `cbor:"4,keyasint,omitempty"`
	ClearPush     bool   `cbor:"5,keyasint,omitempty"`
}

func (q *UpdateDevice) operationName() string {
	switch {
	case q.ClearPush:
		return "clear-device-push"
	case q.Push != "":
		return "set-device-push"
	}
	return "update-device"
}

func (q *UpdateDevice) changesPush() bool { return q.Push != "" || q.ClearPush }

func (q *UpdateDevice) validate(v *validation) {
	v.checkText("device", q.Device, 1, MaxID)
	v.checkText("name", q.Name, 0, MaxText)
	v.checkText("system version", q.SystemVersion, 0, MaxText)
	v.checkText("push", q.Push, 0, MaxPush)
	v.check(q.Push == "" || !q.ClearPush, "push", "is both set and cleared")
	v.check(!q.changesPush() || q.Name == "" && q.SystemVersion == "", "push", "can't be combined with another change")
}

func (q *UpdateDevice) fingerprint() (kind uint8, about uint64) {
	if q.changesPush() {
		return requestUpdateDevice, digest(q.Device, "", "", q.Push)
	}
	return requestUpdateDevice, digest(q.Device, q.Name, q.SystemVersion)
}

func (q *UpdateDevice) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	i := prev.credentialIndex(q.Device)
	// that works for an authenticator and a passkey too
	renames := policy.Level >= levelRenamesAnyCredential && q.Name != "" && q.SystemVersion == ""
	if i < 0 && renames && prev.Passkey(q.Device) != nil {
		next.clonePasskey(q.Device).Name = q.Name
		return saveAndRemember(next, cmd, verdict{outcome: Done, credential: q.Device, subject: q.Device})
	}
	if i < 0 || prev.Credentials[i].Kind != Device && !renames {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound, subject: q.Device})
	}

	next.cloneCredentials()
	device := &next.Credentials[i]
	if q.Name != "" {
		device.Name = q.Name
	}
	if q.SystemVersion != "" {
		device.SystemVersion = q.SystemVersion
	}
	if q.changesPush() {
		device.Push = q.Push
	}
	return saveAndRemember(next, cmd, verdict{outcome: Done, credential: device.ID, subject: device.ID})
}
