package server

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/node"
)

// failing is an engine that refuses one command of a request, when it is told to: the one after so many others. The node's own
// commands don't count.
type failing struct {
	engine.Engine
	after atomic.Int32 // 0: none
}

func (e *failing) Propose(ctx context.Context, command []byte) (engine.Result, error) {
	if ctx.Value(exchangeKey{}) != nil && e.after.Load() > 0 && e.after.Add(-1) == 0 {
		return engine.Result{}, fmt.Errorf("no leader: %w", engine.ErrNoEffect)
	}
	return e.Engine.Propose(ctx, command)
}

// A request that needs two commands never says that nothing was done, when the first one is committed. With the same
// Idempotency-Key it is completed.
func TestNothingWasDoneIsOnlySaidIfItIsTrue(t *testing.T) {
	failingEngine := &failing{}
	r := newRigWith(t, func(c *node.Config) { failingEngine.Engine, c.Engine = c.Engine, failingEngine })
	o := r.owner(t, wire.Policy{ResetByCode: true})
	raw := r.raw(t, "tenant/"+o.tenant+"/frontend/raw")
	begin := func(purpose string) string {
		x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{Purpose: purpose})
		if err != nil {
			t.Fatal(err)
		}
		return x.ID
	}
	for i, request := range []wire.Verification{
		{Code: o.code(0), SignIn: begin(wire.PurposePasswordReset)},
	} {
		body, err := wire.Marshal(request)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []struct {
			after  int32
			status int
			effect string
		}{{1, 503, wire.EffectNone}, {2, 504, wire.EffectUnknown}, {}} {
			failingEngine.after.Store(want.after)
			got := send(t, raw, "POST https://"+r.addr+"/v1/accounts/alice/verifications", string(body),
				"Content-Type", "application/json", "Idempotency-Key", fmt.Sprint("verification-", i))
			var p wire.Problem
			err := wire.Unmarshal([]byte(got.body), &p) // an answer has no status
			if err != nil || p.Status != want.status || p.Effect != want.effect ||
				got.status != max(want.status, http.StatusOK) {
				t.Errorf("%d: after %d commands: %d %s", i, want.after, got.status, got.body)
			}
		}
	}
}

func TestAcceptedCodeCountsIfItsBrowserCannotBeTrusted(t *testing.T) {
	failingEngine := &failing{}
	r := newRigWith(t, func(c *node.Config) { failingEngine.Engine, c.Engine = c.Engine, failingEngine })
	o := r.owner(t, wire.Policy{})
	signIn := o.begin(t, wire.NewSignIn{Purpose: wire.PurposeBrowser})

	failingEngine.after.Store(2)
	answer := expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, wire.Verification{
		Code: o.code(0), SignIn: signIn, Remember: true,
	}))
	if answer.Permit.IsZero() || !answer.Remembered.IsZero() {
		t.Errorf("the answer is %+v, want a permit and no remembered", answer)
	}
}
