package oidc

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"strongroom.internal/cluster/text"
)

var (
	publicKeyAlgorithms = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.ES256}
	hmacAlgorithms      = []jose.SignatureAlgorithm{jose.HS256, jose.HS384, jose.HS512}
)

// maxClockSkew is how far a client's clock may be ahead.
const maxClockSkew = time.Minute

const hintParameter = "id_token_hint"

// verifiedJWT is a JWT whose signature is right.
type verifiedJWT struct {
	form     url.Values // its claims. Those that aren't strings are JSON, as in a request's parameters
	audience jwt.Audience
	Person
}

// verifyJWT checks the signature and the age of a JWT. name is that of its parameter.
func (c *Client) verifyJWT(ctx context.Context, name, text string, now time.Time) (*verifiedJWT, *Error) {
	s, err := c.verifySignature(ctx, name, text, now)
	if err != nil {
		return nil, err
	}
	if now.After(s.OpenUntil()) || s.Issued.Sub(now) > maxClockSkew || s.timeClaim("nbf").Sub(now) > maxClockSkew {
		minutes := s.OpenUntil().Sub(s.Issued).Minutes()
		return nil, Invalid(fmt.Sprintf("%s must have an iat of the last %.0f minutes: if it is new, compare the clocks", name, minutes))
	}
	return s, nil
}

func (c *Client) verifySignature(ctx context.Context, name, text string, now time.Time) (*verifiedJWT, *Error) {
	var algorithms []jose.SignatureAlgorithm
	if c.Keys != nil {
		algorithms = publicKeyAlgorithms
	}
	if c.HintIssuer == "" && !c.Secret.IsZero() {
		algorithms = slices.Concat(algorithms, hmacAlgorithms)
	}
	token, err := jose.ParseSignedCompact(text, algorithms)
	if err != nil {
		return nil, Invalid(name + " is missing, or isn't a JWT that is signed with an algorithm of this client")
	}

	var keys []any
	for _, secret := range c.listSecrets() {
		keys = append(keys, []byte(secret.Reveal()))
	}
	header := token.Signatures[0].Header
	if slices.Contains(publicKeyAlgorithms, jose.SignatureAlgorithm(header.Algorithm)) {
		if keys, err = c.Keys.findKeys(ctx, header.KeyID, now); err != nil {
			return nil, &Error{Unavailable, "the client's keys can't be read; the portal's log says why"}
		}
	}
	var payload []byte
	if !slices.ContainsFunc(keys, func(key any) bool { payload, err = token.Verify(key); return err == nil }) {
		return nil, Invalid(name + " has a wrong signature")
	}
	var claims map[string]json.RawMessage
	if json.Unmarshal(payload, &claims) != nil {
		return nil, Invalid(name + " has no JSON object in it")
	}
	s := &verifiedJWT{form: url.Values{}}
	for claim, raw := range claims {
		var value string
		if json.Unmarshal(raw, &value) != nil {
			value = string(raw)
		}
		s.form.Set(claim, value)
	}
	_ = json.Unmarshal(claims["aud"], &s.audience) // otherwise it is for nobody
	// One payload can have many signatures and spellings, so only the payload names the proof.
	sum := sha256.Sum256(payload)
	s.Proof, s.Issued, s.IsHint = hex.EncodeToString(sum[:]), s.timeClaim("iat"), name == hintParameter
	return s, nil
}

// timeClaim returns a claim as a time, or zero if it is absent or invalid.
// It accepts a number in a string, which is all that Apache can send.
func (s *verifiedJWT) timeClaim(claim string) time.Time {
	var t *jwt.NumericDate
	if json.Unmarshal([]byte(s.form.Get(claim)), &t) != nil {
		return time.Time{}
	}
	return t.Time()
}

// verifyHint checks an id_token_hint. It ignores exp: Entra ID issues hints that have expired.
func (c *Client) verifyHint(ctx context.Context, text string, now time.Time) (Person, *Error) {
	if len(text) > maxHint {
		return Person{}, Invalid("id_token_hint can have at most 8 KiB")
	}
	s, err := c.verifyJWT(ctx, hintParameter, text, now)
	if err != nil {
		return Person{}, err
	}
	s.Hint = text
	return c.readHint(s)
}

// readHint checks whom a hint is from, and for.
func (c *Client) readHint(s *verifiedJWT) (Person, *Error) {
	accountClaim, isGuest := cmp.Or(c.AccountClaim, "oid"), s.form.Get("iss") != c.HintIssuer
	switch {
	case isGuest && !c.isIssuerOfGuests(s.form.Get("iss")):
		return Person{}, Invalid("the hint's iss is not the client's hint_issuer")
	case isGuest && accountClaim != "oid": // another tenant chooses a guest's names, and could choose an employee's
		return Person{}, Invalid("the hint's iss names another tenant, and guests need the account_claim oid")
	case !s.audience.Contains(cmp.Or(c.HintAudience, c.ID)):
		return Person{}, Invalid("the hint's aud is not the client's hint_audience")
	case c.HintTenant != "" && s.form.Get("tid") != c.HintTenant:
		return Person{}, Invalid("the hint's tid is not the client's hint_tenant")
	}
	s.Subject, s.Name, s.Account = s.form.Get("sub"), s.form.Get("preferred_username"), s.form.Get(accountClaim)
	return s.Person, nil
}

var tenantIDPattern = text.NewPattern(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// isIssuerOfGuests reports whether issuer is HintIssuer with another tenant's id in the place of HintTenant. Entra ID signs for all
// tenants with the same keys, so the client must name the tid and the aud that tie such a hint to its own tenant.
func (c *Client) isIssuerOfGuests(issuer string) bool {
	before, after, hasTenant := strings.Cut(c.HintIssuer, "/"+c.HintTenant+"/")
	if c.HintTenant == "" || c.HintAudience == "" || !hasTenant || strings.HasSuffix(before, "/") { // the tenant must not be the host
		return false
	}
	rest, sameBeginning := strings.CutPrefix(issuer, before+"/")
	tenant, sameEnd := strings.CutSuffix(rest, "/"+after)
	return sameBeginning && sameEnd && tenantIDPattern.MatchString(tenant)
}

// verifyRequestObject checks a request object, and returns its parameters. Those beside it aren't signed, and don't count.
func (c *Client) verifyRequestObject(ctx context.Context, text, issuer string, now time.Time) (url.Values, Person, *Error) {
	s, err := c.verifyJWT(ctx, "request", text, now)
	switch {
	case err != nil:
		return nil, Person{}, err
	case s.form.Get("iss") != c.ID || cmp.Or(s.form.Get("client_id"), c.ID) != c.ID || !s.audience.Contains(issuer):
		return nil, Person{}, Invalid("the request's iss must be the client's id, and its aud the portal's url")
	case s.form.Has("exp") && now.Sub(s.timeClaim("exp")) > maxClockSkew:
		return nil, Person{}, Invalid("the request has expired")
	}
	return s.form, s.Person, nil
}
