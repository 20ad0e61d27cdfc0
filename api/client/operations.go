// Code generated from the operations of package api by go generate. DO NOT EDIT.

package client

import (
	"context"

	"strongroom.internal/api/wire"
)

// BeginSignIn begins a sign-in. You have checked the password. Send the user's mark, and the cluster decides. With
// permit, let the user in. With id, ask for a code. These problems refuse the user: suspended, enrolment-needed,
// no-working-factor, behind-mark, renamed and name-differs-by-case. Without mark, the sign-in asks for a code, and
// doesn't reveal whether the account exists. You get the notice sign_in.begun with the ids of the trusted devices: push
// it to them. They prompt their owner. If the device or browser is trusted already, add its proof: `signed`, or
// `browser` with `browser_token`. If the proof is right, the state is trusted, and the response has a permit. If the
// proof is wrong, the sign-in waits for a code. Nodes don't remember challenges, so the same signature is right again.
// Take the challenge from your own session, never from the device, and use it once. With passkey, the response contains
// the options for the browser. Compute their challenge yourself before you pass them on. An account has at most eight
// open sign-ins, and two for a password reset. One more cancels the oldest of the purpose that has the most. Devices
// are notified of at most five sign-ins in ten minutes that nobody allows, denies or finishes. Two of them can be
// password resets. Cancelling a sign-in doesn't answer it. The account lists further sign-ins, and a device can allow
// them.
func (c *Client) BeginSignIn(ctx context.Context, account string, r wire.NewSignIn) (*wire.SignIn, error) {
	return ask[wire.SignIn](ctx, c, "POST", "/v1/accounts/{account}/sign-ins", r, account)
}

// CheckPermit checks whether a session may go on. Call it for each request of a signed-in user, and go on only after
// the status 204. After the problem permit-ended, sign the user out. The check changes nothing, writes no log entry,
// and doesn't use the hardware. A permit has no lifetime of its own. It ends with a new password, a suspension, the
// removal of its credential, the end of all sessions, a policy that refuses its method, and a restore. One from the
// password alone also ends with the first factor.
func (c *Client) CheckPermit(ctx context.Context, account string, r wire.PermitCheck) error {
	return c.do(ctx, "POST", "/v1/accounts/{account}/permit-checks", r, nil, account)
}

// GetSignIn reads a sign-in, or waits for a decision. With wait, the response comes when the owner has decided, or
// after that many seconds. After allowed, the user still has to type the code. If the state becomes finished while you
// wait, another request has finished the sign-in: don't let in the user who waits.
func (c *Client) GetSignIn(ctx context.Context, account, id string, r wire.SignInQuery) (*wire.SignIn, error) {
	return ask[wire.SignIn](ctx, c, "GET", "/v1/accounts/{account}/sign-ins/{id}", r, account, id)
}

// CancelSignIn cancels a sign-in. Its codes no longer work.
func (c *Client) CancelSignIn(ctx context.Context, account, id string) error {
	return c.do(ctx, "DELETE", "/v1/accounts/{account}/sign-ins/{id}", nil, nil, account, id)
}

// DecideSignIn forwards a device's decision. A trusted device signs allow or deny. After allow, the response contains
// the code for that device, sealed to its key. After deny, no code can finish the sign-in. If three sign-ins are denied
// within an hour, devices are not notified of others until the hour is over. A denial with the reason mistake doesn't
// count.
func (c *Client) DecideSignIn(ctx context.Context, account, id string, r wire.Decision) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/sign-ins/{id}/decisions", r, account, id)
}

// ReportRefusal logs a sign-in that you denied. Call it when you deny a user access without asking for a second factor,
// so that auditors see it. It doesn't count towards the lockout, and notifies no device. Don't report what the cluster
// has rejected: that is logged already.
func (c *Client) ReportRefusal(ctx context.Context, account string, r wire.Refusal) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/refusals", r, account)
}

// Verify verifies a code, a passkey or another proof. Send exactly one proof, with the id of its sign-in. Let the user
// in only if the response has a permit. For ten seconds, the same proof gets the same response again, so a double click
// does no harm. A wrong code counts towards the lockout: after 33 wrong codes of six digits, attempts are locked, first
// for a minute. With two credentials or an HOTP token, the lock begins after 16. A name without an account is answered
// like one with an account, and no proof is right for it. The same wrong code counts once until the next correct one.
// Passkeys, app passwords, backup codes and trusted browsers can't be guessed: wrong ones don't count, and correct ones
// work on a locked account. If a tenant has many wrong codes, an attacker may be guessing at many accounts. Then wrong
// codes are answered after 2 seconds, and so is the first correct one after a wrong one. A code works once in the whole
// cluster. These proofs can be sent again: an app password, a recovery key, and a signature over the same challenge. So
// generate a new challenge for each request, and accept no signature over another one. For some minutes after a
// restore, codes of apps and devices get the outcome too_soon, right or wrong. That doesn't count as a failure. If you
// began a sign-in, always send its id in `sign_in`. Without it, the code is checked on its own, and a denial by the
// owner doesn't count. Two proofs have the outcome done instead of accepted, because nobody has checked a password. For
// password_and_code, check the password yourself: it has password_length bytes. A sign-in with the purpose
// password_reset gives a grant. If a passkey finished that sign-in, entry names the log entry of the signature and not
// that of the grant, so that its receipt has the challenge. A ticket says nothing about the user, and is never
// accepted: it lets several front-ends use a value of their own only once.
func (c *Client) Verify(ctx context.Context, account string, r wire.Verification) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/verifications", r, account)
}

