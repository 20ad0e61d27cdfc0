package machine

import (
	"bytes"
	"crypto/sha256"
	"maps"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// oldEntry is the only entry in the log of a stocked state. It is a day old, and so can be pruned.
var oldEntry = (&audit.Entry{Operation: "remark", Outcome: "done"}).AppendJSON(nil)

// actsOfSeveral has an example of each act, by the name of Command's member. All of them can be done in a stocked state,
// and need two operators.
func actsOfSeveral(t *testing.T) map[string]*Command {
	_, others := newCouncil(t, "alice", "bob", "erin")
	holders := []KeyHolder{{Key: identityKeyOf("")}, {ID: "n2", Key: identityKeyOf("n2")}}
	return map[string]*Command{
		"SetPolicy":     {SetPolicy: &SetPolicy{Tenant: "acme", Policy: account.Policy{AllowImport: true}}},
		"SetImage":      {SetImage: &SetImage{Image: &exampleImage}},
		"Retire":        {Retire: &Retire{ID: "n2"}},
		"SetWitnesses":  {SetWitnesses: &SetWitnesses{[]audit.Witness{{VKey: "w+1+a", URL: "https://w.example"}}}},
		"SetRetention":  &sevenDays,
		"StartDeleting": startDeleting("a", "b"),
		"Prune":         {Prune: &Prune{Tree: "2026", Position: 1, Proof: &EntryProof{Entry: oldEntry}}},
		"SetWebhook":    {SetWebhook: &SetWebhook{Destination: ToGateway, Webhook: Webhook{URL: "https://sms.example"}}},
		"SetRoster":     {SetRoster: &SetRoster{Roster: *others}},
		"ApproveNode":   {ApproveNode: &ApproveNode{Member: Member{ID: "n3"}, Until: 2 * dayLength}},
		"AdmitClient":   {AdmitClient: &AdmitClient{Identity: "spiffe://test/auditor/ada", Key: [32]byte{1}, RenewUntil: 1}},
		"SuspendClient": {SuspendClient: &SuspendClient{Identity: "spiffe://test/tenant/acme/frontend/web", Reopen: true}},
		"ExtendClients": {ExtendClients: &ExtendClients{Clients: []ClientTerm{{web, 9 * dayLength}}, Reopen: true}},
		"SuspendTenant": {SuspendTenant: &SuspendTenant{Tenant: "acme", Reopen: true}},
		"RotateKey":     {RotateKey: &RotateKey{Version: 3, Nodes: holders}},
		"ResetAccounts": {ResetAccounts: &ResetAccounts{Tenant: "firm", Accounts: []AccountReset{{Name: "ann"}}}},
		"SetUpTenant":   {SetUpTenant: exampleSetup()},
		"LinkAccounts":  {LinkAccounts: &LinkAccounts{Tenant: "firm", First: LinkPart{Links: []Link{{Account: "ann", Person: "id-1"}}}}},
		"RetireKey":     {RetireKey: &RetireKey{Version: 1}},

		"KeepCopiesFrom":  {KeepCopiesFrom: &KeepCopiesFrom{Day: dayLength}},
		"RetireAuthority": {RetireAuthority: &RetireAuthority{Version: 2, Root: sha256.Sum256(nil)}},
	}
}

// stock adds what the examples are about.
func (m memory) stock(t *testing.T) {
	m["time"] = Encode(dayLength)
	m.Set([]byte(policyPrefix+"acme"), Encode(account.Policy{}))
	m.Set([]byte(policyPrefix+"firm"), Encode(account.Policy{ManagedPolicy: account.ManagedPolicy{Managed: true}}))
	m.Set(accountKey("firm", "ann"), account.EncodeState(&account.State{
		Version: 1, Salt: make([]byte, account.SaltSize), Time: 1, Management: account.Management{From: 1},
	}))
	m.Set([]byte(tenantPrefix+"acme"), Encode(true))
	m.addMember("n2")
	m.Set([]byte(retentionRecord), Encode(Retention{KeepDays: 1}))
	m.Set([]byte(checkpointPrefix+"2026"), Encode(Checkpoint{Tree: "2026", Size: 1, Root: tlog.RecordHash(oldEntry)}))
	m.Set([]byte(archivePrefix+"2026"), Encode(Archive{Tree: "2026", Size: 1}))
	m.Set([]byte(wrappingRecord), Encode(Wrapping{Active: 2, Old: []uint32{1}}))
	m.Set(keySetKey(2), Encode(KeySet{Version: 2}))
	for _, id := range []string{"", "n2"} {
		m.holdKeys(t, HoldKeys{Node: id, Versions: []uint32{1, 2}, Opened: 2})
	}
	web := Client{Identity: "spiffe://test/tenant/acme/frontend/web", RenewUntil: 2 * dayLength, Suspended: true}
	m.Set(clientKey(web.Key), Encode(web))
}

// replace has two operators put a new one in the place of another.
func (m memory) replace(t *testing.T, c council, old, name string) {
	t.Helper()
	roster, _, err := State{m}.Roster()
	if err != nil {
		t.Fatal(err)
	}
	_, next := newCouncil(t, name)
	for i := range roster.Operators {
		if roster.Operators[i].Name == old {
			roster.Operators[i] = next.Operators[0]
		}
	}
	p := m.propose(t, "replace "+old, Command{SetRoster: &SetRoster{Roster: roster}})
	m.approve(t, c, "alice", p)
	if got := m.approve(t, c, "bob", p); got != account.Done {
		t.Fatalf("replacing %s: %v", old, got)
	}
}

// apart copies the state without what votes write: the proposals, and the last use of each operator's key.
func (m memory) apart() memory {
	other := maps.Clone(m)
	maps.DeleteFunc(other, func(key string, _ []byte) bool {
		return strings.HasPrefix(key, proposalPrefix) || strings.HasPrefix(key, keyUsePrefix)
	})
	return other
}

func (m memory) equal(other memory) bool { return maps.EqualFunc(m, other, bytes.Equal) }

// Without the good signatures of two operators, no act changes anything, and the log names who tried. A kind of act without
// an example fails.
func TestNoActIsDoneWithoutTwoOperators(t *testing.T) {
	examples := actsOfSeveral(t)
	for member := range reflect.TypeFor[Command]().Fields() {
		// A cluster that works never does these: see TestAnEpochBeginsOnlyAtTheEndOfTheState and TestRunningClusterIsNotCreatedAgain.
		if member.Name == "BeginEpoch" || member.Name == "CreateCluster" {
			continue
		}
		if member.Name == "StopDeleting" { // one operator is always enough
			continue
		}
		if _, is := reflect.Zero(member.Type).Interface().(operatorAct); is && examples[member.Name] == nil {
			t.Errorf("%s has no example: add one to actsOfSeveral", member.Name)
		}
	}
	for kind, example := range examples {
		t.Run(kind, func(t *testing.T) { doesNothingAlone(t, example) })
	}
}

func doesNothingAlone(t *testing.T, example *Command) {
	const thief = "spiffe://test/operator/thief"
	m, c := founded(t)
	m.stock(t)
	m.replace(t, c, "carol", "dora")
	stranger, _ := newCouncil(t, "bob")
	p, other := m.propose(t, "one", *example), m.propose(t, "two", *example)
	another := strings.Replace(p.Text, "\nroster: ", "\nroster: 9", 1)
	before := m.apart()
	if p.Needed != 2 {
		t.Errorf("%d operators are enough for the example", p.Needed)
	}
	if got := m.apply(t, *example); got != account.RefusedByPolicy || !m.apart().equal(before) {
		t.Errorf("without a proposal: %v", got)
	}
	for _, x := range []struct {
		name, operator string
		signature      []byte
		want           account.Outcome
	}{
		{"one operator", "alice", c.sign(t, "alice", ActNamespace, p.Text), account.Done},
		{"the same one again", "alice", c.sign(t, "alice", ActNamespace, p.Text), account.Done},
		{"one for another proposal", "bob", c.sign(t, "bob", ActNamespace, other.Text), account.BadSignature},
		{"one of another text", "bob", c.sign(t, "bob", ActNamespace, another), account.BadSignature},
		{"a forged one", "bob", stranger.sign(t, "bob", ActNamespace, p.Text), account.BadSignature},
		{"one of a removed operator", "carol", c.sign(t, "carol", ActNamespace, p.Text), account.NotEligible},
	} {
		all := maps.Clone(m)
		cmd := Command{Actor: thief, Decide: &Decide{ID: p.ID, Operator: x.operator, Approve: true, Signature: x.signature}}
		var machine Machine
		applied, err := machine.Apply(m, cmd.Encode())
		if err != nil {
			t.Fatal(err)
		}
		applied.Finish(0)
		e := applied.Entries[0]
		if e.Outcome != x.want.String() || len(applied.Entries) != 1 || !m.apart().equal(before) ||
			x.want != account.Done && !m.equal(all) {
			t.Errorf("%s: %+v", x.name, e)
		}
		if e.Actor != thief || e.Subject != p.ID || e.Detail != "by "+x.operator {
			t.Errorf("%s: the log doesn't say who tried: %+v", x.name, e)
		}
	}
	if got := m.approve(t, c, "bob", p); got != account.Done || m.apart().equal(before) {
		t.Errorf("two operators: %v", got)
	}
}

// Alice has signed a proposal that was then done by way of an equal one. When one operator undoes it, nobody can use
// her old signature to do it again.
func TestAnOldApprovalOpensNoDoorAgain(t *testing.T) {
	const web = "spiffe://test/tenant/acme/frontend/web"
	key := sha256.Sum256([]byte("key"))
	open := account.Policy{BrowserPolicy: account.BrowserPolicy{OpenEnrolment: true}}
	for name, x := range map[string]struct{ opens, closes Command }{
		"policy": {
			Command{SetPolicy: &SetPolicy{Tenant: "acme", Policy: open}},
			Command{SetPolicy: &SetPolicy{Tenant: "acme"}},
		},
		"client": {
			Command{SuspendClient: &SuspendClient{Identity: web, Reopen: true}},
			Command{SuspendClient: &SuspendClient{Identity: web}},
		},
		"tenant": {
			Command{SuspendTenant: &SuspendTenant{Tenant: "acme", Reopen: true}},
			Command{SuspendTenant: &SuspendTenant{Tenant: "acme"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			m, c := founded(t)
			suspended := Client{Identity: web, Key: key, Ends: dayLength, RenewUntil: dayLength, Suspended: true}
			m.Set(clientKey(key), Encode(suspended))
			m.Set([]byte(policyPrefix+"acme"), Encode(account.Policy{}))
			first, second := m.propose(t, "first", x.opens), m.propose(t, "second", x.opens)
			other := m.propose(t, "other", sevenDays)
			m.approve(t, c, "alice", first)
			m.approve(t, c, "alice", second)
			if got := m.approve(t, c, "bob", second); got != account.Done {
				t.Fatalf("two operators open it: %v", got)
			}
			if got := m.approve(t, c, "bob", m.propose(t, "closing", x.closes)); got != account.Done {
				t.Fatalf("one operator closes it: %v", got)
			}
			if got := m.approve(t, c, "carol", first); got != account.Ended {
				t.Errorf("carol and the old signature: %v", got)
			}
			m.approve(t, c, "alice", other)
			if got := m.approve(t, c, "bob", other); got != account.Done {
				t.Errorf("a proposal about something else: %v", got)
			}
		})
	}
}
