//go:build !race

package account

import (
	"cmp"
	"fmt"
	"slices"

	"pgregory.net/rapid"
)

// event is a row of "What each event revokes" in account-rules.md.
type event string

const (
	suspension      event = "a suspension"
	disabling       event = "a disabling"
	directoryChange event = "a routine password change in the directory"
	portalChange    event = "a routine password change in the portal"
	changeAtRisk    event = "a password change at risk"
	loss            event = "a loss or theft"
	signOut         event = "signing out everywhere"
)

// access is a set of the kinds of access that an event can revoke.
type access uint8

const (
	sessionAccess access = 1 << iota
	browserAccess
	appPasswordAccess
	recoveryAccess
	unusedSeedAccess

	everyAccess = sessionAccess | browserAccess | appPasswordAccess | recoveryAccess | unusedSeedAccess
)

// revokedBy is the manual's table. "Unused seeds" in ENROLMENT.md gives the last kind.
var revokedBy = map[event]access{
	suspension:      sessionAccess | recoveryAccess | unusedSeedAccess,
	disabling:       sessionAccess | recoveryAccess | unusedSeedAccess,
	directoryChange: 0, // front-ends end the sessions
	portalChange:    sessionAccess | appPasswordAccess,
	changeAtRisk:    everyAccess,
	loss:            everyAccess,
	signOut:         sessionAccess | browserAccess | unusedSeedAccess,
}

func (x transition) revokes(kind access) bool {
	return slices.ContainsFunc(x.events, func(e event) bool { return revokedBy[e]&kind != 0 })
}

// checkRevocations says what has outlasted an event that revokes it.
func (x transition) checkRevocations() string {
	switch {
	case x.revokes(browserAccess) && len(x.after.Browsers.List) > 0:
		return fmt.Sprintf("a trusted browser outlasts %q", x.events)
	case x.revokes(appPasswordAccess) && len(x.after.AppPasswords.List) > 0:
		return fmt.Sprintf("an app password outlasts %q", x.events)
	case x.revokes(recoveryAccess) && x.after.Access.Recovery.Running(x.after.Time):
		return fmt.Sprintf("a recovery outlasts %q", x.events)
	}
	return ""
}

// riskPage is what an onlooker knows of whether an account's next password change answers a break-in. Its warnings are
// denied prompts: TestPromisesAboutWarnings has those about wrong codes.
type riskPage struct {
	warnings  []denial // the open ones, oldest first
	dismissed []string // the sign-ins of the dismissed ones
	blocked   Time     // of the first suspension or disabling that no change has followed
	seen      Time     // changes until then are no news; 0: no change could have ended anything yet
}

type denial struct {
	signIn string
	at     Time
}

// hasDetails reports whether the account still lists the warning. Of the others, it keeps only the time of the first.
func (w denial) hasDetails(s *State) bool {
	return slices.ContainsFunc(s.Warnings.List, func(x Warning) bool {
		return x.DeniedSignIn == w.signIn && x.Time == w.at
	})
}

// since returns from when the account is at risk, or 0.
func (r *riskPage) since() Time {
	if len(r.warnings) == 0 {
		return r.blocked
	}
	return min(r.warnings[0].at, cmp.Or(r.blocked, MaxTime))
}

func hasBrowserOrAppPassword(s *State) bool { return len(s.Browsers.List)+len(s.AppPasswords.List) > 0 }

// follow updates the page, and returns the events that a command is.
func (r *riskPage) follow(x transition) (events []event) {
	if x.isDone() {
		events = r.listEvents(x)
		r.followWarnings(x)
	}

	if r.seen == 0 && (hasBrowserOrAppPassword(x.after) || len(r.warnings) > 0) {
		r.seen = x.after.Time
	}
	return events
}

