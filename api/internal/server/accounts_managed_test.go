package server

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/hsm/otp"
)

// firm is a managed tenant with three officers, and its employee alice.
type firm struct {
	*owner
	policyNow wire.Policy
	officers  []clerk
}

type clerk struct {
	*client.Client
	key ssh.Signer
}

func (r *rig) clerk(t testing.TB, name string) (c clerk, line string) {
	t.Helper()
	_, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	if c.key, err = ssh.NewSignerFromKey(private); err != nil {
		t.Fatal(err)
	}
	id := sha256.Sum256(c.key.PublicKey().Marshal())
	c.Client = r.client(t, "officer/"+hex.EncodeToString(id[:16]))
	return c, name + " account=none " + string(ssh.MarshalAuthorizedKey(c.key.PublicKey()))
}

func (r *rig) firm(t testing.TB, p wire.Policy) *firm {
	t.Helper()
	f := &firm{}
	p.Managed, p.AllowReveal, p.NoResetWait = true, true, p.ResetWaitMinutes == 0
	for _, name := range []string{"olga", "otto", "omar"} {
		c, line := r.clerk(t, name)
		f.officers, p.Officers = append(f.officers, c), append(p.Officers, line)
	}
	f.owner, f.policyNow = r.owner(t, p), p
	return f
}

func (f *firm) ctx(t testing.TB) context.Context { return client.WithTenant(t.Context(), f.tenant) }

