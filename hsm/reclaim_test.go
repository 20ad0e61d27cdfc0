package hsm_test

import (
	"fmt"
	"os"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/hsm/otp"
	"strongroom.internal/hsm/pkcs11"
)

func TestMain(m *testing.M) { os.Exit(softhsm.Run(m)) }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// busyToken is a SoftHSM token with more accounts than stay loaded.
type busyToken struct {
	*hsm.Pool
	attempts   []*hsm.Attempt // one for each account, with a correct code
	pinReads   atomic.Int32
	hasLostPIN atomic.Bool
}

func newBusyToken(t testing.TB, settings hsm.PoolConfig) *busyToken {
	ctx, token := t.Context(), &busyToken{}
	config := softhsm.New(t).Config(softhsm.User)
	config.PIN = func() (*hsm.Secret, error) {
		token.pinReads.Add(1)
		if token.hasLostPIN.Load() {
			return nil, os.ErrNotExist
		}
		return hsm.NewSecret([]byte(softhsm.UserPIN)), nil
	}
	backend, err := pkcs11.Open(ctx, config)
	check(t, err)
	token.Pool = hsmtest.Start(t, hsmtest.Rig{}, backend, settings).Pool

	check(t, token.CreateWrappingKey(ctx, 1))
	pepper, err := token.GenerateClusterKey(ctx, hsm.KeyPepper, 1)
	check(t, err)
	check(t, token.InstallClusterKeys(ctx, []hsm.SealedKey{pepper}))

	code, err := otp.ParseCode("254676") // RFC 4226, Appendix D, count 5
	check(t, err)
	for i := range 100 {
		place := hsm.Binding{Tenant: "tenant", Account: fmt.Sprint(i), Credential: "token", Version: 1}
		sealed, err := token.ImportSeed(ctx, place, hsm.SHA1, hsm.NewSecret([]byte("12345678901234567890")))
		check(t, err)
		token.attempts = append(token.attempts, &hsm.Attempt{
			Tenant: place.Tenant, Account: place.Account, Codes: []otp.Code{code}, Typed: []byte("uses the pepper"),
			Records: []hsm.RecordWindow{{
				Credential: place.Credential, Version: 1, Seed: sealed, Steps: []otp.Step{5},
				Params: otp.Params{Mode: otp.HOTP, Hash: otp.SHA1, Digits: 6},
			}},
		})
	}
	return token
}

// verifyCode fails the test unless the code of the nth account is accepted. It returns that account.
func (token *busyToken) verifyCode(t testing.TB, n int) (account string) {
	attempt := token.attempts[n%len(token.attempts)]
	if matched, err := token.Match(t.Context(), attempt); err != nil || len(matched.Records) != 1 {
		t.Errorf("a correct code gives %+v, %v", matched, err)
	}
	return attempt.Account
}

func TestRestartOfSoftHSMRejectsNoCode(t *testing.T) {
	usual := *hsm.LoadsPerRestart
	*hsm.LoadsPerRestart = 50
	t.Cleanup(func() { *hsm.LoadsPerRestart = usual })
	token := newBusyToken(t, hsm.PoolConfig{PingEvery: time.Millisecond, Sessions: 2})
	t.Run("with its PIN", token.verifyThroughRestarts)

	check(t, token.Unwatched(func() error { token.hasLostPIN.Store(true); return nil }))
	t.Run("after the PIN's file was removed", token.verifyThroughRestarts)
}

func (token *busyToken) verifyThroughRestarts(t *testing.T) {
	token.pinReads.Store(0)
	readySince := token.State().Since

	const want = 20
	deadline := time.Now().Add(2 * time.Minute)
	var callers sync.WaitGroup
	for caller := range 8 {
		callers.Go(func() {
			for n := 10 * caller; token.pinReads.Load() < want && !t.Failed() && time.Now().Before(deadline); n++ {
				// Forget may wait for its session during a restart, after which its handle can name another key.
				token.Forget("tenant", token.verifyCode(t, n))
			}
		})
	}
	callers.Wait()

	if state := token.State(); token.pinReads.Load() < want || state.Since != readySince {
		t.Errorf("after %d of %d reads of the PIN, the module is %+v", token.pinReads.Load(), want, state)
	}
}

// BenchmarkMemoryOfSoftHSM prints the peak memory after each 50,000 codes. Run it with -benchtime 300000x, and with
// the GLIBC_TUNABLES of strongroom-module.service.
func BenchmarkMemoryOfSoftHSM(b *testing.B) {
	token := newBusyToken(b, hsm.PoolConfig{})
	for n := 1; b.Loop(); n++ {
		token.verifyCode(b, n)
		if n%50_000 == 0 {
			status, err := os.ReadFile("/proc/self/status")
			check(b, err)
			b.Logf("%d codes, %s", n, regexp.MustCompile(`VmHWM.*`).Find(status))
		}
	}
}
