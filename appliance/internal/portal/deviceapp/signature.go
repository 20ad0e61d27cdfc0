package deviceapp

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/hsm/message"
)

const (
	// callDomain begins what the app signs for the portal. The cluster accepts it for nothing.
	callDomain = "strongroom/web-app-call/v1"
	// maxCallAge bounds the signed time in both directions. The app signs the nodes' time, so its own clock doesn't matter.
	maxCallAge = 2 * time.Minute
)

var (
	// errUnknownDevice is the one answer for a name without an account, an id without a device, and a wrong signature.
	errUnknownDevice = &Refusal{Name: "unknown-device"}
	errClock         = &Refusal{Name: "clock"}
	errSuspended     = &Refusal{Name: "not-eligible"}
)

// DeviceCall is a call that a device has signed.
type DeviceCall struct {
	Call
	Account *wire.Account    // as the cluster has it now
	Device  *wire.Credential // one of the account's
	Login   string           // of the account's owner
}

// signedCall is the JSON of a DeviceCall.
type signedCall struct {
	deviceName
	TimeMS    int64  `json:"time_ms"`
	Body      string `json:"body"` // JSON, as it was signed
	Signature []byte `json:"signature"`
	Token     string `json:"token"` // optional; see chargeUnlessKnown
}

// deviceName says which device is meant. It is no secret.
type deviceName struct {
	Account string `json:"account"`
	ID      string `json:"device"`
}

// HandleSigned adds a call that only a device can make. The app sends it with postSigned in portal.js. Whoever records the call can
// repeat it for maxCallAge, so a repetition must do no harm.
//
// Its owner hasn't left, but the device can be suspended. The cluster refuses what such a device signs for it; for other changes, check with requireActive.
func HandleSigned[Body any](app *App, name string, act func(context.Context, DeviceCall, *Body) (answer any, err error)) {
	Handle(app, name, func(ctx context.Context, call Call, signed *signedCall) (any, error) {
		if err := app.checkSignedTime(ctx, time.UnixMilli(signed.TimeMS)); err != nil {
			return nil, err
		}
		refund, ok := app.chargeUnlessKnown(call.Request, signed)
		if !ok {
			return nil, errTooManyTries
		}
		account, device, err := app.findSigner(ctx, name, signed)
		if !errors.Is(err, errUnknownDevice) {
			refund()
		}
		if err != nil {
			return nil, err
		}
		login, err := app.checkOwner(ctx, name, account.Account)
		if err != nil {
			return nil, err
		}
		var body Body
		if wire.Unmarshal([]byte(signed.Body), &body) != nil {
			return nil, errMalformed
		}
		return act(ctx, DeviceCall{Call: call, Account: account, Device: device, Login: login}, &body)
	})
}

// checkOwner refuses the device of somebody who has left, unless it signs out. A directory that is down doesn't keep people from
// answering a sign-in, which may be for a service that needs none.
func (app *App) checkOwner(ctx context.Context, call, account string) (login string, err error) {
	login, err = app.FindLogin(ctx, account)
	hasLeft := errors.Is(err, ErrNoOwner)
	switch {
	case call == "sign-out", !hasLeft && (call == "decide" || call == "token"):
		return cmp.Or(login, account), nil
	case hasLeft:
		return "", errSuspended
	}
	return login, err
}

// chargeUnlessKnown counts a call against the rate limit of its address, unless it carries its device's token.
// Otherwise, strangers behind the same address could keep the owner from allowing a sign-in.
func (app *App) chargeUnlessKnown(r *http.Request, signed *signedCall) (refund func(), ok bool) {
	if owner, err := app.openToken(signed.Token); err == nil && owner == signed.deviceName {
		return func() {}, true
	}
	return app.ChargeAttempt(r)
}

func (app *App) findSigner(ctx context.Context, call string, signed *signedCall) (*wire.Account, *wire.Credential, error) {
	account, device, err := app.fetchDevice(ctx, signed.deviceName)
	if err != nil {
		return nil, nil, err
	}
	if device == nil || !isSignedBy(device.Device.Certificate, signed.buildMessage(call), signed.Signature) {
		return nil, nil, errUnknownDevice
	}
	return account, device, nil
}

// fetchDevice returns no device, and no error, if the account or the device isn't there.
func (app *App) fetchDevice(ctx context.Context, name deviceName) (*wire.Account, *wire.Credential, error) {
	if !wire.IsAccountName(name.Account) {
		return nil, nil, nil
	}
	account, err := app.Cluster.GetAccount(ctx, name.Account)
	if wire.ProblemName(err) == "not-found" {
		return nil, nil, nil
	} else if err != nil {
		return nil, nil, err
	}
	for i, k := range account.Credentials {
		if k.ID == name.ID && IsWebApp(k) {
			return account, &account.Credentials[i], nil
		}
	}
	return account, nil, nil
}

// IsWebApp reports whether a credential is a device that was set up with this app.
func IsWebApp(k wire.Credential) bool {
	return k.Device != nil && k.Device.Platform == wire.PlatformWeb
}

// buildMessage returns the signed bytes. static/messages.js builds the same.
func (s *signedCall) buildMessage(call string) []byte {
	return message.New(callDomain, s.Account, s.ID, call, message.Uint64(uint64(s.TimeMS)), s.Body)
}

// isSignedBy verifies a signature with a device's certificate. It is false without one, as for a lost device.
// The certificate comes from the cluster, so its issuer isn't checked.
func isSignedBy(certificate, signed, signature []byte) bool {
	parsed, err := x509.ParseCertificate(certificate)
	if err != nil {
		return false
	}
	key, isECDSA := parsed.PublicKey.(*ecdsa.PublicKey)
	sum := sha256.Sum256(signed)
	return isECDSA && ecdsa.VerifyASN1(key, sum[:], signature)
}

// requireActive refuses a device that is suspended, or whose account is.
func (c DeviceCall) requireActive() error {
	if c.Device.State != wire.StateActive || !c.Account.SuspendedAt.IsZero() {
		return errSuspended
	}
	return nil
}
