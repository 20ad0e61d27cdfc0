package account

// Enrolment holds an account's mode of two-factor protection, its class for the policy, and its lost devices. The zero
// value is an account from before protection existed: off, without a class, no device lost.
type Enrolment struct {
	Mode  ProtectionMode `cbor:"1,keyasint,omitempty"`
	Since Time           `cbor:"2,keyasint,omitempty"` // TwoFactor only
	// Born says that policy protected the account when it was created. Such protection can't be turned off.
	Born bool `cbor:"3,keyasint,omitempty"`
	// Link is the random part of the link that turns protection off, and Until the time when it stops working; empty:
	// there is none. The link's token is a MAC of it and isn't stored: see LinkMessage.
	Link  []byte `cbor:"4,keyasint,omitempty"`
	Until Time   `cbor:"5,keyasint,omitempty"`
	Class string `cbor:"6,keyasint,omitempty"` // such as "child", as the front-end says; policy may exclude it
	// Lost are devices that were reported lost or erased, oldest first. They are no longer credentials, so nothing
	// trusts them.
	Lost []LostDevice `cbor:"7,keyasint,omitempty"`
	// PriorDay is the day, counted from 1970-01-01, whose keys seal the earlier settings that are stored beside the
	// state; 0: there are none. It stays when protection is turned off, so that the request can be repeated.
	PriorDay uint32 `cbor:"8,keyasint,omitempty"`
}

// ProtectionMode says how an account is protected. Two-step verification, the older scheme with 4-digit codes, is
// separate from two-factor protection, and has its own records: see TwoStepState.
type ProtectionMode uint8

// The modes of an account's protection by a second factor. The zero value is right for accounts from before protection
// existed.
const (
	Unprotected ProtectionMode = iota
	// Pending: the account was created protected and has no phone yet. The first verified phone completes the
	// protection.
	Pending
	TwoFactor
	// TwoStep is the older scheme.
	TwoStep
)

var protectionNames = [...]string{"off", "pending", "two_factor", "two_step"}

// String is the mode's name on the wire.
func (m ProtectionMode) String() string {
	if int(m) >= len(protectionNames) {
		return "invalid"
	}
	return protectionNames[m]
}

func (e *Enrolment) validate(v *validation) {
	v.check(int(e.Mode) < len(protectionNames), "protection", "not known")
	v.check((e.Mode == TwoFactor) == (e.Since > 0) && e.Since <= MaxTime,
		"protection", "must have a start time if it is on, and none otherwise")
	v.check(len(e.Link) == 0 || len(e.Link) == LinkSize && e.Mode == TwoFactor && !e.Born, "link",
		"has inconsistent or invalid fields")
	v.check((len(e.Link) == 0) == (e.Until == 0) && e.Until >= 0 && e.Until <= MaxTime+WayBack,
		"link", "must have a time if it exists, and none otherwise")
	v.check(e.Mode != Pending || e.Born, "protection", "can't be pending")
	v.checkText("class", e.Class, 0, MaxClass)
	v.check(len(e.Lost) <= MaxLost, "lost devices", "too many")
	for i := range e.Lost {
		e.Lost[i].validate(v)
	}
}

// Assurance is the strength of an accepted authentication: password only, two-step or two-factor.
type Assurance uint8

// Levels of assurance, the lowest first.
const (
	InvalidAssurance Assurance = iota
	PasswordLevel
	TwoStepLevel
	TwoFactorLevel
)

var assuranceNames = [...]string{"invalid", "password", "two_step", "two_factor"}

// String is the level's name on the wire and in log entries.
func (a Assurance) String() string {
	if int(a) >= len(assuranceNames) {
		return assuranceNames[0]
	}
	return assuranceNames[a]
}

// Assurance returns the highest strength of authentication that the account's sign-ins can reach, such as two-factor.
func (s *State) Assurance() Assurance {
	switch {
	case s != nil && (s.Enrolment.Mode == TwoFactor || s.Passkeys.Only):
		return TwoFactorLevel
	case s != nil && s.Enrolment.Mode == TwoStep:
		return TwoStepLevel
	}
	return PasswordLevel
}
