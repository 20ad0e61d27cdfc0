package portal

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect/directory"
	"strongroom.internal/appliance/internal/connect/oidc"
)

// promptPath is where a browser that had no cookie comes back with one.
const promptPath = "/oidc/prompt"

var requestUsed = note{
	"This sign-in is over", "It took too long, is finished, or was opened in another browser. Begin again where you came from.",
}

func (p *Portal) promptRoutes() {
	p.mux.HandleFunc("GET "+oidc.AuthorizePath, p.authorize)
	p.mux.HandleFunc("POST "+oidc.AuthorizePath, p.authorize)
	p.form(promptPath, func(w http.ResponseWriter, r *http.Request) { p.promptSealed(w, r, "prompt", r.PostForm.Get("flow")) })
	p.endings["prompt"] = ending{
		proved: p.promptProved,
		cancelled: func(w http.ResponseWriter, r *http.Request, s step) {
			q := carried(s)
			_, _ = p.spend(r.Context(), q.Account, p.ticket(w, r, q)) // otherwise it expires, and only this browser has it
			p.sendError(w, r, q, &oidc.Error{Code: oidc.AccessDenied, Description: "the person has cancelled, or has no second factor that works"})
		},
	}
}

func (p *Portal) authorize(w http.ResponseWriter, r *http.Request) {
	var q *oidc.Request
	err := readParameters(w, r)
	switch {
	case err != nil:
	case r.Method == http.MethodHead: // a link checker must not use the request up
		return
	case r.Form.Has("request_uri"):
		p.promptSealed(w, r, "pushed\x00"+r.Form.Get("client_id"), strings.TrimPrefix(r.Form.Get("request_uri"), pushedPrefix))
		return
	default:
		q, err = p.OIDC.Authorize(r.Context(), r.Form, time.Now())
	}
	switch {
	case err == nil:
		p.prompt(w, r, *q)
	case q != nil:
		p.sendError(w, r, *q, err)
	default:
		p.Log.Warn("an OpenID request is refused", "reason", err, "address", address(r))
		p.refuse(w, r, statusOf(err), note{
			"This sign-in can't begin", "Begin again where you came from. If that doesn't help, pass this on: " + err.Description + ".",
		})
	}
}

func (p *Portal) promptSealed(w http.ResponseWriter, r *http.Request, purpose, sealed string) {
	var q oidc.Request
	if !p.unseal(purpose, sealed, &q) {
		p.refuse(w, r, http.StatusBadRequest, requestUsed)
		return
	}
	p.prompt(w, r, q)
}

// prompt reserves the request's proof for this browser, which can load the page again, and asks for the second factor.
func (p *Portal) prompt(w http.ResponseWriter, r *http.Request, q oidc.Request) {
	// The browser must have its cookie first. Otherwise, a double click would reserve the proof for a cookie that never arrives.
	if p.cookie(r, browserCookie) == "" {
		p.show(w, r, view{
			Page: "onward", Title: "One moment", Back: q.Origin(), Flow: p.seal("prompt", q.OpenUntil(), q), Data: onward{To: promptPath},
		})
		return
	}
	q.Account = typed.StripDomain(q.Account, p.StripDomains)
	if q.LDAP && p.Directory != nil {
		person, err := p.Directory.Find(r.Context(), q.Account)
		if _, refused := errors.AsType[directory.Refusal](err); refused {
			p.Log.Warn("an OpenID request names nobody", "client", q.Client, "name", q.Account, "reason", err)
			p.refuseStep(w, r, promptStep(q), http.StatusForbidden, noFactor)
			return
		} else if err != nil {
			p.fail(w, r, "asking the directory", err)
			return
		}
		if q.Account, err = person.FindAccount(r.Context(), p.Cluster); err != nil {
			p.fail(w, r, "reading an account", err)
			return
		}
	}
	hold := p.ticket(w, r, q)
	if hold.Keep = true; p.spendProof(w, r, q, hold) {
		p.begin(w, r, promptStep(q))
	}
}

func promptStep(q oidc.Request) step {
	carry, _ := json.Marshal(q) // strings and a time
	return step{
		For: "prompt", Account: q.Account, Name: q.Name, Carry: string(carry), Back: q.Origin(), Fresh: q.Fresh,
		Refused: slices.DeleteFunc([]string{methodPasskey, methodOTP, methodText, methodCall, methodBackup, methodBrowser}, q.Allows),
		NoCodes: !slices.ContainsFunc([]string{methodOTP, methodText, methodCall, methodBrowser}, q.Allows),
	}
}

