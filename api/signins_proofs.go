package api

import (
	"cmp"
	"context"
	"strconv"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// finishSignIn judges a proof for a sign-in. A right one ends the sign-in for all channels. The new device becomes
// trusted in the same step, or not at all.
func (a *API) finishSignIn(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	if r.Signed != nil {
		return a.grantPasswordReset(ctx, c, r)
	}
	enter, device, err := a.parseSignInProof(r)
	if err != nil {
		return nil, err
	}
	var code otp.Code
	if r.TextProof != nil {
		if device == nil {
			return nil, invalidField("trust", "is required with text_proof: it has the key that signed")
		}
	} else if code, err = parseCode("code", r.Code); err != nil {
		return nil, err
	}
	if err := a.checkSignInPolicy(c, r); err != nil {
		return nil, err
	}
	typed := code.Reveal() + " " + r.Credential
	if r.TextProof != nil {
		typed = string(r.TextProof.Signature)
	}
	purpose := account.InvalidPurpose
	result, err := a.attempt(ctx, c, typed, func(state *account.State, cmd *account.Command) error {
		if x := state.SignIn(r.SignIn); x != nil {
			purpose = x.Purpose
		}
		e := enter
		e.MACs = node.AttemptMACs(cmd)
		cmd.Enter = &e
		if a.over(state, cmd) {
			return nil
		}
		if r.TextProof != nil {
			e.Evaluated = true
			err = a.compareProof(ctx, c, state, cmd, r.TextProof, device.PublicKey)
		} else if err = a.judgeable(state, cmd, r.Credential); err == nil {
			err = a.once(ctx, state, cmd, typed+comparedWith(state, cmd), &e.Repeat, func() (bool, error) {
				e.Evaluated = true
				err := a.compare(ctx, c, state, cmd, r.Credential, typed, []otp.Code{code})
				return acceptable(state, &e), err
			})
		}
		if err != nil {
			return err
		}
		// A seed is only made for a code that is right and not spent, so that a spent code takes as long as a wrong
		// one.
		if device == nil || !acceptable(state, &e) {
			return nil
		}
		e.Device, err = a.newDeviceCredential(ctx, c, r.Trust.Name, device)
		return err
	})
	answer, err := a.attemptAnswer(c, result, err)
	if err != nil || answer.Outcome != wire.Accepted {
		return answer, err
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
	case r.Trust != nil:
		trusted, err := a.trustBrowser(ctx, c, r.SignIn, r.Trust)
		if err != nil {
			return nil, err
		}
		answer.Issued = trusted.Issued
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
		return e, nil, invalidField("trust", "must have no other field than name, and device or browser")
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

// checkSignInPolicy refuses a request that would otherwise fail only after its code was spent.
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
	case policy.PasskeyRequired && r.Passkey == "" && x != nil && x.Purpose != account.ForChange:
		return errPasskeyRequired
	case browser && policy.NoBrowserTrust:
		return node.ErrPolicy
	case browser && x != nil && x.Purpose != account.ForBrowser:
		return invalidField("trust.browser", "needs a sign-in with the purpose browser")
	case x == nil || x.Purpose != account.ForPasswordReset:
		return nil
	case r.Trust != nil:
		return invalidField("trust", "doesn't go with a sign-in for a password reset")
	case !policy.Reset.ByCode:
		return node.ErrPolicy
	case x.Own != "": // that device isn't told, so nobody else may finish it
		return invalidField("code", "doesn't go with a sign-in that names a device: the device signs")
	}
	return nil
}

// over fills in what an evaluation is about, and says that the module need not be asked.
func (a *API) over(state *account.State, cmd *account.Command) bool {
	e := cmd.Enter
	if state == nil {
		return !e.Combined
	}
	e.Keys, e.Made = state.Keys, state.Channels.Made
	if node.Settled(state, cmd) || state.Enrolment.Mode == account.TwoStep { // which refuses such codes for free
		return true
	}
	if e.Combined {
		return state.Repeated(e.Repeat, cmd.Time)
	}
	x := state.SignIn(e.SignIn)
	return x == nil || !x.Open(max(state.Time, cmd.Time))
}

// comparedWith says what a sign-in changes about a comparison. Most change nothing: then a program that begins one for each
// attempt repeats itself. But a sent code that was typed into another sign-in first still finishes its own.
func comparedWith(state *account.State, cmd *account.Command) (about string) {
	if own := state.SignIn(cmd.Enter.SignIn).Own; own != "" {
		about = " not " + own
	}
	for _, l := range state.Live(cmd.Enter.SignIn, cmd.Time) {
		about += " " + strconv.FormatUint(uint64(l.N), 10)
	}
	return about
}

// acceptable says whether a proof is right that isn't spent.
func acceptable(state *account.State, e *account.Enter) bool {
	own := ""
	if x := state.SignIn(e.SignIn); x != nil {
		own = x.Own
	}
	for _, m := range e.Matches {
		if state.Acceptable(m, own) {
			return true
		}
	}
	return len(e.Codes) > 0 && !state.Phantom && state.Suspended == 0
}

// compare notes a live code or a code of a credential that equals the one that was typed. If a credential is named,
// only its codes count. typed is that of attempt.
func (a *API) compare(
	ctx context.Context, c *call, state *account.State, cmd *account.Command, credential, typed string, codes []otp.Code,
) error {
	live, sent := liveCodes(state, cmd, channelsOf(credential))
	candidates := state.Candidates(credential, cmd.Time)
	for i := range candidates {
		if x := state.SignIn(cmd.Enter.SignIn); x != nil && x.Own == candidates[i].Credential.ID {
			candidates[i].Spent = account.MaxCounter // a device can't be the second factor for itself
		}
	}
	m, matches, err := a.match(ctx, state, cmd, candidates, hsm.Attempt{
		Codes: codes, Sent: sent, Typed: typedMessage(c, typed),
	})
	cmd.Enter.Matches = matches
	noteSent(cmd.Enter, live, m)
	return err
}

// compareProof compares the signature of a new device, whose key is PKIX DER, with the code that was sent to a phone.
func (a *API) compareProof(
	ctx context.Context, c *call, state *account.State, cmd *account.Command, proof *wire.Signed, key []byte,
) error {
	live, sent := liveCodes(state, cmd, func(channel string) bool { return channel == account.PhoneChannel(proof.By) })
	if len(sent) == 0 {
		return nil
	}
	signed := account.TextProofMessage(cmd.Tenant, cmd.Account, state.SignIn(cmd.Enter.SignIn), proof.By)
	m, _, err := a.node.Match(ctx, cmd, hsm.Attempt{
		Sent: sent, Typed: typedMessage(c, string(proof.Signature)),
		Proof: &hsm.Proof{Key: key, Signature: proof.Signature, Message: signed},
	}, nil)
	noteSent(cmd.Enter, live, m)
	return err
}

// channelsOf chooses the channels of a credential; all, if none is named.
func channelsOf(credential string) func(channel string) bool {
	return func(channel string) bool {
		return credential == "" || channel == account.DeviceChannel(credential) || channel == account.PhoneChannel(credential)
	}
}

// liveCodes lists the codes of some channels that an attempt may be, for the core and for the module.
func liveCodes(
	state *account.State, cmd *account.Command, of func(channel string) bool,
) (live []account.LiveCode, sent []hsm.SentCode) {
	for _, l := range state.Live(cmd.Enter.SignIn, cmd.Time) {
		if of(l.Channel) {
			live = append(live, l.LiveCode)
			sent = append(sent, node.SentCode(account.CodeMessage(cmd.Tenant, cmd.Account, l.SignIn, l.Channel, l.N)))
		}
	}
	return live, sent
}

// noteSent notes in a command which live codes were equal.
func noteSent(e *account.Enter, live []account.LiveCode, m hsm.Matched) {
	e.MACs += m.MACs
	for _, i := range m.Sent {
		e.Codes = append(e.Codes, live[i])
	}
}
