package modulecheck

import (
	"fmt"
	"math"
	"time"

	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/hsm/tpm"
)

// Estimate says how fast a module is, and how many users a cluster of such modules can serve.
type Estimate struct {
	VerificationMS float64 `json:"verification_ms"`
	EnrolmentMS    float64 `json:"enrolment_ms"`
	// CodesPerSecond is how many correct codes one module verifies beside its node's own work.
	CodesPerSecond float64 `json:"codes_per_second"`
	// PasskeyMS is how long a TPM takes for the checkpoint that a passkey waits for. Passkeys that wait together share one.
	PasskeyMS float64 `json:"passkey_ms,omitzero"`
	// CodesBesidePasskeys is CodesPerSecond while passkeys ask for checkpoints without a pause. Only a TPM has it.
	CodesBesidePasskeys float64 `json:"codes_per_second_beside_passkeys,omitzero"`
	Users               int     `json:"users_of_three_nodes"`
	// UsersBySignIn is Users if they all sign in in one other way. Only a TPM has it.
	UsersBySignIn *UsersBySignIn `json:"users_by_sign_in,omitempty"`
	Assumptions   string         `json:"assumptions"`
}

// UsersBySignIn has the users of three nodes for each kind of sign-in. They differ in the commands that a TPM gets for
// the whole sign-in, with the notices to a portal.
type UsersBySignIn struct {
	Code            int `json:"code"` // of an app or a token: at the portal, through the agent, or at a gateway
	Push            int `json:"push"` // the code that a trusted device shows after Allow
	SMS             int `json:"sms"`
	TrustedBrowser  int `json:"trusted_browser"`
	PasswordAndCode int `json:"password_and_code"` // in one field, at a gateway that checks the password itself
	AppPassword     int `json:"app_password"`
	PAM             int `json:"pam"` // a code, and a TLS handshake for each login
}

// The assumptions of an estimate. They are those of "TPM chips" in performance.md.
const (
	estimatedNodes = 3
	rushDuration   = 30 * time.Minute
	peakToMean     = 3
	peakLoad       = 0.71      // at this share of the modules' rate, the benchmark of a rush had no code refused
	maxUsers       = 1_000_000 // the largest cluster that was measured
)

func newEstimate(verification, enrolment time.Duration, codesPerSecond float64) *Estimate {
	return &Estimate{
		VerificationMS: toMilliseconds(verification),
		EnrolmentMS:    toMilliseconds(enrolment),
		CodesPerSecond: roundToDigits(codesPerSecond, 2),
		Users:          estimateUsers(codesPerSecond),
		Assumptions: fmt.Sprintf("Each user sends one correct code within %.0f minutes. "+
			"The peak is %d times the average load, and takes %.0f %% of the modules' rate. "+
			"All %d nodes are up, each with a module of its own. "+
			"Only the module was measured, so the estimate stops at %d users.",
			rushDuration.Minutes(), peakToMean, peakLoad*100, estimatedNodes, maxUsers),
	}
}

func estimateUsers(signInsPerSecond float64) int {
	users := estimatedNodes * signInsPerSecond * peakLoad * rushDuration.Seconds() / peakToMean
	return int(roundToDigits(min(users, maxUsers), 2))
}

// estimateForToken uses the rate of all sessions, with seeds that have to be unwrapped first, as in most sign-ins.
func estimateForToken(speeds []pkcs11.Speed) *Estimate {
	byName := make(map[string]pkcs11.Speed)
	for _, speed := range speeds {
		byName[speed.What] = speed
	}
	codes := byName[pkcs11.SpeedOfVerification]
	return newEstimate(codes.Latency, byName[pkcs11.SpeedOfEnrolment].Latency, float64(codes.All))
}

// estimateForTPM leaves out the time that a busy node needs for itself, because a TPM does one thing at a time: two
// signatures for each checkpoint, one for its position in Raft's log, and a code for each health check.
func estimateForTPM(t tpm.Timings) *Estimate {
	const secondsBetweenHealthChecks = 2
	checkpoint := 2 * t.Signature
	besideCheckpoints := 1 - signingShare(t.Signature) - t.Verification.Seconds()/secondsBetweenHealthChecks

	perSecond := func(takes time.Duration) float64 {
		return max(0, besideCheckpoints-signingShare(checkpoint)) / takes.Seconds()
	}
	users := func(takes time.Duration) int { return estimateUsers(perSecond(takes)) }

	// macs is the time for so many MACs under one key. Under a cluster key, the last one is a self-test.
	macs := func(count time.Duration) time.Duration { return t.Verification + (count-1)*t.FurtherMAC }
	code, sentCode, notice, numberKeys := macs(1), macs(2), macs(1), macs(3)

	estimate := newEstimate(code, t.Enrolment, perSecond(code))
	estimate.PasskeyMS = toMilliseconds(checkpoint)
	estimate.CodesBesidePasskeys = roundToDigits(max(0, besideCheckpoints-receiptShare(checkpoint))/code.Seconds(), 2)
	estimate.UsersBySignIn = &UsersBySignIn{
		Code: users(code),
		Push: users(sentCode + code),
		// The leader alone opens the number, computes the code and signs the notice.
		SMS:             users(estimatedNodes*(numberKeys+sentCode+notice) + code),
		TrustedBrowser:  users(macs(5)),
		PasswordAndCode: users(macs(3) + code),
		AppPassword:     users(2 * macs(2)),
		PAM:             users(t.Signature + code),
	}
	return estimate
}

// receiptShare is the part of a busy TPM's time that checkpoints take if receipts keep asking for them. A node starts
// the next one after four times the duration of the last, but after at most 1.5 seconds: see cluster/internal/pace.
func receiptShare(checkpoint time.Duration) float64 {
	return max(1.0/4, checkpoint.Seconds()/1.5)
}

// signingShare is the part of a TPM's time that a repeated round of signatures takes. A node starts the next round
// after ten times the duration of the last, but after at least one second and at most five: see cluster/internal/pace.
func signingShare(round time.Duration) float64 {
	interval := min(max(time.Second, 10*round), 5*time.Second)
	return round.Seconds() / interval.Seconds()
}

func toMilliseconds(d time.Duration) float64 { return roundToDigits(d.Seconds()*1000, 3) }

// roundToDigits rounds a number that isn't negative to some significant digits.
func roundToDigits(x float64, digits int) float64 {
	if x == 0 {
		return 0
	}
	decimals := digits - 1 - int(math.Floor(math.Log10(x)))
	if decimals < 0 {
		return math.Round(x/math.Pow10(-decimals)) * math.Pow10(-decimals)
	}
	return math.Round(x*math.Pow10(decimals)) / math.Pow10(decimals)
}
