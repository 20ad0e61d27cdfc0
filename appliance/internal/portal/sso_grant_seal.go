package portal

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"strongroom.internal/appliance/internal/people/guard"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// Other people's software carries codes and tokens, and some servers take only 2,048 bytes of query. So a grant is
// sealed with only what its next reader needs. That reader may be a portal of the previous release.

// emptyJSONValues are the encodings of the zero values in a grant.
var emptyJSONValues = []string{`""`, `0`, `false`, `null`, `{}`, `"0001-01-01T00:00:00Z"`}

// sealGrant seals a grant without its empty fields. Tags can't omit them: portals of two releases compare digests of an
// oidc.Request's JSON.
func sealGrant(sealer *guard.Guard, purpose string, until time.Time, g authorisationCode) string {
	var fields map[string]json.RawMessage
	plain, _ := json.Marshal(g) // our own struct
	_ = json.Unmarshal(plain, &fields)

	maps.DeleteFunc(fields, func(_ string, value json.RawMessage) bool {
		return slices.Contains(emptyJSONValues, string(value))
	})
	return sealer.Seal(purpose, shortenTime(until), fields)
}

// shortenTime drops the zone, and the digits that no signature covers.
func shortenTime(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }

// trimForCode returns the grant without what only the portal's pages have needed.
func (g authorisationCode) trimForCode() authorisationCode {
	g.FormPost, g.Fresh, g.DemandsFactor, g.UILocales = false, false, false, ""
	g.Wishes = oidc.Wishes{Scope: g.Scope, TokenClaims: g.TokenClaims, UserinfoClaims: g.UserinfoClaims}

	g.Entry = 0 // the cluster's session has it
	g.Issued, g.At, g.Session.Began = shortenTime(g.Issued), shortenTime(g.At), shortenTime(g.Session.Began)
	if g.AskPassword { // the directory names the user, and Session has the password's mark
		g.Subject, g.Name = "", ""
		g.Person = personRef{ID: g.Person.ID, Login: g.Person.Login}
	}
	return g
}

// trimForToken returns what userinfo needs of a redeemed grant.
func (g authorisationCode) trimForToken() authorisationCode {
	g.Request = oidc.Request{
		Client: g.Client, Person: g.Request.Person, AskPassword: g.AskPassword, Session: g.Session,
		Wishes: oidc.Wishes{UserinfoClaims: g.UserinfoClaims},
		Nonce:  g.Nonce, Challenge: g.Challenge, // they are signed
	}
	return g
}
