package oidc

import (
	"crypto/rand"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"

	"strongroom.internal/api/wire"
)

// These follow OpenID Connect Back-Channel Logout 1.0, Sections 2.4 and 4.
const (
	logoutEvent     = "http://schemas.openid.net/event/backchannel-logout"
	logoutTokenType = "logout+jwt"
	logoutTokenLife = 2 * time.Minute
)

// LogoutTokenDraft is a logout token that isn't signed yet. The cluster first logs its Request.
type LogoutTokenDraft struct {
	Request wire.LogoutTokenRequest

	key    tokenKey
	claims map[string]any
}

// DraftLogoutToken chooses the key and the claims of a logout's token.
//
// The token has no sub. So it is no valid ID token, even for a client that checks neither its type nor a nonce, and no
// client can take it for the end of the user's other sessions.
func (p *Provider) DraftLogoutToken(logout wire.Logout, now time.Time) (*LogoutTokenDraft, error) {
	key, err := p.findKeyOfClient(logout.Client, now)
	if err != nil {
		return nil, err
	}

	request := wire.LogoutTokenRequest{Logout: logout.ID, Client: logout.Client, TokenID: rand.Text(), KeyID: key.KeyID}
	claims := map[string]any{
		"iss": p.Issuer, "aud": logout.Client, "sid": logout.SID, "jti": request.TokenID,
		"iat": now.Unix(), "exp": now.Add(logoutTokenLife).Unix(),
		"events": map[string]any{logoutEvent: struct{}{}},
	}
	return &LogoutTokenDraft{Request: request, key: key, claims: claims}, nil
}

// Sign returns the signed token.
func (d *LogoutTokenDraft) Sign() (string, error) {
	signer, err := newTokenSigner(d.key, logoutTokenType)
	if err != nil {
		return "", err
	}
	return jwt.Signed(signer).Claims(d.claims).Serialize()
}

// HasBackChannelLogout reports whether the client gets logout tokens. c may be nil.
func (c *Client) HasBackChannelLogout() bool { return c != nil && c.BackChannelLogoutURI != "" }
