//go:build e2e

package main

import (
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

// signInToWiki enrols hal with the printed link, and expects the token that the portal's module has signed.
func (c printedCompany) signInToWiki(t *testing.T) {
	t.Helper()
	browser := newFormBrowser(t, c.halsLink)
	browser.submit(c.portal+"invitation", url.Values{"link": {c.halsLink}})
	seed := strings.ToUpper(strings.ReplaceAll(browser.findOnPage(`id="seed">([^<]+)`), " ", ""))
	browser.submit(c.portal+"enrol", url.Values{"code": {rig.TOTP(t, seed, time.Now())}})

	browser = newFormBrowser(t, c.wiki)
	browser.submit(c.portal+"oidc/password", url.Values{"user": {"hal"}, "password": {c.halsPassword}, "cancel": nil})
	browser.submit(c.portal+"step/code", url.Values{"code": {rig.TOTP(t, seed, time.Now().Add(30*time.Second))}})
	page := readBody(t)(browser.Get(browser.findOnPage(`id="onward" href="([^"]+)`)))
	if !strings.Contains(page, "ACME Wiki") || !strings.Contains(html.UnescapeString(page), `"preferred_username": "hal"`) {
		t.Errorf("the wiki shows:\n%s", page)
	}
	if page := readBody(t)(browser.Get(c.portal)); !strings.Contains(page, `id="sign-out"`) {
		t.Errorf("after the wiki, the portal shows:\n%s", page)
	}
}

// expectDrillAndNames checks the last two steps of the tour: the console's status, and the auditor's report.
func expectDrillAndNames(t *testing.T, dir string) {
	t.Helper()
	status := rig.Shell(t, dir, "bin/strongroom cluster status --client-config run/demo/acme-auditor.toml --output json")
	if !strings.Contains(status, `"proved"`) || strings.Contains(status, `"critical"`) {
		t.Errorf("the console would open with an alarm:\n%s", status)
	}

	report := rig.Shell(t, dir, "sh run/demo/report.sh && cat run/demo/report.html")
	if !strings.Contains(report, "olga") {
		t.Error("the auditor's report doesn't name olga")
	}
}

func (b *formBrowser) findOnPage(pattern string) (group string) {
	b.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(b.page)
	if found == nil {
		b.t.Fatalf("%s isn't on:\n%s", pattern, b.page)
	}
	return html.UnescapeString(found[1])
}
