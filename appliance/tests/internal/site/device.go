package site

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// TrustedDevice is a phone with the portal's app.
type TrustedDevice struct {
	site    *Site
	account string
	ID      string
	Key     *device.Key
	Offline *App // shows the codes that need no network
}

// StepUp returns a sign-in for a change that a code has finished.
func (s *Site) StepUp(account, code string) (signIn string) {
	s.T.Helper()
	begun, err := s.Frontend.BeginSignIn(s.T.Context(), account, wire.NewSignIn{Purpose: wire.PurposeChange})
	rig.Check(s.T, err)
	proof, _ := typed.ParseProof(code)
	proof.SignIn = begun.ID
	if answer, err := s.Frontend.Verify(s.T.Context(), account, proof); err != nil || answer.Outcome != wire.Accepted {
		s.T.Fatalf("the step-up is answered with %+v, %v", answer, err)
	}
	return begun.ID
}

// AddDevice enrols a web app through the API. It has no push and no lock.
func (s *Site) AddDevice(account, stepUp string) *TrustedDevice {
	s.T.Helper()
	key, err := device.NewKey()
	rig.Check(s.T, err)
	request := wire.NewCredential{Device: &wire.Device{Name: "Phone", Platform: wire.PlatformWeb, PublicKey: key.Public()}}
	answer := s.RequireDone(s.Frontend.AddCredential(client.WithStepUp(s.T.Context(), stepUp), account, request))
	return s.holdDevice(key, answer.Issued.Binding)
}

// holdDevice opens the seed that was sealed to a new device.
func (s *Site) holdDevice(key *device.Key, b *wire.Binding) *TrustedDevice {
	s.T.Helper()
	binding := device.Binding{Tenant: b.Tenant, Account: b.Account, Credential: b.Credential, Version: b.Version}
	seed, err := key.OpenSeed(binding, device.Envelope{Format: b.Format, Ephemeral: b.Ephemeral, Wrapped: b.Wrapped})
	rig.Check(s.T, err)
	return &TrustedDevice{
		site: s, account: b.Account, ID: b.Credential, Key: key, Offline: &App{Clock: s.Clock, Seed: seed.Reveal()},
	}
}

// SetPush gives the device a push that no portal can open, or takes it away as a portal does when the subscription is dead.
func (d *TrustedDevice) SetPush(hasPush bool) {
	d.site.T.Helper()
	push := ""
	if hasPush {
		push = "a sealed subscription"
	}
	d.site.RequireDone(d.site.Frontend.ChangeCredential(d.site.T.Context(), d.account, d.ID, wire.CredentialChange{Push: &push}))
}

// FindNewestSignIn returns the account's newest open sign-in; nil if none has begun since a time of the node's clock.
func (s *Site) FindNewestSignIn(account string, since time.Time) *wire.SignIn {
	s.T.Helper()
	if !slices.Contains(s.ListAccounts(), account) {
		return nil
	}
	open := s.ReadAccount(account).SignIns
	if len(open) == 0 || open[len(open)-1].BegunAt.Before(since.Truncate(time.Millisecond)) {
		return nil
	}
	return &open[len(open)-1]
}

func (d *TrustedDevice) DescribeSignIn(x *wire.SignIn) device.SignIn {
	return device.SignIn{Tenant: Tenant, Account: d.account, ID: x.ID, Nonce: x.Nonce, Device: d.ID}
}

// Allow returns the code that the device shows after Allow; empty if the decision is refused.
func (d *TrustedDevice) Allow(x *wire.SignIn) (code string) {
	d.site.T.Helper()
	code, problem := d.OpenApp().Allow(rig.WebAppRequest{ID: x.ID, Nonce: x.Nonce})
	d.requireDecision(problem)
	return code
}

// Deny chooses Don't Allow, and reports whether that counts.
func (d *TrustedDevice) Deny(x *wire.SignIn) bool {
	d.site.T.Helper()
	signed, err := d.Key.Decide(d.DescribeSignIn(x), false, time.Now())
	rig.Check(d.site.T, err)
	call := map[string]any{"sign_in": x.ID, "decision": wire.Deny, "time_ms": signed.TimeMS, "signature": signed.Signature}
	problem := d.OpenApp().PostSigned("decide", call, nil)
	d.requireDecision(problem)
	return problem == ""
}

// DenyWithReason taps "Don't Allow", and then answers the app's question why.
func (d *TrustedDevice) DenyWithReason(x *wire.SignIn, reason string) {
	d.site.T.Helper()
	d.Deny(x)

	signed, err := d.Key.Deny(d.DescribeSignIn(x), reason, time.Now())
	rig.Check(d.site.T, err)
	d.requireDecision(d.OpenApp().PostSigned("decide", Object{
		"sign_in": x.ID, "decision": wire.Deny, "reason": reason, "time_ms": signed.TimeMS, "signature": signed.Signature,
	}, nil))
}

// requireDecision takes no fault and no rate limit for a refusal: they say nothing about the device.
func (d *TrustedDevice) requireDecision(problem string) {
	d.site.T.Helper()
	if slices.Contains([]string{"unavailable", "too-many-tries", "malformed", "clock"}, problem) {
		d.site.T.Fatalf("the portal doesn't decide the app's call: %s", problem)
	}
}

// OpenApp returns the device as a caller of the portal.
func (d *TrustedDevice) OpenApp() *rig.WebApp {
	a := d.site.NewWebApp()
	a.Key, a.Binding = d.Key, wire.Binding{Tenant: Tenant, Account: d.account, Credential: d.ID}
	return a
}

// NewWebApp has an address of its own, as each browser has.
func (s *Site) NewWebApp() *rig.WebApp {
	return rig.NewWebApp(s.T, s.PortalURL, &http.Client{
		Transport: forwardedFor{s.NewBrowser().Address, s.Web.Transport}, Timeout: rig.Patience,
	})
}

// forwardedFor is a proxy in front of the portal.
type forwardedFor struct {
	address string
	next    http.RoundTripper
}

func (f forwardedFor) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("X-Forwarded-For", f.address)
	return f.next.RoundTrip(r)
}

// ScanDeviceCode sets a new device up with the QR code of this page.
func (p *Page) ScanDeviceCode() *TrustedDevice {
	s := p.Browser.Site
	s.T.Helper()
	_, button, _ := strings.Cut(p.RequireName("device-setup").HTML, `id="this-device"`)
	a := s.NewWebApp()
	if problem := a.Enrol(ReadAttribute(button, "href"), false); problem != "" {
		s.T.Fatalf("the enrolment of an app is refused: %s", problem)
	}
	return s.holdDevice(a.Key, &a.Binding)
}
