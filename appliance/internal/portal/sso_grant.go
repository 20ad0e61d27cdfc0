package portal

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"net/http"
	"net/netip"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/cluster/audit"
)

// authorisationCode is sealed into the code that a client redeems, and into its tokens. Whoever has the portal's secret
// can seal one. So before a token is signed, the cluster checks the signature, and the client's settings and the
// directory confirm the subject.
type authorisationCode struct {
	oidc.Grant
	Person personRef

	KeyID     string `json:",omitzero"` // of the session
	Signature []byte `json:",omitzero"`

	Address  netip.Addr `json:",omitzero"` // of the browser, as access rules know it
	SeenFrom netip.Addr `json:",omitzero"` // of the browser, for the country in the log

	isRedeemed bool // it comes from an access token or a refresh token

	// checkGrant sets these.
	rules        access.Decision
	refusingRule string
}

func (g *authorisationCode) findSessionKind() string {
	if g.Method == wire.Waived {
		return wire.SessionPrompt
	}
	return findTokenKind(g.Request)
}

var (
	errGrantEnded = &oidc.Error{
		Code: oidc.InvalidGrant, Description: "since the sign-in, the session, the account or its credential was closed, or the person has left or has a new password",
	}
	errCodeUsed      = &oidc.Error{Code: oidc.InvalidGrant, Description: "the code was used before"}
	errClientChanged = &oidc.Error{Code: oidc.InvalidGrant, Description: "the client's settings have changed since the sign-in"}
	errClusterIsAway = &oidc.Error{Code: oidc.Unavailable, Description: "the cluster doesn't answer"}
	errModuleIsBusy  = &oidc.Error{Code: oidc.Unavailable, Description: "the module that signs tokens is busy or " +
		"unavailable: try again"}
	errAccessHasEnded = &oidc.Error{
		Code: oidc.InvalidGrant, Description: "the token has ended, as when its code is used twice",
	}
)

// signedPart is what the session's key has signed. The code's Proof is the token's jti.
func (g *authorisationCode) signedPart() wire.TokenGrant {
	return wire.TokenGrant{KeyID: g.KeyID, ID: g.Proof, Client: g.Client, Nonce: g.Nonce, Challenge: g.Challenge, TimeMS: g.Issued.UnixMilli(), Signature: g.Signature}
}

// signGrant makes a grant good for one token.
func (p *site) signGrant(w http.ResponseWriter, r *http.Request, g authorisationCode, ref keyRef) authorisationCode {
	g.State, g.Proof, g.Issued = "", rand.Text(), time.Now()
	g.Address, g.SeenFrom = access.AddressOf(r.Context()), clientAddress(r)

	key := p.guard.DeriveSessionKey(w, r, ref.Salt)
	g.KeyID = key.ID(g.findSessionKind())
	g.Signature = ed25519.Sign(key.PrivateKey, new(g.signedPart()).Message())
	return g
}

// redeemGrant redeems a grant, and returns its signed ID token. No other function issues one.
// It overwrites the fields of g that only the cluster and the client's settings may decide.
func (p *tokenEndpoints) redeemGrant(ctx context.Context, c *oidc.Client, g *authorisationCode, verifier string) (idToken string, _ *oidc.Error) {
	request := wire.TokenRequest{Verifier: wire.NewSecret(verifier), Service: p.OIDC.ServiceName(g.Request)}
	person, err := p.checkGrant(ctx, c, g)
	if reason := g.rules.ReasonToLog(); reason != "" {
		who := client.Prompt{Account: g.Account, Service: request.Service, Address: g.SeenFrom.String()}
		p.Cluster.LogRefusal(ctx, who, reason)
	} else if g.isRefusedByRule() {
		_ = p.presentGrant(ctx, c, g, request) // the cluster refuses it too, and logs that
	}
	if err != nil {
		return "", err
	}
	claims, err := p.describePerson(ctx, c, person, g.TokenClaims)
	if err != nil {
		return "", err
	}
	release, hasRoom := p.OIDC.Keys.Reserve()
	defer release()
	if !hasRoom {
		return "", errModuleIsBusy
	}

	g.TokenLife = c.TokenLife
	draft, errSigning := p.OIDC.DraftToken(g.Grant, claims, time.Now())
	if errSigning != nil {
		return "", p.reportSigningError(errSigning)
	}
	request.Statement, request.BackChannelLogout = &draft.Statement, c.HasBackChannelLogout()
	if err := p.presentGrant(ctx, c, g, request); err != nil {
		return "", err
	}

	if idToken, errSigning = draft.Sign(g.Grant); errSigning != nil {
		return "", p.reportSigningError(errSigning)
	}
	p.Log.Info("ID token issued", "client", g.Client, "account", person.Login, "entry", g.Entry)
	return idToken, nil
}

