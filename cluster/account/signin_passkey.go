package account

import (
	"bytes"
	"cmp"
	"strings"

	"strongroom.internal/cluster/internal/webauthn"
)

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

// decoyPasskey stands in for an unknown one, so that a signature is checked in any case. It is never accepted.
var decoyPasskey = Passkey{Algorithm: int(webauthn.ES256), PublicKey: decoyDevice.PublicKey[len(decoyDevice.PublicKey)-65:]}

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
