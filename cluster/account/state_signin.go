package account

import (
	"bytes"
	"slices"
	"strings"
)

// SignIn is one attempt of somebody to sign in, from the first request to its end. SIGNINS.md has its states.
type SignIn struct {
	ID      string  `cbor:"1,keyasint"`
	Nonce   []byte  `cbor:"2,keyasint"` // a part of what devices sign
	Purpose Purpose `cbor:"3,keyasint"`
	Begun   Time    `cbor:"4,keyasint"`
	Expires Time    `cbor:"5,keyasint"` // its codes expire with it
	Ended   Time    `cbor:"6,keyasint,omitempty"`
	// End is how it ended. It is InvalidEnd while the sign-in is open, and also after it has expired.
	End End `cbor:"7,keyasint,omitempty"`
	// By is the device that denied it, or the credential or channel whose code was right.
	By string `cbor:"8,keyasint,omitempty"`
	// Own is the device on which the person signs in, if it is one of the account's. It may neither decide the sign-in
	// nor show a code for it.
	Own    string    `cbor:"9,keyasint,omitempty"`
	Device NewDevice `cbor:"10,keyasint,omitzero"`
	Place  Place     `cbor:"11,keyasint,omitzero"`
	// Codes are the newest codes of each channel. The digits aren't stored: they are computed from the number.
	Codes []LiveCode `cbor:"12,keyasint,omitempty"`
	Sends uint8      `cbor:"13,keyasint,omitempty"` // codes sent by text or voice
	// Quiet says that the devices weren't told of it: too many sign-ins were denied or left unanswered before, or it takes no code.
	Quiet bool `cbor:"14,keyasint,omitempty"`
	// Reason is why the person denied it, if they said so.
	Reason DenyReason `cbor:"20,keyasint,omitempty"`
	// Trusted says that a browser became trusted through this sign-in. That works once.
	Trusted bool `cbor:"33,keyasint,omitempty"`
	// Granted says that it led to a grant for a password reset.
	Granted bool `cbor:"46,keyasint,omitempty"`
	// Challenge is for passkeys; nil: the front-end asked for none.
	Challenge *Challenge `cbor:"47,keyasint,omitempty"`
	// Called are the phones whose newest code went by a call, and not by a text message.
	Called []string `cbor:"48,keyasint,omitempty"`
	// Service is what the person signs in to, in the front-end's words.
	Service string `cbor:"49,keyasint,omitempty"`
	// Enrols says that it was finished with the first proof of the account's first factor.
	Enrols bool `cbor:"50,keyasint,omitempty"`
	// Invited says that it was finished with the first code of an invitation's seed.
	Invited bool `cbor:"51,keyasint,omitempty"`
	// HasOutlivedFactor is true if the sign-in has authorised the removal of its own factor: see findStepUpOfRemoval.
	HasOutlivedFactor bool `cbor:"52,keyasint,omitempty"`
	// The next four are set from LevelPermits on.

	// Client is a digest of the client that began the sign-in, if its id has no secret because a passkey signs it.
	Client uint64 `cbor:"53,keyasint,omitempty"`
	// IsFinishedElsewhere is true if its code was typed after a password, such as at a VPN. Whoever began the sign-in
	// has proved nothing then.
	IsFinishedElsewhere bool       `cbor:"54,keyasint,omitempty"`
	FirstClick          FirstClick `cbor:"55,keyasint,omitzero"`
	// IsSpared is true if it has outlived the end of its proofs, such as by authorising a password change. It is still a
	// step-up, but lets nobody in any more.
	IsSpared bool `cbor:"56,keyasint,omitempty"`

	// Limits are the methods that the access rules refuse for this sign-in.
	Limits MethodLimits `cbor:"110,keyasint,omitzero"`
	// LimitingRules names the rules behind Limits.Refused, for the log.
	LimitingRules []string `cbor:"205,keyasint,omitempty"`
	// Session is the session to open when the sign-in is verified, or nil if the front-end gave no key.
	Session *NewSession `cbor:"100,keyasint,omitempty"`
}

// Purpose is what a sign-in is for.
type Purpose uint8

// The purposes for which a sign-in can be begun.
const (
	InvalidPurpose Purpose = iota
	ForDevice              // a new device
	ForBrowser
	ForPasswordReset
	ForLegacy // older software: the code is typed after the password
	ForChange // a change of the account that needs a fresh second factor
)

var purposeNames = [...]string{"invalid", "device", "browser", "password-reset", "legacy", "change"}

// String is the purpose's name on the wire.
func (p Purpose) String() string {
	if int(p) >= len(purposeNames) {
		return purposeNames[0]
	}
	return purposeNames[p]
}

// ParsePurpose is the reverse of String. An unknown name gives InvalidPurpose.
func ParsePurpose(s string) Purpose { return Purpose(max(slices.Index(purposeNames[1:], s)+1, 0)) }

// End is how a sign-in ended.
type End uint8

// Ways in which a sign-in ends. Each is final.
const (
	InvalidEnd End = iota
	Verified       // a right code was typed or proved
	Denied         // a device said Don't Allow
	Cancelled
)

// SignInState is where a sign-in stands at a moment.
type SignInState uint8

// The states of a sign-in. SIGNINS.md has their diagram.
const (
	InvalidSignIn SignInState = iota
	SignInBegun
	SignInAllowed
	SignInDenied
	SignInVerified
	SignInExpired
	SignInCancelled
)

var signInStateNames = [...]string{"invalid", "begun", "allowed", "denied", "verified", "expired", "cancelled"}

// String is the state's name on the wire.
func (s SignInState) String() string {
	if int(s) >= len(signInStateNames) {
		return signInStateNames[0]
	}
	return signInStateNames[s]
}

