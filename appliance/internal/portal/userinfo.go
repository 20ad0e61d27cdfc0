package portal

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/oidc"
)

const accessTokenPurpose = "access token"

func (p *tokenEndpoints) addUserinfoRoutes() {
	p.mux.HandleFunc("GET "+oidc.UserinfoPath, p.handleUserinfo)
	p.mux.HandleFunc("POST "+oidc.UserinfoPath, p.handleUserinfo)
}

// newAccessToken seals what userinfo needs of a grant. Without ordinary clients there is no userinfo, and nothing accepts the token.
func (p *tokenEndpoints) newAccessToken(g authorisationCode, life time.Duration) string {
	if !p.OIDC.HasOrdinaryClients() {
		return rand.Text() // OAuth demands one
	}
	g.Request = oidc.Request{
		Client: g.Client, Person: g.Request.Person, AskPassword: g.AskPassword, Session: g.Session, Wishes: oidc.Wishes{UserinfoClaims: g.UserinfoClaims},
	}
	return p.seal(accessTokenPurpose, time.Now().Add(life), g)
}

// newAccessTicket returns the ticket that the code's access token holds. A second use of the code spends it: RFC 6749, Section 4.1.2.
//
// A token that lasts longer holds its session's ticket. A short-lived one would expire, and a long-lived one of its own would push sessions out.
func (g authorisationCode) newAccessTicket() wire.Ticket {
	if ticket, ok := (ssoSession{Session: g.Session, Record: g.Record}).newTicket(); ok && g.TokenLife > oidc.DefaultTokenLife {
		return ticket
	}
	return wire.Ticket{ID: wire.NewSecret("access " + g.Proof), IssuedAt: g.Issued, Holder: ownTicketHolder}
}

// revokeAccessToken ends the access token that the code has given.
func (p *tokenEndpoints) revokeAccessToken(ctx context.Context, g authorisationCode) {
	if !p.OIDC.HasOrdinaryClients() {
		return
	}
	if _, err := p.spendTicket(ctx, g.Account, g.newAccessTicket()); err != nil {
		p.Log.Error("ending the access token of a code that was used twice", "error", err)
	}
}

// handleUserinfo answers errors as RFC 6750, Section 3, says.
func (p *tokenEndpoints) handleUserinfo(w http.ResponseWriter, r *http.Request) {
	const challenge = `Bearer realm="OpenID Connect"`
	token, err := readBearerToken(w, r)
	if err == nil && token == "" {
		w.Header().Set("WWW-Authenticate", challenge)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	var claims map[string]any
	if err == nil {
		claims, err = p.describeBearer(r, token)
	}
	if err == nil {
		writeJSON(w, http.StatusOK, claims)
		return
	}
	p.Log.Info("an OpenID request is refused", "endpoint", oidc.UserinfoPath, "reason", err, "address", clientAddress(r))
	status := httpStatusOf(err)
	if err.Code == oidc.InvalidGrant {
		status, err = http.StatusUnauthorized, &oidc.Error{Code: "invalid_token", Description: err.Description}
	}
	if err.Code != oidc.Unavailable {
		w.Header().Set("WWW-Authenticate", fmt.Sprintf("%s, error=%q, error_description=%q", challenge, err.Code, err.Description))
	}
	writeJSON(w, status, err)
}

// readBearerToken takes no token from the query, which proxies write into their logs.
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

// describeBearer tells a client that has checked the password itself only the sub, which it knows.
func (p *tokenEndpoints) describeBearer(r *http.Request, token string) (map[string]any, *oidc.Error) {
	var g authorisationCode
	if !p.unseal(accessTokenPurpose, token, &g) {
		return nil, &oidc.Error{Code: oidc.InvalidGrant, Description: "the access token is unknown, or has expired"}
	}
	if err := p.ssoSessions.holdTicket(r.Context(), g.Account, g.newAccessTicket()); err == errSignInEnded {
		return nil, &oidc.Error{Code: oidc.InvalidGrant, Description: "the access token has ended, as when its code is used twice"}
	} else if err != nil {
		p.Log.Error("checking an access token", "error", err)
		return nil, &oidc.Error{Code: oidc.Unavailable, Description: "the cluster doesn't answer"}
	}
	c := p.OIDC.FindClient(g.Client)
	person, err := p.checkGrant(r.Context(), c, g)
	if err != nil {
		return nil, err
	}
	claims := p.OIDC.DescribePerson(c, person, g.UserinfoClaims)
	claims["sub"], claims["strongroom_entry"] = g.Subject, g.Entry
	return claims, nil
}
