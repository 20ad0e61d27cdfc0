//go:build !race

package account

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"strongroom.internal/cluster/clustertest/passkeytest"
)

// passkeyKinds are the kinds of commands that only TestPromisesOfKeysOnly sends.
var passkeyKinds = []string{"AddPasskey", "VerifyPasskey", "SetKeysOnly"}

// siege is a keys-only account, its owner, and a node that proposes what it likes and has seen every command.
type siege struct {
	*house
	policy Policy
	name   name
	keys   map[string]*passkeytest.Key // the owner's, by id
	// meant is what the owner's signatures are for, while they are unused: a sign-in's id and its change, or "".
	meant map[string][2]string
	// agreed are the changes whose signatures were accepted, by sign-in, until they are made.
	agreed map[string]string
	told   map[NoticeKind]Time // when a wait was last announced
	token  string              // of the officers' reset
	// otherPromises, if it is set, is checked instead of the promises of keys only.
	otherPromises func(before, after *State, c *Command, d *Decision) string
}

// deliver applies a command as the state machine does, and checks what keys only promises.
func (g *siege) deliver(c *Command) Result {
	if c.Validate() != nil {
		return Result{}
	}
	forceGuards(c)
	before := g.states[g.name]
	encoded := EncodeState(before)
	d := Apply(g.policy, before, c)
	d.SetEntry(1)
	if !bytes.Equal(encoded, EncodeState(before)) {
		g.t.Fatalf("%s writes to the old state", kindOf(c))
	}
	after := before
	if d.Next != nil {
		var err error
		if after, err = DecodeState(EncodeState(d.Next)); err != nil {
			g.t.Fatalf("after %s, the state can't be read: %v", kindOf(c), err)
		}
	}
	if d.Erase {
		after = nil
	}
	findBrokenPromise := g.broken
	if g.otherPromises != nil {
		findBrokenPromise = g.otherPromises
	}
	x := g.proofs.observe(before, after, c, &d)
	if wrong := cmp.Or(findBrokenPromise(before, after, c, &d), g.proofs.check(g.policy, x)); wrong != "" {
		g.t.Fatalf("%s, answered %v: %s", kindOf(c), d.Result.Outcome, wrong)
	}
	for _, n := range d.Notices {
		g.told[n.Kind] = n.Time
	}
	g.states[g.name], g.past = after, append(g.past, c)
	return d.Result
}

func (g *siege) broken(before, after *State, c *Command, d *Decision) string {
	accepted := d.Result.Outcome == Accepted && !d.Result.Replayed
	if q := c.VerifyPasskey; q != nil && accepted {
		meant, is := g.meant[string(q.Signature)]
		if delete(g.meant, string(q.Signature)); before.Passkeys.Only && (!is || meant[0] != q.SignIn) {
			return "a signature counts twice, for another sign-in, or isn't the owner's"
		}
		g.agreed[q.SignIn] = meant[1]
	}
	if before == nil || !before.Passkeys.Only {
		return ""
	}
	g.tally[kindOf(c)+" "+d.Result.Outcome.String()]++
	at := committedTime(before, c)
	waited := func(k NoticeKind, wait Time) bool { return g.told[k] != 0 && at-g.told[k] >= wait }
	agreed := func(change string) bool {
		for signIn, signed := range g.agreed {
			if x := before.SignIn(signIn); signed == change && x != nil && at-x.Ended < 10*minute {
				delete(g.agreed, signIn)
				return true
			}
		}
		return false
	}
	switch {
	case accepted && c.VerifyPasskey == nil:
		return "it is accepted without a passkey"
	case after == nil:
		if !waited(NoticeRemovalStarted, 7*day) && !waited(NoticeLeft, 7*day) && !agreed(actionDelete+" ") {
			return "the account is erased without a signature or a wait"
		}
		return ""
	case c.Reset != nil, c.RedeemGrant != nil && c.RedeemGrant.Purpose == GrantRecovery && waited(NoticeRecoveryStarted, MinRecoveryFloor):
		return ""
	case !after.Passkeys.Only && !agreed(actionKeysOnlyOff+" "):
		return "keys only ends without a signature for that"
	case len(after.Credentials) > len(before.Credentials), len(after.Phones) > len(before.Phones), len(after.TwoStep.Phones) > 0,
		len(after.Browsers.List) > len(before.Browsers.List), len(after.AppPasswords.List) > len(before.AppPasswords.List),
		after.BackupCodes.Added > before.BackupCodes.Added:
		return "a credential of another kind is added"
	case c.ResetPassword != nil && d.Result.Outcome == Done && !d.Result.Replayed && before.Passkey(before.SignIn(c.ResetPassword.SignIn).By) == nil:
		return "a password reset is granted without a passkey"
	}
	for _, k := range after.Passkeys.List {
		if old := before.Passkey(k.ID); old == nil || !bytes.Equal(old.PublicKey, k.PublicKey) {
			if q := c.AddPasskey; q == nil || (q.Invitation == "" || q.Invitation != g.token) && !agreed(actionAddPasskey+" "+sha256Hex(q.Attestation)) {
				return "a passkey is added without a signature for it"
			}
			g.keys[k.ID] = passkeytest.New(passkeytest.Ed25519, k.Name)
		}
	}
	for _, k := range before.Passkeys.List {
		if after.Passkey(k.ID) == nil && !agreed(actionRemove+" "+k.ID) {
			return "a passkey is removed without a signature for that"
		}
	}
	return ""
}

