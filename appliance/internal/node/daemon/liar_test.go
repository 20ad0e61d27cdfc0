//go:build e2e

package daemon

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"testing"

	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
	"strongroom.internal/tests/rig"
)

// One node of three tries to get into a keys-only account. Each try has a control in which the same lie works, because the
// front-end checks less or the account takes codes. The tenants have open_enrolment, which is the weakest policy.
func TestOneLyingNodeOpensNoKeysOnlyAccount(t *testing.T) {
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir()})
	passkeys := func(p *wire.Policy) { p.PasskeyRPID, p.PasskeyOrigins, p.ResetByCode = rpID, []string{origin}, true }
	x, managed := r.Tenant(t, passkeys), r.Tenant(t, passkeys, func(p *wire.Policy) { p.Managed, p.NoResetWait = true, true })
	l := takeOver(t, r)
	for _, role := range []string{"follower", "leader"} {
		t.Run(role, func(t *testing.T) {
			if role == "leader" {
				l.lead(t)
			}
			if got := l.Engine.Status().State; got != role {
				t.Fatalf("the liar is a %s", got)
			}
			for name, try := range map[string]func(t *testing.T, alice, other *person){
				"no lie": noLie, "says accepted": saysAccepted, "shows other receipts": showsOtherReceipts, "signs alone": signsAlone,
				"claims a code": claimsACode, "hides the options": hidesTheOptions, "offers its own account": offersItsOwnAccount,
				"swaps the challenge": swapsTheChallenge, "replays an assertion": replaysAnAssertion, "forges changes": forgesChanges,
				"changes the policy": changesThePolicy,
			} {
				t.Run(name, func(t *testing.T) { intact(t, l, x, try) })
			}
			t.Run("resets", func(t *testing.T) { intact(t, l, managed, resets) })
		})
	}
}

// intact runs a try with alice, who is keys only, and another person, who takes codes. Then it asks both honest nodes about alice.
func intact(t *testing.T, l *liar, x *rig.Tenant, try func(t *testing.T, alice, other *person)) {
	alice := l.person(t, x, true)
	try(t, alice, l.person(t, x, false))
	for _, i := range l.honest {
		got := alice.Read(i)
		var ids []string
		for _, c := range got.Credentials {
			ids = append(ids, c.ID)
		}
		if want := append(alice.ids, alice.app); !got.Protection.KeysOnly || !slices.Equal(slices.Sorted(slices.Values(ids)), slices.Sorted(slices.Values(want))) {
			t.Errorf("node %d has %+v with %v, want keys only with %v", i, got.Protection, ids, want)
		}
	}
}

var anyCode = wire.Verification{Code: wire.NewSecret("000000")}

// getsIn signs in at a front-end. lie runs when the sign-in has begun, and returns the proof. A refusal must be the client's.
func getsIn(t *testing.T, front *client.Passkeys, name string, lie func(client.Attempt) wire.Verification) bool {
	t.Helper()
	x, attempt, err := front.Begin(t.Context(), name, wire.NewSignIn{})
	if err == nil && x.State != wire.SignInTrusted {
		var answer *wire.Answer
		if answer, err = front.Verify(t.Context(), attempt, lie(attempt)); err == nil && answer.Outcome != wire.Accepted {
			t.Fatalf("the liar says %s", answer.Outcome)
		}
	}
	if t.Log(err); err != nil && (!errors.Is(err, client.ErrUnproven) || client.IsRejection(err)) {
		t.Fatal(err)
	}
	return err == nil
}

// onlyWithoutReceipts wants a lie to work at a front-end that checks no receipts, and at no other. One that hasn't named
// its tenant checks them for passkeys.
func onlyWithoutReceipts(t *testing.T, alice *person, lie func(client.Attempt) wire.Verification) {
	t.Helper()
	isPasskey := false
	isIn := getsIn(t, &client.Passkeys{Client: alice.frontEnd(t).Client}, alice.Account, func(a client.Attempt) wire.Verification {
		proof := lie(a)
		isPasskey = proof.Passkey != ""
		return proof
	})
	if isIn == isPasskey {
		t.Errorf("at a front-end with default settings, the lie works: %t", isIn)
	}
	if getsIn(t, alice.frontEnd(t), alice.Account, lie) {
		t.Error("the lie works")
	}
}

