//go:build e2e || race

package pkcs11_test

import (
	"crypto"
	"crypto/ecdh"
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"
	"time"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// callsVariable names the file in which the shim counts calls.
const callsVariable = "STRONGROOM_CALLS"

// TestCallsOfEachOperation counts the calls that reach a module. With a network HSM, each can be a round trip.
// DESIGN.md has these numbers.
func TestCallsOfEachOperation(t *testing.T) {
	counter := os.Getenv(callsVariable)
	if counter == "" {
		counter = filepath.Join(t.TempDir(), "calls")
		check(t, os.WriteFile(counter, nil, 0o600))
		for _, profile := range []string{"", "luna"} {
			t.Logf("profile %q:\n%s", profile, onShim(t, "^TestCallsOfEachOperation$", callsVariable+"="+counter, "STRONGROOM_PROFILE="+profile))
		}
		return
	}
	b := newToken(t).Open(t)
	s, err := b.OpenSession(t.Context())
	check(t, err)
	check(t, s.CreateWrappingKey(1))
	_, err = s.CreateNodeKey(hsm.KeyIdentity)
	check(t, err)
	device, err := ecdh.P256().GenerateKey(rand.Reader)
	check(t, err)
	place := hsm.Binding{Tenant: "t", Account: "a", Credential: "c", Version: 1}
	var sealed hsm.SealedSeed
	var loaded hsm.Handle
	verifyColdCode := newColdVerifier(t, b)
	imports := 5
	if os.Getenv("STRONGROOM_PROFILE") == "luna" {
		imports = 11
	}
	for _, op := range []struct {
		what  string
		calls int
		do    func() error
	}{
		{"making a seed for a device", 15, func() (err error) {
			sealed, _, err = s.GenerateSeed(place, hsm.SHA1, device.PublicKey())
			return err
		}},
		{"importing a seed", imports, func() error {
			_, err := s.ImportSeed(place, hsm.SHA1, hsm.NewSecret(make([]byte, 20)))
			return err
		}},
		{"loading a seed", 3, func() (err error) {
			loaded, err = s.Load(place, sealed)
			return err
		}},
		{"computing a code", 2, func() error {
			_, err := s.MAC(loaded, hsm.SHA1, [][]byte{{1}})
			return err
		}},
		{"a right code of a cold seed, with its fingerprint and the eviction of another seed", 6, verifyColdCode},
		{"signing", 2, func() error {
			_, err := s.Sign(hsm.KeyIdentity, make([]byte, 32), crypto.SHA256)
			return err
		}},
	} {
		check(t, op.do()) // the first time, it searches for its keys
		check(t, os.Truncate(counter, 0))
		check(t, op.do())
		calls, err := os.ReadFile(counter)
		check(t, err)
		if t.Logf("%s: %d calls", op.what, len(calls)); len(calls) != op.calls {
			t.Errorf("%s: want %d calls", op.what, op.calls)
		}
	}
}

// newColdVerifier returns a function that verifies a right code as a node does, for two accounts in turn. Its pool keeps one seed
// loaded, and closes the backend.
func newColdVerifier(t *testing.T, b hsm.Backend) func() error {
	ctx, pool := t.Context(), hsm.NewPool(b, hsm.PoolConfig{Sessions: 1, Resident: 1, PingEvery: time.Hour})
	check(t, pool.Start(ctx))
	t.Cleanup(func() { check(t, pool.Close()) })
	pepper, err := pool.GenerateClusterKey(ctx, hsm.KeyPepper, 1)
	check(t, err)
	check(t, pool.InstallClusterKeys(ctx, []hsm.SealedKey{pepper}))
	code, err := otp.ParseCode("254676") // RFC 4226, step 5
	check(t, err)
	var attempts []*hsm.Attempt
	for _, name := range []string{"ann", "bob"} {
		place := hsm.Binding{Tenant: "t", Account: name, Credential: "c", Version: 1}
		sealed, err := pool.ImportSeed(ctx, place, hsm.SHA1, hsm.NewSecret([]byte("12345678901234567890")))
		check(t, err)
		attempts = append(attempts, &hsm.Attempt{
			Tenant: "t", Account: name, Codes: []otp.Code{code}, Typed: []byte("request"), TypedKey: 1,
			Records: []hsm.RecordWindow{{
				Credential: "c", Version: 1, Seed: sealed, Steps: []otp.Step{4, 5, 6},
				Params: otp.Params{Mode: otp.TOTP, Hash: otp.SHA1, Digits: 6, Period: 30},
			}},
		})
	}
	return func() error {
		attempts[0], attempts[1] = attempts[1], attempts[0]
		matched, err := pool.Match(ctx, attempts[0])
		if err == nil && len(matched.Records) != 1 {
			t.Errorf("the right code has matched %v", matched.Records)
		}
		return err
	}
}
