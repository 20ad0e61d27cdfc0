package deviceapp

import (
	"context"
	"errors"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/push"
)

var (
	errNoPush   = &Refusal{Name: "no-push"}
	errPushHost = &Refusal{Name: "push-host"}
)

// subscriptionCall has the browser's subscription to Web Push; nil if notifications are off.
type subscriptionCall struct {
	Token        string             `json:"token"` // only in the call that isn't signed
	Subscription *push.Subscription `json:"subscription"`
	Language     string             `json:"language"` // of the app, for its pushes
}

type subscriptionAnswer struct {
	IsStored         bool `json:"is_stored"`
	HasOtherLanguage bool `json:"has_other_language"`
	HasNone          bool `json:"has_none"` // as after the push service has said that the subscription is gone
}

// checkSubscription tells the app whether its push subscription is the stored one. The app asks at each start, because
// a browser can silently change its subscription. Storing another one needs a signature. Otherwise, a copy of the token
// could disable or divert the owner's notifications.
func (app *App) checkSubscription(ctx context.Context, _ Call, q *subscriptionCall) (any, error) {
	name, err := app.openToken(q.Token)
	if err != nil {
		return nil, err
	}
	_, device, err := app.fetchDevice(ctx, name)
	if err != nil {
		return nil, err
	} else if device == nil || device.State != wire.StateActive {
		return nil, errUnknownDevice
	}
	stored, language := device.Device.Push, ""
	if app.Push != nil {
		language = app.Push.FindLanguage(name.Account, name.ID, stored)
	}
	sealed, err := app.sealSubscription(name, q.Subscription, language) // one in another language still rings
	if err != nil {
		return nil, err
	}
	hasOtherLanguage := stored != "" && app.Texts.Choose(language).Tag != app.Texts.Choose(q.Language).Tag
	return subscriptionAnswer{IsStored: stored == sealed, HasOtherLanguage: hasOtherLanguage, HasNone: stored == ""}, nil
}

func (app *App) storeSubscription(ctx context.Context, call DeviceCall, q *subscriptionCall) (any, error) {
	if err := call.requireActive(); err != nil {
		return nil, err
	}
	sealed, err := app.sealSubscription(deviceName{Account: call.Account.Account, ID: call.Device.ID}, q.Subscription, app.Texts.Choose(q.Language).Tag)
	if err == nil && sealed != call.Device.Device.Push {
		_, err = app.Cluster.ChangeCredential(ctx, call.Account.Account, call.Device.ID, wire.CredentialChange{Push: &sealed})
	}
	return done{}, err
}

// sealSubscription returns the value for the device's field push.
func (app *App) sealSubscription(device deviceName, subscription *push.Subscription, language string) (string, error) {
	if subscription == nil {
		return "", nil
	} else if app.Push == nil {
		return "", errNoPush
	}
	subscription.Language = language
	sealed, err := app.Push.Seal(device.Account, device.ID, *subscription)
	if errors.Is(err, push.ErrHostNotListed) {
		app.Log.Warn("an app gets no notifications", "account", device.Account, "reason", err)
		return "", errPushHost
	} else if err != nil {
		return "", errMalformed
	}
	return sealed, nil
}