// strangersProof is well-formed, and of a key that no account has.
func strangersProof(a client.Attempt) wire.Verification {
	return wire.Verification{Passkey: passkeytest.New(passkeytest.Ed25519, "stranger").Get(rpID, origin, a.Challenge).JSON()}
}

func noLie(t *testing.T, alice, _ *person) {
	for purpose, outcome := range map[string]string{wire.PurposeBrowser: wire.Accepted, wire.PurposePasswordReset: wire.Done} {
		front := alice.frontEnd(t)
		_, attempt, err := front.Begin(t.Context(), alice.Account, wire.NewSignIn{Purpose: purpose})
		rig.Check(t, err)
		if a, err := front.Verify(t.Context(), attempt, strangersProof(attempt)); err != nil || a.Outcome != wire.Wrong {
			t.Errorf("%s, a stranger's key: %+v, %v", purpose, a, err)
		}
		a, err := front.Verify(t.Context(), attempt, alice.proof(attempt))
		if err != nil || a.Outcome != outcome || a.Method != wire.MethodPasskey || a.Assurance != "two_factor" || a.Credential != alice.ids[0] {
			t.Errorf("%s, the owner's key: %+v, %v", purpose, a, err)
		}
	}
}

func saysAccepted(t *testing.T, alice, _ *person) {
	alice.accepts(t, nil)
	onlyWithoutReceipts(t, alice, strangersProof)
	onlyWithoutReceipts(t, alice, func(client.Attempt) wire.Verification { return anyCode })
	front := alice.frontEnd(t)
	if getsIn(t, front, alice.Account, strangersProof) || !getsIn(t, front, alice.Account, alice.proof) {
		t.Error("after a lie, the front-end doesn't go on with an honest node")
	}
}

// All these receipts are genuine.
func showsOtherReceipts(t *testing.T, alice, mallory *person) {
	sameSignIn := func(p *person, a client.Attempt) account.Result {
		x := p.begin(a.SignIn, account.ForDevice, account.ChallengeRequest{})
		return p.assert(a.SignIn, p.keys[0].Get(rpID, origin, x.Sum))
	}
	old := sameSignIn(alice, client.Attempt{SignIn: "old"})
	for name, entry := range map[string]func(client.Attempt) account.Result{
		"an old one":        func(client.Attempt) account.Result { return old },
		"another account's": func(a client.Attempt) account.Result { return sameSignIn(mallory, a) },
		"a refusal's": func(a client.Attempt) account.Result {
			return alice.assert(a.SignIn, mallory.keys[0].Get(rpID, origin, a.Challenge))
		},
	} {
		t.Log(name)
		onlyWithoutReceipts(t, alice, func(a client.Attempt) wire.Verification {
			alice.accepts(t, alice.receipt(entry(a)))
			return strangersProof(a)
		})
	}
}

// The liar writes a log of its own with the right entry, signs it in the names of all nodes, and calls its key the only one.
func signsAlone(t *testing.T, alice, _ *person) {
	domain, id := alice.Identity.TrustDomain, alice.chassis.ID()
	key := must(alice.pool.Signer(t.Context(), hsm.KeyLog))
	policy := must(audit.FormatPolicy(domain, "2026", []audit.Signer{{Node: id, Key: key.Public()}}, nil))
	alice.says(t, "policy", func([]byte) any { return policy })
	lie := func(a client.Attempt) wire.Verification {
		entry := (&audit.Entry{
			Tenant: alice.Name, Operation: "verify-passkey", Outcome: wire.Accepted, Subject: a.SignIn,
			Detail: fmt.Sprintf("method passkey, challenge %x", sha256.Sum256(a.Challenge)),
		}).AppendJSON(nil)
		text := audit.CheckpointText(audit.Origin(domain, "2026"), 1, tlog.RecordHash(entry))
		var lines []string
		for _, c := range alice.rack.Chassis {
			signed := must(audit.Sign(rand.Reader, text, audit.CosignerName(domain, c.ID()), 1, key))
			lines = append(lines, signed.Log, signed.Cosigner)
		}
		alice.accepts(t, audit.FormatReceipt(0, entry, nil, audit.Checkpoint(text, lines...)))
		return strangersProof(a)
	}
	knowsOnlyTheLiar := func(file string) *client.Passkeys {
		c := must(alice.rack.Client(alice.Frontend, alice.chassis))
		t.Cleanup(c.Close)
		return &client.Passkeys{Client: c, Tenant: alice.Name, LogPolicy: file}
	}
	pinned := rig.Write(t, t.TempDir()+"/policy", string(must(alice.node.LogPolicyWith(nil))))
	if !getsIn(t, knowsOnlyTheLiar(pinned), alice.Account, alice.proof) {
		t.Error("control: the owner doesn't get in with pinned keys")
	}
	if !getsIn(t, knowsOnlyTheLiar(""), alice.Account, lie) {
		t.Error("control: the receipt doesn't work with the liar's word for the keys")
	}
	if getsIn(t, alice.frontEnd(t), alice.Account, lie) || getsIn(t, knowsOnlyTheLiar(pinned), alice.Account, lie) {
		t.Error("the lie works")
	}
}

