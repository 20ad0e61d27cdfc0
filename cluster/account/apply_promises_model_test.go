//go:build !race

package account

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// name is what an account is called, and whose it is.
type name struct{ tenant, account string }

// names are the accounts of the model. The same person has one with each tenant: what is done for one must do nothing to
// the other.
var names = []name{{"acme", "person-ann"}, {"umbra", "person-ann"}, {"acme", "person-bob"}, {"umbra", "person-eve"}}

// roles are everybody who has a certificate. The core must answer all of them alike: api's access table alone says who may
// ask for what.
var roles = []string{
	"spiffe://test/tenant/acme/frontend/web", "spiffe://test/tenant/umbra/frontend/web", "spiffe://test/tenant/acme/helpdesk/desk",
	"spiffe://test/operator/olga", "spiffe://test/auditor/ada", "spiffe://test/node/n2",
}

// house is the accounts in one engine, and all who reach for them: their owners, who guess, who have a stolen device, who
// replay, and nodes that are slow or lie.
type house struct {
	t        *rapid.T
	now      Time
	serial   int // of all that is made at random elsewhere
	policies map[string]Policy
	states   map[name]*State
	encoded  map[name][]byte // of states, as they were made
	books    map[name]*book
	ledger   ledger
	proofs   proofLedger
	requests []RequestID
	late     []*Command // evaluated, and not delivered yet
	past     []*Command // delivered
	tally    map[string]int

	fingerprintKey uint32 // of the cluster
}

func newHouse(t *rapid.T, tally map[string]int) *house {
	h := &house{
		t: t, now: start, policies: map[string]Policy{}, states: map[name]*State{}, encoded: map[name][]byte{},
		books: map[name]*book{}, ledger: newLedger(), proofs: newProofLedger(), tally: tally,
	}
	for _, n := range names {
		h.policies[n.tenant] = policies[0]
		h.books[n] = newBook()
	}
	return h
}

// policies are what a tenant may change to at any moment.
var policies = atNewestLevel([]Policy{
	{
		AllowImport: true, AllowReveal: true, AllowAppPasswords: true, Gateway: true, AllowTwoStepImport: true,
		Recovery: RecoveryPolicy{Allow: true}, Reset: ResetPolicy{ByCode: true},
	},
	{
		AllowImport: true, AllowAppPasswords: true, MaxAppPasswords: 2, Gateway: true, SignInPolicy: SignInPolicy{CooldownSeconds: 1, StepUpMinutes: 5, TellPhones: true},
		Recovery:      RecoveryPolicy{Allow: true, WaitDays: 3, FloorDays: 1, PauseDays: 1, Shorten: Weights{PhoneCode: 24, Device: 47, Password: 1, Email: 240}},
		BrowserPolicy: BrowserPolicy{BrowserDays: 1}, Reset: ResetPolicy{LocalPresence: true},
		WebPolicy: WebPolicy{AllowWebReset: true, WebResetDays: 1},
	},
	{
		AllowReveal: true, Gateway: true, MaxCredentials: 3, Recovery: RecoveryPolicy{Allow: true, WaitDays: 90, FloorDays: 90},
		EnrolmentPolicy: EnrolmentPolicy{BornProtected: true, Platforms: []Platform{{Name: "watchOS", NoCodes: true}}, Excluded: []string{"child"}},
		WebPolicy:       WebPolicy{NoWebDevices: true},
	},
	{AllowAppPasswords: true, Gateway: true, NoticesFull: true, BrowserPolicy: BrowserPolicy{NoBrowserTrust: true}, EnrolmentPolicy: EnrolmentPolicy{NoWayBack: true}},
	{},
	{AllowReveal: true, AllowAppPasswords: true, Gateway: true, Recovery: RecoveryPolicy{Allow: true}},
})

func atNewestLevel(list []Policy) []Policy {
	for i := range list {
		list[i].Level = NewestLevel
	}
	return list
}

// forceGuards sets the flags that the state machine sets in every command, whatever a node has proposed.
func forceGuards(c *Command) {
	c.Strict = true
	if c.Enrol != nil {
		c.Enrol.Guarded = true
	}
	if c.AddPhone != nil {
		c.AddPhone.Guarded = true
	}
}

// policyOdds are how often each of policies is drawn.
var policyOdds = []int{0, 0, 0, 1, 1, 1, 2, 2, 3, 4, 5}

