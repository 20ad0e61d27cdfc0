package site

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

// Browser keeps the portal's cookies. Each browser has an address of its own, so that it has its own rate limits.
type Browser struct {
	Site    *Site
	Address string
	Server  string // the URL to which it sends requests; empty: the portal's
	Cookies map[string]string
	lasting map[string]bool // the names of the cookies that outlast a restart

	AcceptLanguage string // what it asks for
	Language       string // in which its pages must be; empty: they aren't checked, and tests read them as English

	TicksTrust bool // the person chooses "Trust this browser" wherever a form offers it
}

func (s *Site) NewBrowser() *Browser {
	s.BrowserCount++
	address := fmt.Sprintf("10.0.%d.%d", s.BrowserCount/256%256, s.BrowserCount%256)
	return &Browser{
		Site: s, Address: address, Cookies: map[string]string{}, lasting: map[string]bool{},
		AcceptLanguage: s.Config.Language, Language: s.Config.Language,
	}
}

// Clone returns another browser with a copy of the cookies.
func (b *Browser) Clone() *Browser {
	other := b.Site.NewBrowser()
	other.Server = b.Server
	other.Cookies = maps.Clone(b.Cookies)
	other.lasting = maps.Clone(b.lasting)
	return other
}

// Restart closes the browser and opens it again. It forgets the cookies that have no lifetime.
func (b *Browser) Restart() {
	maps.DeleteFunc(b.Cookies, func(name, _ string) bool { return !b.lasting[name] })
}

func (b *Browser) Get(path string) *Page {
	b.Site.T.Helper()
	return b.Send(http.MethodGet, path, nil)
}

// Post sends any fields. page.submit sends those of a form.
func (b *Browser) Post(path string, fields url.Values) *Page {
	b.Site.T.Helper()
	return b.Send(http.MethodPost, path, fields)
}

// Send follows the portal's redirects.
func (b *Browser) Send(method, path string, fields url.Values) *Page {
	t := b.Site.T
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method,
		cmp.Or(b.Server, b.Site.PortalURL)+path, strings.NewReader(fields.Encode()))
	rig.Check(t, err)
	if method == http.MethodPost {
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	return b.sendRequest(request)
}

