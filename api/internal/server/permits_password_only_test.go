package server

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// These tests are about who gets in with the password alone, and who has to enrol.

func TestMarkRefusesWhatAnotherClusterDoesNotKnow(t *testing.T) {
	for name, prepare := range map[string]func(*siteUser){
		"a factor":     func(u *siteUser) { u.enrol() },
		"a suspension": func(u *siteUser) { u.setSuspended(true) },
	} {
		t.Run(name, func(t *testing.T) {
			u := newSiteUser(t, wire.Policy{})
			prepare(u)
			u.moveToEmptyTenant()

			// None of these may overwrite the mark.
			support, ctx := &siteSession{siteUser: u}, client.WithoutOwner(t.Context())
			support.changePassword()
			expect(t, wire.Done)(support.keep(u.TurnOffTwoFactor(ctx, u.name)))
			expect(t, wire.Done)(support.keep(u.DeleteAccount(ctx, u.name)))
			if got := u.refusal(); got != "behind-mark" {
				t.Errorf("the sign-in gets %q", got)
			}

			u.mark = "" // by an administrator
			u.openWithPassword()
		})
	}
}

func TestResumeOnAnotherClusterKeepsTheMarksFactor(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	u.enrol()
	u.moveToEmptyTenant()
	u.setSuspended(true)
	u.setSuspended(false)

	if got := u.refusal(); got != "behind-mark" {
		t.Errorf("the sign-in gets %q", got)
	}
}

func TestSuspensionHoldsWithoutAnAccount(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	s := u.openWithPassword()
	u.setSuspended(true)
	if got := u.refusal(); got != "suspended" {
		t.Errorf("the sign-in gets %q", got)
	}

	problem(t, errorOf(u.PutSuspension(s.context(), u.name, wire.AccountSuspension{})), "step-up")
	problem(t, errorOf(u.DeleteAccount(t.Context(), u.name)), "suspended")

	expect(t, wire.Done)(u.PutSuspension(t.Context(), u.name, wire.AccountSuspension{})) // the site doesn't learn of it
	u.openWithPassword()

	u.setSuspended(true)
	expect(t, wire.Done)(u.DeleteAccount(client.EvenIfSuspended(t.Context()), u.name))
}

func TestLostFactorNeverMakesThePasswordEnough(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	_, device := newDevice(t)
	id := expect(t, wire.Done)(u.AddCredential(t.Context(), u.name, wire.NewCredential{Device: &device})).Issued.Credential
	expect(t, wire.Done)(u.RemoveCredential(t.Context(), u.name, id, wire.Removal{Reason: "signed_out"}))
	u.wait(8 * 24 * time.Hour)
	if got, verdict := u.refusal(), u.account(t).Verdict; got != "no-working-factor" || verdict != wire.VerdictRefuse {
		t.Fatalf("the sign-in gets %q, and the verdict is %s", got, verdict)
	}

	expect(t, wire.Done)(u.TurnOffTwoFactor(client.WithoutOwner(t.Context()), u.name))
	u.enrol()
}

func TestRequiredSecondFactorRefusesAMissingAccount(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	before := u.openWithPassword()
	u.policy(t, wire.Policy{AllowReveal: true, SecondFactor: "required"})
	if got := u.refusal(); got != "enrolment-needed" || before.isSignedIn() {
		t.Fatalf("the sign-in gets %q, or the session goes on", got)
	}
	problem(t, errorOf(u.GetAccount(t.Context(), u.name)), "enrolment-needed")

	u.policy(t, wire.Policy{AllowReveal: true, SecondFactor: "optional"})
	if before.isSignedIn() {
		t.Error("the session has come back")
	}
}

// beginEnrolment returns a session that has the enrolment of the problem enrolment-needed in the place of a permit.
func (u *siteUser) beginEnrolment() *siteSession {
	u.t.Helper()
	_, err := u.BeginSignIn(u.t.Context(), u.name, wire.NewSignIn{Mark: &u.mark})
	refusal, isProblem := errors.AsType[*wire.Problem](err)
	if !isProblem || !refusal.Named("enrolment-needed") || refusal.Enrolment.IsZero() {
		u.t.Fatalf("the sign-in gets %v, want an offer to enrol", err)
	}
	return &siteSession{siteUser: u, permit: refusal.Enrolment}
}

