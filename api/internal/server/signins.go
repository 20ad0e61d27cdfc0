package server

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// maxWait bounds how long a call may wait for something to happen, in seconds.
const maxWait = 30

var signInOperations = []operation{
	newOperation("POST /v1/accounts/{account}/sign-ins", verifier, "begin-sign-in", "Begin a sign-in", `
You have checked the password. You get the notice sign_in.begun with the ids of the trusted devices: push it to them. They
prompt their owner.

If the device or browser is trusted already, add its proof: `+"`signed`, or `browser` with `browser_token`"+`. If the proof
is right, the state is trusted: let the user in, unless renamed is set. If the proof is wrong, the sign-in
waits for a code.

Nodes don't remember challenges, so the same signature is right again. Take the challenge from your own session, never from the
device, and use it once.

With passkey, the response contains the options for the browser. Compute their challenge yourself before you pass them on.

An account has at most eight open sign-ins, and two for a password reset. One more cancels the oldest of the purpose that has the most.

Devices are notified of at most five sign-ins in ten minutes that nobody allows, denies or finishes. Two of them can
be password resets. Cancelling a sign-in doesn't answer it. The account lists further sign-ins, and a device can allow them.`,
		(*API).beginSignIn).withStatusCreated(),
	newOperation("GET /v1/accounts/{account}/sign-ins/{id}", verifier|helpdesk, "get-sign-in", "Read a sign-in, or wait for a decision", `
With wait, the response comes when the owner has decided, or after that many seconds. After allowed, the user
still has to type the code. If the state becomes finished while you wait, another request has finished the sign-in: don't
let in the user who waits.`, (*API).getSignIn).withMaxWait((maxWait + 5) * time.Second),
	newOperation("DELETE /v1/accounts/{account}/sign-ins/{id}", verifier, "cancel-sign-in", "Cancel a sign-in", `
Its codes no longer work.`, (*API).cancelSignIn),
	newOperation("POST /v1/accounts/{account}/sign-ins/{id}/decisions", verifier,
		"decide-sign-in", "Forward a device's decision", `
A trusted device signs allow or deny. After allow, the response contains the code for that device, sealed to its key. After deny,
no code can finish the sign-in.

If three sign-ins are denied within an hour, devices are not notified of others until the hour is over. A denial with the reason
mistake doesn't count.`, (*API).decideSignIn),
	newOperation("POST /v1/accounts/{account}/refusals", verifier, "report-refusal", "Log a sign-in that you denied", `
Call it when you deny a user access without asking for a second factor, so that auditors see it. It doesn't count towards the lockout, and
notifies no device. Don't report what the cluster has rejected: that is logged already.`,
		(*API).reportRefusal),
}

