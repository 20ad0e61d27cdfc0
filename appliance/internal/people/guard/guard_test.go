package guard

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"strongroom.internal/api/wire"
)

func newGuard(secret string) *Guard {
	return New(Config{Site: "portal", Secret: wire.NewSecret(secret)})
}

func TestSealHoldsForOnePurposeSecretAndTime(t *testing.T) {
	g, soon := newGuard("ours"), time.Now().Add(time.Hour)
	var got string
	if !newGuard("ours").Unseal("step", g.Seal("step", soon, "ann"), &got) || got != "ann" {
		t.Errorf("another instance reads %q", got)
	}
	for what, text := range map[string]string{
		"another purpose": g.Seal("session", soon, "ann"), "another secret": newGuard("theirs").Seal("step", soon, "ann"),
		"another site": New(Config{Site: "other", Secret: wire.NewSecret("ours")}).Seal("step", soon, "ann"),
		"too old":      g.Seal("step", time.Now(), "ann"), "cut": g.Seal("step", soon, "ann")[4:], "empty": "",
	} {
		if g.Unseal("step", text, &got) {
			t.Errorf("%s: it opens", what)
		}
	}
}

func TestFormCountsOnlyWithTheTokenOfItsBrowser(t *testing.T) {
	g := newGuard("ours")
	openPage := func(site *Guard, cookies []*http.Cookie) (token string, set []*http.Cookie) {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
		for _, c := range cookies {
			r.AddCookie(c)
		}
		return site.FormToken(w, r), w.Result().Cookies()
	}
	ownToken, ownCookies := openPage(g, nil)
	strangersToken, _ := openPage(g, nil)
	otherSitesToken, _ := openPage(New(Config{Site: "other", Secret: wire.NewSecret("ours")}), ownCookies)
	for what, c := range map[string]struct {
		token   string
		cookies []*http.Cookie
		want    error
	}{
		"its own token":               {ownToken, ownCookies, nil},
		"no token":                    {"", ownCookies, ErrForeignForm},
		"another browser's token":     {strangersToken, ownCookies, ErrForeignForm},
		"another site's token":        {otherSitesToken, ownCookies, ErrForeignForm},
		"a token without its cookies": {ownToken, nil, ErrForeignForm},
	} {
		r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(url.Values{"csrf": {c.token}}.Encode()))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		for _, cookie := range c.cookies {
			r.AddCookie(cookie)
		}
		if err := g.ReadForm(httptest.NewRecorder(), r); !errors.Is(err, c.want) {
			t.Errorf("a form with %s: %v, want %v", what, err, c.want)
		}
	}
}

func TestLimitsCountOnlyWrongPasswords(t *testing.T) {
	synctest.Test(t, checkLimitsCountOnlyWrongPasswords)
}

func checkLimitsCountOnlyWrongPasswords(t *testing.T) {
	g := newGuard("ours")
	r := httptest.NewRequest(http.MethodPost, "/", nil)
	try := func(name string) (func(), bool) {
		return g.ChargePassword(httptest.NewRecorder(), r, name)
	}
	for i := range 2000 { // the staff behind one address; every third mistypes once
		name := fmt.Sprint("person", i)
		if i%3 == 0 {
			try(name)
		}
		refund, ok := try(name)
		if !ok {
			t.Fatalf("%s is refused", name)
		}
		refund()
	}
	wrong := 0
	for _, ok := try("ann"); ok && wrong < 100; _, ok = try("ann") {
		wrong++
	}
	if wrong != 10 {
		t.Errorf("%d wrong passwords were tried", wrong)
	}
	time.Sleep(time.Minute) // on the clock of synctest
	if _, ok := try("ann"); !ok {
		t.Error("the limit doesn't end")
	}
	w := httptest.NewRecorder()
	g.RememberName(w, r, "Ann")
	r.AddCookie(w.Result().Cookies()[0])
	if _, ok := try("ann"); !ok {
		t.Error("a stranger keeps her own browser out")
	}
}

func TestRenewalEndsTheFormsOfOnlyThatBrowser(t *testing.T) {
	g := newGuard("ours")
	visit := httptest.NewRequest(http.MethodGet, "/", nil)
	former := g.FormToken(httptest.NewRecorder(), visit)
	strangers := g.FormToken(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))

	answer := httptest.NewRecorder()
	g.RenewBrowser(answer, visit)
	current := g.FormToken(answer, visit)

	for token, want := range map[string]error{current: nil, former: ErrFormerForm, strangers: ErrForeignForm} {
		r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(url.Values{"csrf": {token}}.Encode()))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		for _, cookie := range answer.Result().Cookies() {
			ReplaceCookie(r, cookie)
		}
		if err := g.ReadForm(httptest.NewRecorder(), r); !errors.Is(err, want) {
			t.Errorf("a form gets %v, want %v", err, want)
		}
	}
}
