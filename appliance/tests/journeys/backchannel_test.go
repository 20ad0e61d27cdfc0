package journeys

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/tests/rig"
)

// logoutReceiver is a client with back-channel logout.
type logoutReceiver struct {
	*site.LogoutReceiver
	id string
}

func startLogoutReceiver(t *testing.T, id string, status int32) *logoutReceiver {
	receiver := &logoutReceiver{LogoutReceiver: site.StartLogoutReceiver(t), id: id}
	receiver.Status.Store(status)
	return receiver
}

func (l *logoutReceiver) clientTable() string { return l.ClientTable(l.id) }

func (l *logoutReceiver) signIn(u *site.SSOUser) site.Tokens {
	return u.Authorise(l.id).RequireTokens(l.id)
}

// The portal of this test has neither mail nor a webhook.
func TestBackChannelLogoutReachesApplications(t *testing.T) {
	t.Parallel()
	live := startLogoutReceiver(t, "live", http.StatusOK)
	dead := startLogoutReceiver(t, "dead", http.StatusServiceUnavailable)
	faulty := startLogoutReceiver(t, "faulty", http.StatusBadRequest)
	s := site.Start(t, site.Config{Company: true, PortalTables: func(d *rig.Directory) string {
		return site.OrdinaryClientTables(d) + live.clientTable() + dead.clientTable() + faulty.clientTable()
	}})

	leaver := s.HireSSOUser("leaver")
	atDead, atFaulty := dead.signIn(leaver), faulty.signIn(leaver)
	s.SuspendAccount(leaver.Login)
	if names := s.ReadAccount(leaver.Login).ApplicationsWithoutLogout; !slices.Equal(names, []string{"The chat"}) {
		t.Errorf("the applications without logout are %q", names)
	}

	checkEventsSendLogouts(s, live)
	rig.Eventually(t, func(context.Context) error {
		if dead.CountRefused() == 0 || faulty.CountRefused() == 0 {
			return fmt.Errorf("refusals: %d and %d", dead.CountRefused(), faulty.CountRefused())
		}
		return nil
	})
	dead.Status.Store(http.StatusNoContent)
	faulty.Status.Store(http.StatusOK)

	checkExpiryAndNewSignInSendNoLogout(s, live)
	faulty.AwaitLogout("its repair", atFaulty)
	checkLogoutToken(s, dead.AwaitLogout("its return", atDead))
}

func TestSuspensionOvertakesAHundredFailingLogouts(t *testing.T) {
	t.Parallel()
	const failing, deadline = 100, 10 * time.Second
	missing := startLogoutReceiver(t, "missing", http.StatusNotFound)
	broken := startLogoutReceiver(t, "broken", http.StatusNotImplemented)
	receivers, monitor := []*logoutReceiver{missing, broken}, rig.FreeAddress(t)
	s := site.Start(t, site.Config{
		Company: true, PortalKeys: fmt.Sprintf("metrics_listen = %q", monitor),
		PortalTables: func(d *rig.Directory) string {
			return site.OrdinaryClientTables(d) + missing.clientTable() + broken.clientTable()
		},
	})

	awaitLongestWait(t, monitor, broken, "0")

	busy, leaver := s.HireSSOUser("busy"), s.HireSSOUser("leaver")
	for range failing {
		missing.signIn(busy)
		broken.signIn(busy)
	}
	s.SuspendAccount(busy.Login)
	rig.Eventually(t, func(context.Context) error {
		if missing.CountRefused() < failing || broken.CountRefused() < failing {
			return fmt.Errorf("only %d and %d logouts were tried", missing.CountRefused(), broken.CountRefused())
		}
		return nil
	})

	s.Clock.Advance(15 * time.Minute) // so that all of them are due
	sessions := []site.Tokens{missing.signIn(leaver), broken.signIn(leaver)}
	for i, receiver := range receivers {
		receiver.AlwaysAccept(sessions[i])
	}
	suspendedAt := time.Now()
	s.SuspendAccount(leaver.Login)
	for i, receiver := range receivers {
		receiver.AwaitLogout("a suspension", sessions[i])
	}
	if took := time.Since(suspendedAt); took > deadline {
		t.Errorf("the suspension has arrived after %v", took)
	}

	awaitLongestWait(t, monitor, broken, `(9\d\d|\d{4})`)
}

// awaitLongestWait waits until the portal's metric for a client matches a pattern of seconds.
func awaitLongestWait(t *testing.T, monitor string, client *logoutReceiver, seconds string) {
	t.Helper()
	line := regexp.MustCompile(fmt.Sprintf(`portal_logout_wait_seconds{client=%q.*} %s\n`, client.id, seconds))

	rig.Eventually(t, func(ctx context.Context) error {
		page, err := rig.Get(ctx, "http://"+monitor+"/metrics")
		if err == nil && !line.MatchString(page) {
			return fmt.Errorf("the metrics lack %s:\n%s", line, page)
		}
		return err
	})
}

