package account

import (
	"encoding/binary"

	"strongroom.internal/hsm/otp"
)

// Enrol adds a credential whose seed a module has sealed. The core sets the credential's Added, LastUsed, Watermark and
// Drift. Seed is empty if the node expected a refusal, and so made none. If the enrolment is allowed after all, the
// outcome is Stale, and the node tries again. If the account has the seed already, the outcome is Exists, with the id
// of that credential.
type Enrol struct {
	Credential Credential `cbor:"1,keyasint"`
	Door       Door       `cbor:"2,keyasint"`
	MACs       uint32     `cbor:"3,keyasint,omitempty"`
	SignIn     string     `cbor:"33,keyasint,omitempty"` // verified recently, if that is required
	// Guarded is true if the enrolment may need a recent proof of the owner: see lacksProofToAdd and
	// BrowserPolicy.OpenEnrolment. It is set when a credential is added on its own, and not while entering a code or
	// turning protection on. It is false in the enrolments of releases that had no such rule.
	Guarded bool `cbor:"34,keyasint,omitempty"`
	// Invitation is the token of the account's invitation, which takes the place of a proof.
	Invitation string `cbor:"35,keyasint,omitempty"`
	// CreateAccount creates the account in the same step, if there is none and the credential is added. It needs feature level 4.
	CreateAccount bool `cbor:"90,keyasint,omitempty"`
}

func (q *Enrol) operationName() string {
	switch q.Door {
	case ImportedDoor:
		return "import-seed"
	case RevealedDoor:
		return "reveal-seed"
	}
	return opEnrolDevice
}

func (q *Enrol) validate(v *validation) {
	q.Credential.validateNew(v, q.Door)
	v.checkText("invitation", q.Invitation, 0, maxInvitation)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *Enrol) fingerprint() (kind uint8, about uint64) {
	credential := &q.Credential
	params := []byte{
		byte(q.Door), byte(credential.Kind), byte(credential.Params.Mode), byte(credential.Params.Hash),
		credential.Params.Digits,
	}
	params = binary.BigEndian.AppendUint16(params, credential.Params.Period)
	params = binary.BigEndian.AppendUint64(params, uint64(credential.Counter))
	if credential.Locked { // Push is left out: a front-end seals it again for a retry
		params = append(params, 1)
	}
	return requestEnrol, digest(string(params), string(credential.PublicKey),
		credential.Name, credential.Model, credential.Serial, credential.Platform,
		credential.SystemVersion, credential.Issuer, credential.Label)
}

func (q *Enrol) macCount() uint32 { return q.MACs }

// Door is an enrolment method: the way in which a credential gets its seed. The tenant's policy says which are allowed.
type Door uint8

// Enrolment methods.
const (
	InvalidDoor  Door = iota
	SealedDoor        // the seed is sealed to the device's key: always open
	ImportedDoor      // the seed of an existing token is imported
	RevealedDoor      // the seed is shown once, as a QR code
)

// validateNew checks a new credential, and that it fits the enrolment method.
func (c *Credential) validateNew(v *validation, by Door) {
	c.validate(v)
	v.check(c.Counter <= MaxCounter, "counter", "out of bounds")
	device := by == SealedDoor
	v.check(device || by == ImportedDoor || by == RevealedDoor, "door", "not known")
	v.check(device == (c.Kind == Device), "kind", "does not match the enrolment method")
	v.check(!device || len(c.PublicKey) > 0, "public key", "is required for a device")
	v.check(c.Added == 0 && c.LastUsed == 0 && c.Watermark == 0 && c.Drift == 0 && c.Presence == Presence{} &&
		!c.Unused && c.Confirmed == 0 && !c.Wide && c.Trend == Trend{},
		"credential", "is new, so its times and usage fields must be empty")
}

// validateNewDevice checks a new device that is a part of another command.
func (c *Credential) validateNewDevice(v *validation) {
	c.validateNew(v, SealedDoor)
	v.check(len(c.Seed) > 0, "seed", "missing")
}

// enrolCommandFor returns a separate Enrol command for a device that c registers as a part of its work.
func (c *Command) enrolCommandFor(device *Credential) *Command {
	return &Command{
		Time: c.Time, Tenant: c.Tenant, Account: c.Account, Actor: c.Actor, Salt: c.Salt, Node: c.Node, Module: c.Module,
		Enrol: &Enrol{Credential: *device, Door: SealedDoor, MACs: 1},
	}
}

// Resync moves a credential's counter or clock drift to where two consecutive codes were found (RFC 4226, Section 7.4).
// It marks both codes as used, and never makes a used code valid again. A failure counts towards the lockout as much as
// one wrong code that is compared with all of the account's credentials, although guessing two codes at once is a
// million times harder.
type Resync struct {
	Keys       uint64 `cbor:"1,keyasint"`
	Credential string `cbor:"2,keyasint"`
	Evaluated  bool   `cbor:"3,keyasint"`
	// Matches are the steps n for which the first code is that of n and the second is that of n+1.
	Matches []otp.Step `cbor:"4,keyasint,omitempty"`
	MACs    uint32     `cbor:"5,keyasint"`
}

func (*Resync) operationName() string { return "resynchronise" }

func (q *Resync) validate(v *validation) {
	v.checkText("credential", q.Credential, 1, MaxID)
	v.check(len(q.Matches) <= MaxMatches, "matches", "too many")
}

func (q *Resync) fingerprint() (kind uint8, about uint64) { return requestResync, digest(q.Credential) }

func (q *Resync) macCount() uint32 { return q.MACs }

// Remove removes a credential. Its codes stop working at once. The account's last factor is removed after a wait, or
// with a proof of the owner.
type Remove struct {
	Credential string `cbor:"1,keyasint"`
	SignIn     string `cbor:"2,keyasint,omitempty"` // as in Delete
}

func (*Remove) operationName() string { return "remove-credential" }

func (q *Remove) validate(v *validation) {
	v.checkText("credential", q.Credential, 1, MaxID)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *Remove) fingerprint() (kind uint8, about uint64) { return requestRemove, digest(q.Credential) }

// SkipCodes marks an HOTP token's codes as spent, up to a counter. A restore sends it for a token that was used often
// after the backup. It needs LevelSafeDefaults.
type SkipCodes struct {
	Credential string   `cbor:"1,keyasint"`
	Through    otp.Step `cbor:"2,keyasint"`
}

func (*SkipCodes) operationName() string { return "skip-codes" }

func (q *SkipCodes) validate(v *validation) {
	v.checkText("credential", q.Credential, 1, MaxID)
	v.check(q.Through >= 0 && q.Through <= MaxCounter, "counter", "out of bounds")
}

func (q *SkipCodes) fingerprint() (kind uint8, about uint64) {
	return requestSkipCodes, digest(q.Credential)
}