// send delivers a command of a node whose clock is right.
func (g *siege) send(set func(c *Command)) Result {
	c := g.plain(g.name).c
	set(c)
	return g.deliver(c)
}

// begin begins a sign-in with a challenge, after it has made room. It is nil if that is refused.
func (g *siege) begin(id string, purpose Purpose, action, subject string) *SignIn {
	if s := g.states[g.name]; s != nil && len(s.SignIns) >= MaxSignIns {
		g.send(func(c *Command) { c.Cancel = &Cancel{SignIn: s.SignIns[0].ID} })
	}
	r := g.send(func(c *Command) {
		c.Begin = &Begin{SignIn: id, Nonce: make([]byte, NonceSize), Purpose: purpose, Passkey: &ChallengeRequest{Action: action, Subject: subject}}
	})
	if r.Outcome != Done {
		return nil
	}
	return g.states[g.name].SignIn(id)
}

// sign has a key finish a new sign-in, and returns its id. Only the owner's keys mean what they sign.
func (g *siege) sign(key *passkeytest.Key, purpose Purpose, action, subject string) string {
	x := g.begin(g.id("s"), purpose, action, subject)
	if x == nil || x.Challenge == nil {
		return "nobody"
	}
	key.Step = 0 // a counter would stop a replay, and many keys have none
	r := key.Get(rpID, origin, x.Challenge.Sum)
	if slices.Contains(slices.Collect(maps.Values(g.keys)), key) {
		g.meant[string(r.Signature)] = [2]string{x.ID, action + " " + subject}
	}
	g.send(func(c *Command) {
		c.VerifyPasskey = &VerifyPasskey{SignIn: x.ID, Handle: r.ID, ClientData: r.ClientDataJSON, AuthenticatorData: r.AuthenticatorData, Signature: r.Signature}
	})
	return x.ID
}

// create makes the command that adds a new key. The key's name is its seed.
func (g *siege) create() *AddPasskey {
	q := &AddPasskey{ID: g.id("k"), Name: g.id("seed"), Challenge: g.id("s")}
	if x := g.begin(q.Challenge, ForChange, "", ""); x != nil && x.Challenge != nil {
		r := passkeytest.New(passkeytest.Ed25519, q.Name).Create(rpID, origin, x.Challenge.Sum)
		q.ClientData, q.Attestation = r.ClientDataJSON, r.AttestationObject
	}
	return q
}

