package server

import (
	"context"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm/otp"
)

var recoveryOperations = []operation{
	newOperation("POST /v1/accounts/{account}/recoveries", enroller, "start-recovery", "Start a recovery", `
Every device and phone of the account is notified. The recovery then waits for days. The outcome is done, running (one is
under way, and was not changed) or too_soon.`, (*API).startRecovery).withStatusCreated(),
	newOperation("GET /v1/accounts/{account}/recoveries/{id}", verifier|enroller|helpdesk, "get-recovery", "Read a recovery", `
The id latest is the newest one.`, (*API).getRecovery),
	newOperation("DELETE /v1/accounts/{account}/recoveries/{id}", enroller, "withdraw-recovery", "Withdraw a recovery", `
For the user who started it. Unlike after a veto, the next one needs no pause.`, (*API).withdrawRecovery),
	newOperation("POST /v1/accounts/{account}/recoveries/{id}/decisions", verifier|enroller, "decide-recovery",
		"Give evidence for a recovery, or cancel it", `
Confirm is evidence: it shortens the wait, but never below the minimum. Cancel is the veto of the owner: by a device, by
a code that was sent to a phone, or by their password. The next recovery then has to wait for recovery_pause_days. An accepted
verification cancels the recovery too, except that of a trusted browser or device with keep_recovery.`, (*API).decideRecovery),
	newOperation("POST /v1/accounts/{account}/recoveries/{id}/claims", enroller,
		"claim-recovery", "Request the grant of a recovery", `
Every device and phone is notified. The outcome is done, with a grant, or too_soon, evidence_needed or ended. Only the newest
grant counts.`, (*API).claimRecovery),
	newOperation("POST /v1/accounts/{account}/recoveries/{id}/completions", enroller, "complete-recovery", "Complete a recovery", `
Only the new device and the phones stay.`, (*API).completeRecovery),
}

func (a *API) startRecovery(ctx context.Context, c *call, _ *none) (*wire.Answer, error) {
	id, err := a.node.NewID()
	if err != nil {
		return nil, err
	}

	nonce, err := a.node.Draw(account.NonceSize)
	if err != nil {
		return nil, err
	}

	answer, result, err := a.commitAndAnswer(ctx, c, account.Command{StartRecovery: &account.StartRecovery{ID: id, Nonce: nonce}})
	c.existed = result.Outcome != account.Done
	if err != nil || answer.Outcome != wire.Done {
		return answer, err
	}

	if c.existed {
		answer.Outcome = wire.Running
	}
	answer.Recovery, err = a.readRecovery(ctx, c, result.Credential)
	return answer, err
}

func (a *API) getRecovery(ctx context.Context, c *call, _ *none) (*wire.Recovery, error) {
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}
	id := c.ID
	if id == "latest" {
		id = ""
	}
	return a.readRecovery(ctx, c, id)
}

func (a *API) withdrawRecovery(ctx context.Context, c *call, _ *none) (none, error) {
	_, _, err := a.commitAndReadAccount(ctx, c, account.Command{
		RecoveryAct: &account.RecoveryAct{Recovery: c.ID, Act: account.RecoveryWithdraw},
	})
	return none{}, err
}

// sendRecoveryCode sends a code to a phone. With it, the owner of the phone confirms the recovery or cancels it.
func (a *API) sendRecoveryCode(ctx context.Context, c *call, r *wire.CodeRequest) (*wire.Answer, error) {
	if !isValidID(r.Phone) {
		return nil, invalidField("phone", idRule)
	}
	if !isValidID(r.Recovery) {
		return nil, invalidField("recovery", idRule)
	}
	return a.commitSendCode(ctx, c, account.Command{RecoveryAct: &account.RecoveryAct{
		Recovery: r.Recovery, Act: account.RecoverySend, Phone: r.Phone, Voice: r.Channel == wire.ChannelVoice,
	}})
}

