package server

import (
	"context"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/hsm/otp"
)

// siteUser is a user of a site that follows the guide, with what the site stores about them.
type siteUser struct {
	*owner
	t    *testing.T
	wait func(time.Duration)
	mark string
	app  otp.URI
}

// siteSession is one browser of a siteUser.
type siteSession struct {
	*siteUser
	permit, remembered wire.Secret
	signIn             string
}

// newSiteUser returns a user without an account, in a new tenant.
func newSiteUser(t *testing.T, policy wire.Policy) *siteUser {
	r, wait := newPatientRig(t)
	policy.AllowReveal = true
	c, tenant := r.tenant(t, policy)
	return &siteUser{owner: &owner{Client: c, rig: r, tenant: tenant, name: "u-ann"}, t: t, wait: wait}
}

// openWithPassword returns a session in which the password was enough.
func (u *siteUser) openWithPassword() *siteSession {
	u.t.Helper()
	s := &siteSession{siteUser: u}
	if err := s.sendPassword(); err != nil || s.permit.IsZero() {
		u.t.Fatalf("the password wasn't enough: %v", err)
	}
	return s
}

// openWithCode returns a session that began with the password and a code, in a browser that is remembered.
func (u *siteUser) openWithCode() *siteSession {
	u.t.Helper()
	s := &siteSession{siteUser: u}
	if err := s.sendPassword(); err != nil || !s.permit.IsZero() {
		u.t.Fatalf("the sign-in asks for no code: %v", err)
	}
	expect(u.t, wire.Accepted)(s.sendCode(u.nextCode()))
	return s
}

// enrol returns the session in which a new user has set up an app.
func (u *siteUser) enrol() *siteSession {
	u.t.Helper()
	s := u.openWithPassword()
	expect(u.t, wire.Done)(s.confirm(s.addApp(), u.nextCode()))
	return s
}

func (u *siteUser) nextCode() wire.Secret {
	u.wait(30 * time.Second)
	return codeOf(u.app, u.rig.Now())
}

// refusal returns the problem with which a sign-in with the right password is refused.
func (u *siteUser) refusal() string {
	return wire.ProblemName((&siteSession{siteUser: u}).sendPassword())
}

func (u *siteUser) setSuspended(isSuspended bool) {
	u.t.Helper()
	request := wire.AccountSuspension{Suspended: isSuspended, Mark: &u.mark}
	u.mark = expect(u.t, wire.Done)(u.PutSuspension(u.t.Context(), u.name, request)).Mark
}

// moveToEmptyTenant gives the site the key of a tenant that knows nobody, as a wrong configuration would.
func (u *siteUser) moveToEmptyTenant() { u.Client, u.tenant = u.rig.tenant(u.t, wire.Policy{}) }

func (s *siteSession) context() context.Context {
	return client.WithStepUp(s.t.Context(), s.permit.Reveal())
}

// keep stores what an answer gives.
func (s *siteSession) keep(answer *wire.Answer, err error) (*wire.Answer, error) {
	if err != nil {
		return nil, err
	}

	if answer.Mark != "" {
		s.mark = answer.Mark
	}
	if !answer.Permit.IsZero() {
		s.permit = answer.Permit
	}
	if !answer.Remembered.IsZero() {
		s.remembered = answer.Remembered
	}
	return answer, nil
}

func (s *siteSession) sendPassword() error {
	x, err := s.BeginSignIn(s.context(), s.name, wire.NewSignIn{Mark: &s.mark, Remembered: s.remembered})
	if err != nil {
		return err
	}

	s.signIn, s.permit = x.ID, wire.Secret{}
	_, err = s.keep(&wire.Answer{Permit: x.Permit, Mark: x.Mark, Remembered: x.Remembered}, nil)
	return err
}

func (s *siteSession) sendCode(code wire.Secret) (*wire.Answer, error) {
	return s.keep(s.Verify(s.context(), s.name, wire.Verification{SignIn: s.signIn, Code: code, Remember: true}))
}

func (s *siteSession) stepUp() {
	s.t.Helper()
	s.signIn = s.begin(s.t, wire.NewSignIn{Purpose: wire.PurposeChange})
	expect(s.t, wire.Accepted)(s.sendCode(s.nextCode()))
}

var newApp = wire.NewCredential{Authenticator: &wire.Authenticator{}}

// addApp scans a new QR code, and returns the credential's id.
func (s *siteSession) addApp() string {
	s.t.Helper()
	issued := expect(s.t, wire.Done)(s.AddCredential(s.context(), s.name, newApp)).Issued

	var err error
	if s.app, err = otp.ParseURI(issued.URI.Reveal()); err != nil {
		s.t.Fatal(err)
	}
	return issued.Credential
}

func (s *siteSession) confirm(credential string, code wire.Secret) (*wire.Answer, error) {
	return s.keep(s.ConfirmCredential(s.context(), s.name, credential, wire.Confirmation{Code: code}))
}

func (s *siteSession) changePassword() {
	s.t.Helper()
	expect(s.t, wire.Done)(s.keep(s.ChangePassword(s.context(), s.name, wire.PasswordChange{})))
}

func (s *siteSession) turnOff() (*wire.Answer, error) {
	return s.keep(s.TurnOffTwoFactor(s.context(), s.name))
}

func (s *siteSession) isSignedIn() bool {
	s.t.Helper()
	err := s.CheckPermit(s.context(), s.name, wire.PermitCheck{Permit: s.permit})
	if err != nil && wire.ProblemName(err) != "permit-ended" {
		s.t.Fatal(err)
	}
	return err == nil
}
