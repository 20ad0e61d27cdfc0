package account

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"slices"

	"strongroom.internal/hsm/otp"
)

// Kind says what holds a seed.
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

// Credential is one seed and what belongs to it. This package never looks into Seed, Envelope and Certificate.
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
	// Unused says that the seed was shown, and that none of its codes was right yet: see unused.go. Seeds that were shown
	// before feature level 4 can't be told from imported ones, so they are factors.
	Unused bool  `cbor:"24,keyasint,omitempty"`
	Trend  Trend `cbor:"25,keyasint,omitzero"`
	// Wide says that the code of a right clock is accepted too, although it is outside the window: see widened.
	Wide bool `cbor:"26,keyasint,omitempty"`
	// Expires is when an unused seed stops working; 0: it was used, or no command has come since feature level 5.
	Expires Time `cbor:"27,keyasint,omitempty"`
}

func (c *Credential) validate(v *validation) {
	v.text("credential", c.ID, 1, MaxID)
	v.check(c.Kind == Device || c.Kind == Authenticator, "kind", "not known")
	if err := c.Params.Validate(); err != nil {
		v.errs = append(v.errs, err)
	}
	v.check(len(c.Seed) <= MaxSeed, "seed", "too long")
	v.check(len(c.SeedMAC) == 0 || len(c.SeedMAC) == MACSize, "seed", "its MAC must have 32 bytes")
	v.check(len(c.Envelope) <= MaxEnvelope, "envelope", "too long")
	v.check(len(c.Certificate) <= MaxCertificate, "certificate", "too long")
	v.check(len(c.PublicKey) <= MaxPublicKey, "public key", "too long")
	v.text("name", c.Name, 0, MaxText)
	v.text("model", c.Model, 0, MaxText)
	v.text("serial", c.Serial, 0, MaxText)
	v.text("platform", c.Platform, 0, MaxText)
	v.text("system version", c.SystemVersion, 0, MaxText)
	v.text("issuer", c.Issuer, 0, MaxText)
	v.text("label", c.Label, 0, MaxText)
	v.check(c.Counter == 0 || c.Params.Mode == otp.HOTP && c.Counter > 0 && c.Counter <= MaxCounter+MaxCounter/2,
		"counter", "out of bounds")
	v.check(c.Expires >= 0 && c.Expires <= MaxTime+MaxRecovery && (c.Unused || c.Expires == 0), "expiry", "out of bounds")
	c.Presence.validate(v)
}

// Find returns the credential with this id, or nil. Don't write to the result.
func (s *State) Find(id string) *Credential {
	if i := s.index(id); i >= 0 {
		return &s.Credentials[i]
	}
	return nil
}

func (s *State) index(id string) int {
	if s != nil {
		for i := range s.Credentials {
			if s.Credentials[i].ID == id {
				return i
			}
		}
	}
	return -1
}

// original finds the credential that shows the same codes as a new one; nil: none is known to.
func (s *State) original(k *Credential) *Credential {
	for i := range s.Credentials {
		if c := &s.Credentials[i]; sameSeed(c, k) && c.Params == k.Params {
			return c
		}
	}
	return nil
}

// sameSeed reports whether two credentials are known to have one seed. Either may be nil.
func sameSeed(a, b *Credential) bool {
	return a != nil && b != nil && len(a.SeedMAC) > 0 && slices.Equal(a.SeedMAC, b.SeedMAC)
}

// twin reports whether two credentials compute their codes from the same MACs. If one has 8 digits and the other 6, then
// each code of the first ends with that of the second.
func twin(a, b *Credential) bool {
	return sameSeed(a, b) && a.Params.Mode == b.Params.Mode && a.Params.Period == b.Params.Period
}

// spend spends the code of a step and all codes before it. c is of the new state.
func (c *Credential) spend(step otp.Step) {
	if c.Watermark = max(c.Watermark, step); c.Params.Mode == otp.HOTP {
		c.Counter = c.Watermark + 1
	}
}

// first is the credential that was used last: it is compared first. It is nil if there is none.
func (s *State) first(device string) (first *Credential) {
	for i := range s.Credentials {
		c := &s.Credentials[i]
		if (device == "" || c.ID == device) && (first == nil || c.LastUsed > first.LastUsed) {
			first = c
		}
	}
	return first
}

// described is how notices describe a credential.
func (c *Credential) described() NewDevice {
	return NewDevice{
		Kind: c.Kind.String(), Name: c.Name, Model: c.Model, Platform: c.Platform, SystemVersion: c.SystemVersion,
	}
}

// signedBy reports whether the device's key signed the message.
func (c *Credential) signedBy(message, signature []byte) bool {
	parsed, err := x509.ParsePKIXPublicKey(c.PublicKey)
	if err != nil {
		return false
	}
	key, ok := parsed.(*ecdsa.PublicKey)
	if !ok || key.Curve != elliptic.P256() {
		return false
	}
	sum := sha256.Sum256(message)
	return ecdsa.VerifyASN1(key, sum[:], signature)
}

// Remove removes a credential. Its codes stop working at once. The account's last factor is removed after a wait, or
// with a proof of the owner.
type Remove struct {
	Credential string `cbor:"1,keyasint"`
	SignIn     string `cbor:"2,keyasint,omitempty"` // as in Delete
}

func (*Remove) operation() string { return "remove-credential" }

func (q *Remove) validate(v *validation) {
	v.text("credential", q.Credential, 1, MaxID)
	v.text("sign-in", q.SignIn, 0, MaxID)
}

func (q *Remove) fingerprint() (kind uint8, about uint64) { return requestRemove, digest(q.Credential) }

func (q *Remove) decide(p Policy, s *State, c *Command) Decision {
	n := next(s, c)
	i := s.index(q.Credential)
	switch {
	case i < 0 && q.Credential == BackupCodesID && s.has(BackupCodesID):
		return q.decideBackupCodes(p, s, c)
	case i < 0 && s.Passkey(q.Credential) != nil:
		return s.removePasskey(p, c, s.Passkey(q.Credential), q.SignIn, nil)
	case i < 0:
		return q.decideLost(s, c)
	}
	k := s.Credentials[i]
	n.drop(p, i)
	if !k.Unused && !n.factors() && s.awaits(p, c, q.SignIn) {
		return s.removeLater(p, c, act{key: &k})
	}
	d := changed(n, c, act{outcome: Done, credential: k.ID, key: &k})
	d.notify(c, removedNotice(s, &k))
	return d
}

func removedNotice(s *State, k *Credential) Notice {
	return Notice{
		Kind: NoticeDeviceRemoved, Credential: k.ID, Name: k.Name, Device: k.described(), Devices: s.deciders(&SignIn{}),
	}
}

// drop removes the credential at i, and all codes that it was given. s is the new state.
func (s *State) drop(p Policy, i int) {
	id := s.Credentials[i].ID
	s.ownCredentials()
	s.Credentials = slices.Delete(s.Credentials, i, i+1)
	s.Keys++
	if len(s.Credentials) == 0 {
		s.Credentials = nil
		if p.Level < levelRemovalKeepsAttempts || !s.factors() { // otherwise there would be new guesses at a phone's code
			// NIST SP 800-63B, Section 5.2.2: an account that is locked for good has to bind a new credential.
			s.succeed()
		}
	}
	s.silence(DeviceChannel(id))
}
