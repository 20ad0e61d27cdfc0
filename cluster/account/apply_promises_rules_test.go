//go:build !race

package account

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

var modelRules = Rules{
	{Name: "plain"},
	{Name: "deny", Deny: true},
	{Name: "trial", Deny: true, ReportOnly: true},
	{Name: "keys", Methods: []string{methodPasskey}},
	{Name: "apps", Methods: []string{methodOTP}},
}

// ruledAccount is one account of a tenant with rules and a waiver, and what the model knows of it.
type ruledAccount struct {
	*house
	policy    Policy
	isListed  bool
	isOffList bool // for good

	// weakUntil gives, by seed, until when a rule for apps refuses it, because a text or a backup code has added it.
	weakUntil map[string]Time
}

// findEndOfWeakness returns when a rule for apps takes a seed. The time of an unused one runs from its first code.
func (m *ruledAccount) findEndOfWeakness(s *State, id string, now Time) Time {
	until := m.weakUntil[id]
	if seed := s.Find(id); until != 0 && seed != nil && seed.Unused {
		return until + now - seed.Added
	}
	return until
}

// followSeeds notes what the seeds are worth after a command: no more than the proof that has added them.
func (m *ruledAccount) followSeeds(before, after *State, c *Command) {
	for _, seed := range after.Credentials {
		was := before.Find(seed.ID)
		switch {
		case was == nil, c.RedeemGrant != nil && seed.Added == after.Time:
			m.weakUntil[seed.ID] = m.findInheritedWeakness(before, after, c)
		case was.Unused && !seed.Unused:
			m.weakUntil[seed.ID] = m.findEndOfWeakness(before, seed.ID, after.Time)
		}
	}
}

func (m *ruledAccount) findInheritedWeakness(before, after *State, c *Command) (until Time) {
	isImport := c.Enrol != nil && c.Enrol.Door == ImportedDoor
	if isImport || c.RedeemGrant != nil || before.Invitable(m.policy, c.Time) {
		return 0
	}

	stepUp := before.SignIn(c.FindStepUp())
	if c.Enter != nil {
		stepUp = after.SignIn(c.Enter.SignIn)
	}

	provers := before.listCredentialIDs() // without a named proof, it may have been any factor
	if stepUp != nil && stepUp.End == Verified {
		if strings.HasPrefix(stepUp.By, phonePrefix) {
			return after.Time + 3*day
		}
		provers = []string{stepUp.Prover()}
	}

	for _, id := range provers {
		if id == BackupCodesID || before.Phone(id) != nil {
			return after.Time + 3*day
		}
		until = max(until, m.findEndOfWeakness(before, id, after.Time))
	}
	return until
}

// checkChargeOfRefusal: a code that a rule refuses is no failed attempt if nothing was compared, or if it was right and
// was compared with its own credential alone.
func (m *ruledAccount) checkChargeOfRefusal(before *State, c *Command, d *Decision, unruled Result) {
	if c.Verify == nil || d.Result.Outcome != RefusedByRule || before == nil {
		return
	}

	isRightAndAlone := unruled.Outcome == Accepted && c.Verify.Device != ""
	if isRightAndAlone && d.refusedProver != "" {
		m.tally["a right code is spared"]++
	} else if c.Verify.MACs > 0 {
		return
	}

	if d.Next != nil && d.Next.Failures > before.Failures {
		m.t.Fatalf("%+v is charged", c.Verify)
	}
}

