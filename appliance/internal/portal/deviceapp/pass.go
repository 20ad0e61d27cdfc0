package deviceapp

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"fmt"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// Redemption is a pass from "My account" whose proof still counts.
type Redemption struct {
	StepUp  string        // with which the owner has asked for a new device
	Account *wire.Account // as it is now
	IsSpent bool          // or reserved for another key
	Spend   func(context.Context) error
}

// addByPass adds one device for a pass. An app that has lost the answer gets it again, but only while that device is active. Otherwise
// a stranger who was first could come back after the owner has removed their device.
func (app *App) addByPass(ctx context.Context, q *enrolCall, device *wire.Device) (*wire.Answer, error) {
	pass, err := app.RedeemPass(ctx, q.Account, q.Pass, device.PublicKey)
	if err != nil {
		return nil, err
	}
	earlier := findActiveAppWithKey(pass.Account, device.PublicKey)
	if pass.IsSpent && earlier == "" {
		return nil, ErrPass
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout) // hanging up must not keep the pass unspent
	defer cancel()
	same := enrolCall{Account: q.Account, Pass: q.Pass, Device: NewDevice{PublicKey: device.PublicKey}} // so another name is no new request
	answer, err := app.Cluster.AddCredential(client.WithStepUp(same.withIdempotencyKey(ctx), pass.StepUp), q.Account, wire.NewCredential{Device: device})
	switch name := wire.ProblemName(err); {
	case name == "step-up" || name == "idempotency-key-reused":
		return nil, ErrPass
	case err != nil:
		return nil, err
	case !pass.IsSpent:
		if err := pass.Spend(ctx); err != nil {
			return nil, fmt.Errorf("redeeming the one-time pass that adds a device: %w", err)
		}
	case answer.Issued.Binding.Credential != earlier: // the cluster has forgotten the first request, and has added a second device
		_, err = app.Cluster.RemoveCredential(ctx, q.Account, answer.Issued.Binding.Credential, wire.Removal{Reason: reasonSignedOut})
		return nil, cmp.Or(err, error(ErrPass))
	}
	return answer, nil
}

// findActiveAppWithKey returns the id of a device; empty if there is none.
func findActiveAppWithKey(account *wire.Account, publicKey []byte) string {
	for _, k := range account.Credentials {
		if !IsWebApp(k) || k.State != wire.StateActive {
			continue
		}
		if certificate, err := x509.ParseCertificate(k.Device.Certificate); err == nil && bytes.Equal(certificate.RawSubjectPublicKeyInfo, publicKey) {
			return k.ID
		}
	}
	return ""
}
