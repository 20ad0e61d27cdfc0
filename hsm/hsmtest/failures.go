package hsmtest

import (
	"context"
	"crypto"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/hsm"
)

// Failures is a test suite that makes one kind of module call at a time fail: a PKCS#11 function with its mechanism, or
// a TPM command.
type Failures struct {
	Backend hsm.Backend
	// TakeCalls returns the kinds of the calls that the module has got since the last time.
	TakeCalls func() []string
	// Break makes a kind of call fail with the error that ErrorName names. An empty kind mends the module.
	Break     func(kind string)
	ErrorName string
	// Signature is the kind of call that computes an ECDSA signature.
	Signature string
	// Crowd has ways to make the module full or busy, by their names.
	Crowd map[string]func()
	// CountRecoveries says how often the backend has begun to recover.
	CountRecoveries func() int
}

// verdictWithin is how long the test lets a node go on reporting that it is ready after its module has begun to fail.
const verdictWithin = 20 * time.Second

// failingNode is a pool with all keys of a node.
type failingNode struct {
	Failures
	module Module
	day    uint32
}

// Run tests that a pool is ready exactly while the keys in use work.
func (f Failures) Run(t *testing.T) {
	n := &failingNode{Failures: f, day: 20_000}
	n.module = Start(t, Rig{}, f.Backend, hsm.PoolConfig{
		PingEvery: 10 * time.Millisecond, RecoverEvery: time.Millisecond,
	})
	fatalIfError(t, n.module.CreateWrappingKey(t.Context(), 1))
	for _, name := range []hsm.KeyName{hsm.KeyIdentity, hsm.KeyLog} {
		must[crypto.PublicKey](t)(n.module.CreateNodeKey(t.Context(), name))
	}

	// A node that starts with a broken key is never ready.
	keys := n.module.makeClusterKeys(t)
	n.Break(n.Signature)
	if err := n.module.InstallClusterKeys(t.Context(), keys); !errors.Is(err, hsm.ErrGone) {
		t.Errorf("installing keys that can't sign: %v, want ErrGone", err)
	}
	n.mend(t)

	t.Run("BadInput", n.testBadInput)
	t.Run("FullOrBusy", n.testFullOrBusy)
	t.Run("WithoutCallers", func(t *testing.T) {
		defer n.mend(t)
		n.Break(n.Signature)
		waitUntil(t, verdictWithin, "the module is gone", func() bool { return !n.isReady() })
	})

	n.TakeCalls()
	fatalIfError(t, errors.Join(n.useAllKeys(t.Context()), n.useDayKey(t.Context())))
	for _, kind := range slices.Compact(slices.Sorted(slices.Values(n.awaitCalls(t)))) {
		t.Run(kind, func(t *testing.T) { n.testFailingCall(t, kind) })
	}
}

func (n *failingNode) isReady() bool { return n.module.State().Status == hsm.Ready }

func (n *failingNode) mend(t *testing.T) {
	t.Helper()
	n.Break("")
	waitUntil(t, verdictWithin, "the module works again", func() bool { return n.useAllKeys(t.Context()) == nil })
}

// awaitCalls lets health checks run until they have made some hundred calls, and returns all calls that weren't taken yet.
func (n *failingNode) awaitCalls(t *testing.T) []string {
	t.Helper()
	calls := n.TakeCalls()
	want := len(calls) + 200
	waitUntil(t, time.Minute, "health checks", func() bool {
		calls = append(calls, n.TakeCalls()...)
		return len(calls) >= want
	})
	return calls
}

func (n *failingNode) testFailingCall(t *testing.T, kind string) {
	defer n.mend(t)
	n.Break(kind)
	successes := 0
	waitUntil(t, verdictWithin, "the module works, or isn't ready", func() bool {
		if successes++; n.useAllKeys(t.Context()) != nil {
			successes = 0
		}
		return successes == 3 || !n.isReady()
	})

	state := n.module.State()
	if state.Status == hsm.Ready {
		// No sign-in needs the key of a day. So its failure goes to the caller, and the node stays.
		err := n.useDayKey(t.Context())
		if t.Logf("works; the key of a day: %v", err); err != nil && !n.namesCause(err.Error()) {
			t.Errorf("want %s", n.ErrorName)
		}
		return
	}
	if t.Logf("not ready: %s", state.Reason); !n.namesCause(state.Reason) {
		t.Errorf("want %s", n.ErrorName)
	}

	recoveries := n.CountRecoveries()
	waitUntil(t, verdictWithin, "two recoveries", func() bool { return n.CountRecoveries() > recoveries+2 || n.isReady() })
	if after := n.module.State(); !after.Since.Equal(state.Since) {
		t.Error("the module was ready again while the fault lasted")
	}
}