// deliver applies a command as an engine does, and looks at every promise.
func (h *house) deliver(c *Command) Result {
	x := &deed{house: h, name: name{c.Tenant, c.Account}, policy: h.policies[c.Tenant], index: h.ledger.entries}
	x.before, x.book = h.states[x.name], h.books[x.name]
	forceGuards(c)
	h.nameText(c)
	h.signStepUp(c)
	encoded := EncodeCommand(c)
	if x.c, x.codec = DecodeCommand(encoded); x.codec != nil {
		h.t.Fatalf("a command that was encoded is refused: %v", x.codec)
	}
	x.kind = kindOf(c)
	x.policy.FingerprintKey = h.fingerprintKey
	x.at = committedTime(x.before, c)
	x.d = Apply(x.policy, x.before, x.c)
	another := *x.c
	another.Actor = roles[(slices.Index(roles, c.Actor)+1)%len(roles)]
	again := Apply(x.policy, x.before, &another)
	x.touched = !bytes.Equal(encoded, EncodeCommand(x.c)) || x.before != nil && !bytes.Equal(h.encoded[x.name], EncodeState(x.before)) ||
		!slices.ContainsFunc(policies, func(p Policy) bool {
			p.FingerprintKey = h.fingerprintKey
			return reflect.DeepEqual(p, x.policy)
		})
	x.d.SetEntry(x.index)
	again.SetEntry(x.index)
	made := h.encoded[x.name]
	x.r, x.after = x.d.Result, x.before
	if x.d.Next != nil {
		made = EncodeState(x.d.Next)
		x.after, x.codec = DecodeState(made)
	}
	if x.d.Next != nil && x.codec == nil { // sessions are stored beside the account
		x.after.Sessions = *cmp.Or(x.d.Sessions, &x.d.Next.Sessions)
	}
	if x.d.Erase {
		made, x.after = nil, nil
	}
	x.transition = h.proofs.observe(x.before, x.after, x.c, &x.d)
	x.differs = !bytes.Equal(anonymous(&x.d), anonymous(&again)) ||
		again.Next == nil != (x.d.Next == nil) || again.Next != nil && !bytes.Equal(made, EncodeState(again.Next))
	if x.codec == nil {
		h.tally[x.kind+" "+x.r.Outcome.String()]++
	}
	if x.hasOutdatedMAC() {
		h.tally[x.kind+" with an outdated key"]++
	}
	for _, p := range promises {
		if wrong := p.broken(x); wrong != "" {
			said, _ := json.Marshal(reflect.ValueOf(*x.c).FieldByName(x.kind).Interface())
			h.t.Fatalf("%s (%s): %s\n%v at %d, by %s: %s %s\nis answered %+v", p.says, p.from, wrong, x.name, c.Time, c.Actor, x.kind, said, x.r)
		}
	}
	h.note(x)
	h.states[x.name], h.encoded[x.name] = x.after, made
	h.past = append(h.past, c)
	return x.r
}

// redeliver delivers a command that was made earlier. One that a decoder refuses isn't; nor one that brings a seed back
// which was removed, or takes it to another account. The module binds a sealed seed to its account and credential, and makes
// a new one for each enrolment: only who owns a node can propose an old blob again, within the account that it was of.
func (h *house) redeliver(c *Command) {
	var k Credential
	switch {
	case c.Begin != nil && c.Begin.Session != nil: // each sign-in has a new key
		return
	case c.Enrol != nil:
		k = c.Enrol.Credential
	case c.Enter != nil && c.Enter.Device != nil:
		k = *c.Enter.Device
	case c.Protect != nil && c.Protect.Device != nil:
		k = *c.Protect.Device
	case c.VerifyPhone != nil && c.VerifyPhone.Protect != nil && c.VerifyPhone.Protect.Device != nil:
		k = *c.VerifyPhone.Protect.Device
	case c.RedeemGrant != nil && c.RedeemGrant.Device != nil:
		k = *c.RedeemGrant.Device
	}
	for _, n := range names {
		gone := h.ledger.gone[n]
		if slices.ContainsFunc(gone, func(g Credential) bool { return len(k.Seed) > 0 && string(g.Seed) == string(k.Seed) }) {
			return
		}
		for id := range h.books[n].trusted {
			if n != (name{c.Tenant, c.Account}) && string(h.books[n].trusted[id].Seed) == string(k.Seed) {
				return
			}
		}
	}
	if c.Validate() == nil {
		again := *c
		if h.states[name{c.Tenant, c.Account}] == nil {
			again.Salt = h.secret(SaltSize) // no two lives have one
		}
		h.deliver(&again)
	}
}