func (r *riskPage) listEvents(x transition) []event {
	c, now := x.command, x.after.Time
	isNewSuspension := c.Suspend != nil && x.before.Suspended == 0 && x.after.Suspended != 0

	switch {
	case isNewSuspension && c.Suspend.Directory:
		return []event{r.block(x, disabling)}
	case isNewSuspension:
		return []event{r.block(x, suspension)}
	case x.reportsLoss():
		return []event{loss}
	case c.EndSession != nil && c.EndSession.Session == "all":
		return []event{signOut}
	case c.ChangePassword != nil && c.ChangePassword.Security:
		return []event{r.changePassword(x, now, changeAtRisk)}
	case c.ChangePassword != nil, c.RedeemGrant != nil && c.RedeemGrant.Purpose == GrantReset:
		return []event{r.changePassword(x, now, portalChange)}
	case c.ReportDirectory != nil:
		return r.listEventsOfDirectory(x)
	}
	return nil
}

// reportsLoss reports whether the command is a theft report, or the first report of a lost device or passkey.
func (x transition) reportsLoss() bool {
	c := x.command
	if c.Lose == nil {
		return c.Suspend != nil && c.Suspend.Stolen
	}

	isSuspendedInstead := x.after.Passkey(c.Lose.Device) != nil // see "Rules for changes"
	return isSuspendedInstead || (!c.Lose.Erased && x.before.hasCredential(c.Lose.Device))
}

// listEventsOfDirectory follows "When directory changes take effect".
func (r *riskPage) listEventsOfDirectory(x transition) (events []event) {
	report := x.command.ReportDirectory
	if report.Disabled {
		events = append(events, r.block(x, disabling))
	}

	changed := report.PasswordChanged
	if r.seen != 0 && changed > r.seen && changed <= x.after.Time+5*minute {
		events = append(events, r.changePassword(x, changed, directoryChange))
	}
	return events
}

// block notes a suspension or a disabling. It is a risk only if it pauses something.
func (r *riskPage) block(x transition, e event) event {
	if r.blocked != 0 || !hasBrowserOrAppPassword(x.before) {
		return e
	}

	r.blocked = x.after.Time
	if e == disabling { // it may have been seen late
		r.blocked -= 24 * hour
	}
	return e
}

// changePassword notes a change, and returns its event. One that is up to five minutes before a risk follows it.
func (r *riskPage) changePassword(x transition, changed Time, routine event) event {
	if r.seen != 0 {
		r.seen = max(r.seen, changed)
	}

	latest := changed + 5*minute
	if r.since() == 0 || r.since() > latest {
		return routine
	}

	if len(r.warnings) > 0 && r.warnings[0].at <= latest {
		r.warnings = copyWithout(r.warnings, func(w denial) bool { return w.at <= latest || !w.hasDetails(x.before) })
	}
	r.blocked = 0
	return changeAtRisk
}

func (r *riskPage) followWarnings(x transition) {
	if x.command.DismissWarnings != nil {
		for _, w := range r.warnings {
			r.dismissed = append(r.dismissed, w.signIn)
		}
		r.warnings = nil
	}

	answer := x.command.Decide
	if answer == nil || answer.Allow {
		return
	}

	was, is := x.before.SignIn(answer.SignIn), x.after.SignIn(answer.SignIn)
	takesDismissalBack := slices.Contains(r.dismissed, is.ID) && is.Reason == NotMe && was.Reason != NotMe
	switch {
	case is.Reason == ByMistake:
		r.warnings = copyWithout(r.warnings, func(w denial) bool { return w.signIn == is.ID && w.hasDetails(x.before) })
	case was.End != Denied, takesDismissalBack:
		r.warnings = append(r.warnings, denial{is.ID, x.after.Time})
	}
}

func (x *deed) dismissesWithoutStepUp() string {
	if q := x.c.DismissWarnings; q != nil && x.done() && !x.changes(q.SignIn) {
		return "nobody proved a second factor for a change"
	}
	return ""
}

var containmentKinds = map[string]func(*hand) *Command{
	"ReportDirectory": func(h *hand) *Command {
		ago := evenly([]Time{0, 0, 0, 4 * minute, 6 * minute, hour, 2 * day, -4 * minute, -day}).Draw(h.rt, "changed ago")
		h.c.ReportDirectory = &ReportDirectory{Disabled: h.in(3), PasswordChanged: h.now - ago}
		if h.in(4) {
			h.c.ReportDirectory.PasswordChanged = 0
		}
		return h.c
	},
	"DismissWarnings": func(h *hand) *Command {
		h.c.DismissWarnings = &DismissWarnings{Version: cmp.Or(h.s.WarningsVersion(), "1-1"), SignIn: h.signInID()}
		return h.c
	},
}

