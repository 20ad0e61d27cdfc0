package journeys

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

// TestDirectoryAndOrdinaryClients has all its parts on one site, because a site is slow to start.
func TestDirectoryAndOrdinaryClients(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, PortalTables: site.OrdinaryClientTables})
	s.Directory.AddGroup("Admins")
	for _, check := range []func(*site.Site){
		checkSSOClaims, checkSSOEnds, checkSSOServesOnlyOrdinaryClients,
		checkSSOMethods, checkSSOGroups, checkSSOHints, checkSSOLogout,
		checkSSOBadRequests,
	} {
		check(s)
	}
}

func checkSSOClaims(s *site.Site) {
	u := s.HireSSOUser("carl")
	s.Directory.AddGroup("Sales", "carl")
	s.Directory.AddGroup("Staff", "Sales")
	s.Directory.Set("carl", "displayName", "Carl <Zoë>")
	s.Directory.Set("carl", "givenName", "Carl")
	s.Directory.Set("carl", "sn", "Zoë")
	got := u.Authorise(site.TicketsClient, site.AllScopes).RequireTokens(site.TicketsClient)
	want := map[string]any{
		"sub": s.Directory.ID("carl"), "name": "Carl <Zoë>", "preferred_username": "carl",
		"given_name": "Carl", "family_name": "Zoë", "aud": site.TicketsClient,
		"email": "carl@mail.example", "email_verified": false, // nobody has said that users can't change it
		"strongroom_entry": u.Tokens.Claims["strongroom_entry"],
	}
	for where, claims := range map[string]map[string]any{
		"the ID token": got.Claims, "userinfo": s.AskUserinfo(got.Access).Values,
	} {
		for name, value := range want {
			if claims[name] != value || value == nil {
				s.T.Errorf("%s has %s %v, want %v", where, name, claims[name], value)
			}
		}
		groups, _ := claims["groups"].([]any) // Active Directory adds its own, such as Domain Users
		if !slices.Contains(groups, "Sales") || !slices.Contains(groups, "Staff") {
			s.T.Errorf("%s has the groups %v", where, groups)
		}
	}
	if !cmp.Equal(got.Claims["amr"], []any{"pwd", "otp", "mfa"}) {
		s.T.Errorf("amr is %v", got.Claims["amr"])
	}

	s.Directory.Rename("carl", "karl")
	renamed := u.Authorise(site.ChatClient, site.AllScopes).RequireTokens(site.ChatClient).Claims
	if renamed["sub"] != want["sub"] || renamed["preferred_username"] != "karl" {
		s.T.Errorf("after a rename, the claims are %v", renamed)
	}
	s.Directory.Add("carl")
	s.NewBrowser().Authorise(site.ChatClient).EnterSSOPassword("carl").RequireText("You have no second factor yet")
}

func checkSSOEnds(s *site.Site) {
	var hired time.Time
	for _, row := range []struct {
		login  string
		change func(login string)
		goesOn bool
	}{
		{"suspended", func(login string) { s.SuspendAccount(login); s.ResumeAccount(login) }, false},
		{"reset", func(login string) { s.ResetAccount(login) }, false},
		{"stolen", func(login string) {
			s.SuspendCredential(login, s.FindNewestCredential(login, wire.KindAuthenticator))
		}, false},
		{"disabled", s.Directory.Disable, false},
		{"replaced", func(login string) { s.Directory.Delete(login); s.Directory.Add(login) }, false},
		{"changed", func(login string) {
			site.AwaitNextSecond(s.T, hired)
			s.Directory.SetPassword(login, "Another password 7")
		}, false},
		{"locked", s.Directory.Lock, true}, // any stranger can cause that
	} {
		u := s.HireSSOUser(row.login)
		hired = time.Now()
		code := u.Authorise(site.TicketsClient).ReadRedirect().Get("code")
		row.change(row.login)
		for what, works := range map[string]bool{
			"the session":      u.HasSSOSession(site.TicketsClient),
			"the code":         s.RequestTokens(site.TicketsClient, code).Status == http.StatusOK,
			"the access token": s.AskUserinfo(u.Tokens.Access).Status == http.StatusOK,
		} {
			if works != row.goesOn {
				s.T.Errorf("%s: %s works is %t", row.login, what, works)
			}
		}
	}
}

