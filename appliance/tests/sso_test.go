package tests

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// ssoUser has an app, and a browser with a session for the ordinary clients.
type ssoUser struct {
	*browser
	login  string
	app    *app
	tokens tokens
}

var allScopes = fields{"scope": "openid profile email groups"}

func (s *site) hireSSOUser(login string) *ssoUser {
	s.t.Helper()
	s.directory.Add(login)
	u := &ssoUser{browser: s.newBrowser(), login: login}
	u.app, _ = s.enrolApp(s.inviteWithID(login))
	u.tokens = u.signInAgain(u.authorise(chatClient, allScopes)).requireTokens(chatClient)
	return u
}

func (u *ssoUser) signInAgain(first *page) *page {
	u.site.t.Helper()
	return first.enterSSOPassword(u.login).enterCode(u.app.nextCode())
}

// awaitNextSecond is for times that have no fractions. It reads the kernel's coarse clock, as slapd does through time(2).
// That clock is some milliseconds behind time.Now. Only that lag is used, because a shifted date misses system calls.
func awaitNextSecond(t testing.TB, after time.Time) {
	t.Helper()
	rig.Eventually(t, func(context.Context) error {
		now := time.Now()
		var coarse, exact unix.Timespec
		rig.Check(t, unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &coarse))
		rig.Check(t, unix.ClockGettime(unix.CLOCK_REALTIME, &exact))

		if lag := time.Duration(exact.Nano() - coarse.Nano()); now.Add(-lag).Unix() <= after.Unix() {
			return errors.New("the second isn't over")
		}
		return nil
	})
}

// TestDirectoryAndOrdinaryClients has all its parts on one site, because a site is slow to start.
func TestDirectoryAndOrdinaryClients(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{company: true, portalTables: ordinaryClientTables})
	s.directory.AddGroup("Admins")
	for _, check := range []func(*site){
		checkSSOClaims, checkSSOEnds, checkSSOServesOnlyOrdinaryClients, checkSSOMethods, checkSSOGroups, checkSSOHints, checkSSOLogout,
		checkSSOBadRequests,
	} {
		check(s)
	}
}

func checkSSOClaims(s *site) {
	u := s.hireSSOUser("carl")
	s.directory.AddGroup("Sales", "carl")
	s.directory.AddGroup("Staff", "Sales")
	s.directory.Set("carl", "displayName", "Carl <Zoë>")
	got := u.authorise(ticketsClient, allScopes).requireTokens(ticketsClient)
	want := map[string]any{
		"sub": s.directory.ID("carl"), "name": "Carl <Zoë>", "preferred_username": "carl", "email": "carl@mail.example", "email_verified": true,
		"strongroom_entry": u.tokens.claims["strongroom_entry"],
	}
	for where, claims := range map[string]map[string]any{"the ID token": got.claims, "userinfo": s.askUserinfo(got.access).values} {
		for name, value := range want {
			if claims[name] != value || value == nil {
				s.t.Errorf("%s has %s %v, want %v", where, name, claims[name], value)
			}
		}
		groups, _ := claims["groups"].([]any) // Active Directory adds its own, such as Domain Users
		if !slices.Contains(groups, "Sales") || !slices.Contains(groups, "Staff") {
			s.t.Errorf("%s has the groups %v", where, groups)
		}
	}
	if !cmp.Equal(got.claims["amr"], []any{"pwd", "otp", "mfa"}) {
		s.t.Errorf("amr is %v", got.claims["amr"])
	}

	s.directory.Rename("carl", "karl")
	renamed := u.authorise(chatClient, allScopes).requireTokens(chatClient).claims
	if renamed["sub"] != want["sub"] || renamed["preferred_username"] != "karl" {
		s.t.Errorf("after a rename, the claims are %v", renamed)
	}
	s.directory.Add("carl")
	s.newBrowser().authorise(chatClient).enterSSOPassword("carl").requireText("You have no second factor yet")
}

func checkSSOEnds(s *site) {
	var hired time.Time
	for _, row := range []struct {
		login  string
		change func(login string)
		goesOn bool
	}{
		{"suspended", func(login string) { s.suspendAccount(login); s.resumeAccount(login) }, false},
		{"reset", func(login string) { s.resetAccount(login) }, false},
		{"stolen", func(login string) { s.suspendCredential(login, s.findNewestCredential(login, wire.KindAuthenticator)) }, false},
		{"disabled", s.directory.Disable, false},
		{"replaced", func(login string) { s.directory.Delete(login); s.directory.Add(login) }, false},
		{"changed", func(login string) { awaitNextSecond(s.t, hired); s.directory.SetPassword(login, "Another password 7") }, false},
		{"locked", s.directory.Lock, true}, // any stranger can cause that
	} {
		u := s.hireSSOUser(row.login)
		hired = time.Now()
		code := u.authorise(ticketsClient).readRedirect().Get("code")
		row.change(row.login)
		for what, works := range map[string]bool{
			"the session":      u.hasSSOSession(ticketsClient),
			"the code":         s.requestTokens(ticketsClient, code).status == http.StatusOK,
			"the access token": s.askUserinfo(u.tokens.access).status == http.StatusOK,
		} {
			if works != row.goesOn {
				s.t.Errorf("%s: %s works is %t", row.login, what, works)
			}
		}
	}
}

