package server

import (
	"context"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
)

// The field remembered is a trusted browser's id and its token in one text, with a dot between them.

func joinRemembered(browser, token wire.Secret) wire.Secret {
	return wire.NewSecret(browser.Reveal() + "." + token.Reveal())
}

// splitRemembered fills a request's browser and browser_token from remembered. It drops a damaged one, because a
// cookie must never keep its user from signing in.
func splitRemembered(r *wire.NewSignIn) error {
	if r.Remembered.IsZero() {
		return nil
	}
	if !r.Browser.IsZero() || !r.BrowserToken.IsZero() || r.Signed != nil {
		return invalidField("remembered", "can't be combined with browser, browser_token or signed")
	}

	browser, token, _ := strings.Cut(r.Remembered.Reveal(), ".")
	if _, isToken := parseBrowserToken([]byte(token)); isToken && isValidID(browser) {
		r.Browser, r.BrowserToken = wire.NewSecret(browser), wire.NewSecret(token)
	}
	return nil
}

// trustBrowserOfSignIn trusts the browser in which a proof has just finished a sign-in, if the request asks for that.
// The proof is spent, so it must count: after any failure, the answer only lacks the token.
func (a *API) trustBrowserOfSignIn(ctx context.Context, c *call, r *wire.Verification, answer *wire.Answer) {
	if !r.Remember && (r.Trust == nil || r.Trust.Browser.IsZero()) {
		return
	}

	if err := a.addBrowserToken(ctx, c, r, answer); err != nil {
		a.log.Debug("a browser was not trusted after its sign-in", "error", err)
	}
}

func (a *API) addBrowserToken(ctx context.Context, c *call, r *wire.Verification, answer *wire.Answer) error {
	state, _, err := a.readAccountAndPolicy(ctx, c)
	if err != nil {
		return err
	}
	policy, err := a.node.PolicyWithLevel(c.Tenant)
	if err != nil {
		return err
	}

	signIn := state.SignIn(r.SignIn)
	wouldNeverCount := policy.NoBrowserTrust || policy.PasskeyRequired || state.Passkeys.Only
	if signIn == nil || signIn.Purpose != account.ForBrowser || wouldNeverCount {
		return nil
	}

	trusting, request := *c, r.Trust
	trusting.HasStepUpSecret = policy.Level >= account.LevelPermits // this very request has the sign-in's proof
	if r.Remember {
		key, _, err := a.readPermitKey(ctx)
		if err != nil {
			return err
		}

		browser := key.BrowserID(c.ownerOfAccount(state), r.SignIn)
		request = &wire.NewCredential{Browser: wire.NewSecret(browser), Name: signIn.Device.Name}
		trusting.IdempotencyKey = "remember " + r.SignIn // so both clicks of a double click get the token
	}

	trusted, err := a.trustBrowser(ctx, &trusting, r.SignIn, request)
	if err != nil {
		return err
	}

	if r.Remember {
		answer.Remembered = joinRemembered(request.Browser, trusted.Issued.BrowserToken)
	} else {
		answer.Issued = trusted.Issued
	}
	return nil
}
