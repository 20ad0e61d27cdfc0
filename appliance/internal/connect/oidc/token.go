package oidc

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"net/url"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Grant is a request whose person has shown a second factor.
type Grant struct {
	Request
	Method string // one that Request.Allows
	Entry  int64  // of the proof, in the key-usage log
	At     time.Time
}

// The lives of an authorisation code and of an ID token.
const (
	CodeLife  = 2 * time.Minute
	TokenLife = 5 * time.Minute
)

// Redeems checks redirect_uri and the PKCE verifier of a token request against the grant.
func (g *Grant) Redeems(form url.Values) *Error {
	sum := sha256.Sum256([]byte(form.Get("code_verifier")))
	switch {
	case form.Get("redirect_uri") != g.RedirectURI:
		return &Error{InvalidGrant, "redirect_uri is not that of the authorisation request"}
	case !equalInConstantTime(base64.RawURLEncoding.EncodeToString(sum[:]), g.Challenge):
		return &Error{InvalidGrant, "code_verifier doesn't match the code_challenge"}
	}
	return nil
}

// IDToken signs the token of a grant.
func (p *Provider) IDToken(g Grant, now time.Time) (string, error) {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: p.Keys.signingKey(now)}, new(jose.SignerOptions).WithType("JWT"))
	if err != nil {
		return "", err
	}
	claims := map[string]any{
		"iss": p.Issuer, "aud": g.Client, "sub": g.Subject, "preferred_username": g.Name, "jti": rand.Text(),
		"iat": now.Unix(), "exp": now.Add(TokenLife).Unix(), "auth_time": g.At.Unix(), "acr": g.ACR, "amr": []string{amrOfMethod[g.Method]},
		"strongroom_account": g.Account, "strongroom_method": g.Method, "strongroom_entry": g.Entry,
	}
	if g.Nonce != "" {
		claims["nonce"] = g.Nonce
	}
	return jwt.Signed(signer).Claims(claims).Serialize()
}