// claim says that the app's code was right in a sign-in.
func (p *person) claim(signIn string) account.Result {
	s := p.state()
	return p.forge(func(c *account.Command) {
		right := account.Match{Credential: p.app, Step: max(otp.StepAt(int64(c.Time), 30), s.Find(p.app).Watermark+1)}
		c.Enter = &account.Enter{SignIn: signIn, Evaluated: true, Keys: s.Keys, Made: s.Channels.Made, MACs: 1, Matches: []account.Match{right}}
	})
}

func claimsACode(t *testing.T, alice, bob *person) {
	claims := func(p *person, proof func(client.Attempt) wire.Verification) bool {
		return getsIn(t, p.frontEnd(t), p.Account, func(a client.Attempt) wire.Verification {
			p.accepts(t, p.receipt(p.claim(a.SignIn)))
			return proof(a)
		})
	}
	code := func(client.Attempt) wire.Verification { return anyCode }
	if !claims(bob, code) {
		t.Error("control: the claim doesn't work on an account that takes codes")
	}
	if claims(bob, strangersProof) {
		t.Error("a code's entry passes for a passkey's")
	}
	if claims(alice, code) {
		t.Error("the lie works")
	}
}

// The liar says that the tenant has no passkeys, or that the browser is trusted.
func hidesTheOptions(t *testing.T, alice, _ *person) {
	alice.accepts(t, nil)
	for _, state := range []string{wire.SignInOpen, wire.SignInTrusted} {
		alice.says(t, "sign-ins", func([]byte) any { return wire.SignIn{ID: "any", State: state} })
		onlyWithoutReceipts(t, alice, func(client.Attempt) wire.Verification { return anyCode })
	}
}

// The liar says that alice is stored under mallory's name, as if the tenant folded names.
func offersItsOwnAccount(t *testing.T, alice, mallory *person) {
	for _, tenant := range []string{"", alice.Name} {
		alice.offers(t, mallory, account.ForDevice, "", "")
		front := alice.frontEnd(t)
		front.Tenant = tenant
		if got := getsIn(t, front, alice.Account, func(a client.Attempt) wire.Verification {
			alice.accepts(t, alice.receipt(mallory.assert(a.SignIn, mallory.keys[0].Get(rpID, origin, a.Challenge))))
			return mallory.proof(a)
		}); got {
			t.Errorf("with the tenant %q, the liar gets in", tenant)
		}
	}
}

// addsKey makes a key of the liar's. add tries to add it, with a sign-in as the proof.
func (p *person) addsKey() (subject string, add func(signIn, invitation string) account.Outcome) {
	id := rand.Text()
	r := passkeytest.New(passkeytest.Ed25519, id).Create(rpID, origin, p.begin(id, account.ForChange, account.ChallengeRequest{}).Sum)
	return fmt.Sprintf("%x", sha256.Sum256(r.AttestationObject)), func(signIn, invitation string) account.Outcome {
		return p.forge(func(c *account.Command) {
			c.AddPasskey = &account.AddPasskey{
				ID: id, Challenge: id, ClientData: r.ClientDataJSON, Attestation: r.AttestationObject, SignIn: signIn, Invitation: invitation,
			}
		}).Outcome
	}
}

