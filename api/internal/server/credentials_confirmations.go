package server

import (
	"cmp"
	"context"

	"strongroom.internal/api/internal/attempt"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm/otp"
)

func (a *API) confirmCredential(ctx context.Context, c *call, r *wire.Confirmation) (*wire.Answer, error) {
	r.Code = normalizeCode(r.Code)
	if _, err := otp.ParseCode(r.Code.Reveal()); err != nil && len(r.Codes) == 0 && c.Permit != nil {
		return &wire.Answer{Outcome: wire.Wrong}, nil // a typo
	}
	if err := requireExactlyOne("code and codes", !r.Code.IsZero(), len(r.Codes) > 0); err != nil {
		return nil, err
	}

	switch {
	case r.Protection != nil && len(r.Codes) > 0:
		return nil, invalidField("protection", "is only allowed with the code that confirms a phone")
	case r.Protection != nil:
		return a.confirmAndProtect(ctx, c, r)
	case len(r.Codes) > 0:
		result, err := a.resynchroniseAuthenticator(ctx, c, r.Codes)
		return a.confirmationAnswer(c, result, err)
	}
	return a.confirmWithFirstCode(ctx, c, r.Code)
}

// confirmWithFirstCode makes a new authenticator or phone a factor. Its code is a proof, so the answer has a permit.
func (a *API) confirmWithFirstCode(ctx context.Context, c *call, code wire.Secret) (*wire.Answer, error) {
	state, policy, err := a.readCurrentAccountAndPolicy(ctx, c)
	if err != nil {
		return nil, err
	}

	isSecondClick := c.Permit != nil && c.Permit.SignIn == c.ID && state.IsPermitValid(policy, *c.Permit, a.node.Time())
	if isSecondClick {
		return a.repeatConfirmation(ctx, c)
	}
	if err := a.setProofMAC(ctx, c, cmp.Or(c.stepUpHeader, c.Identity), code.Reveal(), c.ID); err != nil {
		return nil, err
	}

	var result account.Result
	if state.Find(c.ID) == nil {
		result, err = a.attemptPhoneConfirmation(ctx, c, code, nil)
	} else if parsed, errCode := otp.ParseCode(code.Reveal()); errCode == nil {
		result, err = a.attemptSeedConfirmation(ctx, c, parsed)
	} else {
		result.Outcome = account.Wrong // a typo
	}

	answer, err := a.confirmationAnswer(c, result, err)
	if err != nil {
		return nil, err
	}
	if answer.Outcome != wire.Done {
		return answer, nil
	}
	return answer, a.addPermitOfSignIn(ctx, c, c.ID, answer)
}

// repeatConfirmation answers a session that already has the permit of this very confirmation, as the second click of a
// double click can. It gets that permit back. Its code isn't compared, so it is no guess.
func (a *API) repeatConfirmation(ctx context.Context, c *call) (*wire.Answer, error) {
	answer := &wire.Answer{Outcome: wire.Done, Replayed: true}
	return answer, a.addPermit(ctx, c, answer, func(state *account.State, policy account.Policy) (account.Permit, bool) {
		return *c.Permit, state.IsPermitValid(policy, *c.Permit, a.node.Time())
	})
}

// attemptSeedConfirmation checks the first code of the unused seed c.ID.
func (a *API) attemptSeedConfirmation(ctx context.Context, c *call, code otp.Code) (account.Result, error) {
	if err := a.node.NeedLevel(ctx, account.LevelPermits); err != nil {
		return account.Result{}, err
	}

	ctx, end := a.allowFinishing(ctx, c)
	defer end()
	c.Claims.Occasion.Purpose = account.ForChange
	result, err := a.runAttempt(ctx, c, &attempt.Code{Code: code, Credential: c.ID, Confirms: true})
	if err == nil && result.Outcome == account.Exists {
		err = detailedError{node.ErrExists, "the authenticator is confirmed already"}
	}
	return result, err
}