func (a *API) beginSignIn(ctx context.Context, c *call, r *wire.NewSignIn) (*wire.SignIn, error) {
	begin := account.Begin{Purpose: account.ForDevice}
	if r.Purpose != "" {
		begin.Purpose = account.ParsePurpose(strings.ReplaceAll(r.Purpose, "_", "-"))
	}

	if d := r.Device; d != nil {
		if err := validateTexts("device.kind", d.Kind, "device.name", d.Name, "device.model", d.Model, "device.platform", d.Platform,
			"device.system_version", d.SystemVersion); err != nil {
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

	if err := validateTexts("service", r.Service); err != nil {
		return nil, err
	}
	begin.Service = r.Service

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

	var err error
	if begin.Passkey, err = a.parsePasskeyChallengeRequest(ctx, c, r, begin.Purpose); err != nil {
		return nil, err
	}
	if begin.Session, err = parseNewSession(r.Session, &begin); err != nil {
		return nil, err
	}

	if r.Signed != nil || !r.BrowserToken.IsZero() {
		c.session = begin.Session
		if x, err := a.signInIfTrusted(ctx, c, r, begin.Purpose); x != nil || err != nil {
			return x, err
		}
		// The signature was not right. So begin.Own stays as it is: anybody can name a device, and its owner must be told.
	}

	if begin.SignIn, err = a.node.NewID(); err != nil {
		return nil, err
	}
	if begin.Nonce, err = a.node.Draw(account.NonceSize); err != nil {
		return nil, err
	}

	state, result, err := a.commitAndReadAccount(ctx, c, account.Command{Begin: &begin})
	if err != nil {
		return nil, err
	}
	return a.findWireSignIn(c, state, result.Credential, result.Entry)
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

	state, _, err := a.readAccountAndPolicy(ctx, &proof)
	if err != nil {
		return nil, err
	}

	return &wire.SignIn{
		State: wire.SignInTrusted, Purpose: hyphensToUnderscores(purpose.String()), Protection: state.Enrolment.Mode.String(), Device: r.Device,
		Phones: []wire.PhoneChoice{}, BegunAt: a.node.Now().UTC().Truncate(time.Millisecond), Assurance: answer.Assurance,
		Method: answer.Method, Credential: answer.Credential, Issued: answer.Issued, Entry: answer.Entry,
		Proof: wireProof(state, answer.Credential, purpose), Renamed: answer.Renamed,
	}, nil
}

func (a *API) reportRefusal(ctx context.Context, c *call, r *wire.Refusal) (*wire.Answer, error) {
	if _, err := netip.ParseAddr(r.Address); err != nil && r.Address != "" {
		return nil, invalidField("address", "must be an IP address")
	}
	if err := validateTexts("service", r.Service); err != nil {
		return nil, err
	}

	a.setOccasion(c, account.Occasion{Application: r.Service}, r.Address)
	refusal := &account.ReportRefusal{Reason: strings.ReplaceAll(r.Reason, "_", "-")}
	answer, _, err := a.commitAndAnswer(ctx, c, account.Command{ReportRefusal: refusal})
	return answer, err
}

func (a *API) getSignIn(ctx context.Context, c *call, r *wire.SignInQuery) (*wire.SignIn, error) {
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}

	was := cmp.Or(r.Was, wire.SignInOpen)
	end := a.node.Now().Add(time.Duration(r.Wait) * time.Second)
	for {
		rung := a.node.Noticed(c.Tenant, c.Account)
		state, err := a.node.Account(c.Tenant, c.Account)
		if err != nil {
			return nil, err
		}

		x, err := a.findWireSignIn(c, state, c.ID, 0)
		now := a.node.Now()
		if err != nil || x.State != was || !now.Before(end) || ctx.Err() != nil {
			return x, err
		}

		wait, cancel := context.WithTimeout(ctx, min(end.Sub(now), x.ExpiresAt.Sub(now)))
		select {
		case <-rung:
		case <-wait.Done():
		}
		cancel()
	}
}

func (a *API) cancelSignIn(ctx context.Context, c *call, _ *none) (none, error) {
	_, _, err := a.commitAndReadAccount(ctx, c, account.Command{Cancel: &account.Cancel{SignIn: c.ID}})
	return none{}, err
}

// decideSignIn submits a device's signed approval or denial of a sign-in. Every node checks it when it applies the
// command.
func (a *API) decideSignIn(ctx context.Context, c *call, r *wire.Decision) (*wire.Answer, error) {
	reason, ok := account.ParseDenyReason(r.Reason)
	switch {
	case r.Decision != wire.Allow && r.Decision != wire.Deny:
		return nil, invalidField("decision", "must be allow or deny for a sign-in")
	case r.Signed == nil || !r.Code.IsZero() || r.Vouched != "":
		return nil, invalidField("signed", "is required, and nothing else proves a decision about a sign-in")
	case !ok || reason != account.NoReason && r.Decision == wire.Allow:
		return nil, invalidField("reason", "is only allowed with deny")
	case !isValidID(r.Signed.By):
		return nil, invalidField("signed.by", idRule)
	}

	state, result, err := a.commitAndReadAccount(ctx, c, account.Command{Decide: &account.Decide{
		SignIn: c.ID, Device: r.Signed.By, Allow: r.Decision == wire.Allow, Reason: reason,
		Time: account.Time(r.Signed.TimeMS), Signature: r.Signed.Signature,
	}})
	if err != nil {
		return nil, err
	}

	answer := doneAnswer(result)
	if answer.SignIn, err = a.findWireSignIn(c, state, c.ID, 0); err != nil {
		return nil, err
	}
	if r.Decision == wire.Allow {
		err = a.addSealedCodeToAnswer(ctx, c, answer, c.ID, r.Signed.By)
	}
	return answer, err
}

// findWireSignIn returns a sign-in of an account, or ErrNotFound.
func (a *API) findWireSignIn(c *call, state *account.State, id string, entry int64) (*wire.SignIn, error) {
	x := state.SignIn(id)
	if x == nil {
		return nil, node.ErrNotFound
	}

	policy, err := a.node.Policy(c.Tenant)
	if err != nil {
		return nil, err
	}

	now := max(state.Time, a.node.Time())
	w := wireSignIn(policy, state, x, now, entry)
	if x.Challenge != nil && x.Open(now) && policy.PasskeyRPID != "" {
		w.Passkey = a.passkeyOptions(c, policy, state, x)
	}
	w.Proof = proofOfSignIn(state, x)
	return w, nil
}

func wireSignIn(p account.Policy, state *account.State, x *account.SignIn, now account.Time, entry int64) *wire.SignIn {
	options := state.Options(p, x)
	w := &wire.SignIn{
		ID: x.ID, State: wireSignInState(x.State(now)), Purpose: hyphensToUnderscores(x.Purpose.String()), Protection: shownProtectionMode(p, state),
		Nonce: x.Nonce, Device: wireNewDevice(x.Device), Place: wirePlace(x.Place), Devices: options.Devices,
		Phones: wirePhoneChoices(options.Phones), BegunAt: node.Moment(x.Begun), ExpiresAt: node.Moment(x.Expires),
		EndedAt: node.Moment(x.Ended), Reason: x.Reason.String(), Entry: entry,
		Service: serviceName(x.Service, x.Purpose, x.Device), Unreachable: options.Unreachable,
	}
	if x.Open(now) {
		w.Methods, w.Asked = state.Methods(p, x), options.Devices && !options.Unreachable && !x.Quiet
	}
	w.Renamed = x.End == account.Verified && state.Person.Renamed
	if w.State == wire.SignInExpired {
		w.EndedAt = w.ExpiresAt
	}
	return w
}

// serviceName returns the name of the service that a sign-in is for. Connectors for legacy software know nothing of the
// person's device, so they may send the service's name as the device's name.
func serviceName(service string, purpose account.Purpose, device account.NewDevice) string {
	if service == "" && purpose == account.ForLegacy {
		return device.Name
	}
	return service
}

func wireSignInState(s account.SignInState) string {
	switch s {
	case account.SignInBegun:
		return wire.SignInOpen
	case account.SignInVerified:
		return wire.SignInFinished
	}
	return s.String()
}

// shownProtectionMode returns the protection mode to show in a sign-in. For a name without an account, it returns a
// decoy, so that the name looks like an account with two-factor protection, or like one with only an authenticator.
func shownProtectionMode(p account.Policy, state *account.State) string {
	if state.Phantom && !state.PretendsApp(p) {
		return wire.ProtectionTwoFactor
	}
	return state.Enrolment.Mode.String()
}

func hyphensToUnderscores(s string) string { return strings.ReplaceAll(s, "-", "_") }

func wireNewDevice(d account.NewDevice) *wire.Device {
	if d == (account.NewDevice{}) {
		return nil
	}
	return &wire.Device{Kind: d.Kind, Name: d.Name, Model: d.Model, Platform: d.Platform, SystemVersion: d.SystemVersion}
}

func wirePlace(p account.Place) *wire.Place {
	if p == (account.Place{}) {
		return nil
	}
	return &wire.Place{
		Label: p.Label, Latitude: float64(p.Latitude) / 100, Longitude: float64(p.Longitude) / 100,
		AccuracyKM: int(p.Accuracy), Approximate: true,
	}
}

func wirePhoneChoices(options []account.PhoneOption) []wire.PhoneChoice {
	list := make([]wire.PhoneChoice, len(options))
	for i, o := range options {
		list[i] = wire.PhoneChoice(o)
	}
	return list
}
