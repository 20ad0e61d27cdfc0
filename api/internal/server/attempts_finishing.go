package server

import (
	"context"

	"strongroom.internal/api/patience"
)

// finisher lets the check of a code go on without its caller, once the TPM has begun it. The cluster stores the result,
// and the caller's retry gets that. Otherwise, a check that takes longer than one try would never end.
//
// Call followCaller before work whose answer shows a secret once, because nobody would see that secret. Never finish a
// browser's check: a next token that is lost makes the old one look stolen.
type finisher struct {
	caller        context.Context
	cancel        context.CancelFunc
	stopFollowing func() bool
}

// allowFinishing returns a context that ends with the caller's, except while runAttempt has a turn at the TPM and
// commits the result. Call end when the request is answered.
func (a *API) allowFinishing(ctx context.Context, c *call) (_ context.Context, end func()) {
	if a.node.Queue == nil {
		return ctx, func() {}
	}

	own, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience.BegunCheck)
	c.finisher = &finisher{caller: ctx, cancel: cancel, stopFollowing: context.AfterFunc(ctx, cancel)}
	return own, func() {
		c.finisher.stopFollowing()
		cancel()
	}
}

// ignoreCaller does nothing on a nil finisher.
func (f *finisher) ignoreCaller() {
	if f != nil {
		f.stopFollowing()
	}
}

// followCaller undoes ignoreCaller. If the caller has left, the context has ended when it returns.
func (f *finisher) followCaller() {
	if f == nil {
		return
	}

	f.stopFollowing()
	f.stopFollowing = context.AfterFunc(f.caller, f.cancel)
	if f.caller.Err() != nil {
		f.cancel()
	}
}
