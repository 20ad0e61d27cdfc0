package portal

import (
	"net/http"
	"time"

	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/texts"
)

const (
	// languageCookie has the tag of a language that an application or the directory has chosen for the pages that follow.
	languageCookie = "language"
	languageLife   = time.Hour
)

// languageOf returns the language in which a request is answered.
func (p *site) languageOf(r *http.Request) texts.Language {
	return p.chooseLanguage(p.readLanguageCookie(r), r.Header.Get("Accept-Language")).InZone(p.readZone(r))
}

// readLanguageCookie returns the language tag in the request's cookie.
// The last cookie wins, because setLanguageCookie may have added it to this request.
func (p *site) readLanguageCookie(r *http.Request) (tag string) {
	for _, cookie := range r.CookiesNamed(p.guard.CookieName(languageCookie)) {
		tag = cookie.Value
	}
	return tag
}

func (p *site) setLanguageCookie(w http.ResponseWriter, r *http.Request, tag string) {
	if tag != p.readLanguageCookie(r) {
		r.AddCookie(p.setCookie(w, languageCookie, tag, languageLife))
	}
}

// followUILocales puts an application's languages before the browser's. An application without any ends the choice of an earlier one.
func (p *site) followUILocales(w http.ResponseWriter, r *http.Request, uiLocales string) {
	l, _ := p.Texts.Match(uiLocales)
	p.setLanguageCookie(w, r, l.Tag)
}

// followDirectoryLanguage takes a person's preferred language if neither an application nor the browser asks for one that is offered.
// Call it only after their password was checked: otherwise the language would tell that the name exists.
func (p *site) followDirectoryLanguage(w http.ResponseWriter, r *http.Request, person directory.Person) {
	_, suitsBrowser := p.Texts.Match(r.Header.Get("Accept-Language"))
	if l, found := p.Texts.Match(person.Language); found && !suitsBrowser && p.readLanguageCookie(r) == "" {
		p.setLanguageCookie(w, r, l.Tag)
	}
}

// nameOwnService returns what the log calls the portal's own pages. naming.TranslateService translates it for readers.
func nameOwnService() string { return texts.English().Text("account.title") }
