package oidc

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"maps"
	"net/url"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"

	"strongroom.internal/api/wire"
)

// Grant is a request whose person has shown a second factor.
type Grant struct {
	Request
	Method string // one that Request.Allows
	Entry  int64  // of the proof, in the key-usage log
	At     time.Time
	// TokenLife is that of the client when it redeems the grant; 0: DefaultTokenLife.
	TokenLife time.Duration `json:",omitzero"`
}

// The lives of an authorisation code and of an ID token or an access token.
const (
	CodeLife         = 2 * time.Minute
	DefaultTokenLife = 5 * time.Minute
)

// LifeOfTokens is how long the tokens of a grant last. Beyond the default, they don't outlast its session.
func (p *Provider) LifeOfTokens(g Grant, now time.Time) time.Duration {
	if g.Method == wire.Waived { // otherwise a token would outlast enrol_until by hours
		return min(cmp.Or(g.TokenLife, DefaultTokenLife), DefaultTokenLife)
	}
	leftOfSession := g.Session.Began.Add(p.SessionLife).Sub(now).Truncate(time.Second)
	return min(cmp.Or(g.TokenLife, DefaultTokenLife), max(leftOfSession, DefaultTokenLife))
}

// Redeems checks redirect_uri and the PKCE verifier of a token request against the grant.
func (g *Grant) Redeems(form url.Values) *Error {
	sum := sha256.Sum256([]byte(form.Get("code_verifier")))
	switch {
	case form.Get("redirect_uri") != g.RedirectURI:
		return &Error{InvalidGrant, "redirect_uri is not that of the authorisation request"}
	case g.AskPassword && g.Challenge == "":
		if form.Get("code_verifier") != "" { // somebody has removed the challenge: RFC 9700, Section 2.1.1
			return &Error{InvalidGrant, "there is a code_verifier, but the authorisation request had no code_challenge"}
		}
	case !equalInConstantTime(base64.RawURLEncoding.EncodeToString(sum[:]), g.Challenge):
		return &Error{InvalidGrant, "code_verifier doesn't match the code_challenge"}
	}
	return nil
}

// IDToken signs the token of a grant. profile has more claims, from DescribePerson.
func (p *Provider) IDToken(g Grant, profile map[string]any, now time.Time) (string, error) {
	signer, err := p.newTokenSigner(g.Client, now)
	if err != nil {
		return "", err
	}
	claims := map[string]any{
		"iss": p.Issuer, "aud": g.Client, "sub": g.Subject, "preferred_username": g.Name, "jti": g.Proof,
		"iat": now.Unix(), "exp": now.Add(p.LifeOfTokens(g, now)).Unix(), "auth_time": g.At.Unix(), "acr": g.ACR, "amr": []string{amrOfMethod[g.Method]},
		"strongroom_account": g.Account, "strongroom_method": g.Method, "strongroom_entry": g.Entry,
	}
	if g.Nonce != "" {
		claims["nonce"] = g.Nonce
	}
	if g.AskPassword {
		delete(claims, "preferred_username") // it goes by scope
		claims["sid"], claims["amr"] = g.Session.ID, []string{"pwd", amrOfMethod[g.Method], "mfa"}
	}
	if g.Method == wire.Waived {
		delete(claims, "acr")
		claims["amr"] = []string{"pwd"}
	}
	maps.Copy(claims, profile)
	return jwt.Signed(signer).Claims(claims).Serialize()
}

// ownToken is what counts of an ID token that comes back as a hint.
type ownToken struct {
	Issuer  string `json:"iss"`
	Client  string `json:"aud"`
	Subject string `json:"sub"`
	Session string `json:"sid"`
}

// verifyOwnToken ignores exp: a hint is as old as the client's own session.
func (p *Provider) verifyOwnToken(text string, now time.Time) (token ownToken, ok bool) {
	signed, err := jwt.ParseSigned(text, TokenAlgorithms)
	if err != nil || signed.Claims(p.Keys.Set(now), &token) != nil {
		return ownToken{}, false
	}
	return token, token.Issuer == p.Issuer
}