// secure makes the account keys only, with whatever else it has.
func (g *siege) secure(rt *rapid.T) {
	delete(g.states, g.name)
	g.books[g.name], g.keys, g.agreed = newBook(), map[string]*passkeytest.Key{}, map[string]string{}
	g.furnish(rt, g.name)
	if s := g.states[g.name]; s != nil && s.Enrolment.Mode == TwoStep { // which takes no passkey
		delete(g.states, g.name)
	}
	policy := g.policy
	g.policy.OpenEnrolment, g.policy.PasskeyRequired = true, false
	g.send(func(c *Command) { c.Create = &Create{} })
	g.send(func(c *Command) { c.Manage = &Manage{} })
	g.send(func(c *Command) {
		c.CreateAppPassword = &CreateAppPassword{Password: AppPassword{ID: "mail", MAC: pepper("secret-guess")}}
	})
	for range 2 {
		q := g.create()
		g.send(func(c *Command) { c.AddPasskey = q })
		g.keys[q.ID] = passkeytest.New(passkeytest.Ed25519, q.Name)
	}
	ids := slices.Sorted(maps.Keys(g.keys))
	signIn := g.sign(g.keys[ids[0]], ForChange, actionKeysOnlyOn, strings.Join(ids, " "))
	if r := g.send(func(c *Command) { c.SetKeysOnly = &SetKeysOnly{On: true, SignIn: signIn} }); r.Outcome != Done {
		rt.Fatalf("turning keys only on: %v", r.Outcome)
	}
	g.policy = policy
}

// change draws a change of the passkeys or the account: what a signature for it says, and its command.
func (g *siege) change(h *hand) (action, subject string, set func(c *Command, signIn string)) {
	id := h.one(slices.Sorted(maps.Keys(g.keys))...)
	switch h.one("add", "add", "add", "remove", "lose", "off", "delete") {
	case "add":
		q := g.create()
		return actionAddPasskey, sha256Hex(q.Attestation), func(c *Command, signIn string) { q.SignIn, c.AddPasskey = signIn, q }
	case "remove":
		return actionRemove, id, func(c *Command, signIn string) { c.Remove = &Remove{Credential: id, SignIn: signIn} }
	case "lose":
		return actionRemove, id, func(c *Command, signIn string) { c.Lose = &Lose{Device: id, SignIn: signIn} }
	case "off":
		return actionKeysOnlyOff, "", func(c *Command, signIn string) { c.SetKeysOnly = &SetKeysOnly{SignIn: signIn} }
	}
	return actionDelete, "", func(c *Command, signIn string) { c.Delete = &Delete{SignIn: signIn, WithoutOwner: true} }
}

