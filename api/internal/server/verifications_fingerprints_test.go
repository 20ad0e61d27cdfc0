package server

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/hsm"
)

// keyRecorder is a module that notes under which keys it makes MACs of what was typed. 0 is the pepper.
type keyRecorder struct {
	node.Module
	mu   sync.Mutex // guards keys
	keys []uint32
}

func (m *keyRecorder) record(key uint32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.keys = append(m.keys, key)
}

func (m *keyRecorder) Pepper(ctx context.Context, messages [][]byte) ([][]byte, error) {
	m.record(0)
	return m.Module.Pepper(ctx, messages)
}

func (m *keyRecorder) Match(ctx context.Context, a *hsm.Attempt) (hsm.Matched, error) {
	if a.Typed != nil {
		m.record(a.TypedKey)
	}
	return m.Module.Match(ctx, a)
}

// takeKeys returns each key that was used since the last call, once.
func (m *keyRecorder) takeKeys() []uint32 {
	m.mu.Lock()
	defer m.mu.Unlock()
	keys := slices.Compact(slices.Sorted(slices.Values(m.keys)))
	m.keys = nil
	return keys
}

// keyChangeRig is a node whose key for fingerprints a test changes.
type keyChangeRig struct {
	*rig
	engine *behind
	module *keyRecorder
}

func newKeyChangeRig(t *testing.T) *keyChangeRig {
	t.Helper()
	r := &keyChangeRig{}
	r.rig = newRigWith(t, func(c *node.Config) {
		r.engine, r.module = &behind{Engine: c.Engine, seen: map[string][]byte{}}, &keyRecorder{Module: c.Pool}
		c.Engine, c.Pool = r.engine, r.module
	})
	return r
}

// changeKey makes a key the present one, by a rotation of the wrapping key. A new node has key 1. Versions in between
// are approved and never become active.
func (r *keyChangeRig) changeKey(t *testing.T, key uint32) {
	t.Helper()
	nodes, err := node.View(r.Node.Node, machine.State.KeyHolders)
	if err != nil {
		t.Fatal(err)
	}
	wrapping, err := node.View(r.Node.Node, machine.State.Wrapping)
	if err != nil {
		t.Fatal(err)
	}
	safe := nodes[0].Key // the node's own token
	for version := wrapping.Active + 1; version <= key; version++ {
		rotation := &machine.RotateKey{Version: version, Nodes: nodes, Safe: safe, Was: safe}
		if _, err := r.CommitCluster(t.Context(), machine.Command{Actor: "spiffe://test/operator/olga", RotateKey: rotation}); err != nil {
			t.Fatal(err)
		}
	}
	for version := wrapping.Active + 1; version <= key; version++ {
		if err := r.module.Module.(*hsm.Pool).CreateWrappingKey(t.Context(), version); err != nil {
			t.Fatal(err)
		}
	}
	nodetest.Eventually(t, func() error {
		present, err := node.View(r.Node.Node, machine.State.FingerprintKey)
		if err == nil && present != key {
			err = fmt.Errorf("the fingerprint key is still %d", present)
		}
		return err
	})
}

func (o *owner) verifyWithKey(t *testing.T, idempotencyKey string, code wire.Secret) (*wire.Answer, error) {
	return o.Verify(client.WithIdempotencyKey(t.Context(), idempotencyKey), o.name, wire.Verification{Code: code})
}

