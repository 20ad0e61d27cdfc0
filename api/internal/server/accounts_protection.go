package server

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

func wireProtection(p account.Policy, state *account.State, now account.Time) wire.Protection {
	e := &state.Enrolment
	w := wire.Protection{
		Mode: e.Mode.String(), Assurance: state.Assurance().String(), StartedAt: node.Moment(e.Since), Born: e.Born,
		UndoEndsAt: node.Moment(state.WayBackUntil(p, now)), Missing: []string{},
		Imported: state.TwoStep.Imported, ProvedAt: node.Moment(state.TwoStep.Proved), KeysOnly: state.Passkeys.Only,
	}
	if e.Mode == account.TwoStep {
		w.StartedAt = node.Moment(state.TwoStep.Since)
	}
	if state.VerifiedPhones() == 0 {
		w.Missing = append(w.Missing, "phone")
	}
	return w
}

func (a *API) putProtection(ctx context.Context, c *call, r *wire.ProtectionChange) (*wire.Answer, error) {
	if err := validateProtectionChange(r); err != nil {
		return nil, err
	}

	switch {
	case r.KeysOnly != nil:
		return a.setKeysOnly(ctx, c, *r.KeysOnly)
	case r.Mode == wire.ProtectionTwoStep:
		return a.beginTwoStep(ctx, c, r)
	case r.Mode == wire.ProtectionOff && r.LinkToken.IsZero():
		return a.endTwoStep(ctx, c)
	case r.Mode == wire.ProtectionOff:
		return a.undoProtection(ctx, c, r.LinkToken)
	}

	p, err := a.parseProtectRequest(c, "", r)
	if err != nil {
		return nil, err
	}
	defer p.settings.Destroy()

	settings := sha256.Sum256(p.settings.Reveal())
	result, err := a.runTypedAttempt(ctx, c, string(settings[:]), func(state *account.State, cmd *account.Command) error {
		q := p.Protect
		cmd.Protect = &q
		if state == nil || state.Phantom {
			return nil
		}
		q.Move = state.Enrolment.Mode == account.TwoStep
		if state.Answered(cmd.Request, cmd.Time) {
			q.Move = true
			q.Move = state.Repeats(cmd) // this request may have moved the account
			return nil
		}
		return a.completeProtectCommand(ctx, c, state, cmd, &q, p)
	})

	answer, err := answerOrRefusal(result, err)
	if err != nil {
		return nil, err
	}
	return a.completeProtectAnswer(ctx, c, answer, p, result)
}

// validateProtectionChange checks that a request to change an account's two-factor protection has only the fields that
// go with the requested mode.
func validateProtectionChange(r *wire.ProtectionChange) error {
	if r.Mode == "" && r.KeysOnly == nil {
		return invalidField("mode", "is required, except with keys_only")
	}
	if r.Mode == wire.ProtectionTwoStep && len(r.Phones) == 0 {
		return invalidField("phones", "is required with two_step")
	}
	return validateChoice([]fieldChoice{
		{"two_factor", r.Mode == wire.ProtectionTwoFactor, "device earlier_settings checked"},
		{"two_step", r.Mode == wire.ProtectionTwoStep, "device phones imported"},
		{"off", r.Mode == wire.ProtectionOff, "link_token"},
		{"keys_only", r.KeysOnly != nil, ""},
	}, extraField{"device", r.Device != nil}, extraField{"earlier_settings", !r.EarlierSettings.IsZero()},
		extraField{"checked", r.Checked}, extraField{"link_token", !r.LinkToken.IsZero()}, extraField{"phones", len(r.Phones) > 0},
		extraField{"imported", r.Imported})
}

