package deviceapp

import (
	"context"
	"net/http"
	"time"
)

// A token is a sealed deviceName. It reads the device's inbox, and changes nothing. It needs no expiry, because each inbox is made from
// the account as it is: for a device that is no longer trusted, the inbox says only that.
const (
	tokenPurpose = "app token"
	tokenYears   = 100
)

// errToken makes the app ask for a new token, as after a change of the portal's secret.
var errToken = &Refusal{Name: "token"}

// tokenAnswer gives a device its token.
type tokenAnswer struct {
	Token string `json:"token"`
}

// issueToken returns a new token for a device, and marks its browser with cookies; see formerDeviceCookie.
func (app *App) issueToken(w http.ResponseWriter, device deviceName) tokenAnswer {
	until := time.Now().AddDate(tokenYears, 0, 0)
	app.setFormerDeviceCookie(w, app.Seal(formerDeviceCookie, until, device))
	app.MarkBrowser(w, device.ID)
	return tokenAnswer{Token: app.Seal(tokenPurpose, until, device)}
}

func (app *App) renewToken(_ context.Context, call DeviceCall, _ *struct{}) (any, error) {
	return app.issueToken(call.Writer, deviceName{Account: call.Account.Account, ID: call.Device.ID}), nil
}

func (app *App) openToken(token string) (device deviceName, err error) {
	if !app.Unseal(tokenPurpose, token, &device) {
		return deviceName{}, errToken
	}
	return device, nil
}

// formerDeviceCookie names the device that was set up in this browser. When Safari erases what scripts have stored, it keeps the cookies
// that a server has set. So the app can say what has happened, and the new device can take the place of the dead one.
const (
	formerDeviceCookie = "strongroom-app"
	maxCookieLife      = 400 * 24 * time.Hour // browsers keep none longer
)

// setFormerDeviceCookie sets formerDeviceCookie, or deletes it if the value is empty.
func (app *App) setFormerDeviceCookie(w http.ResponseWriter, value string) {
	cookie := &http.Cookie{
		Name: formerDeviceCookie, Value: value, Path: callPath, MaxAge: int(maxCookieLife.Seconds()),
		HttpOnly: true, Secure: app.IsHTTPS, SameSite: http.SameSiteStrictMode,
	}
	if value == "" {
		cookie.MaxAge = -1
	}
	http.SetCookie(w, cookie)
}

func (app *App) readFormerDevice(r *http.Request) (device deviceName, found bool) {
	cookie, err := r.Cookie(formerDeviceCookie)
	if err != nil || !app.Unseal(formerDeviceCookie, cookie.Value, &device) {
		return deviceName{}, false
	}
	return device, true
}
