//go:build e2e || race

package pkcs11_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// faultVariable names the file that the shim takes its fault from.
const faultVariable = "STRONGROOM_FAULT"

// TestLiesAreNoticed uses a module that reports success without doing the work. Comparing and sealing must then return errors.
func TestLiesAreNoticed(t *testing.T) {
	control := os.Getenv(faultVariable)
	if control == "" {
		onShim(t, "^TestLiesAreNoticed$", faultVariable+"="+filepath.Join(t.TempDir(), "fault"))
		return
	}
	v := newVictim(t)
	place := hsm.Binding{Tenant: "t", Account: "a", Credential: "c", Version: 1}
	attempt := func(digits string) func() error {
		code, err := otp.ParseCode(digits)
		check(t, err)
		return func() error {
			m, err := v.pool.Match(t.Context(), &hsm.Attempt{
				Tenant: place.Tenant, Account: place.Account, Codes: []otp.Code{code},
				Records: []hsm.RecordWindow{{
					Credential: place.Credential, Version: 1, Seed: v.sealed, Steps: []otp.Step{0, 1, 2},
					Params: otp.Params{Mode: otp.HOTP, Hash: otp.SHA256, Digits: 6},
				}},
			})
			if len(m.Records) > 0 {
				t.Errorf("%s is right", digits)
			}
			return err
		}
	}
	seal := func() error {
		_, _, err := v.pool.GenerateSeed(t.Context(), place, hsm.SHA1, nil)
		return err
	}
	for _, lie := range []struct {
		fault, what string
		do          func() error
	}{
		{"macs", "comparing a code", attempt("123456")},
		{"idle", "comparing zeros", attempt("000000")}, // which is the code of a MAC that is all zeros
		{"idle", "sealing a seed", seal},
		{"blobs", "sealing a seed", seal},
		{"idle", "destroying a key", func() error { return v.pool.DestroyDayKey(t.Context(), 1) }},
	} {
		_, err := v.pool.CreateDayKey(t.Context(), 1)
		check(t, err)
		check(t, os.WriteFile(control, []byte(lie.fault), 0o600))
		if err := lie.do(); err == nil || errors.Is(err, hsm.ErrTag) {
			t.Errorf("%s with the fault %s: %v", lie.what, lie.fault, err)
		}
		check(t, os.Remove(control))
		for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(10 * time.Millisecond) {
			if err := lie.do(); err == nil {
				break
			} else if time.Now().After(deadline) {
				t.Fatalf("%s, after the fault %s: %v", lie.what, lie.fault, err)
			}
		}
	}
}
