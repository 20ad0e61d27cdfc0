package server

import (
	"context"

	"strongroom.internal/api/internal/permit"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

func (a *API) sendCode(ctx context.Context, c *call, r *wire.CodeRequest) (*wire.Answer, error) {
	c.language, r.SignIn = r.Language, c.splitSignInID(r.SignIn)
	switch {
	case r.Signed != nil:
		return a.resendSealedCode(ctx, c, r)
	case r.SignIn != "" && r.Recovery != "":
		return nil, invalidField("recovery", "can't be combined with sign_in")
	case r.Recovery != "":
		return a.sendRecoveryCode(ctx, c, r)
	case r.SignIn != "" && r.Phone == "":
		return nil, invalidField("phone", "is required with sign_in")
	}

	voice := r.Channel == wire.ChannelVoice
	if r.SignIn != "" {
		return a.commitSendCode(ctx, c, account.Command{Send: &account.Send{SignIn: r.SignIn, Phone: r.Phone, Voice: voice}})
	}
	if err := a.node.Sync(ctx); err != nil { // the phone may have been added on another node
		return nil, err
	}

	state, err := a.node.Account(c.Tenant, c.Account)
	if err != nil {
		return nil, err
	}
	if state.Phone(r.Phone) == nil {
		return a.sendTwoStepCode(ctx, c, r)
	}
	return a.commitSendCode(ctx, c, account.Command{SendPhone: &account.SendPhone{Phone: r.Phone, Voice: voice}})
}

func (a *API) commitSendCode(ctx context.Context, c *call, cmd account.Command) (*wire.Answer, error) {
	cmd.Language = c.language
	answer, result, err := a.commitAndAnswer(ctx, c, cmd)
	if result.Outcome == account.Exists {
		return nil, node.ErrExists // the phone is confirmed: it needs no code
	}
	if err == nil && answer.Outcome == wire.Done {
		answer.Outcome = wire.Sent
	}
	return answer, err
}

// resendSealedCode sends a device the encrypted code again, for a sign-in that it has allowed. It ignores the
// Idempotency-Key: each call uses a key, and so gets its own log entry.
func (a *API) resendSealedCode(ctx context.Context, c *call, r *wire.CodeRequest) (*wire.Answer, error) {
	if r.SignIn == "" || r.Phone != "" || r.Recovery != "" || r.Channel != "" {
		return nil, invalidField("signed", "needs sign_in, and can't be combined with phone, recovery or channel")
	}
	if err := a.node.Usable(); err != nil {
		return nil, err
	}

	c.IdempotencyKey = ""
	q := &account.Fetch{
		SignIn: r.SignIn, Device: r.Signed.By, Time: account.Time(r.Signed.TimeMS), Signature: r.Signed.Signature,
	}
	var err error
	q.IDSuffix, err = a.findSignedSuffix(ctx, c, r.SignIn, r.Signed, func(signIn *account.SignIn) []byte {
		return account.FetchMessage(c.Tenant, c.Account, signIn, q)
	})
	if err != nil {
		return nil, err
	}

	_, result, err := a.commitAndReadAccount(ctx, c, account.Command{Fetch: q})
	if err != nil {
		return nil, err
	}

	answer := doneAnswer(result)
	if err := a.addSealedCodeToAnswer(ctx, c, answer, r.SignIn+q.IDSuffix, r.Signed.By); err != nil {
		return nil, err
	}
	if answer.SealedCode == nil {
		return nil, node.ErrEnded
	}
	return answer, nil
}

// addSealedCodeToAnswer adds a sign-in's current code for a device to an answer. The code is encrypted to the device's
// key, so that nobody who relays it can read it. Call it after the log entry about the code is committed. If the code
// is no longer valid by then, the answer gets none.
//
// The format is that of hsm.Pool.SealSent. The info string is account.CodeInfo, with the sign-in's id as the device
// has signed it.
func (a *API) addSealedCodeToAnswer(ctx context.Context, c *call, answer *wire.Answer, signedID, device string) error {
	signIn, _ := permit.SplitSignInID(signedID)
	state, err := a.node.Account(c.Tenant, c.Account)
	if err != nil {
		return err
	}

	x, k := state.SignIn(signIn), state.Find(device)
	if x == nil || k == nil {
		return nil
	}

	n := x.Code(account.DeviceChannel(device))
	if n == 0 {
		return nil
	}

	_, recipient, err := node.ParseDeviceKey(k.PublicKey)
	if err != nil {
		return err
	}

	code := node.SentCode(account.CodeMessage(c.Tenant, c.Account, signIn, account.DeviceChannel(device), n))
	code.Version = state.KeyVersions.OfCode(n)
	if _, err := a.node.Rotation(ctx); err != nil { // has the module load that version
		return err
	}

	answer.SealedCode, err = a.node.Pool.SealSent(ctx, code, recipient,
		account.CodeInfo(c.Tenant, c.Account, signedID, device, n))
	if err != nil {
		return node.ModuleError("sealing a code to a device", err)
	}
	answer.CodeNumber = n
	return nil
}
