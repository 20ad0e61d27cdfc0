package server

import (
	"context"
	"crypto/ed25519"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

var sessionOperations = []operation{
	newOperation("POST /v1/accounts/{account}/tokens", verifier, "issue-token", "Redeem a session's grant for one ID token", `
For an OpenID provider, such as the portal. Sign the token only if the outcome is done, and take its method from the session in the
answer. Every node checks the grant's signature, the session, the verifier and the policy.

A grant works once. A second use has the outcome spent, and from then on confirm has the outcome ended.`, (*API).issueToken),
	newOperation("DELETE /v1/accounts/{account}/sessions/{id}", verifier|enroller|helpdesk|operator,
		"end-session", "Revoke one or all sessions", `
It needs no proof, and takes effect on every node with the next request. The id all also cancels open sign-ins and revokes all earlier proofs and permits.
It revokes all trusted browsers too. Applications without back-channel logout keep their own sessions.`,
		(*API).endSession),
}

// parseNewSession validates and converts a sign-in's request for a session. It returns nil if there is none.
func parseNewSession(r *wire.NewSession, begin *account.Begin) (*account.NewSession, error) {
	switch {
	case r == nil:
		return nil, nil
	case begin.Purpose != account.ForBrowser && begin.Purpose != account.ForChange:
		return nil, invalidField("session", "needs the purpose browser or change")
	case len(r.Key) != ed25519.PublicKeySize:
		return nil, invalidField("session.key", "must be an Ed25519 public key of 32 bytes")
	}
	q := &account.NewSession{Key: r.Key, PasswordMark: r.PasswordMark, Browser: begin.Device.Name, Place: begin.Place.Label}
	for _, use := range r.Uses {
		q.Uses = append(q.Uses, account.SessionUse{Kind: use.Kind, Minutes: uint16(use.Minutes), Continues: use.Continues})
	}
	return q, validateTexts("session.password_mark", r.PasswordMark)
}

func (a *API) issueToken(ctx context.Context, c *call, r *wire.TokenRequest) (*wire.Answer, error) {
	a.readOccasion(ctx, c, "")
	g := r.Grant
	if err := validateTexts("grant.id", g.ID, "grant.client", g.Client, "service", r.Service); err != nil {
		return nil, err
	}

	grant := account.TokenGrant{
		KeyID: g.KeyID, ID: g.ID, Client: g.Client, Nonce: g.Nonce, Challenge: g.Challenge,
		Issued: account.Time(g.TimeMS), Signature: g.Signature,
	}
	if r.Confirm {
		if err := a.node.Sync(ctx); err != nil {
			return nil, err
		}
		return a.addSessionOfGrant(ctx, c, &grant, &wire.Answer{Outcome: wire.Done})
	}

	statement, err := parseTokenStatement(c, r.Statement)
	if err != nil {
		return nil, err
	}

	q := &account.IssueToken{
		Grant: grant, Verifier: r.Verifier.Reveal(), Service: r.Service, Statement: statement,
		HasLogout: r.BackChannelLogout,
	}
	result, err := a.commitCoalescingNotFound(ctx, c, account.Command{IssueToken: q})
	if err != nil {
		return nil, err
	}

	switch result.Outcome {
	case account.Done:
		return a.addSessionOfGrant(ctx, c, &grant, doneAnswer(result))
	case account.Spent:
		return &wire.Answer{Outcome: wire.Spent, Entry: result.Entry}, nil
	case account.Wrong, account.BadSignature, account.NotEligible:
		return &wire.Answer{Outcome: wire.Wrong, Entry: result.Entry}, nil
	}
	return answerOrRefusal(result, nil)
}

// parseTokenStatement converts a front-end's description of the ID token that it is about to sign, which goes into the
// log. It returns nil if the request has none.
func parseTokenStatement(c *call, r *wire.TokenStatement) (*account.TokenStatement, error) {
	if r == nil {
		return nil, nil
	}

	statement := &account.TokenStatement{
		Salt: r.Salt, ClaimsHash: r.ClaimsHash, AuthTime: r.AuthTime, KeyID: r.KeyID, PublicKey: r.PublicKey,
	}
	if spelling := c.pathValue("account"); spelling != c.Account {
		statement.Spelling = spelling
	}
	return statement, validateTexts("statement.salt", r.Salt, "statement.kid", r.KeyID)
}

// addSessionOfGrant adds to the answer the session that has signed g, its consent to one ID token. The outcome becomes
// "ended" if that session's tokens have ended. If this request didn't redeem g itself, as when it is a repetition, the
// outcome is also "ended" unless g was redeemed exactly once.
func (a *API) addSessionOfGrant(ctx context.Context, c *call, g *account.TokenGrant, answer *wire.Answer) (*wire.Answer, error) {
	stored, _, err := a.readAccountAndPolicy(ctx, c)
	if err != nil {
		return nil, err
	}

	policy, err := a.node.PolicyWithLevel(c.Tenant)
	if err != nil {
		return nil, err
	}

	state := *stored
	if state.Sessions, err = a.readSessions(c); err != nil {
		return nil, err
	}

	now := a.node.Time()
	x := state.FindSessionOfToken(policy, g.KeyID, now)
	isJustRedeemed := answer.Entry != 0 && !answer.Replayed
	if x == nil || (!isJustRedeemed && !state.IsGrantRedeemed(policy, g, now)) {
		return &wire.Answer{Outcome: wire.Ended, Entry: answer.Entry}, nil
	}
	if !isJustRedeemed && state.IsSessionRefusedByRules(policy, c.Rules, x, now) {
		return nil, node.ErrRefusedByRule
	}
	answer.Session, answer.Renamed = new(wireSession(x)), state.Person.Renamed
	return answer, nil
}

func (a *API) endSession(ctx context.Context, c *call, _ *none) (*wire.Answer, error) {
	cmd := account.Command{EndSession: &account.EndSession{Session: c.ID}}
	if c.ID == wire.AllSessions { // a user without an account can have permits too
		var err error
		if cmd.CreateAccount, err = a.shouldCreateAccount(c); err != nil {
			return nil, err
		}
	}

	answer, _, err := a.commitAndAnswer(ctx, c, cmd)
	return answer, err
}

func (a *API) readSessions(c *call) (account.Sessions, error) {
	return node.View(a.node, func(s machine.State) (account.Sessions, error) { return s.Sessions(c.Tenant, c.Account) })
}

// listSessions returns an account's valid sessions, except those that can obtain only one ID token
// (account.SessionPrompt).
func (a *API) listSessions(c *call, policy account.Policy, state *account.State) ([]wire.Session, error) {
	stored, err := a.readSessions(c)
	list, now := []wire.Session{}, a.node.Time()
	for i := range stored.List {
		if x := &stored.List[i]; x.Kind != account.SessionPrompt && state.IsSessionValid(policy, x, now) {
			list = append(list, wireSession(x))
		}
	}
	return list, err
}

func wireSession(x *account.Session) wire.Session {
	return wire.Session{
		ID: x.ID, KeyID: x.KeyID(), Kind: x.Kind, Method: x.Method, Credential: x.Credential, Entry: x.Entry,
		BegunAt: node.Moment(x.Begun), ExpiresAt: node.Moment(x.Expires), PasswordMark: x.PasswordMark, Browser: x.Browser, Place: x.Place,
	}
}
