package server

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

var (
	errNoPasskeys = detailedError{node.ErrPolicy, "passkeys aren't enabled for the tenant: " +
		"operators can set passkey_rp_id and passkey_origins"}
	errPasskeyRequired = detailedError{node.ErrPolicy, "the tenant requires a passkey (passkey_required): " +
		"other proofs only finish a sign-in with the purpose change"}
	errPasskeyRefused = detailedError{node.ErrPolicy, "the passkey checked no PIN or fingerprint, can be synced, or is too new, " +
		"and the tenant doesn't allow that (passkey_user_verification, passkey_device_bound, passkey_required)"}
)

// parsePasskeyChallengeRequest validates and returns what the front-end contributes to a sign-in's passkey challenge,
// such as random bytes and the origin. It returns nil if the request asks for no challenge, or if the tenant doesn't
// use passkeys.
func (a *API) parsePasskeyChallengeRequest(ctx context.Context, c *call, r *wire.NewSignIn, purpose account.Purpose) (*account.ChallengeRequest, error) {
	if r.Passkey == nil {
		return nil, nil
	}

	q := &account.ChallengeRequest{Random: r.Passkey.Random, Origin: r.Passkey.Origin}
	switch n := len(q.Random); {
	case purpose == account.ForLegacy:
		return nil, invalidField("passkey", "can't be combined with the purpose legacy")
	case n > 0 && n < account.MinChallenge || n > account.MaxChallenge:
		return nil, invalidField("passkey.random", "must have 16 to 64 bytes")
	case r.Passkey.Change != nil && purpose != account.ForChange:
		return nil, invalidField("passkey.change", "needs the purpose change")
	case len(q.Origin) > account.MaxOrigin:
		return nil, invalidField("passkey.origin", "must have at most 128 bytes")
	}

	if change := r.Passkey.Change; change != nil {
		var err error
		if q.Subject, err = parsePasskeyChangeSubject(change); err != nil {
			return nil, err
		}
		q.Action = change.Action
	}

	if err := a.node.Sync(ctx); err != nil { // this node may not know of a new policy or invitation yet
		return nil, err
	}

	policy, err := a.node.Policy(c.Tenant)
	if token := r.Passkey.Invitation; err == nil && !token.IsZero() {
		var state *account.State
		if state, err = a.node.Account(c.Tenant, c.Account); err == nil {
			err = node.Refusal(state.Invited(policy, strings.TrimSpace(token.Reveal()), a.node.Time()))
		}
	}

	if err != nil || policy.PasskeyRPID == "" {
		return nil, err
	}
	return q, nil
}

// parsePasskeyChangeSubject validates an account change that a passkey is to approve, and returns the text that binds
// the challenge to that change. It refuses fields that don't belong to the change's action. Otherwise, the owner would
// seem to have signed those fields too.
func parsePasskeyChangeSubject(r *wire.PasskeyChange) (string, error) {
	n := len(r.Credentials)
	switch {
	case (r.Action == wire.ActionAddPasskey) != (r.Response != ""):
		return "", invalidField("passkey.change.response",
			"is required with add_passkey, and not allowed with any other action")
	case r.Action == wire.ActionRemoveCredential && n != 1, (r.Action == wire.ActionRemoveCredential || r.Action == wire.ActionKeysOnlyOn) != (n > 0):
		return "", invalidField("passkey.change.credentials", "must be one id with remove_credential, those of all passkeys with keys_only_on, and otherwise absent")
	case slices.ContainsFunc(r.Credentials, func(id string) bool { return !isValidID(id) }):
		return "", invalidField("passkey.change.credentials", idRule)
	}
	subject, err := r.Subject()
	if err != nil {
		return "", invalidField("passkey.change.response", err.Error())
	}
	return subject, nil
}

// passkeyOptions returns the WebAuthn options for the browser. x must be an open sign-in with a challenge.
func (a *API) passkeyOptions(c *call, p account.Policy, state *account.State, x *account.SignIn) *wire.PasskeyOptions {
	const publicKey = "public-key"
	encode := base64.RawURLEncoding.EncodeToString
	get := wire.PasskeyGet{Challenge: encode(x.Challenge.Sum), Timeout: int64(x.Expires - x.Begun), RPID: p.PasskeyRPID, UserVerification: "preferred"}
	if p.PasskeyUserVerification {
		get.UserVerification = "required"
	}
	for _, handle := range state.PasskeyHandles(p) {
		transports := state.PasskeyTransports(handle).Names()
		allowed := wire.PasskeyDescriptor{Type: publicKey, ID: encode(handle), Transports: transports}
		get.AllowCredentials = append(get.AllowCredentials, allowed)
	}

	w := &wire.PasskeyOptions{Tenant: c.Tenant, Account: c.Account, Serial: x.Challenge.Serial, Required: p.PasskeyRequired, Get: get}
	if x.Purpose != account.ForChange {
		return w
	}

	shown := cmp.Or(state.Person.Login, c.Account)
	w.Create = &wire.PasskeyCreate{
		Challenge: get.Challenge, Timeout: get.Timeout, RP: wire.PasskeyEntity{ID: get.RPID, Name: get.RPID},
		User:               wire.PasskeyEntity{ID: encode(state.UserHandle()), Name: shown, DisplayName: shown},
		ExcludeCredentials: get.AllowCredentials, Attestation: "none",
		AuthenticatorSelection: wire.PasskeySelection{ResidentKey: "preferred", UserVerification: get.UserVerification},
	}
	if p.PasskeyDeviceBound { // phones would offer a synced one, and security keys have few places
		w.Create.AuthenticatorSelection.ResidentKey = "discouraged"
	}
	for _, algorithm := range account.PasskeyAlgorithms {
		w.Create.PubKeyCredParams = append(w.Create.PubKeyCredParams, wire.PasskeyAlgorithm{Type: publicKey, Alg: algorithm})
	}
	return w
}