// addSeedWithText shows a QR code after a sign-in with a text message or an app, and types its codes under
// the rule for apps.
func (m *ruledAccount) addSeedWithText(rt *rapid.T) {
	send := func(rule string, set func(*hand)) {
		h := m.plain(names[0])
		set(h)
		m.deliver(h.c, rule)
	}

	m.now += minute
	h, signIn := m.hand(rt, names[0]), m.id("s")
	factor := h.one(h.phone(false), h.phone(false), h.credential())
	send("plain", func(h *hand) { h.c.Begin = &Begin{SignIn: signIn, Nonce: m.secret(NonceSize), Purpose: ForChange} })
	send("plain", func(h *hand) { h.c.Send = &Send{SignIn: signIn, Phone: factor} })
	send("plain", func(h *hand) { h.enterRightCode(signIn, factor) })

	seed := Credential{ID: m.id("q"), Kind: Authenticator, Params: totp6, Seed: m.secret(40)}
	send("plain", func(h *hand) { h.c.Enrol = &Enrol{Credential: seed, Door: RevealedDoor, SignIn: signIn} })

	for _, rule := range []string{"apps", "plain", "apps", "apps"} {
		m.now += evenly([]Time{minute, minute, 2 * day}).Draw(rt, "typed after")
		send(rule, func(h *hand) {
			h.c.Verify = &Verify{Keys: h.s.Keys, Device: seed.ID, Evaluated: true, Repeat: m.secret(RepeatSize), MACs: 3}
			h.c.Verify.Matches = []Match{{seed.ID, findCurrentStep(&seed, m.now)}}
		})
	}
}

// deliver decides a command with a rule and without it, and compares the two.
func (m *ruledAccount) deliver(c *Command, rule string) {
	forceGuards(c)
	c.Rules = &RuleChoice{Version: m.policy.RulesVersion}
	if c.Validate() != nil {
		return
	}
	before := m.states[names[0]]
	unruled := Apply(m.policy, before, c).Result
	c.Rules.Names = []string{rule}
	d := Apply(m.policy, before, c)
	d.SetEntry(1)
	m.tally[kindOf(c)+" "+d.Result.Outcome.String()]++

	if wrong := checkLogouts(m.policy, before, c); wrong != "" {
		m.t.Fatalf("after %s: %s", kindOf(c), wrong)
	}

	opens := func(r Result) bool { return (r.Outcome == Accepted || r.Outcome == Waived) && !r.Replayed }
	isAppCode := c.Verify != nil || c.Enter != nil && !strings.HasPrefix(unruled.Credential, phonePrefix)
	now := committedTime(before, c)
	isWeak := now < m.findEndOfWeakness(before, strings.TrimPrefix(unruled.Credential, devicePrefix), now)
	isAllowed := rule == "plain" || rule == "trial" || (rule == "apps" && isAppCode && !isWeak)
	m.checkChargeOfRefusal(before, c, &d, unruled)
	if got := opens(d.Result); got != (opens(unruled) && isAllowed) && (c.Enter == nil || !c.Enter.Register) {
		m.t.Fatalf("%s is %v without rules, and %v under %q", kindOf(c), unruled.Outcome, d.Result.Outcome, rule)
	}
	isRing := func(n Notice) bool { return n.Kind != NoticeDeviceRemoved } // any command can find a QR code expired
	if d.Result.Outcome == RefusedByRule && slices.ContainsFunc(d.Notices, isRing) {
		m.t.Fatalf("%s is refused, and rings", kindOf(c))
	}
	if q := c.Waive; q != nil {
		want := m.isListed && !m.isOffList && before.Suspended == 0 && committedTime(before, c) < Time(m.policy.EnrolUntil) &&
			q.Application == "vpn" && q.Person == "id-1"
		if opens(unruled) != want {
			m.t.Fatalf("%+v is %v; listed: %t, off the list: %t", q, unruled.Outcome, m.isListed, m.isOffList)
		}
	}
	switch {
	case d.Erase:
		m.states[names[0]], m.isListed, m.isOffList = nil, false, false
	case d.Next != nil:
		m.followSeeds(before, d.Next, c)
		m.states[names[0]] = must(DecodeState(EncodeState(d.Next)))
		m.isOffList = m.isOffList || d.Next.hasFactor() || c.Reset != nil && d.Result.Outcome == Done
	}
}

