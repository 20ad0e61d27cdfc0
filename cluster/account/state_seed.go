package account

import (
	"bytes"
	"slices"

	"strongroom.internal/hsm/otp"
)

// Credential is a trusted device or an authenticator: one OTP seed, with its parameters and metadata. This package
// never looks into Seed, Envelope and Certificate.
type Credential struct {
	ID            string     `cbor:"1,keyasint"`
	Kind          Kind       `cbor:"2,keyasint"`
	Params        otp.Params `cbor:"3,keyasint"`
	Seed          []byte     `cbor:"4,keyasint,omitempty"` // sealed
	SeedVersion   uint32     `cbor:"5,keyasint"`           // the sealed seed is bound to it
	KeyVersion    uint32     `cbor:"6,keyasint"`           // of the wrapping key; for the log
	Envelope      []byte     `cbor:"7,keyasint,omitempty"` // the seed, sealed to the device's key
	Certificate   []byte     `cbor:"8,keyasint,omitempty"` // DER
	PublicKey     []byte     `cbor:"9,keyasint,omitempty"` // PKIX DER
	Name          string     `cbor:"10,keyasint,omitempty"`
	Model         string     `cbor:"11,keyasint,omitempty"`
	Serial        string     `cbor:"12,keyasint,omitempty"`
	Platform      string     `cbor:"13,keyasint,omitempty"`
	SystemVersion string     `cbor:"14,keyasint,omitempty"`
	Issuer        string     `cbor:"15,keyasint,omitempty"`
	Label         string     `cbor:"16,keyasint,omitempty"`
	Added         Time       `cbor:"17,keyasint"`
	LastUsed      Time       `cbor:"18,keyasint,omitempty"` // 0: never
	// Watermark is the last step whose code was accepted; -1: none was. This step and all steps before it are spent. It
	// never moves back.
	Watermark otp.Step `cbor:"19,keyasint"`
	// Drift is how many steps the credential's clock is ahead, as its codes have shown. TOTP only.
	Drift int32 `cbor:"20,keyasint,omitempty"`
	// Counter is the next counter that is expected. HOTP only.
	Counter otp.Step `cbor:"21,keyasint,omitempty"`
	// Presence says whether the device is signed in. Devices only.
	Presence Presence `cbor:"22,keyasint,omitzero"`
	// SeedMAC is the same for authenticators of this account that have the same seed. It is a MAC under the pepper;
	// empty: the credential is a device, or was added before feature level 2.
	SeedMAC []byte `cbor:"23,keyasint,omitempty"`
	// Unused says that the seed was shown, and that none of its codes was right yet: see apply_unproved.go. Seeds that
	// were shown before feature level 4 can't be told from imported ones, so they are factors.
	Unused bool  `cbor:"24,keyasint,omitempty"`
	Trend  Trend `cbor:"25,keyasint,omitzero"`
	// Wide is true if a drifted credential also accepts the code for the correct time, which is outside its window: see
	// withWidenedWindows.
	Wide bool `cbor:"26,keyasint,omitempty"`
	// Expires is when an unused seed stops working; 0: it was used, or no command has come since feature level 5.
	Expires Time `cbor:"27,keyasint,omitempty"`
	// Push is the device's address for push notifications, in a format of the front-end's choice. It is empty if
	// front-ends can't reach the device, or need no address. Devices only.
	Push string `cbor:"28,keyasint,omitempty"`
	// Locked is true if the device's key has always been protected by a lock that verifies the owner, as the front-end
	// said when it added the device. It never changes, because an earlier copy of the key would have no lock.
	Locked bool `cbor:"29,keyasint,omitempty"`
	// Confirmed is when the first right code made an unused seed a factor; 0: that hasn't happened from levelDismissals
	// on.
	Confirmed Time `cbor:"30,keyasint,omitempty"`
}

// Kind is the type of a credential that has a seed: a trusted device or an authenticator.
type Kind uint8

// Kinds of credentials.
const (
	InvalidKind   Kind = iota
	Device             // has a key pair, to which its seed is sealed
	Authenticator      // an app or token that has only the seed
)

// String is "device" or "authenticator".
func (k Kind) String() string {
	switch k {
	case Device:
		return "device"
	case Authenticator:
		return "authenticator"
	}
	return "invalid"
}

