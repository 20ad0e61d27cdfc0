package portal

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/guard"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// promptFlow takes OpenID requests, and asks for the second factor of the person whom a client names.
type promptFlow struct {
	*site
	people       *people
	browsers     *browsers
	detours      *detours
	secondFactor *secondFactor
	requests     *oidcRequests
	singleSignOn *singleSignOn
	tokens       *tokenEndpoints
	rules        *accessRules
	admission    *admission
	waivers      *waivers

	OIDC        *oidc.Provider
	ReceiptsFor string
}

// promptPath is where a browser that had no cookie comes back with one.
const promptPath = "/oidc/prompt"

var requestUsedPage = notePage("note.request-used")

var (
	errMethodNotAllowed = &oidc.Error{Code: oidc.AccessDenied, Description: "the person has used a method that claims doesn't allow"}
	errNotAdmitted      = &oidc.Error{Code: oidc.AccessDenied, Description: "the person is in none of the client's allowed_groups, or an access rule refuses them"}
)

func (p *promptFlow) addPromptRoutes() {
	p.mux.HandleFunc("GET "+oidc.AuthorizePath, p.handleAuthorize)
	p.mux.HandleFunc("POST "+oidc.AuthorizePath, p.handleAuthorize)
	p.handleForm(promptPath, func(w http.ResponseWriter, r *http.Request) {
		p.promptFromSealedRequest(w, r, "prompt", r.PostForm.Get("flow"))
	})
	p.secondFactor.register(promptPurpose, purpose{
		describe:     p.describePromptStep,
		offerInstead: p.offerWaiver,
		offerRetry:   p.singleSignOn.askForPasswordAgain,
		reopen:       p.reopenPrompt,
		onProved:     p.completePrompt,
		onLeft: func(w http.ResponseWriter, r *http.Request, s stepRequest) {
			q := requestOfStep(s)
			if !q.AskPassword {
				_, _ = p.spendTicket(r.Context(), q.Account, p.newBrowserTicket(w, r, q)) // otherwise it expires, and only this browser has it
			}
			p.requests.returnErrorToClient(w, r, q, &oidc.Error{Code: oidc.AccessDenied, Description: "the person has cancelled, or has no second factor that works"})
		},
	})
	p.secondFactor.register(notAdmittedStep, purpose{
		onLeft: func(w http.ResponseWriter, r *http.Request, s stepRequest) {
			p.requests.returnErrorToClient(w, r, requestOfStep(s), errNotAdmitted)
		},
	})
	p.secondFactor.register(badRequestStep, purpose{
		onLeft: func(w http.ResponseWriter, r *http.Request, s stepRequest) {
			p.requests.returnErrorToClient(w, r, requestOfStep(s), oidc.Invalid("the request was refused, has expired, or was used before"))
		},
	})
}

func (p *promptFlow) handleAuthorize(w http.ResponseWriter, r *http.Request) {
	var q *oidc.Request
	err := parseOIDCForm(w, r)
	opened := p.findOpeningTime(r)
	switch {
	case err != nil:
	case r.Method == http.MethodHead: // a link checker must not use the request up
		return
	case p.isPushedRequest(r.Form):
		p.promptFromSealedRequest(w, r, "pushed\x00"+r.Form.Get("client_id"), strings.TrimPrefix(r.Form.Get("request_uri"), pushedPrefix))
		return
	default:
		q, err = p.OIDC.Authorize(r.Context(), r.Form, opened)
	}
	switch {
	case err == nil:
		p.beginPrompt(w, r, *q, opened)
	case q != nil:
		p.requests.returnErrorToClient(w, r, *q, err)
	default:
		logRefusedRequest(p.Log, hclog.Warn, r, r.Form.Get("client_id"), err)
		p.requests.refuseRequest(w, r, p.OIDC.FindWayBack(r.Form), httpStatusOf(err), notePage("note.bad-request", "reason", err.Description))
	}
}

// isPushedRequest reports whether the parameters refer to a pushed authorisation request.
// An ordinary client's foreign request_uri doesn't count, so that the provider sends the error back.
func (p *promptFlow) isPushedRequest(form url.Values) bool {
	if c := p.OIDC.FindClient(form.Get("client_id")); c != nil && c.AskPassword {
		return strings.HasPrefix(form.Get("request_uri"), pushedPrefix)
	}
	return form.Has("request_uri")
}

func (p *promptFlow) promptFromSealedRequest(w http.ResponseWriter, r *http.Request, purpose, sealed string) {
	var q oidc.Request
	opened := p.findOpeningTime(r)
	if !p.guard.UnsealAt(opened, purpose, sealed, &q) {
		p.requests.refuseExpiredRequest(w, r, purpose, sealed)
		return
	}
	p.beginPrompt(w, r, q, opened)
}

