package demo

import (
	"bytes"
	"crypto/rand"
	"embed"
	"html/template"
	"net/http"
	"path"
	"strings"
	"time"

	"strongroom.internal/api/web"
)

//go:embed templates static
var files embed.FS

type view struct {
	Title  string
	Page   string // name of its template
	Pane   pane   // whose changes it follows; empty: none
	CSRF   string
	Nonce  string
	Style  string // path of the style sheet
	Script template.JS
	Said   flash
	Decide string // path for decisions on its requests
	// Refresh is the time in seconds after which a page without JavaScript is loaded again; 0: never, because somebody
	// types on it.
	Refresh int
	Frame   bool // it can have frames
	Data    any
}

func formatDateTime(t time.Time) string { return t.Local().Format("2 Jan 2006, 15:04") }

// pages are the templates, each with the layout and the parts.
var pages = func() map[string]*template.Template {
	base := template.Must(web.Parts().Funcs(template.FuncMap{
		"clock": func(t time.Time) string { return t.Local().Format("15:04") },
		"day":   formatDateTime,
		"stamp": func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
		"map":   drawMap,
		"split": func(code string) string { return code[:len(code)/2] + " " + code[len(code)/2:] },
		"rest":  func(left int) int { return 30 - left },
		"about": func(v view, data any) view { v.Data = data; return v },
		"panel": func(view, string) (template.HTML, error) { return "", nil }, // of each page, below
	}).ParseFS(files, "templates/layout.html", "templates/part-*.html", "templates/panel-*.html"))
	found, err := files.ReadDir("templates")
	if err != nil {
		panic(err)
	}
	all := make(map[string]*template.Template)
	for _, f := range found {
		name, ok := strings.CutPrefix(f.Name(), "page-")
		if !ok {
			continue
		}
		page := template.Must(template.Must(base.Clone()).ParseFS(files, path.Join("templates", f.Name())))
		page.Funcs(template.FuncMap{"panel": func(v view, name string) (template.HTML, error) {
			var b bytes.Buffer
			err := page.ExecuteTemplate(&b, "panel-"+name, v)
			return template.HTML(b.String()), err
		}})
		all[strings.TrimSuffix(name, ".html")] = page
	}
	return all
}()

var (
	script           = template.JS(mustRead("static/live.js"))
	stylePath, style = web.Style(mustRead("static/style.css"))
)

func mustRead(name string) []byte {
	b, err := files.ReadFile(name)
	if err != nil {
		panic(err)
	}
	return b
}

func (s *Site) renderPage(w http.ResponseWriter, r *http.Request, status int, v view) {
	v.Nonce, v.Style, v.Script = rand.Text(), stylePath, script
	v.CSRF = s.csrf.Token(ensureBrowserCookie(w, r))
	if h := s.visitorHome(r); h != nil && v.Pane != "" && v.Said.Text == "" {
		v.Said = h.currentFlash(v.Pane)
	}
	frames := "frame-src 'none'"
	if v.Frame {
		frames = "frame-src 'self'"
	}
	page := web.Page{Template: pages[v.Page], Data: v, Nonce: v.Nonce, Policy: "connect-src 'self'; form-action 'self'; " + frames + "; frame-ancestors 'self'"}
	if err := page.Write(w, status); err != nil {
		s.log.Error("drawing a page", "page", v.Page, "error", err)
	}
}

// visitorHome returns nil if the visitor has no home yet.
func (s *Site) visitorHome(r *http.Request) *home {
	c, err := r.Cookie(browserCookie)
	if err != nil {
		return nil
	}
	return s.homes.findByCookie(c.Value)
}