// GetReceipt proves that an entry is in the log. For entries about the account. Anyone can check the response offline:
// it is a C2SP tlog-proof with the entry, its inclusion proof and a checkpoint. If the policy tell_spent is off, failed
// attempts have no receipt. With policy instead of the entry, the response is a C2SP tlog-policy with the keys that
// sign receipts. One node could lie about them, so ask all nodes and trust the majority.
func (c *Client) GetReceipt(ctx context.Context, account, entry string) ([]byte, error) {
	return askText(ctx, c, "GET", "/v1/accounts/{account}/receipts/{entry}", nil, account, entry)
}

// IssueToken redeems a session's grant for one ID token. For an OpenID provider, such as the portal. Sign the token
// only if the outcome is done, and take its method from the session in the answer. Every node checks the grant's
// signature, the session, the verifier and the policy. A grant works once. A second use has the outcome spent, and from
// then on confirm has the outcome ended.
func (c *Client) IssueToken(ctx context.Context, account string, r wire.TokenRequest) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/tokens", r, account)
}

// EndSession revokes one or all sessions. It needs no proof, and takes effect on every node with the next request. The
// id all also cancels open sign-ins and revokes all earlier proofs and permits. It revokes all trusted browsers too.
// Applications without back-channel logout keep their own sessions.
func (c *Client) EndSession(ctx context.Context, account, id string) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "DELETE", "/v1/accounts/{account}/sessions/{id}", nil, account, id)
}

// ListLogouts lists the back-channel logouts that are due. For an OpenID provider, such as the portal. An ID token that
// was issued with backchannel_logout gets a logout when its session is ended, but not when that expires. New logouts
// come first. A logout waits for 72 hours.
func (c *Client) ListLogouts(ctx context.Context) (*wire.Logouts, error) {
	return ask[wire.Logouts](ctx, c, "GET", "/v1/logouts", nil)
}

// IssueLogoutToken takes a logout, and log its token. Sign the token only if the outcome is done. Other providers then
// get the outcome ended for five seconds. After that, the logout is due again, unless you have reported its result.
func (c *Client) IssueLogoutToken(ctx context.Context, r wire.LogoutTokenRequest) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/logouts/tokens", r)
}

// ReportLogout reports an application's answer to a logout. Report nothing if the application was unreachable. A
// rejected logout is due again up to five times. An accepted one is due again if its ID token is less than six minutes
// old, because it may have overtaken that token.
func (c *Client) ReportLogout(ctx context.Context, r wire.LogoutReport) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/logouts/reports", r)
}

// ReplaceSession ends a session, and keep its applications signed in. For a user who has signed in again in the same
// browser. The applications get their logouts when the successor is ended, or at once if it isn't a valid session of
// the account. The session's redeemed grants can still be confirmed. That ends with the successor, with their own
// credential, or when the replaced session would have expired.
func (c *Client) ReplaceSession(
	ctx context.Context, account, id string, r wire.SessionSuccessor,
) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "PUT", "/v1/accounts/{account}/sessions/{id}/successor", r, account, id)
}

// PutAccount creates an account, or changes its class or its directory user. The request is idempotent: an existing
// account is kept.
func (c *Client) PutAccount(ctx context.Context, account string, r wire.NewAccount) (*wire.Account, error) {
	return ask[wire.Account](ctx, c, "PUT", "/v1/accounts/{account}", r, account)
}

// GetAccount reads an account. A name without an account gets the problem not-found, or the problem that refuses its
// sign-in. The response contains all credentials, the open sign-ins and a pending recovery. The help desk and officers
// see only the last characters of serial numbers, and they alone see the last attempts.
func (c *Client) GetAccount(ctx context.Context, account string) (*wire.Account, error) {
	return ask[wire.Account](ctx, c, "GET", "/v1/accounts/{account}", nil, account)
}

// GetHistory lists an account's recent sign-ins. Show them to the owner, who can tell whether someone else has got in.
// The help desk sees the same sign-ins. An enroller learns no more about a rejected proof than the response to the
// verification revealed.
func (c *Client) GetHistory(ctx context.Context, account string) (*wire.History, error) {
	return ask[wire.History](ctx, c, "GET", "/v1/accounts/{account}/history", nil, account)
}

