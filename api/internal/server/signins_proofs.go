package server

import (
	"cmp"
	"context"

	"strongroom.internal/api/internal/attempt"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// errDeviceByVerifier keeps a machine that sees typed codes from turning one into a factor of its own.
var errDeviceByVerifier = detailedError{errForbidden, "trust.device adds a factor, so it needs the role frontend"}

// finishSignIn checks a proof, such as a code, for a sign-in. A correct proof completes the sign-in, so codes that went
// to other phones or devices stop working. If the request asks to trust a new device, that happens in the same step, or
// not at all.
func (a *API) finishSignIn(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	enter, device, err := a.parseSignInProof(r)
	if err != nil {
		return nil, err
	}

	if device != nil && rolesOf[c.Role]&enroller == 0 {
		a.node.NoteRefusal(c.Caller, exchangeFromContext(ctx).route())
		return nil, errDeviceByVerifier
	}

	proof := &attempt.SignIn{Enter: enter, Credential: r.Credential}
	if r.TextProof != nil {
		if device == nil {
			return nil, invalidField("trust", "is required with text_proof: it has the key that signed")
		}
		proof.TextProof = &attempt.TextProof{
			Phone: r.TextProof.By, Key: device.PublicKey, Signature: r.TextProof.Signature, IDSuffix: c.signInSuffix,
		}
	} else if proof.Code, err = parseCode("code", r.Code); err != nil {
		return nil, err
	}

	if device != nil {
		proof.NewDevice = func() (*account.Credential, error) {
			c.finisher.followCaller() // only the answer has the seed
			return a.newDeviceCredential(ctx, c, r.Trust.Name, device)
		}
	}
	if err := a.checkSignInPolicy(c, r); err != nil {
		return nil, err
	}

	result, err := a.runAttempt(ctx, c, proof)
	answer, err := a.attemptAnswer(c, result, err)
	if err != nil || answer.Outcome != wire.Accepted {
		return answer, err
	}

	purpose := proof.Purpose()
	if purpose == account.InvalidPurpose { // a node that is behind can get the remembered answer for a sign-in that it doesn't know yet
		state, err := a.readAccount(ctx, c)
		if err != nil {
			return nil, err
		}
		if x := state.SignIn(r.SignIn); x != nil {
			purpose = x.Purpose
		}
	}

	switch {
	case purpose == account.ForPasswordReset:
		return a.grantPasswordReset(ctx, c, r) // nobody has checked a password: this is never accepted
	case purpose == account.InvalidPurpose:
		return &wire.Answer{Outcome: wire.Ended, Entry: result.Entry}, nil // repeated, and the sign-in is forgotten
	case device != nil: // the result names the new device, and not what was right
		state, err := a.readAccount(ctx, c)
		if err != nil {
			return nil, err
		}
		if x := state.SignIn(r.SignIn); x != nil {
			answer.Method = account.CodeMethod(x.By)
		}
		answer.Issued, err = a.issueDeviceBinding(ctx, c, result.Credential)
		return answer, err
	}
	return answer, nil
}

// parseSignInProof returns the command for a sign-in's proof, and the device that is to become trusted.
func (a *API) parseSignInProof(r *wire.Verification) (account.Enter, *wire.Device, error) {
	e := account.Enter{SignIn: r.SignIn, Proof: r.TextProof != nil}
	if !isValidID(r.SignIn) {
		return e, nil, invalidField("sign_in", idRule)
	}
	if r.Trust == nil {
		return e, nil, nil
	}

	one := requireExactlyOne("trust.device and trust.browser", r.Trust.Device != nil, !r.Trust.Browser.IsZero())
	if err := cmp.Or(one, validateTexts("trust.name", r.Trust.Name)); err != nil {
		return e, nil, err
	}
	if *r.Trust != (wire.NewCredential{Name: r.Trust.Name, Device: r.Trust.Device, Browser: r.Trust.Browser}) {
		return e, nil, invalidField("trust", "can only have name, and either device or browser")
	}

	device := r.Trust.Device
	if device == nil {
		return e, nil, nil
	}
	if err := validateNewDevice("trust.device", device); err != nil {
		return e, nil, err
	}
	e.Register, e.Own = true, deviceKeyDigest(device)
	return e, device, nil
}

// checkSignInPolicy checks a verification against the policy and the sign-in's purpose in advance. Otherwise the
// request would fail only after its code was spent.
func (a *API) checkSignInPolicy(c *call, r *wire.Verification) error {
	policy, err := a.node.Policy(c.Tenant)
	if err != nil {
		return err
	}

	state, err := a.node.Account(c.Tenant, c.Account)
	if err != nil {
		return err
	}

	x, browser := state.SignIn(r.SignIn), r.Trust != nil && !r.Trust.Browser.IsZero()
	switch {
	case browser && policy.NoBrowserTrust:
		return node.ErrPolicy
	case browser && x != nil && x.Purpose != account.ForBrowser:
		return invalidField("trust.browser", "needs a sign-in with the purpose browser")
	case r.Trust != nil && x != nil && x.Session != nil:
		return invalidField("trust",
			"can't be combined with a sign-in that has a session: add the credential afterwards, with Step-Up")
	case x == nil || x.Purpose != account.ForPasswordReset:
		return nil
	case r.Trust != nil:
		return invalidField("trust", "can't be combined with a sign-in for a password reset")
	case !policy.Reset.ByCode:
		return node.ErrPolicy
	case x.Own != "": // that device isn't told, so nobody else may finish it
		return invalidField("code", "can't be combined with a sign-in that names a device: the device signs")
	}
	return nil
}
