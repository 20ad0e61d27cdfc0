package portal

import (
	"cmp"
	"context"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// grant is what the session gives to a request.
func (s ssoSession) grant(q oidc.Request) authorisationCode {
	q.Session = s.Session
	return authorisationCode{
		Grant:  oidc.Grant{Request: q, Method: s.Method, Entry: s.Entry, At: s.Began},
		Person: s.Person, KeyID: s.keyID,
	}
}

// checkSSOSession returns the person as the directory describes them now.
func (p *ssoSessions) checkSSOSession(ctx context.Context, s ssoSession) (directory.Person, *wire.Account, error) {
	return p.checkSignIn(ctx, s.grant(oidc.Request{Person: oidc.Person{Account: s.Account}, AskPassword: true}))
}

// checkSignIn compares a grant with the account and the directory. For a client that has checked the password itself,
// the person has only a Login, and the cluster judges the session when it gets the grant.
func (p *ssoSessions) checkSignIn(ctx context.Context, g authorisationCode) (person directory.Person, _ *wire.Account, _ error) {
	if g.KeyID == "" { // without a session's key, the cluster can't vouch for it
		return person, nil, errSignInEnded
	}

	a, err := p.Cluster.GetAccount(ctx, g.Account)
	if wire.ProblemName(err) == "not-found" {
		err = errSignInEnded
	}
	if err == nil && g.mayBePassedOn(a) {
		err = p.addReplacedSession(ctx, g, a)
	}

	switch {
	case err != nil:
	case !g.AskPassword:
		person.Login, err = p.people.checkNamedOwner(ctx, a, g.Person)
	case g.Method != wire.Waived && a.FindSession(g.KeyID) == nil,
		p.Directory == nil,
		a.Person != nil && a.Person.ID != g.Person.ID:
		err = errSignInEnded
	default:
		person, err = p.recheckPerson(ctx, g, a)
	}
	if directory.RefusalOf(err) != "" {
		err = errSignInEnded
	}
	return person, a, err
}

// mayBePassedOn reports whether a grant is that of a token whose single sign-on session the account no longer lists.
func (g *authorisationCode) mayBePassedOn(a *wire.Account) bool {
	return g.isRedeemed && g.findSessionKind() == wire.SessionSSO && a.FindSession(g.KeyID) == nil
}

// addReplacedSession adds the session that has earned a token to the account, if a later sign-in has taken the token
// over. All checks then judge that session's proof and password, and not the successor's.
func (p *ssoSessions) addReplacedSession(ctx context.Context, g authorisationCode, a *wire.Account) error {
	answer, err := p.Cluster.IssueToken(ctx, g.Account, wire.TokenRequest{Grant: g.signedPart(), Confirm: true})
	if err != nil {
		return err
	}

	if answer.Outcome == wire.Done && answer.Session != nil {
		a.Sessions = append(a.Sessions, *answer.Session)
	}
	return nil
}

// recheckPerson asks the directory about the person of a session, and ends that in the cluster if they have left or
// have a new password.
func (p *ssoSessions) recheckPerson(ctx context.Context, g authorisationCode, a *wire.Account) (directory.Person, error) {
	held := cmp.Or(a.FindSession(g.KeyID), &wire.Session{})
	detail := directory.WithoutGroups // accessRules asks for them if it needs them
	if slices.Contains(g.TokenClaims, "groups") || slices.Contains(g.UserinfoClaims, "groups") {
		detail = directory.WithGroups
	}
	person, err := p.Directory.Recheck(ctx, g.Person.ID, detail)
	err = p.people.applyDirectoryChanges(ctx, a, person, err)

	sealed := directory.PasswordMark{Set: g.Session.PasswordSet, At: g.Session.Began.Unix()}
	stored := directory.ParsePasswordMark(held.PasswordMark)
	if now := time.Now(); err == nil && (sealed.IsOutdated(person, now) || stored.IsOutdated(person, now)) {
		err = directory.ErrOldPassword
		p.tryToEndClusterSession(ctx, g.Account, held.ID)
	}
	if refusal := directory.RefusalOf(err); refusal != "" {
		p.Log.Info("refused", "login", g.Person.Login, "reason", string(refusal))
	}
	return person, err
}

// checkGrant decides anew for each token and for userinfo, by the address of the browser that has got the code.
func (p *accessRules) checkGrant(ctx context.Context, g *authorisationCode, person directory.Person, a *wire.Account) *oidc.Error {
	e := entrant{client: g.Client, account: a, person: g.Person, address: g.Address}
	e.person.entry = &person
	var err error
	g.rules, err = p.decide(ctx, e)
	g.refusingRule = cmp.Or(g.rules.Rule, findRuleAgainstSession(g.rules, a, a.FindSession(g.KeyID)))

	switch {
	case err != nil:
		p.Log.Error("applying the access rules", "error", err)
		return &oidc.Error{Code: oidc.Unavailable, Description: "the cluster or the directory doesn't answer"}
	case g.Method == wire.Waived && !p.findApplication(g.Client).CanWaive:
		return errClientChanged
	case g.rules.Cause != access.NotRefused || g.isRefusedByRule():
		return g.explainRefusal()
	}
	return nil
}

func (g *authorisationCode) isRefusedByRule() bool {
	return g.rules.Cause == access.DeniedByRule || g.rules.FindRuleAgainst(cmp.Or(ruleMethods[g.Method], g.Method)) != ""
}

// explainRefusal is the error for a grant that groups or rules refuse. It names the rule, because many applications
// show the description to the person.
func (g *authorisationCode) explainRefusal() *oidc.Error {
	description := errNotAdmitted.Description
	if g.refusingRule != "" {
		description = "the access rule " + g.refusingRule + " refuses this sign-in: sign in again, or ask for help"
	}
	return &oidc.Error{Code: oidc.InvalidGrant, Description: description}
}
