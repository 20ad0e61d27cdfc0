package oidc

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/url"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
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

// idTokenType is the typ in the header of an ID token.
const idTokenType = "JWT"

// TokenDraft is an ID token that isn't signed yet. The cluster first logs its Statement.
type TokenDraft struct {
	Statement wire.TokenStatement

	key    tokenKey
	claims audit.TokenClaims

	hasLogout bool // its client takes back-channel logouts
}

// DraftToken chooses the key and the claims of a grant's token. profile has the user's other claims.
func (p *Provider) DraftToken(g Grant, profile map[string]any, now time.Time) (*TokenDraft, error) {
	key, err := p.findKeyOfClient(g.Client, now)
	if err != nil {
		return nil, err
	}
	publicKey, err := x509.MarshalPKIXPublicKey(key.Key)
	if err != nil {
		return nil, err
	}

	claims, salt := p.describeSignIn(g, now), rand.Text()
	maps.Copy(claims, profile)
	claims[audit.ClaimSalt] = salt

	d := &TokenDraft{key: key, claims: audit.TokenClaims{}, hasLogout: p.FindClient(g.Client).HasBackChannelLogout()}
	if err := d.addClaims(claims); err != nil {
		return nil, err
	}
	d.Statement = wire.TokenStatement{
		Salt: salt, ClaimsHash: d.claims.Hash(), AuthTime: g.At.Unix(), KeyID: key.KeyID, PublicKey: publicKey,
	}
	return d, nil
}

// describeSignIn returns the claims about a sign-in that are known before the cluster has redeemed its grant.
func (p *Provider) describeSignIn(g Grant, now time.Time) map[string]any {
	claims := map[string]any{
		"iss": p.Issuer, "aud": g.Client, "sub": g.Subject, "preferred_username": g.Name, "jti": g.Proof,
		"iat": now.Unix(), "exp": now.Add(p.LifeOfTokens(g, now)).Unix(), "acr": g.ACR, "amr": []string{amrOfMethod[g.Method]},
		"strongroom_account": g.Account, "strongroom_method": g.Method,
	}
	if g.Nonce != "" {
		claims["nonce"] = g.Nonce
	}
	if g.AskPassword {
		delete(claims, "preferred_username") // it goes by scope
		claims["amr"] = []string{"pwd", amrOfMethod[g.Method], "mfa"}
	}
	if g.Method == wire.Waived {
		delete(claims, "acr")
		claims["amr"] = []string{"pwd"}
	}
	return claims
}

func (d *TokenDraft) addClaims(claims map[string]any) (err error) {
	for name, value := range claims {
		if d.claims[name], err = json.Marshal(value); err != nil {
			return err
		}
	}
	return nil
}

// Sign adds the claims that the cluster's answer has put into the grant, and returns the signed token.
func (d *TokenDraft) Sign(redeemed Grant) (string, error) {
	fromCluster := map[string]any{"auth_time": redeemed.At.Unix(), "strongroom_entry": redeemed.Entry}
	if d.hasLogout {
		fromCluster["sid"] = audit.ApplicationSessionID(redeemed.Session.ID, redeemed.Proof)
	} else if redeemed.AskPassword {
		fromCluster["sid"] = redeemed.Session.ID
	}
	errClaims := d.addClaims(fromCluster)
	payload, errPayload := json.Marshal(d.claims)
	signer, errSigner := newTokenSigner(d.key, idTokenType)
	if err := cmp.Or(errClaims, errPayload, errSigner); err != nil {
		return "", err
	}

	signed, err := signer.Sign(payload)
	if err != nil {
		return "", err
	}
	return signed.CompactSerialize()
}

// ownToken is what counts of an ID token that comes back as a hint.
type ownToken struct {
	Issuer  string `json:"iss"`
	Client  string `json:"aud"`
	Subject string `json:"sub"`
	Session string `json:"sid"`
}

// verifyOwnToken checks that this provider has signed an ID token, and returns its claims.
// It ignores exp: a hint is as old as the client's own session.
func (p *Provider) verifyOwnToken(text string, now time.Time) (token ownToken, ok bool) {
	signed, err := jwt.ParseSigned(text, TokenAlgorithms)
	if err != nil || signed.Claims(p.Keys.Set(now), &token) != nil {
		return ownToken{}, false
	}
	return token, token.Issuer == p.Issuer && signed.Headers[0].ExtraHeaders[jose.HeaderType] != logoutTokenType
}
