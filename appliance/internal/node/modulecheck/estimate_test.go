package modulecheck

import (
	"math"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

// The rates in performance.md come from Speed.CodesPerSecond.
func TestEstimateForATPMAgreesWithTheManual(t *testing.T) {
	code := []tpm2.TPMCC{tpm2.TPMCCLoad, tpm2.TPMCCHMAC, tpm2.TPMCCFlushContext}
	for _, speed := range swtpm.Speeds {
		got := estimateForTPM(tpm.Timings{
			Verification: speed.Takes(code, true), Signature: speed.Takes([]tpm2.TPMCC{tpm2.TPMCCSign}, true),
		})
		if want := speed.CodesPerSecond(code, true); math.Abs(got.CodesPerSecond/want-1) > 0.05 {
			t.Errorf("%s: %v codes a second, want %.1f", speed.Chip, got.CodesPerSecond, want)
		}
	}
}

func TestEstimateOfUsers(t *testing.T) {
	for codesPerSecond, want := range map[float64]int{0: 0, 0.5: 640, 7.8: 10_000, 14: 18_000, 50_000: 1_000_000} {
		if got := newEstimate(time.Second, time.Second, codesPerSecond).Users; got != want {
			t.Errorf("%v codes a second: %d users, want %d", codesPerSecond, got, want)
		}
	}
}