func (a *API) decideRecovery(ctx context.Context, c *call, r *wire.Decision) (*wire.Answer, error) {
	q, code, err := parseRecoveryDecision(c.ID, r)
	if err != nil {
		return nil, err
	}

	if q.Act == account.RecoveryCancel && r.Vouched != "" {
		if err := a.node.NeedLevel(ctx, account.LevelRecoveryChoices); err != nil {
			return nil, err
		}
	}

	policy, err := a.node.Policy(c.Tenant)
	if err != nil {
		return nil, err
	}

	typed := normalizeCode(r.Code).Reveal()
	if r.Signed != nil {
		typed = string(r.Signed.Signature)
	}

	macs := uint32(0)
	result, err := a.runTypedAttempt(ctx, c, typed, func(state *account.State, cmd *account.Command) error {
		try := *q
		cmd.RecoveryAct = &try
		if q.Kind != account.PhoneCodeEvidence {
			return nil
		}

		try.Attempt = &account.RecoveryAttempt{MACs: macs}
		// A veto is judged even while the account is locked.
		if state == nil || state.Access.Recovery.ID != c.ID || state.Answered(cmd.Request, cmd.Time) ||
			q.Act == account.RecoveryEvidence && node.Settled(state, cmd) {
			return nil
		}

		live := state.LiveRecoveryCode(policy, cmd.Time)
		if try.Attempt.Code = live; live == 0 {
			return nil
		}

		sent := node.SentCode(account.CodeMessage(
			c.Tenant, c.Account, c.ID, account.PhoneChannel(state.Access.Recovery.Phone), live))
		sent.Version = state.KeyVersions.OfCode(live)
		right, err := a.node.MatchSent(ctx, cmd, code, sent, a.newAttempt(c).TypedMessage(typed))
		if err != nil {
			return err
		}

		macs++
		try.Attempt.MACs, try.Attempt.Evaluated, try.Attempt.Matched = macs, true, right
		return nil
	})

	answer, err := a.confirmationAnswer(c, result, err)
	if err != nil {
		return nil, err
	}
	answer.Recovery, err = a.readRecovery(ctx, c, c.ID)
	return answer, err
}

// parseRecoveryDecision returns the command for a decision about an account recovery, and the code that was typed, if
// one was.
func parseRecoveryDecision(id string, r *wire.Decision) (*account.RecoveryAct, otp.Code, error) {
	q, code := &account.RecoveryAct{Recovery: id, Act: account.RecoveryEvidence}, otp.Code{}
	if err := requireExactlyOne("signed, code and vouched", r.Signed != nil, !r.Code.IsZero(), r.Vouched != ""); err != nil {
		return nil, code, err
	}

	switch {
	case r.Reason != "":
		return nil, code, invalidField("reason", "is only for sign-ins")
	case r.Decision == wire.Cancel && account.ParseEvidence(r.Vouched) == account.EmailEvidence:
		return nil, code, invalidField("vouched", "must be password with cancel: use the link in an email as a veto")
	case r.Decision == wire.Cancel:
		q.Act = account.RecoveryCancel
	case r.Decision != wire.Confirm:
		return nil, code, invalidField("decision", "must be confirm or cancel for a recovery")
	}

	var err error
	switch {
	case r.Signed != nil:
		q.Kind = account.DeviceEvidence
		q.Signed = &account.RecoverySigned{
			Device: r.Signed.By, Time: account.Time(r.Signed.TimeMS), Signature: r.Signed.Signature,
		}
		err = validateSignedFields(r.Signed)
	case r.Vouched != "":
		q.Kind = account.ParseEvidence(r.Vouched)
	default:
		q.Kind = account.PhoneCodeEvidence
		code, err = parseCode("code", r.Code)
	}
	return q, code, err
}

