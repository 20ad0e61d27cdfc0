package oidc

import (
	"context"
	"slices"
	"time"

	"strongroom.internal/api/wire"
)

// A Request comes back sealed, and whoever has the portal's secret can seal one. This file compares it with the client's settings again.

// maxHintAge is the maximum age of a hint that is checked again.
// It outlasts the longest sign-in, a detour and the access token.
const maxHintAge = 3 * time.Hour

// ListsRedirect reports whether the request's answer would go to its client.
func (p *Provider) ListsRedirect(q Request) bool {
	c := p.FindClient(q.Client)
	return c != nil && c.isListed(c.RedirectURIs, q.RedirectURI)
}

// Fits reports whether the client's settings allow a token for the grant.
func (c *Client) Fits(g Grant) bool {
	amr := amrOfMethod[g.Method]
	takesMethod := amr != "" && (amr == "fido" || !c.RequirePasskey) && (amr != "swk" || c.TrustedBrowsers)
	if g.Method == wire.Waived {
		takesMethod = c.AskPassword && !c.RequirePasskey
	}
	return g.Client == c.ID && g.AskPassword == c.AskPassword && takesMethod && (g.ACR == "" || slices.Contains(possessionACRs, g.ACR))
}

// RecheckSubject is for a client that names the person. It returns the name that must lead to the account if the token is to have the
// request's subject. With a hint, the subject is the hint's.
func (c *Client) RecheckSubject(ctx context.Context, q *Request, now time.Time) (name string, _ *Error) {
	q.Wishes = Wishes{}
	if c.HintIssuer == "" {
		q.Name = q.Subject
		return q.Subject, nil
	}
	var who Person
	hint, err := c.verifySignature(ctx, hintParameter, q.Hint, now)
	if err == nil {
		who, err = c.readHint(hint)
	}
	if err != nil && err.Code == Unavailable {
		return "", err
	}
	if err != nil || now.Sub(who.Issued) > maxHintAge {
		return "", &Error{InvalidGrant, "the request's id_token_hint is no longer valid"}
	}
	if q.Subject, q.Name = who.Subject, who.Name; !isValidName(q.Name, 255) {
		q.Name = who.Account
	}
	return who.Account, nil
}
