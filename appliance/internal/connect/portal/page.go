package portal

import (
	"cmp"
	"crypto/rand"
	"embed"
	"errors"
	"html/template"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/web"
	"strongroom.internal/api/wire"
)

var (
	//go:embed templates
	templates embed.FS
	//go:embed static/portal.css
	ownStyle []byte
	//go:embed static/portal.js
	script string

	stylePath, style = web.Style(ownStyle)
)

// pages has the template "content" of each file page-NAME.html, with the layout.
var pages = func() map[string]*template.Template {
	base := template.Must(web.Parts().Funcs(template.FuncMap{
		"day":   func(t time.Time) string { return t.Format("2 Jan 2006") },
		"app":   func(uri wire.Secret) template.URL { return template.URL(uri.Reveal()) }, // the API's otpauth URI
		"lines": strings.Fields,
		"file":  func(text string) template.URL { return template.URL("data:text/plain," + url.PathEscape(text+"\n")) },
		"about": func(v view, data any) view { v.Data = data; return v },
	}).ParseFS(templates, "templates/layout.html"))
	files, _ := fs.Glob(templates, "templates/page-*.html") // the pattern is right
	all := map[string]*template.Template{}
	for _, file := range files {
		name := strings.TrimSuffix(strings.TrimPrefix(file, "templates/page-"), ".html")
		all[name] = template.Must(template.Must(base.Clone()).ParseFS(templates, file))
	}
	return all
}()

// view is what a template gets.
type view struct {
	Page, Title string
	Status      int // default: 200
	Said        saying
	Flow        string // sealed; the template "form" puts it into the field "flow"
	Back        string // the origin of another site to which forms may lead, also by a redirect
	OffersVeto  bool   // the page links to the one that stops a change
	Data        any

	// show sets these.
	Company, Help, CSRF, Nonce, Style string
	Logo                              bool
	Script                            template.JS
}

// anywhere is the Back of a page whose form goes to a site that redirects to others, or to an app.
const anywhere = "*"

// saying is the message at the top of a page.
type saying struct {
	Text string
	Bad  bool
}

func complains(text string) saying { return saying{text, true} }

func (p *Portal) show(w http.ResponseWriter, r *http.Request, v view) {
	v.Company, v.Help, v.Logo, v.Style, v.Script = p.Company, p.Help, p.Logo != nil, stylePath, template.JS(script)
	v.CSRF, v.Nonce = p.csrf.Token(p.browser(w, r)), rand.Text()
	if v.Back != "" { // a sign-in in a pop-up has to find the window that opened it
		w.Header().Del("Cross-Origin-Opener-Policy")
	}
	page := web.Page{Template: pages[v.Page], Data: v, Nonce: v.Nonce, Policy: "frame-ancestors 'none'"}
	if v.Back != anywhere {
		page.Policy += strings.TrimSpace("; form-action 'self' " + v.Back)
	}
	if err := page.Write(w, cmp.Or(v.Status, http.StatusOK)); err != nil {
		p.Log.Error("drawing a page", "page", v.Page, "error", err)
	}
}

// note is a page that only says what happened, and what to do. The layout says whom to ask.
type note struct{ Title, Text string }

func (p *Portal) refuse(w http.ResponseWriter, r *http.Request, status int, n note) {
	p.show(w, r, view{Page: "note", Title: n.Title, Status: status, Data: n.Text})
}

// fail shows why a call of the cluster has failed.
func (p *Portal) fail(w http.ResponseWriter, r *http.Request, doing string, err error) {
	said, status := p.explain(doing, err)
	p.refuse(w, r, status, note{"That didn't work", said.Text})
}

// problemWords say what to do about a problem, where the portal knows more than web.Explain.
var problemWords = map[string]string{
	"policy":       "Your organisation doesn't allow that. Ask for help if you need it.",
	"not-eligible": "This account or credential is suspended. Ask for help to have it back.",
	"limit":        "You can't have more of these. Remove one first.",
	"step-up":      "Your sign-in is too old for that. Sign out, and sign in again with a passkey or a code.",
	"not-found":    "That is no longer there. Please begin again.",
}

// explain says in plain words why a call has failed. The log gets the reason.
func (p *Portal) explain(doing string, err error) (_ saying, status int) {
	words := cmp.Or(problemWords[problemName(err)], web.Explain(err))
	if words != "" && client.IsRejection(err) {
		p.Log.Info(doing, "refused", err)
		return complains(words), http.StatusBadRequest
	}
	p.Log.Error(doing, "error", err)
	return complains(cmp.Or(words, "The fault is ours. Please try again in a few minutes.")), http.StatusServiceUnavailable
}

// problemName is the end of a problem's type; empty for any other error.
func problemName(err error) string {
	if p, ok := errors.AsType[*client.Problem](err); ok {
		return p.Type[strings.LastIndex(p.Type, ":")+1:]
	}
	return ""
}
