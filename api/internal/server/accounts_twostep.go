package server

import (
	"context"
	"crypto/hmac"

	"strongroom.internal/api/internal/attempt"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm/otp"
)

// Two-step verification is the older scheme: codes of four digits that are sent to phones of its own, and a recovery
// key.
//
// The first right code turns it on. That code is a confirmation of the new phone and no verification: it proves
// nothing about the owner of the account.

// endTwoStep turns two-step verification off, or drops its phone that isn't confirmed yet.
func (a *API) endTwoStep(ctx context.Context, c *call) (*wire.Answer, error) {
	result, err := a.commitCommand(ctx, c, account.Command{EndTwoStep: &account.EndTwoStep{}})
	off := result.Outcome == account.NotFound // there was nothing to turn off
	if off {
		result.Outcome = account.Done
	}
	answer, err := answerOrRefusal(result, err)
	if err != nil {
		return nil, err
	}

	state, _, err := a.addProtectionToAnswer(ctx, c, answer)
	switch {
	case err != nil:
		return nil, err
	case !off || state.Enrolment.Mode == account.Unprotected && !state.Phantom:
		return answer, nil
	case state.Phantom:
		return nil, node.ErrNotFound
	case answer.Protection.UndoEndsAt.IsZero():
		return nil, node.ErrPermanent
	}
	return nil, node.ErrLink
}

// beginTwoStep adds a phone for two-step verification. Two-step verification turns on once a code has confirmed that
// phone. With imported phones, which another system has verified, it turns on at once.
func (a *API) beginTwoStep(ctx context.Context, c *call, r *wire.ProtectionChange) (*wire.Answer, error) {
	if len(r.Phones) > 1 && !r.Imported {
		return nil, invalidField("phones", "must have exactly one phone, unless imported is set")
	}

	q := &account.EnrolTwoStep{Imported: r.Imported, SignIn: c.StepUp}
	if d := r.Device; d != nil && !r.Imported {
		if err := validateTexts("device.platform", d.Platform, "device.system_version", d.SystemVersion); err != nil {
			return nil, err
		}
		q.Platform, q.SystemVersion = d.Platform, d.SystemVersion
	}

	phones, err := a.sealNewPhones(ctx, c, r.Phones)
	if err != nil {
		return nil, err
	}
	for _, p := range phones {
		q.Phones = append(q.Phones, account.StepPhone{ID: p.ID, Number: p.Number, Label: p.Label})
	}

	answer, result, err := a.commitAndAnswer(ctx, c, account.Command{EnrolTwoStep: q})
	if err != nil {
		return nil, err
	}
	if _, _, err = a.addProtectionToAnswer(ctx, c, answer); err != nil || r.Imported || result.Credential == "" {
		return answer, err
	}

	answer.Issued = &wire.Issued{Credential: result.Credential}
	channel := r.Phones[0].Phone.Channel
	if channel == "" {
		return answer, nil
	}

	c.extendIdempotencyKey("code")
	c.language = r.Phones[0].Phone.Language
	sent, err := a.sendTwoStepCode(ctx, c, &wire.CodeRequest{Phone: result.Credential, Channel: channel})
	if err != nil {
		return nil, err
	}
	sent.Protection, sent.Issued = answer.Protection, answer.Issued
	return sent, nil
}

func (a *API) verifyTwoStepCode(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	result, err := a.attemptTwoStepCode(ctx, c, "", r.Code)
	return a.twoStepAnswer(c, result, err)
}

func (a *API) verifyRecoveryKey(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	result, err := a.attemptRecoveryKey(ctx, c, r.RecoveryKey)
	return a.twoStepAnswer(c, result, err)
}

// twoStepAnswer is attemptAnswer for a proof of two-step verification. It names no credential.
func (a *API) twoStepAnswer(c *call, result account.Result, err error) (*wire.Answer, error) {
	answer, err := a.attemptAnswer(c, result, err)
	if err == nil {
		answer.Credential = "" // the phone brought the code, and proves nothing else
	}
	return answer, err
}

// sendTwoStepCode sends four digits to a phone of two-step verification, by default the first. The answer has the
// phones to choose from. A name without an account, or without two-step verification, gets an answer that looks the
// same.
func (a *API) sendTwoStepCode(ctx context.Context, c *call, r *wire.CodeRequest) (*wire.Answer, error) {
	if r.Phone != "" && !isValidID(r.Phone) {
		return nil, invalidField("phone", idRule)
	}

	answer, err := a.commitSendCode(ctx, c, account.Command{
		SendTwoStep: &account.SendTwoStep{Phone: r.Phone, Voice: r.Channel == wire.ChannelVoice},
	})
	if err != nil {
		return nil, err
	}
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}

	state, err := a.node.Account(c.Tenant, c.Account)
	if err == nil && state != nil { // it may have been deleted meanwhile
		answer.Phones = wirePhoneChoices(state.StepPhones())
	}
	return answer, err
}