func checkSSOServesOnlyOrdinaryClients(s *site.Site) {
	u := s.HireSSOUser("dora")
	other := s.NewBrowser()
	back := other.OpenPrompt("dora", site.AllScopes).EnterCode(u.App.NextCode())
	if other.HasSSOSession(site.ChatClient) {
		s.T.Error("a client that has checked the password itself has begun a session")
	}
	u.OpenPrompt("dora").RequireName("step")

	form := site.NewTokenRequest(back.ReadRedirect().Get("code"))
	form.Set("code_verifier", site.CodeVerifier)
	got := s.VerifyTokens(s.CallBackChannel(site.BackChannelCall{Path: "/oidc/token", Client: site.OIDCClientID, Form: form}))
	userinfo := s.AskUserinfo(got.Access).Values
	if got.Claims["email"] != nil || got.Claims["sid"] != nil || userinfo["sub"] != "dora" || userinfo["email"] != nil {
		s.T.Errorf("that client gets %v and %v", got.Claims, userinfo)
	}
}

func checkSSOMethods(s *site.Site) {
	u := s.HireSSOUser("emma")
	if p := u.Authorise(site.PayrollClient).RequireText("You need a passkey"); p.ReadElement("a", "account-link") == "" {
		s.T.Errorf("the advice to add a passkey has no link: %v", p)
	}
	key := s.AddInvitedPasskey("emma")
	if u.HasSSOSession(site.PayrollClient) {
		s.T.Error("a code counts for a client that needs a passkey")
	}
	got := u.Authorise(site.PayrollClient, site.AllScopes).RequireName("step").UsePasskey(key).RequireTokens(site.PayrollClient)
	if got.Claims["strongroom_method"] != "passkey" ||
		got.Claims["sid"] != u.Tokens.Claims["sid"] || !u.HasSSOSession(site.PayrollClient) {
		s.T.Errorf("after the passkey, the claims are %v", got.Claims)
	}

	laptop := s.NewBrowser()
	laptop.TicksTrust = true
	laptop.Authorise(site.ChatClient).EnterSSOPassword("emma").EnterCode(u.App.NextCode()).RequireTokens(site.ChatClient)
	laptop.Restart()
	laptop.Authorise(site.ChatClient, site.Fields{"max_age": "3600"}).EnterSSOPassword("emma").RequireTokens(site.ChatClient)
	if !laptop.HasSSOSession(site.ChatClient) || laptop.HasSSOSession(site.TicketsClient) {
		s.T.Error("a trusted browser's session must count just for the clients with trusted_browsers")
	}
	laptop.Authorise(site.ChatClient, site.Fields{"prompt": "login"}).EnterSSOPassword("emma").RequireName("step")
	open := laptop.Authorise(site.TicketsClient).RequireName("step")
	laptop.LogOut()
	open.EnterCode(u.App.NextCode()).RequireText("This page is no longer shown")
}

func checkSSOGroups(s *site.Site) {
	u := s.HireSSOUser("finn")
	for _, refusal := range []*site.Page{
		u.Authorise(site.ConsoleClient), s.NewBrowser().Authorise(site.ConsoleClient).EnterSSOPassword("finn"),
	} {
		back := refusal.RequireText("You have no access").Submit("/step/back", nil).ReadRedirect()
		if back.Get("error") != "access_denied" || back.Get("state") != "a state" ||
			!strings.Contains(back.Get("error_description"), "allowed_groups") {
			s.T.Errorf("somebody outside the group is sent back with %v", back)
		}
	}
	s.Directory.AddMember("Admins", "finn")
	got := u.Authorise(site.ConsoleClient).RequireTokens(site.ConsoleClient)
	key := s.AddInvitedPasskey("finn")
	groups := u.Authorise(site.PayrollClient, site.AllScopes).UsePasskey(key).RequireTokens(site.PayrollClient).Claims["groups"]
	if !cmp.Equal(groups, []any{}) {
		s.T.Errorf("a client with groups_under gets the groups %v", groups)
	}
	checkSSONamesake(s, u)
	s.Directory.RemoveMember("Admins", "finn")
	if answer := s.AskUserinfo(got.Access); answer.Status != http.StatusUnauthorized {
		s.T.Errorf("after leaving the group, userinfo answers %v", answer)
	}
}

