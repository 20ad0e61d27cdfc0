package portal

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/brand"
)

func newPortal(t *testing.T, secret string) *Portal {
	t.Helper()
	p, err := New(Config{URL: "https://2fa.acme.example/", Company: "ACME", Help: "us", Secret: wire.NewSecret(secret)})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestProofRecordEndsWithItsCredential(t *testing.T) {
	then := time.Unix(1e9, 0)
	record := proofRecord{By: map[string]int64{"codes": then.UnixMilli()}}
	for what, change := range map[string]func(*wire.Account){
		"":                     func(*wire.Account) {},
		"account suspended":    func(a *wire.Account) { a.SuspendedAt = then },
		"partial reset":        func(a *wire.Account) { a.Invitation = &wire.Invitation{Reset: true, ReadyAt: then} },
		"credential suspended": func(a *wire.Account) { a.Credentials[0].State = wire.StateSuspended },
		"credential removed":   func(a *wire.Account) { a.Credentials = nil },
		"keys only":            func(a *wire.Account) { a.Protection.KeysOnly = true },
		"another generation":   func(a *wire.Account) { a.Credentials[0].Generation = "next" },
		"new backup codes":     func(a *wire.Account) { a.Credentials[0].AddedAt = then.Add(time.Hour) },
	} {
		a := &wire.Account{Account: "ann", Credentials: []wire.Credential{{ID: "codes", State: wire.StateActive, AddedAt: then}}}
		if change(a); record.isValidFor(a) != (what == "") {
			t.Errorf("%q: the proof is valid: %v", what, record.isValidFor(a))
		}
	}
}

func TestConfigProblemsNameTheirKeys(t *testing.T) {
	for _, url := range []string{"", "http://2fa.acme.example", "https://acme.example/2fa", "https://me@acme.example", "https://acme.example?x"} {
		got := fmt.Sprint(Config{URL: url, Company: "A: B", Brand: brand.Brand{Logo: []byte("text"), Accent: "red"}, StripDomains: []string{"@acme"}}.Problems())
		for _, key := range []string{"url:", "company:", "help:", "logo_file:", "accent_colour:", "strip_domains:"} {
			if !strings.Contains(got, key) {
				t.Errorf("%q: %s is not among %s", url, key, got)
			}
		}
	}
}

func TestCookiesOverHTTPSBelongToTheHost(t *testing.T) {
	w := httptest.NewRecorder()
	newPortal(t, "ours").ServeHTTP(w, httptest.NewRequest(http.MethodGet, "https://2fa.acme.example/veto", nil))
	cookies := w.Result().Cookies()
	if len(cookies) != 2 { // the browser's id, and its spare
		t.Errorf("the cookies are %v", cookies)
	}
	for _, c := range cookies {
		if !strings.HasPrefix(c.Name, "__Host-") || !c.Secure || !c.HttpOnly || c.SameSite != http.SameSiteNoneMode {
			t.Errorf("a cookie is %v", c)
		}
	}
	if policy := w.Header().Get("Content-Security-Policy"); !strings.Contains(policy, "frame-ancestors 'none'; form-action 'self';") {
		t.Errorf("the policy is %s", policy)
	}
}
