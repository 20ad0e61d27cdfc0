package account

import (
	"slices"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/hsm/message"
	"strongroom.internal/hsm/otp"
)

// Verify is one attempt with a code. A module has already compared the code with all codes of the candidates' windows.
// The code itself is not in the command.
type Verify struct {
	// Keys is the version number of the credentials (State.Keys) that was evaluated. If the account's has changed since, the
	// outcome is Stale.
	Keys uint64 `cbor:"1,keyasint"`
	// Device is the id of the only credential to compare with, of any kind and not only a trusted device; empty: all.
	Device string `cbor:"2,keyasint,omitempty"`
	// Evaluated is false if the node saw that the account was locked, and asked no module. If the account isn't locked
	// after all, the outcome is Stale.
	Evaluated bool `cbor:"3,keyasint"`
	// Matches are the codes that were equal, at most one for each credential and step, in the order of the candidates.
	// The core computes the windows again from Command.Time and ignores matches outside of them.
	Matches []Match `cbor:"4,keyasint,omitempty"`
	// MACs is how many MACs the module computed for this attempt, including evaluations that were stale.
	MACs uint32 `cbor:"5,keyasint"`
	// Repeat is a MAC of the code: see WrongText. A node may leave it out for a right code, if the account
	// remembers none. Only from feature level 4 on.
	Repeat []byte `cbor:"6,keyasint,omitempty"`
	// Confirms is true if the code is to be the first of the unused seed in Device. It needs LevelPermits.
	Confirms bool `cbor:"7,keyasint,omitempty"`
}

func (*Verify) operationName() string { return "verify" }

func (q *Verify) validate(v *validation) {
	v.checkText("device", q.Device, 0, MaxID)
	v.checkMatches(q.Matches)
	v.check(len(q.Repeat) == 0 || len(q.Repeat) == RepeatSize, "repeat", "must have 16 bytes")
}

func (q *Verify) fingerprint() (kind uint8, about uint64) {
	if q.Device == "" {
		return requestVerify, 0
	}
	return requestVerify, digest(q.Device)
}

func (q *Verify) macCount() uint32 { return q.MACs }

func (*Verify) decidesAnyName() {}

// Match says that a typed code equals the code that a credential has for one TOTP time step or HOTP counter value.
type Match struct {
	Credential string   `cbor:"1,keyasint"`
	Step       otp.Step `cbor:"2,keyasint"`
}

// checkMatches validates the size of a node's list of credentials that a typed code has matched, and the lengths of
// their ids.
func (v *validation) checkMatches(list []Match) {
	v.check(len(list) <= MaxMatches, "matches", "too many")
	for i := range list {
		v.checkText("match", list[i].Credential, 1, MaxID)
	}
}

// Enter is one attempt to finish a sign-in with a code. With Combined, the code was typed after a password, and can
// finish any open sign-in. The code is compared with the valid codes that were sent for the sign-in, and with those of
// the account's credentials. The code itself is not in the command.
type Enter struct {
	SignIn   string `cbor:"1,keyasint,omitempty"`
	Combined bool   `cbor:"2,keyasint,omitempty"` // the code was typed after a password
	Keys     uint64 `cbor:"3,keyasint"`           // as in Verify
	Made     uint32 `cbor:"4,keyasint,omitempty"` // the Channels.Made that was evaluated
	// Evaluated is false if the node saw that no code had to be compared, and asked no module. If one has to be
	// compared after all, the outcome is Stale.
	Evaluated bool       `cbor:"5,keyasint"`
	Matches   []Match    `cbor:"6,keyasint,omitempty"`
	Codes     []LiveCode `cbor:"7,keyasint,omitempty"` // the live codes that were equal
	MACs      uint32     `cbor:"8,keyasint"`
	// Repeat is a MAC of everything that was typed, as in Verify. Before feature level 4, only
	// Combined has it.
	Repeat []byte `cbor:"9,keyasint,omitempty"`
	// Register asks for the new device to be registered. Its seed and certificate are made only after a code was right:
	// until then Device is nil.
	Register bool        `cbor:"10,keyasint,omitempty"`
	Device   *Credential `cbor:"11,keyasint,omitempty"`
	// Proof says that the code wasn't typed: a device proved with its key that it had received the code.
	Proof bool `cbor:"12,keyasint,omitempty"`
	// Own is a digest of the new device's public key, for the fingerprint.
	Own uint64 `cbor:"13,keyasint,omitempty"`
	// Typed is a MAC of the code alone, if Repeat also covers the codes that were sent for the sign-in. It lets
	// countWrongCode recognise the code in another sign-in.
	Typed []byte `cbor:"14,keyasint,omitempty"`
}

func (q *Enter) operationName() string {
	switch {
	case q.Combined:
		return "verify-combined"
	case q.Proof:
		return "verify-text-proof"
	}
	return "verify-sign-in"
}

func (q *Enter) validate(v *validation) {
	v.check(q.Combined == (q.SignIn == ""), "sign-in", "exactly one of sign-in and combined must be set")
	v.checkText("sign-in", q.SignIn, 0, MaxID)
	v.checkMatches(q.Matches)
	v.check(len(q.Codes) <= MaxLive, "codes", "too many")
	for i := range q.Codes {
		v.checkText("channel", q.Codes[i].Channel, 1, MaxChannel)
	}
	v.check(len(q.Repeat) == 0 || len(q.Repeat) == RepeatSize, "repeat", "must have 16 bytes")
	v.check(len(q.Typed) == 0 || len(q.Typed) == RepeatSize, "typed", "must have 16 bytes")
	v.check(!q.Register || !q.Combined, "register", "requires a sign-in")
	if q.Device != nil {
		v.check(q.Register, "device", "is only allowed in a command that registers a device")
		q.Device.validateNewDevice(v)
	}
}

func (q *Enter) fingerprint() (kind uint8, about uint64) {
	return requestEnter, digest(q.SignIn, q.operationName(), message.Uint64(q.Own))
}

func (q *Enter) macCount() uint32 { return q.MACs }

func (*Enter) decidesAnyName() {}

// CountRefusals is the cluster's own command to log an account's UnloggedRefusals. Otherwise, the attempts on an account
// that stays locked would never reach the log.
type CountRefusals struct{}

func (*CountRefusals) operationName() string { return audit.OpCountRefusals }

func (*CountRefusals) validate(*validation) {}

func (*CountRefusals) fingerprint() (kind uint8, about uint64) { return requestCountRefusals, 0 }

func (*CountRefusals) decidesAnyName() {}

// ReportRefusal logs that a client has turned somebody away without asking for a second factor.
type ReportRefusal struct {
	Reason string `cbor:"1,keyasint"` // one of reportedReasons
}

func (*ReportRefusal) operationName() string { return audit.OpReportRefusal }

func (q *ReportRefusal) validate(v *validation) {
	v.check(slices.Contains(reportedReasons, q.Reason), "reason", "not known")
}

func (q *ReportRefusal) fingerprint() (kind uint8, about uint64) {
	return requestReportRefusal, digest(q.Reason)
}

func (*ReportRefusal) decidesAnyName() {}

// reasonNoMethod says that none of the person's second factors counts for the application.
const reasonNoMethod = "no-method"

// reportedReasons are the reasons that a client can give for turning somebody away without asking for a second factor.
// They are logged: never change one.
var reportedReasons = []string{"not-in-group", "broken-group", "suspended", "no-factor", reasonNoMethod}