func carried(s step) (q oidc.Request) {
	_ = json.Unmarshal([]byte(s.Carry), &q) // prompt has written it
	return q
}

func (p *Portal) ticket(w http.ResponseWriter, r *http.Request, q oidc.Request) wire.Ticket {
	holder := fmt.Sprintf("%x", sha256.Sum256([]byte(p.browser(w, r))))
	return wire.Ticket{ID: wire.NewSecret(q.Proof), IssuedAt: q.Issued, Holder: wire.NewSecret(holder)}
}

func (p *Portal) spend(ctx context.Context, account string, t wire.Ticket) (ok bool, _ error) {
	answer, err := p.Cluster.Verify(ctx, account, wire.Verification{Ticket: &t})
	return err == nil && answer.Outcome == wire.Done, err
}

// spendProof shows a page if it fails.
func (p *Portal) spendProof(w http.ResponseWriter, r *http.Request, q oidc.Request, t wire.Ticket) bool {
	ok, err := p.spend(r.Context(), q.Account, t)
	if err != nil {
		p.fail(w, r, "spending an OpenID request", err)
	} else if !ok {
		p.Log.Warn("an OpenID request was used before", "client", q.Client, "account", q.Account, "address", address(r))
		p.refuse(w, r, http.StatusBadRequest, requestUsed)
	}
	return ok
}

// promptProved spends the proof: a browser that has loaded the prompt twice has two sign-ins, and gets one token.
func (p *Portal) promptProved(w http.ResponseWriter, r *http.Request, s step, by proof) {
	q, now := carried(s), time.Now()
	if !p.spendProof(w, r, q, p.ticket(w, r, q)) {
		return
	}
	g := oidc.Grant{Request: q, Method: by.Method, Entry: by.Entry, At: now}
	switch {
	case !q.Allows(by.Method):
		p.sendError(w, r, q, &oidc.Error{Code: oidc.AccessDenied, Description: "the person has used a method that claims doesn't allow"})
	case q.Challenge != "":
		a, err := p.Cluster.GetAccount(r.Context(), q.Account)
		if err != nil {
			p.Log.Error("reading an account", "error", err)
			p.sendError(w, r, q, &oidc.Error{Code: oidc.Unavailable, Description: "the cluster doesn't answer"})
			return
		}
		g.State, g.Proof, g.Issued = "", rand.Text(), now // the code is a ticket of its own
		code := p.seal("code\x00"+q.Client, now.Add(oidc.CodeLife), authorisationCode{g, recordProof(a, by)})
		p.sendBack(w, r, q, url.Values{"code": {code}, "iss": {p.OIDC.Issuer}})
	default:
		if token, err := p.idToken(g); err != nil {
			p.sendError(w, r, q, err)
		} else {
			p.sendBack(w, r, q, url.Values{"id_token": {token}})
		}
	}
}

func (p *Portal) sendError(w http.ResponseWriter, r *http.Request, q oidc.Request, err *oidc.Error) {
	p.Log.Info("an OpenID request ends with an error", "client", q.Client, "error", err.Code, "reason", err)
	p.sendBack(w, r, q, url.Values{"error": {err.Code}, "error_description": {err.Description}, "iss": {p.OIDC.Issuer}})
}

// onward is a page that leads on by itself: by a link, or by a form with our own fields or with Fields.
type onward struct {
	To     string
	Link   bool
	Fields url.Values
}

// sendBack sends the person to the client. A form of ours is never answered with a redirect: browsers would hold all the client's
// own redirects to that page's form-action.
func (p *Portal) sendBack(w http.ResponseWriter, r *http.Request, q oidc.Request, answer url.Values) {
	if q.State != "" {
		answer.Set("state", q.State)
	}
	to := onward{To: q.RedirectURI, Fields: answer}
	if !q.FormPost {
		separator := "?"
		if strings.Contains(q.RedirectURI, "?") {
			separator = "&"
		}
		to = onward{To: q.RedirectURI + separator + answer.Encode(), Link: true}
		w.Header().Set("Refresh", "0; url="+to.To)
	}
	p.show(w, r, view{Page: "onward", Title: "Taking you back", Back: anywhere, Data: to})
}
