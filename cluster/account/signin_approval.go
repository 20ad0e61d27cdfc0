package account

import (
	"slices"

	"strongroom.internal/hsm/message"
)

// Decide is a trusted device's signed approval or denial of a sign-in. Every node checks the signature: see
// DecisionMessage.
type Decide struct {
	SignIn    string `cbor:"1,keyasint"`
	Device    string `cbor:"2,keyasint"`
	Allow     bool   `cbor:"3,keyasint"`
	Time      Time   `cbor:"4,keyasint"` // of the device's clock, as it was signed; nothing depends on it
	Signature []byte `cbor:"5,keyasint"` // ECDSA P-256 with SHA-256, ASN.1 DER
	// Reason is why it wasn't allowed, if the person said so. It is signed too.
	Reason DenyReason `cbor:"6,keyasint,omitempty"`
}

func (q *Decide) operationName() string {
	if q.Allow {
		return "allow-sign-in"
	}
	return "deny-sign-in"
}

func (q *Decide) validate(v *validation) {
	v.checkText("sign-in", q.SignIn, 1, MaxID)
	v.checkText("device", q.Device, 1, MaxID)
	v.checkSignature(q.Time, q.Signature)
	v.check(int(q.Reason) < len(denyReasons) && (q.Reason == NoReason || !q.Allow), "reason",
		"is unknown, or is given with an approval")
}

func (q *Decide) signatureDigest() uint64 { return digestSignature(q.Time, q.Signature) }

func (q *Decide) fingerprint() (kind uint8, about uint64) {
	if q.Reason != NoReason {
		return requestDecide, digest(q.SignIn, q.Device, q.operationName(), q.Reason.String())
	}
	return requestDecide, digest(q.SignIn, q.Device, q.operationName())
}

// decide verifies the device's signature, and allows or denies the sign-in. Sending the same decision again has no
// further effect.
func (q *Decide) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	i, device := prev.signInIndex(q.SignIn), prev.Find(q.Device)
	result := verdict{outcome: NotFound, subject: q.SignIn}
	if i < 0 || device == nil || device.Kind != Device {
		return saveAndRemember(next, cmd, result)
	}

	signIn := &prev.SignIns[i]
	result.key = device
	switch {
	case !device.hasSigned(DecisionMessage(cmd.Tenant, cmd.Account, signIn, q), q.Signature):
		result.outcome = BadSignature
		return saveAndRemember(next, cmd, result)
	case prev.isBarredUnder(policy, device.ID):
		result.outcome = Suspended
		return saveAndRemember(next, cmd, result)
	case signIn.Own == device.ID, q.Allow && !policy.ShowsCodes(device):
		// a device that may not show codes may still deny
		result.outcome = NotEligible
		return saveAndRemember(next, cmd, result)
	case signIn.End == Denied && !q.Allow && signIn.By == device.ID:
		if signIn.Reason != NoReason || q.Reason == NoReason {
			result.outcome = Done
			return saveAndRemember(next, cmd, result)
		}
		return q.denySignIn(prev, next, cmd, result, i) // the person gives the reason afterwards
	case !signIn.Open(next.Time):
		result.outcome = Ended
		return saveAndRemember(next, cmd, result)
	case !q.Allow:
		return q.denySignIn(prev, next, cmd, result, i)
	case signIn.Code(DeviceChannel(device.ID)) != 0:
		result.outcome = Done
		return saveAndRemember(next, cmd, result)
	}

	if _, ok := next.issueCode(i, DeviceChannel(device.ID)); !ok {
		result.outcome = TooMany
		return saveAndRemember(nextState(prev, cmd), cmd, result)
	}

	result.outcome = Done
	next.markDeviceSeen(device.ID)
	next.Channels.markPromptAnswered(signIn.ID)
	decision := saveAndRemember(next, cmd, result)
	decision.addEntry(opMakeCode, CodeKey, device.ID)
	notice := signInNotice(NoticeAllowed, &next.SignIns[i])
	notice.Credential, notice.Name, notice.Devices = device.ID, device.Name, prev.devicesToNotify(signIn)
	decision.addNotices(cmd, notice)
	return decision
}

