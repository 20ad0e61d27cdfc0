package server

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"strings"
	"time"

	"strongroom.internal/api/internal/permit"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

func (a *API) beginSignIn(ctx context.Context, c *call, r *wire.NewSignIn) (*wire.SignIn, error) {
	begin, err := a.parseNewSignIn(ctx, c, r)
	if err != nil {
		return nil, err
	}

	if r.Mark != nil {
		return a.decideAndBegin(ctx, c, r, begin)
	}
	return a.askForSecondFactor(ctx, c, r, begin)
}

// parseNewSignIn checks a request, and returns its command without the random parts.
func (a *API) parseNewSignIn(ctx context.Context, c *call, r *wire.NewSignIn) (*account.Begin, error) {
	begin := &account.Begin{Purpose: account.ForDevice, Service: r.Service}
	if r.Purpose != "" {
		begin.Purpose = account.ParsePurpose(strings.ReplaceAll(r.Purpose, "_", "-"))
	} else if r.Mark != nil {
		begin.Purpose = account.ForBrowser
	}

	if d := r.Device; d != nil {
		err := validateTexts("device.kind", d.Kind, "device.name", d.Name, "device.model", d.Model,
			"device.platform", d.Platform, "device.system_version", d.SystemVersion)
		if err != nil {
			return nil, err
		}
		if d.ID != "" && !isValidID(d.ID) {
			return nil, invalidField("device.id", idRule)
		}
		begin.Own = d.ID
		begin.Device = account.NewDevice{
			Kind: d.Kind, Name: d.Name, Model: d.Model, Platform: d.Platform, SystemVersion: d.SystemVersion,
		}
	}

	if err := cmp.Or(validateTexts("service", r.Service), splitRemembered(r)); err != nil {
		return nil, err
	}
	if r.Address != "" {
		address, err := netip.ParseAddr(r.Address)
		if err != nil {
			return nil, invalidField("address", "must be an IP address")
		}
		begin.Place = a.node.Locate(address)
	}
	if !r.Browser.IsZero() && r.BrowserToken.IsZero() {
		return nil, invalidField("browser", "needs browser_token")
	}
	if r.KeepRecovery != "" {
		if !isValidID(r.KeepRecovery) {
			return nil, invalidField("keep_recovery", idRule)
		}
		if err := a.node.NeedLevel(ctx, account.LevelRecoveryChoices); err != nil {
			return nil, err
		}
	}

	var err error
	if begin.Passkey, err = a.parsePasskeyChallengeRequest(ctx, c, r, begin.Purpose); err != nil {
		return nil, err
	}
	if begin.Session, err = parseNewSession(r.Session, begin); err != nil {
		return nil, err
	}

	// A client that uses permits knows that a passkey signs the id without its secret.
	if usesPermits := r.Mark != nil || c.hasPermitHeader(); usesPermits {
		begin.HasSecret = begin.Passkey != nil
		return begin, a.node.NeedLevel(ctx, account.LevelPermits)
	}
	if begin.Passkey != nil && c.hasIntent(wire.BareChallengeHeader) {
		begin.HasSecret, err = a.hasPermitLevel(ctx)
	}
	return begin, err
}

// decideAndBegin lets a user with the right password in, refuses them, or asks for their second factor.
func (a *API) decideAndBegin(ctx context.Context, c *call, r *wire.NewSignIn, begin *account.Begin) (*wire.SignIn, error) {
	mark, err := parseMark(*r.Mark)
	switch {
	case err != nil:
		return nil, err
	case begin.Purpose != account.ForBrowser && begin.Purpose != account.ForDevice:
		return nil, invalidField("mark", "needs the purpose browser or device")
	case begin.Session != nil:
		return nil, invalidField("mark", "can't be combined with session")
	}

	state, policy, err := a.readCurrentAccountAndPolicy(ctx, c)
	if err != nil {
		return nil, err
	}
	verdict, err := a.decideSignInVerdict(c, state, policy, mark)
	if err == nil && verdict == account.RefusedUntilEnrolled {
		stepUp, err := a.writePasswordPermit(ctx, c, state)
		return nil, cmp.Or[error](err, enrolmentOffer{stepUp})
	}
	if err := cmp.Or(err, verdictErrors[verdict]); err != nil {
		return nil, err
	}
	if state != nil && state.Person.Renamed {
		return nil, errRenamed
	}

	now := a.node.Time()
	mark = state.UpdateMark(policy, mark, now)
	var x *wire.SignIn
	switch {
	case verdict != account.PasswordIsEnough:
		x, err = a.askForSecondFactor(ctx, c, r, begin)
	case policy.RefusesPasswordAlone(c.Rules):
		err = node.ErrRefusedByRule
	default:
		x = a.newImmediateSignIn(r, begin.Purpose, state)
		x.State = wire.SignInPasswordOnly
		x.Permit, err = a.writePasswordPermit(ctx, c, state)
	}
	if err != nil {
		return nil, err
	}

	x.Mark = permit.WriteMark(mark)
	if x.ID != "" && !mark.HadFactor && state.IsNewcomer(policy, now) {
		x.Enrolment, err = a.writePasswordPermit(ctx, c, state)
	}
	return x, err
}

