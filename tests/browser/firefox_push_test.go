//go:build e2e && interop

package browser

import (
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

func TestInteropFirefoxGetsAPushWhileTheAppIsClosed(t *testing.T) {
	r := power(t)
	service := rig.StartPushService(t)
	portal := r.startAppPortal(t, r.Rack, service.Table())
	ann, link := portal.invite("ann")
	pushServer := startFirefoxPushServer(t, service)
	phone := startFirefox(t, pushServer.preferences())

	phone.open(strings.Replace(link, "/invitation#", "/key/#", 1))
	phone.click("#set-up")
	phone.click("#saved")
	phone.click("#turn-on")
	phone.await(`!document.querySelector("#bell")`, nil)
	phone.open("about:blank")

	signIn, err := portal.At(0).BeginSignIn(ann.Context(), "ann", wire.NewSignIn{Purpose: wire.PurposeBrowser, Service: "Intranet"})
	rig.Check(t, err)
	if !signIn.Asked {
		t.Fatal("the app has stored no subscription")
	}
	if code := pushServer.deliver(t, service.Next()); code != 100 {
		t.Fatalf("Firefox answers the push with the code %d", code)
	}

	phone.open(portal.url + "/invitation") // a page of the same site that isn't the app
	var shown string
	phone.await(`navigator.serviceWorker.getRegistration("/key/").then((worker) => worker.getNotifications())
		.then(([first]) => first && first.title + "\n" + first.body)`, &shown)
	if t.Logf("Firefox shows:\n%s", shown); !strings.Contains(shown, rig.Company) || !strings.Contains(shown, "Intranet") {
		t.Error("the notification doesn't have the text of the push")
	}

	phone.open(portal.url + "/key/")
	phone.click("#allow")
	var code string
	phone.await(`document.querySelector("#digits")?.textContent.replace(/\s/g, "")`, &code)
	answer, err := portal.At(0).Verify(ann.Context(), "ann", wire.Verification{SignIn: signIn.ID, Code: wire.NewSecret(code)})
	if err != nil || answer.Outcome != wire.Accepted {
		t.Errorf("the code from Allow gets %+v, %v", answer, err)
	}
}
