package portal

import (
	"cmp"
	"crypto/rand"
	"embed"
	"html/template"
	"io/fs"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/brand"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/appliance/internal/people/web"
)

var (
	//go:embed templates
	templates embed.FS
	//go:embed static/portal.css
	ownStyle []byte
	//go:embed static/account.css
	accountStyle []byte
	//go:embed static/portal.js
	script string
	//go:embed static/waiting.js
	waitingScript string

	stylePath, style = web.Style(slices.Concat(ownStyle, accountStyle))
)

// pages has the template "content" of each file page-NAME.html, with the layout and the parts. Only their clones are executed.
var pages = sync.OnceValue(func() map[string]*template.Template {
	base := template.Must(web.Parts().Funcs(languageFuncs(texts.Language{})).Funcs(template.FuncMap{
		"day":   func(t time.Time) texts.Day { return texts.Day(t) },
		"app":   func(uri wire.Secret) template.URL { return template.URL(uri.Reveal()) }, // the API's otpauth URI
		"qr":    drawQRCode,
		"lines": strings.Fields,
		"file": func(text string) template.URL {
			return template.URL("data:text/plain;charset=utf-8," + url.PathEscape(text+"\n"))
		},
		"waitingScript": func() template.JS { return template.JS(waitingScript) },
		"about":         func(v view, data any) view { v.Data = data; return v },
	}).ParseFS(templates, "templates/layout.html", "templates/part-*.html"))
	files, _ := fs.Glob(templates, "templates/page-*.html") // the pattern is right
	all := map[string]*template.Template{}
	for _, file := range files {
		name := strings.TrimSuffix(strings.TrimPrefix(file, "templates/page-"), ".html")
		all[name] = template.Must(template.Must(base.Clone()).ParseFS(templates, file))
	}
	return all
})

// languageFuncs give a template its texts. They return strings, which it escapes like any other.
func languageFuncs(l texts.Language) template.FuncMap {
	return template.FuncMap{
		"t":          l.Text,
		"split":      l.Split,
		"group":      l.Group,
		"say":        func(sentences []texts.Message) string { return l.Say(sentences...) },
		"paragraphs": func(sentences []texts.Message) []string { return sayInParagraphs(l, sentences) },
		"date":       func(t time.Time) string { return l.FormatValue(texts.Day(t)) },
		"moment":     func(t time.Time) string { return l.FormatValue(t) },
		"lang":       func() string { return l.Tag },
		"dir":        l.Direction,
	}
}

// borrowPage returns the template of a page for one reader's language and time zone. Only that request may use it,
// until it calls giveBack. Templates are reused, because preparing one takes milliseconds.
func (p *site) borrowPage(name string, l texts.Language) (page *template.Template, giveBack func()) {
	stored, _ := p.idlePages.LoadOrStore(name, &sync.Pool{})
	pool := stored.(*sync.Pool)

	page, isIdle := pool.Get().(*template.Template)
	if !isIdle {
		page = template.Must(pages()[name].Clone())
	}
	return page.Funcs(languageFuncs(l)), func() { pool.Put(page) }
}

// view is what a template gets. The answer to a form is drawn from its JSON: see keptPages. So its Data must need no method and no type
// that JSON lacks, unless it has a State.
type view struct {
	Page          string
	Title         string `json:",omitzero"` // the id of a text
	Status        int    `json:",omitzero"` // default: 200
	Said          flash  `json:"-"`
	Flow          string `json:",omitzero"` // sealed; the template "form" puts it into the field "flow"
	Back          string `json:",omitzero"` // the origin of another site to which forms may lead, also by a redirect
	OffersVeto    bool   `json:",omitzero"` // the page links to the one that stops a change
	OffersAccount bool   `json:",omitzero"` // the page has the button that leads from a prompt to "my account"
	LinksAccount  bool   `json:",omitzero"` // the page has a plain link to "my account" instead
	EndsRecovery  bool   `json:",omitzero"` // the page warns that its form ends a recovery
	Data          any    `json:",omitzero"`
	State         any    `json:"-"` // for a page with a redrawer

	Outlook  []string   `json:",omitzero"` // the paragraphs that end an enrolment
	ShownIn  sessionRef `json:",omitzero"` // for a page with a secret
	SecretID string     `json:",omitzero"` // names a page that shows its secret once: see renderSecretPage
	Retry    *retry     `json:",omitzero"` // for a page about a passing error

	frame `json:"-"`
}