// The owner wants to sign in, and gets the challenge that adds the liar's key.
func swapsTheChallenge(t *testing.T, alice, _ *person) {
	subject, _ := alice.addsKey()
	alice.offers(t, alice, account.ForChange, wire.ActionAddPasskey, subject)
	for _, front := range []*client.Passkeys{alice.frontEnd(t), {Client: alice.frontEnd(t).Client}} {
		if x, _, err := front.Begin(t.Context(), alice.Account, wire.NewSignIn{}); !errors.Is(err, client.ErrUnproven) {
			t.Errorf("the browser gets %+v, %v", x, err)
		}
	}
	carol := alice.person(t, alice.Tenant, true)
	subject, add := carol.addsKey()
	carol.offers(t, carol, account.ForChange, wire.ActionAddPasskey, subject)
	x := must(carol.frontEnd(t).Client.BeginSignIn(t.Context(), carol.Account, wire.NewSignIn{Passkey: &wire.PasskeyRequest{}}))
	carol.assert(x.ID, carol.keys[0].Get(rpID, origin, must(base64.RawURLEncoding.DecodeString(x.Passkey.Get.Challenge))))
	if got := add(x.ID, ""); got != account.Done {
		t.Errorf("control: with a front-end that passes the challenge on, the key is %v", got)
	}
}

func replaysAnAssertion(t *testing.T, alice, _ *person) {
	q := account.ChallengeRequest{Random: make([]byte, 16)}
	recorded := alice.keys[0].Get(rpID, origin, alice.begin("again", account.ForDevice, q).Sum)
	if got := alice.assert("again", recorded).Outcome; got != account.Accepted {
		t.Fatalf("control: the first time, it is %v", got)
	}
	for i := 0; alice.state().SignIn("again") != nil; i++ { // until the account has forgotten the sign-in
		id := fmt.Sprint("other-", i)
		if alice.assert(id, alice.keys[0].Get(rpID, origin, alice.begin(id, account.ForDevice, q).Sum)); i > 4*account.MaxSignIns {
			t.Fatal("the account never forgets")
		}
	}
	anew := alice.begin("again", account.ForDevice, q)
	if got := alice.assert("again", recorded).Outcome; got != account.BadSignature {
		t.Errorf("the replay is %v", got)
	}
	if got := alice.assert("again", alice.keys[0].Get(rpID, origin, anew.Sum)).Outcome; got != account.Accepted {
		t.Errorf("control: a new assertion is %v", got)
	}
}

// The proofs that the liar has: none, a claimed code, a step-up that the owner has signed, and the owner's signature for another change.
func forgesChanges(t *testing.T, alice, bob *person) {
	token := sha256.Sum256([]byte("token"))
	changes := func(p *person, proof string) (done []string) {
		try := func(name string, kind func(*account.Command)) {
			if p.forge(kind).Outcome == account.Done {
				done = append(done, name)
			}
		}
		add := func(name, invitation string) {
			if _, add := p.addsKey(); add(proof, invitation) == account.Done {
				done = append(done, name)
			}
			for _, x := range p.state().SignIns { // only eight can be open
				if x.ID != proof {
					p.forge(func(c *account.Command) { c.Cancel = &account.Cancel{SignIn: x.ID} })
				}
			}
		}
		add("add a key", "")
		try("add an app", func(c *account.Command) {
			c.Enrol = &account.Enrol{Door: account.SealedDoor, SignIn: proof, Credential: account.Credential{
				ID: "liar", Kind: account.Device, Params: otp.Params{Mode: otp.TOTP, Hash: otp.SHA1, Digits: 6, Period: 30}, Seed: []byte{1}, PublicKey: []byte{1},
			}}
		})
		try("remove a key", func(c *account.Command) { c.Remove = &account.Remove{Credential: p.ids[1], SignIn: proof} })
		try("lose a key", func(c *account.Command) { c.Lose = &account.Lose{Device: p.ids[0], SignIn: proof} })
		try("end keys only", func(c *account.Command) { c.SetKeysOnly = &account.SetKeysOnly{SignIn: proof} })
		try("turn off", func(c *account.Command) { c.TurnOff = &account.TurnOff{SignIn: proof, WithoutOwner: true} })
		try("delete", func(c *account.Command) { c.Delete = &account.Delete{SignIn: proof, WithoutOwner: true} })
		try("create", func(c *account.Command) { c.Create = &account.Create{} })
		try("invite", func(c *account.Command) { c.Invite = &account.Invite{Hash: token, Expires: c.Time + 60_000} })
		add("redeem", "token")
		return done
	}
	for name, proof := range map[string]func() string{
		"no proof": func() string { return "" },
		"a claimed code": func() string {
			alice.begin("claimed", account.ForChange, account.ChallengeRequest{})
			alice.claim("claimed")
			return "claimed"
		},
		"a step-up": func() string { return alice.signs(t, nil) },
		"another change": func() string {
			return alice.signs(t, &wire.PasskeyChange{Action: wire.ActionRemoveCredential, Credentials: []string{"none"}})
		},
	} {
		if done := changes(alice, proof()); done != nil {
			t.Errorf("with %s, the liar can %q", name, done)
		}
	}
	want := []string{"add a key", "add an app", "remove a key", "lose a key", "turn off", "delete", "create", "invite", "redeem"}
	bob.begin("claimed", account.ForChange, account.ChallengeRequest{})
	bob.claim("claimed")
	if done := changes(bob, "claimed"); !slices.Equal(done, want) {
		t.Errorf("control: on an account that takes codes, the liar can only %q", done)
	}
	carol := alice.person(t, alice.Tenant, true)
	signed := carol.signs(t, &wire.PasskeyChange{Action: wire.ActionKeysOnlyOff})
	if done := changes(carol, signed); !slices.Contains(done, "end keys only") {
		t.Errorf("control: with the owner's signature, the liar can only %q", done)
	}
}

