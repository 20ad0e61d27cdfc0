package server

import (
	"context"
	"errors"
	"time"

	"strongroom.internal/api/internal/attempt"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm/otp"
)

var verificationOperations = []operation{
	newOperation("POST /v1/accounts/{account}/verifications", verifier, "verify", "Verify a code, a passkey or another proof", `
Send exactly one proof, with the id of its sign-in. Let the user in only if the response has a permit. For ten seconds,
the same proof gets the same response again, so a double click does no harm.

A wrong code counts towards the lockout: after 33
wrong codes of six digits, attempts are locked, first for a minute. With two credentials or an HOTP token, the lock
begins after 16. A name without an account is answered like one with an account, and no proof is right for it.

The same wrong code counts once until the next correct one. Passkeys, app passwords, backup codes and trusted browsers
can't be guessed: wrong ones don't count, and correct ones work on a locked account.

If a tenant has many wrong codes, an attacker may be guessing at many accounts. Then wrong codes are answered after 2 seconds,
and so is the first correct one after a wrong one.

A code works once in the whole cluster. These proofs can be sent again: an app password, a recovery key, and a signature
over the same challenge. So generate a new challenge for each request, and accept no signature over another one.

For some minutes after a restore, codes of apps and devices get the outcome too_soon, right or wrong. That doesn't count as a failure.

If you began a sign-in, always send its id in `+"`sign_in`"+`. Without it, the code is checked on its own, and a denial by the
owner doesn't count.

Two proofs have the outcome done instead of accepted, because nobody has checked a password. For password_and_code, check the password
yourself: it has password_length bytes. A sign-in with the purpose password_reset gives a grant. If a passkey
finished that sign-in, entry names the log entry of the signature and not that of the grant, so that its receipt has the challenge.

A ticket says nothing about the user, and is never accepted: it lets several front-ends use a value of their own only once.`, (*API).verify),
	newOperation("GET /v1/accounts/{account}/receipts/{entry}", verifier|enroller, "get-receipt", "Prove that an entry is in the log", `
For entries about the account. Anyone can check the response offline: it is a C2SP tlog-proof with the entry, its
inclusion proof and a checkpoint. If the policy tell_spent is off, failed attempts have no receipt.

With policy instead of the entry, the response is a C2SP tlog-policy with the keys that sign receipts. One node could lie
about them, so ask all nodes and trust the majority.`, (*API).getReceipt),
}

func (a *API) verify(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	r.Code, r.SignIn = normalizeCode(r.Code), c.splitSignInID(r.SignIn)
	if c.signInSuffix != "" && !classifyTypedCode(r) {
		return &wire.Answer{Outcome: wire.Wrong}, nil
	}

	kind, err := findProofKind(r)
	if err != nil {
		return nil, err
	}
	if err := kind.validateFields(r); err != nil {
		return nil, err
	}
	if err := a.refusePendingPhone(ctx, c, r.Credential); err != nil {
		return nil, err
	}

	if c.signInSuffix != "" && (r.Trust == nil || r.Trust.Device == nil) { // a new device's seed is shown once
		err := a.setProofMAC(ctx, c, r.SignIn+c.signInSuffix,
			r.Code.Reveal(), r.Credential, r.BackupCode.Reveal(), r.Passkey)
		if err != nil {
			return nil, err
		}
	}

	if r.BrowserToken.IsZero() {
		var end func()
		ctx, end = a.allowFinishing(ctx, c)
		defer end()
	}

	a.readOccasion(ctx, c, r.Address)
	answer, err := a.verifyProof(ctx, c, kind, r)
	if err != nil || !r.Receipt || answer.Entry == 0 || !a.canShowOutcome(c.Tenant, answer.Outcome) {
		return answer, err
	}

	// The attempt is decided: a receipt that doesn't come in time must not hide the decision.
	wait, cancel := context.WithTimeout(ctx, receiptTimeout)
	defer cancel()

	receipt, err := a.node.LogReceipt(wait, answer.Entry)
	var entry *audit.Entry
	if err == nil {
		entry, err = a.readLogEntry(wait, answer.Entry)
	}
	if err != nil {
		a.log.Warn("a receipt did not come in time", "entry", answer.Entry, "error", err)
	} else if a.canShowOutcome(c.Tenant, entry.Outcome) { // the entry can say more than the answer
		answer.Receipt = string(receipt)
	}
	return answer, nil
}