// leaveWaysIn is an intruder who has a factor, and leaves some of everything that an event can revoke.
func (h *house) leaveWaysIn(rt *rapid.T, n name) {
	signIn := h.prove(rt, n, ForBrowser)
	h.maybe(rt, n, func(x *hand) {
		x.c.TrustBrowser = &TrustBrowser{Browser: Browser{ID: h.id("b"), Digest: x.browser()}, SignIn: signIn, MACs: 1}
	})
	h.leaveUnfinishedEnrolments(rt, n, signIn)
	h.maybe(rt, n, func(x *hand) { x.c.StartRecovery = &StartRecovery{ID: h.id("r"), Nonce: h.secret(NonceSize)} })

	// A suspended QR code outlasts the proof that has added it, so only the event itself can end it.
	if seed := drawKey(rt, h.books[n].unused); seed != "" && rapid.Bool().Draw(rt, "QR code suspended") {
		h.send(rt, n, func(x *hand) { x.c.Suspend = &Suspend{Credential: seed} })
	}
}

// leaveUnfinishedEnrolments may add an app password, a QR code and a number, and uses none of them.
func (h *house) leaveUnfinishedEnrolments(rt *rapid.T, n name, signIn string) {
	h.maybe(rt, n, func(x *hand) {
		password := AppPassword{ID: h.id("a"), MAC: h.secret(MACSize)}
		x.c.CreateAppPassword = &CreateAppPassword{Password: password, SignIn: signIn, MACs: 1}
	})
	h.maybe(rt, n, func(x *hand) {
		seed := Credential{ID: h.id("q"), Kind: Authenticator, Params: totp6, Seed: h.secret(40)}
		x.c.Enrol = &Enrol{Credential: seed, Door: RevealedDoor, SignIn: signIn}
	})
	h.maybe(rt, n, func(x *hand) {
		x.c.AddPhone = &AddPhone{Phone: Phone{ID: h.id("p"), Number: "+14155550104"}, SignIn: signIn}
	})
}

// breakIn is an intruder who leaves ways in, and an owner or a help desk who notices that and responds.
func (h *house) breakIn(rt *rapid.T, n name) {
	if evenly(times[:3]).Draw(rt, "has backup codes") == 3 {
		h.withStepUp(rt, n, "MakeBackupCodes")
	}
	h.leaveWaysIn(rt, n)

	for range evenly(times[:3]).Draw(rt, "responses") {
		h.now += evenly([]Time{second, second, minute, 10 * minute}).Draw(rt, "responds after")
		switch evenly(times[:]).Draw(rt, "response") {
		case 1:
			h.harass(rt, n)
			h.withStepUp(rt, n, "DismissWarnings")
		case 2:
			h.harass(rt, n)
		case 3:
			h.send(rt, n, func(x *hand) { x.c.Suspend = &Suspend{} })
			h.send(rt, n, func(x *hand) { x.c.Suspend = &Suspend{Lift: true} })
		case 4:
			h.send(rt, n, func(x *hand) { generators[x.one("ReportDirectory", "ReportDirectory", "Suspend")](x) })
		case 5:
			signIn := h.prove(rt, n, ForChange)
			h.send(rt, n, func(x *hand) {
				x.c.EditPhone = &EditPhone{Phone: x.phone(false), Remove: true, SignIn: signIn}
			})
		case 6:
			h.send(rt, n, func(x *hand) { x.c.Suspend = &Suspend{Credentials: []string{x.credential()}, Stolen: true} })
		case 7:
			h.send(rt, n, func(x *hand) { x.c.EndSession = &EndSession{Session: "all"} })
		default:
			kinds := []string{"Lose", "ChangePassword", "Remove", "MakeBackupCodes", "MakeBackupCodes"}
			h.withStepUp(rt, n, evenly(kinds).Draw(rt, "kind"))
		}
	}

	h.maybe(rt, n, func(x *hand) { generators[x.one("ReportDirectory", "ChangePassword")](x) })
}