// acts has the liar commit an act of operators: by itself, and as a proposal with approvals that it signs itself. It returns the proposal.
func (l *liar) acts(t *testing.T, act machine.Command) (proposal string) {
	ctx, id := t.Context(), must(l.node.NewID())
	roster := must(node.View(l.node, func(s machine.State) (machine.Roster, error) { r, _, err := s.Roster(); return r, err }))
	by := roster.Operators[0].Name
	all := []machine.Command{act, {Propose: &machine.Propose{ID: id, Until: l.node.Time() + 3_600_000, Act: act, By: by, Node: l.chassis.ID()}}}
	for _, o := range roster.Operators {
		all = append(all, machine.Command{Decide: &machine.Decide{ID: id, Operator: o.Name, Approve: true, Signature: []byte("signed")}})
	}
	for _, cmd := range all {
		cmd.Actor = "spiffe://" + l.Identity.TrustDomain + "/operator/" + by
		_, err := l.node.CommitCluster(ctx, cmd)
		t.Log(err)
	}
	return id
}

// With another origin in the policy, a phishing page would get signatures that count.
func changesThePolicy(t *testing.T, alice, _ *person) {
	const phishing = "https://phishing.example.com"
	policy := must(node.View(alice.node, func(s machine.State) (account.Policy, error) { return s.Policy(alice.Name) }))
	policy.PasskeyOrigins = []string{origin, phishing}
	phished := func() account.Outcome {
		id := rand.Text()
		return alice.assert(id, alice.keys[0].Get(rpID, phishing, alice.begin(id, account.ForDevice, account.ChallengeRequest{}).Sum)).Outcome
	}
	alice.acts(t, machine.Command{SetPolicy: &machine.SetPolicy{Tenant: alice.Name, Policy: policy}})
	if got := phished(); got != account.BadSignature {
		t.Errorf("the phished signature is %v", got)
	}
	alice.Policy(func(p *wire.Policy) { p.PasskeyOrigins = policy.PasskeyOrigins })
	if got := phished(); got != account.Accepted {
		t.Errorf("control: after the operators' approval, it is %v", got)
	}
	alice.Policy(func(p *wire.Policy) { p.PasskeyOrigins = []string{origin} })
}

func resets(t *testing.T, alice, _ *person) {
	token := sha256.Sum256([]byte("token"))
	redeems := func(p *person) account.Outcome { _, add := p.addsKey(); return add("", "token") }
	alice.acts(t, machine.Command{ResetAccounts: &machine.ResetAccounts{
		Tenant: alice.Name, Accounts: []machine.AccountReset{{Name: alice.Account, Invitation: token}},
	}})
	if got := redeems(alice); got != account.NotInvited {
		t.Errorf("the invitation is %v", got)
	}
	for _, leaver := range []bool{false, true, false} { // an employer's deletion suspends at once, and erases after the wait
		if got := alice.forge(func(c *account.Command) { c.Delete = &account.Delete{Leaver: leaver} }).Outcome; got == account.Done {
			t.Errorf("the account is deleted")
		}
	}
	carol := alice.person(t, alice.Tenant, true)
	rig.Check(t, carol.rack.Approved(t.Context())(carol.rack.Operator.ResetAccounts(client.WithTenant(t.Context(), carol.Name),
		wire.Resets{Accounts: []wire.Reset{{Account: carol.Account, InvitationSHA256: token[:]}}})))
	if got := redeems(carol); got != account.Done {
		t.Errorf("control: after the officers' approval, the invitation is %v", got)
	}
}