// DeleteAccount deletes an account. The log keeps its entries, and nobody can link them to the user any more. An
// account that has had a factor is deleted at once only if its owner agrees: finish a sign-in with the purpose change,
// and send its permit as Step-Up. Your support sends the header Without-Owner instead. Then the outcome is too_soon,
// and every device and phone is notified. The account keeps working. Delete it again at the time in retry_at, within 14
// days. The owner stops the deletion with a sign-in, with a trusted device that allows or denies any sign-in, or with a
// veto. A managed account is suspended at once instead, and is erased at the time in retry_at with no second call. Its
// owner can't stop that. An enroller can, by lifting the suspension. A suspension ends with its account, so a suspended
// account needs the header Even-If-Suspended. Only the outcome done means that the account is gone. Its
// Idempotency-Keys are deleted with it, so a repeated request gets not-found.
func (c *Client) DeleteAccount(ctx context.Context, account string) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "DELETE", "/v1/accounts/{account}", nil, account)
}

// TurnOffTwoFactor turns two-factor off. It removes every credential, and ends all other sessions. The account stays,
// with its history and its suspension. The password is then enough. Send the permit of a sign-in with the purpose
// change as Step-Up: the answer has the next one. Owners can't do this in a tenant that requires a second factor. For a
// user who has lost every factor, your support sends the header Without-Owner instead. If the outcome is too_soon, the
// owner is notified and can stop it, as for a deletion. Ask again at the time in retry_at. A managed account needs its
// officers' reset instead.
func (c *Client) TurnOffTwoFactor(ctx context.Context, account string) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "DELETE", "/v1/accounts/{account}/two-factor", nil, account)
}

// PutSuspension suspends an account or a credential, or lifts a suspension. For a stolen phone, or a user who leaves.
// It needs no second factor, and takes effect on every node with the next request. A suspended credential can't
// authenticate, or stop a deletion or recovery. A suspended account accepts no proof of any kind. Verifications return
// wrong and count towards the lockout; only the log says suspended. Every device and phone is notified. A suspended
// credential still counts as a factor, so nothing can be added in its place without a proof. A veto keeps working. Only
// an enroller can lift a suspension here; officers do it with a proposal. The suspensions of an account and of its
// credentials are independent. Lifting that of a credential needs a Step-Up, and a request whose Step-Up names a
// temporary pass can suspend only that pass. A front-end's request about a whole account creates it, if it is missing.
// The proofs from before a suspension stay revoked when it is lifted: see Proof. The suspension of an account also
// cancels its open sign-ins and a pending recovery.
func (c *Client) PutSuspension(ctx context.Context, account string, r wire.AccountSuspension) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "PUT", "/v1/accounts/{account}/suspension", r, account)
}

// Veto stops a deletion, a recovery, a reset or a temporary pass. For the link in your message about it. It works while
// the account is locked, and needs no device and no phone.
func (c *Client) Veto(ctx context.Context, account string, r wire.Veto) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/vetoes", r, account)
}

// PutProtection turns protection on or off. To turn on two_factor, first confirm a phone. You can do both in one step:
// see the confirmation of a credential. The response contains a link_token for your message to the user. For 14 days it
// turns protection off again. To turn on two_step, send its new phone. It is on when four digits have confirmed the
// phone. To turn it off, or to move to two_factor, verify a code or the recovery key of two-step verification first.
// That counts for ten minutes. With keys_only, the account accepts only passkeys. It needs two usable ones. To turn it
// on or off, a passkey has to sign that change: see passkey in a new sign-in.
func (c *Client) PutProtection(ctx context.Context, account string, r wire.ProtectionChange) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "PUT", "/v1/accounts/{account}/protection", r, account)
}

// ImportPhones imports verified phones. For a move from another system: the phones get codes without a confirmation.
// The policy needs allow_two_step_import. An account that has a factor also needs Step-Up.
func (c *Client) ImportPhones(ctx context.Context, account string, r wire.PhoneImport) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/phone-imports", r, account)
}

// ChangePassword reports a password change. App passwords, open sign-ins, permits and all proofs are revoked: each
// credential gets a new generation. If Step-Up has a permit, the answer has the next one, so that this user stays
// signed in. A missing account is created. If password_watch says that the account is at risk, trusted browsers and a
// pending recovery end too. With security, browsers and devices are removed too, and authenticators, passkeys and
// backup codes are suspended. That spares the credential in device, the one that finished the sign-in in Step-Up, and
// the passkeys of a keys-only account. Confirmed phones stay. Have the user check the list, and lift the suspension of
// what is theirs. security needs a Step-Up or a grant. To reset a forgotten password, send the grant right before you
// set the new password.
func (c *Client) ChangePassword(ctx context.Context, account string, r wire.PasswordChange) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/password-changes", r, account)
}