func (a *API) claimRecovery(ctx context.Context, c *call, _ *none) (*wire.Answer, error) {
	if err := a.node.Usable(); err != nil {
		return nil, err
	}

	random, err := a.node.Draw(account.GrantSize)
	if err != nil {
		return nil, err
	}

	answer, result, err := a.commitAndAnswer(ctx, c, account.Command{
		RecoveryAct: &account.RecoveryAct{Recovery: c.ID, Act: account.RecoveryClaim, Random: random},
	})
	if err != nil {
		return nil, err
	}

	switch {
	case answer.Outcome == wire.Done:
		answer.Issued, err = a.issueGrantToken(ctx, c, account.GrantRecovery, result.Credential)
	case answer.Outcome == wire.TooSoon && answer.RetryAt.IsZero(): // repeated: only the outcome is remembered
		var x *wire.Recovery
		if x, err = a.readRecovery(ctx, c, c.ID); err == nil {
			answer.RetryAt = x.ReadyAt
		}
	}
	return answer, err
}

func (a *API) completeRecovery(ctx context.Context, c *call, r *wire.Completion) (*wire.Answer, error) {
	if err := validateNewDevice("device", &r.Device); err != nil {
		return nil, err
	}
	q := account.RedeemGrant{Purpose: account.GrantRecovery, Recovery: c.ID, Key: deviceKeyDigest(&r.Device)}
	result, err := a.redeemGrant(ctx, c, r.Grant, q, func(q *account.RedeemGrant) (err error) {
		q.Device, err = a.newDeviceCredential(ctx, c, "", &r.Device)
		return err
	})
	if err != nil {
		return nil, err
	}
	answer := doneAnswer(result)
	answer.Issued, err = a.issueDeviceBinding(ctx, c, result.Credential)
	return answer, err
}

// recoveryExplanations say what each state of an account recovery means, for the person or the help desk.
var recoveryExplanations = map[account.RecoveryState]string{
	account.RecoveryWaiting: "The recovery waits until the time in ready_at. Only more evidence can shorten the wait. " +
		"Every device and phone of the account can cancel the recovery, and a sign-in cancels it too.",
	account.RecoveryReady: "The wait is over. Until the time in expires_at, the person can complete the recovery with a " +
		"new device. Every device and phone of the account can still cancel it, and a sign-in cancels it too.",
	account.RecoveryCompleted: "The account was recovered and has a new device. Its old devices, browsers and app " +
		"passwords no longer work.",
	account.RecoveryCancelled: "The owner of the account cancelled the recovery. A new one can start only after some " +
		"days, and nobody can change that.",
	account.RecoveryWithdrawn: "The recovery was withdrawn. A new one can start one day after this one started.",
	account.RecoveryExpired:   "Nobody completed the recovery in time. A new one can start, and has to wait again.",
}

// readRecovery reads a recovery of the account. An empty id means the newest one.
func (a *API) readRecovery(ctx context.Context, c *call, id string) (*wire.Recovery, error) {
	state, policy, err := a.readAccountAndPolicy(ctx, c)
	if err != nil {
		return nil, err
	}
	if state.Access.Recovery.ID == "" || id != "" && id != state.Access.Recovery.ID {
		return nil, node.ErrNotFound
	}
	return wireRecovery(policy, state, max(state.Time, a.node.Time())), nil
}

func wireRecovery(p account.Policy, state *account.State, now account.Time) *wire.Recovery {
	r := &state.Access.Recovery
	is := r.State(now)
	w := &wire.Recovery{
		ID: r.ID, State: is.String(), Explanation: recoveryExplanations[is], Nonce: r.Nonce, StartedAt: node.Moment(r.Started),
		ReadyAt: node.Moment(r.ReadyAt()), FloorAt: node.Moment(r.Started + r.Terms.Floor),
		ExpiresAt: node.Moment(r.Until()), GrantedAt: node.Moment(r.Granted), EndedAt: node.Moment(r.Ended),
		Evidence: []string{}, Hours: map[string]int{}, Phones: wirePhoneChoices(state.RecoveryPhones(p)),
	}
	if is == account.RecoveryExpired {
		w.EndedAt = w.ExpiresAt
	}
	for _, e := range r.Evidence {
		w.Evidence = append(w.Evidence, e.Kind.String())
	}

	for _, k := range account.EvidenceKinds {
		if !slices.Contains(w.Evidence, k.String()) {
			w.Hours[k.String()] = int(time.Duration(r.Terms.Shorten.Of(k)) * time.Millisecond / time.Hour)
		}
	}
	return w
}
