package account

import (
	"crypto/sha256"
	"slices"

	"strongroom.internal/cluster/internal/webauthn"
	"strongroom.internal/hsm/message"
)

// Passkeys are an account's passkeys. Unlike a code, their signatures are checked by every node: see PASSKEYS.md. They need
// feature level 4.
type Passkeys struct {
	List []Passkey `cbor:"1,keyasint,omitempty"` // in the order they were added
	// Only says that the account is keys only: see credential_passkey.go. It has a passkey then.
	Only bool `cbor:"2,keyasint,omitempty"`
	// Challenges counts the challenges that were ever made for the name.
	Challenges uint64 `cbor:"3,keyasint,omitempty"`
}

// Passkey is the public half of a WebAuthn credential.
type Passkey struct {
	ID        string `cbor:"1,keyasint"`
	Name      string `cbor:"2,keyasint,omitempty"`
	Handle    []byte `cbor:"3,keyasint"` // the WebAuthn credential id
	RPID      string `cbor:"4,keyasint"` // the only relying party for which it works
	Algorithm int    `cbor:"5,keyasint"` // COSE identifier
	PublicKey []byte `cbor:"6,keyasint"` // as in webauthn.Key
	AAGUID    []byte `cbor:"7,keyasint,omitempty"`
	// Synced is true if the authenticator has ever reported the passkey as backup eligible.
	Synced   bool   `cbor:"8,keyasint,omitempty"`
	Counter  uint32 `cbor:"9,keyasint,omitempty"` // of its last signature
	Added    Time   `cbor:"10,keyasint"`
	LastUsed Time   `cbor:"11,keyasint,omitempty"`

	Transports Transports `cbor:"12,keyasint,omitempty"`

	// WaitsUntil is the end of the period in which a new passkey only counts as a code, or 0 if it had none: see
	// credential_passkey.go.
	WaitsUntil Time `cbor:"13,keyasint,omitempty"`
	// Unverified is true if the passkey has signed without user verification (a PIN or a fingerprint), and that proof
	// may still be valid.
	Unverified bool `cbor:"14,keyasint,omitempty"`
	// LastVerification says whether it verified its user when it was last used or added; 0: not recorded.
	LastVerification uint8 `cbor:"15,keyasint,omitempty"`
}

// The values of Passkey.LastVerification.
const (
	userVerified    = 1
	userNotVerified = 2
)

// LacksUserVerification reports whether the passkey was last seen without a PIN or a fingerprint. It serves forecasts
// and advice. No decision depends on it, because the owner can set a PIN at any time.
func (k *Passkey) LacksUserVerification() bool {
	return k.LastVerification == userNotVerified || k.LastVerification == 0 && k.Unverified
}

// PasskeyAlgorithms are the COSE identifiers of the accepted algorithms, the preferred one first. Windows Hello needs the last.
var PasskeyAlgorithms = [...]int{int(webauthn.ES256), int(webauthn.Ed25519), int(webauthn.RS256)}

func (s *State) validatePasskeys(v *validation) {
	passkeys := &s.Passkeys
	v.check(len(passkeys.List) <= MaxPasskeys && (!s.Phantom || len(passkeys.List) == 0), "passkeys", "too many")
	v.check(!passkeys.Only || len(passkeys.List) > 0, "keys only", "requires a passkey")
	for i := range passkeys.List {
		passkey := &passkeys.List[i]
		v.checkText("passkey", passkey.ID, 1, MaxID)
		v.checkText("name", passkey.Name, 0, MaxText)
		v.check(s.Passkey(passkey.ID) == passkey, "passkey", "its id is used twice")
	}
}

// Passkey returns the passkey with this id, or nil. Don't write to the result.
func (s *State) Passkey(id string) *Passkey {
	return s.findPasskey(func(k Passkey) bool { return k.ID == id })
}