// ReportDirectory reports a disabled user, or a password change in the directory. Send it when you find that a user is
// disabled, and before a sign-in if the account's password_watch asks for it. A disabled user loses their sessions and
// a pending recovery. A password change after a warning, a suspension or a disabling also revokes trusted browsers and
// app passwords. Any other change revokes nothing: end its sessions by their password_mark. A report without news isn't
// logged, and its answer has no entry.
func (c *Client) ReportDirectory(ctx context.Context, account string, r wire.DirectoryReport) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/directory-reports", r, account)
}

// DismissWarnings dismisses the warnings that the owner has caused. Show the owner all open warnings, and warned_since.
// If they were all the owner's doing, finish a new sign-in with the purpose change, and name it in Step-Up. Its factor
// must be older than warned_since. In a keys-only account, a passkey has to sign the action dismiss_warnings. The
// warnings then no longer make a password change revoke trusted browsers and app passwords. A suspension or a disabling
// still does. If no warning is open, nothing changes.
func (c *Client) DismissWarnings(ctx context.Context, account string, r wire.WarningDismissal) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/warning-dismissals", r, account)
}

// GetEligibility checks whether protection is possible. Ask about a device, an account, or both. With a directory id,
// the response names that user's account.
func (c *Client) GetEligibility(ctx context.Context, r wire.EligibilityQuery) (*wire.Eligibility, error) {
	return ask[wire.Eligibility](ctx, c, "GET", "/v1/eligibility", r)
}

// ListAccounts lists the accounts of a tenant. A page scans 2,000 accounts at most, so with a filter it can be empty
// and still have a next. With activity_from and activity_to, the response also counts the failures, locks and resets of
// up to a day. It shows no entry of the log.
func (c *Client) ListAccounts(ctx context.Context, r wire.AccountQuery) (*wire.Accounts, error) {
	return ask[wire.Accounts](ctx, c, "GET", "/v1/accounts", r)
}

// Invite invites the owner of an account to add a first credential. Only for an account that has never had a factor.
// Send the token to the user in a link, and name it when you add their device, authenticator or passkey. It works until
// that credential is a factor, and can't be used to sign in. A new invitation revokes the previous one, unless it has
// keep_earlier. The response to a repeated request omits the token: invite again.
func (c *Client) Invite(ctx context.Context, account string, r wire.NewInvitation) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/invitations", r, account)
}

// ResetAccounts proposes an operation for officers to approve, such as resetting managed accounts. Officers decide the
// proposal. A reset is for managed accounts. It clears the credentials, all trusted browsers, earlier proofs, open
// sign-ins, a recovery and the lock, and issues an invitation for 7 days. The webhook and all devices and phones,
// including those that it revokes, are notified, with a veto token. Alternatively, officers can unlock an account, lift
// a suspension, remove a factor, invite its owner to add a credential, give them a temporary pass, or give accounts
// their directory ids. An invitation and a pass have the waiting period and the veto of a reset. No officer approves
// for their own account. The help desk may ask too. It has no vote. Operators may ask only if they are the tenant's
// officers. In a tenant that isn't managed, operators ask for link, resume and remove, and approve them.
func (c *Client) ResetAccounts(ctx context.Context, r wire.Resets) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "POST", "/v1/resets", r)
}

// AddCredential adds a credential. An account that has a credential, a confirmed phone or protection needs a fresh
// second factor for it: send the permit as Step-Up. For the first factor, a permit from the password alone counts for
// ten minutes. Without Step-Up, as for an import, the first factor needs no proof. It creates a missing account. To
// trust a browser, name the browser sign-in that a code has just finished. A phone with a channel gets its code at
// once: the outcome is sent, too_soon or limit. The response to a repeated request omits what is shown only once:
// remove this credential, and add it again. A seed that is shown isn't a factor until its first correct code: confirm
// it at once. Until then it is unused, and can be removed without a wait. On an account without a factor, it is revoked
// when another device or authenticator is added, or a phone is confirmed. A new QR code revokes the unused ones of any
// account. Under the policy open_enrolment, they stay. The first factor also revokes the unconfirmed phones, app
// passwords and passkey options from before it. Backup codes always need a fresh second factor. A new set revokes the
// old one. For a passkey, begin a sign-in with the purpose change and with passkey, and give its options to the
// browser. An account can have ten. A keys-only account accepts no other kind, and one of its passkeys has to sign for
// the new one.
func (c *Client) AddCredential(ctx context.Context, account string, r wire.NewCredential) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/credentials", r, account)
}

// ChangeCredential changes a credential. Send one change. A passkey that is reported lost or erased without a Step-Up
// is suspended instead. A device that now meets the minimum version of the policy gets its seed in the response.
func (c *Client) ChangeCredential(
	ctx context.Context, account, id string, r wire.CredentialChange,
) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "PATCH", "/v1/accounts/{account}/credentials/{id}", r, account, id)
}

