package account

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func init() {
	goldenCommands["command-report-directory"] = goldenCommand(func(c *Command) {
		c.ReportDirectory = &ReportDirectory{Disabled: true, PasswordChanged: start}
	})
	goldenStates["state-at-risk"] = &State{
		Version: 1, Salt: []byte("0123456789abcdef"), Created: start, Time: start, Keys: 0x303132333436,
		Risk:        Risk{Settled: start, Blocked: start, SeenDisabled: start, Stolen: []string{"mail"}},
		Tightenings: Tightenings{Recoveries: 1},
	}
}

func TestManualHasTheContainmentTable(t *testing.T) {
	names := map[securityEvent]string{
		eventSuspension:              "The account is suspended",
		eventDisabledUser:            "The user is disabled in the directory",
		eventDirectoryPasswordChange: "Routine password change in the directory",
		eventPortalPasswordChange:    "Routine password change in the portal or the phone app",
		eventPasswordChangeAtRisk:    "Any password change after a warning, a suspension or a disabling",
		eventLostPhone:               "A phone or passkey is reported lost or stolen",
		eventSignOutEverywhere:       `"Sign out everywhere"`,
	}
	describe := func(e effect) string {
		if e.endsUnder(Policy{Level: NewestLevel}) {
			return "**revoked**"
		}
		return map[effect]string{isKept: "kept", isPaused: "paused", endsAtNextUse: "**revoked** at their next use"}[e]
	}

	want := "| Event | Sessions | Trusted browsers | App passwords | Pending recovery |\n|---|---|---|---|---|\n"
	for event := eventSuspension; int(event) < len(containmentTable); event++ {
		row := containmentTable[event]
		want += fmt.Sprintf("| %s | %s | %s | %s | %s |\n", names[event],
			describe(row.sessions), describe(row.browsers), describe(row.appPasswords), describe(row.recovery))
	}

	page, err := os.ReadFile("../../appliance/docs/reference/account-rules.md")
	if err != nil || !strings.Contains(string(page), want+"\n") {
		t.Errorf("account-rules.md must have this table (%v):\n%s", err, want)
	}
}

// stockedWorld is an account with one of each thing that containmentTable covers.
type stockedWorld struct {
	*world
	session heldKey
}

const (
	allAccess    = "session browser app-password recovery"
	pausedAccess = "browser app-password"
)

func newStockedWorld(t *testing.T) stockedWorld { return stock(newSessionWorld(t)) }

// stock adds one of each kind of access to a session world.
func stock(empty *world) stockedWorld {
	w := stockedWorld{world: empty}
	w.policy.AllowAppPasswords, w.policy.Recovery.Allow = true, true
	w.verified("first")
	w.want(Done, w.trustBrowser("laptop", "a cookie", "first"))
	w.want(Done, citing("first", w.createAppPassword("mail", "a password")))

	w.now += 72 * hour
	w.session = w.openSession("phone", SessionUse{Kind: SessionSSO, Minutes: MaxSessionMinutes})
	w.want(Done, w.recover("r1"))
	return w
}

func (w stockedWorld) listAccess() string {
	has := map[string]bool{
		"session": w.hasSession(w.session), "browser": w.state.Browser("laptop") != nil,
		"app-password": w.state.AppPassword("mail") != nil, "recovery": w.state.Access.Recovery.Running(w.now),
	}
	return strings.Join(copyWithout(strings.Fields(allAccess), func(name string) bool { return !has[name] }), " ")
}

// play applies events by their names, ten minutes apart.
func (w stockedWorld) play(events string) {
	send := func(set func(*Command)) { w.want(Done, w.commandOf(set)) }
	report := func(q ReportDirectory) { w.apply(w.commandOf(func(c *Command) { c.ReportDirectory = &q })) }
	changedAgo := func(ago Time) func() { return func() { report(ReportDirectory{PasswordChanged: w.now - ago}) } }
	deny := func(reason DenyReason) {
		w.want(Done, w.begin("denied"))
		w.want(Done, w.deny("denied", "phone", reason))
	}

	byName := map[string]func(){
		"suspension": func() { w.suspend("", false); w.suspend("", true) },
		"disabling":  func() { report(ReportDirectory{Disabled: true}) },
		"warning":    func() { deny(0) },
		"mistake":    func() { deny(ByMistake) },

		"change":               changedAgo(0),
		"change by slow clock": changedAgo(14 * minute),
		"change an hour ago":   changedAgo(hour),
		"change two days ago":  changedAgo(48 * hour),
		"change next week":     changedAgo(-7 * 24 * hour),
		"unchanged password":   changedAgo(30 * 24 * hour),
		"portal change":        func() { w.want(Done, w.changePassword(ChangePassword{})) },

		"disabling with a change": func() { report(ReportDirectory{Disabled: true, PasswordChanged: w.now - hour}) },

		"loss":    func() { w.want(Done, w.lose("tablet", false)) },
		"erasure": func() { w.want(Done, w.lose("tablet", true)) },
		"theft": func() {
			send(func(c *Command) { c.Suspend = &Suspend{Credentials: []string{"tablet", "mail"}, Stolen: true} })
		},
		"sign-out": func() { send(func(c *Command) { c.EndSession = &EndSession{Session: "all"} }) },

		"new app password": func() { w.want(Done, w.asOwner(w.createAppPassword("mail", "another password"))) },
		"restore":          func() { w.state = w.state.Enter(newEpoch(2, w.now)) },
		"idle week":        func() { w.now += 7 * 24 * hour },
		"clock correction": func() { w.setClocksBack(70 * hour) },
	}
	for name := range strings.SplitSeq(events, ", ") {
		w.now += 10 * minute
		byName[name]()
	}
}

