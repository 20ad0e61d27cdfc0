package tests

import (
	"cmp"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"strongroom.internal/tests/rig"
)

// browser keeps the portal's cookies. Each browser has an address of its own, so that it has its own rate limits.
type browser struct {
	site    *site
	address string
	server  string // the URL to which it sends requests; empty: the portal's
	cookies map[string]string
	lasting map[string]bool // the names of the cookies that outlast a restart

	acceptLanguage string // what it asks for
	language       string // in which its pages must be; empty: they aren't checked, and tests read them as English

	ticksTrust bool // the person chooses "Trust this browser" wherever a form offers it
}

func (s *site) newBrowser() *browser {
	s.browserCount++
	address := fmt.Sprintf("10.0.%d.%d", s.browserCount/256%256, s.browserCount%256)
	return &browser{
		site: s, address: address, cookies: map[string]string{}, lasting: map[string]bool{},
		acceptLanguage: s.config.language, language: s.config.language,
	}
}

// clone returns another browser with a copy of the cookies.
func (b *browser) clone() *browser {
	other := b.site.newBrowser()
	other.server = b.server
	other.cookies = maps.Clone(b.cookies)
	other.lasting = maps.Clone(b.lasting)
	return other
}

// restart closes the browser and opens it again. It forgets the cookies that have no lifetime.
func (b *browser) restart() {
	maps.DeleteFunc(b.cookies, func(name, _ string) bool { return !b.lasting[name] })
}

func (b *browser) get(path string) *page {
	b.site.t.Helper()
	return b.send(http.MethodGet, path, nil)
}

// post sends any fields. page.submit sends those of a form.
func (b *browser) post(path string, fields url.Values) *page {
	b.site.t.Helper()
	return b.send(http.MethodPost, path, fields)
}

// send follows the portal's redirects.
func (b *browser) send(method, path string, fields url.Values) *page {
	t := b.site.t
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, cmp.Or(b.server, b.site.portalURL)+path, strings.NewReader(fields.Encode()))
	rig.Check(t, err)
	if method == http.MethodPost {
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	return b.sendRequest(request)
}

