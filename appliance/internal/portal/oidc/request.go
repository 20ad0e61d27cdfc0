package oidc

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Request is an authorisation request. Unless it is an ordinary client's, that client has proved that it checked the first factor.
type Request struct {
	Client, RedirectURI string
	State, Nonce        string
	FormPost            bool
	Challenge           string // of PKCE; without it, only an ordinary client gets a code
	ACR                 string
	DemandsFactor       bool     `json:",omitzero"` // it names an acr or an amr, so nobody is waived
	AMR                 []string // empty: any
	Fresh               bool     // a trusted browser isn't enough
	UILocales           string   `json:",omitempty"` // language tags with spaces between them, the preferred one first

	Person
	LDAP bool // as in Client

	// The request of an ordinary client gets its Person and its Session when the portal knows who is there.
	AskPassword bool `json:",omitzero"`
	Wishes
	Session Session `json:",omitzero"`
}

// Person is what a proof says about somebody.
type Person struct {
	Subject, Name, Account string
	// Proof tells the proof from all others. Issued is its time. The caller must spend it.
	Proof  string
	Issued time.Time
	IsHint bool   `json:",omitempty"`
	Hint   string `json:",omitzero"` // see RecheckSubject
}

// OpenUntil is the last moment at which the proof can open the prompt.
func (p Person) OpenUntil() time.Time {
	if p.IsHint {
		return p.Issued.Add(hintLife)
	}
	return p.Issued.Add(RequestLife)
}

const (
	// RequestLife is for how long a signed request or a pushed one can open the prompt.
	RequestLife = 5 * time.Minute
	// hintLife is the same for a hint. Entra ID dates its tokens 5 minutes back. The cluster takes a ticket for 10 minutes longer than
	// the longest sign-in, so the person has the prompt's whole time also after the oldest hint.
	hintLife = 10 * time.Minute
	// MaxForm bounds the parameters of a request, in bytes.
	MaxForm  = 32 << 10
	maxState = 4096
	maxHint  = 8 << 10
	// maxRequest bounds a Request as JSON without its hint, which has to fit into the forms of the prompt.
	maxRequest = 5 << 10
)

// possessionACRs are the values of acr that our factors satisfy. The names are those of Entra ID.
var possessionACRs = []string{"possession", "possessionorinherence", "knowledgeorpossession", "knowledgeorpossessionorinherence"}

// Authorize checks the parameters of the authorisation endpoint. If it returns a Request with an error, the proof and the
// redirect URI are right, and the error goes back to the client. Without a Request, nothing may go to any redirect URI.
func (p *Provider) Authorize(ctx context.Context, form url.Values, now time.Time) (*Request, *Error) {
	c := p.FindClient(form.Get("client_id"))
	if c == nil {
		return nil, &Error{InvalidClient, "client_id is not among the portal's clients"}
	}
	return p.parseRequest(ctx, c, form, Person{}, now)
}

// Push is Authorize for a client that has shown its secret.
func (p *Provider) Push(ctx context.Context, c *Client, form url.Values, now time.Time) (*Request, *Error) {
	if form.Has("request_uri") {
		return nil, Invalid("request_uri can't be pushed")
	}
	return p.parseRequest(ctx, c, form, Person{Proof: rand.Text(), Issued: now}, now)
}