// checkSSONamesake has another group take the name Admins. admin is in the real one.
func checkSSONamesake(s *site.Site, admin *site.SSOUser) {
	forger := s.HireSSOUser("fritz")
	s.Directory.AddNamesake("Admins", "fritz")
	isAdmin := func(u *site.SSOUser, client string) bool {
		groups, _ := u.Authorise(client, site.AllScopes).RequireTokens(client).Claims["groups"].([]any)
		return slices.Contains(groups, "Admins")
	}

	if isAdmin(forger, site.TicketsClient) {
		s.T.Error("the member of a namesake is claimed to be in Admins")
	}
	if !isAdmin(admin, site.ConsoleClient) {
		s.T.Error("a client that names the real group doesn't get it")
	}
}

func checkSSOHints(s *site.Site) {
	gina, hugo := s.HireSSOUser("gina"), s.HireSSOUser("hugo")
	gina.Authorise(site.ChatClient, site.Fields{"login_hint": "GINA@mail.example"}).RequireTokens(site.ChatClient)
	p := gina.Authorise(site.ChatClient, site.Fields{"login_hint": `hugo"><b>`})
	if p.Name() != "sso-password" || strings.Contains(p.HTML, `"><b>`) {
		s.T.Errorf("another person's login_hint gets %v", p)
	}
	back := gina.Authorise(site.ChatClient, site.Fields{"id_token_hint": hugo.Tokens.ID}).EnterSSOPassword("gina").ReadRedirect()
	if back.Get("error") != "login_required" {
		s.T.Errorf("another person's id_token_hint gets %v", back)
	}
	former := gina.Clone()
	got := hugo.SignInAgain(gina.Authorise(site.ChatClient, site.Fields{"prompt": "select_account"})).
		RequireTokens(site.ChatClient)
	if got.Claims["sub"] != hugo.Tokens.Claims["sub"] || former.HasSSOSession(site.ChatClient) {
		s.T.Errorf("the second person in a browser gets %v, or the first one's session goes on", got.Claims)
	}
}

