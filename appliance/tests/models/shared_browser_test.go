//go:build e2e || race

package models

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// Two users and some new employees take turns at one browser. Each leaves tabs open, and loses answers. Once the next
// has come, or after a sign-out, none of those tabs may show or change anything of theirs.
func TestUsersWhoShareABrowserStayApart(t *testing.T) {
	t.Parallel()
	for _, seed := range site.ListSeeds(t, 3) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			m := startSharedBrowser(t, seed)
			for range 12 {
				m.takeTurn()
			}
		})
	}
}

const webmailClient = "webmail"

// sharedBrowser is one history of that test.
type sharedBrowser struct {
	t       *testing.T
	random  *rand.Rand
	site    *site.Site
	webmail *site.LogoutReceiver
	browser *site.Browser

	users []*browserUser // those who have enrolled before
	hired int
	last  *turn // nil: the browser has no user
	lines []string
}

type browserUser struct {
	login string
	app   *site.App // nil: they haven't enrolled
}

// turn is what one user has left in the browser.
type turn struct {
	*browserUser
	tabs    []*site.Page
	secrets []string
	tokens  []site.Tokens
}

func startSharedBrowser(t *testing.T, seed uint64) *sharedBrowser {
	m := &sharedBrowser{t: t, random: rand.New(rand.NewPCG(seed, 0)), webmail: site.StartLogoutReceiver(t)}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the history:\n%s", strings.Join(m.lines, "\n"))
		}
	})

	m.site = site.Start(t, site.Config{People: []string{"user-ann", "user-bob"}, PortalTables: func(*rig.Directory) string {
		return m.webmail.ClientTable(webmailClient) + site.WithRefreshTokens + "trusted_browsers = true\n"
	}})
	for _, login := range []string{"user-ann", "user-bob"} {
		app, _ := m.site.EnrolApp(m.site.InviteWithID(login))
		m.users = append(m.users, &browserUser{login, app})
	}
	m.browser = m.site.NewBrowser()
	return m
}

func (m *sharedBrowser) note(format string, args ...any) {
	m.lines = append(m.lines, fmt.Sprintf(format, args...))
}

func (m *sharedBrowser) takeTurn() {
	earlier, now := m.last, m.arrive()
	if earlier != nil {
		m.checkNothingIsLeft(earlier)
	}
	m.last = now
	if !slices.Contains(m.users, now.browserUser) { // a new employee closes the tab, and leaves
		return
	}

	now.keep(m.browser.Get("/").RequireName("account").RequireText(now.login))
	activities := []func(*turn){
		m.openWebmail, m.loseAnswer, m.makeAppPassword, m.replaceBackupCodes, m.beginPasskey, m.beginApp, m.beginSignIn,
	}
	for _, i := range m.random.Perm(len(activities))[:3] {
		activities[i](now)
	}
	m.leave(now)
}

// arrive begins the turn of somebody else than the last user.
func (m *sharedBrowser) arrive() *turn {
	if m.random.IntN(3) == 0 {
		return m.openInvitation()
	}

	i := m.random.IntN(2)
	if m.last != nil && m.last.browserUser == m.users[i] {
		i = 1 - i
	}
	now := &turn{browserUser: m.users[i]}
	m.browser.TicksTrust = m.random.IntN(3) == 0

	if first := m.browser.Get("/"); first.Name() == "password" && m.random.IntN(2) == 0 {
		m.note("%s signs in to My account", now.login)
		now.prove(first.Submit("/", site.Fields{"user": now.login, "password": rig.Password}))
	} else {
		m.note("%s signs in to webmail", now.login)
		now.keepTokens(now.prove(m.beginWebmail(now, m.browser)))
	}
	return now
}

func (m *sharedBrowser) openInvitation() *turn {
	m.hired++
	now := &turn{browserUser: &browserUser{login: fmt.Sprintf("user-new%02d", m.hired)}}
	m.site.Directory.Add(now.login)
	m.note("%s opens an invitation", now.login)
	qrCode := now.keep(m.browser.OpenLink(m.site.InviteWithID(now.login)))

	if m.random.IntN(4) > 0 {
		m.note("  and types the first code")
		now.app = qrCode.ScanSeed()
		now.keep(qrCode.EnterFirstCode(now.app).RequireName("backup-codes"))
	}
	return now
}

// keep records a page as an open tab, and the secrets that it shows.
func (now *turn) keep(p *site.Page) *site.Page {
	now.tabs = append(now.tabs, p)
	shown := append(p.ReadBackupCodes(), p.ReadAppPassword(), p.ReadElement("code", "seed"))
	now.secrets = append(now.secrets, slices.DeleteFunc(shown, func(s string) bool { return s == "" })...)
	return p
}

func (now *turn) keepTokens(p *site.Page) {
	now.tokens = append(now.tokens, p.RequireTokens(webmailClient))
}

// prove enters a code if the page asks for one.
func (now *turn) prove(p *site.Page) *site.Page {
	if p.Name() != "step" {
		return p
	}
	return now.keep(p).EnterCode(now.app.NextCode())
}

func (m *sharedBrowser) beginWebmail(now *turn, b *site.Browser) *site.Page {
	return b.Authorise(webmailClient, site.Fields{"prompt": "login"}).EnterSSOPassword(now.login)
}