// DenyReason is why a person denied a sign-in.
type DenyReason uint8

// The reasons that a person can give for denying a sign-in. A device signs one of these words or none.
const (
	NoReason  DenyReason = iota
	NotMe                // somebody else knows the password: the front-end is alerted
	ByMistake            // it was the person's own sign-in: it doesn't count towards hasTooManyDenials
)

var denyReasons = [...]string{"", "not_me", "mistake"}

// String is the reason as it is signed and sent; empty: none.
func (r DenyReason) String() string {
	if int(r) >= len(denyReasons) {
		return "invalid"
	}
	return denyReasons[r]
}

// ParseDenyReason is the reverse of String. It is false for an unknown reason.
func ParseDenyReason(s string) (DenyReason, bool) {
	i := slices.Index(denyReasons[:], s)
	return DenyReason(max(i, 0)), i >= 0
}

// Open reports whether the sign-in can still be verified.
func (x *SignIn) Open(now Time) bool { return x.End == InvalidEnd && now < x.Expires }

// State is where the sign-in stands.
func (x *SignIn) State(now Time) SignInState {
	switch {
	case x.End == Verified:
		return SignInVerified
	case x.End == Denied:
		return SignInDenied
	case x.End == Cancelled:
		return SignInCancelled
	case now >= x.Expires:
		return SignInExpired
	case slices.ContainsFunc(x.Codes, func(l LiveCode) bool { return strings.HasPrefix(l.Channel, devicePrefix) }):
		return SignInAllowed
	}
	return SignInBegun
}

// Code returns the sequence number of the valid code that was sent to a device or phone (the channel), or 0 if there is
// none.
func (x *SignIn) Code(channel string) (n uint32) {
	for _, code := range x.Codes {
		if code.Channel == channel {
			return code.N
		}
	}
	return 0
}

// Prover is the id of the credential whose proof has finished a verified sign-in.
func (x *SignIn) Prover() string { return credentialOfChannel(x.By) }

// awaitsSecondClick reports whether the sign-in was finished so recently that the same proof gets the same answer.
func (x *SignIn) awaitsSecondClick(now Time) bool {
	return len(x.FirstClick.ProofMAC) > 0 && !x.IsSpared && now-x.Ended < DoubleClickWithin
}

// endTime is when a sign-in that isn't open ended or expired.
func (x *SignIn) endTime() Time {
	if x.End == InvalidEnd {
		return x.Expires
	}
	return x.Ended
}

// canRegisterPasskey reports whether a passkey can be created with the sign-in's challenge.
func (x *SignIn) canRegisterPasskey(now Time) bool {
	return x.Purpose == ForChange && x.Challenge != nil && !x.Challenge.Registered && (x.Open(now) || x.End == Verified)
}

func (x *SignIn) hasOpened(session *Session) bool {
	return x.End == Verified && x.Session != nil && bytes.Equal(x.Session.Key, session.Key)
}

// recordCallOrText remembers whether the newest code for a phone went by a call. x must belong to the new state.
func (x *SignIn) recordCallOrText(phone string, isCall bool) {
	x.Called = copyWithout(x.Called, func(called string) bool { return called == phone })
	if isCall {
		x.Called = append(x.Called, phone)
	}
}

func (x *SignIn) validate(v *validation) {
	v.checkText("sign-in", x.ID, 1, MaxID)
	v.check(len(x.Nonce) == NonceSize, "nonce", "must have 16 bytes")
	v.check(x.Purpose > InvalidPurpose && int(x.Purpose) < len(purposeNames), "purpose", "not known")
	v.check(x.End <= Cancelled, "end", "not known")
	v.check(int(x.Reason) < len(denyReasons) && (x.Reason == NoReason || x.End == Denied),
		"reason", "is unknown, or the sign-in wasn't denied")
	v.check((x.End == InvalidEnd) == (x.Ended == 0), "end",
		"must have a time if the sign-in has ended, and none otherwise")
	v.checkText("by", x.By, 0, MaxChannel)
	v.checkText("own", x.Own, 0, MaxID)
	v.checkText("service", x.Service, 0, MaxText)
	x.Device.validate(v)
	x.Place.validate(v)
	x.Session.validate(v)
	v.check(len(x.Codes) <= MaxLive, "codes", "too many")
	v.check(len(x.Called) <= MaxSendsPerSignIn, "called phones", "too many")
	for _, code := range x.Codes {
		v.checkText("channel", code.Channel, 1, MaxChannel)
	}
}

// SignIn returns the sign-in with this id, or nil. Don't write to the result.
func (s *State) SignIn(id string) *SignIn {
	if i := s.signInIndex(id); i >= 0 {
		return &s.SignIns[i]
	}
	return nil
}

func (s *State) signInIndex(id string) int {
	if s == nil {
		return -1
	}
	return slices.IndexFunc(s.SignIns, func(x SignIn) bool { return x.ID == id })
}

// cloneSignIn copies the sign-ins of a new state, and the codes of the one at i, so that they can be changed.
func (s *State) cloneSignIn(i int) *SignIn {
	s.SignIns = slices.Clone(s.SignIns)
	signIn := &s.SignIns[i]
	signIn.Codes = slices.Clone(signIn.Codes)
	return signIn
}

// endSignIn ends the sign-in at i and removes its codes. s is the new state.
func (s *State) endSignIn(i int, how End, by string) *SignIn {
	signIn := s.cloneSignIn(i)
	signIn.End, signIn.Ended, signIn.By, signIn.Codes = how, s.Time, by, nil
	if how != Cancelled {
		s.Channels.markPromptAnswered(signIn.ID)
	}
	return signIn
}
