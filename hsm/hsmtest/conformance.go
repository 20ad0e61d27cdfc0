// Package hsmtest tests that a hardware module keeps the contract of hsm.Backend.
//
// This package is a part of Strongroom's own programs, and isn't meant for import by others.
package hsmtest

import (
	"context"
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"strongroom.internal/hsm"
)

// Suite tests one kind of module.
type Suite struct {
	// NewRig makes a fresh module.
	NewRig func(testing.TB) Rig
	// NoSHA512: the module has no HMAC-SHA-512, and refuses such seeds.
	NoSHA512 bool
	// Logins: the module has a PIN, and sessions that can end without it.
	Logins bool
}

// Run tests the contract of hsm.Backend, through the hsm.Pool that everybody uses. Each part gets modules of its own. No
// part needs more sessions or loaded seeds than the backend allows.
func (s Suite) Run(t *testing.T) {
	t.Run("Vectors", s.testRFCVectors)
	t.Run("SeedLengths", s.testSeedLengths)
	t.Run("LongMessages", s.testLongMessages)
	t.Run("Matching", s.testMatching)
	t.Run("Fingerprints", s.testFingerprints)
	t.Run("SentCodes", s.testSentCodes)
	t.Run("Binding", s.testBinding)
	t.Run("Envelope", s.testEnvelope)
	t.Run("Reveal", s.testRevealSeed)
	t.Run("Birth", s.testFirstWrappingKey)
	t.Run("ClusterKeys", s.testClusterKeys)
	t.Run("ClusterKeyVersions", s.testClusterKeyVersions)
	t.Run("NodeKeys", s.testNodeKeys)
	t.Run("DayKeys", s.testDayKeys)
	t.Run("Transfer", s.testKeyTransfer)
	t.Run("Versions", s.testKeyVersions)
	t.Run("BackupKeys", s.testBackupKeys)
	t.Run("Resealing", s.testResealing)
	t.Run("Pings", s.testPings)
	t.Run("Concurrency", s.testConcurrency)
	t.Run("Resident", s.testResidentSeeds)
	t.Run("Removal", s.testRemoval)
	t.Run("RemovalUnderLoad", s.testRemovalUnderLoad)
	if s.NoSHA512 {
		t.Run("NoSHA512", s.testSHA512Refused)
	}
	if s.Logins {
		t.Run("LostSessions", s.testLostSessions)
		t.Run("LostSessionsUnderLoad", s.testLostSessionsUnderLoad)
		t.Run("LostLogin", s.testLostLogin)
		t.Run("WrongPIN", s.testWrongPIN)
		t.Run("ChangedPIN", s.testChangedPIN)
	}
}

// Rig is one fresh module, and what a test may do to it from outside.
type Rig struct {
	// Open opens the module with the right credentials. It may be called again once the previous backend is closed.
	Open func(t testing.TB) hsm.Backend
	// Trust is the security officer's act: a joiner's transport key may receive the wrapping key from this module.
	Trust func(t testing.TB, pkix []byte)
	// Remove takes the module away from under its users; Return brings the same one back.
	Remove, Return func(t testing.TB)

	// These tests are for modules with logins.

	// CutSessions ends the backend's sessions behind its back; the login stays.
	CutSessions func(t testing.TB, b hsm.Backend)
	// CutLogin ends the backend's sessions and its login.
	CutLogin func(t testing.TB, b hsm.Backend)
	// PIN is the right one. OpenWith is Open with another way to read it.
	PIN      string
	OpenWith func(pin func() (*hsm.Secret, error)) (hsm.Backend, error)
	// Warned says whether the module has counted a refused PIN since the last good one.
	Warned func(t testing.TB) bool
}

// Module is a Rig with its open backend and a running pool.
type Module struct {
	Rig
	Backend hsm.Backend
	*hsm.Pool
}

// onRequest is the PingEvery of a pool whose health checks run only when the test calls CheckNow. A check in the
// background would take a session, load a seed or meet a fault at a moment that depends on the machine's load.
const onRequest = 24 * time.Hour

// newEmptyModule opens a fresh module in a pool that is checked on request.
func (s Suite) newEmptyModule(t testing.TB, c hsm.PoolConfig) Module {
	t.Helper()
	c.PingEvery = onRequest
	r := s.NewRig(t)
	return Start(t, r, r.Open(t), c)
}

// newModuleWithKey opens a fresh module, and creates version 1 of the wrapping key in it.
func (s Suite) newModuleWithKey(t testing.TB, c hsm.PoolConfig) Module {
	t.Helper()
	m := s.newEmptyModule(t, c)
	fatalIfError(t, m.CreateWrappingKey(t.Context(), 1))
	return m
}

// Start puts an open backend into a pool that ends with the test.
func Start(t testing.TB, r Rig, b hsm.Backend, c hsm.PoolConfig) Module {
	t.Helper()
	if c.RecoverEvery == 0 {
		c.RecoverEvery = 100 * time.Millisecond
	}
	c.Patient = true // machines that run tests are busy
	p := hsm.NewPool(b, c)
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Errorf("closing the pool: %v", err)
		}
	})
	fatalIfError(t, p.Start(t.Context()))
	if trust := r.Trust; trust != nil { // without pings, as at a safe
		r.Trust = func(t testing.TB, pkix []byte) { _ = p.Unwatched(func() error { trust(t, pkix); return nil }) }
	}
	return Module{Rig: r, Backend: b, Pool: p}
}

// checkUntil runs health checks until the pool has a status.
func (m Module) checkUntil(t *testing.T, want hsm.Status) {
	t.Helper()
	waitUntil(t, backWithin, fmt.Sprint("the status ", want), func() bool {
		fatalIfError(t, m.CheckNow(t.Context()))
		return m.State().Status == want
	})
}

func fatalIfError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// must returns a function that gives a value, or ends the test at an error.
func must[T any](t testing.TB) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		fatalIfError(t, err)
		return v
	}
}

func bindingFor(account string) hsm.Binding {
	return hsm.Binding{Tenant: "tenant", Account: account, Credential: "c1", Version: 1}
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}

// importSeed imports a copy of raw.
func (m Module) importSeed(t testing.TB, b hsm.Binding, h hsm.Hash, raw []byte) hsm.SealedSeed {
	t.Helper()
	seed := hsm.NewSecret(append([]byte(nil), raw...))
	defer seed.Destroy()
	return must[hsm.SealedSeed](t)(m.Pool.ImportSeed(t.Context(), b, h, seed))
}

// mac computes MACs of messages of one length.
func (m Module) mac(ctx context.Context, b hsm.Binding, s hsm.SealedSeed, messages ...[]byte) ([][]byte, error) {
	macs, err := m.Pool.MAC(ctx, []hsm.Evaluation{{Binding: b, Seed: s, Messages: messages}})
	if err != nil {
		return nil, err
	}
	return macs[0], nil
}

func waitUntil(t testing.TB, limit time.Duration, what string, condition func() bool) {
	t.Helper()
	deadline := time.Now().Add(limit)
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for !condition() {
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: %s", limit, what)
		}
		<-tick.C
	}
}
