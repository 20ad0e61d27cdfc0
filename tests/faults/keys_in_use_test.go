//go:build e2e

package faults

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// TestReadyMeansThatTheKeysWork has one node, with the module's own process and the default intervals. The tests of the
// drivers break each kind of call.
func TestReadyMeansThatTheKeysWork(t *testing.T) {
	t.Parallel()
	r := rig.OpenCopy(t)
	loadFaultyLibrary(t, r)
	c, x := r.Chassis[0], r.Tenant(t)
	setFault := func(fault string) { rig.Check(t, os.WriteFile(faultFile(c), []byte(fault), 0o600)) }
	enrolAndVerify := func() {
		t.Helper()
		person, code := hotp(x)
		answer, err := x.Client(t).Verify(t.Context(), person.Account, wire.Verification{Code: secret(code(0))})
		if err != nil || answer.Outcome != wire.Accepted {
			t.Errorf("a right code: %+v, %v", answer, err)
		}
	}

	setFault("expiring 3000")
	requireSteadyReadiness(t, c, "ready\n")
	enrolAndVerify()

	setFault("failing C_Sign/0x1041 0x6") // ECDSA answers CKR_FUNCTION_FAILED
	broken := time.Now()
	var said string
	rig.Eventually(t, func(context.Context) error {
		if said = readReadiness(t, c); !strings.Contains(said, "key fails: CKR_FUNCTION_FAILED") {
			return fmt.Errorf("/readyz says %q", said)
		}
		return nil
	})
	if t.Logf("after %v: %q", time.Since(broken), said); time.Since(broken) > 20*time.Second {
		t.Error("want it within 20 s")
	}
	requireSteadyReadiness(t, c, said)
	if log, _ := c.Logs(); !strings.Contains(log, "key fails: signing: the module answers CKR_FUNCTION_FAILED") {
		t.Errorf("the log lacks the reason:\n%s", log)
	}

	setFault("")
	rig.Check(t, c.AwaitReady(rig.Deadline(t, rig.Patience)))
	enrolAndVerify()
}

// requireSteadyReadiness watches /readyz for 4 seconds: longer than a session may be idle, and for several recoveries.
func requireSteadyReadiness(t *testing.T, c *firmwaresim.Chassis, want string) {
	t.Helper()
	for end, tick := time.Now().Add(4*time.Second), time.Tick(50*time.Millisecond); time.Now().Before(end); <-tick {
		if got := readReadiness(t, c); got != want {
			t.Fatalf("/readyz says %q, want %q", got, want)
		}
	}
}

func readReadiness(t *testing.T, c *firmwaresim.Chassis) string {
	t.Helper()
	answer, err := http.Get("http://" + c.MetricsAddr() + "/readyz")
	rig.Check(t, err)
	defer answer.Body.Close()
	said, err := io.ReadAll(answer.Body)
	rig.Check(t, err)
	return string(said)
}
