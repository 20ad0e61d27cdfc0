package journeys

import (
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

var forcedSignIn = site.Fields{"prompt": "login"}

// signInAnew has a client force a new sign-in, and returns its tokens.
func signInAnew(u *site.SSOUser, client string) site.Tokens {
	u.Site.T.Helper()
	return u.SignInAgain(u.Authorise(client, site.AllScopes, forcedSignIn)).RequireTokens(client)
}

// TestSigningInAgain has all its parts on one site, because a site is slow to start.
func TestSigningInAgain(t *testing.T) {
	t.Parallel()
	s := startSiteWithRefresh(t)
	for _, check := range []func(*site.Site){
		checkNewSignInKeepsTokens, checkPassedOnTokensEnd, checkOldPasswordEndsOnlyOldTokens,
		checkPassedOnTokensKeepTheirMethod,
	} {
		check(s)
	}
}

func checkNewSignInKeepsTokens(s *site.Site) {
	u := hireMailUser(s, "carl")
	stolen := u.Clone()
	site.AwaitNextSecond(s.T, time.Now())
	signInAnew(u, site.ChatClient)
	latest := signInAnew(u, site.ChatClient).Claims

	expectTokens(s, mailClient, u.Tokens, true)
	isFresh := latest["auth_time"].(float64) > u.Tokens.Claims["auth_time"].(float64)
	if !isFresh || latest["sid"] == u.Tokens.Claims["sid"] || len(s.ReadAccount("carl").Sessions) != 1 {
		s.T.Errorf("the claims were %v, and are %v", u.Tokens.Claims, latest)
	}
	if stolen.Clone().IsSignedIn() || stolen.HasSSOSession(site.ChatClient) {
		s.T.Error("a copy of the old cookie works")
	}
}

func checkPassedOnTokensEnd(s *site.Site) {
	for login, event := range map[string]func(*site.SSOUser){
		"signed-out": func(u *site.SSOUser) { u.LogOut() },
		"everywhere": func(u *site.SSOUser) {
			s.RequireDone(s.Frontend.EndSession(s.T.Context(), u.Login, wire.AllSessions))
		},
		"displaced": func(u *site.SSOUser) {
			colleague := s.HireSSOUser("colleague")
			colleague.SignInAgain(u.Authorise(site.ChatClient, forcedSignIn)).RequireTokens(site.ChatClient)
		},
		"stolen-app": func(u *site.SSOUser) {
			key := s.AddInvitedPasskey(u.Login)
			step := u.Authorise(site.ChatClient, forcedSignIn).EnterSSOPassword(u.Login)
			step.UsePasskey(key).RequireTokens(site.ChatClient)
			expectTokens(s, mailClient, u.Tokens, true)

			s.SuspendCredential(u.Login, s.FindNewestCredential(u.Login, wire.KindAuthenticator))
			if !u.HasSSOSession(site.ChatClient) {
				s.T.Error("the passkey's session ends with the app")
			}
		},
	} {
		u := hireMailUser(s, login)
		signInAnew(u, site.ChatClient)
		event(u)
		expectTokens(s, mailClient, u.Tokens, false)
	}
}

func checkOldPasswordEndsOnlyOldTokens(s *site.Site) {
	u := hireMailUser(s, "dora")
	site.AwaitNextSecond(s.T, time.Now())
	s.Directory.SetPassword("dora", site.ChosenPassword)
	s.Directory.Set("dora", "pwdReset") // as if she had chosen it
	step := u.Authorise(mailClient, forcedSignIn).
		Submit("/oidc/password", site.Fields{"user": "dora", "password": site.ChosenPassword})
	latest := step.EnterCode(u.App.NextCode()).RequireTokens(mailClient)

	expectTokens(s, mailClient, u.Tokens, false)
	expectTokens(s, mailClient, latest, true)
}

func checkPassedOnTokensKeepTheirMethod(s *site.Site) {
	u := hireMailUser(s, "emma")
	key := s.AddInvitedPasskey("emma")
	step := u.Authorise(safeClient, forcedSignIn).EnterSSOPassword("emma")
	ofPasskey := step.UsePasskey(key).RequireTokens(safeClient)

	rule := wire.Rule{Name: "keys", Applications: []string{mailClient}, Methods: []string{wire.MethodPasskey}}
	s.SetRules(rule)
	expectTokens(s, mailClient, u.Tokens, false)
	s.SetRules()

	signInAnew(u, site.ChatClient)
	expectTokens(s, safeClient, ofPasskey, true)
	if u.HasSSOSession(safeClient) {
		s.T.Error("the session of a code inherits the passkey")
	}
}
