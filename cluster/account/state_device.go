package account

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"slices"
	"strings"
)

// Presence says whether a device is signed in, as far as it is known: from sign-ins that were verified on the device,
// and from reports of the front-end. It is only shown to people. No decision depends on it.
type Presence struct {
	State PresenceState `cbor:"1,keyasint,omitempty"`
	Since Time          `cbor:"2,keyasint,omitempty"` // when State last changed; 0: not known
	Seen  Time          `cbor:"3,keyasint,omitempty"` // last sign of the device itself, to within SeenEvery; 0: none
}

// PresenceState says whether a device is signed in.
type PresenceState uint8

// Presence states. A device that has only been enrolled is PresenceUnknown.
const (
	PresenceUnknown PresenceState = iota
	SignedIn
	SignedOut
)

func (p *Presence) validate(v *validation) {
	v.check(p.State <= SignedOut && (p.State == PresenceUnknown) == (p.Since == 0),
		"presence", "its state is unknown, or doesn't match its time")
	v.check(p.Since >= 0 && p.Since <= MaxTime && p.Seen >= 0 && p.Seen <= MaxTime,
		"presence", "its times are out of bounds")
}

// News reports whether a presence report is worth storing: it changes the state, or a signed-in device was last seen at
// least SeenEvery ago.
func (p *Presence) News(signedIn bool, now Time) bool {
	if !signedIn {
		return p.State != SignedOut
	}
	return p.State != SignedIn || now-p.Seen >= SeenEvery
}

// setPresence sets whether a device is signed in. It ignores other credentials. s is the new state.
func (s *State) setPresence(device string, state PresenceState) {
	i := s.credentialIndex(device)
	if i < 0 || s.Credentials[i].Kind != Device {
		return
	}
	s.cloneCredentials()
	presence := &s.Credentials[i].Presence
	if presence.State != state {
		presence.State, presence.Since = state, s.Time
	}
	if state == SignedIn {
		presence.Seen = s.Time
	}
}

// markDeviceSeen records that a device has just shown that it is there. s is the new state.
func (s *State) markDeviceSeen(device string) {
	if i := s.credentialIndex(device); i >= 0 {
		s.cloneCredentials()
		s.Credentials[i].Presence.Seen = s.Time
	}
}

// hasSigned reports whether the device's key signed the message.
func (c *Credential) hasSigned(message, signature []byte) bool {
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

// decoyDevice stands in for a missing device, so that a signature is checked in any case. Its key is P-256's generator,
// and no signature of it is ever accepted.
var decoyDevice = Credential{PublicKey: must(base64.StdEncoding.DecodeString(
	"MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEaxfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpZP40Li" +
		"/hp/m47n60p8D54WK84zV2sxXs7LtkBoN79R9Q=="))}

// WebPlatform is the platform of a device that is a web app. Its key isn't in hardware, and a front-end supplies its code.
const WebPlatform = "web"

func isWebPlatform(name string) bool { return strings.EqualFold(strings.TrimSpace(name), WebPlatform) }

// IsWebApp reports whether the credential is a trusted device that is a web app, whose key isn't in hardware (see
// WebPlatform). It is false for nil.
func (c *Credential) IsWebApp() bool {
	return c != nil && c.Kind == Device && isWebPlatform(c.Platform)
}

// canRing reports whether a device can be notified of a sign-in while its app is closed. A web app needs a push
// subscription for that. Other devices have their own way.
func (c *Credential) canRing() bool { return !c.IsWebApp() || c.Push != "" }

// LostDevice is what is remembered of a device that was reported lost or erased. It is for the list of devices.
type LostDevice struct {
	ID            string `cbor:"1,keyasint"`
	Name          string `cbor:"2,keyasint,omitempty"`
	Model         string `cbor:"3,keyasint,omitempty"`
	Serial        string `cbor:"4,keyasint,omitempty"`
	Platform      string `cbor:"5,keyasint,omitempty"`
	SystemVersion string `cbor:"6,keyasint,omitempty"`
	Added         Time   `cbor:"7,keyasint"`
	LastUsed      Time   `cbor:"8,keyasint,omitempty"`
	Erased        bool   `cbor:"9,keyasint,omitempty"` // otherwise lost
	At            Time   `cbor:"10,keyasint"`
	Passkey       bool   `cbor:"11,keyasint,omitempty"` // otherwise a device
}

func (l *LostDevice) validate(v *validation) {
	v.checkText("device", l.ID, 1, MaxID)
	for _, text := range []string{l.Name, l.Model, l.Serial, l.Platform, l.SystemVersion} {
		v.checkText("device", text, 0, MaxText)
	}
	v.check(l.Added >= 0 && l.LastUsed >= 0 && l.At > 0 && l.At <= MaxTime, "device", "its times are out of bounds")
}

func (s *State) lostDeviceIndex(id string) int {
	return slices.IndexFunc(s.Enrolment.Lost, func(l LostDevice) bool { return l.ID == id })
}

// recordLostDevice adds to the list of lost devices. s is the new state.
func (s *State) recordLostDevice(lost LostDevice) {
	kept := s.Enrolment.Lost
	if len(kept) == MaxLost {
		kept = kept[1:]
	}
	lost.At = s.Time
	s.Enrolment.Lost = append(slices.Clone(kept), lost)
}

// IsSignedByDevice reports whether the account has this device, and its key has signed the message. s may be nil.
func (s *State) IsSignedByDevice(id string, message, signature []byte) bool {
	device := s.Find(id)
	return device != nil && device.hasSigned(message, signature)
}