// denySignIn ends the sign-in at i of the new state, or adds the reason to an earlier denial by the same device: people say
// Don't Allow first and are asked why afterwards.
func (q *Decide) denySignIn(prev, next *State, cmd *Command, result verdict, i int) Decision {
	device, reason, first := result.key, q.Reason, next.SignIns[i].End != Denied
	var signIn *SignIn
	if first {
		signIn = next.endSignIn(i, Denied, device.ID)
	} else {
		signIn = next.cloneSignIn(i)
	}

	signIn.Reason = reason
	switch {
	case first && reason != ByMistake:
		next.Channels.recordDenial(next.Time)
	case !first && reason == ByMistake:
		next.Channels.forgetDenial(signIn.Ended)
	}

	result.outcome = Done
	next.markDeviceSeen(device.ID)
	decision := saveAndRemember(next, cmd, result)
	if reason != NoReason && decision.Entry != nil {
		decision.Entry.Detail = "reason " + reason.String()
	}

	notice := signInNotice(NoticeDenied, signIn)
	notice.Credential, notice.Name, notice.Devices = device.ID, device.Name, prev.devicesToNotify(signIn)
	if first {
		decision.addNotices(cmd, notice)
	}
	if reason == NotMe { // a notice of its own, so that front-ends needn't search all denials for it
		notice.Kind = NoticeNotMe
		decision.addNotices(cmd, notice)
	}
	return decision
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

// Fetch asks for the code of a sign-in that the device has allowed: see FetchMessage.
type Fetch struct {
	SignIn    string `cbor:"1,keyasint"`
	Device    string `cbor:"2,keyasint"`
	Time      Time   `cbor:"3,keyasint"`
	Signature []byte `cbor:"4,keyasint"`
}

func (*Fetch) operationName() string { return "fetch-code" }

func (q *Fetch) validate(v *validation) {
	v.checkText("sign-in", q.SignIn, 1, MaxID)
	v.checkText("device", q.Device, 1, MaxID)
	v.checkSignature(q.Time, q.Signature)
}

func (q *Fetch) signatureDigest() uint64 { return digestSignature(q.Time, q.Signature) }

func (q *Fetch) fingerprint() (kind uint8, about uint64) {
	return requestFetch, digest(q.SignIn, q.Device)
}

// decide lets a device fetch the code of a sign-in that it has allowed. Each fetch is logged, because computing the
// code uses a key.
func (q *Fetch) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	signIn, device := prev.SignIn(q.SignIn), prev.Find(q.Device)
	result := verdict{outcome: NotFound, subject: q.SignIn}
	if signIn == nil || device == nil || device.Kind != Device {
		return saveAndRemember(next, cmd, result)
	}

	result.key = device
	switch {
	case !device.hasSigned(FetchMessage(cmd.Tenant, cmd.Account, signIn, q), q.Signature):
		result.outcome = BadSignature
	case prev.isBarredUnder(policy, device.ID):
		result.outcome = Suspended
	case !policy.ShowsCodes(device):
		result.outcome = NotEligible
	case !signIn.Open(next.Time):
		result.outcome = Ended
	case signIn.Code(DeviceChannel(device.ID)) == 0:
		result.outcome = NotFound // the device hasn't allowed it
	default:
		result.outcome = Done
		next.markDeviceSeen(device.ID)
		decision := saveAndRemember(next, cmd, result)
		decision.addEntry(opMakeCode, CodeKey, device.ID)
		return decision
	}
	return saveAndRemember(next, cmd, result)
}

// Domain strings of what devices sign. api/device has the same ones, and a test compares them.
const (
	decisionDomain = "strongroom/decision/v1"
	denialDomain   = "strongroom/decision/v2" // with a reason
	fetchDomain    = "strongroom/fetch/v1"
)

// DecisionMessage is what a device signs to decide a sign-in: the domain string, tenant, account, sign-in, nonce,
// device, "allow" or "deny", and the time in Unix milliseconds as eight bytes, high byte first. Each part follows its
// length in four bytes, high byte first. A denial with a reason has the second domain string, and the reason between
// "deny" and the time. The golden files of api/device have examples.
func DecisionMessage(tenant, account string, signIn *SignIn, decide *Decide) []byte {
	decision := "deny"
	if decide.Allow {
		decision = "allow"
	}
	if decide.Reason != NoReason {
		return message.New(denialDomain, tenant, account, signIn.ID, string(signIn.Nonce), decide.Device, decision,
			decide.Reason.String(), message.Uint64(uint64(decide.Time)))
	}
	return message.New(decisionDomain, tenant, account, signIn.ID, string(signIn.Nonce), decide.Device, decision,
		message.Uint64(uint64(decide.Time)))
}

// FetchMessage is what a device signs to fetch its code: a DecisionMessage without the decision.
func FetchMessage(tenant, account string, signIn *SignIn, fetch *Fetch) []byte {
	return message.New(fetchDomain, tenant, account, signIn.ID, string(signIn.Nonce), fetch.Device,
		message.Uint64(uint64(fetch.Time)))
}
