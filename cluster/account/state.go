package account

import (
	"errors"
	"fmt"

	"github.com/fxamacker/cbor/v2"
)

// State is everything that is stored of one account. [EncodeState] encodes it as core deterministic CBOR (RFC 8949,
// Section 4.2), and [DecodeState] reads it. A state never changes: transitions make a new one.
type State struct {
	Version uint8 `cbor:"1,keyasint"`
	// Phantom marks the record of a name that isn't an account and that somebody guessed at. It counts attempts as an
	// account does. For everything else it doesn't exist.
	Phantom bool `cbor:"2,keyasint,omitempty"`
	// Salt is the key of the pseudonym. When it is erased, nothing links the log to the account any more.
	Salt    []byte `cbor:"3,keyasint"`
	Created Time   `cbor:"4,keyasint,omitempty"` // 0 for phantoms
	Time    Time   `cbor:"5,keyasint"`           // of the latest command that changed the account
	// Keys is the version number of the credentials, and holds no key. It changes whenever something changes that evaluations
	// depend on: credentials, drift or counters. It starts at a random number, so that an account that was deleted and created
	// again isn't taken for the old one. 0 for phantoms.
	Keys         uint64       `cbor:"6,keyasint,omitempty"`
	Credentials  []Credential `cbor:"7,keyasint,omitempty"` // in the order they were added
	Attempts     `cbor:"8,keyasint"`
	Requests     Requests     `cbor:"9,keyasint"` // at most MaxRequests
	Refused      Refused      `cbor:"10,keyasint,omitzero"`
	SignIns      []SignIn     `cbor:"11,keyasint,omitempty"` // oldest first
	Phones       []Phone      `cbor:"12,keyasint,omitempty"` // in the order that the person chose
	Channels     Channels     `cbor:"13,keyasint,omitzero"`
	AppPasswords AppPasswords `cbor:"14,keyasint,omitzero"`
	Browsers     Browsers     `cbor:"15,keyasint,omitzero"`
	Enrolment    Enrolment    `cbor:"16,keyasint,omitzero"`
	TwoStep      TwoStepState `cbor:"18,keyasint,omitzero"`
	Access       Access       `cbor:"17,keyasint,omitzero"`
	// Removable is from when the account, or its last factor, can be removed without a proof of the owner; 0: nobody
	// asked for it.
	Removable Time   `cbor:"19,keyasint,omitempty"`
	Epoch     uint32 `cbor:"20,keyasint,omitempty"` // of the last write: see Enter
	// Suspended is when the account was suspended, or 0 if it isn't. A suspended account accepts no proof. Suspensions
	// lists the suspended credentials.
	Suspended   Time         `cbor:"21,keyasint,omitempty"`
	Suspensions []Suspension `cbor:"22,keyasint,omitempty"`
	WrongTexts  []WrongText  `cbor:"23,keyasint,omitempty"` // the one that was sent last is last
	BackupCodes BackupCodes  `cbor:"24,keyasint,omitzero"`
	// Throttled is the last Command.Throttled since a success. It is for the help desk: no decision depends on it.
	Throttled Time `cbor:"25,keyasint,omitempty"`

	KeyVersions KeyVersions `cbor:"120,keyasint,omitzero"` // of the last write: see EnterRotation

	Management Management `cbor:"30,keyasint,omitzero"`
	Invitation Invitation `cbor:"31,keyasint,omitzero"`
	Tickets    Tickets    `cbor:"34,keyasint,omitzero"`
	Passkeys   Passkeys   `cbor:"35,keyasint,omitzero"`

	EndedProofs EndedProofs `cbor:"36,keyasint,omitzero"`
	Person      Person      `cbor:"40,keyasint,omitzero"`
	Pass        Pass        `cbor:"41,keyasint,omitzero"`
	Tightenings Tightenings `cbor:"42,keyasint,omitzero"` // of the last write: see ApplyTightenings

	Inherited  []InheritedMethod `cbor:"43,keyasint,omitempty"`
	Dependants []Dependant       `cbor:"44,keyasint,omitempty"`

	ClockCorrections uint32 `cbor:"45,keyasint,omitempty"` // their count at the last write: see CorrectClock

	Warnings   Warnings    `cbor:"50,keyasint,omitzero"`
	Suspenders []Suspender `cbor:"51,keyasint,omitempty"`

	Risk Risk `cbor:"60,keyasint,omitzero"`

	Standing Standing `cbor:"61,keyasint,omitzero"`

	// Sessions holds the account's sessions, which are stored in a separate record. Read them before a command that
	// NeedsSessions, and store Decision.Sessions.
	Sessions Sessions `cbor:"-"`
}

// stateVersion is the version of State's encoding. A node stops at any other version.
const stateVersion = 1