// anonymous is all that a decision says but for the new state, and for who asked.
func anonymous(d *Decision) []byte {
	b := fmt.Appendf(nil, "%+v %v %v %+v ", d.Result, d.Erase, d.Keeps, d.Notices)
	for _, e := range d.Entries() {
		x := *e
		x.Actor = ""
		b = x.AppendJSON(b)
	}
	return b
}

// TestPromises drives four accounts of two tenants with commands of all kinds, by all roles, on time and late, once and
// again, evaluated by nodes that are right, slow or lie; after each it asks whether every promise of
// apply_promises_list_test.go still holds. A kind of command without a generator fails: add one to generators.
func TestPromises(t *testing.T) {
	var drawn []string // each kind as often as it is to be drawn
	for _, kind := range commandKindNames {
		if slices.Contains(slices.Concat(managedKinds, passkeyKinds, personKinds, refusalKinds, permitKinds), kind) {
			continue
		}
		if generators[kind] == nil {
			t.Errorf("Command.%s has no generator: add one to generators in apply_promises_kinds_test.go", kind)
			continue
		}
		often := 3
		if n, is := weights[kind]; is {
			often = n
		}
		drawn = append(drawn, slices.Repeat([]string{kind}, often)...)
	}
	if t.Failed() {
		return
	}
	tally := map[string]int{} // of all runs: what was tried, and how it was answered
	run := func(rt *rapid.T) {
		h := newHouse(rt, tally)
		make := func(rt *rapid.T, kind string, n name) *Command {
			c := generators[kind](h.hand(rt, n))
			if kindOf(c) != kind {
				rt.Fatalf("the generator of %s makes %q", kind, kindOf(c))
			}
			h.repeat(rt, c)
			h.missKeyChange(rt, c)
			return c
		}
		act := func(rt *rapid.T) {
			n := evenly(names).Draw(rt, "account")
			if evenly(times[:3]).Draw(rt, "after a step-up") == 3 {
				h.prove(rt, n, ForChange)
			}
			for range evenly(times[:]).Draw(rt, "acts") {
				h.deliver(make(rt, evenly(drawn).Draw(rt, "kind"), n))
			}
		}
		whose := func(rt *rapid.T) name { return evenly(names).Draw(rt, "account") }
		h.changeFingerprintKey(rt)
		for _, n := range names {
			h.policies[n.tenant] = policies[0]
			h.furnish(rt, n)
			h.changePolicy(n.tenant, policies[evenly(policyOdds[:8]).Draw(rt, "policy")])
		}
		rt.Repeat(map[string]func(*rapid.T){
			"tick": func(rt *rapid.T) {
				h.now += evenly([]Time{1, second, second, 30 * second, 30 * second, minute, minute, 10 * minute, hour, day, 14*day - hour}).Draw(rt, "time")
			},
			"policy": func(rt *rapid.T) {
				h.changePolicy(whose(rt).tenant, policies[evenly(policyOdds).Draw(rt, "policy")])
				h.changeFingerprintKey(rt)
			},
			"act":      act,
			"and then": act,
			"evaluate": func(rt *rapid.T) {
				h.late = append(h.late, make(rt, evenly(drawn).Draw(rt, "kind"), whose(rt)))
			},
			"deliver": func(rt *rapid.T) {
				if len(h.late) > 0 {
					h.redeliver(evenly(h.late).Draw(rt, "late"))
				}
			},
			"replay": func(rt *rapid.T) { // as it is, or at a later time; to its account, or to another
				if len(h.past) == 0 {
					return
				}
				c := *h.past[len(h.past)-1-rapid.IntRange(0, min(len(h.past)-1, 20)).Draw(rt, "past")]
				if rapid.Bool().Draw(rt, "later") {
					c.Time, c.FingerprintKey = h.now, h.fingerprintKey
				}
				if evenly(times[:4]).Draw(rt, "elsewhere") == 4 {
					n := whose(rt)
					c.Tenant, c.Account = n.tenant, n.account
				}
				h.redeliver(&c)
			},
			"two steps":       func(rt *rapid.T) { h.twoSteps(rt, whose(rt)) },
			"recover":         func(rt *rapid.T) { h.recover(rt, whose(rt)) },
			"trust a browser": func(rt *rapid.T) { h.browse(rt, whose(rt)) },
			"reset":           func(rt *rapid.T) { h.reset(rt, whose(rt)) },
			"leave":           func(rt *rapid.T) { h.leave(rt, whose(rt)) },
			"steal":           func(rt *rapid.T) { h.steal(rt, whose(rt)) },
			"scan":            func(rt *rapid.T) { h.scan(rt, whose(rt)) },
			"print codes":     func(rt *rapid.T) { h.printCodes(rt, whose(rt)) },
			"harass":          func(rt *rapid.T) { h.harass(rt, whose(rt)) },
			"ignore":          func(rt *rapid.T) { h.ignoreSignIns(rt, whose(rt)) },
			"sign in":         func(rt *rapid.T) { h.signIn(rt, whose(rt), ForBrowser) },
			"sign in again":   func(rt *rapid.T) { h.signInAgain(rt, whose(rt)) },
			"break in":        func(rt *rapid.T) { h.breakIn(rt, whose(rt)) },
			"break in again":  func(rt *rapid.T) { h.breakIn(rt, whose(rt)) },
			"guess": func(rt *rapid.T) {
				n := whose(rt)
				guesses := h.guesses(n)
				for range evenly([]int{1, 2, 5, 10, 40}).Draw(rt, "guesses") {
					c := evenly(guesses).Draw(rt, "guess")()
					h.missKeyChange(rt, c)
					h.deliver(c)
				}
			},
			"wait and guess": func(rt *rapid.T) { // each delay lets one attempt through
				n := whose(rt)
				for range rapid.IntRange(1, 3).Draw(rt, "guesses") {
					if s := h.states[n]; s != nil {
						h.now = max(h.now, s.RetryAt)
					}
					h.deliver(evenly(h.guesses(n)).Draw(rt, "guess")())
				}
			},
		})
	}
	deeds, missing := 0, []string(nil)
	seed := flag.Lookup("rapid.seed").Value
	first := seed.String()
	defer func() { _ = seed.Set(first) }()
	for round := range 5 { // what is rare may not come up at once
		if round > 0 && first != "0" { // the same seed would draw the same commands again
			_ = seed.Set(fmt.Sprint(round * 1_000_000))
		}
		rapid.Check(t, run)
		if deeds, missing = reached(tally); t.Failed() || deeds < 5000 || len(missing) == 0 {
			break // with fewer nothing can be said
		}
	}
	if deeds >= 5000 && len(missing) > 0 {
		t.Errorf("of %d commands, nothing came of these: the model doesn't reach what is promised of them: %v", deeds, missing)
	}
	t.Logf("%d commands: %v", deeds, tally)
}