// RemoveCredential removes a credential. When the outcome is done, it is revoked on every node. Removing a factor needs
// a Step-Up, and the last one that works gets the problem last-factor: turn two-factor off instead. The browsers that
// were trusted with it are revoked too. A Step-Up with the purpose change remains valid after it has removed its own
// factor. The last confirmed phone can be removed with a Step-Up, unless protection is on or it is the last factor. A
// device that is signed_out, or reported lost, is never trusted any longer. If it was the last factor, nothing can be
// added before the time in removable_at of the account, except with a fresh second factor. On a keys-only account, a
// passkey has to sign the removal or the loss of a passkey. Without one, suspend it.
func (c *Client) RemoveCredential(ctx context.Context, account, id string, r wire.Removal) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "DELETE", "/v1/accounts/{account}/credentials/{id}", r, account, id)
}

// RemoveCredentials removes all browsers or app passwords.
func (c *Client) RemoveCredentials(ctx context.Context, account string, r wire.Removals) error {
	return c.do(ctx, "DELETE", "/v1/accounts/{account}/credentials", r, nil, account)
}

// ConfirmCredential confirms a new authenticator or phone, or resynchronises an authenticator. With the first code of
// an authenticator or a phone, the outcome is done, and the response has the user's next permit. That is a fresh
// step-up. Wrong codes count towards the account's lockout. Four digits confirm the phone of two-step verification, and
// turn that on.
func (c *Client) ConfirmCredential(ctx context.Context, account, id string, r wire.Confirmation) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/credentials/{id}/confirmations", r, account, id)
}

// SendCode sends a code to a phone. For a sign-in, a recovery, or a phone that is not confirmed yet. Without any of
// them, it sends the four digits of two-step verification, which are compared once: after a wrong code, send another.
// The outcome is sent, too_soon, limit or ended. A new phone gets codes for as long as a fresh second factor counts,
// normally ten minutes. Then add it again. With signed, a device gets its sealed code again.
func (c *Client) SendCode(ctx context.Context, account string, r wire.CodeRequest) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/codes", r, account)
}

// StartRecovery starts a recovery. Every device and phone of the account is notified. The recovery then waits for days.
// The outcome is done, running (one is under way, and was not changed) or too_soon.
func (c *Client) StartRecovery(ctx context.Context, account string) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/recoveries", nil, account)
}

// GetRecovery reads a recovery. The id latest is the newest one.
func (c *Client) GetRecovery(ctx context.Context, account, id string) (*wire.Recovery, error) {
	return ask[wire.Recovery](ctx, c, "GET", "/v1/accounts/{account}/recoveries/{id}", nil, account, id)
}

// WithdrawRecovery withdraws a recovery. For the user who started it. Unlike after a veto, the next one needs no pause.
func (c *Client) WithdrawRecovery(ctx context.Context, account, id string) error {
	return c.do(ctx, "DELETE", "/v1/accounts/{account}/recoveries/{id}", nil, nil, account, id)
}

// DecideRecovery gives evidence for a recovery, or cancels it. Confirm is evidence: it shortens the wait, but never
// below the minimum. Cancel is the veto of the owner: by a device, by a code that was sent to a phone, or by their
// password. The next recovery then has to wait for recovery_pause_days. An accepted verification cancels the recovery
// too, except that of a trusted browser or device with keep_recovery.
func (c *Client) DecideRecovery(ctx context.Context, account, id string, r wire.Decision) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/recoveries/{id}/decisions", r, account, id)
}

// ClaimRecovery requests the grant of a recovery. Every device and phone is notified. The outcome is done, with a
// grant, or too_soon, evidence_needed or ended. Only the newest grant counts.
func (c *Client) ClaimRecovery(ctx context.Context, account, id string) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/recoveries/{id}/claims", nil, account, id)
}

// CompleteRecovery completes a recovery. Only the new device and the phones stay.
func (c *Client) CompleteRecovery(ctx context.Context, account, id string, r wire.Completion) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/accounts/{account}/recoveries/{id}/completions", r, account, id)
}

// GetTenants lists the tenants.
func (c *Client) GetTenants(ctx context.Context) (*wire.Tenants, error) {
	return ask[wire.Tenants](ctx, c, "GET", "/v1/tenants", nil)
}

// GetTenant reads a tenant. Its policy, its webhooks, and their delivery status. A tenant without a policy has the
// default one, which enables no optional permission.
func (c *Client) GetTenant(ctx context.Context, tenant string) (*wire.Tenant, error) {
	return ask[wire.Tenant](ctx, c, "GET", "/v1/tenants/{tenant}", nil, tenant)
}

// PutPolicy replaces the policy of a tenant.
func (c *Client) PutPolicy(ctx context.Context, tenant string, r wire.Policy) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "PUT", "/v1/tenants/{tenant}/policy", r, tenant)
}

