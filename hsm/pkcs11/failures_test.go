//go:build e2e || race

package pkcs11_test

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	raw "github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/tests/long"
)

// traceVariable names the file in which the shim lists calls.
const traceVariable = "STRONGROOM_TRACE"

// rerunWithFailures runs the test on the shim, and returns true, unless this is that run.
func rerunWithFailures(t *testing.T, profiles ...string) bool {
	t.Helper()
	if os.Getenv(traceVariable) != "" {
		return false
	}
	for _, profile := range profiles {
		trace, fault := filepath.Join(t.TempDir(), "trace"), filepath.Join(t.TempDir(), "fault")
		check(t, os.WriteFile(trace, nil, 0o600))
		t.Log(onShim(t, "^"+t.Name()+"$", traceVariable+"="+trace, faultVariable+"="+fault, "STRONGROOM_PROFILE="+profile))
	}
	return true
}

func orderFault(t *testing.T, format string, values ...any) {
	t.Helper()
	check(t, os.WriteFile(os.Getenv(faultVariable), fmt.Appendf(nil, format, values...), 0o600))
}

func TestEachKindOfCallFailsInTurn(t *testing.T) {
	if rerunWithFailures(t, []string{"", "luna"}[:long.Times(1, 2)]...) {
		return
	}
	trace, err := os.Open(os.Getenv(traceVariable))
	check(t, err)
	defer trace.Close()

	var recoveries int
	var unread string
	takeCalls := func() []string {
		more, err := io.ReadAll(trace)
		check(t, err)
		unread += string(more)
		lines := unread[:strings.LastIndex(unread, "\n")+1]
		unread = unread[len(lines):]
		recoveries += strings.Count(lines, "C_Finalize")
		return strings.Fields(lines)
	}
	failWith := func(kind string, code uint) { orderFault(t, "failing %s %#x", kind, code) }

	hsmtest.Failures{
		Backend:   newToken(t).Open(t),
		TakeCalls: takeCalls,
		Break:     func(kind string) { failWith(kind, raw.CKR_FUNCTION_FAILED) },
		ErrorName: "CKR_FUNCTION_FAILED",
		Signature: fmt.Sprintf("C_Sign/%#x", raw.CKM_ECDSA),
		Crowd: map[string]func(){
			"no sessions":   func() { failWith("C_OpenSession", raw.CKR_SESSION_COUNT) },
			"little memory": func() { failWith("C_DeriveKey/0x1050", raw.CKR_DEVICE_MEMORY) },
		},
		CountRecoveries: func() int { takeCalls(); return recoveries },
	}.Run(t)
}

// The seeds of callers fill this module, and it says so with a code that we don't know.
func TestKeyTestsMakeRoomInASmallModule(t *testing.T) {
	if rerunWithFailures(t, "small") {
		return
	}
	ctx, k := t.Context(), newToken(t)
	m := hsmtest.Start(t, k.rig(), k.Open(t), hsm.PoolConfig{Resident: 1000})
	check(t, m.CreateWrappingKey(ctx, 1))
	pepper, err := m.GenerateClusterKey(ctx, hsm.KeyPepper, 1)
	check(t, err)
	place := hsm.Binding{Tenant: "t", Account: "a", Credential: "c", Version: 1}

	for err == nil {
		var sealed hsm.SealedSeed
		if sealed, _, err = m.GenerateSeed(ctx, place, hsm.SHA1, nil); err == nil {
			_, err = m.MAC(ctx, []hsm.Evaluation{{Binding: place, Seed: sealed, Messages: [][]byte{{1}}}})
		}
		place.Account = "b"
	}
	m.Forget("t", "a")                                           // makes room for the pepper
	check(t, m.InstallClusterKeys(ctx, []hsm.SealedKey{pepper})) // runs all tests
}

// expireSessions has the module close each session that nobody uses while wait runs.
func expireSessions(t *testing.T, k token, wait func()) {
	t.Helper()
	p, slot := k.raw(t)
	witness, err := p.OpenSession(slot, raw.CKF_SERIAL_SESSION)
	check(t, err)
	wait()

	orderFault(t, "expired %d", witness)
	defer orderFault(t, "")
	if _, err := p.GetSessionInfo(witness); err == nil {
		t.Fatal("the module hasn't closed an idle session")
	}
}

