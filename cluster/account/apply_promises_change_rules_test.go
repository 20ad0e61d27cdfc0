//go:build !race

package account

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"strongroom.internal/cluster/clustertest/passkeytest"
)

// changeWatch checks what the rules for changes promise. It keeps its own record of the sign-ins that were finished.
type changeWatch struct {
	*siege
	finished map[string]SignIn
	counts   map[string]int
}

// hasProof reports whether the command names a recent sign-in with a factor that the policy takes for changes.
func (w *changeWatch) hasProof(before *State, c *Command) bool {
	now := committedTime(before, c)
	signIn, isFinished := w.finished[c.FindStepUp()]
	isRecent := isFinished && now-signIn.Ended < 10*minute
	if before.Enrolment.Mode == TwoStep { // a passkey may have signed just before that was turned on
		return before.StepFresh(now) || (isRecent && w.keys[signIn.By] != nil)
	}

	needsPasskey := w.policy.PasskeyRequired && len(before.Passkeys.List) > 0
	isStrongEnough := signIn.By != PassID && (!needsPasskey || w.keys[signIn.By] != nil)
	return isRecent && isStrongEnough
}

func listFactors(s *State) (ids []string) {
	for _, added := range s.listAdditions() {
		alone := &State{
			Credentials: copyWithout(s.Credentials, func(k Credential) bool { return k.ID != added.id }),
			Phones:      copyWithout(s.Phones, func(p Phone) bool { return p.ID != added.id }),
		}
		hasCodesLeft := added.id == BackupCodesID && len(s.BackupCodes.Left) > 0
		if alone.hasFactor() || s.Passkey(added.id) != nil || hasCodesLeft {
			ids = append(ids, added.id)
		}
	}
	return ids
}

// nameGuardedEffect returns what a command has done that needs a proof, or "".
func (w *changeWatch) nameGuardedEffect(before, after *State, c *Command) string {
	isRemoval := c.Remove != nil || c.EditPhone != nil
	needsPasskey := w.policy.PasskeyRequired && len(before.Passkeys.List) > 0 && before.Enrolment.Mode != TwoStep
	switch {
	case isRemoval && len(listFactors(after)) < len(listFactors(before)):
		return "a factor is removed"
	case c.Suspend != nil && c.Suspend.Lift && before.SuspendedAt(c.Suspend.Credential) != 0:
		return "a credential is resumed"
	case c.Lose != nil && len(after.Passkeys.List) < len(before.Passkeys.List):
		return "a passkey is removed as lost"
	case c.CreateAppPassword != nil:
		return "an app password is added"
	case c.ChangePassword != nil && c.ChangePassword.Security:
		return "the password is changed for security"
	case needsPasskey && len(after.Passkeys.List) == 0 && c.RedeemGrant == nil:
		return "codes become step-ups again"
	case needsPasskey && (c.AddPasskey != nil || c.MakeBackupCodes != nil):
		return "a factor is added beside a required passkey"
	}
	return ""
}

func shutsIntruderOut(c *Command) bool {
	return c.Lose != nil || c.Veto != nil || c.EndTrust != nil || c.RevokeAppPassword != nil ||
		(c.Suspend != nil && !c.Suspend.Lift) || (c.ChangePassword != nil && !c.ChangePassword.Security)
}

func (w *changeWatch) findBrokenPromise(before, after *State, c *Command, d *Decision) string {
	if before == nil || after == nil || d.Result.Replayed {
		return ""
	}
	for _, signIn := range after.SignIns {
		if signIn.End == Verified {
			w.finished[signIn.ID] = signIn
		}
	}
	w.counts[kindOf(c)+" "+d.Result.Outcome.String()]++

	lenient := w.policy
	lenient.Level = LevelPermits - 1
	otherwise := Apply(lenient, before, c).Result.Outcome
	cited := w.finished[c.FindStepUp()]
	if c.Suspend != nil {
		cited = w.finished[c.Suspend.SignIn]
	}
	isByPass := cited.By == PassID
	if shutsIntruderOut(c) && !isByPass && d.Result.Outcome != otherwise {
		return fmt.Sprintf("it shuts an intruder out, and is %v without the rules", otherwise)
	}
	if d.Result.Outcome != Done || !before.hasFactor() {
		return ""
	}

	effect := w.nameGuardedEffect(before, after, c)
	isOfPresentPass := before.Pass.Added != 0 && cited.Ended >= before.Pass.Added
	works := func(id string) bool { return !after.isSuspended(id) }
	switch {
	case effect != "" && !w.hasProof(before, c):
		return effect + " without a proof"
	case effect == "a factor is removed" && after.Enrolment.Mode != TwoStep &&
		!slices.ContainsFunc(listFactors(after), works):
		return "no working factor is left"
	case c.Suspend != nil && isByPass && isOfPresentPass && c.Suspend.Credential != PassID:
		return "a pass suspends or resumes something else"
	case c.AddPasskey != nil:
		return w.checkWaitOfPasskey(before, after, c.AddPasskey)
	}
	return ""
}

// checkWaitOfPasskey: a new passkey counts as a code for three days, or for as long as the passkey that has added it.
func (w *changeWatch) checkWaitOfPasskey(before, after *State, q *AddPasskey) string {
	want := after.Time + 3*day
	if prover := before.Passkey(w.finished[q.SignIn].By); prover != nil {
		want = prover.WaitsUntil
	}

	if got := after.Passkey(q.ID).WaitsUntil; got != want {
		return fmt.Sprintf("the passkey waits until %d, want %d", got, want)
	}
	return ""
}

