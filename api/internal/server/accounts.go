package server

import (
	"context"
	"errors"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

var accountOperations = []operation{
	newOperation("PUT /v1/accounts/{account}", enroller, "put-account",
		"Create an account, or change its class or its directory user", `
The request is idempotent: an existing account is kept.`, (*API).putAccount).withStatusCreated(),
	newOperation("GET /v1/accounts/{account}", verifier|enroller|helpdesk|officer, "get-account", "Read an account", `
A name without an account gets the problem not-found, or the problem that refuses its sign-in.

The response contains all credentials, the open sign-ins and a pending recovery. The help desk and officers see only the last characters of serial numbers, and
they alone see the last attempts.`,
		(*API).getAccount),
	newOperation("GET /v1/accounts/{account}/history", enroller|helpdesk|officer, "get-history",
		"List an account's recent sign-ins", `
Show them to the owner, who can tell whether someone else has got in. The help desk sees the same sign-ins. An enroller
learns no more about a rejected proof than the response to the verification revealed.`, (*API).getHistory),
	deleteAccountOperation,
	turnOffOperation,
	newOperation("PUT /v1/accounts/{account}/suspension", enroller|helpdesk|operator, "put-suspension",
		"Suspend an account or a credential, or lift a suspension", `
For a stolen phone, or a user who leaves. It needs no second factor, and takes effect on every node with the next request. A
suspended credential can't authenticate, or stop a deletion or recovery. A suspended account accepts no proof of any kind.
Verifications return wrong and count towards the lockout; only the log says suspended. Every device and phone is notified.

A suspended credential still counts as a factor, so nothing can be added in its place without a proof. A veto keeps working.
Only an enroller can lift a suspension here; officers do it with a proposal. The suspensions of an account and of its credentials are
independent. Lifting that of a credential needs a Step-Up, and a request whose Step-Up names a temporary pass can suspend
only that pass. A front-end's request about a whole account creates it, if it is missing.

The proofs from before a suspension stay revoked when it is lifted: see Proof. The suspension of an account also
cancels its open sign-ins and a pending recovery.`,
		(*API).putSuspension),
	newOperation("POST /v1/accounts/{account}/vetoes", verifier|enroller, "veto", "Stop a deletion, a recovery, a reset or a temporary pass", `
For the link in your message about it. It works while the account is locked, and needs no device and no phone.`,
		(*API).vetoByLinkToken),
	newOperation("PUT /v1/accounts/{account}/protection", enroller, "put-protection", "Turn protection on or off", `
To turn on two_factor, first confirm a phone. You can do both in one step: see the confirmation of a credential. The
response contains a link_token for your message to the user. For 14 days it turns protection off again.

To turn on two_step, send its new phone. It is on when four digits have confirmed the phone. To turn it off, or to move
to two_factor, verify a code or the recovery key of two-step verification first. That counts for ten minutes.

With keys_only, the account accepts only passkeys. It needs two usable ones. To turn it on or off, a passkey has to sign
that change: see passkey in a new sign-in.`,
		(*API).putProtection),
	newOperation("POST /v1/accounts/{account}/phone-imports", enroller, "import-phones", "Import verified phones", `
For a move from another system: the phones get codes without a confirmation. The policy needs allow_two_step_import. An
account that has a factor also needs Step-Up.`, (*API).importPhones),
	newOperation("POST /v1/accounts/{account}/password-changes", enroller, "change-password", "Report a password change", `
App passwords, open sign-ins, permits and all proofs are revoked: each credential gets a new generation. If Step-Up has a
permit, the answer has the next one, so that this user stays signed in. A missing account is created.
If password_watch says that the account is at risk, trusted browsers and a pending recovery end too.
With security, browsers and devices are removed too, and authenticators, passkeys and
backup codes are suspended. That spares the credential in device, the one that finished the sign-in in Step-Up, and the passkeys of
a keys-only account. Confirmed phones stay. Have the user check the list, and lift the suspension of what is theirs.
security needs a Step-Up or a grant.

To reset a forgotten password, send the grant right before you set the new password.`, (*API).changePassword),
	reportDirectoryOperation,
	dismissWarningsOperation,
	newOperation("GET /v1/eligibility", verifier|enroller|helpdesk, "get-eligibility", "Check whether protection is possible", `
Ask about a device, an account, or both. With a directory id, the response names that user's account.`, (*API).getEligibility),
}

func (a *API) putAccount(ctx context.Context, c *call, r *wire.NewAccount) (*wire.Account, error) {
	class := ""
	if r.Class != nil {
		class = *r.Class
	}
	person, err := newSetPerson(r.Person)
	if err != nil {
		return nil, err
	}

	if err := a.checkSpelling(c); err != nil {
		return nil, err
	}

	state, result, err := a.commitAndReadAccount(ctx, c, account.Command{Create: &account.Create{Class: class, Person: person}})
	if err != nil {
		return nil, err
	}

	c.existed = result.Outcome != account.Done
	if state, err = a.updatePerson(ctx, c, state, person); err != nil {
		return nil, err
	}

	if c.existed && r.Class != nil && state != nil && state.Enrolment.Class != class {
		c.extendIdempotencyKey("class")
		if state, _, err = a.commitAndReadAccount(ctx, c, account.Command{Classify: &account.Classify{Class: class}}); err != nil {
			return nil, err
		}
	}
	return a.wireAccount(c, state)
}

func (a *API) getAccount(ctx context.Context, c *call, _ *none) (*wire.Account, error) {
	state, err := a.node.Current(ctx, c.Tenant, c.Account)
	if errors.Is(err, node.ErrNotFound) {
		return nil, a.explainMissingAccount(c)
	}
	if err != nil {
		return nil, err
	}
	w, err := a.wireAccount(c, state)
	if err == nil && c.isHelpdeskOrOfficer() {
		w.History, w.Attempts = a.readHistory(ctx, c, state)
	}
	return w, err
}

func (c *call) isHelpdeskOrOfficer() bool { return c.Role == node.Helpdesk || c.officer != "" }

// vetoByLinkToken lets an account's owner veto a pending change, such as a removal or a recovery, with the token from
// the link in the notice about it. It compares the submitted token with that of each of the account's active veto
// links.
func (a *API) vetoByLinkToken(ctx context.Context, c *call, r *wire.Veto) (*wire.Answer, error) {
	setWorkClass(ctx, node.LinkWork)
	result, err := a.runTypedAttempt(ctx, c, r.LinkToken.Reveal(), func(state *account.State, cmd *account.Command) error {
		q := &account.Veto{}
		if cmd.Veto != nil {
			q.MACs = cmd.Veto.MACs
		}

		cmd.Veto = q
		for _, q.Link = range state.VetoLinks(cmd.Time) {
			right, err := a.node.LinkToken(ctx, c.Tenant, c.Account, q.Link)
			if err != nil {
				return err
			}
			q.MACs++
			q.Matched = isSameToken(right, r.LinkToken)
			if right.Destroy(); q.Matched {
				break
			}
		}
		return nil
	})
	if result.Outcome == account.Wrong {
		return nil, node.ErrLink
	}
	return answerOrRefusal(result, err)
}

// wireAccount converts an account's state to its API form, with only what the caller may see.
func (a *API) wireAccount(c *call, state *account.State) (*wire.Account, error) {
	if state == nil {
		return nil, node.ErrNotFound // deleted meanwhile
	}

	policy, err := a.node.PolicyWithLevel(c.Tenant)
	if err != nil {
		return nil, err
	}

	now := max(state.Time, a.node.Time())
	w := &wire.Account{
		Account: c.Account, Class: state.Enrolment.Class, CreatedAt: node.Moment(state.Created),
		Protection: wireProtection(policy, state, now), Failures: int(state.Failures),
		Credentials: wireCredentials(policy, state, now), SignIns: []wire.SignIn{}, Advice: securityAdviceFor(policy, state, now),
		WarnedSince: node.Moment(state.WarnedSince()), Warnings: wireWarnings(state, now),
		RemovableAt: node.Moment(state.Removable), SuspendedAt: node.Moment(state.Suspended),
	}
	if retryAt, locked := state.LockedAt(now); locked {
		w.Locked, w.RetryAt = true, node.Moment(retryAt)
	} else if now < state.Throttled {
		w.Locked, w.RetryAt = true, node.Moment(state.Throttled)
	}

	for i := range state.SignIns {
		if x := &state.SignIns[i]; x.Open(now) {
			w.SignIns = append(w.SignIns, *wireSignIn(policy, state, x, now, 0))
		}
	}

	for i := range w.Credentials {
		w.Credentials[i].Generation = state.ProofGeneration(w.Credentials[i].ID)
		w.Credentials[i].Inherited = wireInheritance(policy, state, w.Credentials[i].ID, now)
	}
	if state.Access.Recovery.Running(now) {
		w.Recovery = wireRecovery(policy, state, now)
	}

	if w.ApplicationsWithoutLogout, err = a.listApplicationsWithoutLogout(c); err != nil {
		return nil, err
	}
	if w.Sessions, err = a.listSessions(c, policy, state); err != nil {
		return nil, err
	}
	addManagementFields(w, policy, state, now)
	w.Waiver, w.RulesVersion = wireWaiver(policy, state, now), policy.RulesVersion
	if isEnded, err := a.isWaiverEndedByNamesake(c, policy, state); err != nil {
		return nil, err
	} else if isEnded {
		w.Waiver = nil
	}
	w.Verdict = wireVerdict(state.DecideSignIn(policy, account.Mark{}, w.Waiver != nil, now))

	w.WarningsVersion = state.WarningsVersion()
	w.PasswordWatch = wirePasswordWatch(state)
	w.Person, w.Directory = wirePerson(state)
	if err := a.addWebAppFields(c, w, policy, state); err != nil {
		return nil, err
	}

	if c.isHelpdeskOrOfficer() {
		w.SuspendedBy = a.wireRequester(c, state.SuspendedBy(""))
		for i, k := range w.Credentials {
			w.Credentials[i].SuspendedBy = a.wireRequester(c, state.SuspendedBy(k.ID))
			if k.Device != nil {
				k.Device.Serial = maskSerial(k.Device.Serial)
			}
		}
	}
	return w, nil
}

// maskSerial leaves the last four characters of a serial number, for the help desk.
func maskSerial(serial string) string {
	r := []rune(serial)
	if len(r) <= 4 {
		return ""
	}
	return "…" + string(r[len(r)-4:])
}

// checkPhoneAfter is how old the confirmation of an account's only phone may become before the person is asked to check
// it.
const checkPhoneAfter = account.Time(365 * 24 * time.Hour / time.Millisecond)

func securityAdviceFor(policy account.Policy, state *account.State, now account.Time) []string {
	advice := []string{}
	if state.Passkeys.Only { // which takes neither a phone nor a device
		if state.UsablePasskeys(policy) < account.MinKeysOnly {
			advice = append(advice, "add_passkey")
		}
		return advice
	}

	var confirmed []account.Time
	for _, p := range state.Phones {
		if p.Verified != 0 {
			confirmed = append(confirmed, p.Verified)
		}
	}
	if len(confirmed) == 0 {
		advice = append(advice, "add_phone")
	}
	if !slices.ContainsFunc(state.Credentials, func(k account.Credential) bool { return k.Kind == account.Device }) {
		advice = append(advice, "add_device")
	}
	if len(confirmed) == 1 && len(state.Credentials) == 0 && now-confirmed[0] > checkPhoneAfter {
		advice = append(advice, "check_phone")
	}
	return advice
}

// getEligibility answers whether a device, an account or both may turn two-factor protection on. If the request names
// no platform, the account's own devices are checked.
func (a *API) getEligibility(ctx context.Context, c *call, r *wire.EligibilityQuery) (*wire.Eligibility, error) {
	switch {
	case r.Platform == "" && r.Account == "" && r.Person == "":
		return nil, invalidField("platform", "or account is required")
	case r.Account != "" && r.Person != "":
		return nil, invalidField("person", "can't be combined with account")
	case r.Version != "" && r.Platform == "":
		return nil, invalidField("version", "needs platform")
	case r.Account != "" && !wire.IsAccountName(r.Account):
		return nil, invalidField("account", accountRule)
	}

	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}

	policy, err := a.node.PolicyWithLevel(c.Tenant)
	if err != nil {
		return nil, err
	}
	upgradedAt, err := a.readUpgradeTime(c.Tenant)
	if err != nil {
		return nil, err
	}

	rules, err := a.wireAccessRules(c, policy.AccessPolicy, r.Rules)
	if err != nil {
		return nil, err
	}

	w := &wire.Eligibility{Reasons: []string{}, Access: rules}
	w.NoWebDevices, w.IsNewTenant = policy.NoWebDevices, upgradedAt.IsZero()
	if policy.PasskeyRPID != "" {
		w.Passkeys = &wire.PasskeyPolicy{RPID: policy.PasskeyRPID, Origins: policy.PasskeyOrigins, Required: policy.PasskeyRequired}
		w.Passkeys.UserVerification, w.Passkeys.DeviceBound = policy.PasskeyUserVerification, policy.PasskeyDeviceBound
		w.Passkeys.OfficerOrigins = policy.OfficerOrigins
		w.Passkeys.BindsOrigin = true
	}

	if w.Officers, err = a.readOfficers(c, policy); err != nil {
		return nil, err
	}
	if w.Offers, err = a.readOffers(c, policy); err != nil {
		return nil, err
	}

	if r.Platform != "" {
		var reason string
		if reason, w.ShowsCodes, w.Minimum = policy.Judge(r.Platform, r.Version); reason != "" {
			w.Reasons = append(w.Reasons, reason)
		}
	}
	if r.Person != "" {
		if w.Account, err = a.findAccountOfPerson(c, r.Person); err != nil {
			return nil, err
		}
		r.Account = w.Account
	}

	if r.Account != "" {
		name, err := a.node.AccountName(ctx, c.Tenant, r.Account)
		if err != nil {
			return nil, err
		}

		state, err := a.node.Account(c.Tenant, name)
		if err != nil {
			return nil, err
		}
		if state == nil || state.Phantom {
			return nil, node.ErrNotFound
		}

		w.Reasons = append(w.Reasons, policy.AccountReasons(state)...)
		if r.Platform == "" {
			eligible := false
			for i := range state.Credentials {
				k := &state.Credentials[i]
				if k.Kind == account.Device && policy.Eligible(k.Platform, k.SystemVersion) {
					eligible, w.ShowsCodes = true, w.ShowsCodes || policy.ShowsCodes(k)
				}
			}
			if !eligible {
				w.Reasons = append(w.Reasons, account.ReasonDevice)
			}
		}
	}

	for i, reason := range w.Reasons {
		w.Reasons[i] = hyphensToUnderscores(reason)
	}
	w.Eligible = len(w.Reasons) == 0
	return w, nil
}