// sendRequest adds the browser's address and cookies.
func (b *browser) sendRequest(request *http.Request) *page {
	t := b.site.t
	t.Helper()
	request.Header.Set("X-Forwarded-For", b.address)
	request.Header.Set("Accept-Language", b.acceptLanguage)
	for name, value := range b.cookies {
		request.AddCookie(&http.Cookie{Name: name, Value: value})
	}
	response, err := b.site.web.Do(request)
	rig.Check(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	rig.Check(t, err)

	for _, cookie := range response.Cookies() {
		b.cookies[cookie.Name] = cookie.Value
		b.lasting[cookie.Name] = cookie.MaxAge > 0
		if cookie.MaxAge < 0 {
			delete(b.cookies, cookie.Name)
		}
	}
	if location := response.Header.Get("Location"); strings.HasPrefix(location, "/") {
		return b.get(location)
	}
	shown := &page{browser: b, address: request.URL.RequestURI(), status: response.StatusCode, header: response.Header, html: string(body)}
	if strings.HasPrefix(request.URL.String(), b.site.portalURL+"/") {
		shown.checkWayOn()
		shown.checkLanguage()
	}
	return shown
}

// page is what a browser shows. Its forms can be sent any number of times, as after the Back button.
type page struct {
	browser *browser
	address string // after all redirects
	status  int
	header  http.Header
	html    string
}

var (
	pageNamePattern = regexp.MustCompile(`<body class="p-([\w-]+)`)
	markupPattern   = regexp.MustCompile(`(?s)<script.*?</script>|<[^>]*>`)
	controlPattern  = regexp.MustCompile(`<(input|button)\b([^>]*)>`)
)

// reload asks for the page's address again, as Back and a second tab do too.
func (p *page) reload() *page {
	p.browser.site.t.Helper()
	return p.browser.get(p.address)
}

// name is that of the page's template, such as password, step, account, enrol or note.
func (p *page) name() string { return findGroup(pageNamePattern, p.html) }

// content is the markup of the element main; empty if there is none.
func (p *page) content() string {
	start, end := strings.Index(p.html, "<main"), strings.LastIndex(p.html, "</main>")
	if start < 0 || end < start {
		return ""
	}
	return p.html[start:end]
}

// text is what the person reads, in one line.
func (p *page) text() string { return stripMarkup(p.content()) }

func (p *page) String() string {
	return fmt.Sprintf("the page %q with status %d: %.300s", p.name(), p.status, p.text())
}

// shows takes English words, whatever the page's language is.
func (p *page) shows(words string) bool {
	shown := p.text()
	return slices.ContainsFunc(translate(words, p.browser.language), func(text string) bool { return strings.Contains(shown, text) })
}

// requireText ends the test unless the page shows a text.
func (p *page) requireText(text string) *page {
	p.browser.site.t.Helper()
	if !p.shows(text) {
		p.browser.site.t.Fatalf("%q is not on %v", text, p)
	}
	return p
}

// requireName ends the test if this is another page.
func (p *page) requireName(name string) *page {
	p.browser.site.t.Helper()
	if p.name() != name {
		p.browser.site.t.Fatalf("want the page %q, got %v", name, p)
	}
	return p
}

// readElement returns the text of the element with a tag and an id; empty if there is none.
func (p *page) readElement(tag, id string) string {
	pattern := regexp.MustCompile(fmt.Sprintf(`(?s)<%s\b[^>]*\bid="%s"[^>]*>(.*?)</%[1]s>`, tag, id))
	return stripMarkup(findGroup(pattern, p.html))
}

// form is one form of a page.
type form struct {
	action         string
	passkeyOptions string     // JSON for the browser's WebAuthn call
	hidden         url.Values // the fields that are sent as they are
	inputs         []string   // the names of the fields that the person or a script fills in
	buttons        url.Values
}

func (p *page) forms() (all []form) {
	for _, markup := range strings.Split(p.html, "<form")[1:] {
		markup, _, _ = strings.Cut(markup, "</form>")
		attributes, content, _ := strings.Cut(markup, ">")
		f := form{
			action:         readAttribute(attributes, "action"),
			passkeyOptions: readAttribute(attributes, "data-passkey"),
			hidden:         url.Values{},
			buttons:        url.Values{},
		}
		for _, control := range controlPattern.FindAllStringSubmatch(content, -1) {
			name, value := readAttribute(control[2], "name"), readAttribute(control[2], "value")
			switch {
			case control[1] == "button":
				f.buttons.Add(name, value)
			case readAttribute(control[2], "type") == "hidden" && value != "":
				f.hidden.Set(name, value)
			default:
				f.inputs = append(f.inputs, name)
			}
		}
		all = append(all, f)
	}
	return all
}

// fields are the names and values that a person types, or chooses with a button.
type fields map[string]string

func (f form) takes(entered fields) bool {
	for name, value := range entered {
		isOffered := slices.Contains(f.inputs, name) || slices.Contains(f.buttons[name], value) || f.hidden.Get(name) == value
		if !isOffered {
			return false
		}
	}
	return true
}

// findForm returns the first form with an action that takes all the fields.
func (p *page) findForm(action string, entered fields) (form, bool) {
	for _, f := range p.forms() {
		if f.action == action && f.takes(entered) {
			return f, true
		}
	}
	return form{}, false
}

func (p *page) hasForm(action string, entered fields) bool {
	_, found := p.findForm(action, entered)
	return found
}

// submit sends the form that findForm finds, and ends the test if there is none.
func (p *page) submit(action string, entered fields) *page {
	p.browser.site.t.Helper()
	f, found := p.findForm(action, entered)
	if !found {
		p.browser.site.t.Fatalf("no form for %s takes %v on %v", action, entered, p)
	}
	values := f.fillIn(entered)
	if p.browser.ticksTrust && strings.Contains(p.html, `name="trust"`) { // a script copies the page's one box into each form
		values.Set("trust", "yes")
	}
	return p.browser.post(action, values)
}

func (f form) fillIn(entered fields) url.Values {
	values := maps.Clone(f.hidden)
	for name, value := range entered {
		values.Set(name, value)
	}
	return values
}

func readAttribute(attributes, name string) string {
	_, rest, _ := strings.Cut(attributes, " "+name+`="`)
	value, _, _ := strings.Cut(rest, `"`)
	return html.UnescapeString(value)
}

func stripMarkup(markup string) string {
	return strings.Join(strings.Fields(html.UnescapeString(markupPattern.ReplaceAllString(markup, " "))), " ")
}

// findGroup returns the first group of the first match; empty if there is none.
func findGroup(pattern *regexp.Regexp, text string) string {
	if found := pattern.FindStringSubmatch(text); found != nil {
		return found[1]
	}
	return ""
}
