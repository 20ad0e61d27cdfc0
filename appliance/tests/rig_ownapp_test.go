package tests

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// ownApp is a trusted device with the browser that holds it. It makes the calls that the app's scripts make.
type ownApp struct {
	*trustedDevice
	browser *browser
}

// appAnswer has the fields of all answers that tests look at.
type appAnswer struct {
	Problem string
	Values  map[string]string
	Binding *wire.Binding
	ID      string
	Nonce   []byte
	Pass    string
}

func (a appAnswer) String() string { return fmt.Sprintf("the problem %q with %v", a.Problem, a.Values) }

type object map[string]any

// callApp ends the test if the portal doesn't decide.
func (b *browser) callApp(name string, body object) (answer appAnswer) {
	t := b.site.t
	t.Helper()
	text, err := json.Marshal(body)
	rig.Check(t, err)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, b.site.portalURL+"/key/api/"+name, bytes.NewReader(text))
	rig.Check(t, err)
	request.Header.Set("Content-Type", "application/json")
	p := b.sendRequest(request)
	if p.status >= http.StatusInternalServerError || json.Unmarshal([]byte(p.html), &answer) != nil {
		t.Fatalf("the call %s is answered with status %d: %.200s", name, p.status, p.html)
	}
	return answer
}

func (a ownApp) callSigned(name string, body object) appAnswer {
	a.site.t.Helper()
	signer := rig.NewWebApp(a.site.t, a.site.portalURL, a.site.web)
	signer.Key, signer.Binding = a.key, wire.Binding{Account: a.account, Credential: a.id}
	return a.browser.callApp(name, signer.SignCall(name, body, time.Now()))
}

// openInBrowser starts the app of a device that was added through the API.
func (d *trustedDevice) openInBrowser() ownApp {
	d.site.t.Helper()
	a := ownApp{d, d.site.newBrowser()}
	if answer := a.callSigned("token", object{}); answer.Problem != "" {
		d.site.t.Fatalf("the app starts with %v", answer)
	}
	return a
}

// setUpApp makes a new key, and sends it with a call that binds a device. The app is zero if that is refused.
func (s *site) setUpApp(call string, body object, isLocked bool) (ownApp, appAnswer) {
	s.t.Helper()
	key, err := device.NewKey()
	rig.Check(s.t, err)
	body["device"] = object{"public_key": key.Public(), "name": "<b>Phone</b>", "model": "Pixel 9", "system_version": "Android 16", "locked": isLocked}
	b := s.newBrowser()
	answer := b.callApp(call, body)
	if answer.Binding == nil {
		return ownApp{}, answer
	}
	return ownApp{s.holdDevice(key, answer.Binding), b}, answer
}

// inviteOwnApp gives a new account its first device.
func (s *site) inviteOwnApp(account string, isLocked bool) ownApp {
	s.t.Helper()
	_, err := s.frontend.PutAccount(s.t.Context(), account, wire.NewAccount{})
	rig.Check(s.t, err)
	token := s.requireDone(s.frontend.Invite(s.t.Context(), account, wire.NewInvitation{})).Issued.Invitation
	a, answer := s.setUpApp("enrol", object{"account": account, "token": token.Reveal()}, isLocked)
	if answer.Binding == nil {
		s.t.Fatalf("the enrolment is answered with %v", answer)
	}
	return a
}

// signDeviceStep returns the fields that the script of the page "device-step" sends.
func (a ownApp) signDeviceStep(p *page) fields {
	a.site.t.Helper()
	binding := device.Binding{Tenant: tenant, Account: a.account, Credential: a.id}
	timeMS, signature, err := a.key.ProveTrust(binding, []byte(readAttribute(p.html, "data-challenge")), time.Now())
	rig.Check(a.site.t, err)
	return fields{"signature": base64.StdEncoding.EncodeToString(signature), "time_ms": strconv.FormatInt(timeMS, 10)}
}

// signIfAsked returns any other page than "device-step" as it is.
func (a ownApp) signIfAsked(p *page) *page {
	a.site.t.Helper()
	if p.name() != "device-step" {
		return p
	}
	return p.submit("/step/device", a.signDeviceStep(p))
}

func (b *browser) startRecovery(name, password string) *page {
	b.site.t.Helper()
	return b.get("/recovery").submit("/recovery/start", fields{"user": name, "password": password})
}

func (p *page) readRecoveryLink() string {
	p.browser.site.t.Helper()
	return p.requireName("recovery").readElement("code", "recovery-link")
}

func (s *site) finishRecovery(link, password string) (ownApp, appAnswer) {
	s.t.Helper()
	return s.setUpApp("finish-recovery", object{"link": link, "password": password}, false)
}

// decideRecovery confirms or cancels the account's running recovery.
func (a ownApp) decideRecovery(decision string) appAnswer {
	a.site.t.Helper()
	running := a.site.readAccount(a.account).Recovery
	sign := map[string]func(device.Recovery, time.Time) (int64, []byte, error){wire.Confirm: a.key.ConfirmRecovery, wire.Cancel: a.key.CancelRecovery}
	timeMS, signature, err := sign[decision](device.Recovery{Tenant: tenant, Account: a.account, ID: running.ID, Nonce: running.Nonce, Device: a.id}, time.Now())
	rig.Check(a.site.t, err)
	return a.callSigned("decide-recovery", object{"recovery": running.ID, "decision": decision, "time_ms": timeMS, "signature": signature})
}

// askForPasswordReset answers with a pass, or with a problem.
func (a ownApp) askForPasswordReset() appAnswer {
	a.site.t.Helper()
	begun := a.callSigned("begin-password-reset", object{})
	if begun.Problem != "" {
		return begun
	}
	timeMS, signature, err := a.key.AskReset(a.describeSignIn(&wire.SignIn{ID: begun.ID, Nonce: begun.Nonce}), true, time.Now())
	rig.Check(a.site.t, err)
	return a.callSigned("grant-password-reset", object{"sign_in": begun.ID, "time_ms": timeMS, "signature": signature})
}

func (a ownApp) setPassword(pass, password string) appAnswer {
	a.site.t.Helper()
	return a.browser.callApp("set-password", object{"pass": pass, "password": password})
}

func (s *site) requireProblem(answer appAnswer, want string) appAnswer {
	s.t.Helper()
	if answer.Problem != want {
		s.t.Fatalf("want the problem %q, got %v", want, answer)
	}
	return answer
}
