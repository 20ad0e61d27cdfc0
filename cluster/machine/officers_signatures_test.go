package machine

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/cluster/sshpasskey"
)

const deskOrigin = "https://desk.example.com"

var deskOfficers = []string{"olga", "otto", "omar"}

// passkeyOf is an officer's one passkey, whose id in their account is "key".
func passkeyOf(name string) (*passkeytest.Key, sshpasskey.Key) {
	k := passkeytest.New(passkeytest.ES256, name)
	return k, sshpasskey.Key{RPID: "example.com", Point: slices.Concat([]byte{4}, k.COSE[-2].([]byte), k.COSE[-3].([]byte))}
}

func signWithPasskey(t *testing.T, name, text string) []byte {
	t.Helper()
	k, key := passkeyOf(name)
	r := k.Get(key.RPID, deskOrigin, sshpasskey.Challenge(ActNamespace, text))
	assertion := sshpasskey.Assertion{ClientDataJSON: r.ClientDataJSON, AuthenticatorData: r.AuthenticatorData, Signature: r.Signature}
	signature, err := sshpasskey.NewSignature(key, ActNamespace, assertion)
	if err != nil {
		t.Fatal(err)
	}
	return signature.Marshal()
}

func deskPolicy() account.Policy {
	p := account.Policy{
		ManagedPolicy: account.ManagedPolicy{Managed: true, OfficerOrigins: []string{deskOrigin}},
		PasskeyPolicy: account.PasskeyPolicy{PasskeyRPID: "example.com", PasskeyOrigins: []string{"https://example.com"}},
	}
	for _, name := range deskOfficers {
		_, key := passkeyOf(name)
		p.Officers = append(p.Officers, name+" account="+name+" "+key.String())
	}
	return p
}

// foundedWithDesk has the managed tenant acme, in which ann and three officers have an account with a passkey.
func foundedWithDesk(t *testing.T) (memory, council) {
	m, operators := founded(t)
	m.addDesk()
	return m, operators
}

func (m memory) addDesk() {
	m[policyPrefix+"acme"] = Encode(deskPolicy())
	for _, name := range append([]string{"ann"}, deskOfficers...) {
		m.addAccountWithPasskey(name)
	}
}

func (m memory) addAccountWithPasskey(name string) {
	_, key := passkeyOf(name)
	passkey := account.Passkey{
		ID: "key", Handle: []byte(name), RPID: key.RPID, Algorithm: passkeytest.ES256, PublicKey: key.Point, Added: 1,
	}
	m[string(accountKey("acme", name))] = account.EncodeState(&account.State{
		Version: 1, Salt: make([]byte, account.SaltSize), Created: 1, Time: 1, Keys: 1,
		Management: account.Management{From: 1, HadFactor: true}, Passkeys: account.Passkeys{List: []account.Passkey{passkey}},
	})
}

func (m memory) proposeAs(t *testing.T, by, id string, act Command) account.Outcome {
	t.Helper()
	return m.apply(t, Command{Node: "n1", Propose: &Propose{ID: idOf(id), By: by, Node: "n1", Until: dayLength, Act: act}})
}