func (p *tokenEndpoints) reportSigningError(err error) *oidc.Error {
	p.Log.Error("signing an ID token", "error", err)
	return &oidc.Error{Code: oidc.Unavailable, Description: "the token can't be signed"}
}

// presentGrant has the cluster redeem or confirm a grant. The cluster and the seal must agree on the method: the seal has what a receipt
// has proved, so neither one node nor the portal's secret can raise it.
func (p *tokenEndpoints) presentGrant(ctx context.Context, c *oidc.Client, g *authorisationCode, q wire.TokenRequest) *oidc.Error {
	q.Grant = g.signedPart()
	ctx = client.WithAddress(ctx, g.SeenFrom.String())
	answer, err := p.Cluster.IssueToken(g.rules.AddTo(ctx), g.Account, q)

	switch name := wire.ProblemName(err); {
	case name == "refused-by-rule":
		return g.explainRefusal()
	case name == "not-found", name == "policy", name == "invalid":
		return errGrantEnded
	case err != nil:
		p.Log.Error("presenting a grant", "error", err)
		return errClusterIsAway
	case answer.Outcome != wire.Done && q.Confirm:
		return errAccessHasEnded
	case answer.Outcome == wire.Spent:
		return errCodeUsed
	case answer.Outcome != wire.Done || answer.Session == nil:
		return errGrantEnded
	}
	session := answer.Session
	if session.Kind != g.findSessionKind() || session.Method != g.Method {
		return errGrantEnded
	}
	g.Entry, g.Session.ID, g.TokenLife = session.Entry, session.ID, c.TokenLife
	g.limitAuthTime(session)
	return nil
}

// limitAuthTime keeps a forged seal from making an old session look new.
func (g *authorisationCode) limitAuthTime(session *wire.Session) {
	if limited := audit.LimitAuthTime(g.At.Unix(), session.BegunAt.Unix()); limited != g.At.Unix() {
		g.At = session.BegunAt
	}
	g.Session.Began = g.At
}

// checkGrant says why a code or an access token counts no more. The client is nil if it has lost its table.
func (p *tokenEndpoints) checkGrant(ctx context.Context, c *oidc.Client, g *authorisationCode) (person directory.Person, _ *oidc.Error) {
	if c == nil || !c.Fits(g.Grant) {
		return person, errClientChanged
	}
	var err error
	if !c.AskPassword {
		name, refusal := c.RecheckSubject(ctx, &g.Request, time.Now())
		if refusal != nil {
			return person, refusal
		}
		err = p.confirmNamedAccount(ctx, c, g, name)
	}
	var a *wire.Account
	if err == nil {
		person, a, err = p.ssoSessions.checkSignIn(ctx, *g)
	}
	if err == nil && c.AskPassword {
		g.Subject = person.ID
		err = p.people.confirmAccountOf(ctx, person, g.Account, a)
	}
	switch {
	case err == errSignInEnded, directory.RefusalOf(err) != "":
		return person, errGrantEnded
	case err != nil:
		p.Log.Error("checking a sign-in", "error", err)
		return person, &oidc.Error{Code: oidc.Unavailable, Description: "the cluster or the directory doesn't answer"}
	}

	if session := a.FindSession(g.KeyID); session != nil { // the token's life depends on it, and is logged beforehand
		g.limitAuthTime(session)
	}
	return person, p.rules.checkGrant(ctx, g, person, a)
}

// confirmNamedAccount returns errSignInEnded unless the name by which a client knows the subject leads to the grant's account.
func (p *tokenEndpoints) confirmNamedAccount(ctx context.Context, c *oidc.Client, g *authorisationCode, name string) error {
	person, account, err := p.people.findNamedAccount(ctx, name, c.LDAP)
	if directory.RefusalOf(err) == directory.ErrUnknownPerson && name == g.Account && g.Person.ID != "" {
		return nil // they were renamed just now, and the account still has the name
	}
	if err == nil && (account != g.Account || person.ID != g.Person.ID) {
		return errSignInEnded
	}
	if g.Person.Login = person.Login; !c.LDAP {
		g.Person = personRef{}
	}
	return err
}
