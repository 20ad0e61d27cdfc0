package demo

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func body(t *testing.T, r *http.Response) string {
	t.Helper()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// TestAppPasswordsNeedASecondFactor: the password alone is not enough to make one.
func TestAppPasswordsNeedASecondFactor(t *testing.T) {
	s, h := newSite(t)
	post := func(x session) *http.Response {
		w := httptest.NewRecorder()
		s.sessions.begin(w, httptest.NewRequest(http.MethodGet, "/", nil), x)
		form := url.Values{"csrf": {s.csrf.Token(ours)}, "name": {"Mail"}}
		return ask(s, http.MethodPost, "/account/app_passwords/create", ours, form,
			func(r *http.Request) { r.AddCookie(w.Result().Cookies()[0]) })
	}
	account := h.person.Account
	first := "sign in with a code first"
	for _, c := range []struct {
		name     string
		x        session
		to, said string
	}{
		{"not signed in", session{account: account}, "/mac", ""},
		{"another's", session{account: "another", signedIn: true, provedAt: time.Now()}, "/mac", ""},
		{"only the password", session{account: account, signedIn: true}, "/account", first},
		{"an old code", session{account: account, signedIn: true, provedAt: time.Now().Add(-freshProofMaxAge)}, "/account", first},
		{"a code", session{account: account, signedIn: true, provedAt: time.Now()}, "/account", "right now"}, // no node answers
	} {
		h.setFlash(paneAccount, flash{})
		to := post(c.x).Header.Get("Location")
		said := h.currentFlash(paneAccount).Text
		if to != c.to || (c.said == "") != (said == "") || !strings.Contains(said, c.said) {
			t.Errorf("%s: to %q, said %q", c.name, to, said)
		}
	}
}

func TestFormOfAppPasswords(t *testing.T) {
	for text, want := range map[string]bool{
		"abcd-efgh-ijkm-npqr": true, "ABCD EFGH IJKM NPQR": true, "abcdefghijkmnpqr": true,
		"abcd-efgh-ijkm-npq": false, "amber-basil-cedar123456": false, "abcdefghijkmnpq1": false, "abcdefghijkmnpql": false,
		"äbcd-efgh-ijkm-npq": false, "": false,
	} {
		if got := looksLikeAppPassword(text); got != want {
			t.Errorf("%q: %v", text, got)
		}
	}
}

// TestPasswordAloneOpensNothing: if no node says that protection is off, the password is not enough.
func TestPasswordAloneOpensNothing(t *testing.T) {
	s, h := newSite(t)
	form := url.Values{"csrf": {s.csrf.Token(ours)}, "account": {h.person.Account}, "password": {h.person.Password}}
	got := ask(s, http.MethodPost, "/mac/password", ours, form)
	for _, c := range got.Cookies() {
		if c.Name == sessionCookie {
			t.Error("there is a session")
		}
	}
	ask(s, http.MethodPost, "/legacy", ours, form)
	if said := h.currentFlash(paneMac); !said.Bad || !strings.Contains(said.Text, "right now") {
		t.Errorf("older software: %q", said.Text)
	}
}

func TestReasonsAreWords(t *testing.T) {
	for reason, want := range map[string]string{
		"version_below_minimum": "OS X 10.9 is older than 10.11.", "platform_not_listed": "not known",
		"version_not_readable": "can't be read", "class_excluded": "Accounts like this one",
	} {
		got := describeIneligibleReason(reason, &wire.Device{Platform: "OS X", SystemVersion: "10.9"}, "10.11")
		if !strings.Contains(got, want) {
			t.Errorf("%s: %q", reason, got)
		}
	}
}