// askForSecondFactor accepts the proof of a trusted device or browser, or else opens a sign-in that waits for a code.
func (a *API) askForSecondFactor(ctx context.Context, c *call, r *wire.NewSignIn, begin *account.Begin) (*wire.SignIn, error) {
	if r.Signed != nil || !r.BrowserToken.IsZero() {
		c.session, c.keptRecovery = begin.Session, r.KeepRecovery
		if x, err := a.signInIfTrusted(ctx, c, r, begin.Purpose); x != nil || err != nil {
			return x, err
		}
		// The signature was not right. So begin.Own stays as it is: anybody can name a device, and its owner must be told.
	}

	var err error
	if begin.SignIn, err = a.node.NewID(); err != nil {
		return nil, err
	}
	if begin.Nonce, err = a.node.Draw(account.NonceSize); err != nil {
		return nil, err
	}
	state, result, err := a.commitAndReadAccount(ctx, c, account.Command{Begin: begin})
	if err != nil {
		return nil, err
	}

	if state != nil && begin.GetsSecret() {
		if c.signInSuffix, err = a.computeSignInSuffix(ctx, c, state, result.Credential); err != nil {
			return nil, err
		}
	}
	return a.findWireSignIn(c, state, result.Credential, result.Entry)
}

// computeSignInSuffix returns the secret that follows a new sign-in's id. It is empty while the cluster has nodes that
// wouldn't know it.
func (a *API) computeSignInSuffix(ctx context.Context, c *call, state *account.State, id string) (string, error) {
	policy, err := a.node.PolicyWithLevel(c.Tenant)
	if err != nil {
		return "", err
	}
	if policy.Level < account.LevelPermits {
		return "", nil
	}

	key, _, err := a.readPermitKey(ctx)
	if err != nil {
		return "", err
	}
	return key.SignInSuffix(c.ownerOfAccount(state), id), nil
}

// signInIfTrusted signs a person in at once if the request proves a trusted device or browser. It returns nil if the
// proof isn't accepted.
func (a *API) signInIfTrusted(ctx context.Context, c *call, r *wire.NewSignIn, purpose account.Purpose) (*wire.SignIn, error) {
	if purpose != account.ForDevice && purpose != account.ForBrowser {
		return nil, invalidField("purpose", "must be device or browser with a proof of trust: this purpose needs a code")
	}
	if err := requireExactlyOne("signed and browser_token", r.Signed != nil, !r.BrowserToken.IsZero()); err != nil {
		return nil, err
	}

	verification := &wire.Verification{Signed: r.Signed, Browser: r.Browser, BrowserToken: r.BrowserToken}
	kind, err := findProofKind(verification)
	if err != nil {
		return nil, err
	}

	if policy, err := a.node.Policy(c.Tenant); err != nil || policy.RefusesEveryProof(c.Rules) {
		return nil, err // the sign-in is refused next, and one refusal has one entry
	}

	proof := *c
	a.setOccasion(&proof, account.Occasion{Application: r.Service, Purpose: purpose}, r.Address)
	if r.Device != nil {
		proof.Claims.Origin.Browser = r.Device.Name
	}
	proof.extendIdempotencyKey("trust")
	answer, err := a.verifyProof(ctx, &proof, kind, verification)
	if errors.Is(err, node.ErrRefusedByRule) { // the trust stays, for other applications
		return nil, nil
	}
	if err != nil || answer.Outcome != wire.Accepted {
		return nil, err
	}

	return a.describeTrustedSignIn(ctx, &proof, r, purpose, answer)
}

// describeTrustedSignIn returns the sign-in for the accepted proof of a trusted device or browser.
func (a *API) describeTrustedSignIn(
	ctx context.Context, c *call, r *wire.NewSignIn, purpose account.Purpose, answer *wire.Answer,
) (*wire.SignIn, error) {
	state, _, err := a.readAccountAndPolicy(ctx, c)
	if err != nil {
		return nil, err
	}

	err = a.addPermit(ctx, c, answer, func(state *account.State, policy account.Policy) (account.Permit, bool) {
		now := a.node.Time()
		trusted := state.NewPermit(answer.Credential, now)
		return trusted, c.session == nil && !answer.Renamed && state.IsPermitValid(policy, trusted, now)
	})
	if err != nil {
		return nil, err
	}

	x := a.newImmediateSignIn(r, purpose, state)
	x.State, x.Permit, x.Mark, x.Entry = wire.SignInTrusted, answer.Permit, answer.Mark, answer.Entry
	x.Assurance, x.Method, x.Credential, x.Issued = answer.Assurance, answer.Method, answer.Credential, answer.Issued
	x.Proof, x.Renamed = wireProof(state, answer.Credential, purpose), answer.Renamed
	if !r.Remembered.IsZero() {
		x.Remembered, x.Issued = joinRemembered(r.Browser, answer.Issued.BrowserToken), nil
	}
	return x, nil
}

// newImmediateSignIn returns the common fields of a sign-in that waits for no code. state may be nil.
func (a *API) newImmediateSignIn(r *wire.NewSignIn, purpose account.Purpose, state *account.State) *wire.SignIn {
	x := &wire.SignIn{
		Purpose: hyphensToUnderscores(purpose.String()), Protection: wire.ProtectionOff, Device: r.Device,
		Phones: []wire.PhoneChoice{}, BegunAt: a.node.Now().UTC().Truncate(time.Millisecond),
	}
	if state != nil {
		x.Protection = state.Enrolment.Mode.String()
	}
	return x
}
