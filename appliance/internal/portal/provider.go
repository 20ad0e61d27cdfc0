package portal

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// tokenEndpoints serves the OpenID endpoints that clients call without a browser, and issues their tokens.
type tokenEndpoints struct {
	*site
	ssoSessions *ssoSessions

	OIDC *oidc.Provider
}

// pushedPrefix is followed by the sealed request.
const pushedPrefix = "urn:ietf:params:oauth:request_uri:"

// addProviderRoutes adds the endpoints of OpenID Connect that programs call.
func (p *tokenEndpoints) addProviderRoutes() {
	p.mux.HandleFunc("GET "+oidc.DiscoveryPath, func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, http.StatusOK, p.OIDC.Discovery()) })
	p.mux.HandleFunc("GET "+oidc.KeysPath, func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, http.StatusOK, p.OIDC.Keys.Set(time.Now())) })
	p.addBackChannelRoute(oidc.PushPath, http.StatusCreated, p.handlePushedRequest)
	p.addBackChannelRoute(oidc.TokenPath, http.StatusOK, p.exchangeCodeForToken)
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
		if err == nil {
			answer, err = next(r, c)
		}
		if err == nil {
			writeJSON(w, status, answer)
			return
		}
		p.Log.Warn("an OpenID request is refused", "endpoint", path, "reason", err, "address", clientAddress(r))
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

// authorisationCode is sealed into the code that a client redeems.
type authorisationCode struct {
	oidc.Grant
	Record proofRecord
	Person personRef
}

// exchangeCodeForToken spends the code only for a request that is right. It looks at the account afterwards: a deletion forgets
// which codes were spent.
func (p *tokenEndpoints) exchangeCodeForToken(r *http.Request, c *oidc.Client) (map[string]any, *oidc.Error) {
	if r.PostForm.Get("grant_type") != "authorization_code" {
		return nil, &oidc.Error{Code: "unsupported_grant_type", Description: "grant_type must be authorization_code"}
	}
	var g authorisationCode
	if !p.unseal("code\x00"+c.ID, r.PostForm.Get("code"), &g) {
		return nil, &oidc.Error{Code: oidc.InvalidGrant, Description: "the code is unknown, has expired, or is for another client"}
	}
	if c.Public && g.Challenge == "" {
		return nil, &oidc.Error{Code: oidc.InvalidGrant, Description: "the code is from before the client was public, and has no PKCE"}
	}
	g.TokenLife = c.TokenLife
	if err := g.Redeems(r.PostForm); err != nil {
		return nil, err
	}
	if ok, err := p.spendTicket(r.Context(), g.Account, wire.Ticket{ID: wire.NewSecret(g.Proof), IssuedAt: g.Issued}); err != nil {
		p.Log.Error("spending an authorisation code", "error", err)
		return nil, &oidc.Error{Code: oidc.Unavailable, Description: "the cluster doesn't answer"}
	} else if !ok {
		p.revokeAccessToken(r.Context(), g)
		return nil, &oidc.Error{Code: oidc.InvalidGrant, Description: "the code was used before"}
	}
	person, err := p.checkGrant(r.Context(), c, g)
	if err != nil {
		return nil, err
	}
	token, err := p.issueIDToken(g.Grant, person.Login, p.OIDC.DescribePerson(c, person, g.TokenClaims))
	life := p.OIDC.LifeOfTokens(g.Grant, time.Now())
	answer := map[string]any{"id_token": token, "access_token": p.newAccessToken(g, life), "token_type": "Bearer", "expires_in": int(life.Seconds())}
	if g.AskPassword {
		answer["scope"] = g.Scope
	}
	return answer, err
}

// checkGrant says why a code or an access token counts no more. The client is nil if it has lost its table.
func (p *tokenEndpoints) checkGrant(ctx context.Context, c *oidc.Client, g authorisationCode) (directory.Person, *oidc.Error) {
	if c == nil || c.AskPassword != g.AskPassword {
		return directory.Person{}, &oidc.Error{Code: oidc.InvalidGrant, Description: "the client's settings have changed since the sign-in"}
	}
	person, err := p.ssoSessions.checkSignIn(ctx, g)
	switch {
	case err == errSignInEnded:
		return person, &oidc.Error{
			Code: oidc.InvalidGrant, Description: "since the sign-in, the account or its credential was closed, or the person has left or has a new password",
		}
	case err != nil:
		p.Log.Error("checking a sign-in", "error", err)
		return person, &oidc.Error{Code: oidc.Unavailable, Description: "the cluster or the directory doesn't answer"}
	case !c.Admits(person):
		return person, &oidc.Error{Code: oidc.InvalidGrant, Description: errNotAdmitted.Description}
	}
	return person, nil
}

func (p *tokenEndpoints) issueIDToken(g oidc.Grant, login string, profile map[string]any) (string, *oidc.Error) {
	token, err := p.OIDC.IDToken(g, profile, time.Now())
	if err != nil {
		p.Log.Error("signing an ID token", "error", err)
		return "", &oidc.Error{Code: oidc.Unavailable, Description: "the token can't be signed"}
	}
	p.Log.Info("ID token issued", "client", g.Client, "account", login, "entry", g.Entry)
	return token, nil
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

func writeJSON(w http.ResponseWriter, status int, value any) {
	body, _ := json.Marshal(value) // our own values
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body))) // Entra ID demands it
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write(body)
}