func TestRetryIsNotChargedAgainAfterTheFingerprintKeyChanges(t *testing.T) {
	r := newKeyChangeRig(t)
	for _, key := range []uint32{2, 4} {
		earlier, later := r.owner(t, wire.Policy{}), r.owner(t, wire.Policy{})
		rightCodes := map[*owner]wire.Secret{earlier: earlier.code(0), later: later.code(0)}
		sendBoth := func(o *owner) {
			t.Helper()
			expect(t, wire.Accepted)(o.verifyWithKey(t, "right", rightCodes[o]))
			expect(t, wire.Wrong)(o.verifyWithKey(t, "wrong", wrong(rightCodes[o])))
		}
		sendBoth(earlier)
		r.engine.cutOff(func() {
			r.changeKey(t, key)
			sendBoth(later)
		})
		sendBoth(later) // at a node that knows neither of the new key nor of the first tries
		sendBoth(earlier)

		for o, right := range rightCodes {
			expect(t, wire.Wrong)(o.verifyWithKey(t, "saved", wrong(right)))
			problem(t, errorOf(o.verifyWithKey(t, "right", wrong(right))), "idempotency-key-reused")
			if failures := o.account(t).Failures; failures != 1 {
				t.Errorf("with key %d, one wrong code has counted %d times", key, failures)
			}
		}
	}
}

func TestOnlyPlainCodesHaveFingerprintsOutsideTheHardware(t *testing.T) {
	r := newKeyChangeRig(t)
	for _, key := range []uint32{1, 2} {
		if key > 1 {
			r.changeKey(t, key)
		}
		o := r.owner(t, wire.Policy{AllowAppPasswords: true})
		signIn, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{})
		if err != nil {
			t.Fatal(err)
		}
		withPassword := func(code wire.Secret) wire.Secret { return wire.NewSecret("a password" + code.Reveal()) }
		for _, c := range []struct {
			name    string
			proof   wire.Verification
			outcome string
			key     uint32
		}{
			{"a wrong code", wire.Verification{Code: wrong(o.code(0))}, wire.Wrong, key},
			{"a wrong code in a sign-in", wire.Verification{Code: wire.NewSecret("000001"), SignIn: signIn.ID}, wire.Wrong, key},
			{"a right code in a sign-in", wire.Verification{Code: o.code(0), SignIn: signIn.ID}, wire.Accepted, key},
			{"a right code", wire.Verification{Code: o.code(1)}, wire.Accepted, key},
			{"a password with a code", wire.Verification{PasswordAndCode: withPassword(wrong(o.code(0)))}, wire.Wrong, 0},
			{"an app password", wire.Verification{AppPassword: wire.NewSecret("abcd-efgh-ijkm-npqr")}, wire.Wrong, 0},
			{"a backup code", wire.Verification{BackupCode: wire.NewSecret("2bcd-efgh-jkmn-pqrs")}, wire.Wrong, 0},
		} {
			r.module.takeKeys()
			expect(t, c.outcome)(o.Verify(t.Context(), o.name, c.proof))
			if used := r.module.takeKeys(); slices.ContainsFunc(used, func(used uint32) bool { return used != c.key }) || c.key != 0 && len(used) == 0 {
				t.Errorf("%s has MACs under the keys %v, want %d", c.name, used, c.key)
			}
		}
	}
}

// A gateway may send one code to several nodes at once. Each takes it for right, and all but the first find it spent.
func TestCodeThatAnotherNodeHasJustSpentCountsOnce(t *testing.T) {
	r := newKeyChangeRig(t)
	for _, inSignIn := range []bool{false, true} {
		o := r.owner(t, wire.Policy{TellSpent: true})
		proofs := slices.Repeat([]wire.Verification{{Code: o.code(0)}}, 3)
		for i := 0; inSignIn && i < len(proofs); i++ {
			signIn, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{})
			if err != nil {
				t.Fatal(err)
			}
			proofs[i].SignIn = signIn.ID
		}
		o.account(t) // the node that is cut off knows this state
		r.engine.cutOff(func() { expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, proofs[0])) })
		for _, proof := range proofs[1:] {
			expect(t, wire.Spent)(o.Verify(t.Context(), o.name, proof))
		}
		if failures := o.account(t).Failures; failures != 1 {
			t.Errorf("in a sign-in: %t. One spent code has counted %d times", inSignIn, failures)
		}
	}
}