// verifyProof checks the proof in a request and, if it is accepted, sets the answer's method. For a code, the method
// comes from the command's result.
func (a *API) verifyProof(ctx context.Context, c *call, kind *proofKind, r *wire.Verification) (*wire.Answer, error) {
	verify := kind.chooseVerifier(r)
	answer, err := verify(a, ctx, c, r)
	if _, explained := errors.AsType[detailedError](err); !explained && errors.Is(err, node.ErrPolicy) && r.SignIn == "" {
		err = errPasskeyRequired // no other policy refuses a proof without a sign-in
	}
	if err != nil || answer.Outcome != wire.Accepted {
		return answer, err
	}

	if kind.method != "" {
		answer.Method = kind.method
	}
	if !answer.Replayed {
		a.metrics.accepted.WithLabelValues(answer.Method).Inc()
	}
	if r.SignIn != "" {
		a.trustBrowserOfSignIn(ctx, c, r, answer)
		return a.addProofToAnswer(ctx, c, r.SignIn, answer)
	}
	return answer, nil
}

// canShowOutcome reports whether a tenant's front-ends may see a log entry with this outcome. They see only outcomes
// that an answer reveals too. Many entries give the reason where the answer only says "wrong": that a code was spent,
// or that an app password is right but for another service.
func (a *API) canShowOutcome(tenant, outcome string) bool {
	switch outcome {
	case account.Accepted.String(), account.Done.String(), account.Exists.String(), account.Locked.String(),
		account.Ended.String(), account.TooSoon.String(), account.TooMany.String(), account.Waived.String():
		return true
	case account.Wrong.String(), account.Spent.String(), account.Expired.String():
		policy, err := a.node.Policy(tenant)
		return err == nil && policy.TellSpent
	}
	return false
}

// receiptTimeout bounds how long an answer waits for a checkpoint. One takes a tenth of a second if all is well.
const receiptTimeout = 3 * time.Second

// getReceipt returns the inclusion proof of a log entry about an account, for a front-end of its tenant. Without the
// policy tell_spent, failed attempts have no receipt, because the entry would reveal whether the code was spent or
// wrong.
func (a *API) getReceipt(ctx context.Context, c *call, _ *none) (text, error) {
	if c.pathValue("entry") == "policy" { // without the leader, which could otherwise keep the others from contradicting it
		return a.node.LogPolicyWith(nil)
	}

	entry, err := parseIndex(c.pathValue("entry"))
	if err != nil {
		return nil, invalidField("entry", indexRule)
	}

	ctx, cancel := context.WithTimeout(ctx, receiptTimeout)
	defer cancel()
	state, err := a.node.Current(ctx, c.Tenant, c.Account)
	if err != nil {
		return nil, err
	}

	e, err := a.readLogEntry(ctx, entry)
	switch {
	case err != nil:
		return nil, err
	case e.Tenant != c.Tenant || e.Account != account.Pseudonym(state.Salt, c.Tenant, c.Account):
		return nil, node.ErrNotFound
	case !a.canShowOutcome(c.Tenant, e.Outcome):
		return nil, node.ErrPolicy
	}
	return a.node.LogReceipt(ctx, entry)
}

// verifyCode checks a one-time code outside any sign-in. The module computes the codes of the account's credentials,
// and package account decides whether a match is accepted.
func (a *API) verifyCode(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	code, err := parseCode("code", r.Code)
	if err != nil {
		return nil, err
	}

	result, err := a.runAttempt(ctx, c, &attempt.Code{Code: code, Credential: r.Credential})
	return a.attemptAnswer(c, result, err)
}

// verifyPasswordAndCode checks the one-time code at the end of a text that has a password and a code in one, as legacy
// software sends them. It doesn't check the password, or store the text. Repeating a refused text is refused again, and
// doesn't count as another failure: see account.WrongText.
func (a *API) verifyPasswordAndCode(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	whole := r.PasswordAndCode.Reveal()
	end := findTrailingDigits(whole)
	tails := end.possibleCodes()
	if len(tails) == 0 {
		return nil, invalidField("password_and_code", "must end with the 6 to 8 digits of a code")
	}

	about := whole[:end.lengthBeforeCode(otp.MaxDigits)] + end.digits
	if r.Credential != "" { // the same text for another credential is another attempt
		about = r.Credential + " " + about
	}

	result, err := a.runAttempt(ctx, c, &attempt.PasswordAndCode{Text: about, Codes: tails, Credential: r.Credential})
	answer, err := a.attemptAnswer(c, result, err)
	if err != nil || answer.Outcome != wire.Accepted {
		return answer, err
	}

	digits := account.CodeDigits
	if answer.Credential != "" {
		state, err := a.readAccount(ctx, c)
		if err != nil {
			return nil, err
		}
		k := state.Find(answer.Credential)
		if k == nil {
			return nil, node.ErrNotFound // removed meanwhile
		}
		digits = int(k.Params.Digits)
	}

	before := end.lengthBeforeCode(digits)

	// Not accepted: nobody has checked the password. A caller that only looks for accepted must not let the person in.
	answer.Outcome, answer.Assurance, answer.PasswordLength = wire.Done, "", &before
	return answer, nil
}