// awaitWholePing returns when a ping has begun and ended. Each ping records how long it took.
func awaitWholePing(pool *hsm.Pool) {
	tick := time.Tick(time.Millisecond)
	for range 2 { // the first one may have begun earlier
		for took := pool.State().Check; pool.State().Check == took; {
			<-tick
		}
	}
}

func TestIdleSessionsHeal(t *testing.T) {
	if rerunWithFailures(t, "") {
		return
	}
	ctx, k := t.Context(), newToken(t)
	m := hsmtest.Start(t, k.rig(), k.Open(t), hsm.PoolConfig{Sessions: 1, PingEvery: 10 * time.Millisecond})
	check(t, m.CreateWrappingKey(ctx, 1))
	pepper, err := m.GenerateClusterKey(ctx, hsm.KeyPepper, 1)
	check(t, err)
	check(t, m.InstallClusterKeys(ctx, []hsm.SealedKey{pepper}))
	usePepper := func() error {
		_, err := m.Pepper(ctx, [][]byte{{1}})
		return err
	}

	expireSessions(t, k, func() { awaitWholePing(m.Pool) })
	if err := usePepper(); err != nil || m.State().Recoveries > 0 {
		t.Errorf("pings haven't kept the cluster's keys: %v, %+v", err, m.State())
	}

	transport, err := m.CreateResealingKey(ctx)
	check(t, err)
	m.Trust(t, transport)
	expireSessions(t, k, func() { awaitWholePing(m.Pool) })
	check(t, m.StartResealing(ctx)) // which is never repeated

	// A module may not count a ping as a use.
	p, _ := k.raw(t)
	check(t, m.Unwatched(func() error { return p.CloseSession(pkcs11.Keeper(m.Backend.(*pkcs11.Backend))) }))
	for deadline, tick := time.Now().Add(20*time.Second), time.Tick(10*time.Millisecond); usePepper() != nil; <-tick {
		if time.Now().After(deadline) {
			t.Fatalf("the cluster's keys haven't come back: %v", usePepper())
		}
	}
}

// The portal opens its module again after any failure, and repeats the signature.
func TestSigningModuleOpensAgainAfterItsSessionWasClosed(t *testing.T) {
	if rerunWithFailures(t, "") {
		return
	}
	k := newToken(t)
	module, err := pkcs11.OpenSigningModule(k.Config(softhsm.User))
	check(t, err)
	key, err := module.CreateKey(x509.ECDSA)
	check(t, err)

	expireSessions(t, k, func() {})
	if _, err := key.Sign(nil, make([]byte, 32), crypto.SHA256); !errors.Is(err, hsm.ErrGone) {
		t.Errorf("signing without a login: %v, want ErrGone", err)
	}
	check(t, module.Close())

	module, err = pkcs11.OpenSigningModule(k.Config(softhsm.User))
	check(t, err)
	defer module.Close()
	keys, err := module.ListKeys()
	check(t, err)
	_, err = keys[0].Sign(nil, make([]byte, 32), crypto.SHA256)
	check(t, err)
}

// HSMs write each of these calls into their audit logs.
func TestIdlePoolMakesAndDestroysNoKeys(t *testing.T) {
	if rerunWithFailures(t, "") {
		return
	}
	ctx, k := t.Context(), newToken(t)
	m := hsmtest.Start(t, k.rig(), k.Open(t), hsm.PoolConfig{PingEvery: time.Millisecond})
	check(t, m.CreateWrappingKey(ctx, 1))
	authority, err := m.GenerateClusterKey(ctx, hsm.KeyAuthority, 1)
	check(t, err)
	check(t, m.InstallClusterKeys(ctx, []hsm.SealedKey{authority}))
	awaitWholePing(m.Pool)

	before, err := os.ReadFile(os.Getenv(traceVariable))
	check(t, err)
	for range 50 { // enough for each key test to have its turn
		awaitWholePing(m.Pool)
	}
	after, err := os.ReadFile(os.Getenv(traceVariable))
	check(t, err)

	calls := string(after[len(before):])
	keyCalls := regexp.MustCompile(`C_(Generate|Derive|Wrap|Unwrap)Key|C_(Create|Copy|Destroy)Object`)
	if found := keyCalls.FindAllString(calls, 10); found != nil {
		t.Errorf("an idle pool has called %v", found)
	}
	if !strings.Contains(calls, fmt.Sprintf("C_Sign/%#x", raw.CKM_ECDSA)) {
		t.Error("an idle pool hasn't tested its signing key")
	}
}