// reached counts the commands, and says what none of them came to.
func reached(tally map[string]int) (deeds int, missing []string) {
	for _, n := range tally {
		deeds += n
	}
	for _, kind := range commandKindNames {
		needsToken := kind == "SkipCodes" // few accounts here have one, so the model of restores covers it
		if tally[kind+" done"]+tally[kind+" accepted"] == 0 && generators[kind] != nil && !needsToken {
			missing = append(missing, kind)
		}
	}
	for _, answer := range []string{
		"Verify wrong", "Verify stale", "Verify locked", "Enter wrong", "Enter ended", "Resync wrong", "VerifyPhone wrong",
		"VerifyAppPassword wrong", "Decide bad-signature", "EditPhone last-phone", "Unprotect permanent",
		"CheckBrowser wrong", "CheckBrowser token-reused", "CheckBrowser expired", "CheckDevice bad-signature", "VerifyTwoStep wrong",
		"VerifyTwoStep locked", "VerifyTwoStep ended", "RecoveryAct not-yet", "RecoveryAct wrong", "RecoveryAct accepted",
		"RecoveryAct bad-signature", "RedeemGrant wrong", "RedeemGrant stale", "Delete not-yet",
		"Delete step-up-needed", "Remove last-factor", "StartRecovery too-soon", "StartRecovery exists",
		"Verify suspended", "Enter suspended", "Decide suspended", "VerifyBackupCode wrong", "MakeBackupCodes step-up-needed",
		"Verify with an outdated key", "Enter with an outdated key",
		string(suspension), string(disabling), string(directoryChange), string(portalChange), string(changeAtRisk),
		string(loss), string(signOut), "a browser ends with its factor", "a seed ends with its proof",
		"a phone ends with its proof", "the first factor ends an app password", "the last phone is removed",
		"a step-up outlives its factor", "a step-up is borrowed", "tokens are passed on", "a policy ends proofs",
	} {
		if tally[answer] == 0 {
			missing = append(missing, answer)
		}
	}
	return deeds, missing
}