// signList is what operators do.
func (m *ruledAccount) signList() {
	s := m.states[names[0]]
	m.isListed = s != nil && s.Person.ID == "id-1"
	m.policy.EnrolAccounts, m.policy.EnrolUntil = WaiverIDs(s.WaiverID(m.policy, m.now)), Deadline(m.now+10*day)
	m.policy.RulesVersion = m.policy.ComputeRulesVersion()
}

// TestPromisesAboutAccess mixes rules and the waiver with all other commands of TestPromises.
func TestPromisesAboutAccess(t *testing.T) {
	tally := map[string]int{}
	others := slices.DeleteFunc(slices.Clone(commandKindNames), func(kind string) bool { return generators[kind] == nil })
	rapid.Check(t, func(rt *rapid.T) {
		m := &ruledAccount{house: newHouse(rt, map[string]int{}), policy: policies[0], weakUntil: map[string]Time{}}
		if rapid.Bool().Draw(rt, "enrolled") {
			m.furnish(rt, names[0])
		}
		m.tally, m.policy.Managed = tally, true
		m.policy.Rules, m.policy.EnrolApplications = modelRules, []string{"vpn"}
		send := func(set func(*hand)) func(*rapid.T) {
			return func(rt *rapid.T) {
				h := m.hand(rt, names[0])
				set(h)
				m.deliver(h.c, "plain")
			}
		}
		create := send(func(h *hand) { h.c.Create = &Create{Person: &SetPerson{ID: "id-1"}} })
		create(rt)
		m.signList()
		waive := func(rt *rapid.T) {
			h := m.hand(rt, names[0])
			h.c.Waive = &Waive{Application: h.one("vpn", "vpn", "vpn", "wiki"), Person: h.one("id-1", "id-1", "id-1", "id-2")}
			m.deliver(h.c, evenly(modelRules).Draw(rt, "rule").Name)
		}
		send(func(h *hand) { h.c.Waive = &Waive{Application: "vpn", Person: "id-1"} })(rt) // before anything can end it
		prove := func(rt *rapid.T) {
			h := m.hand(rt, names[0])
			kind := h.one("Begin", "Verify", "Verify", "Enter", "VerifyAppPassword", "VerifyBackupCode", "CheckBrowser", "CheckDevice")
			m.deliver(generators[kind](h), evenly(modelRules).Draw(rt, "rule").Name)
		}
		rt.Repeat(map[string]func(*rapid.T){
			"tick":        func(rt *rapid.T) { m.now += evenly([]Time{second, 30 * second, hour, 7 * day}).Draw(rt, "time") },
			"anything":    send(func(h *hand) { h.c = generators[h.one(others...)](h) }),
			"everyday":    send(func(h *hand) { h.c = generators[h.one("Enrol", "Remove", "Delete", "Suspend")](h) }),
			"create":      create,
			"reset":       send(func(h *hand) { h.c.Reset = &Reset{Invitation: [32]byte{1}} }),
			"sign":        func(*rapid.T) { m.signList() },
			"waive":       waive,
			"waive again": waive,
			"prove":       prove,
			"prove again": prove,
			"add a seed":  m.addSeedWithText,
			"": func(rt *rapid.T) { // each state must survive a clock correction
				for _, back := range []Time{minute, 30 * day} {
					corrected := m.states[names[0]].CorrectClock(ClockCorrection{Number: 1, From: m.now, To: m.now - back})
					if corrected != nil && corrected.validate() != nil {
						rt.Fatalf("the state after a clock correction: %v", corrected.validate())
					}
				}
			},
			"restore": func(*rapid.T) {
				if s := m.states[names[0]]; s != nil && m.isListed {
					m.states[names[0]], m.isListed = s.Enter(newEpoch(s.Epoch+2, m.now)), false
				}
			},
		})
	})
	for _, answer := range []string{
		"Waive waived", "Waive not-eligible", "Waive refused-by-rule", "Verify refused-by-rule", "a right code is spared",
	} {
		if tally[answer] == 0 && !t.Failed() {
			t.Errorf("the model never reached %q: %v", answer, tally)
		}
	}
}
