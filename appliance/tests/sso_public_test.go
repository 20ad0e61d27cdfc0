package tests

import (
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"net/url"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

const publicClientTable = `[[oidc.clients]]
id = "kubectl"
ask_password = true
public = true
redirect_uris = ["http://127.0.0.1/callback", "com.example.app:/callback"]
token_minutes = 480
`

func TestPublicClientNeedsPKCEAndAClick(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{enrolWithPassword: true, portalTables: func(*rig.Directory) string { return publicClientTable }})
	app, _ := s.enrolApp(s.invite("ann"))
	challenge := sha256.Sum256([]byte(codeVerifier))
	request := fields{
		"redirect_uri":   "http://127.0.0.1:49152/callback", // nothing is sent there
		"code_challenge": base64.RawURLEncoding.EncodeToString(challenge[:]), "code_challenge_method": "S256",
	}
	redeem := func(last *page, verifier string) jsonAnswer {
		return s.callBackChannel(backChannelCall{path: "/oidc/token", form: url.Values{
			"grant_type": {"authorization_code"}, "client_id": {"kubectl"}, "code": last.readRedirect()["code"],
			"redirect_uri": {request["redirect_uri"]}, "code_verifier": {verifier},
		}})
	}
	s.newBrowser().authorise("kubectl", request).enterSSOPassword("bob").requireText("You have no second factor yet")

	b := s.newBrowser()
	last := b.authorise("kubectl", request).enterSSOPassword("ann").enterCode(app.nextCode())
	if answer := redeem(last, ""); answer.readText("error") != "invalid_grant" {
		t.Errorf("the code alone gets %v", answer)
	}
	got := s.verifyTokens(redeem(last, codeVerifier))
	if life := got.claims["exp"].(float64) - got.claims["iat"].(float64); life != 480*60 {
		t.Errorf("the token lasts %v seconds", life)
	}

	request["redirect_uri"] = "com.example.app:/callback"
	question := b.authorise("kubectl", request, fields{"login_hint": "bob"}).requireName("confirmation").requireText("kubectl")
	s.verifyTokens(redeem(question.submit("/oidc/confirm", nil), codeVerifier))
	for want, refusal := range map[string]*page{
		"invalid_request":      b.authorise("kubectl", request, fields{"code_challenge": "", "code_challenge_method": ""}),
		"interaction_required": b.authorise("kubectl", request, fields{"prompt": "none"}),
		"access_denied":        question.submit("/oidc/confirm", fields{"cancel": "yes"}),
	} {
		if answer := refusal.readRedirect(); answer.Get("error") != want || answer.Has("code") {
			t.Errorf("want %s, got %v", want, answer)
		}
	}

	s.clock.advance(7 * time.Hour)
	before := s.askUserinfo(got.access)
	b.logOut()
	if after := s.askUserinfo(got.access); before.status != http.StatusOK || after.status != http.StatusUnauthorized {
		t.Errorf("userinfo answers %v, and after the logout %v", before, after)
	}
	question.submit("/oidc/confirm", nil).requireName("sso-password")
}
