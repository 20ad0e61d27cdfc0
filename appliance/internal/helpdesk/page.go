package helpdesk

import (
	"cmp"
	"crypto/rand"
	"embed"
	"errors"
	"html/template"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/brand"
	"strongroom.internal/appliance/internal/people/web"
)

var (
	//go:embed templates
	templates embed.FS
	//go:embed static/helpdesk.css
	ownStyle []byte
	//go:embed static/helpdesk.js
	script string

	stylePath, style = web.Style(ownStyle)
)

// pages has the template "content" of each file page-NAME.html, with the layout.
var pages = sync.OnceValue(func() map[string]*template.Template {
	base := template.Must(web.Parts().Funcs(template.FuncMap{"moment": formatTime}).ParseFS(templates, "templates/layout.html"))
	files, _ := fs.Glob(templates, "templates/page-*.html") // the pattern is right
	all := map[string]*template.Template{}
	for _, file := range files {
		name := strings.TrimSuffix(strings.TrimPrefix(file, "templates/page-"), ".html")
		all[name] = template.Must(template.Must(base.Clone()).ParseFS(templates, file))
	}
	return all
})

// formatTime writes a time in the server's zone. On a page, static/helpdesk.js converts it to the reader's.
func formatTime(at time.Time) string { return at.Local().Format("2 Jan 2006, 15:04 MST") }

// listZoneOffsets returns the offsets of the server's time zone in winter and summer, in minutes, by abbreviation.
func listZoneOffsets() map[string]int {
	offsets := map[string]int{}
	for _, months := range []int{-6, -3, 0, 3} {
		at := time.Now().AddDate(0, months, 0)
		_, seconds := at.Zone()
		offsets[at.Format("MST")] = seconds / 60
	}
	return offsets
}

// view is what a template gets.
type view struct {
	Page, Title string
	Problem     refusal // stands at the top, and gives the page its status; zero: there is none
	Data        any

	// renderPage sets these.
	Company, CSRF, Nonce, Style string
	PortalURL                   string
	Staff                       *session
	Brand                       brand.Brand
	ZoneOffsets                 map[string]int
	Script                      template.JS
}

// renderPage returns nil, so that a handler can end with it.
func (d *Desk) renderPage(v visit, shown view) error {
	shown.Company, shown.Style, shown.Staff = d.Portal.Company, stylePath, v.staff
	shown.PortalURL, shown.Brand = d.Portal.URL, d.Brand
	shown.ZoneOffsets, shown.Script = listZoneOffsets(), template.JS(script)
	shown.CSRF, shown.Nonce = d.guard.FormToken(v.w, v.r), rand.Text()
	page := web.Page{Template: pages()[shown.Page], Data: shown, Nonce: shown.Nonce, Policy: "frame-ancestors 'none'; form-action 'self'"}
	if err := page.Write(v.w, cmp.Or(shown.Problem.Status, http.StatusOK)); err != nil {
		d.Log.Error("drawing a page", "page", shown.Page, "error", err)
	}
	return nil
}

// refusal is an error whose text is for the person at the browser.
type refusal struct {
	Status int
	Text   string
}

func (r refusal) Error() string { return r.Text }

func badRequest(text string) refusal { return refusal{http.StatusBadRequest, text} }

func (d *Desk) showError(v visit, err error) {
	problem := warnOfFailedSuspension(v, d.logAndExplainError(v, err))
	_ = d.renderPage(v, view{Page: "error", Title: "That didn't work", Problem: problem})
}

// problemAdvice says what to do about a problem, where the desk knows more than web.Explain.
var problemAdvice = map[string]string{
	"not-found":   "That is no longer there. Open the person's page again.",
	"not-managed": "Officers can do nothing in this tenant, because its policy doesn't set managed.",
	"limit":       "Too many requests are waiting. Ask the officers to decide some of them first.",
	"ended":       "That request is already closed. Open it again to see the result.",
}

// logAndExplainError returns plain words for any error.
func (d *Desk) logAndExplainError(v visit, err error) refusal {
	if known, isKnown := errors.AsType[refusal](err); isKnown {
		return known
	}
	words := web.Explain(err)
	if problem, isProblem := errors.AsType[*wire.Problem](err); isProblem {
		words = cmp.Or(problemAdvice[strings.TrimPrefix(problem.Type, wire.ProblemPrefix)], words)
		if len(problem.Errors) > 0 && v.staff != nil {
			words = explainFieldError(problem.Errors[0])
		}
	}
	if words != "" && client.IsRejection(err) {
		d.Log.Info("the cluster refuses", "route", v.r.Pattern, "reason", err)
		return badRequest(words)
	}
	d.Log.Error("a page fails", "route", v.r.Pattern, "error", err)
	return refusal{http.StatusServiceUnavailable, cmp.Or(words, "The cluster or the directory doesn't answer. Try again in a few minutes.")}
}

// explainFieldError makes a sentence of the cluster's reason.
func explainFieldError(e wire.FieldError) string {
	subject := "The field " + e.Field
	switch {
	case e.Field == "signature":
		subject = "Your signature"
	case e.Field == "accounts" && strings.Contains(e.Reason, "account of an officer"):
		return "This is the account of an officer, who can't approve for it, and too few others are left. " +
			"Ask the operators to add an officer to the policy."
	case e.Field == "accounts":
		subject = "You"
	case strings.HasPrefix(e.Field, "accounts[") && strings.HasSuffix(e.Field, "]"):
		subject = "This account"
	}
	return subject + " " + e.Reason + "."
}
