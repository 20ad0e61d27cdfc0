package helpdesk

import "testing"

func TestSignInLeadsToNoOtherSite(t *testing.T) {
	for text, want := range map[string]string{
		"/proposals/abc?x=1": "/proposals/abc?x=1", "": "/", "*": "/", "//evil.example": "/", "https://evil.example/": "/",
		`/\evil.example`: "/%5Cevil.example", "/\t/evil.example": "/", "javascript:alert(1)": "/",
	} {
		if got := cleanNextPath(text); got != want {
			t.Errorf("%q leads to %q, want %q", text, got, want)
		}
	}
}