func (s *State) findPasskey(matches func(Passkey) bool) *Passkey {
	if s != nil {
		if i := slices.IndexFunc(s.Passkeys.List, matches); i >= 0 {
			return &s.Passkeys.List[i]
		}
	}
	return nil
}

// clonePasskey copies the passkeys of the new state s, and returns the copy with this id, which can then be changed.
func (s *State) clonePasskey(id string) *Passkey {
	s.Passkeys.List = slices.Clone(s.Passkeys.List)
	return s.Passkey(id)
}

// removePasskeys removes some passkeys. Keys-only mode ends with the last one. s is the new state.
func (s *State) removePasskeys(gone func(id string) bool) {
	s.Passkeys.List = copyWithout(s.Passkeys.List, func(k Passkey) bool { return gone(k.ID) })
	s.Passkeys.Only = s.Passkeys.Only && len(s.Passkeys.List) > 0
}

// passkeyWait is how long a new passkey counts as no stronger than a one-time code, if such a code authorised adding
// it. It outlasts a weekend.
const passkeyWait Time = 3 * 24 * 60 * 60 * 1000

// IsWaiting reports whether the passkey is still in its waiting period, in which it counts as no stronger than the
// one-time code that authorised adding it.
func (k *Passkey) IsWaiting(at Time) bool { return at < k.WaitsUntil }

// Transports is the set of ways by which a browser reaches a passkey's authenticator, one bit for each of transportNames. It is only
// a hint for the browser. The empty set says nothing, so the browser tries them all.
type Transports uint8

// transportNames are the values of AuthenticatorTransport in WebAuthn Level 3. Their places are stored: only append.
var transportNames = [...]string{"usb", "nfc", "ble", "smart-card", "hybrid", "internal"}

// ParseTransports converts WebAuthn transport names to a set. If a name is unknown, it returns the empty set, because
// an incomplete hint would keep the browser from trying that transport.
func ParseTransports(names []string) (set Transports) {
	for _, name := range names {
		i := slices.Index(transportNames[:], name)
		if i < 0 {
			return 0
		}
		set |= 1 << i
	}
	return set
}

// Names lists the transports in the set.
func (t Transports) Names() (names []string) {
	for i, name := range transportNames {
		if t&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// Challenge is what a passkey signs in a sign-in.
type Challenge struct {
	// Serial is the account's contribution, which makes the challenge unique. It is a MAC of the epoch and a counter,
	// so that it shows neither.
	Serial string `cbor:"1,keyasint"`
	Sum    []byte `cbor:"2,keyasint"` // what the browser gets
	Action string `cbor:"3,keyasint,omitempty"`
	// Change is the SHA-256 of the change that is still to be made; empty: there is none.
	Change     []byte `cbor:"4,keyasint,omitempty"`
	Signed     bool   `cbor:"5,keyasint,omitempty"` // a passkey has finished the sign-in
	Registered bool   `cbor:"6,keyasint,omitempty"` // a passkey was created with it
	Origin     string `cbor:"7,keyasint,omitempty"` // as in ChallengeRequest
}

// narrowOrigins returns the web origins from which a passkey may answer this challenge: those that the policy lists,
// restricted to the challenge's own if it names one.
func (x *Challenge) narrowOrigins(listed []string) []string {
	return copyWithout(listed, func(origin string) bool { return x.Origin != "" && origin != x.Origin })
}

// logDetail returns the method and the challenge's hash, for the log entry of the proof that finishes the sign-in. No
// other entry names the challenge.
func (x *Challenge) logDetail(method string) string {
	return "method " + method + ", challenge " + sha256Hex(x.Sum)
}

func hashChange(action, subject string) []byte {
	sum := sha256.Sum256(message.New(action, subject))
	return sum[:]
}

// cloneChallenge copies the challenge of the sign-in at i of a new state, so that it can be changed.
func (s *State) cloneChallenge(i int) *Challenge {
	signIn := s.cloneSignIn(i)
	own := *signIn.Challenge
	signIn.Challenge = &own
	return &own
}
