package portal

import (
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/portal/oidc"
)

// tokenEndpoints serves the OpenID endpoints that programs and scripts call, and issues their tokens.
type tokenEndpoints struct {
	*site
	people      *people
	ssoSessions *ssoSessions
	rules       *accessRules

	OIDC *oidc.Provider
}

// pushedPrefix begins the request_uri of a pushed request. The sealed request follows it.
const pushedPrefix = "urn:ietf:params:oauth:request_uri:"

// addProviderRoutes adds the endpoints of OpenID Connect that programs call.
func (p *tokenEndpoints) addProviderRoutes() {
	p.mux.HandleFunc("GET "+oidc.DiscoveryPath, func(w http.ResponseWriter, _ *http.Request) {
		writePublicJSON(w, p.OIDC.Discovery())
	})
	p.mux.HandleFunc("GET "+oidc.KeysPath, func(w http.ResponseWriter, _ *http.Request) {
		writePublicJSON(w, p.OIDC.Keys.Set(time.Now()))
	})
	p.addBackChannelRoute(oidc.PushPath, http.StatusCreated, p.handlePushedRequest)
	p.addBackChannelRoute(oidc.TokenPath, http.StatusOK, p.handleTokenRequest)

	for _, path := range []string{oidc.DiscoveryPath, oidc.KeysPath, oidc.TokenPath} {
		p.mux.HandleFunc("OPTIONS "+path, p.handlePreflight)
	}
}

// addBackChannelRoute adds an endpoint that needs a client's secret, or the id of a public one.
func (p *tokenEndpoints) addBackChannelRoute(path string, status int, next func(*http.Request, *oidc.Client) (map[string]any, *oidc.Error)) {
	p.mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		var c *oidc.Client
		var answer map[string]any
		err := parseOIDCForm(w, r)
		if err == nil {
			c, err = p.OIDC.Authenticate(r)
		}
		if path == oidc.TokenPath {
			p.shareWithOrigin(w, r, c)
		}

		if err == nil {
			answer, err = next(r, c)
		}
		if err == nil {
			writeJSON(w, status, answer)
			return
		}
		logRefusedRequest(p.Log, hclog.Warn, r, p.OIDC.FindClaimedClient(r), err)
		if err.Code == oidc.InvalidClient {
			w.Header().Set("WWW-Authenticate", `Basic realm="OpenID Connect"`)
			writeJSON(w, http.StatusUnauthorized, err)
			return
		}
		writeJSON(w, httpStatusOf(err), err)
	})
}

func (p *tokenEndpoints) handlePushedRequest(r *http.Request, c *oidc.Client) (map[string]any, *oidc.Error) {
	q, err := p.OIDC.Push(r.Context(), c, r.PostForm, time.Now())
	if err != nil {
		return nil, err
	}
	until := q.OpenUntil()
	return map[string]any{"request_uri": pushedPrefix + p.seal("pushed\x00"+c.ID, until, q), "expires_in": max(1, int(time.Until(until).Seconds()))}, nil
}

func (p *tokenEndpoints) handleTokenRequest(r *http.Request, c *oidc.Client) (map[string]any, *oidc.Error) {
	switch grantType := r.PostForm.Get("grant_type"); {
	case grantType == "":
		return nil, oidc.Invalid("grant_type is missing: send it in a body of type application/x-www-form-urlencoded")
	case grantType == oidc.CodeGrant:
		return p.exchangeCodeForToken(r, c)
	case grantType == oidc.RefreshGrant && c.RefreshTokens:
		return p.refreshAccessToken(r, c)
	case grantType == oidc.RefreshGrant && p.OIDC.HasRefreshTokens():
		return nil, &oidc.Error{Code: "unauthorized_client", Description: "the client lacks the setting refresh_tokens"}
	}
	return nil, &oidc.Error{
		Code:        "unsupported_grant_type",
		Description: "grant_type must be authorization_code, or refresh_token for a client with refresh_tokens",
	}
}

// exchangeCodeForToken redeems an authorisation code, and returns the token response.
// An invalid request doesn't spend the code.
func (p *tokenEndpoints) exchangeCodeForToken(r *http.Request, c *oidc.Client) (map[string]any, *oidc.Error) {
	var g authorisationCode
	if !p.unseal("code\x00"+c.ID, r.PostForm.Get("code"), &g) || time.Since(g.Issued) > oidc.CodeLife || !p.OIDC.ListsRedirect(g.Request) {
		return nil, &oidc.Error{Code: oidc.InvalidGrant, Description: "the code is unknown, has expired, or is for another client"}
	}
	if c.Public && g.Challenge == "" {
		return nil, &oidc.Error{Code: oidc.InvalidGrant, Description: "the code is from before the client was public, and has no PKCE"}
	}
	g.TokenLife = c.TokenLife
	if err := g.Redeems(r.PostForm); err != nil {
		return nil, err
	}
	token, err := p.redeemGrant(r.Context(), c, &g, r.PostForm.Get("code_verifier"))
	if err != nil {
		return nil, err
	}

	answer := p.newTokenResponse(g, p.OIDC.LifeOfTokens(g.Grant, time.Now()))
	answer["id_token"] = token
	if c.RefreshTokens {
		answer["refresh_token"] = p.newRefreshToken(c, g)
	}
	return answer, nil
}

// newTokenResponse returns the token endpoint's answer with a new access token: RFC 6749, Section 5.1.
func (p *tokenEndpoints) newTokenResponse(g authorisationCode, life time.Duration) map[string]any {
	answer := map[string]any{
		"access_token": p.newAccessToken(g, life), "token_type": "Bearer", "expires_in": int(life.Seconds()),
	}
	if g.AskPassword {
		answer["scope"] = g.Scope
	}
	return answer
}

func parseOIDCForm(w http.ResponseWriter, r *http.Request) *oidc.Error {
	if r.Body = http.MaxBytesReader(w, r.Body, oidc.MaxForm); len(r.URL.RawQuery) > oidc.MaxForm || r.ParseForm() != nil {
		return oidc.Invalid("the parameters must be URL-encoded, and have at most 32 KiB")
	}
	return nil
}

func httpStatusOf(err *oidc.Error) int {
	if err.Code == oidc.Unavailable {
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}
