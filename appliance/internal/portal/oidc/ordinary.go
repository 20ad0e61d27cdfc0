package oidc

import (
	"cmp"
	"encoding/json"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Wishes are what an ordinary client asks for, besides the second factor.
type Wishes struct {
	LoginHint string `json:",omitzero"`
	// WantedSubject is the only sub that may be returned; empty: any.
	WantedSubject string `json:",omitzero"`
	Silent        bool   `json:",omitzero"` // prompt=none: no page may be shown
	// NotBefore is the time after which a session must have begun, from max_age or prompt.
	NotBefore time.Time `json:",omitzero"`
	// Scope has those of the requested scopes that the provider knows.
	Scope string `json:",omitzero"`
	// The names of the claims about the person.
	TokenClaims    []string `json:",omitzero"`
	UserinfoClaims []string `json:",omitzero"`
}

// Session is the sign-in at the portal that all ordinary clients share.
type Session struct {
	ID    string    // the claim sid
	Began time.Time // the claim auth_time
	// PasswordSet is the directory's mark of the password that was checked.
	PasswordSet string `json:",omitzero"`
}

// ordinaryRequestLife is for how long the page that asks for the password works. The request proves nothing, so it may be old.
const ordinaryRequestLife = 24 * time.Hour

// maxLoginHint is the length of the longest name that the portal takes, in bytes.
const maxLoginHint = 256

// PasswordPageUntil is the last moment at which the request of an ordinary client takes a password.
func (q *Request) PasswordPageUntil() time.Time { return q.Issued.Add(ordinaryRequestLife) }

// parseOrdinaryRequest checks a request as OpenID Connect Core, Section 3.1.2.2, asks. It has no person yet.
func (p *Provider) parseOrdinaryRequest(c *Client, form url.Values, now time.Time) (*Request, *Error) {
	q, err := newRequest(c, form, Person{Issued: now})
	if err != nil {
		return nil, err
	}
	switch {
	case form.Get("request") != "":
		return q, &Error{"request_not_supported", "a client with ask_password sends its parameters plainly, or pushes them"}
	case form.Get("request_uri") != "":
		return q, &Error{"request_uri_not_supported", "request_uri must come from the endpoint for pushed requests"}
	}
	if hint := form.Get("login_hint"); isValidName(hint, maxLoginHint) {
		q.LoginHint = hint
	}
	claims, err := parseClaimsParameter(form)
	if err != nil {
		return q, err
	}
	q.Scope = chooseScopes(form.Get("scope"))
	q.TokenClaims = chooseClaims(form.Get("scope"), claims.Token)
	q.UserinfoClaims = chooseClaims(form.Get("scope"), claims.Userinfo)
	q.WantedSubject = claims.Token["sub"].Value
	err = cmp.Or(q.parseResponseType(c, form), q.parseFactorDemands(c, form, claims), q.parsePrompt(form, now), p.parseSubjectHint(q, form, now))
	if c.Public {
		err = cmp.Or(err, q.restrictToPublic())
	}
	return q, cmp.Or(err, q.checkSize())
}

// parsePrompt reads prompt and max_age. It ignores consent: the company has given that with the client's table.
func (q *Request) parsePrompt(form url.Values, now time.Time) *Error {
	prompt := strings.Fields(form.Get("prompt"))
	if q.Silent = slices.Contains(prompt, "none"); q.Silent && len(prompt) > 1 {
		return Invalid("prompt can't have none together with another value")
	}
	demandsLogin := slices.Contains(prompt, "login")
	if text := form.Get("max_age"); text != "" {
		seconds, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return Invalid("max_age must be a number of seconds")
		}
		const longerThanAnySession = 1 << 24
		q.NotBefore = now.Add(-time.Duration(min(seconds, longerThanAnySession)) * time.Second)
		demandsLogin = demandsLogin || seconds == 0
	}
	if demandsLogin || slices.Contains(prompt, "select_account") {
		q.NotBefore = q.PasswordPageUntil() // no session is new enough
	}
	q.Fresh = q.Fresh || demandsLogin
	return nil
}

func (p *Provider) parseSubjectHint(q *Request, form url.Values, now time.Time) *Error {
	if form.Get(hintParameter) == "" {
		return nil
	}
	hint, ok := p.verifyOwnToken(form.Get(hintParameter), now)
	switch {
	case !ok || hint.Client != q.Client:
		return Invalid("id_token_hint is not a token that this provider has issued to this client")
	case q.WantedSubject != "" && q.WantedSubject != hint.Subject:
		return Invalid("id_token_hint and claims name different people")
	}
	q.WantedSubject = hint.Subject
	return nil
}

// AcceptsSubject reports whether the client takes a token about this person.
func (q *Request) AcceptsSubject(subject string) bool {
	return q.WantedSubject == "" || q.WantedSubject == subject
}

// AcceptsEarlierProof reports whether the method that began a session meets the request's demands.
func (q *Request) AcceptsEarlierProof(method string) bool {
	restsOnTrust := amrOfMethod[method] == "swk"
	return q.Allows(method) && !(restsOnTrust && q.Fresh)
}

// claimsParameter is the parameter claims: OpenID Connect Core, Section 5.5.
type claimsParameter struct {
	Token    map[string]claimRequest
	Userinfo map[string]claimRequest
}

// parseClaimsParameter reads the values only of the claims that can be demanded. Others may have values of any type.
func parseClaimsParameter(form url.Values) (claimsParameter, *Error) {
	text := []byte(cmp.Or(form.Get("claims"), "{}"))
	var demands struct {
		Token struct{ Sub, ACR, AMR claimRequest } `json:"id_token"`
	}
	if json.Unmarshal(text, &demands) != nil {
		return claimsParameter{}, Invalid("claims must be a JSON object as in OpenID Connect Core, Section 5.5")
	}
	var names struct {
		Token    map[string]any `json:"id_token"`
		Userinfo map[string]any `json:"userinfo"`
	}
	_ = json.Unmarshal(text, &names) // a member that is no object asks for nothing
	claims := claimsParameter{Token: map[string]claimRequest{}, Userinfo: map[string]claimRequest{}}
	for name := range names.Token {
		claims.Token[name] = claimRequest{}
	}
	for name := range names.Userinfo {
		claims.Userinfo[name] = claimRequest{}
	}
	claims.Token["sub"], claims.Token["acr"], claims.Token["amr"] = demands.Token.Sub, demands.Token.ACR, demands.Token.AMR
	return claims, nil
}
