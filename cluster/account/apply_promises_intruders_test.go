//go:build !race

package account

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// permitKinds are the kinds of commands that only the models of intruders and of locked-out owners send.
var permitKinds = []string{"TurnOff"}

// intrusion is an account, its owner, and a thief who tries every change with all that they have.
type intrusion struct {
	*world
	rt    *rapid.T
	tally map[string]int

	// permits are those of a stolen session. Its site sends one with each request, even if it has ended. A thief
	// without any has the front-end's key, and sees the ids of all sign-ins.
	permits []Permit
	// ownSignIns are those that the thief has begun, and has the secrets of.
	ownSignIns []string

	hadFactor  bool
	isShutOut  bool // the owner has done something that ends each stolen permit
	hasDeleted bool
}

// thefts each give an account, and the permit that was stolen from it, if any.
var thefts = map[string]func(*rapid.T) (*world, []Permit){
	"an old session": func(rt *rapid.T) (*world, []Permit) {
		w, _ := newEquippedUser(rt)
		permit := w.permitOf(w.signInWith("app", ForChange))
		w.now += DefaultStepUpMinutes * minute
		return w, []Permit{permit}
	},
	"a new session of a remembered browser": func(rt *rapid.T) (*world, []Permit) {
		w, _ := newEquippedUser(rt)
		w.want(Done, w.trustBrowser("laptop", "laptop", w.signInWith("app", ForBrowser)))
		return w, []Permit{w.state.NewPermit("laptop", w.now)}
	},
	"an old session of the last backup code": func(rt *rapid.T) (*world, []Permit) {
		w, signIn := newUserWithoutCodes(rt)
		permit := w.permitOf(signIn)
		w.now += DefaultStepUpMinutes * minute
		return w, []Permit{permit}
	},
	"an old session of the password alone": func(rt *rapid.T) (*world, []Permit) {
		w := newNewcomer(rt)
		permit := w.state.NewPermit("", w.now)
		w.now += FirstFactorWithin
		return w, []Permit{permit}
	},
	"a front-end's key": func(rt *rapid.T) (*world, []Permit) {
		w, _ := newEquippedUser(rt)
		return w, nil
	},
}

// unguardedChanges need no step-up, because they shut an intruder out.
var unguardedChanges = map[string]func(*world) *Command{
	"change the password":     (*world).newPassword,
	"end all sessions":        (*world).signOutEverywhere,
	"report the device lost":  func(w *world) *Command { return w.lose("phone", false) },
	"report the passkey lost": func(w *world) *Command { return w.lose("blue", false) },
	"report it erased":        func(w *world) *Command { return w.lose("blue", true) },
}

// TestPromisesAgainstIntruders checks that no thief adds a way in, resumes a factor, removes one that isn't a device,
// or makes the password enough. A stolen session stays ended once the owner has ended it. The thief of a key can
// also act as support, so those histories are shorter than the wait, of which the owner is told.
func TestPromisesAgainstIntruders(t *testing.T) {
	for name, steal := range thefts {
		t.Run(name, func(t *testing.T) {
			tally := map[string]int{}
			rapid.Check(t, func(rt *rapid.T) {
				m := &intrusion{rt: rt, tally: tally}
				m.world, m.permits = steal(rt)
				m.hadFactor = m.state.hasFactor() || m.state.BackupCodes.Added != 0
				m.run()
			})

			if !t.Failed() && (tally[StepUp.String()] == 0 || tally[Done.String()] == 0) {
				t.Errorf("the thief was only answered %v", tally)
			}
		})
	}
}

func (m *intrusion) run() {
	acts := []func(){
		m.tryGuardedChange, m.tryGuardedChange, m.tryGuardedChange, m.tryGuardedChange, m.tryGuardedChange,
		m.tryUnguardedChange, m.wait, m.wait, m.letOwnerSignIn, m.letOwnerSignIn, m.letOwnerUseVPN, m.letOwnerRespond,
	}

	for i := 0; i < 16 && !m.hasDeleted; i++ {
		evenly(acts).Draw(m.rt, "act")()

		if m.hadFactor && m.state.DecideSignIn(m.policy, Mark{}, false, m.now) == PasswordIsEnough {
			m.rt.Fatalf("the password is enough")
		}
		if m.isShutOut && slices.ContainsFunc(m.permits, m.isValid) {
			m.rt.Fatalf("a stolen session outlasts the owner's response")
		}
	}
}