// PutWebhook posts notices to a URL. Notices that are written from now on are posted as Standard Webhooks specifies it:
// at least once, and in order for each account. The hardware signs them. Answer within 15 seconds. Retry-After in a
// response with 429 or 5xx pauses the whole webhook, for 2 minutes at most.
func (c *Client) PutWebhook(ctx context.Context, tenant, destination string, r wire.Webhook) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "PUT", "/v1/tenants/{tenant}/webhooks/{destination}", r, tenant, destination)
}

// DeleteWebhook stops posting notices. Queued notices are dropped.
func (c *Client) DeleteWebhook(ctx context.Context, tenant, destination string) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "DELETE", "/v1/tenants/{tenant}/webhooks/{destination}", nil, tenant, destination)
}

// GetLog reads the state of the log. Its trees, who signs them, and how long entries are kept.
func (c *Client) GetLog(ctx context.Context) (*wire.Log, error) {
	return ask[wire.Log](ctx, c, "GET", "/v1/log", nil)
}

// GetLogEntries reads entries, or searches them. An entry is found if it has each value that you give. A page can be
// empty and still have a cursor. A search proves nothing: ask for the proofs of what it finds. An unknown operation or
// outcome is invalid. To export the log, send from as an index, the order oldest, and nothing that selects entries. If
// an entry of that range is pruned, the response is the problem pruned. A search leaves such entries out, and says
// where the log begins. Before you read the checkpoint for an export, send export. Its entry proves that the export
// reaches up to now. A client can begin 60 exports or lists of names in an hour.
func (c *Client) GetLogEntries(ctx context.Context, r wire.LogQuery) (*wire.LogEntries, error) {
	return ask[wire.LogEntries](ctx, c, "GET", "/v1/log/entries", r)
}

// GetLogProof proves that an entry is in the log. By the index of the entry, or by the request that it records. The
// response is a C2SP tlog-proof: the entry, its inclusion proof and a checkpoint. If a request used several keys, it
// has several entries, and this is the proof of the first.
func (c *Client) GetLogProof(ctx context.Context, r wire.LogProofQuery) ([]byte, error) {
	return askText(ctx, c, "GET", "/v1/log/proofs", r)
}

// GetCosignedCheckpoint reads the recent checkpoint with the most signatures. A C2SP tlog-checkpoint. Signatures of
// witnesses count first, then those of nodes. On a busy log, the newest checkpoint is replaced before a witness has
// signed it. So send its size as min_size, and ask until the response satisfies your policy.
func (c *Client) GetCosignedCheckpoint(
	ctx context.Context, tree string, r wire.CosignedCheckpointQuery,
) ([]byte, error) {
	return askText(ctx, c, "GET", "/v1/log/{tree}/cosigned-checkpoint", r, tree)
}

// PutLogRetention sets how long the log is kept. Automatic deletion follows the new number of days. 0 turns it off.
func (c *Client) PutLogRetention(ctx context.Context, r wire.LogRetention) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "PUT", "/v1/log/retention", r)
}

// StartLogDeletion deletes old entries automatically. Nodes delete an entry when it is older than keep_days, and two
// keepers have signed for copies of it within 24 hours.
func (c *Client) StartLogDeletion(ctx context.Context, r wire.NewLogDeletion) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "PUT", "/v1/log/deletion", r)
}

// StopLogDeletion stops deleting old entries. One operator's approval is enough. It also cancels open proposals to
// prune.
func (c *Client) StopLogDeletion(ctx context.Context) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "DELETE", "/v1/log/deletion", nil)
}

// RecordLogCopy records a keeper's signature for its copy. Each node checks the signature, and that the root is of this
// log.
func (c *Client) RecordLogCopy(ctx context.Context, r wire.LogCopy) error {
	return c.do(ctx, "POST", "/v1/log/copies", r, nil)
}

// ReportLogCopy reports on a keeper's whole copy. The cluster warns if the copy is damaged or shared, or lacks entries
// that any keeper has held.
func (c *Client) ReportLogCopy(ctx context.Context, r wire.LogCopyReport) (*wire.LogCopyVerdict, error) {
	return ask[wire.LogCopyVerdict](ctx, c, "POST", "/v1/log/copy-reports", r)
}

// PutLogCopyRetention sets how far back copies must reach. This accepts a loss, or allows old exports to be deleted. It
// deletes nothing.
func (c *Client) PutLogCopyRetention(ctx context.Context, r wire.LogCopyRetention) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "PUT", "/v1/log/copy-retention", r)
}

// PutLogWitnesses replaces the list of witnesses. A witness that doesn't answer blocks nothing.
func (c *Client) PutLogWitnesses(ctx context.Context, r wire.LogWitnesses) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "PUT", "/v1/log/witnesses", r)
}

// WriteLogRemark writes a remark into the log. For auditors, for example before maintenance. Don't write personal names
// into it: log entries can't be edited.
func (c *Client) WriteLogRemark(ctx context.Context, r wire.LogRemark) (*wire.Answer, error) {
	return ask[wire.Answer](ctx, c, "POST", "/v1/log/remarks", r)
}