// beginPrompt reserves the request's proof for this browser, which can load the page again, and asks for the second factor.
func (p *promptFlow) beginPrompt(w http.ResponseWriter, r *http.Request, q oidc.Request, opened time.Time) {
	p.followUILocales(w, r, q.UILocales)
	if q.AskPassword {
		p.singleSignOn.beginSSO(w, r, q)
		return
	}
	// The browser must have its cookie first. Otherwise, a double click would reserve the proof for a cookie that never arrives.
	// Another site's form comes with only some of the cookies.
	if p.readCookie(r, guard.BrowserCookie) == "" || r.Method == http.MethodPost && r.URL.Path == oidc.AuthorizePath {
		p.requests.reloadPromptWithCookies(w, r, q)
		return
	}
	person, account, err := p.people.findNamedAccount(r.Context(), q.Account, q.LDAP)
	if refusal := directory.RefusalOf(err); refusal != "" {
		p.Log.Warn("an OpenID request names nobody who may sign in", "client", q.Client, "name", q.Account, "reason", err)
		p.admission.refuse(w, r, newPromptStep(q), http.StatusForbidden, explainRefusedName(refusal))
		return
	} else if err != nil {
		p.admission.failStep(w, r, newPromptStep(q), "finding a person's account", err)
		return
	}

	// A request that this browser has opened before claims nothing, or Back would end the next user's turn.
	if !p.hasOpenedBefore(r) && p.browsers.claimBrowser(w, r, account) {
		p.requests.reloadPromptWithCookies(w, r, q) // the browser must have its new id first
		return
	}

	if q.Account = account; q.LDAP {
		p.followDirectoryLanguage(w, r, person)
	}
	if !p.holdRequest(w, r, q) || p.requests.enrolAtPrompt(w, r, q, person) {
		return
	}
	s := p.requests.newStepOfRequest(q, newPersonRef(person))
	s.onShown = func(until time.Time) { p.recordOpening(w, r, opened, until) }
	p.secondFactor.begin(w, r, s)
}

// holdRequest reserves a request for this browser. Unless ok, it has answered.
func (p *promptFlow) holdRequest(w http.ResponseWriter, r *http.Request, q oidc.Request) (ok bool) {
	hold := p.newBrowserTicket(w, r, q)
	hold.Keep = true
	return p.spendTicketOrRefuse(w, r, q, hold)
}

// explainRefusedName returns the page for a user whom the directory rejects.
// Show it only if the client has checked the password.
func explainRefusedName(refusal directory.Refusal) messagePage {
	switch {
	case refusal == directory.ErrUnknownPerson:
		return noFactorPage
	case refusal.MeansLeaver():
		return leaverPage
	}
	return twoAccountsPage
}

func (p *promptFlow) newBrowserTicket(w http.ResponseWriter, r *http.Request, q oidc.Request) wire.Ticket {
	holder := fmt.Sprintf("%x", sha256.Sum256([]byte(p.guard.EnsureBrowserID(w, r))))
	return wire.Ticket{ID: wire.NewSecret(q.Proof), IssuedAt: q.Issued, Holder: wire.NewSecret(holder)}
}

// spendTicketOrRefuse spends the ticket of a request, and shows an error page if that fails.
func (p *promptFlow) spendTicketOrRefuse(w http.ResponseWriter, r *http.Request, q oidc.Request, t wire.Ticket) bool {
	ok, err := p.spendTicket(r.Context(), q.Account, t)
	if err != nil {
		p.admission.failStep(w, r, newPromptStep(q), "spending an OpenID request", err)
	} else if !ok {
		p.Log.Warn("an OpenID request was used before", "client", q.Client, "account", p.people.findLogin(r.Context(), q.Account), "address", clientAddress(r))
		p.requests.refuseRequest(w, r, &q, http.StatusBadRequest, requestUsedPage)
	}
	return ok
}

// completePrompt answers the OpenID request after the second factor is verified.
// It spends the request's ticket: a browser that has loaded the prompt twice can have two sign-ins, but gets one token.
func (p *promptFlow) completePrompt(
	w http.ResponseWriter, r *http.Request, s stepRequest, by proof, proved *wire.Account,
) {
	q, now := requestOfStep(s), time.Now()
	if q.AskPassword {
		p.singleSignOn.completeSSOStep(w, r, s, by, proved)
		return
	}
	if !p.spendTicketOrRefuse(w, r, q, p.newBrowserTicket(w, r, q)) {
		return
	}
	g := authorisationCode{Grant: oidc.Grant{Request: q, Method: by.Method, Entry: by.Entry, At: now}, Person: s.Person}
	switch {
	case !q.Allows(by.Method) || !p.OIDC.ListsRedirect(q):
		p.requests.returnErrorToClient(w, r, q, errMethodNotAllowed)
	case q.Challenge != "":
		p.requests.issueCode(w, r, g, by.Key)
	default: // there is no code, so the portal redeems the grant itself
		g = p.signGrant(w, r, g, by.Key)
		if token, err := p.tokens.redeemGrant(r.Context(), p.OIDC.FindClient(q.Client), &g, ""); err != nil {
			if err.Code == oidc.InvalidGrant { // which only the token endpoint has
				err = &oidc.Error{Code: oidc.AccessDenied, Description: err.Description}
			}
			p.requests.returnErrorToClient(w, r, q, err)
		} else {
			p.requests.returnToClient(w, r, q, url.Values{"id_token": {token}})
		}
	}
}

// redirectToClient redirects the browser to the client without showing a page, as prompt=none requires.
func redirectToClient(w http.ResponseWriter, r *http.Request, address string) {
	w.Header().Del("Cross-Origin-Opener-Policy") // as in renderPage
	w.Header().Set("Cache-Control", "no-store")
	http.Redirect(w, r, address, http.StatusSeeOther)
}
