package portal

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
)

const accessTokenPurpose = "access token"

func (p *tokenEndpoints) addUserinfoRoutes() {
	p.mux.HandleFunc("GET "+oidc.UserinfoPath, p.handleUserinfo)
	p.mux.HandleFunc("POST "+oidc.UserinfoPath, p.handleUserinfo)
	p.mux.HandleFunc("OPTIONS "+oidc.UserinfoPath, p.handlePreflight)
}

// newAccessToken seals what userinfo needs of a grant. Without ordinary clients there is no userinfo, and nothing accepts the token.
func (p *tokenEndpoints) newAccessToken(g authorisationCode, life time.Duration) string {
	if !p.OIDC.HasOrdinaryClients() {
		return rand.Text() // OAuth demands one
	}
	return sealGrant(p.guard, accessTokenPurpose, time.Now().Add(life), g.trimForToken())
}

// handleUserinfo answers errors as RFC 6750, Section 3, says.
func (p *tokenEndpoints) handleUserinfo(w http.ResponseWriter, r *http.Request) {
	const challenge = `Bearer realm="OpenID Connect"`
	token, err := readBearerToken(w, r)
	g, c := p.openAccessToken(token)
	p.shareWithOrigin(w, r, c)

	if err == nil && token == "" {
		w.Header().Set("WWW-Authenticate", challenge)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	var claims map[string]any
	if err == nil {
		claims, err = p.describeBearer(r, c, g)
	}
	if err == nil {
		writeJSON(w, http.StatusOK, claims)
		return
	}
	logRefusedRequest(p.Log, hclog.Info, r, p.findClientOfToken(token), err)
	status := httpStatusOf(err)
	if err.Code == oidc.InvalidGrant {
		status, err = http.StatusUnauthorized, &oidc.Error{Code: "invalid_token", Description: err.Description}
	}
	if err.Code != oidc.Unavailable {
		w.Header().Set("WWW-Authenticate", fmt.Sprintf("%s, error=%q, error_description=%q", challenge, err.Code, err.Description))
	}
	writeJSON(w, status, err)
}

// readBearerToken returns the access token from the Authorization header or the body.
// It ignores the query, which proxies write to their logs.
func readBearerToken(w http.ResponseWriter, r *http.Request) (string, *oidc.Error) {
	if err := parseOIDCForm(w, r); err != nil {
		return "", err
	}
	tokens := r.PostForm["access_token"]
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		tokens = append(tokens, strings.TrimSpace(token))
	}
	switch len(tokens) {
	case 0:
		return "", nil
	case 1:
		return tokens[0], nil
	}
	return "", oidc.Invalid("send the access token once: in the header Authorization, or in the body")
}

// openAccessToken returns the grant in a token, and its client. The client is nil if it or the token is unknown, or if
// the token has expired.
func (p *tokenEndpoints) openAccessToken(token string) (authorisationCode, *oidc.Client) {
	var g authorisationCode
	if !p.unseal(accessTokenPurpose, token, &g) {
		return authorisationCode{}, nil
	}
	return g, p.OIDC.FindClient(g.Client)
}

// findClientOfToken returns the client's id in an access token, also in an expired one. It is for the log.
func (p *tokenEndpoints) findClientOfToken(token string) string {
	var g authorisationCode
	if !p.guard.UnsealAt(time.Time{}, accessTokenPurpose, token, &g) {
		return ""
	}
	return g.Client
}

// describeBearer checks an access token's grant, and returns the claims for userinfo.
// A client that has checked the password itself gets no profile claims.
func (p *tokenEndpoints) describeBearer(r *http.Request, c *oidc.Client, g authorisationCode) (map[string]any, *oidc.Error) {
	if c == nil {
		return nil, &oidc.Error{Code: oidc.InvalidGrant, Description: "the access token is unknown, or has expired"}
	}

	person, err := p.checkRedeemedGrant(r.Context(), c, &g)
	if err != nil {
		return nil, err
	}

	claims, err := p.describePerson(r.Context(), c, person, g.UserinfoClaims)
	if err != nil {
		return nil, err
	}
	claims["sub"], claims["aud"], claims["strongroom_entry"] = g.Subject, g.Client, g.Entry
	return claims, nil
}

// isTooOldForTokens reports whether every honest token of a grant has expired. It goes by the signed time, because
// whoever has the portal's secret can seal a later end. With refresh tokens, the cluster's session is the limit.
func (g *authorisationCode) isTooOldForTokens(c *oidc.Client) bool {
	return !c.RefreshTokens && time.Since(g.Issued) > oidc.CodeLife+max(c.TokenLife, oidc.DefaultTokenLife)
}

// checkRedeemedGrant returns the user of an access token or a refresh token, or says why its grant no longer counts.
func (p *tokenEndpoints) checkRedeemedGrant(
	ctx context.Context, c *oidc.Client, g *authorisationCode,
) (directory.Person, *oidc.Error) {
	g.isRedeemed = true
	person, err := p.checkGrant(ctx, c, g)
	switch {
	case err != nil:
		return person, err
	case g.isTooOldForTokens(c):
		return person, errAccessHasEnded
	}
	return person, p.presentGrant(ctx, c, g, wire.TokenRequest{Confirm: true})
}
