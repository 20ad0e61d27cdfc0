package journeys

import (
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"net/url"
	"testing"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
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
	s := site.Start(t, site.Config{EnrolWithPassword: true, PortalTables: func(*rig.Directory) string {
		return publicClientTable
	}})
	app, _ := s.EnrolApp(s.Invite("ann"))
	challenge := sha256.Sum256([]byte(site.CodeVerifier))
	request := site.Fields{
		"redirect_uri":   "http://127.0.0.1:49152/callback", // nothing is sent there
		"code_challenge": base64.RawURLEncoding.EncodeToString(challenge[:]), "code_challenge_method": "S256",
	}
	redeem := func(last *site.Page, verifier string) site.JSONAnswer {
		return s.CallBackChannel(site.BackChannelCall{Path: "/oidc/token", Form: url.Values{
			"grant_type": {"authorization_code"}, "client_id": {"kubectl"}, "code": last.ReadRedirect()["code"],
			"redirect_uri": {request["redirect_uri"]}, "code_verifier": {verifier},
		}})
	}
	s.NewBrowser().Authorise("kubectl", request).EnterSSOPassword("bob").RequireText("You have no second factor yet")

	b := s.NewBrowser()
	last := b.Authorise("kubectl", request).EnterSSOPassword("ann").EnterCode(app.NextCode())
	if answer := redeem(last, ""); answer.ReadText("error") != "invalid_grant" {
		t.Errorf("the code alone gets %v", answer)
	}
	got := s.VerifyTokens(redeem(last, site.CodeVerifier))
	if life := got.Claims["exp"].(float64) - got.Claims["iat"].(float64); life != 480*60 {
		t.Errorf("the token lasts %v seconds", life)
	}

	request["redirect_uri"] = "com.example.app:/callback"
	question := b.Authorise("kubectl", request, site.Fields{"login_hint": "bob"}).
		RequireName("confirmation").RequireText("kubectl")
	s.VerifyTokens(redeem(question.Submit("/oidc/confirm", nil), site.CodeVerifier))
	for want, refusal := range map[string]*site.Page{
		"invalid_request":      b.Authorise("kubectl", request, site.Fields{"code_challenge": "", "code_challenge_method": ""}),
		"interaction_required": b.Authorise("kubectl", request, site.Fields{"prompt": "none"}),
		"access_denied":        question.Submit("/oidc/confirm", site.Fields{"cancel": "yes"}),
	} {
		if answer := refusal.ReadRedirect(); answer.Get("error") != want || answer.Has("code") {
			t.Errorf("want %s, got %v", want, answer)
		}
	}

	s.Clock.Advance(7 * time.Hour)
	before := s.AskUserinfo(got.Access)
	b.LogOut()
	if after := s.AskUserinfo(got.Access); before.Status != http.StatusOK || after.Status != http.StatusUnauthorized {
		t.Errorf("userinfo answers %v, and after the logout %v", before, after)
	}
	question.Submit("/oidc/confirm", nil).RequireText("This page is no longer shown")
}