func checkSSOServesOnlyOrdinaryClients(s *site) {
	u := s.hireSSOUser("dora")
	if u.isSignedIn() {
		s.t.Error("the session opens My account")
	}
	other := s.newBrowser()
	back := other.openPrompt("dora", allScopes).enterCode(u.app.nextCode())
	if other.hasSSOSession(chatClient) {
		s.t.Error("a client that has checked the password itself has begun a session")
	}
	u.openPrompt("dora").requireName("step")

	form := newTokenRequest(back.readRedirect().Get("code"))
	form.Set("code_verifier", codeVerifier)
	got := s.verifyTokens(s.callBackChannel(backChannelCall{path: "/oidc/token", client: oidcClientID, form: form}))
	userinfo := s.askUserinfo(got.access).values
	if got.claims["email"] != nil || got.claims["sid"] != nil || userinfo["sub"] != "dora" || userinfo["email"] != nil {
		s.t.Errorf("that client gets %v and %v", got.claims, userinfo)
	}
}

func checkSSOMethods(s *site) {
	u := s.hireSSOUser("emma")
	if p := u.authorise(payrollClient).requireText("You need a passkey"); p.readElement("a", "account-link") == "" {
		s.t.Errorf("the advice to add a passkey has no link: %v", p)
	}
	key := s.addInvitedPasskey("emma")
	if u.hasSSOSession(payrollClient) {
		s.t.Error("a code counts for a client that needs a passkey")
	}
	got := u.authorise(payrollClient, allScopes).requireName("step").usePasskey(key).requireTokens(payrollClient)
	if got.claims["strongroom_method"] != "passkey" || got.claims["sid"] != u.tokens.claims["sid"] || !u.hasSSOSession(payrollClient) {
		s.t.Errorf("after the passkey, the claims are %v", got.claims)
	}

	laptop := s.newBrowser()
	laptop.ticksTrust = true
	laptop.authorise(chatClient).enterSSOPassword("emma").enterCode(u.app.nextCode()).requireTokens(chatClient)
	laptop.restart()
	laptop.authorise(chatClient, fields{"max_age": "3600"}).enterSSOPassword("emma").requireTokens(chatClient)
	if !laptop.hasSSOSession(chatClient) || laptop.hasSSOSession(ticketsClient) {
		s.t.Error("a trusted browser's session must count just for the clients with trusted_browsers")
	}
	laptop.authorise(chatClient, fields{"prompt": "login"}).enterSSOPassword("emma").requireName("step")
	open := laptop.authorise(ticketsClient).requireName("step")
	laptop.logOut()
	open.enterCode(u.app.nextCode()).requireText("This sign-in is over")
}

func checkSSOGroups(s *site) {
	u := s.hireSSOUser("finn")
	for _, refusal := range []*page{u.authorise(consoleClient), s.newBrowser().authorise(consoleClient).enterSSOPassword("finn")} {
		back := refusal.requireText("You have no access").submit("/step/back", nil).readRedirect()
		if back.Get("error") != "access_denied" || back.Get("state") != "a state" || !strings.Contains(back.Get("error_description"), "allowed_groups") {
			s.t.Errorf("somebody outside the group is sent back with %v", back)
		}
	}
	s.directory.AddMember("Admins", "finn")
	got := u.authorise(consoleClient).requireTokens(consoleClient)
	key := s.addInvitedPasskey("finn")
	if groups := u.authorise(payrollClient, allScopes).usePasskey(key).requireTokens(payrollClient).claims["groups"]; !cmp.Equal(groups, []any{}) {
		s.t.Errorf("a client with groups_under gets the groups %v", groups)
	}
	s.directory.RemoveMember("Admins", "finn")
	if answer := s.askUserinfo(got.access); answer.status != http.StatusUnauthorized {
		s.t.Errorf("after leaving the group, userinfo answers %v", answer)
	}
}

func checkSSOHints(s *site) {
	gina, hugo := s.hireSSOUser("gina"), s.hireSSOUser("hugo")
	gina.authorise(chatClient, fields{"login_hint": "GINA@mail.example"}).requireTokens(chatClient)
	if p := gina.authorise(chatClient, fields{"login_hint": `hugo"><b>`}); p.name() != "sso-password" || strings.Contains(p.html, `"><b>`) {
		s.t.Errorf("another person's login_hint gets %v", p)
	}
	back := gina.authorise(chatClient, fields{"id_token_hint": hugo.tokens.id}).enterSSOPassword("gina").readRedirect()
	if back.Get("error") != "login_required" {
		s.t.Errorf("another person's id_token_hint gets %v", back)
	}
	former := gina.clone()
	got := hugo.signInAgain(gina.authorise(chatClient, fields{"prompt": "select_account"})).requireTokens(chatClient)
	if got.claims["sub"] != hugo.tokens.claims["sub"] || former.hasSSOSession(chatClient) {
		s.t.Errorf("the second person in a browser gets %v, or the first one's session goes on", got.claims)
	}
}