func TestEachEventEndsWhatItShouldAndNoMore(t *testing.T) {
	for events, want := range map[string]string{
		"suspension":    pausedAccess,
		"disabling":     pausedAccess,
		"change":        allAccess, // the front-end ends the session
		"portal change": "browser recovery",
		"loss":          "",
		"theft":         "",
		"erasure":       allAccess,
		"sign-out":      "app-password recovery",
		"warning":       allAccess,

		"warning, change":                              "",
		"warning, portal change":                       "",
		"suspension, change":                           "",
		"suspension, change by slow clock":             "",
		"disabling, change":                            "",
		"disabling, change an hour ago":                "", // we saw both late
		"suspension, change next week, change":         "",
		"suspension, change an hour ago, change":       "",
		"change, suspension, clock correction, change": "",

		"mistake, change":                       allAccess,
		"warning, change an hour ago":           allAccess,
		"suspension, change next week":          pausedAccess,
		"disabling, change two days ago":        pausedAccess,
		"change, disabling, change an hour ago": pausedAccess, // a replica lags

		"warning, change, new app password, change":              "app-password",
		"disabling, change, disabling, new app password, change": "app-password",

		// A restore ends everything but app passwords.
		"idle week, restore":                     "app-password",
		"idle week, restore, change an hour ago": "",
		"idle week, restore, change":             "", // it may hide one in the gap
		"idle week, restore, portal change":      "", // as always

		"idle week, restore, unchanged password":                           "app-password",
		"idle week, restore, unchanged password, change":                   "app-password",
		"idle week, restore, unchanged password, change an hour ago":       "", // the first replica lagged
		"idle week, restore, change next week, change":                     "",
		"idle week, restore, change, new app password, change":             "app-password",
		"idle week, change, restore, change an hour ago":                   "app-password", // a replica lags
		"idle week, restore, change an hour ago, new app password, change": "app-password",
	} {
		t.Run(events, func(t *testing.T) {
			w := newStockedWorld(t)
			w.play(events)
			if got := w.listAccess(); got != want {
				t.Errorf("%q is left, want %q", got, want)
			}
		})
	}
}

func TestEndOfAnAppPasswordIsLoggedAndItsOwnerTold(t *testing.T) {
	for _, events := range []string{"portal change", "suspension, change", "loss", "theft"} {
		w := newStockedWorld(t)
		entries := len(w.entries)
		w.play(events)

		if told := w.told(0, NoticeDeviceRemoved); len(told) != 1 || told[0].Credential != "mail" {
			t.Errorf("after %s, the owner is told %+v", events, told)
		}
		logged := strings.Join(w.entries[entries:], "\n")
		if !strings.Contains(logged, `"detail":"mail`) && !strings.Contains(logged, `"detail":"app-passwords mail`) {
			t.Errorf("after %s, the log has\n%s", events, logged)
		}
	}
}

func TestRepeatedDirectoryReportHasNoNews(t *testing.T) {
	w := newStockedWorld(t)
	report := &ReportDirectory{Disabled: true, PasswordChanged: w.now}
	w.want(Done, w.commandOf(func(c *Command) { c.ReportDirectory = report }))
	if w.now += hour; report.HasNews(w.state, w.now) {
		t.Error("the same report would be logged again")
	}

	if w.openSession("phone", hourOfSSO); !report.HasNews(w.state, w.now) {
		t.Error("a new session would outlive the next disabling")
	}
}

func TestOwnerCanRestartARecoveryThatASuspensionHasCancelled(t *testing.T) {
	w := newStockedWorld(t)
	w.play("suspension")
	w.now += 24 * hour // the least time between two starts
	w.want(Done, w.recover("r2"))
}