// confirmAndProtect confirms a phone with its code and turns two-factor protection on in the same step, or does
// neither. If something prevents protection, the error says what, before the code is compared.
func (a *API) confirmAndProtect(ctx context.Context, c *call, r *wire.Confirmation) (*wire.Answer, error) {
	if r.Protection.Mode != wire.ProtectionTwoFactor {
		return nil, invalidField("protection.mode", "must be two_factor")
	}
	if err := validateProtectionChange(r.Protection); err != nil {
		return nil, err
	}

	p, err := a.parseProtectRequest(c, "protection.", r.Protection)
	if err != nil {
		return nil, err
	}
	defer p.settings.Destroy()

	result, err := a.attemptPhoneConfirmation(ctx, c, r.Code, func(state *account.State, cmd *account.Command) error {
		q := p.Protect
		cmd.VerifyPhone.Protect = &q
		q.Move = state != nil && state.Enrolment.Mode == account.TwoStep
		if !cmd.VerifyPhone.Matched || state.Answered(cmd.Request, cmd.Time) {
			return nil
		}
		return a.completeProtectCommand(ctx, c, state.VerifiedWith(c.ID, cmd.Time), cmd, &q, p)
	})

	answer, err := a.confirmationAnswer(c, result, err)
	if err != nil || answer.Outcome != wire.Done {
		return answer, err
	}
	return a.completeProtectAnswer(ctx, c, answer, p, result)
}

// protectRequest is a request to turn two-factor protection on, with its fields checked.
type protectRequest struct {
	account.Protect              // as far as it doesn't depend on the account
	device          *wire.Device // that becomes trusted; nil: one of the account's
	settings        *hsm.Secret  // that the front-end may want back; empty: none
}

// parseProtectRequest validates a request to turn two-factor protection on. prefix is its place in the body.
func (a *API) parseProtectRequest(c *call, prefix string, r *wire.ProtectionChange) (*protectRequest, error) {
	d := r.Device
	if d == nil || (d.ID == "") == (len(d.PublicKey) == 0) {
		return nil, invalidField(prefix+"device", "must have either the id of a trusted device or the public_key of a new one")
	}

	link, err := a.node.Draw(account.LinkSize)
	if err != nil {
		return nil, err
	}

	p := &protectRequest{Protect: account.Protect{
		Own: d.ID, Register: d.ID == "", Link: link, SignIn: c.StepUp, Checked: r.Checked, Guarded: true,
	}}
	if p.Register {
		if err := validateNewDevice(prefix+"device", d); err != nil {
			return nil, err
		}
		p.device, p.Key, p.Platform, p.SystemVersion = d, deviceKeyDigest(d), d.Platform, d.SystemVersion
	} else if !isValidID(d.ID) {
		return nil, invalidField(prefix+"device.id", idRule)
	}

	settings, err := base64.StdEncoding.Strict().DecodeString(r.EarlierSettings.Reveal())
	if err != nil || len(settings) > account.MaxSettings {
		return nil, invalidField(prefix+"earlier_settings", "must be at most 16 KiB in base64")
	}
	p.settings = hsm.NewSecret(settings)
	return p, nil
}

// completeProtectCommand fills in a command that turns two-factor protection on. It adds the account's earlier settings
// in encrypted form. It also adds a credential for the request's new device, unless the command is going to be refused.
func (a *API) completeProtectCommand(
	ctx context.Context, c *call, state *account.State, cmd *account.Command, q *account.Protect, p *protectRequest,
) (err error) {
	if len(p.settings.Reveal()) > 0 {
		q.PriorDay = account.DayOf(cmd.Time)
		if q.Prior, err = a.node.SealPrior(q.PriorDay, c.Tenant, c.Account, p.settings); err != nil {
			return err
		}
	}
	if p.device == nil {
		return nil
	}

	policy, err := a.node.Policy(c.Tenant)
	if err != nil || state.Protectable(policy, q, cmd) != account.Done {
		return err
	}
	q.Device, err = a.newDeviceCredential(ctx, c, "", p.device)
	return err
}