func checkSSOLogout(s *site) {
	u := s.hireSSOUser("ines")
	copied := u.clone()
	request := url.Values{"id_token_hint": {u.tokens.id}, "post_logout_redirect_uri": {logoutURI}, "state": {"a&b"}}
	for name, value := range map[string]string{
		"post_logout_redirect_uri": "https://elsewhere.example/", "client_id": ticketsClient, "id_token_hint": u.tokens.id + "A",
	} {
		wrong, _ := url.ParseQuery(request.Encode())
		wrong.Set(name, value)
		u.get("/oidc/logout?" + wrong.Encode()).requireName("logout").requireText("We can’t take you back")
	}
	asked := u.get("/oidc/logout?" + url.Values{"client_id": {chatClient}, "post_logout_redirect_uri": {logoutURI}}.Encode()).requireName("logout")
	if u.send(http.MethodHead, "/oidc/logout?"+request.Encode(), nil); !u.hasSSOSession(chatClient) {
		s.t.Error("a logout that is wrong or not confirmed ends the session")
	}
	if to := u.get("/oidc/logout?" + request.Encode()).header.Get("Location"); to != logoutURI+"&state=a%26b" {
		s.t.Errorf("a logout leads to %q", to)
	}
	s.clock.advance(9 * time.Hour)
	if u.hasSSOSession(chatClient) || copied.hasSSOSession(chatClient) {
		s.t.Error("the session, or a copy of its cookies, outlives the logout")
	}
	if back := asked.submit("/oidc/logout/confirm", nil).readRedirect(); back.Get("from") != "portal" {
		s.t.Errorf("a confirmed logout leads back with %v", back)
	}

	request.Set("id_token_hint", u.signInAgain(u.authorise(chatClient)).requireTokens(chatClient).id)
	s.clock.advance(9 * time.Hour)
	if !u.hasSSOSession(chatClient) {
		s.t.Error("the cluster forgets a session within its lifetime")
	}
	if u.post("/oidc/logout", request).submit("/oidc/logout/resume", nil); u.hasSSOSession(chatClient) {
		s.t.Error("the session outlives a logout by POST")
	}
	u.signInAgain(u.authorise(chatClient))
	if u.enterPassword("ines").enterCode(u.app.nextCode()).submit("/sign-out", nil); u.hasSSOSession(chatClient) {
		s.t.Error("the session outlives the sign-out of My account")
	}
}

func checkSSOBadRequests(s *site) {
	u := s.hireSSOUser("kurt")
	for _, row := range []struct {
		change fields
		want   string
	}{
		{fields{"prompt": "none login"}, "invalid_request"},
		{fields{"max_age": "-1"}, "invalid_request"},
		{fields{"id_token_hint": "e30.e30.e30"}, "invalid_request"},
		{fields{"client_id": ticketsClient, "id_token_hint": u.tokens.id}, "invalid_request"},
		{fields{"code_challenge": codeVerifier, "code_challenge_method": "plain"}, "invalid_request"},
		{fields{"response_type": "id_token"}, "unsupported_response_type"},
		{fields{"scope": "email"}, "invalid_scope"},
		{fields{"max_age": "0", "prompt": "none"}, "login_required"},
	} {
		if back := u.authorise(chatClient, row.change).readRedirect(); back.Get("error") != row.want {
			s.t.Errorf("%v gets %v, want %s", row.change, back, row.want)
		}
	}
	code := u.authorise(chatClient).readRedirect().Get("code")
	withVerifier := newTokenRequest(code)
	withVerifier.Set("code_verifier", codeVerifier)
	for what, answer := range map[string]jsonAnswer{
		"another client's code":          s.requestTokens(ticketsClient, code),
		"a verifier without a challenge": s.callBackChannel(backChannelCall{path: "/oidc/token", client: chatClient, form: withVerifier}),
	} {
		if answer.readText("error") != "invalid_grant" {
			s.t.Errorf("%s gets %v", what, answer)
		}
	}
	for token, want := range map[string]string{"": `Bearer realm="OpenID Connect"`, code: `error="invalid_token"`, u.tokens.id: `error="invalid_token"`} {
		if answer := s.askUserinfo(token); answer.status != http.StatusUnauthorized || !strings.Contains(answer.header.Get("WWW-Authenticate"), want) {
			s.t.Errorf("userinfo answers %v and %v, want %s", answer, answer.header, want)
		}
	}
	first := s.newBrowser().authorise(chatClient)
	first.submit("/oidc/password", fields{"user": "kurt", "password": "wrong"}).requireName("sso-password").requireText("don't go together")
	if back := first.submit("/oidc/password", fields{"cancel": "yes"}).readRedirect(); back.Get("error") != "access_denied" {
		s.t.Errorf("Cancel leads back with %v", back)
	}
}
