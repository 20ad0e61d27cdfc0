//go:build e2e || race

package models

import (
	"context"
	"encoding/base32"
	"net/url"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/tests/rig"
)

// startOwnSite runs a node for a site that calls the API itself. Its tenant has no officers, and a second factor is
// optional.
func startOwnSite(t *testing.T) *site.Site {
	nodetest.SkipIfShort(t)
	s := site.New(t, site.Config{})
	s.Node = site.StartNode(t, s.Clock)
	s.Operator = s.Node.NewClient("operator/olga")

	// The node's own clients are like connectors, for which a name needs an account.
	config, err := s.Node.IssueCredentials("tenant/" + site.Tenant + "/frontend/shop").TLS()
	rig.Check(t, err)
	s.Frontend, err = client.New(client.Config{
		Nodes: []string{s.Node.Address}, TLS: config, Timeout: rig.Patience, AttemptTimeout: rig.Patience,
	})
	rig.Check(t, err)
	t.Cleanup(s.Frontend.Close)

	s.ChangePolicy(func(p *wire.Policy) { p.AllowReveal, p.AllowAppPasswords = true, true })
	return s
}

// siteUser is a user of such a site, and what the site stores about them.
type siteUser struct {
	*site.Site
	name, mark string

	app   *site.App
	appID string
}

func (u *siteUser) withPermit(permit wire.Secret) context.Context {
	return client.WithStepUp(u.T.Context(), permit.Reveal())
}

// enterPassword returns the cluster's answer to a right password.
func (u *siteUser) enterPassword(remembered wire.Secret) (*wire.SignIn, error) {
	signIn, err := u.Frontend.BeginSignIn(u.T.Context(), u.name, wire.NewSignIn{Mark: &u.mark, Remembered: remembered})
	if err == nil {
		u.mark = signIn.Mark
	}
	return signIn, err
}

// signInWithoutCode returns the permit that the password gives, alone or in a remembered browser.
func (u *siteUser) signInWithoutCode(remembered wire.Secret) wire.Secret {
	u.T.Helper()
	signIn, err := u.enterPassword(remembered)
	rig.Check(u.T, err)
	if signIn.Permit.IsZero() {
		u.T.Fatalf("%s isn't let in: %+v", u.name, signIn)
	}
	return signIn.Permit
}

func (u *siteUser) signInWithCode(code string) *wire.Answer {
	u.T.Helper()
	signIn, err := u.enterPassword(wire.Secret{})
	rig.Check(u.T, err)
	return u.finishSignIn(wire.Verification{SignIn: signIn.ID, Code: wire.NewSecret(code), Remember: true})
}

// stepUp finishes a sign-in for a change, and returns its permit and the id that every client can list.
func (u *siteUser) stepUp() (permit wire.Secret, listedID string) {
	u.T.Helper()
	signIn, err := u.Frontend.BeginSignIn(u.T.Context(), u.name, wire.NewSignIn{Purpose: "change"})
	rig.Check(u.T, err)
	open := u.ReadAccount(u.name).SignIns

	answer := u.finishSignIn(wire.Verification{SignIn: signIn.ID, Code: wire.NewSecret(u.app.NextCode())})
	return answer.Permit, open[len(open)-1].ID
}

func (u *siteUser) finishSignIn(proof wire.Verification) *wire.Answer {
	u.T.Helper()
	answer, err := u.Frontend.Verify(u.T.Context(), u.name, proof)
	if err != nil || answer.Permit.IsZero() {
		u.T.Fatalf("the code of %s is answered %+v, %v", u.name, answer, err)
	}
	u.mark = answer.Mark
	return answer
}

// addApp shows a QR code and confirms it. It returns the app, its id, and the permit of the confirmation.
func (u *siteUser) addApp(permit wire.Secret) (*site.App, string, wire.Secret) {
	u.T.Helper()
	ctx := u.withPermit(permit)
	shown := u.RequireDone(u.Frontend.AddCredential(ctx, u.name, wire.NewCredential{Authenticator: &wire.Authenticator{}}))

	uri, err := url.Parse(shown.Issued.URI.Reveal())
	rig.Check(u.T, err)
	seed, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(uri.Query().Get("secret"))
	rig.Check(u.T, err)

	app := &site.App{Clock: u.Clock, Seed: seed}
	firstCode := wire.Confirmation{Code: wire.NewSecret(app.NextCode())}
	confirmed := u.RequireDone(u.Frontend.ConfirmCredential(ctx, u.name, shown.Issued.Credential, firstCode))
	u.mark = confirmed.Mark
	return app, shown.Issued.Credential, confirmed.Permit
}

// enrol adds the user's first factor, and returns the permit of its confirmation.
func (u *siteUser) enrol() (permit wire.Secret) {
	u.T.Helper()
	u.app, u.appID, permit = u.addApp(u.signInWithoutCode(wire.Secret{}))
	return permit
}
