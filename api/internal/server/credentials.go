package server

import (
	"cmp"
	"context"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

var credentialOperations = []operation{
	newOperation("POST /v1/accounts/{account}/credentials", enroller, "add-credential", "Add a credential", `
An account that has a credential, a confirmed phone or protection needs a fresh second factor for it: send the permit as
Step-Up. For the first factor, a permit from the password alone counts for ten minutes. Without Step-Up, as for an import,
the first factor needs no proof. It creates a missing account.
To trust a browser, name the browser sign-in that a code has just finished.

A phone with a channel gets its code at once: the outcome is sent, too_soon or limit. The response to a repeated
request omits what is shown only once: remove this credential, and add it again.

A seed that is shown isn't a factor until its first correct code: confirm it at once. Until then it is unused, and can be removed
without a wait. On an account without a factor, it is revoked when another device or authenticator is added, or a phone is confirmed.
A new QR code revokes the unused ones of any account. Under the policy open_enrolment, they stay.
The first factor also revokes the unconfirmed phones, app passwords and passkey options from before it.

Backup codes always need a fresh second factor. A new set revokes the old one.

For a passkey, begin a sign-in with the purpose change and with passkey, and give its options to the browser. An account can
have ten. A keys-only account accepts no other kind, and one of its passkeys has to sign for the new one.`, (*API).addCredential).withStatusCreated(),
	newOperation("PATCH /v1/accounts/{account}/credentials/{id}", enroller, "change-credential", "Change a credential", `
Send one change. A passkey that is reported lost or erased without a Step-Up is suspended instead.
A device that now meets the minimum version of the policy gets its seed in the response.`,
		(*API).changeCredential),
	newOperation("DELETE /v1/accounts/{account}/credentials/{id}", enroller, "remove-credential", "Remove a credential", `
When the outcome is done, it is revoked on every node.

Removing a factor needs a Step-Up, and the last one that works gets the problem last-factor: turn two-factor off instead.

The browsers that were trusted with it are revoked too. A Step-Up with the purpose change remains
valid after it has removed its own factor. The last confirmed phone can be removed with a Step-Up, unless protection
is on or it is the last factor.

A device that is signed_out, or reported lost, is never trusted any longer. If it was the last factor, nothing can be
added before the time in removable_at of the account, except with a fresh second factor.
On a keys-only account, a passkey has to sign the removal or the loss of a passkey. Without one, suspend it.`,
		(*API).removeCredential),
	newOperation("DELETE /v1/accounts/{account}/credentials", enroller, "remove-credentials",
		"Remove all browsers or app passwords", "", (*API).removeCredentials),
	newOperation("POST /v1/accounts/{account}/credentials/{id}/confirmations", enroller, "confirm-credential",
		"Confirm a new authenticator or phone, or resynchronise an authenticator", `
With the first code of an authenticator or a phone, the outcome is done, and the response has the user's next permit. That
is a fresh step-up. Wrong codes count towards the account's lockout. Four digits confirm the phone of
two-step verification, and turn that on.`, (*API).confirmCredential),
	newOperation("POST /v1/accounts/{account}/codes", verifier|enroller, "send-code", "Send a code to a phone", `
For a sign-in, a recovery, or a phone that is not confirmed yet. Without any of them, it sends the four digits of
two-step verification, which are compared once: after a wrong code, send another. The outcome is sent, too_soon, limit or
ended. A new phone gets codes for as long as a fresh second factor counts, normally ten minutes. Then add it again.

With signed, a device gets its sealed code again.`, (*API).sendCode),
}

func (a *API) addCredential(ctx context.Context, c *call, r *wire.NewCredential) (*wire.Answer, error) {
	one := requireExactlyOne("device, authenticator, passkey, phone, app_password, backup_codes, recovery_key and browser", r.Device != nil,
		r.Authenticator != nil, r.Passkey != nil, r.Phone != nil, r.AppPassword != nil, r.BackupCodes, r.RecoveryKey, !r.Browser.IsZero())
	if err := cmp.Or(one, validateTexts("name", r.Name), a.node.Usable(), attachInvitation(c, r)); err != nil {
		return nil, err
	}

	if r.CreateAccount && r.Authenticator == nil {
		return nil, invalidField("create_account", "is only allowed with an authenticator")
	}
	if err := a.prepareAccountCreation(c, r); err != nil {
		return nil, err
	}

	switch {
	case r.Device != nil:
		return a.addDevice(ctx, c, r)
	case r.Authenticator != nil:
		return a.addAuthenticator(ctx, c, r)
	case r.Passkey != nil:
		return a.addPasskey(ctx, c, r)
	case r.Phone != nil:
		return a.addPhone(ctx, c, r)
	case r.AppPassword != nil:
		return a.addAppPassword(ctx, c, r)
	case r.BackupCodes:
		return a.makeBackupCodes(ctx, c)
	case r.RecoveryKey:
		return a.makeRecoveryKey(ctx, c)
	}
	return a.trustBrowser(ctx, c, c.StepUp, r)
}

// prepareAccountCreation sets c.createAccount if the new credential is to create a missing account.
func (a *API) prepareAccountCreation(c *call, r *wire.NewCredential) (err error) {
	canBeFirst := r.Device != nil || r.Authenticator != nil || r.Passkey != nil || r.Phone != nil
	switch {
	case r.CreateAccount:
		c.createAccount, err = true, a.checkSpelling(c)
	case canBeFirst && c.invitation == "":
		c.createAccount, err = a.shouldCreateAccount(c)
	}
	return err
}

// commitNewCredential commits a command that adds a credential, and answers with the credential's id. A repeated
// request gets the id of the credential that the first request added.
func (a *API) commitNewCredential(ctx context.Context, c *call, cmd account.Command) (*wire.Answer, error) {
	result, err := a.commitCoalescingNotFound(ctx, c, cmd)
	if err = cmp.Or(err, node.Refusal(result.Outcome)); err != nil {
		return nil, err
	}
	answer := doneAnswer(result)
	answer.Issued = &wire.Issued{Credential: result.Credential}
	c.existed = result.Outcome != account.Done
	return answer, nil
}

// enrolCommand returns the command with which a call adds a credential that has a seed.
func (c *call) enrolCommand(k *account.Credential, door account.Door) *account.Enrol {
	return &account.Enrol{Credential: *k, Door: door, SignIn: c.StepUp, Guarded: true, Invitation: c.invitation, CreateAccount: c.createAccount}
}

// isOnlySeedMissing reports whether a new credential would be accepted once it has a seed. Generating a seed is slow,
// so callers skip that if the result is false. They still commit the command, so that the refusal is logged.
func (a *API) isOnlySeedMissing(ctx context.Context, c *call, k *account.Credential, door account.Door) (bool, error) {
	cmd, err := a.node.Command(c.Caller, c.IdempotencyKey, c.Account)
	if err != nil {
		return false, err
	}
	cmd.Strict, cmd.Enrol = true, c.enrolCommand(k, door)
	if cmd.Validate() != nil {
		return false, nil // the same command is refused for that
	}
	outcome, err := a.node.Foresee(ctx, cmd)
	return outcome == account.Stale, err
}

func (a *API) changeCredential(ctx context.Context, c *call, r *wire.CredentialChange) (*wire.Answer, error) {
	name := ""
	if r.Name != nil {
		name = *r.Name
	}
	one := requireExactlyOne("state, signed_in, push, and the other fields", r.State != "", r.SignedIn != nil, r.Push != nil,
		r.Name != nil || r.Position != nil || r.SystemVersion != "")
	if err := cmp.Or(one, validateTexts("name", name, "system_version", r.SystemVersion)); err != nil {
		return nil, err
	}
	if r.Push != nil {
		return a.changePush(ctx, c, *r.Push)
	}

	state, err := a.node.Current(ctx, c.Tenant, c.Account)
	if err != nil {
		return nil, err
	}

	cmd, err := a.node.Command(c.Caller, c.IdempotencyKey, c.Account)
	if err != nil {
		return nil, err
	}

	switch {
	case r.State != "":
		cmd.Lose = &account.Lose{Device: c.ID, Erased: r.State == wire.StateErased}
		keepsSession := !cmd.Lose.Erased
		if state.Passkey(c.ID) != nil || keepsSession || a.isRefusedPass(c, state) {
			cmd.Lose.SignIn = c.StepUp
		}
	case r.SignedIn != nil:
		k := state.Find(c.ID)
		if k == nil || k.Kind != account.Device {
			return nil, node.ErrNotFound // without an entry: a removed device may go on asking for weeks
		}
		if !k.Presence.News(*r.SignedIn, max(state.Time, cmd.Time)) && !state.Answered(cmd.Request, cmd.Time) {
			return &wire.Answer{Outcome: wire.Done}, nil
		}
		cmd.Presence = &account.ReportPresence{Device: c.ID, SignedIn: *r.SignedIn}
	case state.Phone(c.ID) != nil:
		if r.SystemVersion != "" {
			return nil, invalidField("system_version", "is only for devices")
		}
		cmd.EditPhone = editPhoneCommand(state, c, r)
	default:
		if r.Position != nil {
			return nil, invalidField("position", "is only for phones")
		}
		cmd.UpdateDevice = &account.UpdateDevice{Device: c.ID, Name: name, SystemVersion: r.SystemVersion}
	}

	_, result, err := a.commitAndReadAccount(ctx, c, *cmd)
	answer := doneAnswer(result)
	if k := state.Find(c.ID); err == nil && cmd.UpdateDevice != nil && state.Passkey(c.ID) == nil && (k == nil || k.Kind == account.Device) {
		answer.Issued, err = a.issueDeviceBinding(ctx, c, c.ID)
	}
	return answer, err
}

func (a *API) removeCredential(ctx context.Context, c *call, r *wire.Removal) (*wire.Answer, error) {
	state, err := a.node.Current(ctx, c.Tenant, c.Account)
	if err != nil {
		return nil, err
	}

	cmd, err := a.node.Command(c.Caller, c.IdempotencyKey, c.Account)
	if err != nil {
		return nil, err
	}

	signedOut := r.Reason == "signed_out"
	k := state.Find(c.ID)
	switch {
	case state.Removed(cmd.Request, c.ID, cmd.Time):
		return &wire.Answer{Outcome: wire.Done, Replayed: true}, nil // by this request, when it was sent before
	case state.Browser(c.ID) != nil:
		cmd.EndTrust = &account.EndTrust{Browser: c.ID}
	case signedOut && k != nil && k.Kind == account.Device:
		cmd.EndTrust = &account.EndTrust{Device: c.ID}
	case signedOut && k == nil && state.Phone(c.ID) == nil && state.AppPassword(c.ID) == nil && state.Passkey(c.ID) == nil:
		digest, err := a.browserDigest(ctx, c, c.ID)
		if err != nil {
			return nil, err
		}
		cmd.EndTrust = &account.EndTrust{Digest: digest, MACs: 1}
	case signedOut:
		return nil, invalidField("reason", "signed_out is only for devices and browsers")
	case state.Phone(c.ID) != nil:
		cmd.EditPhone = &account.EditPhone{Phone: c.ID, Remove: true, SignIn: c.StepUp, Guarded: true}
	case state.AppPassword(c.ID) != nil:
		cmd.RevokeAppPassword = &account.RevokeAppPassword{ID: c.ID}
	case state.Enrolment.Mode == account.TwoStep && isTwoStepCredential(state, c.ID):
		return nil, node.ErrTwoStepOn
	default:
		cmd.Remove = &account.Remove{Credential: c.ID, SignIn: c.StepUp}
	}
	return a.commitRemoval(ctx, c, *cmd)
}

// isTwoStepCredential reports whether a credential belongs to two-step verification, the older scheme with 4-digit
// codes. Turning that off removes the credential.
func isTwoStepCredential(state *account.State, id string) bool {
	return id == recoveryKeyID ||
		slices.ContainsFunc(state.TwoStep.Phones, func(p account.StepPhone) bool { return p.ID == id })
}

func (a *API) removeCredentials(ctx context.Context, c *call, r *wire.Removals) (none, error) {
	cmd := account.Command{RevokeAppPassword: &account.RevokeAppPassword{}}
	if r.Kind == wire.KindBrowser {
		cmd = account.Command{EndTrust: &account.EndTrust{}}
	}
	_, _, err := a.commitAndReadAccount(ctx, c, cmd)
	return none{}, err
}

const recoveryKeyID = account.RecoveryKeyID

// wireCredentials lists everything that an account trusts, and the devices that it no longer does.
func wireCredentials(p account.Policy, state *account.State, now account.Time) []wire.Credential {
	list := []wire.Credential{}
	for i := range state.Credentials {
		if k := &state.Credentials[i]; k.Kind == account.Device {
			list = append(list, wireDevice(p, k))
		} else if k.Expires == 0 || now < k.Expires {
			list = append(list, wireAuthenticator(k))
		}
	}

	for i := range state.Passkeys.List {
		list = append(list, wirePasskey(p, &state.Passkeys.List[i], now))
	}

	for i := range state.Enrolment.Lost {
		list = append(list, wireLostDevice(&state.Enrolment.Lost[i]))
	}

	for i := range state.Phones {
		x := &state.Phones[i]
		w := wirePhone(x.ID, x.Label, x.Masked(), x.Added, x.Verified)
		w.UsedAt = node.Moment(x.LastUsed)
		list = append(list, w)
	}

	for i := range state.TwoStep.Phones {
		x := &state.TwoStep.Phones[i]
		w := wirePhone(x.ID, x.Label, x.Masked(), x.Added, x.Verified)
		w.UsedAt, w.Phone.TwoStep = node.Moment(x.LastUsed), true
		list = append(list, w)
	}

	for i := range state.Browsers.List {
		if b := &state.Browsers.List[i]; b.TrustedUntil(p.BrowserPolicy, now) != 0 {
			list = append(list, wireBrowser(p, b, now))
		}
	}

	for i := range state.AppPasswords.List {
		list = append(list, wireAppPassword(&state.AppPasswords.List[i]))
	}
	if state.BackupCodes.Added != 0 {
		list = append(list, wireBackupCodes(&state.BackupCodes))
	}
	if state.Pass.IsOpen(now) {
		list = append(list, wirePass(&state.Pass))
	}
	if at := state.TwoStep.KeyAt; at != 0 {
		list = append(list, wire.Credential{
			ID: recoveryKeyID, Kind: wire.KindRecoveryKey, State: wire.StateActive, AddedAt: node.Moment(at),
			UsedAt: node.Moment(state.TwoStep.KeyUsed),
		})
	}
	return markSuspended(state, list)
}
