package server

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// restoredEngine gives a node the record of an epoch, when the test has begun one. The machine doesn't see it. So it would accept
// every right code that reaches it, and charge every wrong one.
type restoredEngine struct {
	engine.Engine
	epoch atomic.Pointer[account.Epoch]
}

func (e *restoredEngine) Get(key []byte) ([]byte, error) {
	if epoch := e.epoch.Load(); epoch != nil && string(key) == "c/epoch" {
		return machine.Encode(*epoch), nil
	}
	return e.Engine.Get(key)
}

func TestACodeThatARestoreMayHaveSpentIsNeitherComparedNorCharged(t *testing.T) {
	m, restored := &comparisons{}, &restoredEngine{}
	r := newRigWith(t, func(c *node.Config) { m.Module, restored.Engine, c.Pool, c.Engine = c.Pool, c.Engine, m, restored })
	o := r.owner(t, wire.Policy{TellSpent: true})
	epoch := account.Epoch{Number: 2, Gap: r.Time()}
	restored.epoch.Store(&epoch)

	want := wire.Answer{Outcome: wire.TooSoon, RetryAt: node.Moment(epoch.CodesFrom(30))}
	if wait := time.Until(want.RetryAt); wait < 5*time.Minute || wait > 390*time.Second {
		t.Errorf("codes work again in %v", wait)
	}
	same := func(what string, a *wire.Answer, err error) {
		t.Helper()
		if err != nil || a.Outcome != want.Outcome || !a.RetryAt.Equal(want.RetryAt) || a.Entry != 0 || a.Receipt != "" {
			t.Errorf("%s: %+v, %v", what, a, err)
		}
	}
	for _, code := range []wire.Secret{o.code(1), wrong(o.code(1))} {
		for _, name := range []string{o.name, "nobody"} {
			for what, v := range map[string]wire.Verification{
				"a code":              {Code: code, Receipt: true},
				"of one credential":   {Code: code, Credential: o.device},
				"of no credential":    {Code: code, Credential: strings.Repeat("a", 16)},
				"behind the password": {PasswordAndCode: wire.NewSecret("secret" + code.Reveal())},
			} {
				a, err := o.Verify(client.WithIdempotencyKey(t.Context(), "again"), name, v)
				same(name+", "+what, a, err)
			}
		}
		a, err := o.ConfirmCredential(t.Context(), o.name, o.device, wire.Confirmation{Codes: []wire.Secret{code, o.code(2)}})
		same("two codes in a row", a, err)
	}
	if made, failures := m.made.Load(), o.account(t).Failures; made != 0 || failures != 0 {
		t.Errorf("%d codes were compared, and %d charged", made, failures)
	}
	restored.epoch.Store(nil) // the same request, when its time has come
	expect(t, wire.Accepted)(o.Verify(client.WithIdempotencyKey(t.Context(), "again"), o.name, wire.Verification{Code: o.code(1)}))
}
