package machine

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/tests/need"
)

// council is the operators of a test, with their keys.
type council map[string]ssh.Signer

func newCouncil(t *testing.T, names ...string) (council, *Roster) {
	t.Helper()
	c, r := council{}, &Roster{Approvals: max(1, len(names)-1)}
	for _, name := range names {
		_, key, err := ed25519.GenerateKey(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		if c[name], err = ssh.NewSignerFromKey(key); err != nil {
			t.Fatal(err)
		}
		r.Operators = append(r.Operators, Operator{Name: name, Key: c[name].PublicKey().Marshal()})
	}
	if err := r.Validate(); err != nil {
		t.Fatal(err)
	}
	return c, r
}

func (c council) sign(t *testing.T, name, namespace, text string) []byte {
	t.Helper()
	s, err := sshsig.Sign(strings.NewReader(text), c[name], sshsig.HashSHA512, namespace)
	if err != nil {
		t.Fatal(err)
	}
	return s.Marshal()
}

// founded returns a new cluster at the newest feature level. It has three operators, two of whom must approve, and one
// member, whose id is empty.
func founded(t *testing.T) (memory, council) {
	return foundedAtLevel(t, account.NewestLevel)
}

// foundedAtLevel is founded for the tests of replay and upgrades.
func foundedAtLevel(t *testing.T, level uint32) (memory, council) {
	c, roster := newCouncil(t, "alice", "bob", "carol")
	found := &Found{Cluster: Cluster{ID: "one"}, Member: Member{IdentityKey: identityKeyOf("")}, Roster: roster}
	if level > levelStrictCommands { // the flag Strict alone gives that level
		found.Level = &Level{Number: level}
	}

	m := memory{}
	if got := m.apply(t, Command{Strict: level >= levelStrictCommands, Found: found}); got != account.Done {
		t.Fatalf("founding: %v", got)
	}
	return m, c
}

// idOf makes a proposal's id of a name.
func idOf(name string) string {
	sum := sha256.Sum256([]byte(name))
	return strings.ToLower(base32.StdEncoding.EncodeToString(sum[:10]))
}

func (m memory) propose(t *testing.T, id string, act Command) Proposal {
	t.Helper()
	until := account.Time(m.LogHead().Time) + dayLength
	if got := m.apply(t, Command{Propose: &Propose{ID: idOf(id), By: "alice", Until: until, Act: act}}); got != account.Done {
		t.Fatalf("proposing: %v", got)
	}
	p, _, err := State{m}.Proposal(idOf(id))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func (m memory) approve(t *testing.T, c council, name string, p Proposal) account.Outcome {
	t.Helper()
	return m.apply(t, Command{Decide: &Decide{
		ID: p.ID, Operator: name, Approve: true, Signature: c.sign(t, name, ActNamespace, p.Text),
	}})
}

func (m memory) reject(t *testing.T, c council, name string, p Proposal) account.Outcome {
	t.Helper()
	return m.apply(t, Command{Decide: &Decide{
		ID: p.ID, Operator: name, Signature: c.sign(t, name, RejectNamespace, p.RejectionText()),
	}})
}

// carryOut proposes an act, and has alice and bob approve it. It returns the outcome of bob's approval.
func (m memory) carryOut(t *testing.T, c council, id string, act Command) account.Outcome {
	t.Helper()
	p := m.propose(t, id, act)
	m.approve(t, c, "alice", p)
	return m.approve(t, c, "bob", p)
}

var sevenDays = Command{SetRetention: &SetRetention{Retention{KeepDays: 7}}}

func (m memory) keepDays(t *testing.T) int {
	t.Helper()
	r, err := State{m}.Retention()
	if err != nil {
		t.Fatal(err)
	}
	return r.KeepDays
}

func TestSeveralOperatorsCarryAnActOut(t *testing.T) {
	m, c := founded(t)
	if got := m.apply(t, sevenDays); got != account.RefusedByPolicy || m.keepDays(t) != 0 {
		t.Fatalf("without a proposal: %v", got)
	}
	p := m.propose(t, "one", sevenDays)
	if p.Needed != 2 || !strings.Contains(p.Text, "\nact: set-retention\nkeep_days: 0 -> 7\n") {
		t.Fatalf("%d must sign %q", p.Needed, p.Text)
	}
	for range 2 { // one person twice is one person
		if got := m.approve(t, c, "alice", p); got != account.Done || m.keepDays(t) != 0 {
			t.Fatalf("alice alone: %v, and %d days", got, m.keepDays(t))
		}
	}
	if got := m.approve(t, c, "carol", p); got != account.Done || m.keepDays(t) != 7 {
		t.Errorf("two of three: %v, and %d days", got, m.keepDays(t))
	}
	if got := m.approve(t, c, "bob", p); got != account.Ended {
		t.Errorf("after it was done: %v", got)
	}
}

func TestASignatureIsGoodForOneTextOfOneOperator(t *testing.T) {
	m, c := founded(t)
	p, other := m.propose(t, "one", sevenDays), m.propose(t, "two", sevenDays)
	decide := func(operator string, approve bool, signature []byte) account.Outcome {
		return m.apply(t, Command{Decide: &Decide{ID: p.ID, Operator: operator, Approve: approve, Signature: signature}})
	}
	for name, got := range map[string]account.Outcome{
		"of another proposal":      decide("alice", true, c.sign(t, "alice", ActNamespace, other.Text)),
		"of another operator":      decide("alice", true, c.sign(t, "bob", ActNamespace, p.Text)),
		"for something else":       decide("alice", true, c.sign(t, "alice", "file", p.Text)),
		"a rejection as a yes":     decide("alice", true, c.sign(t, "alice", RejectNamespace, p.RejectionText())),
		"an approval as a no":      decide("alice", false, c.sign(t, "alice", ActNamespace, p.Text)),
		"of a text with one space": decide("alice", true, c.sign(t, "alice", ActNamespace, p.Text+" ")),
		"nothing":                  decide("alice", true, nil),
	} {
		if got != account.BadSignature {
			t.Errorf("a signature %s: %v", name, got)
		}
	}
	if got := decide("mallory", true, c.sign(t, "alice", ActNamespace, p.Text)); got != account.NotEligible {
		t.Errorf("a stranger: %v", got)
	}
}

func TestARejectionIsAVote(t *testing.T) {
	m, c := founded(t)
	p := m.propose(t, "one", sevenDays)
	m.reject(t, c, "alice", p)
	if p, _, _ := (State{m}).Proposal(idOf("one")); !p.Open(1) {
		t.Fatal("one operator could end it alone")
	}
	if got := m.approve(t, c, "alice", p); got != account.Ended {
		t.Errorf("an approval after a rejection: %v; it may be an old one that somebody sends again", got)
	}
	m.reject(t, c, "bob", p)
	if p, _, _ := (State{m}).Proposal(idOf("one")); p.Outcome != Rejected || m.keepDays(t) != 0 {
		t.Errorf("two of three rejected it: %+v", p)
	}
}

func TestOperatorsWithdrawTheirOwnProposals(t *testing.T) {
	m, c := founded(t)
	p := m.propose(t, "one", sevenDays) // by alice
	m.approve(t, c, "alice", p)
	withdraw := func(name string) account.Outcome {
		return m.apply(t, Command{Decide: &Decide{
			ID: p.ID, Operator: name, Withdraw: true, Signature: c.sign(t, name, RejectNamespace, p.RejectionText()),
		}})
	}
	if got := withdraw("bob"); got != account.NotEligible {
		t.Errorf("another operator withdraws it: %v", got)
	}
	if got := withdraw("alice"); got != account.Done {
		t.Errorf("alice withdraws it: %v", got)
	}
	if got := m.approve(t, c, "bob", p); got != account.Ended || m.keepDays(t) != 0 {
		t.Errorf("an approval afterwards: %v, and %d days", got, m.keepDays(t))
	}
	if p, _, _ := (State{m}).Proposal(p.ID); p.Outcome != Withdrawn {
		t.Errorf("its outcome is %q", p.Outcome)
	}
}

func TestNobodyPushesOutTheProposalsOfOthers(t *testing.T) {
	m, c := founded(t)
	p := m.propose(t, "one", sevenDays)
	for i := range 3 * maxProposals {
		for j, q := range []Propose{{By: "carol"}, {By: "alice", Node: "n3"}} { // the second is what an attacker on n3 says
			q.ID, q.Until, q.Act = idOf(fmt.Sprint(i, j)), dayLength, sevenDays
			if got := m.apply(t, Command{Time: account.Time(i + 1), Propose: &q}); got != account.Done {
				t.Fatal(got)
			}
		}
	}
	lie := Command{Time: 1, Node: "n3", Propose: &Propose{By: "alice", Node: "n1"}}
	if (&Machine{}).Check(lie.Encode(), "n3", 1) == nil {
		t.Error("n3 opens a proposal in the name of n1")
	}
	if all, err := (State{m}).Proposals(); err != nil || len(all) != 2*maxProposals+1 {
		t.Errorf("%d proposals are kept, %v", len(all), err)
	}
	m.approve(t, c, "alice", p)
	if got := m.approve(t, c, "bob", p); got != account.Done {
		t.Errorf("the first one: %v", got)
	}
}

// Root on a node pushes a proposal out that was carried out, or whose approval was taken back, and opens it again: the old
// signatures are good for the same text.
func TestSignaturesAreGoodForOnce(t *testing.T) {
	for name, x := range map[string]struct {
		act      Command
		takeBack bool
	}{
		"carried out": {Command{SuspendClient: &SuspendClient{Identity: "spiffe://test/auditor/ada"}}, false},
		"taken back":  {sevenDays, true},
	} {
		t.Run(name, func(t *testing.T) {
			m, c := founded(t)
			p := m.propose(t, "one", x.act)
			m.approve(t, c, "bob", p)
			if x.takeBack {
				m.reject(t, c, "bob", p)
			}
			for i := range 2 * maxProposals {
				m.propose(t, fmt.Sprint(i), sevenDays)
			}
			if _, kept, err := (State{m}).Proposal(p.ID); kept || err != nil {
				t.Fatalf("it is still kept, %v", err)
			}
			again := Command{Propose: &Propose{ID: p.ID, By: "alice", Until: dayLength, Act: x.act}}
			if got := m.apply(t, again); got != account.Exists {
				t.Errorf("opened again: %v", got)
			}
		})
	}
}

func TestAProposalThatPeopleCantReadIsRefused(t *testing.T) {
	m, _ := founded(t)
	hidden := Command{SetRetention: sevenDays.SetRetention, ApproveNode: &ApproveNode{Member: Member{ID: "n9"}}}
	for name, p := range map[string]Propose{
		"an id with a line":    {ID: "abcdefgh\nact: xyz", By: "alice", Until: 9, Act: sevenDays},
		"nobody's":             {ID: idOf("x"), By: "mallory", Until: 9, Act: sevenDays},
		"no act":               {ID: idOf("x"), By: "alice", Until: 9, Act: Command{Remark: &Remark{}}},
		"an act that can't be": {ID: idOf("x"), By: "alice", Until: 9, Act: Command{SetWebhook: &SetWebhook{Destination: 99}}},
		"a late end":           {ID: idOf("x"), By: "alice", Until: MaxProposalLife + 1, Act: sevenDays},
		"a second act":         {ID: idOf("x"), By: "alice", Until: 9, Act: hidden},
	} {
		if got := m.apply(t, Command{Propose: &p}); got != account.RefusedByPolicy {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestWhatChangedSinceIsNotOverwritten(t *testing.T) {
	m, c := founded(t)
	p := m.propose(t, "one", sevenDays)
	ten := m.propose(t, "two", Command{SetRetention: &SetRetention{Retention{KeepDays: 10}}})
	m.approve(t, c, "alice", p)
	m.approve(t, c, "alice", ten)
	m.approve(t, c, "bob", ten)
	if got := m.approve(t, c, "bob", p); got != account.Ended || m.keepDays(t) != 10 {
		t.Errorf("%v, and %d days; they signed 0 -> 7", got, m.keepDays(t))
	}
}

func TestANewRosterEndsOpenProposals(t *testing.T) {
	m, c := founded(t)
	p := m.propose(t, "one", sevenDays)
	m.approve(t, c, "alice", p)
	now, _, err := State{m}.Roster()
	if err != nil {
		t.Fatal(err)
	}
	_, next := newCouncil(t, "dora")
	next.Operators = append(next.Operators, now.Operators[:2]...) // carol has lost her key
	next.Approvals = 2
	change := m.propose(t, "two", Command{SetRoster: &SetRoster{Roster: *next}})
	m.approve(t, c, "alice", change)
	if got := m.approve(t, c, "bob", change); got != account.Done {
		t.Fatalf("replacing an operator: %v\n%s", got, change.Text)
	}
	if got := m.approve(t, c, "bob", p); got != account.Ended {
		t.Errorf("a proposal to the old operators: %v", got)
	}
	if got := m.approve(t, c, "carol", m.propose(t, "three", sevenDays)); got != account.NotEligible {
		t.Errorf("the lost key: %v", got)
	}
}

func TestOneOperatorClosesADoorAndTwoOpenIt(t *testing.T) {
	m, c := founded(t)
	const web = "spiffe://test/tenant/acme/frontend/web"
	key := sha256.Sum256([]byte("key"))
	suspended := func() bool {
		client, found, err := State{m}.Client(key)
		if err != nil || !found {
			t.Fatalf("%v, %v", found, err)
		}
		return client.Suspended
	}
	admit := m.propose(t, "one", Command{AdmitClient: &AdmitClient{Identity: web, Key: key, RenewUntil: 90 * dayLength}})
	m.approve(t, c, "alice", admit)
	if got := m.approve(t, c, "bob", admit); got != account.Done || suspended() {
		t.Fatalf("admitting: %v", got)
	}
	if got := m.approve(t, c, "carol", m.propose(t, "two", Command{SuspendClient: &SuspendClient{Identity: web}})); got !=
		account.Done || !suspended() {
		t.Errorf("one operator suspends: %v", got)
	}
	reopen := m.propose(t, "three", Command{SuspendClient: &SuspendClient{Identity: web, Reopen: true}})
	if m.approve(t, c, "carol", reopen); !suspended() {
		t.Error("one operator let it in again")
	}
	if m.approve(t, c, "bob", reopen); suspended() {
		t.Error("two operators can't let it in again")
	}
}

func TestOneOperatorClosesTheDoorsOfAPolicy(t *testing.T) {
	m, _ := founded(t)
	open := account.Policy{AllowImport: true, Recovery: account.RecoveryPolicy{Allow: true, WaitDays: 20}}
	m.Set([]byte(policyPrefix+"acme"), Encode(open))
	closed, other := open, open
	closed.Recovery.Allow, other.Recovery.Allow = false, false
	other.Recovery.WaitDays = 19
	for i, x := range []struct {
		policy account.Policy
		needed int
	}{{closed, 1}, {other, 2}, {account.Policy{AllowImport: true, AllowReveal: true}, 2}} {
		p := m.propose(t, fmt.Sprint(i), Command{SetPolicy: &SetPolicy{Tenant: "acme", Policy: x.policy}})
		if p.Needed != x.needed {
			t.Errorf("%d must sign, want %d:\n%s", p.Needed, x.needed, p.Text)
		}
	}
}

// raceUnchangedPolicy has one operator approve a policy that changes nothing, while two others set a removal wait of
// 30 days. It returns the wait in the end.
func raceUnchangedPolicy(t *testing.T, level uint32) string {
	m, c := foundedAtLevel(t, level)
	safer := m.propose(t, "safer", Command{SetPolicy: &SetPolicy{"acme", account.Policy{RemovalDays: 30}}})
	m.approve(t, c, "bob", safer)
	m.approve(t, c, "alice", m.propose(t, "nothing", Command{SetPolicy: &SetPolicy{Tenant: "acme"}}))
	m.approve(t, c, "carol", safer)
	return fmt.Sprintf("%d days", must(State{m}.Policy("acme")).RemovalDays)
}

// A policy that changes nothing would end the proposals of others.
func TestOneOperatorCantKeepAPolicyAsItIs(t *testing.T) {
	if got := raceUnchangedPolicy(t, account.NewestLevel); got != "30 days" {
		t.Errorf("a removal waits for %s", got)
	}
}

func TestANodeJoinsWithTheKeysThatWereApproved(t *testing.T) {
	m, c := founded(t)
	member := Member{ID: "n2", IdentityKey: []byte("identity"), LogKey: []byte("log")}
	transport := []byte("transport")
	admit := func(m Member, transport []byte) Command {
		return Command{Admit: &Admit{Token: JoinHash(m, transport), Member: m, Transport: transport}}
	}
	m.apply(t, Command{AddToken: &AddToken{Hash: JoinHash(member, transport), Expires: dayLength}}) // as root on a node would
	if got := m.apply(t, admit(member, transport)); got != account.NotFound {
		t.Errorf("before the approval: %v", got)
	}
	p := m.propose(t, "one", Command{ApproveNode: &ApproveNode{Member: member, Transport: transport, Until: dayLength}})
	m.approve(t, c, "alice", p)
	m.approve(t, c, "bob", p)
	if got := m.apply(t, admit(member, transport)); got != account.NotFound {
		t.Errorf("before the safe has wrapped the keys: %v", got)
	}
	keys := newKeyPackage(sha256.Sum256(transport), 1)
	m.apply(t, Command{Deliver: &Deliver{Node: "n2", Recipient: sha256.Sum256(transport), Keys: keys, Version: 1}})
	thief := member
	thief.IdentityKey = []byte("another")
	if got := m.apply(t, admit(thief, transport)); got != account.NotFound {
		t.Errorf("another identity key: %v", got)
	}
	if got := m.apply(t, admit(member, []byte("another"))); got != account.NotFound {
		t.Errorf("another transport key: %v", got)
	}
	forged := admit(thief, transport)
	forged.Admit.Token = JoinHash(member, transport)
	if got := m.apply(t, forged); got != account.NotFound {
		t.Errorf("another identity key under the approved hash: %v", got)
	}
	if got := m.apply(t, admit(member, transport)); got != account.Done {
		t.Errorf("the approved keys: %v", got)
	}
}

func TestARosterIsNotOnePersonsByMistake(t *testing.T) {
	_, r := newCouncil(t, "alice", "bob", "carol")
	for approvals, good := range []bool{false, false, true, false, false} {
		r.Approvals = approvals
		if err := r.Validate(); err == nil != good {
			t.Errorf("%d approvals of three: %v", approvals, err)
		}
	}
	r.Approvals = 2
	r.Operators[1].Key = r.Operators[0].Key
	if r.Validate() == nil {
		t.Error("one key counts twice")
	}
	if (&Roster{Operators: r.Operators[1:], Approvals: 1}).Validate() == nil {
		t.Error("two operators, one approval")
	}
}

// TestSSHKeygenSigns: people need none of our software to approve.
func TestSSHKeygenSigns(t *testing.T) {
	need.Installed(t, "ssh-keygen")
	dir := t.TempDir()
	key, text := filepath.Join(dir, "key"), filepath.Join(dir, "act.txt")
	run := func(args ...string) {
		t.Helper()
		if out, err := exec.Command("ssh-keygen", args...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	run("-q", "-t", "ecdsa", "-b", "256", "-N", "", "-f", key)
	if err := os.WriteFile(text, []byte("a text\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run("-Y", "sign", "-n", ActNamespace, "-f", key, text)
	armoured, err := os.ReadFile(text + ".sig")
	if err != nil {
		t.Fatal(err)
	}
	signature, err := sshsig.Unarmor(armoured)
	if err != nil {
		t.Fatal(err)
	}
	public, err := os.ReadFile(key + ".pub")
	if err != nil {
		t.Fatal(err)
	}
	parsed, _, _, _, err := ssh.ParseAuthorizedKey(public)
	if err != nil {
		t.Fatal(err)
	}
	o := Operator{Name: "alice", Key: parsed.Marshal()}
	if err := o.Signed(ActNamespace, "a text\n", signature.Marshal()); err != nil {
		t.Errorf("the signature of ssh-keygen: %v", err)
	}
	if o.Signed(ActNamespace, "another text\n", signature.Marshal()) == nil {
		t.Error("it is good for another text")
	}
}

// goldenActs returns the acts whose texts are in testdata/golden/acts.txt, in that order.
func goldenActs() []Command {
	return []Command{
		{SetPolicy: &SetPolicy{Tenant: "acme", Policy: account.Policy{
			AllowImport: true, SignInPolicy: account.SignInPolicy{StepUpMinutes: 5, CodeDomain: "exämple.com\n"},
		}}},
		{SetWebhook: &SetWebhook{Tenant: "acme", Destination: ToGateway, Webhook: Webhook{URL: "https://sms.example/x\nact: y"}}},
		{SetWitnesses: &SetWitnesses{[]audit.Witness{{VKey: "w+1+a", URL: "https://w.example"}}}},
		sevenDays,
		{Prune: &Prune{Tree: "2026", Position: 9, Last: dayLength}},
		{Retire: &Retire{ID: "n2"}},
		{ApproveNode: &ApproveNode{Member: Member{ID: "n4", ClusterAddr: "a:1", APIAddr: "a:2", Serial: "7", Module: "SoftHSM"}}},
		{ApproveNode: &ApproveNode{Member: Member{ID: "n4"}, Boot: []byte("proof")}},
		{AdmitClient: &AdmitClient{Identity: "spiffe://test/auditor/ada", RenewUntil: dayLength}},
		{SuspendClient: &SuspendClient{Identity: "spiffe://test/auditor/ada"}},
		{SuspendClient: &SuspendClient{Identity: "spiffe://test/auditor/ada", Reopen: true}},
		{SuspendTenant: &SuspendTenant{Tenant: "acme"}},
		{RotateKey: &RotateKey{Version: 2, Safe: []byte("safe"), Nodes: []KeyHolder{{ID: "n1", Key: []byte("one")}}}},
		{RetireKey: &RetireKey{Version: 1}},
		{RotateKey: &RotateKey{Version: 2, Safe: []byte("safe"), Was: []byte("safe")}},
		{RotateKey: &RotateKey{Version: 2, Safe: []byte("safe"), Was: []byte("old")}},
		{Prune: &Prune{Tree: "2027", Position: 9, Last: dayLength}},
		{BeginEpoch: &BeginEpoch{
			Number: 2, Entry: 77, Tree: "2026", Size: 300, State: [32]byte{1}, Known: audit.CheckpointText("a.example/log/2026", 320, [32]byte{2}),
			Member: Member{ID: "n4", ClusterAddr: "a:1", APIAddr: "a:2", Serial: "7", Module: "SoftHSM"}, Transport: []byte("key"),
		}},
		{BeginEpoch: &BeginEpoch{Number: 3, Entry: 99, Tree: "2026-e2", Size: 3, Member: Member{ID: "n2"}}},
	}
}

// diffGoldenAct compares the text of one of the goldenActs, at a feature level, with the file.
func diffGoldenAct(t *testing.T, level uint32, index int) string {
	m, _ := foundedAtLevel(t, level)
	m.Set([]byte(archivePrefix+"2027"), Encode(Archive{Tree: "2027", Where: "s3://archive"}))
	p := Proposal{ID: "id", Until: dayLength}
	text := must(p.textToSign(State{m}, goldenActs()[index].kind().(operatorAct)))

	golden := strings.SplitAfter(string(must(os.ReadFile("testdata/golden/acts.txt"))), "\n\n")
	return cmp.Diff(golden[index], text+"\n")
}

// isPruneOfLevel0 is true for the one golden act whose text names no archive, as before levelPruneNamesArchive.
func isPruneOfLevel0(act Command) bool { return act.Prune != nil && act.Prune.Tree == "2026" }

// TestActsReadTheSameForEver: a node of another release must write the same text, or it would refuse the signatures.
func TestActsReadTheSameForEver(t *testing.T) {
	for i, act := range goldenActs() {
		if isPruneOfLevel0(act) {
			continue
		}
		if diff := diffGoldenAct(t, account.NewestLevel, i); diff != "" {
			t.Errorf("the text changed (-want +got):\n%s", diff)
		}
	}
}

// TestNoProposalIsKeptThatCantBeRead: a node leaves out fields, and the record has them. It would be nested too deeply, and the
// next proposal would stop all nodes, at each start.
func TestNoProposalIsKeptThatCantBeRead(t *testing.T) {
	type fields = map[int]any
	m, _ := founded(t)
	// The numbers are those of Command: SetRetention, and Propose in Propose with an empty Restore.
	act := fields{19: fields{}, 44: fields{3: fields{44: fields{3: fields{60: fields{}}}}}}
	command := encode(aboutCluster, fields{3: "n2", 44: fields{1: idOf("deep"), 2: dayLength, 3: act, 4: "alice"}})
	var machine Machine
	if machine.Check(command, "n2", 0) == nil {
		applied, err := machine.Apply(m, command)
		if err != nil {
			t.Fatal(err)
		}
		applied.Finish(0)
	}
	m.propose(t, "next", Command{SetRetention: &SetRetention{}})
}

// removeApprovedNode has operators approve a node and remove it. It returns how many nodes still wait for the safe.
func removeApprovedNode(t *testing.T, level uint32) string {
	m, c := foundedAtLevel(t, level)
	approval := &ApproveNode{Member: Member{ID: "n9"}, Transport: []byte("key"), Until: dayLength}
	m.carryOut(t, c, "approve", Command{ApproveNode: approval})
	m.carryOut(t, c, "remove", Command{Retire: &Retire{ID: "n9"}})
	return fmt.Sprintf("%d waiting", len(must(State{m}.Awaiting(1))))
}

// Operators may find out that one of them has tricked them. The next ceremony must not give that machine the keys.
func TestANodeCanBeRemovedBeforeItGetsTheKeys(t *testing.T) {
	if got := removeApprovedNode(t, account.NewestLevel); got != "0 waiting" {
		t.Error(got)
	}
}
