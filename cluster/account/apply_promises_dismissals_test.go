//go:build !race

package account

import (
	"cmp"

	"pgregory.net/rapid"

	"strongroom.internal/hsm/otp"
)

// tryToDismiss asks for a dismissal after a sign-in with any app or device, which may be new, and for any purpose.
func (m *watchedAccount) tryToDismiss(rt *rapid.T) {
	if m.states[names[0]] == nil {
		return
	}
	send := func(set func(*hand)) {
		m.now = max(m.now, m.states[names[0]].Time) + 1
		h := m.plain(names[0])
		set(h)
		m.deliver(h.c, false, false)
	}

	signInWith := func(credential Credential, purpose Purpose) (id string) {
		id = m.id("s")
		m.now += 50 * minute // which ends a short lockout, and no QR code
		send(func(x *hand) { x.c.Begin = &Begin{SignIn: id, Nonce: m.secret(NonceSize), Purpose: purpose} })
		send(func(x *hand) {
			x.c.Enter = &Enter{
				SignIn: id, Evaluated: true, Keys: x.s.Keys, Made: x.s.Channels.Made, Repeat: m.secret(RepeatSize),
				Matches: []Match{{Credential: credential.ID, Step: findCurrentStep(&credential, m.now)}},
			}
		})
		return id
	}

	h := m.hand(rt, names[0])
	if h.in(2) {
		seed := Credential{ID: m.id("app"), Kind: Authenticator, Params: totp6, Seed: m.secret(32), SeedVersion: 1}
		enrolment := &Enrol{Credential: seed, Door: RevealedDoor}
		if len(h.s.Credentials) > 0 {
			enrolment.SignIn = signInWith(h.s.Credentials[0], ForChange)
		}
		send(func(x *hand) { x.c.Enrol = enrolment })
	}
	credentials := m.states[names[0]].Credentials
	if len(credentials) == 0 {
		return
	}

	purpose := evenly([]Purpose{ForChange, ForChange, ForChange, ForBrowser}).Draw(rt, "purpose")
	signIn := signInWith(evenly(credentials).Draw(rt, "prover"), purpose)
	send(func(x *hand) {
		version := cmp.Or(x.s.WarningsVersion(), "1-1")
		x.c.DismissWarnings = &DismissWarnings{Version: h.one(version, version, version, "1-1"), SignIn: signIn}
	})
}

// checkDismissal checks that only a step-up with a factor from before the first open warning dismisses, and that it
// leaves any other risk. It tells a factor's age by watching the account, and not by the stored dates.
func (m *watchedAccount) checkDismissal(before *State, c *Command, d *Decision) {
	after := m.states[names[0]]
	if before.WarnedSince() != after.WarnedSince() && after.WarnedSince() != 0 {
		m.veterans = findWorkingFactors(before)
	}
	if c.MakeBackupCodes != nil && d.Result.Outcome == Done {
		delete(m.veterans, BackupCodesID)
	}
	if c.DismissWarnings == nil {
		return
	}

	m.tally["dismissal "+d.Result.Outcome.String()]++
	if d.Result.Outcome != Done {
		if after.WarnedSince() != before.WarnedSince() {
			m.t.Fatalf("a dismissal with the outcome %v has ended a warning", d.Result.Outcome)
		}
		return
	}

	m.failures, m.guesses = nil, nil
	stepUp := before.SignIn(c.DismissWarnings.SignIn)
	switch {
	case stepUp.End != Verified || stepUp.Purpose != ForChange || !m.veterans[stepUp.Prover()]:
		m.t.Fatalf("%+v has dismissed a warning; the older factors are %v", stepUp, m.veterans)
	case c.DismissWarnings.Version != before.WarningsVersion():
		m.t.Fatal("unseen warnings are dismissed")
	case after.AtRiskSince() != before.Risk.Blocked:
		m.t.Fatalf("the account is at risk since %d, want %d", after.AtRiskSince(), before.Risk.Blocked)
	}
}

func findWorkingFactors(s *State) map[string]bool {
	works := map[string]bool{BackupCodesID: len(s.BackupCodes.Left) > 0}
	for _, credential := range s.Credentials {
		works[credential.ID] = !credential.Unused
	}
	for _, phone := range s.Phones {
		works[phone.ID] = phone.Verified != 0
	}
	return works
}

// findCurrentStep returns the time step or the counter value whose code a credential shows.
func findCurrentStep(credential *Credential, now Time) otp.Step {
	if credential.Params.Mode == otp.HOTP {
		return credential.Counter
	}
	return otp.StepAt(int64(now), credential.Params.Period)
}