// frame is what renderPage adds to each view.
type frame struct {
	Company, CSRF, Nonce, Style string
	Brand                       brand.Brand
	HasAccountPage              bool   // the first page signs people in
	OffersNewPassword           bool   // people can change their password here
	Waiting                     string // the service whose request waits for a detour
	OwnAddress                  string // for the script to put into the history
	ZoneCookie                  string // the name under which the script stores the time zone
	Script                      template.JS
}

// anyOrigin is the Back of a page whose form goes to a site that redirects to others, or to an app.
const anyOrigin = "*"

func (p *site) renderPage(w http.ResponseWriter, r *http.Request, v view) {
	v.Company, v.Brand, v.Style, v.Script = p.Company, p.Brand, stylePath, template.JS(script)
	v.ZoneCookie = p.guard.CookieName(zoneCookie)
	v.CSRF, v.Nonce = p.guard.FormToken(w, r), rand.Text()
	v.HasAccountPage, v.OffersNewPassword = p.hasAccountPage, p.offersNewPassword
	if service, origin, ok := p.findDetour(w, r); ok {
		v.Waiting, v.Back = service, cmp.Or(v.Back, origin)
	}
	if v.Back != "" { // a sign-in in a pop-up has to find the window that opened it
		w.Header().Del("Cross-Origin-Opener-Policy")
	}
	l := p.languageOf(r)
	if sentences, isMessage := v.Data.([]texts.Message); isMessage {
		v.Data = l.Say(sentences...)
	}
	var hasRedirected bool
	if v.OwnAddress, hasRedirected = p.keptPages.keepPage(w, r, v); hasRedirected {
		return
	}
	w.Header().Set("Content-Language", l.Tag)
	translated, giveBack := p.borrowPage(v.Page, l)
	defer giveBack()
	page := web.Page{Template: translated, Data: v, Nonce: v.Nonce, Policy: "connect-src 'self'; frame-ancestors 'none'"}
	if v.Back != anyOrigin {
		page.Policy += strings.TrimSpace("; form-action 'self' " + v.Back)
	}
	if err := page.Write(w, cmp.Or(v.Status, http.StatusOK)); err != nil {
		p.Log.Error("drawing a page", "page", v.Page, "error", err)
	}
}

// messagePage is a page that only says what happened, and what to do. Its template adds a way on, and the layout says whom to ask.
type messagePage struct {
	Title string // the id of a text
	Body  []texts.Message
}

// notePage has the texts ID.title and ID.body. It takes the name and value of each placeholder of the body.
func notePage(id string, namesAndValues ...any) messagePage {
	return messagePage{Title: id + ".title", Body: []texts.Message{texts.NewMessage(id+".body", namesAndValues...)}}
}

var signInOverPage = notePage("note.sign-in-over")

func (n messagePage) view(status int) view {
	return view{Page: "note", Title: n.Title, Status: status, Data: n.Body}
}

func (p *site) showMessage(w http.ResponseWriter, r *http.Request, status int, n messagePage) {
	p.renderPage(w, r, n.view(status))
}

// showCallError shows why a call of the cluster has failed.
func (p *site) showCallError(w http.ResponseWriter, r *http.Request, doing string, err error) {
	if v, answered := p.explainFailedCall(r, doing, err); !answered {
		p.renderPage(w, r, v)
	}
}
