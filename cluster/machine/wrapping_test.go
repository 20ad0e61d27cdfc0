package machine

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"maps"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// seedOf is a sealed seed, as if a version had sealed it.
func seedOf(name string, version uint32) []byte {
	return Encode(hsm.SealedSeed{KeyVersion: version, Hash: hsm.SHA1, Blob: fmt.Append(nil, name, " under ", version)})
}

// enrol gives a new account a seed under a version.
func (m memory) enrol(t *testing.T, name string, version uint32) {
	t.Helper()
	for _, cmd := range []*account.Command{
		{Create: &account.Create{}},
		{Enrol: &account.Enrol{Door: account.SealedDoor, Credential: account.Credential{
			ID: "c", Kind: account.Device, Params: otp.Params{Mode: otp.TOTP, Hash: otp.SHA1, Digits: 6, Period: 30},
			SeedVersion: 1, KeyVersion: version, Seed: seedOf(name, version), PublicKey: []byte("key"),
		}}},
	} {
		cmd.Time, cmd.Tenant, cmd.Account, cmd.Salt, cmd.Node = 1, "acme", name, make([]byte, account.SaltSize), "n1"
		applied, err := (&Machine{}).Apply(m, EncodeAccount(cmd))
		if err != nil {
			t.Fatal(err)
		}
		applied.Finish(0)
	}
	if s, err := (State{m}).Account("acme", name); err != nil || len(s.Credentials) != 1 {
		t.Fatalf("%s has no seed: %+v, %v", name, s, err)
	}
}