// RecordLogArchive records that entries are in an archive. Only an operator's record lets them be pruned. An auditor
// can only report a run, with warn_after_hours.
func (c *Client) RecordLogArchive(ctx context.Context, r wire.LogArchive) error {
	return c.do(ctx, "POST", "/v1/log/archives", r, nil)
}

// PruneLog removes old entries from all nodes. Only entries that are older than the retention period, and that an
// archive or a keeper has. Otherwise the response is the problem policy, with the reason. Proofs of the other entries
// still work.
func (c *Client) PruneLog(ctx context.Context, r wire.LogPruning) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "POST", "/v1/log/prunings", r)
}

// GetProposals reads the proposals. Those that are open, and those that closed in the last 30 days. Only the officers
// and the help desk of a tenant see those about its accounts.
func (c *Client) GetProposals(ctx context.Context) (*wire.Proposals, error) {
	return ask[wire.Proposals](ctx, c, "GET", "/v1/proposals", nil)
}

// GetProposal reads a proposal.
func (c *Client) GetProposal(ctx context.Context, id string) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "GET", "/v1/proposals/{id}", nil, id)
}

// DecideProposal approves or rejects a proposal. The signature counts, and not who sends it. A rejection is a vote, not
// a veto: a proposal fails when too few operators are left to approve it. But a rejection by the proposer withdraws it.
// A passkey's approval stops counting if the passkey or its account is suspended while the proposal is open.
func (c *Client) DecideProposal(ctx context.Context, id string, r wire.Ballot) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "POST", "/v1/proposals/{id}/decisions", r, id)
}

// PutOperators proposes to change the operators or the number of approvals. It cancels all other open proposals. As
// many of the operators who stay must sign as an approval will need.
func (c *Client) PutOperators(ctx context.Context, r wire.Roster) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "PUT", "/v1/operators", r)
}

// GetClients reads who may use the API.
func (c *Client) GetClients(ctx context.Context) (*wire.Clients, error) {
	return ask[wire.Clients](ctx, c, "GET", "/v1/clients", nil)
}

// AdmitClient proposes to admit a client. Its key identifies it. The client signs its own certificate, and renews its
// key every few days until it is suspended, or until the expiry date that you give. To admit several clients of a
// tenant, and set its policy and its webhook with the same proposal, give setup.
func (c *Client) AdmitClient(ctx context.Context, r wire.ClientRequest) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "POST", "/v1/clients", r)
}

// RenewClient replaces this client's key. Send this over a connection with the old key, which works for ten more
// minutes. The function KeepRenewed of the Go client does this every day. For 30 days after its expiry, a key that is
// neither suspended nor replaced can still do this, and nothing else. If no response came and the old key is rejected,
// send the same request with the new key: a success says that the renewal was done.
func (c *Client) RenewClient(ctx context.Context, r wire.ClientRenewal) (*wire.Client, error) {
	return ask[wire.Client](ctx, c, "POST", "/v1/clients/renewals", r)
}

// WithholdNames proposes to withhold the names of accounts from an auditor. The auditor loses names_of and the search
// by name, and still reads the log. One operator is enough, and only a new admission gives them back.
func (c *Client) WithholdNames(ctx context.Context, r wire.NameWithholding) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "POST", "/v1/clients/name-withholdings", r)
}

// Suspend proposes to suspend a client or a tenant, or to readmit it. One operator is enough to suspend. Within a
// second, all nodes reject it, even on open connections. Nothing is lost. To reopen or extend many clients with one
// proposal, give extend.
func (c *Client) Suspend(ctx context.Context, r wire.Suspension) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "POST", "/v1/suspensions", r)
}

// Livez asks whether the process is alive.
func (c *Client) Livez(ctx context.Context) error {
	return c.do(ctx, "GET", "/livez", nil, nil)
}

// Readyz checks whether the node can verify codes. If not, the response is the problem unavailable. Clients that the
// cluster knows see what is missing.
func (c *Client) Readyz(ctx context.Context) error {
	return c.do(ctx, "GET", "/readyz", nil, nil)
}

// GetCluster reads the state of the cluster. As the node that answers sees it.
func (c *Client) GetCluster(ctx context.Context) (*wire.Cluster, error) {
	return ask[wire.Cluster](ctx, c, "GET", "/v1/cluster", nil)
}

// GetDiagnostics reads a node's part of a support bundle. The command is strongroom cluster support-bundle.
func (c *Client) GetDiagnostics(ctx context.Context) (*wire.Diagnostics, error) {
	return ask[wire.Diagnostics](ctx, c, "GET", "/v1/diagnostics", nil)
}