// namesCause reports whether a reason names the injected error, or one that follows from a failed clean-up call.
func (n *failingNode) namesCause(reason string) bool {
	return strings.Contains(reason, n.ErrorName) || strings.Contains(reason, hsm.ErrFull.Error()) ||
		strings.Contains(reason, "TPM_RC_OBJECT_MEMORY") || strings.Contains(reason, "CKR_OPERATION_ACTIVE")
}

// requireNoOutage runs fn and some health checks, and fails if the module's status has changed.
func (n *failingNode) requireNoOutage(t *testing.T, fn func()) {
	t.Helper()
	before := n.module.State()
	fn()
	n.awaitCalls(t)
	if after := n.module.State(); after.Status != hsm.Ready || !after.Since.Equal(before.Since) {
		t.Errorf("the module was taken out: %+v", after)
	}
}

func (n *failingNode) testBadInput(t *testing.T) {
	ctx, m, place := t.Context(), n.module, bindingFor("ann")
	damaged := m.importSeed(t, place, hsm.SHA1, randomBytes(20))
	damaged.Blob[len(damaged.Blob)/2] ^= 1
	device := must[*ecdh.PrivateKey](t)(ecdh.P384().GenerateKey(rand.Reader))

	n.requireNoOutage(t, func() {
		refusals := map[string]error{}
		_, refusals["a damaged blob"] = m.mac(ctx, place, damaged, counterMessage(1))
		_, refusals["a short digest"] = m.Sign(ctx, hsm.KeyIdentity, []byte{1}, crypto.SHA256)
		_, refusals["a key that can't sign"] = m.Sign(ctx, hsm.KeyPepper, randomBytes(32), crypto.SHA256)
		_, refusals["an unknown pepper"] = m.PepperOfVersion(ctx, 9, [][]byte{{1}})
		_, _, refusals["a device on another curve"] = m.GenerateSeed(ctx, place, hsm.SHA1, device.PublicKey())
		for input, err := range refusals {
			if err == nil || errors.Is(err, hsm.ErrGone) {
				t.Errorf("%s: %v, want a refusal", input, err)
			}
		}
	})
}

func (n *failingNode) testFullOrBusy(t *testing.T) {
	for name, crowd := range n.Crowd {
		t.Run(name, func(t *testing.T) {
			defer n.mend(t)
			n.requireNoOutage(t, func() {
				crowd()
				_ = n.useAllKeys(t.Context()) // what fails is tested
			})
		})
	}
}

// useAllKeys does what sign-ins, enrolments, connections and the log need.
func (n *failingNode) useAllKeys(ctx context.Context) error {
	m := n.module
	_, errPepper := m.Pepper(ctx, [][]byte{{1}, make([]byte, 3000)})
	_, errCode := m.TextSent(ctx, hsm.SentCode{Message: []byte{1}, Digits: 6})
	_, errBinding := m.SnapshotMAC(ctx, []byte{1})
	failures := []error{errPepper, errCode, errBinding}

	for _, name := range []hsm.KeyName{hsm.KeyIdentity, hsm.KeyLog, hsm.KeyAuthority, hsm.KeyDeviceTrust} {
		failures = append(failures, n.useSigningKey(ctx, name))
	}
	for _, h := range []hsm.Hash{hsm.SHA1, hsm.SHA256, hsm.SHA512} {
		if err := n.useSeeds(ctx, h); !errors.Is(err, hsm.ErrHash) {
			failures = append(failures, err)
		}
	}
	return errors.Join(failures...)
}

func (n *failingNode) useSigningKey(ctx context.Context, name hsm.KeyName) error {
	signer, err := n.module.Signer(ctx, name)
	if err != nil {
		return err
	}

	var hash crypto.Hash
	if _, isECDSA := signer.Public().(*ecdsa.PublicKey); isECDSA {
		hash = crypto.SHA256
	}
	_, err = signer.Sign(nil, randomBytes(32), hash)
	return err
}

func (n *failingNode) useSeeds(ctx context.Context, h hsm.Hash) error {
	place := bindingFor("ann")
	device, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	if _, _, err := n.module.GenerateSeed(ctx, place, h, device.PublicKey()); err != nil {
		return err
	}

	sealed, _, err := n.module.RevealSeed(ctx, place, h)
	if err == nil {
		_, err = n.module.mac(ctx, place, sealed, counterMessage(1))
	}
	return err
}

func (n *failingNode) useDayKey(ctx context.Context) error {
	n.day++
	key, err := n.module.CreateDayKey(ctx, n.day)
	if err != nil {
		return err
	}

	sealed, err := key.Seal([]byte("settings"))
	if err == nil {
		_, err = n.module.OpenDay(ctx, n.day, sealed)
	}
	return errors.Join(err, n.module.DestroyDayKey(ctx, n.day))
}
