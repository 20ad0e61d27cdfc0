package server

import (
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/hsm/otp"
)

// person has an account with an authenticator app, as an employee does.
type person struct {
	*owner
	app string
	uri otp.URI
}

// employee makes an account in a new tenant, and is shown its QR code. Nobody has typed a code yet.
func (r *rig) employee(t testing.TB) *person {
	t.Helper()
	c, tenant := r.tenant(t, wire.Policy{AllowReveal: true, AllowImport: true, AllowAppPasswords: true})
	p := &person{owner: &owner{Client: c, rig: r, tenant: tenant, name: "xia"}}
	if _, err := c.PutAccount(t.Context(), p.name, wire.NewAccount{}); err != nil {
		t.Fatal(err)
	}
	p.scan(t, "")
	return p
}

// scan adds an authenticator, which is the person's from then on.
func (p *person) scan(t testing.TB, stepUp string) {
	t.Helper()
	ctx := t.Context()
	if stepUp != "" {
		ctx = client.WithStepUp(ctx, stepUp)
	}
	shown := expect(t, wire.Done)(p.AddCredential(ctx, p.name, wire.NewCredential{Authenticator: &wire.Authenticator{}}))
	uri, err := otp.ParseURI(shown.Issued.URI.Reveal())
	if err != nil {
		t.Fatal(err)
	}
	p.app, p.uri = shown.Issued.Credential, uri
}

// shows is the code on the screen, so many periods from now.
func (p *person) shows(periods int) wire.Secret {
	return codeOf(p.uri, p.rig.Now().Add(time.Duration(periods)*30*time.Second))
}

func (p *person) types(t testing.TB, code wire.Secret, want string) *wire.Answer {
	t.Helper()
	return expect(t, want)(p.Verify(t.Context(), p.name, wire.Verification{Code: code}))
}

// mail makes an app password.
func (p *person) mail(t testing.TB) wire.Verification {
	t.Helper()
	proved := client.WithStepUp(t.Context(), p.finish(t, wire.PurposeChange, p.shows(1)))
	made := expect(t, wire.Done)(p.AddCredential(proved, p.name, wire.NewCredential{AppPassword: &wire.AppPassword{}}))
	return wire.Verification{AppPassword: made.Issued.Password}
}

func TestAStolenPhoneIsShutOutAndStopsNoRemoval(t *testing.T) {
	r, wait := newPatientRig(t)
	xia := r.employee(t)
	desk := r.client(t, "tenant/"+xia.tenant+"/helpdesk/desk")
	xia.types(t, xia.shows(0), wire.Accepted)
	wait(time.Minute)
	proof := xia.finish(t, wire.PurposeChange, xia.shows(0)) // by the thief, before anybody knows

	expect(t, wire.Done)(desk.PutSuspension(t.Context(), xia.name, wire.AccountSuspension{Suspended: true, Credential: xia.app}))
	if k := xia.credential(t, xia.app); k.State != wire.StateSuspended || k.SuspendedAt.IsZero() {
		t.Errorf("the list shows %+v", k)
	}
	another := wire.NewCredential{Authenticator: &wire.Authenticator{}}
	problem(t, errorOf(xia.AddCredential(client.WithStepUp(t.Context(), proof), xia.name, another)), "step-up")
	expect(t, wire.TooSoon)(xia.TurnOffTwoFactor(client.WithoutOwner(t.Context()), xia.name))

	wait(time.Minute)
	entry, err := r.LogEntries(t.Context(), xia.types(t, xia.shows(0), wire.Wrong).Entry, 1)
	if err != nil || !strings.Contains(string(entry[0]), `"outcome":"suspended"`) {
		t.Errorf("the log has %s, %v", entry, err)
	}
	if xia.account(t).RemovableAt.IsZero() {
		t.Error("the thief's code has stopped the removal")
	}

	found := wire.AccountSuspension{Credential: xia.app}
	problem(t, errorOf(desk.PutSuspension(t.Context(), xia.name, found)), "forbidden")
	problem(t, errorOf(xia.PutSuspension(client.WithStepUp(t.Context(), proof), xia.name, found)), "forbidden")
}

func TestASuspendedAccountAcceptsNoProof(t *testing.T) {
	r, wait := newPatientRig(t)
	xia := r.employee(t)
	x, err := xia.BeginSignIn(t.Context(), xia.name, wire.NewSignIn{Purpose: wire.PurposeBrowser})
	if err != nil {
		t.Fatal(err)
	}
	cookie := wire.NewSecret("the cookie of her browser")
	trusted := expect(t, wire.Accepted)(xia.Verify(t.Context(), xia.name, wire.Verification{
		Code: xia.shows(0), SignIn: x.ID, Trust: &wire.NewCredential{Browser: cookie},
	}))
	mail := xia.mail(t)
	all := func(want string) {
		t.Helper()
		wait(2 * time.Minute)
		for _, proof := range []wire.Verification{
			mail, {Code: xia.shows(0)}, {Browser: cookie, BrowserToken: trusted.Issued.BrowserToken},
		} {
			expect(t, want)(xia.Verify(t.Context(), xia.name, proof))
		}
	}
	expect(t, wire.Done)(xia.PutSuspension(t.Context(), xia.name, wire.AccountSuspension{Suspended: true}))
	if all(wire.Wrong); xia.account(t).SuspendedAt.IsZero() {
		t.Error("the account doesn't show that it is suspended")
	}
	expect(t, wire.Done)(xia.PutSuspension(t.Context(), xia.name, wire.AccountSuspension{}))
	all(wire.Accepted)

	problem(t, errorOf(xia.PutSuspension(t.Context(), xia.name, wire.AccountSuspension{Suspended: true, Credential: "none"})), "not-found")
}