func (c *Credential) validate(v *validation) {
	v.checkText("credential", c.ID, 1, MaxID)
	v.check(c.Kind == Device || c.Kind == Authenticator, "kind", "not known")
	if err := c.Params.Validate(); err != nil {
		v.errs = append(v.errs, err)
	}

	v.check(len(c.Seed) <= MaxSeed, "seed", "too long")
	v.check(len(c.SeedMAC) == 0 || len(c.SeedMAC) == MACSize, "seed", "its MAC must have 32 bytes")
	v.check(len(c.Envelope) <= MaxEnvelope, "envelope", "too long")
	v.check(len(c.Certificate) <= MaxCertificate, "certificate", "too long")
	v.check(len(c.PublicKey) <= MaxPublicKey, "public key", "too long")
	v.checkText("name", c.Name, 0, MaxText)
	v.checkText("model", c.Model, 0, MaxText)
	v.checkText("serial", c.Serial, 0, MaxText)
	v.checkText("platform", c.Platform, 0, MaxText)
	v.checkText("system version", c.SystemVersion, 0, MaxText)
	v.checkText("issuer", c.Issuer, 0, MaxText)
	v.checkText("label", c.Label, 0, MaxText)
	v.checkText("push", c.Push, 0, MaxPush)
	v.check(c.Kind == Device || c.Push == "" && !c.Locked, "credential", "has fields that are only for devices")
	v.check(c.Counter == 0 || c.Params.Mode == otp.HOTP && c.Counter > 0 && c.Counter <= MaxCounter+MaxCounter/2,
		"counter", "out of bounds")
	v.check(c.Expires >= 0 && c.Expires <= MaxTime+MaxRecovery && (c.Unused || c.Expires == 0), "expiry", "out of bounds")
	c.Presence.validate(v)
}

// Find returns the credential with this id, or nil. Don't write to the result.
func (s *State) Find(id string) *Credential {
	if i := s.credentialIndex(id); i >= 0 {
		return &s.Credentials[i]
	}
	return nil
}

func (s *State) credentialIndex(id string) int {
	if s != nil {
		for i := range s.Credentials {
			if s.Credentials[i].ID == id {
				return i
			}
		}
	}
	return -1
}

// cloneCredentials copies the credentials of a new state, so that they can be changed.
func (s *State) cloneCredentials() { s.Credentials = slices.Clone(s.Credentials) }

// lastUsedCredential returns the credential with which a typed code is compared first: the one whose id is device or,
// if device is empty, the one that was used last. It returns nil if there is none.
func (s *State) lastUsedCredential(device string) (first *Credential) {
	for i := range s.Credentials {
		credential := &s.Credentials[i]
		if (device == "" || credential.ID == device) && (first == nil || credential.LastUsed > first.LastUsed) {
			first = credential
		}
	}
	return first
}

// findDuplicateCredential returns the account's credential that is known to have the same seed and parameters as the
// added credential, or nil if there is none.
func (s *State) findDuplicateCredential(added *Credential) *Credential {
	for i := range s.Credentials {
		if credential := &s.Credentials[i]; hasSameSeed(credential, added) && credential.Params == added.Params {
			return credential
		}
	}
	return nil
}

// hasSameSeed reports whether two credentials are known to have one seed. Either may be nil.
func hasSameSeed(a, b *Credential) bool {
	return a != nil && b != nil && len(a.SeedMAC) > 0 && slices.Equal(a.SeedMAC, b.SeedMAC)
}

// hasSameCodeStream reports whether two credentials compute their codes from the same MACs. If one has 8 digits and the other 6, then
// each code of the first ends with that of the second.
func hasSameCodeStream(a, b *Credential) bool {
	return hasSameSeed(a, b) && a.Params.Mode == b.Params.Mode && a.Params.Period == b.Params.Period
}

// spendThrough marks the code of a time step or counter value as used, and all codes before it. c must belong to the
// new state.
func (c *Credential) spendThrough(step otp.Step) {
	if c.Watermark = max(c.Watermark, step); c.Params.Mode == otp.HOTP {
		c.Counter = c.Watermark + 1
	}
}

// HasSeedMAC reports whether a credential has this SeedMAC.
func (s *State) HasSeedMAC(mac []byte) bool {
	return s != nil && slices.ContainsFunc(s.Credentials, func(k Credential) bool { return bytes.Equal(k.SeedMAC, mac) })
}

func (c *Credential) hasExpired(at Time) bool { return c.Expires != 0 && at >= c.Expires }

// Trend tracks a run of accepted codes that were all off by the same number of time steps, where that number differs
// from the stored drift.
type Trend struct {
	Drift int32 `cbor:"1,keyasint,omitempty"`
	Codes uint8 `cbor:"2,keyasint,omitempty"` // how many; less than DriftCodes
}

// hasDrifted reports whether the credential has drifted so far that the current time step is outside its window.
func (c *Credential) hasDrifted() bool { return c.Drift < -skewSteps || c.Drift > skewSteps }

// expireUnusedSeedAt sets the expiry of a credential, if it is an unused seed. s is the new state.
func (s *State) expireUnusedSeedAt(id string, at Time) {
	s.Credentials = copyAndEdit(s.Credentials, func(k *Credential) {
		if k.ID == id && k.Unused {
			k.Expires = at
		}
	})
}
