package modulecheck

import (
	"encoding/json"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

// The rates in performance.md come from Speed.CodesPerSecond.
func TestEstimateForATPMAgreesWithTheManual(t *testing.T) {
	code := swtpm.SignInCommands["code"]
	for _, speed := range swtpm.Speeds {
		twoMACs := slices.Insert(slices.Clone(code), 1, tpm2.TPMCCHMAC)
		got := estimateForTPM(tpm.Timings{
			Verification: speed.Takes(code, false), Signature: speed.Takes([]tpm2.TPMCC{tpm2.TPMCCSign}, false),
			FurtherMAC: speed.Takes(twoMACs, false) - speed.Takes(code, false),
		})
		if want := speed.CodesPerSecond(code, false); math.Abs(got.CodesPerSecond/want-1) > 0.05 {
			t.Errorf("%s: %v codes a second, want %.1f", speed.Chip, got.CodesPerSecond, want)
		}

		var users map[string]float64
		encoded, err := json.Marshal(got.UsersBySignIn)
		if err := errors.Join(err, json.Unmarshal(encoded, &users)); err != nil {
			t.Fatal(err)
		}
		t.Logf("%s: %v codes a second, %v beside passkeys of %v ms; users: %s",
			speed.Chip, got.CodesPerSecond, got.CodesBesidePasskeys, got.PasskeyMS, encoded)
		for kind, commands := range swtpm.SignInCommands {
			if kind == "sms" { // all but the last three go to the leader's TPM
				commands = slices.Concat(slices.Repeat(commands[:len(commands)-len(code)], estimatedNodes), code)
			}
			if want := float64(estimateUsers(speed.CodesPerSecond(commands, false))); math.Abs(users[kind]/want-1) > 0.1 {
				t.Errorf("%s: %v users with %s, want %v", speed.Chip, users[kind], kind, want)
			}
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

func TestKernelOptionIsFoundOnlyIfItIsOn(t *testing.T) {
	for config, want := range map[string]string{
		"":                                       "unknown",
		"#\nCONFIG_TCG_TPM2_HMAC=y\n":            "yes",
		"#\n# CONFIG_TCG_TPM2_HMAC is not set\n": "no",
		"#\nCONFIG_TCG_TPM=y\n":                  "no",
	} {
		if got := findKernelOption(config, "CONFIG_TCG_TPM2_HMAC"); got != want {
			t.Errorf("%q gives %s, want %s", config, got, want)
		}
	}
}
