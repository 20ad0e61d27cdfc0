//go:build e2e && interop

package journeys

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// lastReleaseVariable names the program of the last release, to save building it.
const lastReleaseVariable = "STRONGROOM_LAST_RELEASE"

// findLastRelease needs a clone with its history, unless lastReleaseVariable is set.
func findLastRelease(t *testing.T) (program string) {
	if given := os.Getenv(lastReleaseVariable); given != "" {
		return given
	}

	program = filepath.Join(t.TempDir(), "strongroom")
	rig.BuildLastRelease(t, "strongroom", program)
	return program
}

// portalPair is one site, as seen through the portal that issues a code and through the one that redeems it.
type portalPair struct{ issuing, redeeming *site.Site }

func TestInteropPortalsOfTwoReleasesShareCodesAndTokens(t *testing.T) {
	program, s := findLastRelease(t), startSiteWithRefresh(t)
	old, path := writeOtherPortal(s, strings.NewReplacer())
	rig.Start(t, program, "connect", "portal", "--config", path)
	rig.AwaitPort(t, strings.TrimPrefix(old.PortalURL, "http://"))

	for name, pair := range map[string]portalPair{"new-to-old": {s, old}, "old-to-new": {old, s}} {
		checkCodeCrossesReleases(s, pair, name)
		checkCodeIsCheckedAcrossReleases(s, pair, name)
	}
	checkOldPortalPassesTokensOn(s, old)
}

func checkCodeCrossesReleases(s *site.Site, pair portalPair, login string) {
	u := hireMailUser(s, login)
	u.Server = pair.issuing.PortalURL
	form := site.NewTokenRequest(u.Authorise(mailClient, site.AllScopes, withPKCE()).ReadRedirect().Get("code"))
	call := site.BackChannelCall{Path: "/oidc/token", Client: mailClient, Form: form}
	if answer := pair.redeeming.CallBackChannel(call); answer.ReadText("error") != "invalid_grant" {
		s.T.Errorf("%s: the code without its verifier gets %v", login, answer)
	}

	form.Set("code_verifier", site.CodeVerifier)
	got := s.VerifyTokens(pair.redeeming.CallBackChannel(call))
	for _, name := range []string{"sub", "sid", "auth_time", "acr", "amr", "nonce", "groups", "strongroom_entry"} {
		if fmt.Sprint(got.Claims[name]) != fmt.Sprint(u.Tokens.Claims[name]) {
			s.T.Errorf("%s: %s is %v, want %v", login, name, got.Claims[name], u.Tokens.Claims[name])
		}
	}
	if claims := pair.issuing.AskUserinfo(got.Access).Values; claims["sub"] != got.Claims["sub"] {
		s.T.Errorf("%s: userinfo answers %v", login, claims)
	}

	pushed := pair.issuing.NewBrowser().OpenPrompt(login).EnterCode(u.App.NextCode()).ReadRedirect().Get("code")
	if pair.redeeming.RedeemCode(pushed) == nil {
		s.T.Errorf("%s: the code of a client without ask_password is rejected", login)
	}
}

func checkCodeIsCheckedAcrossReleases(s *site.Site, pair portalPair, prefix string) {
	for name, event := range map[string]func(u *site.SSOUser, code string){
		"used":       func(_ *site.SSOUser, code string) { pair.issuing.RequestTokens(mailClient, code) },
		"signed-out": func(u *site.SSOUser, _ string) { u.LogOut() },
		"moved":      func(u *site.SSOUser, _ string) { s.Directory.RemoveMember("Staff", u.Login) },
		"changed": func(u *site.SSOUser, _ string) {
			site.AwaitNextSecond(s.T, time.Now())
			s.Directory.SetPassword(u.Login, site.ChosenPassword)
		},
	} {
		u := hireMailUser(s, prefix+"-"+name)
		u.Server = pair.issuing.PortalURL
		code := u.Authorise(mailClient).ReadRedirect().Get("code")
		event(u, code)
		answer := pair.redeeming.RequestTokens(mailClient, code)
		if code == "" || answer.Status != http.StatusBadRequest {
			s.T.Errorf("%s: the code gets %v", u.Login, answer)
		}
	}
}

func checkOldPortalPassesTokensOn(s, old *site.Site) {
	u := hireMailUser(s, "carl")
	u.Server = old.PortalURL
	stolen := u.Clone()
	signInAnew(u, site.ChatClient)
	if stolen.Clone().IsSignedIn() || stolen.HasSSOSession(site.ChatClient) {
		s.T.Error("a copy of the old cookie works at the old portal")
	}

	if claims := old.AskUserinfo(u.Tokens.Access).Values; claims["sub"] != u.Tokens.Claims["sub"] {
		s.T.Errorf("the old portal's userinfo answers %v", claims)
	}
	expectTokens(s, mailClient, u.Tokens, true)
	u.LogOut()
	expectTokens(s, mailClient, u.Tokens, false)
}
