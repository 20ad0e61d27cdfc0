package site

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

// OwnApp is a trusted device with the browser that holds it. It makes the calls that the app's scripts make.
type OwnApp struct {
	*TrustedDevice
	Browser *Browser
}

// AppAnswer has the fields of all answers that tests look at.
type AppAnswer struct {
	Problem string
	Values  map[string]string
	Binding *wire.Binding
	ID      string
	Nonce   []byte
	Pass    string
}

func (a AppAnswer) String() string { return fmt.Sprintf("the problem %q with %v", a.Problem, a.Values) }

type Object map[string]any

// callApp ends the test if the portal doesn't decide.
func (b *Browser) callApp(name string, body Object) (answer AppAnswer) {
	t := b.Site.T
	t.Helper()
	text, err := json.Marshal(body)
	rig.Check(t, err)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
		b.Site.PortalURL+"/key/api/"+name, bytes.NewReader(text))
	rig.Check(t, err)
	request.Header.Set("Content-Type", "application/json")
	p := b.sendRequest(request)
	if p.Status >= http.StatusInternalServerError || json.Unmarshal([]byte(p.HTML), &answer) != nil {
		t.Fatalf("the call %s is answered with status %d: %.200s", name, p.Status, p.HTML)
	}
	return answer
}

func (a OwnApp) CallSigned(name string, body Object) AppAnswer {
	a.site.T.Helper()
	signer := rig.NewWebApp(a.site.T, a.site.PortalURL, a.site.Web)
	signer.Key, signer.Binding = a.Key, wire.Binding{Account: a.account, Credential: a.ID}
	return a.Browser.callApp(name, signer.SignCall(name, body, time.Now()))
}

// OpenInBrowser starts the app of a device that was added through the API.
func (d *TrustedDevice) OpenInBrowser() OwnApp {
	d.site.T.Helper()
	a := OwnApp{d, d.site.NewBrowser()}
	if answer := a.CallSigned("token", Object{}); answer.Problem != "" {
		d.site.T.Fatalf("the app starts with %v", answer)
	}
	return a
}

// setUpApp makes a new key, and sends it with a call that binds a device. The app is zero if that is refused.
func (s *Site) setUpApp(call string, body Object, isLocked bool) (OwnApp, AppAnswer) {
	s.T.Helper()
	key, err := device.NewKey()
	rig.Check(s.T, err)
	body["device"] = Object{
		"public_key": key.Public(), "name": "<b>Phone</b>", "model": "Pixel 9", "system_version": "Android 16",
		"locked": isLocked,
	}
	b := s.NewBrowser()
	answer := b.callApp(call, body)
	if answer.Binding == nil {
		return OwnApp{}, answer
	}
	return OwnApp{s.holdDevice(key, answer.Binding), b}, answer
}

// InviteOwnApp gives a new account its first device.
func (s *Site) InviteOwnApp(account string, isLocked bool) OwnApp {
	s.T.Helper()
	_, err := s.Frontend.PutAccount(s.T.Context(), account, wire.NewAccount{})
	rig.Check(s.T, err)
	token := s.RequireDone(s.Frontend.Invite(s.T.Context(), account, wire.NewInvitation{})).Issued.Invitation
	a, answer := s.setUpApp("enrol", Object{"account": account, "token": token.Reveal()}, isLocked)
	if answer.Binding == nil {
		s.T.Fatalf("the enrolment is answered with %v", answer)
	}
	return a
}

// SignDeviceStep returns the fields that the script of the page "device-step" sends.
func (a OwnApp) SignDeviceStep(p *Page) Fields {
	a.site.T.Helper()
	binding := device.Binding{Tenant: Tenant, Account: a.account, Credential: a.ID}
	timeMS, signature, err := a.Key.ProveTrust(binding, []byte(ReadAttribute(p.HTML, "data-challenge")), time.Now())
	rig.Check(a.site.T, err)
	return Fields{"signature": base64.StdEncoding.EncodeToString(signature), "time_ms": strconv.FormatInt(timeMS, 10)}
}

// SignIfAsked returns any other page than "device-step" as it is.
func (a OwnApp) SignIfAsked(p *Page) *Page {
	a.site.T.Helper()
	if p.Name() != "device-step" {
		return p
	}
	return p.Submit("/step/device", a.SignDeviceStep(p))
}

func (b *Browser) StartRecovery(name, password string) *Page {
	b.Site.T.Helper()
	return b.Get("/recovery").Submit("/recovery/start", Fields{"user": name, "password": password})
}

func (p *Page) ReadRecoveryLink() string {
	p.Browser.Site.T.Helper()
	return p.RequireName("recovery").ReadElement("code", "recovery-link")
}

func (s *Site) FinishRecovery(link, password string) (OwnApp, AppAnswer) {
	s.T.Helper()
	return s.setUpApp("finish-recovery", Object{"link": link, "password": password}, false)
}

// DecideRecovery confirms or cancels the account's running recovery.
func (a OwnApp) DecideRecovery(decision string) AppAnswer {
	a.site.T.Helper()
	running := a.site.ReadAccount(a.account).Recovery
	sign := map[string]func(device.Recovery, time.Time) (int64, []byte, error){
		wire.Confirm: a.Key.ConfirmRecovery, wire.Cancel: a.Key.CancelRecovery,
	}
	timeMS, signature, err := sign[decision](device.Recovery{
		Tenant: Tenant, Account: a.account, ID: running.ID, Nonce: running.Nonce, Device: a.ID,
	}, time.Now())
	rig.Check(a.site.T, err)
	return a.CallSigned("decide-recovery", Object{
		"recovery": running.ID, "decision": decision, "time_ms": timeMS, "signature": signature,
	})
}

// AskForPasswordReset answers with a pass, or with a problem.
func (a OwnApp) AskForPasswordReset() AppAnswer {
	a.site.T.Helper()
	begun := a.CallSigned("begin-password-reset", Object{})
	if begun.Problem != "" {
		return begun
	}
	timeMS, signature, err := a.Key.AskReset(a.DescribeSignIn(&wire.SignIn{ID: begun.ID, Nonce: begun.Nonce}), true, time.Now())
	rig.Check(a.site.T, err)
	return a.CallSigned("grant-password-reset", Object{"sign_in": begun.ID, "time_ms": timeMS, "signature": signature})
}

func (a OwnApp) SetPassword(pass, password string) AppAnswer {
	a.site.T.Helper()
	return a.Browser.callApp("set-password", Object{"pass": pass, "password": password})
}

func (s *Site) RequireProblem(answer AppAnswer, want string) AppAnswer {
	s.T.Helper()
	if answer.Problem != want {
		s.T.Fatalf("want the problem %q, got %v", want, answer)
	}
	return answer
}