// ReportConnector reports whether a connector is ready. Send it every ten seconds. After 45 seconds without one, the
// status calls the connector silent. It writes no log entry.
func (c *Client) ReportConnector(ctx context.Context, r wire.ConnectorReport) error {
	return c.do(ctx, "POST", "/v1/connector-reports", r, nil)
}

// GetNodeAddresses lists the nodes' addresses. As the node that answers knows them. Use it to notice that a configured
// list of nodes is out of date.
func (c *Client) GetNodeAddresses(ctx context.Context) (*wire.NodeAddresses, error) {
	return ask[wire.NodeAddresses](ctx, c, "GET", "/v1/nodes", nil)
}

// AdmitNode proposes to admit a node. With the request that `strongroom join` has written. Only a node with exactly
// these keys can join then.
func (c *Client) AdmitNode(ctx context.Context, r wire.JoinRequest) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "POST", "/v1/nodes", r)
}

// Join joins the cluster. For new nodes. Until operators have approved exactly this request, the response is the
// problem not-approved, and nothing is stored. Then it is no-keys until the safe has wrapped the cluster's keys for the
// node. The command is strongroom join.
func (c *Client) Join(ctx context.Context, r wire.JoinRequest) (*wire.Admission, error) {
	return ask[wire.Admission](ctx, c, "POST", "/v1/join", r)
}

// Ceremony asks what the safe has to do next. The safe is the token that distributes the wrapping keys. The request
// says what it has just done. The response contains the next step, or nothing if no approved operation is waiting for
// the safe. The command is strongroom ceremony.
func (c *Client) Ceremony(ctx context.Context, r wire.SafeReport) (*wire.SafeTask, error) {
	return ask[wire.SafeTask](ctx, c, "POST", "/v1/ceremony", r)
}

// RotateKey proposes a new version of the wrapping key. For all nodes that are members now. When operators have
// approved it, the safe generates it in a ceremony. With all or stolen, the cluster's other keys are rotated too.
func (c *Client) RotateKey(ctx context.Context, r wire.NewVersion) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "POST", "/v1/wrapping-key", r)
}

// RetireKey proposes to destroy an old version of the wrapping key. Fails with the problem sealed while anything is
// encrypted under it. With the word authority as the version, it proposes to retire the old CA certificates after a
// rotation of all keys.
func (c *Client) RetireKey(ctx context.Context, version string, r wire.Retirement) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "DELETE", "/v1/wrapping-key/{version}", r, version)
}

// ReportBackup reports that a backup is stored. The status then knows of it. A safe destroys no key because of this
// report alone. The command strongroom backup make sends this.
func (c *Client) ReportBackup(ctx context.Context, r wire.BackupReceipt) error {
	return c.do(ctx, "POST", "/v1/backup-receipts", r, nil)
}

// ReportSafes reports the keys and the operators that each safe has. It is rejected if the safe has other keys than the
// node. The cluster records the statements of the approved safe and of its copies. Each command that opens the safe
// sends this.
func (c *Client) ReportSafes(ctx context.Context, r wire.SafeStatements) error {
	return c.do(ctx, "POST", "/v1/safes", r, nil)
}

// GetSafeHistory reads what a safe needs to catch up. A ceremony reads this if the safe has missed a restore, or has
// lost its operators.json.
func (c *Client) GetSafeHistory(ctx context.Context) (*wire.SafeHistory, error) {
	return ask[wire.SafeHistory](ctx, c, "GET", "/v1/safes", nil)
}

// SetRecoveryRecipient lets nodes generate recovery keys for the safe. A ceremony calls this. Each node on the image
// then replaces the recovery key of its disk.
func (c *Client) SetRecoveryRecipient(ctx context.Context, r wire.RecoveryRecipient) error {
	return c.do(ctx, "POST", "/v1/safes/recipient", r, nil)
}

// ReportDrill reports the result of a recovery drill. It goes into the log with the safe's signature. The command is
// strongroom backup verify --safe.
func (c *Client) ReportDrill(ctx context.Context, r wire.DrillResult) error {
	return c.do(ctx, "POST", "/v1/drills", r, nil)
}

// RemoveNode removes a node from the cluster.
func (c *Client) RemoveNode(ctx context.Context, id string) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "DELETE", "/v1/nodes/{id}", nil, id)
}

// ApproveImage proposes an update of the appliance's image. It needs M-of-N approval. Then the nodes that boot the
// image install it, and restart in turn. Its version must not be older than the running image, or more than an hour
// ahead of the cluster's time.
func (c *Client) ApproveImage(ctx context.Context, r wire.Image) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "POST", "/v1/images", r)
}

// CancelImage proposes to cancel the approved update. Send image.approved of the cluster. One operator is enough. Nodes
// that have booted the image keep it. A restore cancels the update too.
func (c *Client) CancelImage(ctx context.Context, r wire.Image) (*wire.Proposal, error) {
	return ask[wire.Proposal](ctx, c, "POST", "/v1/images/cancellations", r)
}
