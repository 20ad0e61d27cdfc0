package site

import (
	"regexp"
	"strings"
)

var (
	// A link to a file, to an authenticator app or into the same page leads nowhere.
	wayOnPattern      = regexp.MustCompile(`<a\b[^>]*\bhref="(?:/|https?:)|<a id="onward"|<form\b[^>]*>(?s:.*?)<button\b`)
	mainActionPattern = regexp.MustCompile(`<(?:a|button)\b[^>]*\bclass="(?:button )?main"`)
	// The other pages have one main action. On these, people read, choose, wait or scan, or the page leads on by itself.
	pagesWithoutMainAction = map[string]bool{
		"account": true, "device-setup": true, "first-phone": true, "history": true, "onward": true, "recovery": true,
	}
)

// checkWayOn fails the test for a page of the portal that is a dead end, or that has several main actions. It goes by the markup, so it
// holds in each language.
func (p *Page) checkWayOn() {
	t := p.Browser.Site.T
	t.Helper()
	if p.Name() == "" {
		return
	}
	content := p.content()
	switch mainActions := len(mainActionPattern.FindAllString(content, -1)); {
	case !wayOnPattern.MatchString(content):
		t.Errorf("no link and no button leads on from %v", p)
	case mainActions > 1, mainActions == 0 && !pagesWithoutMainAction[p.Name()]:
		t.Errorf("%d main actions are on %v", mainActions, p)
	case strings.Contains(content, "ZgotmplZ"): // html/template has refused an address
		t.Errorf("a link is broken on %v", p)
	}
}

var (
	invalidFieldPattern = regexp.MustCompile(`<input\b[^>]*aria-invalid="true"[^>]*>`)
	errorAtFieldPattern = regexp.MustCompile(
		`(?s)id="said".*?</(?:p|div)>\s*(?:<div class="six">|<p class="beside">\s*)?<input\b[^>]*aria-describedby="said`)
)

// checkErrorPlace fails the test for a page that has its message twice, or a field that is marked as invalid without
// the message directly above it.
func (p *Page) checkErrorPlace() {
	t := p.Browser.Site.T
	t.Helper()
	switch content := p.content(); {
	case strings.Count(p.HTML, `id="said"`) > 1:
		t.Errorf("the message is twice on %v", p)
	case invalidFieldPattern.MatchString(content) && !errorAtFieldPattern.MatchString(content):
		t.Errorf("the error isn't at its field on %v", p)
	}
}
