package tpm_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

func TestEachCommandFailsInTurn(t *testing.T) {
	kindOf := func(command tpm2.TPMCC) string { return fmt.Sprintf("%#x", uint32(command)) }
	var codes atomic.Pointer[map[string]tpm2.TPMRC]
	failWith := func(kind string, code tpm2.TPMRC) { codes.Store(&map[string]tpm2.TPMRC{kind: code}) }
	failWith("", tpm2.TPMRCSuccess)
	k := swtpm.New(t).Refusing(t, func(command tpm2.TPMCC) tpm2.TPMRC { return (*codes.Load())[kindOf(command)] })

	var connections atomic.Int32
	config := configOf(k)
	config.PIN = func() (*hsm.Secret, error) {
		connections.Add(1)
		return hsm.NewSecret([]byte("0123456789abcdef")), nil
	}
	backend, err := tpm.Open(t.Context(), config)
	check(t, err)

	hsmtest.Failures{
		Backend: backend,
		TakeCalls: func() (kinds []string) {
			for _, command := range k.Commands() {
				kinds = append(kinds, kindOf(command))
			}
			return kinds
		},
		Break:     func(kind string) { failWith(kind, tpm2.TPMRCDisabled) },
		ErrorName: "TPM_RC_DISABLED",
		Signature: kindOf(tpm2.TPMCCSign),
		Crowd: map[string]func(){
			"no sessions": func() { failWith(kindOf(tpm2.TPMCCStartAuthSession), tpm2.TPMRCSessionHandles) },
			"no memory":   func() { failWith(kindOf(tpm2.TPMCCLoadExternal), tpm2.TPMRCObjectMemory) },
		},
		CountRecoveries: func() int { return int(connections.Load()) },
	}.Run(t)
}

func TestTPMWithoutSHA1IsRefused(t *testing.T) {
	for name, chip := range map[string]swtpm.Chip{
		"no SHA-1": quick("AMD", func(c *swtpm.Chip) { c.NoSHA1 = true }),
		"no HMAC":  quick("AMD", func(c *swtpm.Chip) { c.NoSHA1HMAC = true }),
	} {
		t.Run(name, func(t *testing.T) {
			whole := swtpm.New(t)
			f, lacking := thiefAt(t, whole), whole.As(t, chip)
			before := f.contents()
			_, err := tpm.Open(t.Context(), configOf(lacking))
			if !errors.Is(err, hsm.ErrUnfit) || !strings.Contains(err.Error(), "HMAC-SHA-1") {
				t.Errorf("opening it: %v", err)
			}
			if after := f.contents(); !slices.Equal(before, after) {
				t.Errorf("the TPM had %v, and has %v", before, after)
			}

			// A TPM that is in a cluster can lose SHA-1 with an update.
			m := hsmtest.Start(t, rigOf(whole), open(t, whole), hsm.PoolConfig{})
			check(t, errors.Join(m.CreateWrappingKey(t.Context(), 1), m.Close()))
			if _, err := tpm.Open(t.Context(), configOf(lacking)); !errors.Is(err, hsm.ErrUnfit) {
				t.Errorf("opening it with a wrapping key: %v", err)
			}
		})
	}
}

func TestPoolDoesNotStartWithoutItsSelfTest(t *testing.T) {
	m, f := newVictim(t)
	check(t, m.Close())
	k := f.chip.Refusing(t, func(command tpm2.TPMCC) tpm2.TPMRC {
		return map[tpm2.TPMCC]tpm2.TPMRC{tpm2.TPMCCCreate: tpm2.TPMRCDisabled}[command]
	})

	pool := hsm.NewPool(open(t, k), hsm.PoolConfig{})
	defer pool.Close()
	if err := pool.Start(t.Context()); !errors.Is(err, hsm.ErrGone) {
		t.Errorf("a TPM that seals no seed: %v, want ErrGone", err)
	}
}

func TestTPMThatKeepsALeftoverObjectIsNotOpened(t *testing.T) {
	whole := swtpm.New(t)
	leftover := tpm2.CreatePrimary{PrimaryHandle: tpm2.TPMRHOwner, InPublic: tpm2.New2B(tpm2.ECCSRKTemplate)}
	_, err := leftover.Execute(thiefAt(t, whole).tpm)
	check(t, err)

	var flushes atomic.Int32
	k := whole.Refusing(t, func(command tpm2.TPMCC) tpm2.TPMRC {
		if command == tpm2.TPMCCFlushContext && flushes.Add(1) == 1 {
			return tpm2.TPMRCDisabled
		}
		return tpm2.TPMRCSuccess
	})

	if _, err := tpm.Open(t.Context(), configOf(k)); !errors.Is(err, tpm2.TPMRCDisabled) {
		t.Errorf("opening it: %v, want the error of the flush", err)
	}
	check(t, open(t, k).Close())
}

// Without the resource manager, the objects of a killed process stay. Unsealing a PIN needs two of the three slots.
func TestSealedPINOpensAfterAKill(t *testing.T) {
	k := swtpm.New(t)
	raw := thiefAt(t, k).tpm
	loadTwoObjects := func() error {
		create := tpm2.CreatePrimary{PrimaryHandle: tpm2.TPMRHOwner, InPublic: tpm2.New2B(tpm2.ECCSRKTemplate)}
		_, errFirst := create.Execute(raw)
		_, errSecond := create.Execute(raw)
		return errors.Join(errFirst, errSecond)
	}
	check(t, loadTwoObjects())

	config := configOf(k)
	config.PIN = func() (*hsm.Secret, error) { return hsm.NewSecret([]byte("0123456789abcdef")), loadTwoObjects() }
	backend, err := tpm.Open(t.Context(), config)
	check(t, err)
	check(t, backend.Close())
}

func TestTrialsSealToADeviceThroughTheResourceManager(t *testing.T) {
	whole := swtpm.New(t)
	direct := whole.Refusing(t, func(command tpm2.TPMCC) tpm2.TPMRC {
		return map[tpm2.TPMCC]tpm2.TPMRC{tpm2.TPMCCDuplicate: tpm2.TPMRCDisabled}[command]
	})

	_, err := tpm.CheckNewNode(t.Context(), configOf(provideDevices(t, direct, whole)), func() {})
	check(t, err)
}

func TestOpeningTheResourceManagerKeepsTheSessionOfANode(t *testing.T) {
	k := swtpm.New(t)
	provideDevices(t, k, k)
	_, flushSession, err := tpm2.PolicySession(thiefAt(t, k).tpm, tpm2.TPMAlgSHA256, 16)
	check(t, err)

	check(t, open(t, &swtpm.TPM{Path: managedPath}).Close())
	if err := flushSession(); err != nil {
		t.Errorf("the session is gone: %v", err)
	}
}
