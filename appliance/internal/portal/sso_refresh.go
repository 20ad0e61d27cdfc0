package portal

import (
	"net/http"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// A refresh token is a redeemed grant that is sealed for its client. Nothing stores it: the cluster confirms the grant
// at each use, as for userinfo.

func refreshTokenPurpose(c *oidc.Client) string { return "refresh token\x00" + c.ID }

var (
	errRefreshTokenUnknown = &oidc.Error{
		Code: oidc.InvalidGrant, Description: "the refresh token is unknown, has expired, or is for another client",
	}
	errGroupIsBroken = &oidc.Error{
		Code: oidc.Unavailable, Description: "the directory doesn't show a group that decides who may sign in",
	}
)

// findSessionEnd returns when the session of a grant expires. A user in the enrolment grace period has only the short
// session of their prompt.
func (p *tokenEndpoints) findSessionEnd(g authorisationCode) time.Time {
	if g.Method == wire.Waived {
		return g.Session.Began.Add(promptMinutes * time.Minute)
	}
	return g.Session.Began.Add(p.OIDC.SessionLife)
}

func (p *tokenEndpoints) newRefreshToken(c *oidc.Client, g authorisationCode) string {
	kept := g.trimForToken()
	kept.Scope = g.Scope
	return sealGrant(p.guard, refreshTokenPurpose(c), p.findSessionEnd(g), kept)
}

// refreshAccessToken answers a refresh request (RFC 6749, Section 6) with a new access token and the same refresh
// token. It returns no ID token, which would need a new signature from the browser's key.
func (p *tokenEndpoints) refreshAccessToken(r *http.Request, c *oidc.Client) (map[string]any, *oidc.Error) {
	token, scope, err := oidc.ParseRefresh(r.PostForm)
	if err != nil {
		return nil, err
	}

	var g authorisationCode
	if !p.unseal(refreshTokenPurpose(c), token, &g) || !c.RefreshTokens {
		return nil, errRefreshTokenUnknown
	}
	if err := g.NarrowScope(scope); err != nil {
		return nil, err
	}

	_, err = p.checkRedeemedGrant(r.Context(), c, &g)
	if g.rules.Cause == access.BrokenGroup { // the user isn't at fault, so the application should keep their token
		return nil, errGroupIsBroken
	}
	if err != nil {
		return nil, err
	}

	leftOfSession := time.Until(p.findSessionEnd(g)).Truncate(time.Second) // a shorter setting holds at once
	life := min(p.OIDC.LifeOfTokens(g.Grant, time.Now()), leftOfSession)
	if life <= 0 {
		return nil, errRefreshTokenUnknown
	}
	answer := p.newTokenResponse(g, life)
	answer["refresh_token"] = token
	return answer, nil
}
