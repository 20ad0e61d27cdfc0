//go:build e2e

package browser

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// fakePushManager stands in for the Push API (https://www.w3.org/TR/push-api/), which the headless shell lacks. It keeps its one
// subscription in localStorage, and each new one has another endpoint under the host in localStorage.pushHost.
const fakePushManager = `{
  const encode = (bytes) => btoa(String.fromCharCode(...new Uint8Array(bytes))).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
  Object.defineProperty(Notification, "permission", { get: () => localStorage.permission ?? "default" });
  Notification.requestPermission = async () => (localStorage.permission = "granted");
  PushManager.prototype.getSubscription = async () => {
    const { json, serverKey } = JSON.parse(localStorage.subscription ?? "{}");
    const unsubscribe = async () => delete localStorage.subscription;
    return json ? { toJSON: () => json, options: { applicationServerKey: Uint8Array.from(serverKey).buffer }, unsubscribe } : null;
  };
  PushManager.prototype.subscribe = async function ({ applicationServerKey }) {
    const pair = await crypto.subtle.generateKey({ name: "ECDH", namedCurve: "P-256" }, true, ["deriveBits"]);
    const keys = { p256dh: encode(await crypto.subtle.exportKey("raw", pair.publicKey)), auth: encode(crypto.getRandomValues(new Uint8Array(16))) };
    const json = { endpoint: "https://" + localStorage.pushHost + "/" + crypto.randomUUID(), expirationTime: null, keys };
    localStorage.subscription = JSON.stringify({ json, serverKey: [...applicationServerKey] });
    return this.getSubscription();
  };
}`

func TestAppKeepsItsSubscriptionCurrent(t *testing.T) {
	r := power(t)
	walkAppNotifications(t, r.startAppPortal(t, r.Rack, ""))
}

func walkAppNotifications(t *testing.T, p *appPortal) {
	service := rig.StartPushService(t)
	p.reconfigure(service.Table())
	ann, link := p.invite("ann")
	phone := p.newPhone(t, androidAgent)
	phone.runOnEachPage(fakePushManager)
	phone.addScreenLock()
	phone.enrolByInvitation(link)
	phone.seeScreen("home-asks-for-notifications", "Get notified of requests")

	phone.exec(`localStorage.pushHost = "127.0.0.1:1"`)
	phone.tap("#turn-on")
	phone.see("#bell .problem", "doesn’t send notifications to this browser")
	phone.exec(fmt.Sprintf(`localStorage.pushHost = %q; delete localStorage.subscription`, service.Host))
	phone.tap("#turn-on")
	first := awaitOtherSubscription(ann, "")

	// The browser drops its subscription without a word. The next start notices that, and the next use of the key stores the new one.
	phone.until("the end of the card", `!document.querySelector("#bell")`)
	phone.exec(`delete localStorage.subscription`)
	phone.openApp()
	phone.seeScreen("notifications-stopped", "Notifications have stopped")
	if listDevices(ann)[0].Device.Push != first {
		t.Error("the token alone has changed the subscription")
	}
	ann.Begin(0, wire.NewSignIn{Purpose: wire.PurposeBrowser})
	awaitOtherSubscription(ann, first) // the push service doesn't know the first one, so the portal deletes it
	phone.allow()
	second := awaitOtherSubscription(ann, "")

	phone.tap("#done")
	phone.until("the end of the card", `!document.querySelector("#bell")`)
	phone.tap("#this-device")
	phone.seeScreen("this-device-locked", "You are notified of new requests")
	phone.tap("#notifications")
	if awaitOtherSubscription(ann, second) != "" {
		t.Error("the device has a subscription, though notifications are off")
	}
	phone.see("main", "Open this app when you sign in")
}

// iOS can report the permission "default" to an app that a notification has opened.
func TestAppKeepsItsSubscriptionWhileThePermissionIsUndecided(t *testing.T) {
	r := power(t)
	p, service := r.startAppPortal(t, r.Rack, ""), rig.StartPushService(t)
	p.reconfigure(service.Table())
	ann, link := p.invite("ann")
	phone := p.newPhone(t, androidAgent)
	phone.runOnEachPage(fakePushManager)
	phone.enrolByInvitation(link)
	phone.exec(fmt.Sprintf(`localStorage.pushHost = %q`, service.Host))
	phone.tap("#turn-on")
	stored := awaitOtherSubscription(ann, "")
	phone.until("the end of the card", `!document.querySelector("#bell")`)

	for _, c := range []struct{ permission, want string }{{"default", stored}, {"denied", ""}} {
		phone.await[bool](fmt.Sprintf(`(localStorage.permission = %q,
			import("/key/notifications.js").then((module) => module.resendSubscription()).then(() => true))`, c.permission))
		if got := listDevices(ann)[0].Device.Push; got != c.want {
			t.Errorf("with the permission %s, the subscription is %q; want %q", c.permission, got, c.want)
		}
	}
}

// awaitOtherSubscription returns the sealed subscription of the person's only device, as soon as it has changed.
func awaitOtherSubscription(person rig.Person, former string) (sealed string) {
	person.T().Helper()
	rig.Eventually(person.T(), func(context.Context) error {
		if sealed = listDevices(person)[0].Device.Push; sealed == former {
			return errors.New("the device's subscription is as it was")
		}
		return nil
	})
	return sealed
}
