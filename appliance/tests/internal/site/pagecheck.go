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
