//go:build !race

package account

import (
	"crypto/sha256"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// managedKinds are the kinds of commands that only TestPromisesOfManagedAccounts sends.
var managedKinds = []string{"Invite", "Manage", "Reset", "IssuePass", "InviteToAdd", "Resume", "RemoveFactors"}

// employee is one account of a managed tenant, with what the model knows of it.
type employee struct {
	*house
	policy Policy
	name   name
	tokens []string // of all invitations so far
	// signed is the token of the officers' last invitation, from when it works, while it hasn't added a factor.
	signed     string
	signedFrom Time
	hadFactor  bool
	leavesAt   Time
	pass       passLedger

	isImporting bool // deletions meet OpenEnrolment

	isAwaited       bool     // officers have reset the account, and its owner hasn't come back
	isTheftReported bool     // and neither a reset nor a resumption has followed
	addedSinceTheft []string // credentials of all kinds
}

// deliver applies a command, and checks what managed tenants promise.
func (e *employee) deliver(c *Command) {
	if c.Validate() != nil {
		return
	}
	before := e.states[e.name]
	forceGuards(c)
	policy := e.policy
	if e.isImporting && c.Delete != nil { // the promises about additions don't hold during an import
		policy.OpenEnrolment = true
	}
	d := Apply(policy, before, c)
	d.SetEntry(1)
	after, at, done := before, committedTime(before, c), d.Result.Outcome == Done && !d.Result.Replayed
	e.tally[kindOf(c)+" "+d.Result.Outcome.String()]++
	if d.Next != nil {
		var err error
		if after, err = DecodeState(EncodeState(d.Next)); err != nil {
			e.t.Fatalf("after %s, the state can't be read: %v", kindOf(c), err)
		}
	}
	stored := after
	if d.Erase {
		stored = nil
	}
	x := e.proofs.observe(before, stored, c, &d)
	if wrong := e.proofs.check(e.policy, x); wrong != "" {
		e.t.Fatalf("after %s: %s", kindOf(c), wrong)
	}
	if wrong := e.pass.check(e.policy, x); wrong != "" {
		e.t.Fatalf("after %s: %s", kindOf(c), wrong)
	}
	switch {
	case c.Resume != nil && done && (e.leavesAt != 0 || after.Suspended != 0 && len(c.Resume.Credentials) == 0):
		e.t.Fatal("officers resume a leaver, or an account stays suspended")
	case e.leavesAt != 0 && d.Result.Outcome == Accepted && !d.Result.Replayed:
		e.t.Fatalf("a leaver is accepted by %s", kindOf(c))
	case d.Erase && e.hadFactor && (e.leavesAt == 0 || at < e.leavesAt) && !before.isRemovalWaitOver(at) && !before.hasFreshProofForChange(e.policy, c.Delete.SignIn, at):
		e.t.Fatal("an account that had a factor is erased without a wait or a proof")
	case c.Invite != nil && done && e.hadFactor:
		e.t.Fatal("an enroller invites an account that had a factor")
	}
	if d.Erase {
		*e = employee{house: e.house, policy: e.policy, name: e.name, tokens: e.tokens}
		delete(e.states, e.name)
		return
	}
	if after == nil {
		return
	}
	e.checkAdditions(before, after, c)
	e.checkAwaitedOwner(x)
	e.checkTheft(x)
	switch {
	case (c.Reset != nil && !c.Reset.Unlock || c.InviteToAdd != nil) && done:
		e.signed, e.signedFrom = e.tokens[len(e.tokens)-1], at+expectedResetWait(e.policy)
	case c.Delete != nil && d.Result.Outcome == NotYet && e.leavesAt == 0 && !d.Result.Replayed:
		e.leavesAt = at + e.policy.removalWait()
	case c.Suspend != nil && c.Suspend.Lift && c.Suspend.Credential == "" && done:
		e.leavesAt = 0
	}
	if after.Management.Erase != e.leavesAt {
		e.t.Fatalf("after %s, the account is erased at %d, and not at %d", kindOf(c), after.Management.Erase, e.leavesAt)
	}
	e.hadFactor, e.states[e.name] = e.hadFactor || after.hasFactor(), after
}

// checkAdditions: an account that had a factor gets a credential or a phone only by a proof of its owner, or by the token that
// officers have signed for, after its wait and once.
func (e *employee) checkAdditions(before, after *State, c *Command) {
	if k := after.Find(after.Invitation.Credential); k != nil && !k.Unused {
		e.t.Fatal("an invitation has added a factor, and goes on working")
	}
	added := before != nil && (slices.ContainsFunc(after.Credentials, func(k Credential) bool { return before.Find(k.ID) == nil }) ||
		len(after.Phones) > len(before.Phones) || len(after.TwoStep.Phones) > len(before.TwoStep.Phones))
	if !added || !e.hadFactor {
		return
	}
	at := committedTime(before, c)
	switch {
	case c.Enrol != nil && c.Enrol.Invitation != "":
		if c.Enrol.Invitation != e.signed || at < e.signedFrom {
			e.t.Fatal("a token that officers haven't signed for, or that has to wait, adds a credential")
		}
		if !after.Find(c.Enrol.Credential.ID).Unused {
			e.signed = ""
		}
	case c.RedeemGrant != nil: // a recovery, which has promises of its own
		if !before.hasFactor() {
			e.t.Fatal("a recovery opens an account that waits for officers")
		}
	case !before.hasFactor() && !slices.ContainsFunc(before.SignIns, func(x SignIn) bool { return x.End == Verified }):
		e.t.Fatalf("%s gives the account a new first factor, with no proof", kindOf(c))
	}
}

// checkAwaitedOwner: a reset blocks recovery until the user enrols again, or signs in with a remaining factor.
func (e *employee) checkAwaitedOwner(x transition) {
	c, result := x.command, x.decision.Result
	isFactorAccepted := result.Outcome == Accepted && result.Assurance != InvalidAssurance && result.Credential != PassID
	isEnrolled := x.isDone() && c.Enrol != nil && c.Enrol.Invitation != "" && c.Enrol.Door != RevealedDoor

	switch {
	case c.StartRecovery != nil && e.isAwaited:
		e.tally["a recovery after a reset"]++
		if x.isDone() {
			e.t.Fatal("a recovery starts after a reset")
		}
	case c.Reset != nil && !c.Reset.Unlock && x.isDone():
		e.isAwaited = true
	case isFactorAccepted, isEnrolled:
		e.isAwaited = false
	}
}

// checkTheft: the reset after a theft report also removes what was added since, because the thief may have added it.
func (e *employee) checkTheft(x transition) {
	c := x.command
	switch {
	case !x.isDone():
	case c.Suspend != nil && c.Suspend.Stolen:
		e.isTheftReported = true
	case c.Resume != nil, c.Suspend != nil && c.Suspend.Lift: // it may all have turned up
		e.isTheftReported, e.addedSinceTheft = false, nil
	case c.Reset != nil && !c.Reset.Unlock:
		if slices.ContainsFunc(e.addedSinceTheft, x.after.hasCredential) {
			e.t.Fatalf("a reset leaves some of %q, which were added after a theft", e.addedSinceTheft)
		}
		e.tally["an addition after a theft"] += len(e.addedSinceTheft)
		e.isTheftReported, e.addedSinceTheft = false, nil
	case e.isTheftReported && (c.Enrol != nil || c.CreateAppPassword != nil):
		e.addedSinceTheft = append(e.addedSinceTheft, x.decision.Result.Credential)
	}
}

// addWithStepUp signs in with a seed that works, if there is one, and adds a credential.
func (e *employee) addWithStepUp(rt *rapid.T) {
	e.now += 30 * second
	h, signIn := e.plain(e.name), e.id("s")
	working := copyWithout(h.s.Credentials, func(seed Credential) bool { return !h.s.canProve(seed.ID) })
	if len(working) == 0 {
		return
	}

	h.c.Begin = &Begin{SignIn: signIn, Nonce: e.secret(NonceSize), Purpose: ForChange}
	e.deliver(h.c)
	h = e.plain(e.name)
	h.enterRightCode(signIn, working[0].ID)
	e.deliver(h.c)

	h = e.hand(rt, e.name)
	e.deliver(citing(signIn, generators[h.one("CreateAppPassword", "Enrol")](h)))
}

// TestPromisesOfManagedAccounts mixes invitations, resets and leavers with all other commands of TestPromises.
func TestPromisesOfManagedAccounts(t *testing.T) {
	tally := map[string]int{}
	others := slices.DeleteFunc(slices.Clone(commandKindNames), func(kind string) bool { return generators[kind] == nil })
	rapid.Check(t, func(rt *rapid.T) {
		e := &employee{house: newHouse(rt, map[string]int{}), name: names[0]}
		e.furnish(rt, e.name) // before the tenant is managed
		e.tally, e.policy = tally, policies[0]
		e.policy.Managed, e.policy.ResetWaitMinutes = true, evenly([]uint16{0, 60}).Draw(rt, "wait")
		e.policy.NoResetWait = e.policy.ResetWaitMinutes == 0 && rapid.Bool().Draw(rt, "no wait")
		send := func(rt *rapid.T, set func(*hand)) { h := e.hand(rt, e.name); set(h); e.deliver(h.c) }
		token := func() [sha256.Size]byte {
			e.tokens = append(e.tokens, string(rune('a'+len(e.tokens))))
			return sha256.Sum256([]byte(e.tokens[len(e.tokens)-1]))
		}
		send(rt, func(h *hand) { h.c.Manage = &Manage{} })
		if s := e.states[e.name]; s != nil && s.hasFactor() {
			if d := Apply(e.policy, s, &Command{Time: e.now + 6*day, Reset: &Reset{}}); d.Result.Outcome != NotManaged {
				rt.Fatalf("six days after its owner was told, a reset is %v", d.Result.Outcome)
			}
			e.now += 8 * day
		}
		other := func(kinds ...string) func(*rapid.T) {
			return func(rt *rapid.T) {
				for range 3 {
					e.deliver(generators[evenly(kinds).Draw(rt, "kind")](e.hand(rt, e.name)))
				}
			}
		}
		rt.Repeat(map[string]func(*rapid.T){
			"tick":     func(rt *rapid.T) { e.now += evenly([]Time{second, 30 * second, hour, 7 * day}).Draw(rt, "time") },
			"anything": other(others...),
			"everyday": other("Create", "Enrol", "Verify", "Verify", "AddPhone", "EnrolTwoStep", "Veto",
				"Suspend", "Lose", "StartRecovery"),
			"leave or come back": func(rt *rapid.T) {
				e.isImporting = rapid.Bool().Draw(rt, "import")
				send(rt, func(h *hand) {
					if h.c.Suspend = (&Suspend{Lift: true}); h.in(2) {
						h.c.Suspend, h.c.Delete = nil, &Delete{Leaver: h.in(3), WithoutOwner: true, EvenIfSuspended: h.in(2)}
					}
				})
			},
			"invite": func(rt *rapid.T) {
				send(rt, func(h *hand) {
					h.c.Invite = &Invite{Hash: token(), Expires: h.c.Time + InvitationLife}
					if h.in(3) {
						h.c.Invite.Expires, h.c.Invite.KeepsEarlier = h.c.Time+hour, true
					}
				})
			},
			"reset": func(rt *rapid.T) {
				send(rt, func(h *hand) {
					if h.c.Reset = (&Reset{Invitation: token(), Unlock: h.in(4)}); h.in(2) {
						h.c.Reset.Credentials = []string{h.credential(), h.phone(false)}
					}
				})
			},
			"report a theft": func(rt *rapid.T) {
				send(rt, func(h *hand) { h.c.Suspend = &Suspend{Credentials: []string{h.credential()}, Stolen: true} })
				e.addWithStepUp(rt)
				if rapid.Bool().Draw(rt, "officers reset it") {
					send(rt, func(h *hand) { h.c.Reset = &Reset{Invitation: token(), Credentials: []string{h.credential()}} })
				}
			},
			"invite to add": func(rt *rapid.T) {
				send(rt, func(h *hand) { h.c.InviteToAdd = &InviteToAdd{Invitation: token()} })
			},
			"suspend several, or resume": func(rt *rapid.T) {
				send(rt, func(h *hand) {
					some := []string{h.credential(), h.one(PassID, h.credential())}
					switch h.one("suspend", "resume", "resume the account") {
					case "suspend":
						h.c.Suspend = &Suspend{Credentials: some}
					case "resume":
						h.c.Resume = &Resume{Credentials: some}
					default:
						h.c.Resume = &Resume{}
					}
				})
			},
			"remove a factor": func(rt *rapid.T) {
				send(rt, func(h *hand) {
					h.c.RemoveFactors = &RemoveFactors{Credentials: []string{h.one(h.credential(), h.phone(false))}}
				})
			},
			"issue a pass": e.issuePass,
			"use a pass":   e.usePass,
			"use it again": e.usePass,
			"redeem": func(rt *rapid.T) {
				if len(e.tokens) > 0 {
					c := generators["Enrol"](e.hand(rt, e.name))
					c.Enrol.Invitation = evenly(e.tokens[max(0, len(e.tokens)-2):]).Draw(rt, "token")
					e.deliver(c)
				}
			},
		})
	})
	answers := []string{
		"Manage done", "Invite done", "Invite had-factor", "Reset done", "Enrol not-invited", "Delete not-yet",
		"IssuePass done", "InviteToAdd done", "Resume done", "RemoveFactors done",
	}
	if !testing.Short() { // a fifth of the histories is too few for these
		answers = append(answers, "VerifyBackupCode accepted", "a recovery after a reset", "an addition after a theft")
	}
	for _, answer := range answers {
		if tally[answer] == 0 && !t.Failed() {
			t.Errorf("the model never reached %q: %v", answer, tally)
		}
	}
}

// expectedResetWait is what the manual says.
func expectedResetWait(p Policy) Time {
	if p.ResetWaitMinutes == 0 && !p.NoResetWait {
		return 15 * minute
	}
	return Time(p.ResetWaitMinutes) * minute
}
