package oidc

import (
	"net/url"
	"testing"
)

func TestGrantIsRedeemedOnlyWithItsRedirectURIAndVerifier(t *testing.T) {
	const (
		back = "https://app.acme.example/back"
		// RFC 7636, Appendix B
		verifier  = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk"
		challenge = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM"
	)
	for what, c := range map[string]struct {
		challenge, redirectURI, verifier string
		isOrdinary, want                 bool
	}{
		"the right verifier":                   {challenge: challenge, redirectURI: back, verifier: verifier, want: true},
		"another redirect_uri":                 {challenge: challenge, redirectURI: back + "/", verifier: verifier},
		"another verifier":                     {challenge: challenge, redirectURI: back, verifier: verifier + "x"},
		"the challenge as the verifier":        {challenge: challenge, redirectURI: back, verifier: challenge},
		"no verifier":                          {challenge: challenge, redirectURI: back, isOrdinary: true},
		"no PKCE":                              {redirectURI: back},
		"no PKCE, for an ordinary client":      {redirectURI: back, isOrdinary: true, want: true},
		"a verifier whose challenge is absent": {redirectURI: back, verifier: verifier, isOrdinary: true},
	} {
		var g Grant
		g.RedirectURI, g.Challenge, g.AskPassword = back, c.challenge, c.isOrdinary
		if err := g.Redeems(url.Values{"redirect_uri": {c.redirectURI}, "code_verifier": {c.verifier}}); (err == nil) != c.want {
			t.Errorf("with %s, the error is %v", what, err)
		}
	}
}