// propose has the first officer propose a reset of alice's account.
func (f *firm) propose(t testing.TB, credentials ...string) (p *wire.Proposal, token wire.Secret) {
	t.Helper()
	token = wire.NewSecret(rand.Text())
	sum := sha256.Sum256([]byte(token.Reveal()))
	p, err := f.officers[0].ResetAccounts(f.ctx(t), wire.Resets{
		Accounts: []wire.Reset{{Account: f.name, Credentials: credentials, InvitationSHA256: sum[:]}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return p, token
}

// sign has officers approve a proposal, and returns its state.
func (f *firm) sign(t testing.TB, p *wire.Proposal, officers ...int) string {
	t.Helper()
	for _, i := range officers {
		var err error
		if p, err = f.officers[i].Approve(t.Context(), p, f.officers[i].key); err != nil {
			t.Fatal(err)
		}
	}
	return p.State
}

// scan redeems an invitation for an authenticator app, and returns the app.
func (o *owner) scan(t testing.TB, token wire.Secret) (code func() wire.Verification, err error) {
	t.Helper()
	answer, err := o.AddCredential(t.Context(), o.name, wire.NewCredential{Authenticator: &wire.Authenticator{}, Invitation: token})
	if err != nil {
		return nil, err
	}
	uri, err := otp.ParseURI(answer.Issued.URI.Reveal())
	if err != nil {
		t.Fatal(err)
	}
	return func() wire.Verification { return wire.Verification{Code: codeOf(uri, o.rig.Now())} }, nil
}

func (o *owner) mustScan(t testing.TB, token wire.Secret) func() wire.Verification {
	t.Helper()
	code, err := o.scan(t, token)
	if err != nil {
		t.Fatal(err)
	}
	return code
}

func TestAnInvitationLetsANewEmployeeEnrol(t *testing.T) {
	r, wait := newPatientRig(t)
	f := r.firm(t, wire.Policy{})
	problem(t, errorOf(f.Invite(t.Context(), f.name, wire.NewInvitation{})), "had-factor")

	f.name = "dora"
	if _, err := f.PutAccount(t.Context(), f.name, wire.NewAccount{}); err != nil {
		t.Fatal(err)
	}
	invite := func() wire.Secret {
		return expect(t, wire.Done)(f.Invite(t.Context(), f.name, wire.NewInvitation{})).Issued.Invitation
	}
	expired := invite()
	wait(7 * 24 * time.Hour)
	problem(t, errorOf(f.scan(t, expired)), "invitation")
	replaced, token := invite(), invite()
	problem(t, errorOf(f.scan(t, replaced)), "invitation")

	closed := f.mustScan(t, token) // and she closes the window
	app := f.mustScan(t, token)
	if n := len(f.account(t).Credentials); n != 1 {
		t.Errorf("the invitation has added %d credentials", n)
	}
	expect(t, wire.Wrong)(f.Verify(t.Context(), f.name, closed()))
	expect(t, wire.Accepted)(f.Verify(t.Context(), f.name, app()))
	problem(t, errorOf(f.scan(t, token)), "invitation")
}

func TestAnEnrollersInvitationEndsWithTheFirstFactor(t *testing.T) {
	f := newRig(t).firm(t, wire.Policy{})
	f.name = "dora"
	if _, err := f.PutAccount(t.Context(), f.name, wire.NewAccount{}); err != nil {
		t.Fatal(err)
	}
	kept := expect(t, wire.Done)(f.Invite(t.Context(), f.name, wire.NewInvitation{})).Issued.Invitation
	planted := f.mustScan(t, kept)
	_, own := newDevice(t)
	expect(t, wire.Done)(f.AddCredential(t.Context(), f.name, wire.NewCredential{Device: &own}))
	problem(t, errorOf(f.scan(t, kept)), "invitation")
	expect(t, wire.Wrong)(f.Verify(t.Context(), f.name, planted()))
}

func TestALostPhoneIsResetByTwoOfficers(t *testing.T) {
	f := newRig(t).firm(t, wire.Policy{})
	p, token := f.propose(t)
	if state := f.sign(t, p, 0, 0); state != "open" {
		t.Fatalf("after one officer has signed twice, the proposal is %s", state)
	}
	problem(t, errorOf(f.scan(t, token)), "invitation")
	stranger, _ := f.rig.clerk(t, "mallory")
	problem(t, errorOf(stranger.Approve(t.Context(), p, stranger.key)), "not-found")
	problem(t, errorOf(f.officers[1].Approve(t.Context(), p, stranger.key)), "invalid")
	problem(t, errorOf(stranger.GetAccount(f.ctx(t), f.name)), "no-officer")
	problem(t, errorOf(f.ResetAccounts(t.Context(), wire.Resets{})), "forbidden")
	until(t, "the stranger is in the log", func() bool {
		id := sha256.Sum256(stranger.key.PublicKey().Marshal())
		actor := node.SPIFFE(nodetest.TrustDomain, "officer", hex.EncodeToString(id[:16])).String()
		page, err := f.rig.SearchLog(t.Context(), node.LogQuery{Query: index.Query{Actor: actor, Operation: "refuse-request"}})
		return err == nil && len(page.Found) > 0
	})
	if all, err := f.rig.client(t, "auditor/ada").GetProposals(t.Context()); err != nil ||
		slices.ContainsFunc(all.Proposals, func(x wire.Proposal) bool { return x.ID == p.ID }) {
		t.Errorf("an auditor reads the names of accounts (%v)", err)
	}

	if state := f.sign(t, p, 2); state != "done" {
		t.Fatalf("after two officers, the proposal is %s", state)
	}
	expect(t, wire.Wrong)(f.Verify(t.Context(), f.name, wire.Verification{Code: f.code(0)}))
	// The account has no factor now, and a front-end's key still can't give it one.
	_, thief := newDevice(t)
	for _, k := range []wire.NewCredential{
		{Device: &thief}, {Authenticator: &wire.Authenticator{}}, {Phone: &wire.Phone{Number: wire.NewSecret("+41445550167")}},
	} {
		problem(t, errorOf(f.AddCredential(t.Context(), f.name, k)), "step-up")
	}
	problem(t, errorOf(f.Invite(t.Context(), f.name, wire.NewInvitation{})), "had-factor")

	app := f.mustScan(t, token)
	expect(t, wire.Accepted)(f.Verify(t.Context(), f.name, app()))
	problem(t, errorOf(f.scan(t, token)), "invitation")
}

func TestTheOwnerStopsAResetDuringItsWait(t *testing.T) {
	r, wait := newPatientRig(t)
	f := r.firm(t, wire.Policy{ResetWaitMinutes: 60})
	phone := f.phone(t.Context(), t, "+41445550167")
	p, token := f.propose(t, f.device)
	f.sign(t, p, 0, 1)
	if f.credential(t, f.device) != nil || f.credential(t, phone) == nil {
		t.Errorf("after a reset of the device, the account has %+v", f.account(t).Credentials)
	}
	problem(t, errorOf(f.scan(t, token)), "invitation-waits")

	state, err := r.Account(f.tenant, f.name)
	if err != nil {
		t.Fatal(err)
	}
	link, err := r.LinkToken(t.Context(), f.tenant, f.name, state.VetoLinks(r.Time())[0])
	if err != nil {
		t.Fatal(err)
	}
	expect(t, wire.Done)(f.Veto(t.Context(), f.name, wire.Veto{LinkToken: moveToWireSecret(link)}))
	wait(time.Hour)
	problem(t, errorOf(f.scan(t, token)), "invitation")

	p, token = f.propose(t, phone)
	f.sign(t, p, 1, 2)
	wait(time.Hour)
	expect(t, wire.Accepted)(f.Verify(t.Context(), f.name, f.mustScan(t, token)()))
}

func TestOfficersUnlockAnAccount(t *testing.T) {
	f := newRig(t).firm(t, wire.Policy{})
	for i := 0; !f.account(t).Locked; i++ {
		if _, err := f.Verify(t.Context(), f.name, wire.Verification{Code: wire.NewSecret(fmt.Sprintf("%06d", i))}); err != nil {
			t.Fatal(err)
		}
	}
	expect(t, wire.Locked)(f.Verify(t.Context(), f.name, wire.Verification{Code: f.code(0)}))
	p, err := f.officers[1].ResetAccounts(f.ctx(t), wire.Resets{Unlock: true, Accounts: []wire.Reset{{Account: f.name}}})
	if err != nil {
		t.Fatal(err)
	}
	if f.sign(t, p, 1); !f.account(t).Locked {
		t.Error("one officer has unlocked it")
	}
	f.sign(t, p, 0)
	expect(t, wire.Accepted)(f.Verify(t.Context(), f.name, wire.Verification{Code: f.code(0)}))
	expect(t, wire.Wrong)(f.Verify(t.Context(), f.name, wire.Verification{Code: f.code(0)}))

	a, err := f.rig.client(t, "tenant/"+f.tenant+"/helpdesk/hal").GetAccount(t.Context(), f.name)
	if err != nil || len(a.Attempts) != 10 || a.Attempts[0].Outcome != "spent" || a.Attempts[0].Client != "frontend/web" {
		t.Errorf("the help desk sees %+v, %v", a, err)
	}
	if seen := f.account(t).Attempts; seen != nil {
		t.Errorf("the front-end sees %+v", seen)
	}
}

func TestAnotherListOfOfficersEndsTheirProposals(t *testing.T) {
	f := newRig(t).firm(t, wire.Policy{})
	p, token := f.propose(t)
	f.sign(t, p, 0)
	f.policyNow.Officers = f.policyNow.Officers[1:]
	f.policy(t, f.policyNow)
	if state := f.sign(t, p, 1); state != "expired" {
		t.Errorf("with the signature of an officer who has left, it is %s", state)
	}
	problem(t, errorOf(f.scan(t, token)), "invitation")
}

func TestALeaverIsShutOutAtOnceAndErasedLater(t *testing.T) {
	r, wait := newPatientRig(t)
	f := r.firm(t, wire.Policy{})
	p, _ := f.propose(t)
	expect(t, wire.TooSoon)(f.DeleteAccount(client.WithoutOwner(t.Context()), f.name))
	expect(t, wire.Done)(f.PutSuspension(t.Context(), f.name, wire.AccountSuspension{})) // a mistake
	expect(t, wire.Accepted)(f.Verify(t.Context(), f.name, wire.Verification{Code: f.code(0)}))
	wait(8 * 24 * time.Hour)

	erased := expect(t, wire.TooSoon)(f.DeleteAccount(client.WithoutOwner(t.Context()), f.name)).RetryAt
	expect(t, wire.Wrong)(f.Verify(t.Context(), f.name, wire.Verification{Code: f.code(0)}))
	if a := f.account(t); !a.ErasedAt.Equal(erased) || erased.Sub(r.Now()).Round(time.Hour) != 7*24*time.Hour {
		t.Errorf("it is erased at %v, and the answer said %v", a.ErasedAt, erased)
	}
	wait(7 * 24 * time.Hour)
	until(t, "the account is erased", func() bool { return errorOf(f.GetAccount(t.Context(), f.name)) != nil })
	problem(t, errorOf(f.GetAccount(t.Context(), f.name)), "enrolment-needed")
	problem(t, errorOf(f.officers[0].GetProposal(t.Context(), p.ID)), "not-found")
}

func TestAnOlderAccountBecomesManagedAfterItsOwnerWasTold(t *testing.T) {
	r, wait := newPatientRig(t)
	f := r.firm(t, wire.Policy{})
	f.owner = r.owner(t, wire.Policy{})
	reset := wire.Resets{Unlock: true, Accounts: []wire.Reset{{Account: f.name}}}
	problem(t, errorOf(f.officers[0].ResetAccounts(f.ctx(t), reset)), "not-managed")
	f.policy(t, f.policyNow)
	until(t, "the owner is told", func() bool { return !f.account(t).ManagedFrom.IsZero() })
	notices, _, err := r.NoticesFrom(f.tenant, 1)
	if err != nil || !strings.Contains(string(notices[len(notices)-1].Body), wire.NoticeAccountManaged) {
		t.Errorf("the notices are %+v, %v", notices, err)
	}
	wait(6 * 24 * time.Hour)
	problem(t, errorOf(f.officers[0].ResetAccounts(f.ctx(t), reset)), "invalid")
	wait(24 * time.Hour)
	if p, _ := f.propose(t); f.sign(t, p, 0, 1) != "done" {
		t.Error("after the wait, officers can't reset it")
	}
}

func TestTheListHasPagesAndFilters(t *testing.T) {
	f := newRig(t).firm(t, wire.Policy{})
	for _, name := range []string{"bob", "carol", strings.Repeat("é", 64), "über"} {
		if _, err := f.PutAccount(t.Context(), name, wire.NewAccount{}); err != nil {
			t.Fatal(err)
		}
	}
	expect(t, wire.Wrong)(f.Verify(t.Context(), "a phantom", wire.Verification{Code: f.code(0)}))
	expect(t, wire.Accepted)(f.Verify(t.Context(), f.name, wire.Verification{Code: f.code(0)}))
	expect(t, wire.Done)(f.rig.client(t, "operator/test").PutSuspension(f.ctx(t), "carol", wire.AccountSuspension{Suspended: true}))
	var counts *wire.AccountCounts
	list := func(q wire.AccountQuery) (names string) {
		for q.Limit = 1; ; {
			page, err := f.officers[0].ListAccounts(f.ctx(t), q)
			if err != nil || len(page.Accounts) > 1 {
				t.Fatalf("%+v, %v", page, err)
			}
			for _, a := range page.Accounts {
				names += string([]rune(a.Account)[0])
			}
			if q.After, counts = page.Next, page.Counts; q.After == "" {
				return names
			}
		}
	}
	for q, want := range map[wire.AccountQuery]string{
		{}: "abcéü", {Only: wire.OnlyNoFactor}: "bcéü", {Only: wire.OnlyNeverUsed}: "bcéü", {Only: wire.OnlySuspended}: "c",
		{Only: wire.OnlyLocked}: "", {UnusedSince: time.Now().Add(-time.Hour)}: "bcéü", {UnusedSince: time.Now().Add(time.Hour)}: "abcéü",
	} {
		if got := list(q); got != want {
			t.Errorf("%+v: got %q, want %q", q, got, want)
		}
	}
	until(t, "the accounts are counted", func() bool {
		list(wire.AccountQuery{Only: wire.OnlyLocked})
		return counts != nil && counts.Total == 5 && counts.NoFactor == 4 && counts.Suspended == 1
	})
	problem(t, errorOf(f.rig.client(t, "tenant/"+f.tenant+"/verifier/vpn").ListAccounts(t.Context(), wire.AccountQuery{})), "forbidden")
	problem(t, errorOf(f.ListAccounts(client.WithTenant(t.Context(), "other"), wire.AccountQuery{})), "invalid")
}

func TestFoldedNamesAreOneAccount(t *testing.T) {
	r := newRig(t)
	o := r.owner(t, wire.Policy{CaseSensitiveNames: true})
	create := func(name string) string {
		a, err := o.PutAccount(t.Context(), name, wire.NewAccount{})
		if err != nil {
			t.Fatal(err)
		}
		return a.Account
	}
	for _, name := range []string{"Ann", "ANN", "Zoë Smith"} {
		create(name)
	}
	_, err := r.client(t, "operator/test").PutPolicy(t.Context(), o.tenant, wire.Policy{FoldNames: true})
	if problem(t, err, "invalid"); !strings.Contains(fmt.Sprint(err), `"ANN" and "Ann"`) {
		t.Errorf("the refusal doesn't name the accounts: %v", err)
	}
	expect(t, wire.Done)(o.DeleteAccount(t.Context(), "ANN"))
	expect(t, wire.Wrong)(o.Verify(t.Context(), "ann", wire.Verification{Code: o.code(0)})) // leaves a phantom
	o.policy(t, wire.Policy{FoldNames: true})

	for typed, want := range map[string]string{"Ann": "Ann", "ann": "Ann", "ＡＮＮ": "Ann", "zoe\u0308 smith": "Zoë Smith", "BOB": "bob"} {
		if got := create(typed); got != want {
			t.Errorf("%q is the account %q, want %q", typed, got, want)
		}
	}
	for _, twin := range []string{"Bob", "ann", "ANN"} { // as a node that doesn't fold them
		c := &call{Caller: node.Caller{Tenant: o.tenant}, Account: twin}
		if got, err := r.api.commitCommand(t.Context(), c, account.Command{Create: &account.Create{}}); err != nil || got.Outcome != account.Conflict {
			t.Errorf("creating %s beside its account: %v, %v", twin, got.Outcome, err)
		}
	}
	expect(t, wire.Accepted)(o.Verify(t.Context(), "Alice", wire.Verification{Code: o.code(0)}))
	expect(t, wire.Wrong)(o.Verify(t.Context(), "ALICE", wire.Verification{Code: o.code(0)}))
	expect(t, wire.Done)(o.DeleteAccount(t.Context(), "aNN"))
	if got := create("Ann"); got != "ann" {
		t.Errorf("after its deletion, the account is %q", got)
	}
}

// until waits for what the node does by itself.
func until(t testing.TB, what string, is func() bool) {
	t.Helper()
	for deadline, tick := time.After(time.Minute), time.Tick(20*time.Millisecond); !is(); {
		select {
		case <-tick:
		case <-deadline:
			t.Fatalf("not in time: %s", what)
		}
	}
}

func TestRequestForAnotherTenantIsLogged(t *testing.T) {
	f := newRig(t).firm(t, wire.Policy{})
	own, err := f.ListAccounts(f.ctx(t), wire.AccountQuery{})
	if err != nil {
		t.Fatal(err)
	}

	problem(t, errorOf(f.ListAccounts(client.WithTenant(t.Context(), "other"), wire.AccountQuery{})), "invalid")
	query := node.LogQuery{Query: index.Query{Actor: own.Caller, Operation: "refuse-request"}}
	until(t, "the refusal is in the log", func() bool {
		page, err := f.rig.SearchLog(t.Context(), query)
		return err == nil && len(page.Found) > 0
	})
}
