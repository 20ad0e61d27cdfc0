package deviceapp

import (
	"context"
	"strings"
	"unicode"

	"strongroom.internal/api/wire"
)

const (
	maxDeviceName   = 128 // bytes
	reasonSignedOut = "signed_out"
)

var errName = &Refusal{Name: "name"}

func isDeviceName(name string) bool {
	return strings.TrimSpace(name) != "" && len(name) <= maxDeviceName && !strings.ContainsFunc(name, unicode.IsControl)
}

type renameCall struct {
	Name string `json:"name"`
}

func (app *App) rename(ctx context.Context, call DeviceCall, q *renameCall) (any, error) {
	if err := call.requireActive(); err != nil {
		return nil, err
	} else if !isDeviceName(q.Name) {
		return nil, errName
	}
	_, err := app.Cluster.ChangeCredential(ctx, call.Account.Account, call.Device.ID, wire.CredentialChange{Name: &q.Name})
	return done{}, err
}

// signOut ends the device's trust. A suspended device can't do that: it may be in a thief's hands, and its owner decides about it.
func (app *App) signOut(ctx context.Context, call DeviceCall, _ *struct{}) (any, error) {
	if err := call.requireActive(); err != nil {
		return nil, err
	}
	answer, err := app.Cluster.RemoveCredential(ctx, call.Account.Account, call.Device.ID, wire.Removal{Reason: reasonSignedOut})
	if err != nil {
		return nil, err
	}
	app.Log.Info("an app is signed out", "account", call.Login, "credential", call.Device.ID, "entry", answer.Entry)
	app.setFormerDeviceCookie(call.Writer, "")
	return done{}, nil
}