// TestPromisesOfKeysOnly sends a keys-only account the commands of TestPromises, with any claim and under any policy. Nobody signs in,
// and no key comes or goes, without a signature of the owner for just that, a reset by officers, or a wait that was announced.
func TestPromisesOfKeysOnly(t *testing.T) {
	tally := map[string]int{}
	others := slices.Sorted(maps.Keys(generators))
	rapid.Check(t, func(rt *rapid.T) {
		g := &siege{house: newHouse(rt, map[string]int{}), name: names[0], meant: map[string][2]string{}, told: map[NoticeKind]Time{}}
		g.policy = policies[0]
		g.policy.PasskeyPolicy = PasskeyPolicy{PasskeyRPID: rpID, PasskeyOrigins: []string{origin}}
		g.policy.Managed, g.policy.OpenEnrolment = rapid.Bool().Draw(rt, "managed"), rapid.Bool().Draw(rt, "open")
		defer func() {
			for answer, n := range g.tally {
				tally[answer] += n
			}
		}()
		besieged := func(act func(h *hand)) func(*rapid.T) {
			return func(rt *rapid.T) {
				if s := g.states[g.name]; s == nil || !s.Passkeys.Only {
					counted := g.tally
					g.tally = map[string]int{} // of furnish
					g.secure(rt)
					g.tally = counted
				}
				act(g.hand(rt, g.name))
			}
		}
		own := func(h *hand) *passkeytest.Key { return g.keys[h.one(slices.Sorted(maps.Keys(g.keys))...)] }
		forge := besieged(func(h *hand) {
			for range 10 {
				g.deliver(generators[h.one(others...)](g.hand(h.rt, g.name)))
			}
		})
		rt.Repeat(map[string]func(*rapid.T){
			"tick": func(rt *rapid.T) {
				g.now += evenly([]Time{second, second, minute, 11 * minute, 8 * day}).Draw(rt, "time")
			},
			"forge":     forge,
			"and again": forge,
			"sign in": besieged(func(h *hand) {
				g.sign(own(h), evenly([]Purpose{ForBrowser, ForChange, ForPasswordReset}).Draw(h.rt, "for"), "", "")
			}),
			"change": besieged(func(h *hand) {
				action, subject, set := g.change(h)
				signIn := g.sign(own(h), ForChange, action, subject)
				if h.in(3) { // the node sends another change in its place
					_, _, set = g.change(h)
				}
				g.send(func(c *Command) { set(c, signIn) })
			}),
			"forge a change": besieged(func(h *hand) {
				action, subject, set := g.change(h)
				signIn := h.signInID()
				if h.in(2) {
					thief := passkeytest.New(passkeytest.Ed25519, "thief")
					thief.ID, thief.Counter = own(h).ID, 1000
					signIn = g.sign(thief, ForChange, action, subject)
				}
				g.send(func(c *Command) { set(c, signIn) })
			}),
			"replay": besieged(func(h *hand) { // a sign-in from its beginning, also when the account has forgotten it
				from := rapid.IntRange(max(0, len(g.past)-60), len(g.past)-1).Draw(h.rt, "from")
				if h.in(2) {
					from = len(g.past)
					g.sign(own(h), ForBrowser, "", "")
					g.now += day
					g.begin(g.id("s"), ForBrowser, "", "")
				}
				for _, c := range slices.Clone(g.past[from:min(from+6, len(g.past))]) {
					if again := *c; c.Reset == nil {
						again.Time = g.now
						g.deliver(&again)
					}
				}
			}),
			"recover": besieged(func(h *hand) {
				id := g.id("r")
				g.send(func(c *Command) { c.StartRecovery = &StartRecovery{ID: id, Nonce: g.secret(NonceSize)} })
				g.send(func(c *Command) {
					c.RecoveryAct = &RecoveryAct{Recovery: id, Act: RecoveryEvidence, Kind: EmailEvidence}
				})
				g.now += evenly([]Time{second, second, 15 * day}).Draw(h.rt, "wait")
				random, k := g.secret(GrantSize), h.device()
				g.send(func(c *Command) { c.RecoveryAct = &RecoveryAct{Recovery: id, Act: RecoveryClaim, Random: random} })
				g.send(func(c *Command) {
					c.RedeemGrant = &RedeemGrant{Purpose: GrantRecovery, Recovery: id, Random: random, Matched: true, Device: &k}
				})
			}),
			"invite": besieged(func(h *hand) {
				token := g.id("token")
				if hash := sha256.Sum256([]byte(token)); h.in(2) {
					g.send(func(c *Command) { c.Invite = &Invite{Hash: hash, Expires: g.now + day} })
				} else if g.send(func(c *Command) { c.Reset = &Reset{Credentials: []string{h.s.Passkeys.List[0].ID}, Invitation: hash} }).Outcome == Done {
					g.token = token
				}
				q := g.create()
				q.Invitation = token
				g.send(func(c *Command) { c.AddPasskey = q })
			}),
		})
	})
	answers := []string{
		"VerifyPasskey accepted", "VerifyPasskey bad-signature", "AddPasskey done", "AddPasskey step-up-needed", "AddPasskey not-invited",
		"SetKeysOnly done", "SetKeysOnly step-up-needed", "Lose step-up-needed", "Delete not-yet", "Delete done",
		"Enrol keys-only", "Reset done", "RedeemGrant done",
	}
	if !testing.Short() { // a fifth of the histories is too few to forge a right code
		answers = append(answers, "Verify suspended")
	}
	for _, answer := range answers {
		if tally[answer] == 0 && !t.Failed() {
			t.Errorf("the model never reached %q: %v", answer, tally)
		}
	}
}