// sendRequest adds the browser's address and cookies.
func (b *Browser) sendRequest(request *http.Request) *Page {
	t := b.Site.T
	t.Helper()
	request.Header.Set("X-Forwarded-For", b.Address)
	request.Header.Set("Accept-Language", b.AcceptLanguage)
	for name, value := range b.Cookies {
		request.AddCookie(&http.Cookie{Name: name, Value: value})
	}
	response, err := b.Site.Web.Do(request)
	rig.Check(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	rig.Check(t, err)

	for _, cookie := range response.Cookies() {
		b.Cookies[cookie.Name] = cookie.Value
		b.lasting[cookie.Name] = cookie.MaxAge > 0
		if cookie.MaxAge < 0 {
			delete(b.Cookies, cookie.Name)
		}
	}
	if location := response.Header.Get("Location"); strings.HasPrefix(location, "/") {
		return b.Get(location)
	}
	shown := &Page{
		Browser: b, Address: request.URL.RequestURI(), Status: response.StatusCode, Header: response.Header,
		HTML: string(body),
	}
	if strings.HasPrefix(request.URL.String(), b.Site.PortalURL+"/") {
		shown.checkWayOn()
		shown.checkErrorPlace()
		shown.checkLanguage()
	}
	return shown
}

// Page is what a browser shows. Its forms can be sent any number of times, as after the Back button.
type Page struct {
	Browser *Browser
	Address string // after all redirects
	Status  int
	Header  http.Header
	HTML    string
}

var (
	pageNamePattern = regexp.MustCompile(`<body class="p-([\w-]+)`)
	markupPattern   = regexp.MustCompile(`(?s)<script.*?</script>|<[^>]*>`)
	controlPattern  = regexp.MustCompile(`<(input|button)\b([^>]*)>`)
)

// Reload asks for the page's address again, as Back and a second tab do too.
func (p *Page) Reload() *Page {
	p.Browser.Site.T.Helper()
	return p.Browser.Get(p.Address)
}

// Name is that of the page's template, such as password, step, account, enrol or note.
func (p *Page) Name() string { return FindGroup(pageNamePattern, p.HTML) }

// hiddenPattern matches the ways to sign in that aren't chosen, and other parts that only a script shows.
var hiddenPattern = regexp.MustCompile(
	`(?s)<section [^>]* hidden>.*?</section>|<li [^>]* hidden>.*?</li>|<p [^>]*data-event[^>]* hidden>.*?</p>`)

// content is the markup of the element main, without its hidden parts; empty if there is none.
func (p *Page) content() string {
	start, end := strings.Index(p.HTML, "<main"), strings.LastIndex(p.HTML, "</main>")
	if start < 0 || end < start {
		return ""
	}
	return hiddenPattern.ReplaceAllString(p.HTML[start:end], "")
}

// Text is what the person reads, in one line.
func (p *Page) Text() string { return stripMarkup(p.content()) }

func (p *Page) String() string {
	return fmt.Sprintf("the page %q with status %d: %.300s", p.Name(), p.Status, p.Text())
}

// Shows takes English words, whatever the page's language is.
func (p *Page) Shows(words string) bool {
	shown := p.Text()
	return slices.ContainsFunc(Translate(words, p.Browser.Language), func(text string) bool {
		return strings.Contains(shown, text)
	})
}

// RequireText ends the test unless the page shows a text.
func (p *Page) RequireText(text string) *Page {
	p.Browser.Site.T.Helper()
	if !p.Shows(text) {
		p.Browser.Site.T.Fatalf("%q is not on %v", text, p)
	}
	return p
}

// RequireName ends the test if this is another page.
func (p *Page) RequireName(name string) *Page {
	p.Browser.Site.T.Helper()
	if p.Name() != name {
		p.Browser.Site.T.Fatalf("want the page %q, got %v", name, p)
	}
	return p
}

// ReadElement returns the text of the element with a tag and an id; empty if there is none.
func (p *Page) ReadElement(tag, id string) string {
	pattern := regexp.MustCompile(fmt.Sprintf(`(?s)<%s\b[^>]*\bid="%s"[^>]*>(.*?)</%[1]s>`, tag, id))
	return stripMarkup(FindGroup(pattern, p.HTML))
}

// Form is one form of a page.
type Form struct {
	action         string
	PasskeyOptions string     // JSON for the browser's WebAuthn call
	Hidden         url.Values // the fields that are sent as they are
	inputs         []string   // the names of the fields that the person or a script fills in
	buttons        url.Values
}

func (p *Page) Forms() (all []Form) {
	for _, markup := range strings.Split(p.HTML, "<form")[1:] {
		markup, _, _ = strings.Cut(markup, "</form>")
		attributes, content, _ := strings.Cut(markup, ">")
		f := Form{
			action:         ReadAttribute(attributes, "action"),
			PasskeyOptions: ReadAttribute(attributes, "data-passkey"),
			Hidden:         url.Values{},
			buttons:        url.Values{},
		}
		for _, control := range controlPattern.FindAllStringSubmatch(content, -1) {
			name, value := ReadAttribute(control[2], "name"), ReadAttribute(control[2], "value")
			switch {
			case control[1] == "button":
				f.buttons.Add(name, value)
			case ReadAttribute(control[2], "type") == "hidden" && value != "":
				f.Hidden.Set(name, value)
			default:
				f.inputs = append(f.inputs, name)
			}
		}
		all = append(all, f)
	}
	return all
}

// Fields are the names and values that a person types, or chooses with a button.
type Fields map[string]string

func (f Form) takes(entered Fields) bool {
	for name, value := range entered {
		isOffered := slices.Contains(f.inputs, name) || slices.Contains(f.buttons[name], value) || f.Hidden.Get(name) == value
		if !isOffered {
			return false
		}
	}
	return true
}

// FindForm returns the first form with an action that takes all the fields.
func (p *Page) FindForm(action string, entered Fields) (Form, bool) {
	for _, f := range p.Forms() {
		if f.action == action && f.takes(entered) {
			return f, true
		}
	}
	return Form{}, false
}

func (p *Page) HasForm(action string, entered Fields) bool {
	_, found := p.FindForm(action, entered)
	return found
}

// Submit sends the form that FindForm finds, and ends the test if there is none.
func (p *Page) Submit(action string, entered Fields) *Page {
	p.Browser.Site.T.Helper()
	f, found := p.FindForm(action, entered)
	if !found {
		p.Browser.Site.T.Fatalf("no form for %s takes %v on %v", action, entered, p)
	}
	values := f.FillIn(entered)
	if p.Browser.TicksTrust && strings.Contains(p.HTML, `name="trust"`) { // a script copies the page's one box into each form
		values.Set("trust", "yes")
	}
	return p.Browser.Post(action, values)
}

func (f Form) FillIn(entered Fields) url.Values {
	values := maps.Clone(f.Hidden)
	for name, value := range entered {
		values.Set(name, value)
	}
	return values
}

func ReadAttribute(attributes, name string) string {
	_, rest, _ := strings.Cut(attributes, " "+name+`="`)
	value, _, _ := strings.Cut(rest, `"`)
	return html.UnescapeString(value)
}

func stripMarkup(markup string) string {
	return strings.Join(strings.Fields(html.UnescapeString(markupPattern.ReplaceAllString(markup, " "))), " ")
}

// FindGroup returns the first group of the first match; empty if there is none.
func FindGroup(pattern *regexp.Regexp, text string) string {
	if found := pattern.FindStringSubmatch(text); found != nil {
		return found[1]
	}
	return ""
}
