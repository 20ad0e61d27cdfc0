//go:build e2e

package firmwaresim

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/long"
	"strongroom.internal/tests/need"
)

// A token's PIN opens only for programs that the vendor has signed, and its keys are gone when somebody opens the case.
func TestOnlyApprovedProgramsGetThePIN(t *testing.T) {
	t.Parallel()
	for _, hardware := range []Hardware{TPM, SoftHSM}[:long.Times(1, 2)] {
		t.Run(string(hardware), func(t *testing.T) { testSealedPIN(t, hardware) })
	}
}

func testSealedPIN(t *testing.T, hardware Hardware) {
	need.Installed(t, "softhsm2-util", "swtpm")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	binary, err := TestBinary(ctx)
	if err != nil {
		t.Fatal(err)
	}
	r, err := Create(ctx, Config{
		Dir: t.TempDir(), Binary: binary, Nodes: 1, Hardware: hardware, Measured: true, Progress: t.Output(),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}()
	c := r.Chassis[0]
	if err := errors.Join(r.Up(ctx), c.PowerOff(), c.Tamper()); err != nil {
		t.Fatal(err)
	}
	const want = "register 11 (kernel image) differ"
	if err := errors.Join(c.PowerOn(ctx), c.AwaitReady(ctx)); err == nil || !strings.Contains(err.Error(), "sealed to another boot") ||
		!strings.Contains(err.Error(), want) {
		t.Errorf("a changed program: %v, want %s", err, want)
	}
	// The node may have ended by itself, and an update leaves such a chassis off.
	if err := errors.Join(c.Kill(), c.Update(ctx), c.PowerOn(ctx), c.AwaitReady(ctx)); err != nil {
		t.Errorf("a signed update: %v", err)
	}
	if err := errors.Join(c.OpenCase(ctx), c.PowerOn(ctx)); err != nil {
		t.Fatal(err)
	}
	err = poll(ctx, neverFatal, func(ctx context.Context) error {
		log, err := c.Logs()
		ready := fmt.Sprint(c.Ready(ctx))
		if strings.Contains(log, "cleared or replaced") || strings.Contains(log, "this one was cleared") { // the PIN is gone too
			return err
		}
		return errors.New(ready)
	})
	if err != nil {
		t.Errorf("after the case was opened: %v", c.appendLogTail(err))
	}
	if err := c.Kill(); err != nil { // it may be about to end by itself, as a failure
		t.Error(err)
	}
}