// parseRequest checks a request. who has a Proof if the request was pushed.
func (p *Provider) parseRequest(ctx context.Context, c *Client, form url.Values, who Person, now time.Time) (*Request, *Error) {
	for _, values := range form {
		if len(slices.Compact(slices.Clone(values))) > 1 {
			return nil, Invalid("a parameter has two values")
		}
	}
	var err *Error
	switch {
	case c.AskPassword:
		return p.parseOrdinaryRequest(c, form, now)
	case c.HintIssuer != "":
		who, err = c.verifyHint(ctx, form.Get(hintParameter), now)
	case form.Has("request"):
		form, who, err = c.verifyRequestObject(ctx, form.Get("request"), p.Issuer, now)
	case who.Proof == "":
		err = Invalid("a name alone doesn't prove that a password was checked: sign the request, or push it")
	}
	if err != nil {
		return nil, err
	}
	if c.HintIssuer == "" {
		name := form.Get("login_hint")
		who.Subject, who.Name, who.Account = name, name, name
	}
	q, err := newRequest(c, form, who)
	if err != nil {
		return nil, err
	}
	if !isValidName(q.Account, 128) || !isValidName(q.Subject, 255) {
		return q, Invalid("login_hint, or the hint's account_claim, must be a name of 1 to 128 bytes; the hint's sub can have 255")
	}
	if !isValidName(q.Name, 255) {
		q.Name = q.Account
	}
	return q, cmp.Or(q.parseResponseType(c, form), q.parseClaimRequests(c, form), q.checkSize())
}

// newRequest checks the parameters without which no error can go back to the client.
func newRequest(c *Client, form url.Values, who Person) (*Request, *Error) {
	q := &Request{
		Client: c.ID, RedirectURI: form.Get("redirect_uri"), State: form.Get("state"), Nonce: form.Get("nonce"),
		FormPost: form.Get("response_mode") == "form_post", Person: who, LDAP: c.LDAP, UILocales: parseUILocales(form), AskPassword: c.AskPassword,
	}
	switch {
	case !c.isListed(c.RedirectURIs, q.RedirectURI):
		return nil, Invalid("redirect_uri is not exactly one of the client's redirect_uris")
	case len(q.State) > maxState || len(q.Nonce) > 256 || !isPrintableASCII(q.State+q.Nonce):
		return nil, Invalid("state can have at most 4096 characters of ASCII, and nonce 256")
	}
	return q, nil
}

func (q *Request) checkSize() *Error {
	if plain, _ := json.Marshal(q); len(plain) > maxRequest+len(q.Hint) {
		return Invalid("the request is too long: shorten state")
	}
	return nil
}

// maxUILocales bounds ui_locales, in bytes.
const maxUILocales = 128

// parseUILocales returns the language tags of ui_locales that fit into maxUILocales.
// The parameter is only a preference, so it never causes an error.
func parseUILocales(form url.Values) string {
	kept := ""
	for _, tag := range strings.Fields(form.Get("ui_locales")) {
		if len(kept)+len(tag) <= maxUILocales && isPrintableASCII(tag) {
			kept += tag + " "
		}
	}
	return strings.TrimSpace(kept)
}

