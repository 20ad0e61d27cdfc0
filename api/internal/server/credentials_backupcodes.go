package server

import (
	"context"
	"strings"

	"strongroom.internal/api/internal/attempt"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// makeBackupCodes makes a set of backup codes, and keeps their MACs under the pepper.
func (a *API) makeBackupCodes(ctx context.Context, c *call) (*wire.Answer, error) {
	rotation, err := a.node.Rotation(ctx)
	if err != nil {
		return nil, err
	}

	q := &account.MakeBackupCodes{SignIn: c.StepUp, MACs: account.BackupCodesInSet, Pepper: rotation.Version}
	var shown []string
	var messages [][]byte
	for range account.BackupCodesInSet {
		code, err := typed.NewBackupCode(a.node.Rand)
		if err != nil {
			return nil, err
		}
		defer code.Destroy()
		messages = append(messages, code.Message(c.Tenant, c.Account))
		shown = append(shown, moveToWireSecret(code.Grouped()).Reveal())
	}

	if q.Codes, err = a.node.PeppersOfVersion(ctx, q.Pepper, messages); err != nil {
		return nil, err
	}

	cmd := account.Command{MakeBackupCodes: q}
	answer, err := a.commitNewCredential(ctx, c, cmd)
	if err != nil {
		return nil, err
	}

	if !answer.Replayed { // else another set was made, and shown before
		answer.Issued.BackupCodes = wire.NewSecret(strings.Join(shown, "\n"))
	}
	return answer, a.addNextPermit(ctx, c, cmd, answer)
}

// verifyBackupCode checks a backup code, or a code of a temporary pass that officers have issued. If the request names
// a sign-in, a correct code finishes it.
func (a *API) verifyBackupCode(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	code, err := typed.ParseBackupCode(r.BackupCode.Reveal())
	if err != nil {
		return nil, invalidField("backup_code", "must be 16 letters and digits, and begin with a digit from 2 to 9")
	}
	defer code.Destroy()

	if r.Trust != nil && r.Trust.Device != nil {
		return nil, invalidField("trust.device",
			"can't be combined with backup_code: add the device afterwards, with Step-Up")
	}
	if r.SignIn != "" {
		if _, _, err := a.parseSignInProof(r); err != nil {
			return nil, err
		}
	}

	if err := a.checkSignInPolicy(c, r); err != nil {
		return nil, err
	}

	q := &account.VerifyBackupCode{SignIn: r.SignIn, MACs: 1}
	result, err := a.runAttempt(ctx, c, attempt.Func(func(state *account.State, cmd *account.Command) (err error) {
		cmd.VerifyBackupCode = q
		q.PassAdded, q.PassProof = comparePass(state, code.PassProof(c.Account))
		if q.Pepper = 0; state != nil {
			q.Pepper = state.BackupCodes.Pepper
		}
		q.MAC, err = a.node.PepperOfVersion(ctx, q.Pepper, code.Message(c.Tenant, c.Account))
		return err
	}))
	switch result.Outcome { // only a right code of a pass gets these
	case account.NotYet:
		return answerOrRefusal(result, err)
	case account.StepUp:
		return nil, detailedError{node.ErrStepUp, "a temporary pass only signs in: use a second factor of the account"}
	}

	answer, err := a.attemptAnswer(c, result, err)
	if err != nil || answer.Outcome != wire.Accepted || r.SignIn == "" {
		return answer, err
	}

	state, err := a.readAccount(ctx, c)
	if err != nil {
		return nil, err
	}

	switch x := state.SignIn(r.SignIn); {
	case x == nil:
		return &wire.Answer{Outcome: wire.Ended, Entry: result.Entry}, nil // repeated, and the sign-in is forgotten
	case x.Purpose == account.ForPasswordReset:
		return a.grantPasswordReset(ctx, c, r) // nobody has checked a password: this is never accepted
	}
	return answer, nil
}

func wireBackupCodes(b *account.BackupCodes) wire.Credential {
	left := len(b.Left)
	return wire.Credential{
		ID: account.BackupCodesID, Kind: wire.KindBackupCodes, State: wire.StateActive, AddedAt: node.Moment(b.Added),
		UsedAt: node.Moment(b.LastUsed), CodesLeft: &left,
	}
}

// comparePass checks the hash of a typed code against the account's temporary pass. It returns when that pass was added
// and, if it matches, the hash: the fields PassAdded and PassProof of a VerifyBackupCode. A hash that doesn't match
// must not leave this node, because no pepper protects it.
func comparePass(state *account.State, proof []byte) (added account.Time, matched []byte) {
	if state == nil {
		return 0, nil
	}
	if !state.Pass.HasCode(proof) {
		return state.Pass.Added, nil
	}
	return state.Pass.Added, proof
}

func wirePass(x *account.Pass) wire.Credential {
	left := len(x.Left)
	return wire.Credential{
		ID: account.PassID, Kind: wire.KindTemporaryPass, State: wire.StateActive, AddedAt: node.Moment(x.Added), ReadyAt: node.Moment(x.From),
		ExpiresAt: node.Moment(x.Expires), UsedAt: node.Moment(x.LastUsed), CodesLeft: &left,
	}
}
