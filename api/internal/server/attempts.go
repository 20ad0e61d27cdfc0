package server

import (
	"context"
	"errors"
	"time"

	"strongroom.internal/api/internal/attempt"
	"strongroom.internal/api/internal/permit"
	"strongroom.internal/api/patience"
	"strongroom.internal/cluster/account"
)

// maxPaused is the maximum number of answers that are delayed at once, which limits their memory. Further answers
// aren't delayed.
const maxPaused = 4096

func (a *API) newAttempt(c *call) attempt.Attempt {
	return attempt.Attempt{Node: a.node, Caller: c.Caller, Account: c.Account, IdempotencyKey: c.IdempotencyKey}
}

// runAttempt checks a proof for the call's account. It delays its return if somebody seems to be guessing at many
// accounts of the tenant.
func (a *API) runAttempt(ctx context.Context, c *call, proof attempt.Proof) (account.Result, error) {
	judged := a.newAttempt(c)
	if a.node.Queue != nil {
		judged.AwaitTurn = func(state *account.State, isRepeat bool) (func(), error) {
			leave, err := a.awaitAttemptsTurn(ctx, state, isRepeat)
			if err == nil && !isRepeat {
				c.finisher.ignoreCaller()
			}
			return leave, err
		}
		defer a.reportModuleWait(exchangeFromContext(ctx))
	}

	verdict, err := judged.Run(ctx, proof)
	c.finisher.followCaller()
	c.position = verdict.Position
	recordCommandEffect(ctx, verdict.Result, err)
	if errors.Is(err, attempt.ErrPasskeyRequired) {
		err = errPasskeyRequired
	}
	if err != nil {
		return verdict.Result, err
	}

	delay, warn := a.guesses.Record(c.Tenant, verdict, time.Now())
	if warn {
		a.log.Warn("somebody may be trying a few codes on each of many accounts: answers about them are slow now", "tenant", c.Tenant)
	}
	if delay {
		a.delayAnswer(ctx, c.Tenant)
	}
	return verdict.Result, nil
}

// setProofMAC lets the cluster recognise the second click of a double click. The parts are a secret of the browser's
// session, and the proof. It does nothing while the cluster has nodes that wouldn't know the MAC.
func (a *API) setProofMAC(ctx context.Context, c *call, parts ...string) error {
	hasLevel, err := a.hasPermitLevel(ctx)
	if !hasLevel {
		return err
	}

	key, _, err := a.readPermitKey(ctx)
	if err != nil {
		return err
	}
	c.ProofMAC = string(key.ProofMAC(permit.Owner{Tenant: c.Tenant, Account: c.Account}, parts...))
	return nil
}

// runTypedAttempt calls runAttempt for a secret that was typed or sent as text. evaluate checks it, and fills in the
// command.
func (a *API) runTypedAttempt(ctx context.Context, c *call, text string, evaluate attempt.Func) (account.Result, error) {
	return a.runAttempt(ctx, c, attempt.Typed{Text: text, Evaluate: evaluate})
}

// delayAnswer holds an answer back until patience.GuessPause after the request's arrival, to slow down guessing. It
// returns at once if too many answers are being held back already.
func (a *API) delayAnswer(ctx context.Context, tenant string) {
	leave, ok := a.delayQuota.Enter(tenant)
	if !ok {
		return
	}
	defer leave()

	e := exchangeFromContext(ctx)
	e.releaseSlot() // its slot is for somebody else
	select {
	case <-time.After(patience.GuessPause - time.Since(e.arrived)):
	case <-ctx.Done():
	}
}
