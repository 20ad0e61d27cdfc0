package server

import (
	"cmp"
	"context"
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
You have checked the password. Send the user's mark, and the cluster decides. With permit, let the user in. With id, ask
for a code. These problems refuse the user: suspended, enrolment-needed, no-working-factor, behind-mark, renamed and
name-differs-by-case. Without mark, the sign-in asks for a code, and doesn't reveal whether the account exists.

You get the notice sign_in.begun with the ids of the trusted devices: push it to them. They prompt their owner.

If the device or browser is trusted already, add its proof: `+"`signed`, or `browser` with `browser_token`"+`. If the proof
is right, the state is trusted, and the response has a permit. If the proof is wrong, the sign-in waits for a code.

Nodes don't remember challenges, so the same signature is right again. Take the challenge from your own session, never from the
device, and use it once.

With passkey, the response contains the options for the browser. Compute their challenge yourself before you pass them on.

An account has at most eight open sign-ins, and two for a password reset. One more cancels the oldest of the purpose that has the most.

Devices are notified of at most five sign-ins in ten minutes that nobody allows, denies or finishes. Two of them can
be password resets. Cancelling a sign-in doesn't answer it. The account lists further sign-ins, and a device can allow them.`,
		(*API).beginSignIn).withStatusCreated(),
	checkPermitOperation,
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

	c.ID = c.splitSignInID(c.ID)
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
	_, _, err := a.commitAndReadAccount(ctx, c, account.Command{Cancel: &account.Cancel{SignIn: c.splitSignInID(c.ID)}})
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

	c.ID = c.splitSignInID(c.ID)
	q := &account.Decide{
		SignIn: c.ID, Device: r.Signed.By, Allow: r.Decision == wire.Allow, Reason: reason,
		Time: account.Time(r.Signed.TimeMS), Signature: r.Signed.Signature,
	}
	var err error
	q.IDSuffix, err = a.findSignedSuffix(ctx, c, c.ID, r.Signed, func(signIn *account.SignIn) []byte {
		return account.DecisionMessage(c.Tenant, c.Account, signIn, q)
	})
	if err != nil {
		return nil, err
	}

	state, result, err := a.commitAndReadAccount(ctx, c, account.Command{Decide: q})
	if err != nil {
		return nil, err
	}

	answer := doneAnswer(result)
	if answer.SignIn, err = a.findWireSignIn(c, state, c.ID, 0); err != nil {
		return nil, err
	}
	if r.Decision == wire.Allow {
		err = a.addSealedCodeToAnswer(ctx, c, answer, c.ID+q.IDSuffix, r.Signed.By)
	}
	return answer, err
}

// findSignedSuffix returns the secret that follows the sign-in's id in the request, if the device has signed the id with
// it. A device gets the bare id from a notice, but a front-end may also pass on the id that it was given. messageFor
// returns what the device signs for a sign-in.
func (a *API) findSignedSuffix(
	ctx context.Context, c *call, id string, signed *wire.Signed, messageFor func(*account.SignIn) []byte,
) (string, error) {
	if c.signInSuffix == "" {
		return "", nil
	}
	state, policy, err := a.readCurrentAccountAndPolicy(ctx, c)
	if err != nil {
		return "", err
	}
	if state.SignIn(id) == nil || policy.Level < account.LevelPermits {
		return "", nil
	}

	withSecret := *state.SignIn(id)
	withSecret.ID += c.signInSuffix
	if !state.IsSignedByDevice(signed.By, messageFor(&withSecret), signed.Signature) {
		return "", nil
	}
	return c.signInSuffix, nil
}

// findWireSignIn returns a sign-in of an account, or ErrNotFound. Its id has the secret that the caller knows already.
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
	w.ID += c.signInSuffix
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