// stepUp finishes a sign-in with a code, a passkey or a new pass, or picks any other id.
func (w *changeWatch) stepUp(h *hand) string {
	switch h.one("code", "code", "passkey", "passkey", "pass", "any") {
	case "code":
		signIn := w.id("s")
		if len(h.s.Credentials) == 0 || w.begin(signIn, ForChange, "", "") == nil {
			return ""
		}
		w.now += minute
		state := w.states[w.name]
		seed := evenly(h.s.Credentials).Draw(h.rt, "seed")
		w.send(func(c *Command) {
			c.Enter = &Enter{SignIn: signIn, Keys: state.Keys, Made: state.Channels.Made, Evaluated: true, MACs: 4}
			c.Enter.Matches = []Match{{seed.ID, Window(&seed, w.now)[1]}}
		})
		return signIn
	case "passkey":
		if len(h.s.Passkeys.List) > 0 {
			return w.sign(w.keys[evenly(h.s.Passkeys.List).Draw(h.rt, "passkey").ID], ForChange, "", "")
		}
	case "pass":
		signIn, proof := w.id("s"), w.secret(MACSize)
		w.now += second
		w.send(func(c *Command) { c.IssuePass = &IssuePass{Codes: [][32]byte{sha256.Sum256(proof)}, Hours: 1} })
		w.begin(signIn, ForBrowser, "", "")
		attempt := &VerifyBackupCode{MAC: proof, PassProof: proof, SignIn: signIn}
		w.send(func(c *Command) { c.VerifyBackupCode = attempt })
		return signIn
	}
	return h.signInID()
}

// change asks for a guarded change, or for one that looks like it.
func (w *changeWatch) change(h *hand) {
	ids := []string{wholeAccount}
	for _, added := range h.s.listAdditions() {
		ids = append(ids, added.id)
	}
	for _, suspension := range h.s.Suspensions {
		ids = append(ids, suspension.Credential, suspension.Credential)
	}
	id, signIn := h.one(ids...), w.stepUp(h)
	w.now += evenly([]Time{second, second, second, 11 * minute}).Draw(h.rt, "hesitates")

	c := w.plain(w.name).c
	switch h.one("remove", "remove", "lose", "suspend", "resume", "resume", "mail", "password", "codes", "passkey") {
	case "remove":
		if h.s.Phone(id) != nil {
			c.EditPhone = &EditPhone{Phone: id, Remove: true, SignIn: signIn, Guarded: true}
		} else {
			c.Remove = &Remove{Credential: id, SignIn: signIn}
		}
	case "lose":
		c.Lose = &Lose{Device: id, SignIn: signIn}
	case "suspend":
		c.Suspend = &Suspend{Credential: id, SignIn: signIn}
	case "resume":
		c.Suspend = &Suspend{Credential: id, Lift: true, SignIn: signIn}
	case "mail":
		password := AppPassword{ID: w.id("a"), MAC: w.secret(MACSize)}
		c.CreateAppPassword = &CreateAppPassword{Password: password, SignIn: signIn}
	case "password":
		c.ChangePassword = &ChangePassword{Security: h.in(2), SignIn: signIn}
	case "codes":
		c.MakeBackupCodes = &MakeBackupCodes{Codes: [][]byte{w.secret(MACSize)}, SignIn: signIn}
	case "passkey":
		c.AddPasskey = w.create()
		c.AddPasskey.SignIn = signIn
		w.keys[c.AddPasskey.ID] = passkeytest.New(passkeytest.Ed25519, c.AddPasskey.Name)
	}
	w.deliver(c)
}

// TestPromisesOfEnforcedStepUps sends the commands of TestPromises, and changes with all kinds of step-ups, to a
// managed account.
func TestPromisesOfEnforcedStepUps(t *testing.T) {
	counts, kinds := map[string]int{}, slices.Sorted(maps.Keys(generators))
	rapid.Check(t, func(rt *rapid.T) {
		g := &siege{
			house: newHouse(rt, map[string]int{}), name: names[0], policy: policies[0],
			keys: map[string]*passkeytest.Key{}, meant: map[string][2]string{}, told: map[NoticeKind]Time{},
		}
		w := &changeWatch{siege: g, finished: map[string]SignIn{}, counts: counts}
		g.otherPromises = w.findBrokenPromise
		g.policy.Managed = true
		g.policy.PasskeyPolicy = PasskeyPolicy{PasskeyRPID: rpID, PasskeyOrigins: []string{origin}}
		g.policy.PasskeyRequired = rapid.Bool().Draw(rt, "passkey required")

		g.furnish(rt, g.name)
		g.send(func(c *Command) { c.Create = &Create{} })
		g.send(func(c *Command) { c.Manage = &Manage{} })
		g.now += 8 * day

		change := func(rt *rapid.T) { w.change(g.hand(rt, g.name)) }
		rt.Repeat(map[string]func(*rapid.T){
			"change": change, "and another": change, "and a third": change,
			"any command": func(rt *rapid.T) {
				g.deliver(generators[evenly(kinds).Draw(rt, "kind")](g.hand(rt, g.name)))
			},
		})
	})

	answers := []string{"Remove step-up-needed", "Suspend step-up-needed", "CreateAppPassword done"}
	if !testing.Short() { // a fifth of the histories is too few for these
		answers = append(answers,
			"Remove done", "ChangePassword step-up-needed", "AddPasskey done", "Lose done", "Remove last-factor")
	}
	for _, answer := range answers {
		if counts[answer] == 0 && !t.Failed() {
			t.Errorf("the model never reached %q: %v", answer, counts)
		}
	}
}
