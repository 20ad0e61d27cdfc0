package deviceapp

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/portal/push"
)

// A browser can erase the app's storage, so a new device that is its account's only factor makes backup codes. The cluster wants a
// sign-in for that. The portal begins one, the app allows it, and sends the code back. No password is asked for, so this works only
// right after the enrolment. Otherwise the thief of a phone could get codes that outlast its suspension.
const backupCodesPeriod = time.Hour

// setupService names that sign-in for the help desk and auditors. Its owner taps nothing, and wouldn't recognise it otherwise.
const setupService = "Setting up the app (automatic)"

var errUseAccountPage = &Refusal{Name: "use-account-page"}

func mayMakeBackupCodes(account *wire.Account, device *wire.Credential, now time.Time) bool {
	hasOtherFactor := slices.ContainsFunc(account.Credentials, func(k wire.Credential) bool {
		return IsLastingFactor(credential.WithoutSuspension(k)) // otherwise a suspension would open this way
	})
	return !hasOtherFactor && device.State == wire.StateActive && now.Sub(device.AddedAt) < backupCodesPeriod
}

func (app *App) beginBackupCodes(ctx context.Context, call DeviceCall, _ *struct{}) (any, error) {
	if !mayMakeBackupCodes(call.Account, call.Device, time.Now()) {
		return nil, errUseAccountPage
	}
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	q := wire.NewSignIn{Purpose: wire.PurposeChange, Service: setupService, Device: &wire.Device{Kind: push.CodelessKind}}
	q.Session = &wire.NewSession{Key: public}
	signIn, err := app.Cluster.BeginSignIn(ctx, call.Account.Account, q)
	if err != nil {
		return nil, err
	}
	return backupCodesRequest{request: newRequest(*signIn), StepUp: wire.SignStepUp(private, signIn.ID)}, nil
}

type backupCodesRequest struct {
	request
	StepUp string `json:"step_up,omitzero"` // only the app keeps it, so no other client can use its proof
}

type backupCodesCall struct {
	SignIn string      `json:"sign_in"`
	StepUp string      `json:"step_up"`
	Code   wire.Secret `json:"code"`
}

type backupCodesAnswer struct {
	Codes wire.Secret `json:"codes"` // each on a line
}

func (app *App) makeBackupCodes(ctx context.Context, call DeviceCall, q *backupCodesCall) (any, error) {
	if !mayMakeBackupCodes(call.Account, call.Device, time.Now()) {
		return nil, errUseAccountPage
	}
	answer, err := app.Cluster.Verify(ctx, call.Account.Account, wire.Verification{SignIn: q.SignIn, Code: q.Code})
	if err != nil {
		return nil, err
	} else if answer.Outcome != wire.Accepted {
		return nil, errUseAccountPage
	}
	answer, err = app.Cluster.AddCredential(client.WithStepUp(ctx, cmp.Or(q.StepUp, q.SignIn)), call.Account.Account, wire.NewCredential{BackupCodes: true})
	if err != nil {
		return nil, err
	}
	return backupCodesAnswer{Codes: answer.Issued.BackupCodes}, nil
}