// completeProtectAnswer completes the answer to a request that turned two-factor protection on, or found it on.
func (a *API) completeProtectAnswer(
	ctx context.Context, c *call, answer *wire.Answer, p *protectRequest, result account.Result,
) (*wire.Answer, error) {
	if result.Outcome == account.Exists && p.device != nil {
		return nil, node.ErrProtected // the new device did not become trusted
	}

	state, policy, err := a.addProtectionToAnswer(ctx, c, answer)
	if err != nil || result.Outcome == account.Exists {
		return answer, err
	}

	answer.Issued = &wire.Issued{}
	if p.device != nil {
		if answer.Issued, err = a.issueDeviceBinding(ctx, c, result.Credential); err != nil {
			return nil, err
		}
	}

	until := state.WayBackUntil(policy, a.node.Time())
	if until == 0 {
		return answer, nil
	}

	token, err := a.node.LinkToken(ctx, c.Tenant, c.Account, state.Enrolment.Link)
	if err != nil {
		return nil, err
	}
	answer.Issued.LinkToken, answer.Issued.ExpiresAt = moveToWireSecret(token), node.Moment(until)
	return answer, nil
}

// moveToWireSecret copies a secret for an answer, and destroys the original.
func moveToWireSecret(s *hsm.Secret) wire.Secret {
	defer s.Destroy()
	return wire.NewSecret(string(s.Reveal()))
}

// addProtectionToAnswer adds to an answer the state of the account's two-factor protection after the request's
// commands. It returns the account and the policy that it has read.
func (a *API) addProtectionToAnswer(
	ctx context.Context, c *call, answer *wire.Answer,
) (*account.State, account.Policy, error) {
	state, policy, err := a.readAccountAndPolicy(ctx, c)
	if err == nil {
		protection := wireProtection(policy, state, a.node.Time())
		answer.Protection = &protection
	}
	return state, policy, err
}

// lostCapabilities lists, by their names in the API, what an account loses when two-factor protection is turned off.
var lostCapabilities = []string{"two_factor_assurance", "code_required", "permanence"}

// undoProtection turns two-factor protection off again, with the token from the notice that announced it. The answer
// has the settings that the account had before protection, such as old security questions.
func (a *API) undoProtection(ctx context.Context, c *call, typed wire.Secret) (*wire.Answer, error) {
	var settings *hsm.Secret
	defer func() { settings.Destroy() }()

	setWorkClass(ctx, node.LinkWork)
	result, err := a.runTypedAttempt(ctx, c, typed.Reveal(), func(state *account.State, cmd *account.Command) (err error) {
		q := &account.Unprotect{}
		if cmd.Unprotect != nil {
			q.MACs = cmd.Unprotect.MACs
		}
		cmd.Unprotect = q
		if state.Repeats(cmd) {
			settings, err = a.node.OpenPrior(ctx, c.Tenant, c.Account, state)
			return err
		}
		if state == nil || len(state.Enrolment.Link) == 0 {
			return nil
		}

		right, err := a.node.LinkToken(ctx, c.Tenant, c.Account, state.Enrolment.Link)
		if err != nil {
			return err
		}
		defer right.Destroy()

		q.MACs++
		q.Link, q.Matched = state.Enrolment.Link, isSameToken(right, typed)
		policy, err := a.node.Policy(c.Tenant)
		if err == nil && q.Matched && state.WayBackUntil(policy, cmd.Time) != 0 {
			// Before protection is off: a node that can't open them leaves it to one that can.
			settings, err = a.node.OpenPrior(ctx, c.Tenant, c.Account, state)
		}
		return err
	})
	if result.Outcome == account.Wrong {
		return nil, node.ErrLink
	}

	answer, err := answerOrRefusal(result, err)
	if err != nil {
		return nil, err
	}
	if settings != nil {
		answer.Issued = &wire.Issued{
			EarlierSettings: wire.NewSecret(base64.StdEncoding.EncodeToString(settings.Reveal())),
		}
	}

	answer.Lost = lostCapabilities
	_, _, err = a.addProtectionToAnswer(ctx, c, answer)
	return answer, err
}

// isSameToken compares a token with what was sent, in constant time.
func isSameToken(right *hsm.Secret, typed wire.Secret) bool {
	return subtle.ConstantTimeCompare(right.Reveal(), []byte(typed.Reveal())) == 1
}