func (m *intrusion) hasKey() bool { return len(m.permits) == 0 }

func (m *intrusion) wait() {
	spans := []Time{second, minute, hour, 8 * hour}
	if !m.hasKey() {
		spans = append(spans, 8*day, 8*day)
	}
	m.now += evenly(spans).Draw(m.rt, "time")
}

func (m *intrusion) tryGuardedChange() {
	changes := maps.Clone(additions)
	maps.Copy(changes, otherGuardedChanges)
	m.try(changes[drawKey(m.rt, changes)](m.world))
}

func (m *intrusion) tryUnguardedChange() {
	m.try(unguardedChanges[drawKey(m.rt, unguardedChanges)](m.world))
}

// try sends a change with one of the thief's step-ups, and keeps the next permit.
func (m *intrusion) try(c *Command) {
	if m.hasKey() {
		m.addStepUpOfKeyThief(c)
	} else {
		withPermit(evenly(m.permits).Draw(m.rt, "permit"), c)
	}

	before := m.state
	outcome := m.apply(c).Outcome
	m.tally[outcome.String()]++
	if next, isNeeded := c.NextPermit(); isNeeded && outcome == Done {
		m.permits = append(m.permits, next)
	}

	if wrong := m.findHarm(before); wrong != "" {
		m.rt.Fatalf("%s is answered %v, and %s", kindOf(c), outcome, wrong)
	}
	m.hasDeleted = m.state == nil
}

func (m *intrusion) addStepUpOfKeyThief(c *Command) {
	ids := []string{"", "made up"}
	for _, signIn := range m.state.SignIns {
		if signIn.End == Verified {
			ids = append(ids, signIn.ID, signIn.ID)
		}
	}

	signIn := evenly(ids).Draw(m.rt, "sign-in")
	citing(signIn, c).HasStepUpSecret = slices.Contains(m.ownSignIns, signIn)
	switch isSupport := rapid.Bool().Draw(m.rt, "as support"); {
	case c.Delete != nil:
		c.Delete.WithoutOwner = isSupport
	case c.TurnOff != nil:
		c.TurnOff.WithoutOwner = isSupport
	}
}

// findHarm says what the thief's command has done that only the owner may do.
func (m *intrusion) findHarm(before *State) string {
	if m.state == nil && m.hadFactor {
		return "the account is gone"
	}
	if m.state == nil {
		return ""
	}

	for _, added := range m.state.listAdditions() {
		switch {
		case !before.hasCredential(added.id):
			return added.id + " is added"
		case before.SuspendedAt(added.id) != 0 && m.state.SuspendedAt(added.id) == 0:
			return added.id + " is resumed"
		}
	}
	for _, id := range m.state.listRemovedSince(before) {
		if before.isFactor(id) && id != "phone" {
			return id + " is removed"
		}
	}
	if m.state.BackupCodes.Added != before.BackupCodes.Added {
		return "the backup codes are replaced"
	}
	return ""
}

// letOwnerSignIn leaves a fresh step-up in the account.
func (m *intrusion) letOwnerSignIn() {
	if m.state.Find("app") != nil {
		m.signInWith("app", ForChange)
	}
}

// letOwnerUseVPN has the owner finish a sign-in that the thief has begun, by typing its code after their password.
func (m *intrusion) letOwnerUseVPN() {
	if m.state.Find("phone") != nil {
		m.ownSignIns = append(m.ownSignIns, m.finishElsewhere(m.beginPlain(ForChange)))
	}
}

func (m *intrusion) letOwnerRespond() {
	responses := []func(){
		func() { m.want(Done, m.changePassword(ChangePassword{})) },
		func() { m.want(Done, m.signOutEverywhere()) },
		func() { m.suspend("", false); m.suspend("", true) },
	}
	if !m.hadFactor {
		responses = append(responses, m.addFirstFactor)
	}

	evenly(responses).Draw(m.rt, "response")()
	m.isShutOut = true
}

func (m *intrusion) addFirstFactor() {
	permit := m.state.NewPermit("", m.now)
	m.want(Done, withPermit(permit, m.showQRCode("app")))
	m.want(Accepted, m.click(1, withPermit(permit, m.confirmApp("app"))))
	m.hadFactor = true
}