func TestUserEnrolsWhereASecondFactorIsRequired(t *testing.T) {
	u := newSiteUser(t, wire.Policy{SecondFactor: "required"})
	u.beginEnrolment().addApp() // and closes the window

	x, err := u.BeginSignIn(t.Context(), u.name, wire.NewSignIn{Mark: &u.mark})
	if err != nil || x.Enrolment.IsZero() || !x.Permit.IsZero() {
		t.Fatalf("the sign-in is %+v, %v", x, err)
	}

	s := &siteSession{siteUser: u, permit: x.Enrolment}
	app := s.addApp()
	if s.isSignedIn() {
		t.Error("the enrolment lets its user in")
	}

	expect(t, wire.Done)(s.confirm(app, u.nextCode()))
	if !s.isSignedIn() {
		t.Error("the first code lets nobody in")
	}
	problem(t, errorOf(s.turnOff()), "policy")
}

func TestStolenEnrolmentEnds(t *testing.T) {
	for name, happen := range map[string]func(*siteUser){
		"after ten minutes":   func(u *siteUser) { u.wait(11 * time.Minute) },
		"with a new password": func(u *siteUser) { (&siteSession{siteUser: u}).changePassword() },
		"with a suspension":   func(u *siteUser) { u.setSuspended(true); u.setSuspended(false) },
	} {
		t.Run(name, func(t *testing.T) {
			u := newSiteUser(t, wire.Policy{SecondFactor: "required"})
			thief := u.beginEnrolment()

			happen(u)

			problem(t, errorOf(u.AddCredential(thief.context(), u.name, newApp)), "password-needed")
			u.beginEnrolment().addApp()
		})
	}
}

func TestNewPasswordEndsAnEnrolmentThatBeganWithTheOldOne(t *testing.T) {
	u := newSiteUser(t, wire.Policy{SecondFactor: "required"})
	thief := u.beginEnrolment()
	app := thief.addApp()

	expect(t, wire.Done)(u.ChangePassword(t.Context(), u.name, wire.PasswordChange{}))

	problem(t, errorOf(thief.confirm(app, u.nextCode())), "not-found")
	if refusal := u.refusal(); refusal != "enrolment-needed" {
		t.Errorf("the owner's sign-in gets %q, want enrolment-needed", refusal)
	}
}

func TestToolsAndTheLastReleaseGetNotFound(t *testing.T) {
	u := newSiteUser(t, wire.Policy{SecondFactor: "required"})
	raw, url := u.rig.raw(t, "tenant/"+u.tenant+"/frontend/raw"), "https://"+u.rig.addr+"/v1/accounts/typo"
	for name, headers := range map[string][]string{
		"a tool":           {"User-Agent", "curl", wire.KnownAccountsOnlyHeader, "true"},
		"the last release": nil, // Go's own User-Agent, and no admission at this level
	} {
		headers = append(headers, "Content-Type", "application/json")
		read := send(t, raw, "GET "+url, "", headers...)
		suspension := send(t, raw, "PUT "+url+"/suspension", `{"suspended": true}`, headers...)
		if read.problem() != "not-found" || suspension.problem() != "not-found" {
			t.Errorf("%s gets %s and %s", name, read.body, suspension.body)
		}
	}
}

func TestNewGoProgramIsNotTakenForTheLastRelease(t *testing.T) {
	u := newSiteUser(t, wire.Policy{SecondFactor: "required"})
	folder, _ := u.rig.admitted(t, wire.ClientRequest{Role: "frontend", Tenant: u.tenant, Name: "web"})
	config, err := folder.TLS()
	if err != nil {
		t.Fatal(err)
	}
	plain := &http.Client{Transport: &http.Transport{TLSClientConfig: config}}
	defer plain.CloseIdleConnections()

	read := send(t, plain, "GET https://"+u.rig.addr+"/v1/accounts/newcomer", "")
	if read.problem() != "enrolment-needed" {
		t.Errorf("a name without an account gets %s", read.body)
	}
}

func TestAccountEndsThePasswordOnlyPermitsOfOtherSpellings(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	u.name = "U-Ann"
	thief := u.openWithPassword()

	u.name = "u-ann"
	u.enrol()

	u.name = "U-Ann"
	if thief.isSignedIn() {
		t.Error("the password is still enough under another spelling")
	}
}

func TestNameInOtherCaseIsRefused(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	u.enrol()
	u.name, u.mark = "U-Ann", ""

	const refused = "name-differs-by-case"
	if got := u.refusal(); got != refused {
		t.Errorf("the sign-in gets %q", got)
	}
	problem(t, errorOf(u.GetAccount(t.Context(), u.name)), refused)
	problem(t, errorOf(u.PutSuspension(t.Context(), u.name, wire.AccountSuspension{Suspended: true})), refused)
	problem(t, errorOf(u.AddCredential(t.Context(), u.name, newApp)), refused)
	u.begin(t, wire.NewSignIn{}) // a stranger learns nothing

	u.policy(t, wire.Policy{AllowReveal: true, CaseSensitiveNames: true})
	u.enrol()
	u.policy(t, wire.Policy{AllowReveal: true})
	u.openWithCode() // an existing pair goes on working
}