func (m memory) wrapping(t *testing.T) Wrapping {
	t.Helper()
	w, err := State{m}.Wrapping()
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// identityOf returns the identity key of a node, which follows from its id.
func identityOf(node string) *ecdsa.PrivateKey {
	secret := sha256.Sum256([]byte("identity of " + node))
	return must(ecdsa.ParseRawPrivateKey(elliptic.P256(), secret[:]))
}

// identityKeyOf returns the public half of identityOf, as PKIX DER.
func identityKeyOf(node string) []byte {
	return must(x509.MarshalPKIXPublicKey(identityOf(node).Public()))
}

// addMember stores a member that has joined, and that can sign with identityOf.
func (m memory) addMember(id string) {
	m.storeMember(Member{ID: id, IdentityKey: identityKeyOf(id), Joined: true})
}

// holdKeys has a member sign and send its report of the versions that it holds.
func (m memory) holdKeys(t *testing.T, held HoldKeys) {
	t.Helper()
	held.Signature = signWith(t, identityOf(held.Node), held.Text("one"))
	m.apply(t, Command{Node: held.Node, HoldKeys: &held})
}

// rotate makes another version active, for the members that a test has set. It returns the key of its safe.
func (m memory) rotate(t *testing.T, c council, version uint32) *ecdsa.PrivateKey {
	t.Helper()
	safe, public := newSafe(t)
	was, err := State{m}.Safe()
	if err != nil {
		t.Fatal(err)
	}
	nodes, err := State{m}.KeyHolders()
	if err != nil {
		t.Fatal(err)
	}
	p := m.propose(t, fmt.Sprint("rotate ", version), Command{RotateKey: &RotateKey{Version: version, Safe: public, Nodes: nodes, Was: was}})
	m.approve(t, c, "alice", p)
	if got := m.approve(t, c, "bob", p); got != account.Done {
		t.Fatalf("rotating: %v", got)
	}
	for i, n := range nodes {
		if got := m.apply(t, Command{Activate: &Activate{Version: version}}); got != account.TooSoon {
			t.Errorf("%d of %d nodes have it, and it is active: %v", i, len(nodes), got)
		}
		m.holdKeys(t, HoldKeys{Node: n.ID, Versions: []uint32{version - 1, version}})
	}
	if got := m.apply(t, Command{Activate: &Activate{Version: version}}); got != account.Done {
		t.Errorf("all nodes have it: %v", got)
	}
	return safe
}

// sealAgain has a safe seal the next old seeds again: each becomes what next says of its account.
func (m memory) sealAgain(t *testing.T, safe *ecdsa.PrivateKey, atOnce int, next func(name string) []byte) *ReplaceSeals {
	t.Helper()
	w := m.wrapping(t)
	q := &ReplaceSeals{Version: w.Active}
	if _, err := (State{m}).OldAccounts(&w, func(_, name string, s *account.State) bool {
		old := s.Credentials[0].Seed
		q.Seeds = append(q.Seeds, ReplacementSeed{Was: sha256.Sum256(old), Seed: next(name)})
		placed := PlacedSeed{Binding("acme", name, &s.Credentials[0]), old}
		q.Resealed = append(q.Resealed, NewResealed(placed.Hash(), next(name)))
		return len(q.Seeds) < atOnce
	}); err != nil {
		t.Fatal(err)
	}
	q.Signature = signWith(t, safe, ResealedText("one", q.Version, q.Resealed))
	return q
}

func blobOf(t *testing.T, seed []byte) []byte {
	t.Helper()
	var s hsm.SealedSeed
	if err := Decode(seed, &s); err != nil {
		t.Fatal(err)
	}
	return s.Blob
}

// reseal seals all old seeds again, a few in each command, and returns how many commands that took.
func (m memory) reseal(t *testing.T, safe *ecdsa.PrivateKey, atOnce int) (commands int) {
	t.Helper()
	for w := m.wrapping(t); w.Cursor != nil; w = m.wrapping(t) {
		q := m.sealAgain(t, safe, atOnce, func(name string) []byte { return seedOf(name, w.Active) })
		if got := m.apply(t, Command{ReplaceSeals: q}); got != account.Done {
			t.Fatal(got)
		}
		if commands++; commands > 1000 {
			t.Fatal("it doesn't come to an end")
		}
	}
	return commands
}

func TestAVersionLivesUntilNothingNeedsIt(t *testing.T) {
	m, c := founded(t)
	for _, id := range []string{"n1", "n2"} {
		m.addMember(id)
	}
	for i := range 10 {
		m.enrol(t, fmt.Sprint("person", i), 1)
	}
	retire := func(version uint32) account.Outcome {
		p := m.propose(t, fmt.Sprint(version, len(m)), Command{RetireKey: &RetireKey{Version: version}})
		m.approve(t, c, "alice", p)
		return m.approve(t, c, "bob", p)
	}
	if got := retire(1); got != account.NotFound {
		t.Errorf("retiring the only version: %v", got)
	}
	safe := m.rotate(t, c, 2)
	nodes, err := State{m}.KeyHolders()
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes { // so that only the seeds need the old version
		m.holdKeys(t, HoldKeys{Node: n.ID, Versions: []uint32{1, 2}, Opened: 2})
	}
	if got := retire(1); got != account.TooSoon {
		t.Errorf("retiring what seals ten seeds: %v", got)
	}
	if commands := m.reseal(t, safe, 3); commands != 4 {
		t.Errorf("it took %d commands to seal ten seeds, three at once", commands)
	}
	// A node that is behind seals one more seed under the old version.
	m.enrol(t, "late", 1)
	if got := retire(1); got != account.TooSoon {
		t.Errorf("retiring what seals a late seed: %v", got)
	}
	// A node is stolen while the third version spreads. The fourth takes its place.
	was, err := State{m}.Safe()
	if err != nil {
		t.Fatal(err)
	}
	third := m.propose(t, "third", Command{RotateKey: &RotateKey{Version: 3, Safe: was, Nodes: nodes, Was: was}})
	m.approve(t, c, "alice", third)
	m.approve(t, c, "bob", third)
	m.reseal(t, m.rotate(t, c, 4), 100)
	for i, n := range nodes {
		if got := retire(1); got != account.TooSoon {
			t.Errorf("%d of %d nodes have opened the cluster's keys: %v", i, len(nodes), got)
		}
		m.holdKeys(t, HoldKeys{Node: n.ID, Versions: []uint32{4}, Opened: 4})
	}
	for version, want := range map[uint32]account.Outcome{
		1: account.Done, 2: account.Done, 3: account.Done, 4: account.NotFound,
	} {
		if got := retire(version); got != want {
			t.Errorf("retiring version %d: %v, want %v", version, got, want)
		}
	}
	if got := m.wrapping(t); got.Active != 4 || len(got.Versions()) != 1 {
		t.Errorf("at the end: %+v", got)
	}
	for key, raw := range m {
		if name, ok := strings.CutPrefix(key, accountPrefix+"acme\x00"); ok {
			if s, err := account.DecodeState(raw); err != nil || string(s.Credentials[0].Seed) != string(seedOf(name, 4)) {
				t.Errorf("%s has another seed than its own under version 4, %v", name, err)
			}
		}
	}
}

// TestOnlyTheSafeReplacesSeeds: an attacker on one node can't put anything else in the place of seeds and keys while they
// are sealed again.
func TestOnlyTheSafeReplacesSeeds(t *testing.T) {
	m, c := founded(t)
	code := hsm.SealedKey{Name: hsm.KeyCode, Version: 1, KeyVersion: 1, Blob: []byte("code")}
	m.Set([]byte(sealedPrefix+keyNameAndVersion(code)), Encode(code))
	for i := range 3 {
		m.enrol(t, fmt.Sprint("person", i), 1)
	}
	safe := m.rotate(t, c, 2)
	own, _ := newSafe(t)
	right := func(name string) []byte { return seedOf(name, 2) }
	rubbish := func(string) []byte { return seedOf("rubbish", 2) }
	nothing := func(string) []byte { return nil }
	before := maps.Clone(m)
	for name, x := range map[string]struct {
		want account.Outcome
		q    *ReplaceSeals
		lie  func(*ReplaceSeals)
	}{
		"no signature":    {account.BadSignature, m.sealAgain(t, safe, 9, right), func(q *ReplaceSeals) { q.Resealed, q.Signature = nil, nil }},
		"its own":         {account.BadSignature, m.sealAgain(t, own, 9, rubbish), func(*ReplaceSeals) {}},
		"of another list": {account.BadSignature, m.sealAgain(t, safe, 9, right), func(q *ReplaceSeals) { q.Resealed[0] = Resealed{} }},
		"of version 1": {account.BadSignature, m.sealAgain(t, safe, 9, right), func(q *ReplaceSeals) {
			q.Signature = signWith(t, safe, ResealedText("one", 1, q.Resealed))
		}},
		"rubbish": {account.Done, m.sealAgain(t, safe, 9, right), func(q *ReplaceSeals) {
			for i := range q.Seeds {
				q.Seeds[i].Seed = rubbish("")
			}
		}},
		"what the safe couldn't open": {account.Done, m.sealAgain(t, safe, 9, nothing), func(q *ReplaceSeals) {
			for i := range q.Seeds {
				q.Seeds[i].Seed = Encode(hsm.SealedSeed{KeyVersion: 2, Hash: hsm.SHA1})
			}
		}},
		"another hash": {account.Done, m.sealAgain(t, safe, 9, right), func(q *ReplaceSeals) {
			for i := range q.Seeds {
				q.Seeds[i].Seed = Encode(hsm.SealedSeed{KeyVersion: 2, Hash: hsm.SHA256, Blob: blobOf(t, q.Seeds[i].Seed)})
			}
		}},
		"another cluster key": {account.Done, m.sealAgain(t, safe, 0, right), func(q *ReplaceSeals) {
			q.Seeds, q.Keys = nil, []hsm.SealedKey{{Name: hsm.KeyCode, Version: 1, KeyVersion: 2, Blob: []byte("known")}}
		}},
	} {
		x.lie(x.q)
		got := m.apply(t, Command{ReplaceSeals: x.q})
		before[wrappingRecord] = m[wrappingRecord] // the cursor goes to the first old seed
		if same := maps.EqualFunc(m, before, bytes.Equal); got != x.want || !same {
			t.Errorf("%s: %v, want %v, and nothing has changed: %v", name, got, x.want, same)
		}
	}
	if m.reseal(t, safe, 9); m.wrapping(t).Cursor != nil {
		t.Error("the safe can't seal the seeds again")
	}
}

func TestANewVersionIsForTheMembersThatOperatorsHaveRead(t *testing.T) {
	m, c := founded(t)
	m.Set([]byte(memberPrefix+"n1"), Encode(Member{ID: "n1", IdentityKey: []byte("one"), Joined: true}))
	nodes, err := State{m}.KeyHolders()
	if err != nil {
		t.Fatal(err)
	}
	p := m.propose(t, "one", Command{RotateKey: &RotateKey{Version: 2, Nodes: nodes}})
	m.approve(t, c, "alice", p)
	m.Set([]byte(memberPrefix+"n2"), Encode(Member{ID: "n2", IdentityKey: []byte("two")}))
	if got := m.approve(t, c, "bob", p); got != account.Conflict || m.wrapping(t).Next != 0 {
		t.Errorf("a node has joined since: %v", got)
	}
}

// TestAMemberCantChangeItsTransportKey: if its module keeps the key, nobody can put another one there, and operators
// read which one it is.
func TestAMemberCantChangeItsTransportKey(t *testing.T) {
	m, _ := founded(t)
	own := sha256.Sum256([]byte("own"))
	m.Set([]byte(memberPrefix+"n1"), Encode(Member{ID: "n1", Joined: true, Transport: own[:]}))
	m.Set([]byte(memberPrefix+"n2"), Encode(Member{ID: "n2", Joined: true}))
	for _, x := range []struct {
		node, transport string
		want            account.Outcome
	}{
		{"n1", "own", account.Done},
		{"n1", "another", account.Conflict},
		{"n2", "one", account.Done},
		{"n2", "another", account.Done},
	} {
		offer := &OfferKey{Node: x.node, Version: 2, Transport: []byte(x.transport)}
		if got := m.apply(t, Command{OfferKey: offer}); got != x.want {
			t.Errorf("%s offers %s: %v, want %v", x.node, x.transport, got, x.want)
		}
	}
	nodes, err := State{m}.KeyHolders()
	if err != nil {
		t.Fatal(err)
	}
	text, err := (&RotateKey{Version: 2, Nodes: nodes}).textLines(State{m})
	want := fmt.Sprintf(", transport key SHA-256 %x", own)
	if err != nil || strings.Count(strings.Join(text, "\n"), want) != 1 {
		t.Errorf("operators read %q, %v", text, err)
	}
}

// TestADamagedSeedHoldsUpNobody: all others are sealed again, but the old version stays until the credential is gone.
// Another account has the same record, which is good there.
func TestADamagedSeedHoldsUpNobody(t *testing.T) {
	m, c := founded(t)
	for _, name := range []string{"a", "b", "c"} {
		m.enrol(t, name, 1)
	}
	safe := m.rotate(t, c, 2)
	state, err := State{m}.Account("acme", "b")
	if err != nil {
		t.Fatal(err)
	}
	damaged := newDamagedSeed("acme", "b", &state.Credentials[0])
	twin, err := State{m}.Account("acme", "c")
	if err != nil {
		t.Fatal(err)
	}
	twin.Credentials[0].Seed = state.Credentials[0].Seed
	m.Set(accountKey("acme", "c"), account.EncodeState(twin))
	refusal := NewResealed(placedAt("b", state.Credentials[0].Seed).Hash(), nil)
	found := &ReplaceSeals{Version: 2, Damaged: []DamagedSeed{damaged}, Resealed: []Resealed{refusal}}
	found.Signature = signWith(t, safe, ResealedText("one", 2, found.Resealed))
	if got := m.apply(t, Command{ReplaceSeals: found}); got != account.Done {
		t.Fatal(got)
	}
	var left []string
	w := m.wrapping(t)
	if _, err := (State{m}).OldAccounts(&w, func(_, name string, _ *account.State) bool {
		left = append(left, name)
		return true
	}); err != nil || fmt.Sprint(left) != "[a c]" {
		t.Errorf("%v are to be sealed again, %v", left, err)
	}
	m.reseal(t, safe, 1)
	nodes, err := State{m}.KeyHolders()
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		m.holdKeys(t, HoldKeys{Node: n.ID, Versions: []uint32{1, 2}, Opened: 2})
	}
	retirable := func(want account.Outcome) {
		t.Helper()
		if got, err := (State{m}).Retirable(RetireKey{Version: 1}); got != want || err != nil {
			t.Errorf("the old version: %v, %v, want %v", got, err, want)
		}
	}
	retirable(account.TooSoon)
	m.Delete(accountKey("acme", "b"))
	retirable(account.Done)
}