func checkEventsSendLogouts(s *site.Site, live *logoutReceiver) {
	ctx := s.T.Context()
	appOf := func(u *site.SSOUser) string { return s.FindNewestCredential(u.Login, wire.KindAuthenticator) }
	events := map[string]func(*site.SSOUser){
		"sign-out": func(u *site.SSOUser) {
			u.Get("/oidc/logout?id_token_hint=" + live.signIn(u).ID).RequireName("logged-out").RequireText("The chat")
		},
		"everywhere": func(u *site.SSOUser) { s.RequireDone(s.Frontend.EndSession(ctx, u.Login, wire.AllSessions)) },
		"suspension": func(u *site.SSOUser) { s.SuspendAccount(u.Login) },
		"credential": func(u *site.SSOUser) { s.SuspendCredential(u.Login, appOf(u)) },
		"reset":      func(u *site.SSOUser) { s.ResetAccount(u.Login) },
		"theft": func(u *site.SSOUser) {
			s.PutSuspension(u.Login, wire.AccountSuspension{Suspended: true, Stolen: true, Credentials: []string{appOf(u)}})
		},
		"offboarding": func(u *site.SSOUser) {
			s.PutSuspension(u.Login, wire.AccountSuspension{Suspended: true, Directory: true})
		},
		"deletion": func(u *site.SSOUser) { s.DeleteAccount(u.Login) },
	}

	sessions := map[string]site.Tokens{}
	for name, happen := range events {
		u := s.HireSSOUser(name)
		sessions[name] = live.signIn(u)
		happen(u)
	}
	for name, session := range sessions {
		live.AwaitLogout(name, session)
	}
}

func checkExpiryAndNewSignInSendNoLogout(s *site.Site, live *logoutReceiver) {
	u, marker := s.HireSSOUser("stayer"), s.HireSSOUser("marker")
	first, ofMarker := live.signIn(u), live.signIn(marker)
	second := u.SignInAgain(u.Authorise(live.id, site.Fields{"prompt": "login"})).RequireTokens(live.id)
	elsewhere := u.SignInAgain(s.NewBrowser().Authorise(live.id)).RequireTokens(live.id)

	requireOpen := func(sessions ...site.Tokens) {
		for _, session := range sessions {
			if live.IsLoggedOut(session) {
				s.T.Errorf("the session %s got a logout", session.Claims["sid"])
			}
		}
	}

	s.Clock.Advance(site.SSOSessionLife + site.Day + time.Hour)
	rig.Eventually(s.T, func(context.Context) error {
		if len(s.ReadLogEntries(wire.LogQuery{Tenant: site.Tenant, Account: u.Login, Operation: "erase-sessions"})) == 0 {
			return fmt.Errorf("the sessions of %s aren't erased", u.Login)
		}
		return nil
	})
	s.SuspendAccount(marker.Login)
	live.AwaitLogout("a suspension after the expiry", ofMarker) // any earlier logout has arrived too
	requireOpen(first, second, elsewhere)

	u.LogOut()
	live.AwaitLogout("a sign-out after the expiry", second)
	live.AwaitLogout("the sign-out of its successor", first)
	requireOpen(elsewhere)
}

// checkLogoutToken compares a token for the client "dead" with Section 2.4 of the specification, and with the log.
func checkLogoutToken(s *site.Site, text string) {
	var claims map[string]any
	token, err := jwt.ParseSigned(text, []jose.SignatureAlgorithm{jose.RS256})
	rig.Check(s.T, err)
	rig.Check(s.T, token.Claims(s.FetchTokenKeys(), &claims))

	got := fmt.Sprintln(token.Headers[0].ExtraHeaders["typ"], slices.Sorted(maps.Keys(claims)),
		claims["iss"], claims["aud"], claims["exp"].(float64)-claims["iat"].(float64), claims["events"])
	want := "logout+jwt [aud events exp iat iss jti sid] " + s.PortalURL +
		" dead 120 map[http://schemas.openid.net/event/backchannel-logout:map[]]\n"
	if got != want {
		s.T.Errorf("the logout token has\n%swant\n%s", got, want)
	}

	answer := s.NewBrowser().Authorise("dead", site.Fields{"id_token_hint": text}).ReadRedirect()
	if answer.Get("error") != "invalid_request" {
		s.T.Errorf("as an ID token, it gets %v", answer)
	}

	isItsEntry := func(e *audit.Entry) bool {
		return e.FindDetail(audit.DetailToken) == claims["jti"] && e.Subject == claims["sid"]
	}
	rig.Eventually(s.T, func(context.Context) error {
		if !slices.ContainsFunc(s.ReadLogEntries(wire.LogQuery{Operation: audit.OpIssueLogoutToken}), isItsEntry) {
			return fmt.Errorf("the log lacks the token %s", claims["jti"])
		}
		return nil
	})
}