// validate checks the invariants of a state, on which the transitions rely.
func (s *State) validate() error {
	v := &validation{}
	v.check(len(s.Salt) == SaltSize, "salt", "must have 16 bytes")
	v.check(s.Time > 0 && s.Time <= MaxTime, "time", "out of bounds")
	v.check(len(s.Credentials) <= MaxCredentials, "credentials", "too many")
	v.check(len(s.Requests) <= MaxRequests, "requests", "too many")
	v.check(s.Refused.Since >= 0 && s.Refused.Since <= MaxTime && s.Refused.Entry >= 0 &&
		s.Refused.Count < 1<<32-1 && s.Refused.MACs < 1<<32-1,
		"refused", "out of bounds")
	v.check(!s.Phantom || len(s.Credentials) == 0 && len(s.Phones) == 0 && s.Keys == 0 && s.Created == 0,
		"phantom", "has fields that are only for real accounts")
	v.check(!s.Phantom || len(s.AppPasswords.List) == 0, "phantom", "has app passwords")
	s.AppPasswords.validate(v)
	v.check(!s.Phantom || len(s.Browsers.List) == 0, "phantom", "has browsers")
	s.Browsers.validate(v)

	for i := range s.Credentials {
		credential := &s.Credentials[i]
		credential.validate(v)
		v.check(credential.Watermark >= -1, "watermark", "out of bounds")
		v.check(credential.Drift >= -MaxDrift && credential.Drift <= MaxDrift, "drift", "out of bounds")
		v.check(credential.Trend.Codes < DriftCodes && (!credential.Wide || credential.hasDrifted()), "drift",
			"has inconsistent or invalid fields")
		v.check(s.credentialIndex(credential.ID) == i, "credential", "its id is used twice")
	}

	// An earlier release gave all MaxSignIns places to password resets. The others have theirs beside them.
	v.check(len(s.SignIns) <= 2*MaxSignIns, "sign-ins", "too many")
	for i := range s.SignIns {
		s.SignIns[i].validate(v)
		v.check(s.signInIndex(s.SignIns[i].ID) == i, "sign-in", "its id is used twice")
	}

	v.check(len(s.Phones) <= MaxPhones, "phones", "too many")
	for i := range s.Phones {
		s.Phones[i].validate(v)
		v.check(s.phoneIndex(s.Phones[i].ID) == i, "phone", "its id is used twice")
	}

	s.Channels.validate(v)
	s.Enrolment.validate(v)
	s.Access.validate(v)
	s.Management.validate(v)
	s.Invitation.validate(v)
	s.Tickets.validate(v)
	s.EndedProofs.validate(v)
	s.Risk.validate(v)
	v.check(!s.Phantom || len(s.Access.Grants) == 0, "phantom", "has grants")
	v.check(!s.Phantom || s.Enrolment.Mode == Unprotected && len(s.Enrolment.Lost) == 0,
		"phantom", "has fields that are only for real accounts")
	v.check(s.Enrolment.Mode != TwoFactor || s.VerifiedPhones() > 0, "protection", "requires a verified phone")
	s.validateTwoStep(v)
	s.validateSuspensions(v)
	s.validatePerson(v)
	s.validatePass(v)
	s.validateInheritedMethods(v)
	s.validateDependants(v)
	s.validatePasskeys(v)
	s.validateWrongTexts(v)
	s.Warnings.validate(v)
	s.BackupCodes.validate(v)
	v.check(!s.Phantom || s.BackupCodes.Added == 0 && len(s.BackupCodes.Left) == 0, "phantom", "has backup codes")
	v.check(s.Removable >= 0 && s.Removable <= MaxTime+MaxRecovery && !(s.Phantom && s.Removable > 0),
		"removal", "its time is out of bounds")
	return errors.Join(v.errs...)
}

// EncodeState returns the canonical CBOR encoding of a state that came from Apply or DecodeState.
func EncodeState(state *State) []byte {
	return must(encoder.Marshal(state))
}

// DecodeState decodes and validates a state of the current version, and returns ErrState for anything else. It accepts
// non-canonical encodings, because detecting them would double the cost of a read, and only this program writes states.
func DecodeState(raw []byte) (*State, error) {
	state := &State{}
	if len(raw) > MaxState {
		return nil, fmt.Errorf("%w: %d bytes are too many", ErrState, len(raw))
	}
	if err := decoder.Unmarshal(raw, state); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrState, err)
	}
	if state.Version != stateVersion {
		return nil, fmt.Errorf("%w: version %d is not known", ErrState, state.Version)
	}
	if err := state.validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrState, err)
	}
	return state, nil
}

// Errors of the decoders. Each means that this node must stop: the data is damaged, or of another release.
var (
	ErrState   = errors.New("not a valid account state")
	ErrCommand = errors.New("not a valid account command")
)

var (
	encoder = must(cbor.CoreDetEncOptions().EncMode())
	decoder = must(cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		MaxNestedLevels:   8,
		MaxArrayElements:  MaxMatches,
		MaxMapPairs:       64,
	}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
