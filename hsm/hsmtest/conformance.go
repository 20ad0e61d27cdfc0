// Package hsmtest tests that a hardware module keeps the contract of hsm.Backend.
package hsmtest

import (
	"context"
	"crypto/rand"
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
	t.Run("Vectors", s.vectors)
	t.Run("SeedLengths", s.seedLengths)
	t.Run("LongMessages", s.longMessages)
	t.Run("Matching", s.matching)
	t.Run("SentCodes", s.sentCodes)
	t.Run("Binding", s.binding)
	t.Run("Envelope", s.envelope)
	t.Run("Reveal", s.reveal)
	t.Run("Birth", s.birth)
	t.Run("ClusterKeys", s.clusterKeys)
	t.Run("NodeKeys", s.nodeKeys)
	t.Run("DayKeys", s.dayKeys)
	t.Run("Transfer", s.transfer)
	t.Run("Versions", s.versions)
	t.Run("BackupKeys", s.backupKeys)
	t.Run("Resealing", s.resealing)
	t.Run("Pings", s.pings)
	t.Run("Concurrency", s.concurrency)
	t.Run("Resident", s.resident)
	t.Run("Removal", s.removal)
	t.Run("RemovalUnderLoad", s.removedUnderLoad)
	if s.NoSHA512 {
		t.Run("NoSHA512", s.noSHA512)
	}
	if s.Logins {
		t.Run("LostSessions", s.lostSessions)
		t.Run("LostSessionsUnderLoad", s.lostUnderLoad)
		t.Run("LostLogin", s.lostLogin)
		t.Run("WrongPIN", s.wrongPIN)
		t.Run("ChangedPIN", s.changedPIN)
	}
}

// Rig is one fresh module, and what a test may do to it from outside.
type Rig struct {
	// Open opens the module with what it needs to open; again after the backend before is closed.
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

// Module is a rig in use.
type Module struct {
	Rig
	Backend hsm.Backend
	*hsm.Pool
}

// bare opens a fresh module in a pool.
func (s Suite) bare(t testing.TB, c hsm.PoolConfig) Module {
	t.Helper()
	r := s.NewRig(t)
	return Start(t, r, r.Open(t), c)
}

// born is a module at which a cluster was born.
func (s Suite) born(t testing.TB, c hsm.PoolConfig) Module {
	t.Helper()
	m := s.bare(t, c)
	check(t, m.CreateWrappingKey(t.Context(), 1))
	return m
}

// Start puts an open backend into a pool that ends with the test.
func Start(t testing.TB, r Rig, b hsm.Backend, c hsm.PoolConfig) Module {
	t.Helper()
	if c.RecoverEvery == 0 {
		c.RecoverEvery = 100 * time.Millisecond
	}
	p := hsm.NewPool(b, c)
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Errorf("closing the pool: %v", err)
		}
	})
	check(t, p.Start(t.Context()))
	if trust := r.Trust; trust != nil { // without pings, as at a safe
		r.Trust = func(t testing.TB, pkix []byte) { _ = p.Unwatched(func() error { trust(t, pkix); return nil }) }
	}
	return Module{Rig: r, Backend: b, Pool: p}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ok gives a value that came without an error.
func ok[T any](t testing.TB) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		check(t, err)
		return v
	}
}

func binding(account string) hsm.Binding {
	return hsm.Binding{Tenant: "tenant", Account: account, Credential: "c1", Version: 1}
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}

// importSeed passes the import door with a copy of raw.
func (m Module) importSeed(t testing.TB, b hsm.Binding, h hsm.Hash, raw []byte) hsm.SealedSeed {
	t.Helper()
	seed := hsm.NewSecret(append([]byte(nil), raw...))
	defer seed.Destroy()
	return ok[hsm.SealedSeed](t)(m.Pool.ImportSeed(t.Context(), b, h, seed))
}

// mac computes MACs of messages of one length.
func (m Module) mac(ctx context.Context, b hsm.Binding, s hsm.SealedSeed, messages ...[]byte) ([][]byte, error) {
	macs, err := m.Pool.MAC(ctx, []hsm.Evaluation{{Binding: b, Seed: s, Messages: messages}})
	if err != nil {
		return nil, err
	}
	return macs[0], nil
}

// until waits for a condition.
func until(t testing.TB, limit time.Duration, what string, condition func() bool) {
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