func checkSSOLogout(s *site.Site) {
	u := s.HireSSOUser("ines")
	copied := u.Clone()
	request := url.Values{"id_token_hint": {u.Tokens.ID}, "post_logout_redirect_uri": {site.LogoutURI}, "state": {"a&b"}}
	for name, value := range map[string]string{
		"post_logout_redirect_uri": "https://elsewhere.example/",
		"client_id":                site.TicketsClient,
		"id_token_hint":            u.Tokens.ID + "A",
	} {
		wrong, _ := url.ParseQuery(request.Encode())
		wrong.Set(name, value)
		u.Get("/oidc/logout?" + wrong.Encode()).RequireName("logout").RequireText("We can’t take you back")
	}
	asked := u.Get("/oidc/logout?" + url.Values{
		"client_id": {site.ChatClient}, "post_logout_redirect_uri": {site.LogoutURI},
	}.Encode()).RequireName("logout")
	if u.Send(http.MethodHead, "/oidc/logout?"+request.Encode(), nil); !u.HasSSOSession(site.ChatClient) {
		s.T.Error("a logout that is wrong or not confirmed ends the session")
	}
	if to := u.Get("/oidc/logout?" + request.Encode()).Header.Get("Location"); to != site.LogoutURI+"&state=a%26b" {
		s.T.Errorf("a logout leads to %q", to)
	}
	s.Clock.Advance(9 * time.Hour)
	if u.HasSSOSession(site.ChatClient) || copied.HasSSOSession(site.ChatClient) {
		s.T.Error("the session, or a copy of its cookies, outlives the logout")
	}
	if back := asked.Submit("/oidc/logout/confirm", nil).ReadRedirect(); back.Get("from") != "portal" {
		s.T.Errorf("a confirmed logout leads back with %v", back)
	}

	request.Set("id_token_hint", u.SignInAgain(u.Authorise(site.ChatClient)).RequireTokens(site.ChatClient).ID)
	s.Clock.Advance(9 * time.Hour)
	if !u.HasSSOSession(site.ChatClient) {
		s.T.Error("the cluster forgets a session within its lifetime")
	}
	if u.Post("/oidc/logout", request).Submit("/oidc/logout/resume", nil); u.HasSSOSession(site.ChatClient) {
		s.T.Error("the session outlives a logout by POST")
	}
	u.SignInAgain(u.Authorise(site.ChatClient))
	if u.Get("/").Submit("/sign-out", nil); u.HasSSOSession(site.ChatClient) {
		s.T.Error("the session outlives the sign-out of My account")
	}
}

func checkSSOBadRequests(s *site.Site) {
	u := s.HireSSOUser("kurt")
	for _, row := range []struct {
		change site.Fields
		want   string
	}{
		{site.Fields{"prompt": "none login"}, "invalid_request"},
		{site.Fields{"max_age": "-1"}, "invalid_request"},
		{site.Fields{"id_token_hint": "e30.e30.e30"}, "invalid_request"},
		{site.Fields{"client_id": site.TicketsClient, "id_token_hint": u.Tokens.ID}, "invalid_request"},
		{site.Fields{"code_challenge": site.CodeVerifier, "code_challenge_method": "plain"}, "invalid_request"},
		{site.Fields{"response_type": "id_token"}, "unsupported_response_type"},
		{site.Fields{"scope": "email"}, "invalid_scope"},
		{site.Fields{"max_age": "0", "prompt": "none"}, "login_required"},
	} {
		if back := u.Authorise(site.ChatClient, row.change).ReadRedirect(); back.Get("error") != row.want {
			s.T.Errorf("%v gets %v, want %s", row.change, back, row.want)
		}
	}
	code := u.Authorise(site.ChatClient).ReadRedirect().Get("code")
	withVerifier := site.NewTokenRequest(code)
	withVerifier.Set("code_verifier", site.CodeVerifier)
	for what, answer := range map[string]site.JSONAnswer{
		"another client's code": s.RequestTokens(site.TicketsClient, code),
		"a verifier without a challenge": s.CallBackChannel(site.BackChannelCall{
			Path: "/oidc/token", Client: site.ChatClient, Form: withVerifier,
		}),
	} {
		if answer.ReadText("error") != "invalid_grant" {
			s.T.Errorf("%s gets %v", what, answer)
		}
	}
	for token, want := range map[string]string{
		"": `Bearer realm="OpenID Connect"`, code: `error="invalid_token"`, u.Tokens.ID: `error="invalid_token"`,
	} {
		answer := s.AskUserinfo(token)
		if answer.Status != http.StatusUnauthorized || !strings.Contains(answer.Header.Get("WWW-Authenticate"), want) {
			s.T.Errorf("userinfo answers %v and %v, want %s", answer, answer.Header, want)
		}
	}
	first := s.NewBrowser().Authorise(site.ChatClient)
	first.Submit("/oidc/password", site.Fields{"user": "kurt", "password": "wrong"}).
		RequireName("sso-password").RequireText("don't go together")
	if back := first.Submit("/oidc/password", site.Fields{"cancel": "yes"}).ReadRedirect(); back.Get("error") != "access_denied" {
		s.T.Errorf("Cancel leads back with %v", back)
	}
}
