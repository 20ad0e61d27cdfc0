package machine

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm/otp"
)

// act applies a command about ann, as any one node can propose it.
func (m memory) act(t testing.TB, c account.Command) account.Outcome {
	t.Helper()
	c.Time, c.Tenant, c.Account, c.Salt = 1, "acme", "ann", make([]byte, account.SaltSize)
	applied, err := new(Machine).Apply(m, EncodeAccount(&c))
	if err != nil {
		t.Fatal(err)
	}
	var r account.Result
	if err := Decode(applied.Finish(7), &r); err != nil {
		t.Fatal(err)
	}
	return r.Outcome
}

func enrolment(id, invitation string) account.Command {
	return account.Command{Enrol: &account.Enrol{Door: account.SealedDoor, Invitation: invitation, Credential: account.Credential{
		ID: id, Kind: account.Device, Params: otp.Params{Mode: otp.TOTP, Hash: otp.SHA1, Digits: 6, Period: 30}, Seed: []byte(id), PublicKey: []byte(id),
	}}}
}

func TestOneNodeResetsNoAccount(t *testing.T) {
	m, c := founded(t)
	managed := m.propose(t, "policy", Command{SetPolicy: &SetPolicy{
		Tenant: "acme", Policy: account.Policy{ManagedPolicy: account.ManagedPolicy{Managed: true, NoResetWait: true}},
	}})
	m.approve(t, c, "alice", managed)
	m.approve(t, c, "bob", managed)
	m.act(t, account.Command{Create: &account.Create{}})
	if got := m.act(t, enrolment("phone", "")); got != account.Done {
		t.Fatalf("the first device: %v", got)
	}
	reset := Command{ResetAccounts: &ResetAccounts{Tenant: "acme", Accounts: []AccountReset{{Name: "ann", Invitation: sha256.Sum256([]byte("token"))}}}}
	shut := func(when string) {
		t.Helper()
		for _, token := range []string{"", "guess"} { // without Guarded
			if got := m.act(t, enrolment("thief", token)); got == account.Done {
				t.Fatalf("%s, a node adds a device with the token %q", when, token)
			}
		}
	}
	stillHas := func(after string) {
		t.Helper()
		shut("after " + after)
		if got := m.act(t, enrolment("thief", "token")); got != account.NotInvited {
			t.Fatalf("after %s, the invitation is %v", after, got)
		}
	}

	m.apply(t, reset)
	stillHas("the act without a proposal")
	direct := &account.Command{Time: 1, Tenant: "acme", Account: "ann", Reset: &account.Reset{}}
	if new(Machine).Check(EncodeAccount(direct), "", 1) == nil {
		t.Error("a node can propose the account's command")
	}
	p := m.propose(t, "reset", reset)
	m.apply(t, Command{Decide: &Decide{ID: p.ID, Operator: "bob", Approve: true, Signature: c.sign(t, "alice", ActNamespace, p.Text)}})
	m.approve(t, c, "alice", p)
	m.approve(t, c, "alice", p)
	stillHas("one officer's signatures")

	m.approve(t, c, "carol", p)
	shut("when the account has no factor")
	if got := m.act(t, enrolment("new", "token")); got != account.Done {
		t.Errorf("after two signatures, the invitation is %v", got)
	}
	stillHas("its use")
}

func TestOneOperatorTakesOfficersOffTheList(t *testing.T) {
	_, officers := newCouncil(t, "olga", "otto", "omar", "olaf")
	var lines []string
	for _, o := range officers.Operators {
		lines = append(lines, o.Name+" "+o.PublicKey())
	}
	with := func(lines []string) *SetPolicy {
		return &SetPolicy{Tenant: "acme", Policy: account.Policy{ManagedPolicy: account.ManagedPolicy{Managed: true, Officers: lines}}}
	}
	m := newState()
	m.apply(t, Command{SetPolicy: with(lines[:3])})
	for name, x := range map[string]struct {
		next  []string
		alone bool
	}{"one leaves": {lines[1:3], true}, "one comes": {lines, false}, "one is replaced": {lines[1:], false}, "all leave": {nil, false}} {
		if alone, err := with(x.next).onlyRestricts(State{m}); err != nil || alone != x.alone {
			t.Errorf("%s: one operator is enough: %v, %v", name, alone, err)
		}
	}
	twice := append(lines[:1:1], "other "+strings.SplitN(lines[0], " ", 2)[1])
	if with(twice).check("") == nil {
		t.Error("one key can be two officers")
	}
}

func TestAPageOfAccountsReadsALimitedNumber(t *testing.T) {
	m := newState()
	m.act(t, account.Command{Create: &account.Create{}})
	for i := range 2 * maxAccountsAtOnce {
		m[string(accountKey("acme", fmt.Sprint(i)))] = m[string(accountKey("acme", "ann"))]
	}
	m[string(accountKey("acme2", "bob"))] = m[string(accountKey("acme", "ann"))]
	var pages []int
	for after := ""; after != "" || pages == nil; {
		seen, err := 0, error(nil)
		if after, err = (State{m}).Accounts("acme", after, func(Listed) bool { seen++; return true }); err != nil {
			t.Fatal(err)
		}
		pages = append(pages, seen)
	}
	if got, want := fmt.Sprint(pages), "[2000 2000 1]"; got != want {
		t.Errorf("the pages have %s accounts, want %s", got, want)
	}
}