// attemptTwoStepCode checks a four-digit code against the one that was sent. If phone isn't empty, the attempt is to
// confirm that new phone.
func (a *API) attemptTwoStepCode(ctx context.Context, c *call, phone string, text wire.Secret) (account.Result, error) {
	code, err := otp.ParseShort(text.Reveal())
	if err != nil {
		return account.Result{}, invalidField("code", "must be 4 digits")
	}
	if phone != "" {
		if err := a.node.Sync(ctx); err != nil {
			return account.Result{}, err
		}
	}

	// The phone makes a confirmation another request than a verification with the same code.
	typed := phone + " " + text.Reveal()
	return a.runTypedAttempt(ctx, c, typed, func(state *account.State, cmd *account.Command) error {
		q := &account.VerifyTwoStep{MACs: node.AttemptMACs(cmd)}
		cmd.VerifyTwoStep = q
		if state.Answered(cmd.Request, cmd.Time) {
			return nil
		}

		if phone != "" {
			if err := checkPhoneUnconfirmed(state, phone); err != nil {
				return err
			}
		}

		n, to := state.LiveStepCode(cmd.Time)
		if q.Code = n; n == 0 || node.Settled(state, cmd) {
			return nil
		}

		sent := node.StepCode(account.StepMessage(cmd.Tenant, cmd.Account, to, n))
		sent.Version = state.KeyVersions.OfStepCode(n)
		right, err := a.node.MatchSent(ctx, cmd, code, sent, a.newAttempt(c).TypedMessage(typed))
		if err != nil {
			return err
		}

		q.MACs++
		on := state.Enrolment.Mode == account.TwoStep
		q.Evaluated, q.Matched = true, right && on == (phone == "")
		return nil
	})
}

func checkPhoneUnconfirmed(state *account.State, id string) error {
	if state == nil {
		return node.ErrNotFound
	}
	phone, real := state.StepPhone(id)
	switch {
	case phone == nil || !real:
		return node.ErrNotFound
	case phone.Verified != 0:
		return node.ErrExists
	}
	return nil
}

// attemptRecoveryKey checks a typed recovery key of two-step verification. It computes one MAC for each attempt,
// whether or not the account exists.
func (a *API) attemptRecoveryKey(ctx context.Context, c *call, text wire.Secret) (account.Result, error) {
	key, err := typed.ParseRecoveryKey(text.Reveal())
	if err != nil {
		return account.Result{}, invalidField("recovery_key", "is not a recovery key: at least one of the 28 characters is wrong")
	}
	defer key.Destroy()

	result, err := a.runTypedAttempt(ctx, c, text.Reveal(), func(state *account.State, cmd *account.Command) (err error) {
		q := &account.VerifyTwoStep{MACs: node.AttemptMACs(cmd), Recovery: true}
		cmd.VerifyTwoStep = q
		if node.Settled(state, cmd) {
			return nil
		}
		if state != nil {
			q.Pepper = state.TwoStep.KeyPepper
		}
		q.MACs++
		q.Key, err = a.node.PepperOfVersion(ctx, q.Pepper, key.Message(c.Tenant, c.Account))
		return err
	})
	return result, err
}

// makeRecoveryKey gives an account with two-step verification a recovery key, in the place of the old one. It needs a
// proof of two-step verification from the last ten minutes. The answer to a repeated request doesn't have the key.
func (a *API) makeRecoveryKey(ctx context.Context, c *call) (*wire.Answer, error) {
	key, err := typed.NewRecoveryKey(a.node.Rand)
	if err != nil {
		return nil, err
	}
	defer key.Destroy()

	q := &account.MakeRecoveryKey{}
	result, err := a.runAttempt(ctx, c, attempt.Func(func(state *account.State, cmd *account.Command) (err error) {
		cmd.MakeRecoveryKey = q
		if state == nil || state.Answered(cmd.Request, cmd.Time) ||
			state.RecoveryKeyable(cmd.Time) != account.Done {
			return nil
		}
		q.MAC, q.Pepper, err = a.node.PepperWithVersion(ctx, key.Message(c.Tenant, c.Account))
		q.MACs++
		return err
	}))

	answer, err := answerOrRefusal(result, err)
	if err != nil {
		return nil, err
	}

	state, err := a.readAccount(ctx, c)
	if err != nil {
		return nil, err
	}
	if state == nil || len(state.TwoStep.Key) == 0 {
		return nil, node.ErrNotFound // turned off meanwhile
	}

	answer.Issued = &wire.Issued{Credential: recoveryKeyID}
	if hmac.Equal(state.TwoStep.Key, q.MAC) {
		answer.Issued.RecoveryKey = moveToWireSecret(key.Grouped())
	}
	return answer, nil
}
