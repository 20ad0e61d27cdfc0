package account

import (
	"slices"
	"strings"
)

// EndedProofs counts how often an account's earlier second-factor proofs were invalidated. A suspension that is lifted
// leaves no other trace, so without these counters a front-end's session from before it would work again. They aren't
// times, because clocks get corrected.
type EndedProofs struct {
	All         uint64                  `cbor:"1,keyasint,omitempty"` // of every credential
	Credentials []EndedCredentialProofs `cbor:"2,keyasint,omitempty"`
}

// EndedCredentialProofs counts how often the proofs of one credential were ended.
type EndedCredentialProofs struct {
	Credential string `cbor:"1,keyasint"`
	Count      uint64 `cbor:"2,keyasint"`
}

func (e *EndedProofs) validate(v *validation) {
	v.check(len(e.Credentials) <= maxSuspensions, "ended proofs", "too many")
	for _, ended := range e.Credentials {
		v.checkText("ended proofs", ended.Credential, 1, MaxID)
	}
}

func (e *EndedProofs) countOf(credential string) uint64 {
	for _, ended := range e.Credentials {
		if ended.Credential == credential {
			return ended.Count
		}
	}
	return 0
}

// Tightenings counts, for each kind of proof, how often a tenant's policy was changed to refuse it. Checking only the
// current policy wouldn't do: an ended session would become valid again when the setting is unset.
type Tightenings struct {
	Codes      uint32 `cbor:"1,keyasint,omitempty"` // all proofs but passkeys
	Passkeys   uint32 `cbor:"2,keyasint,omitempty"` // all passkeys, when the relying party changes
	Synced     uint32 `cbor:"3,keyasint,omitempty"`
	Unverified uint32 `cbor:"4,keyasint,omitempty"`
	WebApps    uint32 `cbor:"5,keyasint,omitempty"`
	Browsers   uint32 `cbor:"6,keyasint,omitempty"` // trusted browsers, and web apps, which can stand in for them

	Waivers uint32 `cbor:"110,keyasint,omitempty"` // any change of a waiver

	// Passwords counts how often a second factor became required.
	Passwords uint32 `cbor:"61,keyasint,omitempty"`

	// Recoveries counts how often recoveries were turned off. The state machine counts them, from LevelContainment on.
	Recoveries uint32 `cbor:"60,keyasint,omitempty"`
}

// Methods by which a sign-in can be finished. The names are in the API and in log entries: never change one.
const (
	methodPasskey    = "passkey"
	methodOTP        = "otp"
	methodPush       = "push"
	methodPhone      = "phone"
	methodBackupCode = "backup_code"
)

// Sign-in methods that appear only in access rules. They are signed: never change one.
const (
	methodBrowser     = "browser"
	methodAppPassword = "app_password"
)

// methodWaived is the method of a sign-in without a second factor. It is logged: never change it.
const methodWaived = "waived"

// sessionMethodNewPasskey is the sign-in method that a session records for a passkey in its waiting period, during
// which it counts as no stronger than a one-time code.
const sessionMethodNewPasskey = "new_passkey"

// noCredential is the credential of a session that was opened without a second factor. It is logged: never change it.
const noCredential = "none"

// CodeMethod returns the sign-in method of an accepted code. by is the id of its credential, or the channel that
// delivered it.
func CodeMethod(by string) string {
	switch {
	case strings.HasPrefix(by, phonePrefix):
		return methodPhone
	case strings.HasPrefix(by, devicePrefix):
		return methodPush
	case by == BackupCodesID, by == PassID:
		return methodBackupCode
	}
	return methodOTP
}

// factorMethods lists the sign-in methods that can authorise the addition of a credential.
var factorMethods = []string{methodPasskey, methodOTP, methodPhone, methodBackupCode}

func isFactorMethod(method string) bool { return slices.Contains(factorMethods, method) }

// MethodLimits records which methods the access rules refused, or only reported, when a sign-in began.
type MethodLimits struct {
	Refused  MethodSet `cbor:"1,keyasint,omitempty"`
	Reported MethodSet `cbor:"2,keyasint,omitempty"` // would be refused by rules with report_only
}

// MethodSet is a set of sign-in methods. Bit i stands for ruleMethods[i].
type MethodSet uint8