func isValidName(text string, most int) bool {
	return text != "" && len(text) <= most && utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

func (q *Request) parseResponseType(c *Client, form url.Values) *Error {
	if !slices.Contains(strings.Fields(form.Get("scope")), "openid") {
		return &Error{"invalid_scope", "scope must include openid"}
	}
	switch strings.ToLower(form.Get("response_type")) { // Microsoft's page spells it Id_token
	case "id_token":
		if c.AskPassword {
			return &Error{"unsupported_response_type", "a client with ask_password needs response_type code"}
		}
		if !q.FormPost || q.Nonce == "" {
			return Invalid("response_type id_token needs a nonce, and response_mode form_post")
		}
	case "code":
		q.Challenge = form.Get("code_challenge")
		omitsPKCE := c.AskPassword && !c.Public && q.Challenge == "" && form.Get("code_challenge_method") == ""
		switch {
		case c.Secret.IsZero() && !c.Public:
			return &Error{"unauthorized_client", "response_type code needs a client with a secret_file"}
		case !omitsPKCE && (len(q.Challenge) != 43 || form.Get("code_challenge_method") != "S256"):
			return Invalid("response_type code needs PKCE, with code_challenge_method S256")
		case !q.FormPost && cmp.Or(form.Get("response_mode"), "query") != "query":
			return Invalid("response_mode must be query or form_post")
		}
	default:
		return &Error{"unsupported_response_type", "response_type must be code or id_token"}
	}
	return nil
}

// claimRequest is what the parameter claims asks of one claim.
type claimRequest struct {
	Essential bool
	Value     string
	Values    []string
}

func (d claimRequest) allValues() []string {
	if d.Value != "" {
		return append(d.Values, d.Value)
	}
	return d.Values
}

// parseClaimRequests reads the parameters claims, prompt and max_age for a client that has named the user.
func (q *Request) parseClaimRequests(c *Client, form url.Values) *Error {
	claims, err := parseClaimsParameter(form)
	if err != nil {
		return err
	}
	if subjects := claims.Token["sub"].allValues(); len(subjects) > 0 && !slices.Contains(subjects, q.Subject) {
		return &Error{AccessDenied, "claims asks for another sub"}
	}
	if err := q.parseFactorDemands(c, form, claims); err != nil {
		return err
	}
	prompt := strings.Fields(form.Get("prompt"))
	q.Fresh = q.Fresh || form.Has("max_age") || slices.Contains(prompt, "login")
	if slices.Contains(prompt, "none") {
		return &Error{"interaction_required", "prompt=none isn't possible for a second factor"}
	}
	return nil
}

// parseFactorDemands refuses what no factor can satisfy, before anybody is asked for a code.
func (q *Request) parseFactorDemands(c *Client, form url.Values, claims claimsParameter) *Error {
	wantedACR, wantedAMR := claims.Token["acr"], claims.Token["amr"]
	q.ACR = possessionACRs[0]
	asked := append(wantedACR.allValues(), strings.Fields(form.Get("acr_values"))...)
	q.DemandsFactor = len(asked)+len(wantedAMR.allValues()) > 0
	if wantedACR.Essential && len(wantedACR.allValues()) > 0 {
		asked, q.ACR = wantedACR.allValues(), ""
	}
	if i := slices.IndexFunc(asked, func(acr string) bool { return slices.Contains(possessionACRs, acr) }); i >= 0 {
		q.ACR = asked[i]
	}
	possible := []string{"fido", "otp", "sms", "tel", "swk"}
	if c.RequirePasskey {
		possible = []string{"fido"}
	}
	isRestricted := wantedAMR.Essential && len(wantedAMR.allValues()) > 0
	if isRestricted {
		possible = slices.DeleteFunc(possible, func(amr string) bool { return !slices.Contains(wantedAMR.allValues(), amr) })
	}
	if isRestricted || c.RequirePasskey {
		q.AMR = possible
	}
	q.Fresh = !c.TrustedBrowsers || !q.Allows("browser")
	if q.ACR == "" || len(possible) == 0 {
		return &Error{AccessDenied, "claims demands an acr or amr that no factor of this provider has"}
	}
	return nil
}

// amrOfMethod is the value of amr (RFC 8176) for each method of the portal.
var amrOfMethod = map[string]string{
	"passkey": "fido", "otp": "otp", "backup_code": "otp", "sms": "sms", "tel": "tel", "browser": "swk", "device": "swk",
	"new_passkey": "otp", // it is worth the code that has added it
}

// Allows reports whether the client takes a method.
func (q *Request) Allows(method string) bool {
	return amrOfMethod[method] != "" && (len(q.AMR) == 0 || slices.Contains(q.AMR, amrOfMethod[method]))
}

// Origin returns the scheme and the host of the redirect URI, or only the scheme of an app.
func (q *Request) Origin() string {
	u, _ := url.Parse(q.RedirectURI) // Client.Problems has checked it
	if hasAppScheme(q.RedirectURI) {
		return u.Scheme + ":"
	}
	return u.Scheme + "://" + u.Host
}

// FindWayBack returns as much of a refused request as an error needs to reach its client; nil if the redirect URI isn't registered.
// Nothing has proved the request, so only the person may choose to go there.
func (p *Provider) FindWayBack(form url.Values) *Request {
	c := p.FindClient(form.Get("client_id"))
	if c == nil {
		return nil
	}
	q, _ := newRequest(c, form, Person{})
	return q
}
