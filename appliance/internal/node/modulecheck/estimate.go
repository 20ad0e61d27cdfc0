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
	Users          int     `json:"users_of_three_nodes"`
	Assumptions    string  `json:"assumptions"`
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
	users := estimatedNodes * codesPerSecond * peakLoad * rushDuration.Seconds() / peakToMean

	return &Estimate{
		VerificationMS: roundToDigits(verification.Seconds()*1000, 3),
		EnrolmentMS:    roundToDigits(enrolment.Seconds()*1000, 3),
		CodesPerSecond: roundToDigits(codesPerSecond, 2),
		Users:          int(roundToDigits(min(users, maxUsers), 2)),
		Assumptions: fmt.Sprintf("Each user sends one correct code within %.0f minutes. "+
			"The peak is %d times the average load, and takes %.0f %% of the modules' rate. "+
			"All %d nodes are up, each with a module of its own. "+
			"Only the module was measured, so the estimate stops at %d users.",
			rushDuration.Minutes(), peakToMean, peakLoad*100, estimatedNodes, maxUsers),
	}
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

// estimateForTPM leaves out the time that a busy node needs for itself, because a TPM does one thing at a time: three
// signatures for each checkpoint, one for its position in Raft's log, and a code for each health check.
func estimateForTPM(t tpm.Timings) *Estimate {
	const secondsBetweenHealthChecks = 2
	ownShare := signingShare(3*t.Signature) + signingShare(t.Signature) +
		t.Verification.Seconds()/secondsBetweenHealthChecks

	return newEstimate(t.Verification, t.Enrolment, max(0, 1-ownShare)/t.Verification.Seconds())
}

// signingShare is the part of a TPM's time that a repeated round of signatures takes. A node starts the next round
// after ten times the duration of the last, but after at least one second and at most five: see cluster/internal/pace.
func signingShare(round time.Duration) float64 {
	interval := min(max(time.Second, 10*round), 5*time.Second)
	return round.Seconds() / interval.Seconds()
}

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
