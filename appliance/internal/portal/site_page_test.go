package portal

import (
	"html"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func TestPagesRunOnlyTheirOwnScriptsAndAreNotCached(t *testing.T) {
	p := newPortal(t, "ours")
	scriptNonce := regexp.MustCompile(`<script nonce="([^"]+)"`)
	const path = "/veto" // it needs no cluster
	isUsed := map[string]bool{}
	for range 2 {
		w := httptest.NewRecorder()
		p.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "https://2fa.acme.example"+path, nil))
		found := scriptNonce.FindStringSubmatch(w.Body.String())
		if w.Code != http.StatusOK || found == nil {
			t.Fatalf("%s has the status %d, and should have a script:\n%s", path, w.Code, w.Body)
		}

		nonce := html.UnescapeString(found[1])
		if isUsed[nonce] {
			t.Errorf("%s has the nonce of an earlier page", path)
		}
		isUsed[nonce] = true

		policy := w.Header().Get("Content-Security-Policy")
		for _, directive := range []string{"default-src 'none';", "script-src 'nonce-" + nonce + "';"} {
			if !strings.Contains(policy, directive) {
				t.Errorf("the policy of %s lacks %s It is: %s", path, directive, policy)
			}
		}
		if strings.Contains(policy, "unsafe") {
			t.Errorf("the policy of %s has an unsafe source: %s", path, policy)
		}
		for name, want := range map[string]string{"Cache-Control": "no-store", "X-Content-Type-Options": "nosniff"} {
			if got := w.Header().Get(name); got != want {
				t.Errorf("%s has %s: %q, want %q", path, name, got, want)
			}
		}
	}
}