func (m *sharedBrowser) openWebmail(now *turn) {
	m.note("  signs in to webmail")
	now.keepTokens(now.prove(m.beginWebmail(now, m.browser)))
}

// loseAnswer has the portal accept a code, whose answer doesn't reach the browser.
func (m *sharedBrowser) loseAnswer(now *turn) {
	m.note("  loses the answer to a code")
	step := *now.keep(m.beginWebmail(now, m.browser))
	step.Browser = m.browser.Clone()
	step.EnterCode(now.app.NextCode())
}

func (m *sharedBrowser) beginSignIn(now *turn) {
	m.note("  leaves a sign-in at its second factor")
	now.keep(m.beginWebmail(now, m.browser).RequireName("step"))
}

// change sends a form of "My account", and signs in first if a lost answer has ended the session.
func (m *sharedBrowser) change(now *turn, entered site.Fields) {
	m.note("  chooses %s", entered["do"])
	if !m.browser.IsSignedIn() {
		now.prove(m.browser.EnterPassword(now.login))
	}
	now.keep(now.prove(m.browser.ChangeAccount(entered)))
}

func (m *sharedBrowser) makeAppPassword(now *turn) {
	m.change(now, site.Fields{"do": "add-app-password", "name": "Wi-Fi"})
}

func (m *sharedBrowser) replaceBackupCodes(now *turn) {
	m.change(now, site.Fields{"do": "add-backup-codes"})
}

func (m *sharedBrowser) beginPasskey(now *turn) { m.change(now, site.Fields{"do": "add-passkey"}) }

func (m *sharedBrowser) beginApp(now *turn) { m.change(now, site.Fields{"do": "add-app"}) }

func (m *sharedBrowser) leave(now *turn) {
	switch way := m.random.IntN(4); {
	case way == 0 && m.browser.IsSignedIn():
		m.note("  signs out of My account")
		m.browser.Get("/").Submit("/sign-out", nil)
	case way <= 1:
		m.note("  signs out at an application")
		m.browser.LogOut()
	default:
		m.note("  walks away")
		return
	}

	m.checkNothingIsLeft(now)
	m.last = nil
}

// checkNothingIsLeft goes back to each tab of a turn that is over, and sends each of its forms.
func (m *sharedBrowser) checkNothingIsLeft(over *turn) {
	before := m.describeAccount(over.login)
	for _, tab := range over.tabs {
		m.checkShowsNothing(over, "Back to "+tab.Name(), m.inSpareTab(tab).Reload())
		for _, action := range []string{"/backup-codes", "/change", "/enrol", "/passkey", "/step/code"} {
			if tab.HasForm(action, nil) {
				m.checkShowsNothing(over, "the form "+action, m.sendOldForm(over, m.inSpareTab(tab), action))
			}
		}
	}
	m.checkShowsNothing(over, "My account", m.browser.Clone().Get("/"))

	if after := m.describeAccount(over.login); !slices.Equal(after, before) {
		m.t.Fatalf("the old tabs of %s have changed their account from %q to %q", over.login, before, after)
	}
	if sessions := m.site.ReadAccount(over.login).Sessions; len(sessions) > 0 {
		m.t.Fatalf("%s still has the sessions %+v", over.login, sessions)
	}
	for _, tokens := range over.tokens {
		if answer := m.site.RefreshTokens(webmailClient, tokens.Refresh); answer.ReadText("error") != "invalid_grant" {
			m.t.Fatalf("a refresh token of %s gets %v", over.login, answer)
		}
		m.webmail.AwaitLogout("the turn of "+over.login, tokens)
	}
}

// inSpareTab returns a tab with a copy of the browser's cookies, so that no try hides what the next would find.
func (m *sharedBrowser) inSpareTab(tab *site.Page) *site.Page {
	spare := *tab
	spare.Browser = m.browser.Clone()
	return &spare
}

// sendOldForm fills in a form with what its owner would enter.
func (m *sharedBrowser) sendOldForm(over *turn, tab *site.Page, action string) *site.Page {
	switch action {
	case "/change":
		return tab.Submit(action, site.Fields{"do": "add-app-password", "name": "of a colleague"})
	case "/enrol":
		return tab.EnterFirstCode(tab.ScanSeed())
	case "/passkey":
		return tab.CreatePasskey(site.NewPasskey())
	case "/step/code":
		return tab.EnterCode(over.app.NextCode())
	}
	return tab.Submit(action, nil)
}

func (m *sharedBrowser) checkShowsNothing(over *turn, what string, p *site.Page) {
	for _, private := range append([]string{over.login}, over.secrets...) {
		if strings.Contains(p.Text(), private) {
			m.t.Fatalf("%s shows %q of %s: %v", what, private, over.login, p)
		}
	}
}

func (m *sharedBrowser) describeAccount(login string) (credentials []string) {
	for _, k := range m.site.ReadAccount(login).Credentials {
		if k.State != wire.StatePending {
			credentials = append(credentials, fmt.Sprint(k.Kind, " ", k.ID, " ", k.State, " ", k.AddedAt, " ", k.Unused))
		}
	}
	return credentials
}
