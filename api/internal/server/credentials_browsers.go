package server

import (
	"context"
	"errors"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// trustBrowser trusts the browser in which a sign-in was just finished, and returns its first token. That works once
// for each sign-in. An unknown name is answered as if its sign-in weren't finished.
func (a *API) trustBrowser(ctx context.Context, c *call, signIn string, r *wire.NewCredential) (*wire.Answer, error) {
	if signIn == "" {
		return nil, node.ErrStepUp
	}

	tokens, err := a.newBrowserTokens(c, r.Browser)
	if err != nil {
		return nil, err
	}
	digest, err := a.browserDigest(ctx, c, r.Browser.Reveal())
	if err != nil {
		return nil, err
	}

	id, err := a.node.NewID()
	if err != nil {
		return nil, err
	}

	verifier, err := a.nameTrustingVerifier(c)
	if err != nil {
		return nil, err
	}

	c.extendIdempotencyKey("browser")
	answer, err := a.commitNewCredential(ctx, c, account.Command{TrustBrowser: &account.TrustBrowser{
		Browser: account.Browser{ID: id, Digest: digest, Name: r.Name, Verifier: verifier}, SignIn: signIn, MACs: 1,
		IssuesMAC: tokens.issuesMACs,
	}})
	if err != nil {
		return nil, err
	}
	answer.Issued, err = a.issueBrowserToken(ctx, tokens, answer.Issued.Credential)
	return answer, err
}

// verifyBrowser asks whether a browser is trusted, and gives it its next token. A token that was replaced more than a
// minute ago ends the trust, because two browsers have had it.
func (a *API) verifyBrowser(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	browser, token := r.Browser, r.BrowserToken
	if browser.IsZero() {
		return nil, invalidField("browser", "is required with browser_token")
	}
	if err := a.node.Usable(); err != nil {
		return nil, err
	}

	tokens, err := a.newBrowserTokens(c, browser)
	if err != nil {
		return nil, err
	}
	defer tokens.wipe()

	check, mac, err := tokens.check(ctx, token)
	if err != nil {
		return nil, err
	}
	check.KeptRecovery = c.keptRecovery
	if !check.Genuine { // only an account could remember the request, and then a repeated one would tell that there is one
		c.IdempotencyKey = ""
	}

	result, err := a.commitCommand(ctx, c, account.Command{CheckBrowser: check, CodeMAC: mac})
	switch result.Outcome {
	case account.Expired, account.Reused, account.RefusedByPolicy:
		result.Outcome = account.Wrong
	}

	answer, err := a.attemptAnswer(c, result, err)
	if err != nil || answer.Outcome != wire.Accepted {
		return answer, err
	}
	if result.Replayed {
		if err := a.node.Sync(ctx); err != nil {
			return nil, err
		}
	}

	answer.Issued, err = a.issueBrowserToken(ctx, tokens, result.Credential)
	if errors.Is(err, node.ErrNotFound) { // its trust has ended since
		return &wire.Answer{Outcome: wire.Wrong, Entry: answer.Entry, Replayed: answer.Replayed}, nil
	}
	return answer, err
}

// browserDigest returns the MAC of the front-end's id for a browser. The id itself is never stored.
func (a *API) browserDigest(ctx context.Context, c *call, browser string) ([]byte, error) {
	return a.node.Pepper(ctx, account.BrowserMessage(c.Tenant, c.Account, browser))
}

// issueBrowserToken returns a trusted browser's current token, or ErrNotFound if the browser isn't trusted. Call it
// only after the log entry about the token is committed. If it fails, the client can repeat the request with the same
// Idempotency-Key.
func (a *API) issueBrowserToken(ctx context.Context, tokens *browserTokens, id string) (*wire.Issued, error) {
	state, policy, err := a.readAccountAndPolicy(ctx, tokens.call)
	if err != nil {
		return nil, err
	}

	b := state.Browser(id)
	if b == nil {
		return nil, node.ErrNotFound
	}

	until := b.TrustedUntil(policy.BrowserPolicy, max(state.Time, a.node.Time()))
	if until == 0 {
		return nil, node.ErrNotFound
	}

	token, err := tokens.issue(ctx, b)
	if err != nil {
		return nil, err
	}
	return &wire.Issued{Credential: id, BrowserToken: moveToWireSecret(token), ExpiresAt: node.Moment(until)}, nil
}

func wireBrowser(p account.Policy, b *account.Browser, now account.Time) wire.Credential {
	return wire.Credential{
		ID: b.ID, Kind: wire.KindBrowser, Name: b.Name, State: wire.StateActive, AddedAt: node.Moment(b.Added),
		UsedAt: node.Moment(b.LastUsed), ExpiresAt: node.Moment(b.TrustedUntil(p.BrowserPolicy, now)),
	}
}
