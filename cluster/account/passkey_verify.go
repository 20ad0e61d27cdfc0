package account

import (
	"bytes"
	"cmp"
	"strings"

	"strongroom.internal/cluster/internal/webauthn"
)

// VerifyPasskey finishes a sign-in with the assertion of a passkey. Every node checks the signature.
type VerifyPasskey struct {
	SignIn            string `cbor:"1,keyasint"`
	Handle            []byte `cbor:"2,keyasint,omitempty"`
	User              []byte `cbor:"3,keyasint,omitempty"` // the user handle; empty: the authenticator gave none
	ClientData        []byte `cbor:"4,keyasint,omitempty"`
	AuthenticatorData []byte `cbor:"5,keyasint,omitempty"`
	Signature         []byte `cbor:"6,keyasint,omitempty"`
}

func (*VerifyPasskey) operationName() string { return "verify-passkey" }

func (q *VerifyPasskey) validate(v *validation) {
	v.checkText("sign-in", q.SignIn, 1, MaxID)
	v.check(len(q.Handle) <= webauthn.MaxID, "id", "must have at most 1023 bytes")
	v.check(len(q.User) <= MaxUserHandle, "userHandle", "must have at most 64 bytes")
	v.check(len(q.ClientData) <= webauthn.MaxClientData, "clientDataJSON", "must have at most 2048 bytes")
	v.check(len(q.AuthenticatorData) <= webauthn.MaxAuthenticatorData, "authenticatorData", "must have at most 4096 bytes")
	v.check(len(q.Signature) <= webauthn.MaxSignature, "signature", "must have at most 512 bytes")
}

func (q *VerifyPasskey) fingerprint() (kind uint8, about uint64) {
	return requestVerifyPasskey, digest(q.SignIn, string(q.Handle), string(q.User), string(q.ClientData), string(q.AuthenticatorData),
		string(q.Signature))
}

func (*VerifyPasskey) decidesAnyName() {}

// decoyPasskey stands in for an unknown one, so that a signature is checked in any case. It is never accepted.
var decoyPasskey = Passkey{Algorithm: int(webauthn.ES256), PublicKey: decoyDevice.PublicKey[len(decoyDevice.PublicKey)-65:]}

// decide verifies a passkey's assertion, and finishes the sign-in if it is accepted. It charges nothing and ignores the
// lock, because nobody can guess a signature. A right one ends the lock. For BadSignature, Suspended and Reused,
// front-ends get the outcome "wrong"; the log entry has the reason.
func (q *VerifyPasskey) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: Ended, subject: q.SignIn}
	at := prev.signInIndex(q.SignIn)
	if at < 0 {
		return logOnly(prev, cmd, result)
	}

	next, signIn := nextState(prev, cmd), &prev.SignIns[at]
	if !signIn.Open(next.Time) || signIn.Challenge == nil || !policy.HasPasskeys() {
		return saveAndRemember(next, cmd, result)
	}

	passkey := prev.findPasskey(func(k Passkey) bool {
		return k.RPID == policy.PasskeyRPID && bytes.Equal(k.Handle, q.Handle)
	})
	key := cmp.Or(passkey, &decoyPasskey)
	flags, err := webauthn.Assert(policy.expectedAssertion(signIn),
		webauthn.Key{Algorithm: webauthn.Algorithm(key.Algorithm), Public: key.PublicKey},
		q.ClientData, q.AuthenticatorData, q.Signature)
	if passkey == nil || len(q.User) > 0 && !bytes.Equal(q.User, prev.UserHandle()) {
		result.outcome, result.detail = BadSignature, "the account doesn't have this passkey"
		return saveAndRemember(next, cmd, result)
	}
	result.key = &Credential{ID: passkey.ID}
	flags.BackupEligible = flags.BackupEligible || passkey.Synced

	// A synced passkey has a separate signature counter on each device, or none. Some device-bound ones have none either.
	fell := flags.Counter < passkey.Counter ||
		flags.Counter == passkey.Counter && passkey.Counter != 0 && !flags.BackupEligible
	switch refused := policy.checkAuthenticatorFlags(flags); {
	case err != nil:
		result.outcome, result.detail = BadSignature, err.Error()
	case prev.isSuspended(passkey.ID):
		result.outcome = Suspended
	case prev.Enrolment.Mode == TwoStep: // see isProofOfOtherScheme
		result.outcome = TwoStepOn
	case refused != nil:
		result.outcome, result.detail = RefusedByPolicy, refused.Error()
	case policy.PasskeyRequired && prev.isWaitingBesideOlderPasskey(passkey, next.Time, policy.Takes):
		result.outcome, result.detail = RefusedByPolicy, "the passkey still waits, and the account has an older one"
	case fell && !flags.BackupEligible:
		result.outcome, result.detail = Reused, "counter fell"
	default:
		result.outcome, result.credential, result.detail =
			Accepted, passkey.ID, prev.describeAssertion(signIn.Challenge, flags, fell)
	}

	if result.outcome == Accepted || result.outcome == RefusedByPolicy {
		next.clonePasskey(passkey.ID).recordVerification(policy, flags)
	}

	var decision Decision
	if result.outcome == Accepted {
		used := next.clonePasskey(passkey.ID)
		used.Counter, used.Synced, used.LastUsed = flags.Counter, flags.BackupEligible, next.Time
		used.Unverified = used.Unverified || policy.Level >= LevelTightenings && !flags.UserVerified
		next.cloneChallenge(at).Signed = true
		next.resetFailures()
		decision = new(Enter).completeSignIn(policy, prev, next, cmd, result, at, passkey.ID)
	} else {
		decision = saveAndRemember(next, cmd, result)
	}

	if result.outcome == Reused || result.outcome == Accepted && fell {
		decision.addNotices(cmd, prev.passkeyNotice(NoticePasskeyCopied, passkey))
	}
	return decision
}

// describeAssertion returns the detail of the log entry for an accepted passkey assertion. fell says that the passkey's
// signature counter suggests a cloned key. Front-ends look for the parts of this text in receipts: never change their
// wording.
func (s *State) describeAssertion(challenge *Challenge, flags webauthn.Flags, fell bool) string {
	parts := []string{challenge.logDetail(methodPasskey)}
	add := func(applies bool, part string) {
		if applies {
			parts = append(parts, part)
		}
	}
	add(flags.UserVerified, "user verified")
	add(flags.BackupEligible, "synced")
	add(s.Passkeys.Only, "keys only")
	add(fell, "counter fell")
	add(challenge.Action != "", "change "+challenge.Action)
	add(challenge.Origin != "", "origin "+challenge.Origin)
	return strings.Join(parts, ", ")
}