// checkPasskeyCommand returns an error if a part of the browser's response in cmd is too long.
func checkPasskeyCommand(c *call, field string, cmd account.Command) error {
	cmd.Time, cmd.Tenant, cmd.Account = 1, c.Tenant, c.Account
	if err := cmd.Validate(); err != nil {
		return invalidField(field, err.Error())
	}
	return nil
}

func (a *API) addPasskey(ctx context.Context, c *call, r *wire.NewCredential) (*wire.Answer, error) {
	const field = "passkey.response"
	made, err := wire.ParsePasskeyResponse(r.Passkey.Response)
	switch {
	case err != nil:
		return nil, invalidField(field, err.Error())
	case !isValidID(r.Passkey.SignIn):
		return nil, invalidField("passkey.sign_in", idRule)
	}

	q := &account.AddPasskey{
		Name: r.Name, Challenge: c.splitSignInID(r.Passkey.SignIn),
		ClientData: made.ClientDataJSON, Attestation: made.AttestationObject, SignIn: c.StepUp,
		Invitation: c.invitation, Transports: account.ParseTransports(made.Transports),
	}

	if q.ID, err = a.node.NewID(); err != nil {
		return nil, err
	}
	if err := checkPasskeyCommand(c, field, account.Command{AddPasskey: q}); err != nil {
		return nil, err
	}

	answer, err := a.commitNewCredential(ctx, c, account.Command{AddPasskey: q, CreateAccount: c.createAccount})
	switch {
	case errors.Is(err, node.ErrPolicy):
		return nil, errNoPasskeys
	case errors.Is(err, node.ErrSignature): // a result has no room for the reason
		if state, policy, unread := a.readAccountAndPolicy(ctx, c); unread == nil {
			if _, why := q.Passkey(policy, state); why != nil {
				return nil, invalidField(field, why.Error())
			}
		}
	}
	return answer, err
}

// verifyPasskey submits a passkey's assertion to finish a sign-in. Every node checks it when it applies the command.
func (a *API) verifyPasskey(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	signed, err := wire.ParsePasskeyResponse(r.Passkey)
	switch {
	case err != nil:
		return nil, invalidField("passkey", err.Error())
	case r.SignIn == "":
		return nil, invalidField("passkey", "needs sign_in")
	case r.Trust != nil && r.Trust.Device != nil:
		return nil, invalidField("trust.device",
			"can't be combined with passkey: add the device afterwards, with Step-Up")
	}

	cmd := account.Command{VerifyPasskey: &account.VerifyPasskey{
		SignIn: r.SignIn, Handle: signed.ID, User: signed.UserHandle, ClientData: signed.ClientDataJSON,
		AuthenticatorData: signed.AuthenticatorData, Signature: signed.Signature,
	}}
	_, _, err = a.parseSignInProof(r)
	if err := cmp.Or(err, checkPasskeyCommand(c, "passkey", cmd), a.checkSignInPolicy(c, r)); err != nil {
		return nil, err
	}

	result, err := a.commitCommand(ctx, c, cmd)
	switch result.Outcome {
	case account.BadSignature, account.Reused:
		result.Outcome = account.Wrong
	case account.RefusedByPolicy:
		return nil, errPasskeyRefused
	}

	answer, err := a.attemptAnswer(c, result, err)
	if err != nil || answer.Outcome != wire.Accepted {
		return answer, err
	}

	state, _, err := a.readAccountAndPolicy(ctx, c)
	if err != nil {
		return nil, err
	}

	switch x := state.SignIn(r.SignIn); {
	case x == nil:
		return &wire.Answer{Outcome: wire.Ended, Entry: result.Entry}, nil // repeated, and the sign-in is forgotten
	case x.Purpose == account.ForPasswordReset:
		if answer, err = a.grantPasswordReset(ctx, c, r); err == nil { // nobody has checked a password: this is never accepted
			answer.Entry = result.Entry // its receipt has the challenge
		}
		return answer, err
	}
	return answer, nil
}

func (a *API) setKeysOnly(ctx context.Context, c *call, on bool) (*wire.Answer, error) {
	answer, _, err := a.commitAndAnswer(ctx, c, account.Command{SetKeysOnly: &account.SetKeysOnly{On: on, SignIn: c.StepUp}})
	if err != nil {
		return nil, err
	}
	_, _, err = a.addProtectionToAnswer(ctx, c, answer)
	return answer, err
}

var passkeyAlgorithms = map[int]string{-7: "ES256", -8: "Ed25519", -257: "RS256"}

func wirePasskey(p account.Policy, k *account.Passkey, now account.Time) wire.Credential {
	w := wire.Credential{
		ID: k.ID, Kind: wire.KindPasskey, Name: k.Name, State: wire.StateActive, AddedAt: node.Moment(k.Added), UsedAt: node.Moment(k.LastUsed),
		Passkey: &wire.Passkey{
			RPID: k.RPID, Algorithm: passkeyAlgorithms[k.Algorithm], Synced: k.Synced, Usable: p.Takes(k), AAGUID: hex.EncodeToString(k.AAGUID),
			SSHKey: sshKeyOfPasskey(k), NoUserVerification: k.LacksUserVerification(),
		},
	}
	if k.IsWaiting(now) {
		w.Passkey.WaitsUntil = node.Moment(k.WaitsUntil)
	}
	return w
}