// TestNoLeaderSaysWhatOthersHaveOpened: it could spoil the tags of the cluster's keys, and say that all members have opened them.
// When operators retire the old version, the good records would be gone, and no node could start again.
func TestNoLeaderSaysWhatOthersHaveOpened(t *testing.T) {
	m, c := founded(t)
	m.Delete([]byte(memberPrefix)) // so that n1 is the only member
	m.addMember("n1")
	key := identityOf("n1")
	m.reseal(t, m.rotate(t, c, 2), 1)
	before := HoldKeys{Node: "n1", Versions: []uint32{1, 2}}
	opened := HoldKeys{Node: "n1", Versions: []uint32{1, 2}, Opened: 2}
	for name, x := range map[string]struct {
		signature []byte
		want      account.Outcome
	}{
		"no signature":            {nil, account.TooSoon},
		"a signature from before": {signWith(t, key, before.Text("one")), account.TooSoon},
		"the member's own word":   {signWith(t, key, opened.Text("one")), account.Done},
	} {
		opened.Signature = x.signature
		m.apply(t, Command{Node: "n1", HoldKeys: &opened})
		if got, err := (State{m}).Retirable(RetireKey{Version: 1}); got != x.want || err != nil {
			t.Errorf("%s: %v, %v, want %v", name, got, err, x.want)
		}
	}
	if got, want := opened.Text("one"), "strongroom held keys v1\ncluster: one\nnode: \"n1\"\nversions: 1 2\nopened: 2\n"; got != want {
		t.Errorf("a member signs %q, want %q", got, want)
	}
}

// An attacker on a node can fill the list. Once people have removed these credentials, they must not count any more.
func TestRemovedSeedsLeaveTheListOfDamagedOnes(t *testing.T) {
	m, c := founded(t)
	safe := m.rotate(t, c, 2)
	for i := range maxDamaged + 1 { // none of these credentials is there
		q := &ReplaceSeals{Version: 2, Damaged: []DamagedSeed{{Tenant: "acme", Account: fmt.Sprint(i)}}}
		q.Signature = signWith(t, safe, ResealedText("one", 2, nil))
		if got := m.apply(t, Command{ReplaceSeals: q}); got != account.Done {
			t.Fatalf("damaged seed %d: %v", i+1, got)
		}
	}
	if left := must(State{m}.CountDamaged(new(m.wrapping(t)))); left != 0 {
		t.Errorf("%d seeds still count as damaged", left)
	}
}
