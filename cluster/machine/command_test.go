package machine

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// memory is a state in a map: the disk's stand-in for a machine's tests.
type memory map[string][]byte

// newState returns a state that has nothing but the newest feature level. It has no operators, so acts need no proposal.
func newState() memory { return newStateAtLevel(account.NewestLevel) }

// newStateAtLevel is newState for the tests of replay and upgrades.
func newStateAtLevel(level uint32) memory {
	m := memory{}
	m.setLevel(level)
	return m
}

// setLevel stores a feature level in the form that the releases of that level have written.
func (m memory) setLevel(level uint32) {
	switch level {
	case 0:
		delete(m, levelRecord)
	case 1:
		m[levelRecord] = Encode(true)
	default:
		m[levelRecord] = Encode(Level{Number: level})
	}
}

func (m memory) Get(key []byte) ([]byte, error) { return m[string(key)], nil }
func (m memory) Set(key, value []byte)          { m[string(key)] = bytes.Clone(value) }
func (m memory) Delete(key []byte)              { delete(m, string(key)) }

// LogHead has the time of the last entry, which apply keeps.
func (m memory) LogHead() (h LogHead) {
	_ = Decode(m["time"], &h.Time) // without entries, there is none
	return h
}

func (m memory) Scan(prefix, from []byte, fn func(key, value []byte) bool) error {
	var keys []string
	for k := range m {
		if bytes.HasPrefix([]byte(k), prefix) && k >= string(from) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	for _, k := range keys {
		if !fn([]byte(k), m[k]) {
			break
		}
	}
	return nil
}

// apply runs one Command command as an engine would and returns its outcome and its entry's operation.
func (m memory) apply(t *testing.T, cmd Command) account.Outcome {
	t.Helper()
	var machine Machine
	applied, err := machine.Apply(m, cmd.Encode())
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range applied.Entries {
		if e.Operation == "" || e.Outcome == "" {
			t.Fatalf("the command left no whole entry: %+v", e)
		}
	}
	if len(applied.Entries) == 0 {
		t.Fatal("the command left no entry")
	}
	m["time"] = Encode(max(m.LogHead().Time, applied.Entries[0].Time))
	var result Result
	if err := Decode(applied.Finish(7), &result); err != nil {
		t.Fatal(err)
	}
	if result.Entry != 7 {
		t.Errorf("the result names entry %d, want 7", result.Entry)
	}
	return result.Outcome
}

func TestAClusterIsFoundedOnce(t *testing.T) {
	m := memory{}
	first := Command{Found: &Found{
		Cluster: Cluster{ID: "one"}, Keys: []hsm.SealedKey{{Name: hsm.KeyCode, Version: 1}}, Member: Member{ID: "n1"},
		Level: &Level{Number: account.NewestLevel},
	}}
	if got := m.apply(t, first); got != account.Done {
		t.Fatalf("founding: %v", got)
	}
	if got := m.apply(t, Command{Found: &Found{Cluster: Cluster{ID: "two"}}}); got != account.Exists {
		t.Errorf("founding again: %v, want exists", got)
	}
	info, _, err := readRecord[Cluster](m, clusterRecord)
	if err != nil || info.ID != "one" {
		t.Errorf("the cluster is %q (%v), want the first", info.ID, err)
	}
}

func TestAnApprovalLetsOneNodeInOnce(t *testing.T) {
	member := Member{ID: "n2", ClusterAddr: "127.0.0.1:1"}
	admitAt := func(now account.Time) Command {
		return Command{Time: now, Admit: &Admit{Token: JoinHash(member, nil), Member: member}}
	}
	m := newState()
	if got := m.apply(t, admitAt(1)); got != account.NotFound {
		t.Errorf("without an approval: %v, want not found", got)
	}

	m.apply(t, Command{ApproveNode: &ApproveNode{Member: member, Until: 100}})
	if got := maps.Clone(m).apply(t, admitAt(101)); got != account.NotFound {
		t.Errorf("after the approval's end: %v, want not found", got)
	}
	if got := m.apply(t, admitAt(100)); got != account.Done {
		t.Errorf("in time: %v, want done", got)
	}

	second := admitAt(100)
	second.Admit.Member.ID = "n3"
	if got := m.apply(t, second); got != account.NotFound {
		t.Errorf("a second node with the approval: %v, want not found", got)
	}
}

// No node proposes an AddToken, but a compromised one can, and a leader of the last release commits it. A node that
// didn't know the command could no longer follow that leader.
func TestAJoinTokenIsLoggedAndRefusedWithoutStoppingTheNode(t *testing.T) {
	type fields = map[int]any
	hash := sha256.Sum256([]byte("secret"))
	command := encode(aboutCluster, fields{3: "n2", 12: fields{1: hash, 2: dayLength}})
	m, _ := founded(t)
	before := maps.Clone(m)

	var machine Machine
	if err := machine.Check(command, "", 0); err != nil {
		t.Fatalf("a follower refuses the leader's entry: %v", err)
	}
	applied, err := machine.Apply(m, command)
	if err != nil {
		t.Fatalf("the node stops: %v", err)
	}
	applied.Finish(0)

	const want = "create-join-token refused-by-policy expires 1970-01-02T00:00:00Z"
	entry := applied.Entries[0]
	if got := entry.Operation + " " + entry.Outcome + " " + entry.Detail; got != want {
		t.Errorf("the entry is %q, want %q", got, want)
	}
	if !m.equal(before) {
		t.Error("the state has changed")
	}
}

func TestANodeIDIsNeverGivenAgain(t *testing.T) {
	member := Member{ID: "n2"}
	admitN2 := func(m memory) account.Outcome {
		m.apply(t, Command{ApproveNode: &ApproveNode{Member: member, Until: 100}})
		return m.apply(t, Command{Admit: &Admit{Token: JoinHash(member, nil), Member: member}})
	}
	m := newState()
	if got := admitN2(m); got != account.Done {
		t.Fatalf("admitting: %v", got)
	}
	// Interrupted before it was in Raft: the same id may try again.
	if got := admitN2(m); got != account.Done {
		t.Errorf("admitting again before it joined: %v, want done", got)
	}
	m.apply(t, Command{Join: &Join{ID: "n2"}})
	if got := admitN2(m); got != account.Exists {
		t.Errorf("admitting after it joined: %v, want exists", got)
	}
	if got := m.apply(t, Command{Retire: &Retire{ID: "n2"}}); got != account.Done {
		t.Errorf("removing: %v, want done", got)
	}
	if got := admitN2(m); got != account.Exists {
		t.Errorf("admitting after it was removed: %v, want exists", got)
	}
	if got := m.apply(t, Command{Retire: &Retire{ID: "n2"}}); got != account.NotFound {
		t.Errorf("removing twice: %v, want not found", got)
	}
}

// approveBackdated has two operators approve a proposal that ended 29 days ago, in commands that are dated back.
// It returns the outcome and the days of retention, which the act would set to 7.
func approveBackdated(t *testing.T, level uint32) string {
	m, c := foundedAtLevel(t, level)
	p := m.propose(t, "one", sevenDays)
	m.apply(t, Command{Time: 30 * dayLength, Remark: &Remark{Text: "a month later"}})

	m.approve(t, c, "alice", p)
	outcome := m.approve(t, c, "bob", p)
	return fmt.Sprintf("%v, %d days", outcome, m.keepDays(t))
}

func TestNoLeaderDatesActsBack(t *testing.T) {
	if got := approveBackdated(t, account.NewestLevel); got != "ended, 0 days" {
		t.Error(got)
	}
}

func TestAnUnknownCommandStopsTheNode(t *testing.T) {
	var machine Machine
	m, _ := founded(t)
	for name, command := range map[string][]byte{
		"empty":          {},
		"kind":           []byte("z"),
		"estate, empty":  (&Command{}).Encode(),
		"estate, field":  append([]byte{aboutCluster}, Encode(map[int]int{99: 1})...),
		"estate, broken": {aboutCluster, 0xff},
		"account, empty": {aboutAccount, 0xa0},
		"log, empty":     (&LogCommand{}).Encode(),
	} {
		if _, err := machine.Apply(m, command); err == nil {
			t.Errorf("%s: was applied", name)
		}
	}
}

// A node that is taken over may send anything. Commands that would stop the others, or that are another node's to send,
// are refused before they are committed.
func TestCheckRefusesWhatNoNodeSends(t *testing.T) {
	const now = account.Time(1_800_000_000_000) // in 2027
	about := func(change func(*account.Command)) []byte {
		c := account.Command{Time: now, Tenant: "acme", Account: "ann", Node: "n1", Create: &account.Create{}}
		change(&c)
		return EncodeAccount(&c)
	}
	protect := func(prior []byte) []byte {
		return about(func(c *account.Command) {
			c.Create = nil
			c.Protect = &account.Protect{
				Register: true, Link: make([]byte, account.LinkSize), Prior: prior, PriorDay: account.DayOf(now),
			}
		})
	}
	cluster := func(c Command) []byte {
		c.Time, c.Node = now, "n1"
		return c.Encode()
	}
	begin := func(tree string) []byte {
		return (&LogCommand{Time: now, Node: "n1", Begin: &Begin{Tree: tree}}).Encode()
	}
	delivered := func(d Destination) []byte {
		return (&NoticeCommand{Time: now, Node: "n1", Delivered: &Delivered{Tenant: "acme", Destination: d}}).Encode()
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	good, bad := hsm.DayKey{Public: public}, hsm.DayKey{Public: public[1:]}
	var machine Machine
	for name, command := range map[string][]byte{
		"account":            about(func(*account.Command) {}),
		"as late as allowed": about(func(c *account.Command) { c.Time = now - maxCommandAge }),
		"earlier settings":   protect(Encode(Prior{Box: []byte("box")})),
		"policy":             cluster(Command{SetPolicy: &SetPolicy{Tenant: "acme"}}),
		"own key":            cluster(Command{PublishDay: &PublishDay{Node: "n1", Key: good}}),
		"webhook":            cluster(Command{SetWebhook: &SetWebhook{Tenant: "acme", Destination: ToGateway}}),
		"backup writer":      (&ReportCommand{Time: now, Node: "n1", BackupWriter: &BackupWriter{}}).Encode(),
		"next tree":          begin("2027"),
		"epoch":              cluster(Command{Restore: &Restore{epochWith("n1", "")}}),
	} {
		if err := machine.Check(command, "n1", int64(now)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if err := machine.Check(command, "n2", int64(now)); err == nil {
			t.Errorf("%s: another node may send it", name)
		}
		if err := machine.Check(command, "", int64(now+1e9)); err != nil {
			t.Errorf("%s: no entry may be old: %v", name, err)
		}
		if err := machine.Check(command, "", int64(now-maxCommandAge-maxCommandLead)-1); err == nil {
			t.Errorf("%s: an entry may be of a time to come", name)
		}
	}
	for name, command := range map[string][]byte{
		"delivered": delivered(ToFrontend),
		"index":     (&NoticeCommand{Time: now, Node: "n1", Index: &IndexNotices{"acme"}}).Encode(),
		"joined":    cluster(Command{Join: &Join{ID: "n2"}}),
		"raised":    cluster(Command{Raise: &Level{Number: Known}}),
	} {
		if machine.Check(command, "n1", int64(now)) == nil || machine.Check(command, "", int64(now)) != nil {
			t.Errorf("%s: not only the leader may say so", name)
		}
	}
	for name, command := range map[string][]byte{
		"empty":                         {},
		"unknown kind":                  []byte("z"),
		"no kind of account command":    {aboutAccount, 0xa0},
		"no kind of cluster command":    cluster(Command{}),
		"no kind of log command":        (&LogCommand{Time: now, Node: "n1"}).Encode(),
		"no kind of notice command":     (&NoticeCommand{Time: now, Node: "n1"}).Encode(),
		"no kind of report":             (&ReportCommand{Time: now, Node: "n1"}).Encode(),
		"too early":                     about(func(c *account.Command) { c.Time = now - maxCommandAge - 1 }),
		"too late":                      about(func(c *account.Command) { c.Time = now + maxCommandLead + 1 }),
		"unreadable earlier settings":   protect([]byte("x")),
		"an epoch without an order":     cluster(Command{Restore: &Restore{}}),
		"an epoch with another node":    cluster(Command{Restore: &Restore{epochWith("n2", "")}}),
		"an epoch after nothing":        cluster(Command{Restore: &Restore{epochWith("n1", "x")}}),
		"another node's key":            cluster(Command{PublishDay: &PublishDay{Node: "n2", Key: good}}),
		"no key that can be sealed to":  cluster(Command{PublishDay: &PublishDay{Node: "n1", Key: bad}}),
		"another node's versions":       cluster(Command{HoldKeys: &HoldKeys{Node: "n2"}}),
		"the end of another's key":      cluster(Command{DestroyDay: &DestroyDay{Node: "n2"}}),
		"policy out of bounds":          cluster(Command{SetPolicy: &SetPolicy{Policy: account.Policy{MaxCredentials: 255}}}),
		"retention out of bounds":       cluster(Command{SetRetention: &SetRetention{Retention{KeepDays: -1}}}),
		"webhook without destination":   cluster(Command{SetWebhook: &SetWebhook{Tenant: "acme", Destination: 9}}),
		"delivered to no destination":   delivered(InvalidDestination),
		"a tree that can't be a name":   begin("../2027"),
		"a tree that would be the last": begin("zzzz"),
	} {
		if err := machine.Check(command, "n1", int64(now)); err == nil {
			t.Errorf("%s: may be committed", name)
		}
	}
}

func TestARefusalsEntry(t *testing.T) {
	var machine Machine
	applied, err := machine.Apply(newState(), (&Command{
		Time: 1, Actor: "web", Node: "n1", Refuse: &Refuse{Subject: "GET /v1/cluster", Outcome: account.RefusedByPolicy, Coalesced: 7},
	}).Encode())
	if err != nil || len(applied.Entries) != 1 {
		t.Fatalf("%+v, %v", applied, err)
	}
	if e := applied.Entries[0]; e.Operation != "refuse-request" || e.Actor != "web" || e.Subject != "GET /v1/cluster" ||
		e.Outcome != "refused-by-policy" || e.Coalesced != 7 {
		t.Errorf("%+v", e)
	}
}

// A node decodes a command once: when it checks it.
func TestCheckedCommandsAreKeptUntilTheyAreApplied(t *testing.T) {
	var machine Machine
	command := (&Command{Time: 1, Node: "n1", Refuse: &Refuse{Outcome: account.RefusedByPolicy}}).Encode()
	if err := machine.Check(command, "", 1); err != nil {
		t.Fatal(err)
	}
	if _, found := machine.decoded.Find(command); !found {
		t.Error("it has to be decoded again")
	}
	if _, err := machine.Apply(newState(), command); err != nil {
		t.Fatal(err)
	}
	if _, found := machine.decoded.Find(command); found {
		t.Error("it is kept after it was applied")
	}
}