func (m memory) readProposal(t *testing.T, id string) Proposal {
	t.Helper()
	p, _, err := State{m}.Proposal(idOf(id))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// newActsFor are all acts of officers about one account.
func newActsFor(name string) []*ResetAccounts {
	hash := sha256.Sum256([]byte("secret"))
	return []*ResetAccounts{
		{Tenant: "acme", Accounts: []AccountReset{{Name: name, PassCodes: [][sha256.Size]byte{hash}}}, PassHours: 24},
		{Tenant: "acme", Accounts: []AccountReset{{Name: name, Invitation: hash}}, Invite: true},
		{Tenant: "acme", Accounts: []AccountReset{{Name: name}}, Resume: true},
		{Tenant: "acme", Accounts: []AccountReset{{Name: name}}, Unlock: true, Explained: true},
		{Tenant: "acme", Accounts: []AccountReset{{Name: name, Invitation: hash}}, Explained: true},
	}
}

func TestOnlyAListedPasskeyOfAnOfficerApproves(t *testing.T) {
	m, _ := foundedWithDesk(t)
	policy := deskPolicy()
	_, anotherKey := passkeyOf("olga's other key")
	policy.Officers[0] = "olga account=olga " + anotherKey.String()
	m[policyPrefix+"acme"] = Encode(policy)
	m.proposeAs(t, HelpdeskPrefix+"desk", "act", Command{ResetAccounts: newActsFor("ann")[0]})
	p := m.readProposal(t, "act")
	for name, want := range map[string]account.Outcome{"olga": account.BadSignature, "otto": account.Done} {
		approval := &Decide{ID: p.ID, Operator: name, Approve: true, Signature: signWithPasskey(t, name, p.Text)}
		if got := m.apply(t, Command{Decide: approval}); got != want {
			t.Errorf("the approval of %s is %v, want %v", name, got, want)
		}
	}
}

// changePolicyAndBack has operators set a policy that keeps only the first officers, and then deskPolicy again.
func (m memory) changePolicyAndBack(t *testing.T, operators council, staying int) {
	t.Helper()
	interim := deskPolicy()
	interim.Officers, interim.AllowImport = interim.Officers[:staying], true

	for _, policy := range []account.Policy{interim, deskPolicy()} {
		id := fmt.Sprint(m.count(proposalPrefix))
		m.carryOut(t, operators, id, Command{SetPolicy: &SetPolicy{Tenant: "acme", Policy: policy}})
		if got := m.readProposal(t, id).Outcome; got != "done" {
			t.Fatalf("the change of the policy is %q", got)
		}
	}
}

func TestFormerListOfOfficersReopensNoProposal(t *testing.T) {
	for staying, want := range map[int]account.Outcome{2: account.Ended, 3: account.Done} {
		m, operators := foundedWithDesk(t)
		m.proposeAs(t, HelpdeskPrefix+"desk", "act", Command{ResetAccounts: newActsFor("ann")[0]})
		m.changePolicyAndBack(t, operators, staying)

		p := m.readProposal(t, "act")
		approval := &Decide{ID: p.ID, Operator: "otto", Approve: true, Signature: signWithPasskey(t, "otto", p.Text)}
		if got := m.apply(t, Command{Decide: approval}); got != want {
			t.Errorf("with %d officers in between, the approval is %v, want %v", staying, got, want)
		}
	}
}

func TestPasskeySignsNoActOfOperators(t *testing.T) {
	m, _ := foundedWithDesk(t)
	roster, _, _ := State{m}.Roster()
	_, key := passkeyOf("olga")
	roster.Operators[0] = Operator{Name: "alice", Key: key.Marshal(), Account: "olga"}
	m[rosterRecord] = Encode(roster)
	p := m.propose(t, "days", sevenDays)
	if got := m.apply(t, Command{Decide: &Decide{ID: p.ID, Operator: "alice", Approve: true, Signature: signWithPasskey(t, "olga", p.Text)}}); got != account.BadSignature {
		t.Errorf("a passkey's approval of an operators' act is %v", got)
	}
	if got := m.proposeAs(t, HelpdeskPrefix+"desk", "more days", sevenDays); got != account.RefusedByPolicy {
		t.Errorf("the help desk's proposal of an operators' act is %v", got)
	}
}

func TestHelpDeskPushesOutNoProposalOfOfficers(t *testing.T) {
	m, _ := foundedWithDesk(t)
	act := Command{ResetAccounts: newActsFor("ann")[0]}
	m.proposeAs(t, "olga", "of olga", act)
	m.proposeAs(t, HelpdeskPrefix+"desk", "approved", act)
	p := m.readProposal(t, "approved")
	m.apply(t, Command{Decide: &Decide{ID: p.ID, Operator: "otto", Approve: true, Signature: signWithPasskey(t, "otto", p.Text)}})
	for i := range maxHelpdeskProposals + 5 {
		m.proposeAs(t, fmt.Sprint(HelpdeskPrefix, "desk-", i), fmt.Sprint(i), act)
	}
	all, _ := State{m}.Proposals()
	if len(all) != maxHelpdeskProposals+1 || m.readProposal(t, "of olga").ID == "" || m.readProposal(t, "approved").ID == "" {
		t.Errorf("%d proposals are left, or an officer's is gone", len(all))
	}
}

func TestOneOperatorTakesAKeyOffAnOfficerAndNothingElse(t *testing.T) {
	_, spare := passkeyOf("spare")
	_, stranger := passkeyOf("stranger")
	old := deskPolicy()
	old.Officers[0] += " " + spare.String()
	m := newState()
	m[policyPrefix+"acme"] = Encode(old)
	for name, x := range map[string]struct {
		old, changed string
		alone        bool
	}{
		"a key goes":          {" " + spare.String(), "", true},
		"a key is replaced":   {spare.String(), stranger.String(), false},
		"the account changes": {"account=olga", "account=ann", false},
		"the account goes":    {"account=olga ", "", false},
	} {
		next := old
		next.Officers = append([]string{strings.Replace(old.Officers[0], x.old, x.changed, 1)}, old.Officers[1:]...)
		if alone, err := (&SetPolicy{Tenant: "acme", Policy: next}).onlyRestricts(State{m}); err != nil || alone != x.alone {
			t.Errorf("%s: one operator is enough: %v, %v", name, alone, err)
		}
	}
}

// Open proposals are compared with their text when they are carried out, also by a node that replays them.
func TestActsOfOfficersReadTheSameForEver(t *testing.T) {
	var texts []string
	for _, q := range append(newActsFor("ann"), &ResetAccounts{Tenant: "acme", Accounts: []AccountReset{{Name: "ann"}}, Unlock: true}) {
		lines, err := q.textLines(State{newStateAtLevel(account.LevelSafeDefaults - 1)}) // from then on, the wait is 15 minutes
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, strings.Join(lines, "\n")+"\n")
	}
	golden, err := os.ReadFile("testdata/officers-acts.txt")
	if got := strings.Join(texts, "\n"); err != nil || got != string(golden) {
		t.Errorf("%v; the texts are:\n%s", err, got)
	}
}
