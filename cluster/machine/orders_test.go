package machine

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// admit has two operators let a node in, and returns the request that it joins with.
func (m memory) admit(t *testing.T, c council, id string) Command {
	t.Helper()
	member, transport := Member{ID: id, LogKey: []byte("log of " + id)}, []byte("transport of "+id)
	p := m.propose(t, id, Command{ApproveNode: &ApproveNode{Member: member, Transport: transport, Until: dayLength}})
	m.approve(t, c, "alice", p)
	if got := m.approve(t, c, "bob", p); got != account.Done {
		t.Fatal(got)
	}
	return Command{Admit: &Admit{Token: JoinHash(member, transport), Member: member, Transport: transport}}
}

// newKeyPackage returns one version of the wrapping key, as a safe wraps it to the transport key with this hash.
func newKeyPackage(recipient [sha256.Size]byte, version uint32) []byte {
	return Encode(hsm.KeyPackage{Recipient: recipient[:], Wrapping: []hsm.WrappedKey{{Version: version, Blob: []byte("key")}}})
}

func TestTheSafeBelievesOnlySignatures(t *testing.T) {
	m, c := founded(t)
	m.admit(t, c, "n2")
	orders, err := State{m}.Awaiting(1)
	if err != nil || len(orders) != 1 {
		t.Fatalf("%d orders, %v", len(orders), err)
	}
	roster, _, err := State{m}.Roster()
	if err != nil {
		t.Fatal(err)
	}
	if err := roster.Verify("one", &orders[0]); err != nil {
		t.Errorf("what two operators have signed: %v", err)
	}
	if roster.Verify("two", &orders[0]) == nil {
		t.Error("it is good for another cluster")
	}
	for name, change := range map[string]func(*Proposal){
		"another transport key": func(p *Proposal) {
			p.Act = Command{ApproveNode: &ApproveNode{Member: p.Act.ApproveNode.Member, Transport: []byte("mine")}}
		},
		"one signature": func(p *Proposal) { p.Signatures = map[string][]byte{"alice": p.Signatures["alice"]} },
		"one signs twice": func(p *Proposal) {
			p.Signatures = map[string][]byte{"alice": p.Signatures["alice"], "bob": p.Signatures["alice"]}
		},
		"another id":     func(p *Proposal) { p.ID = idOf("x") },
		"another roster": func(p *Proposal) { p.Roster++ },
		"another act":    func(p *Proposal) { p.Act = sevenDays },
		"a second act":   func(p *Proposal) { p.Act.RetireKey = &RetireKey{Version: 1} },
	} {
		p := orders[0]
		if change(&p); roster.Verify("one", &p) == nil {
			t.Errorf("%s: the safe takes it", name)
		}
	}
}

// TestTheSafeFollowsTheOperators: those that it knows have signed who comes after them.
func TestTheSafeFollowsTheOperators(t *testing.T) {
	m, c := founded(t)
	old, _, err := State{m}.Roster()
	if err != nil {
		t.Fatal(err)
	}
	_, next := newCouncil(t, "dora", "emil", "frida")
	change := m.propose(t, "one", Command{SetRoster: &SetRoster{Roster: *next}})
	m.approve(t, c, "alice", change)
	m.approve(t, c, "bob", change)
	order, found, err := State{m}.NextRoster(old.Number)
	if err != nil || !found {
		t.Fatalf("%v, %v", found, err)
	}
	if err := old.Verify("one", &order); err != nil {
		t.Error(err)
	}
	next.Number = 1
	if err := next.Verify("one", &order); err == nil || !strings.Contains(err.Error(), "for version 0") {
		t.Errorf("the new operators have not signed it: %v", err)
	}
	if _, found, err := (State{m}).NextRoster(1); found || err != nil {
		t.Errorf("there is a third roster, %v", err)
	}
}

// TestKeysWaitForTheirNode: until it runs, a node may ask again, because its answer may be lost.
func TestKeysWaitForTheirNode(t *testing.T) {
	m, c := founded(t)
	join := m.admit(t, c, "n2")
	deliveryTo := func(transport []byte) Command {
		recipient := sha256.Sum256(transport)
		return Command{Deliver: &Deliver{Node: "n2", Recipient: recipient, Keys: newKeyPackage(recipient, 1), Version: 1}}
	}
	if got := m.apply(t, deliveryTo([]byte("mine"))); got != account.NotFound {
		t.Errorf("keys for another transport key: %v", got)
	}
	deliver := deliveryTo(join.Admit.Transport)
	if got := m.apply(t, deliver); got != account.Done {
		t.Fatal(got)
	}
	if orders, err := (State{m}).Awaiting(1); err != nil || len(orders) != 0 {
		t.Errorf("the safe has to wrap them again: %v", err)
	}
	for range 2 {
		keys, _, err := State{m}.Delivered("n2", join.Admit.Transport)
		if got := m.apply(t, join); got != account.Done || !bytes.Equal(keys, deliver.Deliver.Keys) || err != nil {
			t.Errorf("%v with %q, %v", got, keys, err)
		}
	}
	m.apply(t, Command{Join: &Join{ID: "n2"}})
	if got := m.apply(t, join); got != account.NotFound {
		t.Errorf("it asks again after it has joined: %v", got)
	}
	for key := range m {
		if strings.HasPrefix(key, deliveryPrefix) || strings.HasPrefix(key, orderPrefix) || strings.HasPrefix(key, tokenPrefix) {
			t.Errorf("%s is left", key)
		}
	}
}

// newSafe makes a key that signs as a safe does, and its public half.
func newSafe(t *testing.T) (*ecdsa.PrivateKey, []byte) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	return key, public
}

func signWith(t *testing.T, safe *ecdsa.PrivateKey, text string) []byte {
	t.Helper()
	digest := sha256.Sum256([]byte(text))
	signature, err := ecdsa.SignASN1(rand.Reader, safe, digest[:])
	if err != nil {
		t.Fatal(err)
	}
	return signature
}

// TestOnlyTheApprovedSafePassesKeysOn: one operator can't give a new node a wrapping key of their own, and can't have another
// operator approve their safe without reading that it is another one.
func TestOnlyTheApprovedSafePassesKeysOn(t *testing.T) {
	first, was := newSafe(t)
	second, next := newSafe(t)
	for _, x := range []struct {
		name    string
		founded []byte
	}{{"a new cluster", was}, {"a cluster of an earlier release", nil}} {
		t.Run(x.name, func(t *testing.T) {
			m, c := founded(t)
			m.Set([]byte(clusterRecord), Encode(Cluster{ID: "one", Safe: x.founded}))
			join := m.admit(t, c, "n2")
			deliver := func(key *ecdsa.PrivateKey, node string) account.Outcome {
				t.Helper()
				keys := newKeyPackage(sha256.Sum256(join.Admit.Transport), 1)
				signature := signWith(t, key, DeliveryText("one", node, keys))
				return m.apply(t, Command{Deliver: &Deliver{
					Node: "n2", Recipient: sha256.Sum256(join.Admit.Transport), Keys: keys, Version: 1, Signature: signature,
				}})
			}
			if got := deliver(first, "n2"); got != account.Done {
				t.Errorf("keys from the safe: %v", got)
			}
			if x.founded != nil {
				if got := deliver(second, "n2"); got != account.BadSignature {
					t.Errorf("keys from another safe: %v", got)
				}
				if got := deliver(first, "n3"); got != account.BadSignature {
					t.Errorf("keys for another node: %v", got)
				}
			}
			rotate := func(was []byte) account.Outcome {
				t.Helper()
				p := m.propose(t, "safe was "+string(was), Command{RotateKey: &RotateKey{Version: 2, Safe: next, Was: was}})
				m.approve(t, c, "alice", p)
				return m.approve(t, c, "bob", p)
			}
			m.Delete([]byte(memberPrefix)) // the founder, who has no name here
			for _, lie := range [][]byte{next, nil} {
				if string(lie) == string(x.founded) {
					continue
				}
				if got := rotate(lie); got != account.Conflict {
					t.Errorf("a text that hides that the safe is another one: %v", got)
				}
			}
			if got := rotate(x.founded); got != account.Done {
				t.Fatalf("another safe: %v", got)
			}
			if got := deliver(first, "n2"); got != account.BadSignature {
				t.Errorf("keys from the old safe: %v", got)
			}
			if got := deliver(second, "n2"); got != account.Done {
				t.Errorf("keys from the new safe: %v", got)
			}
		})
	}
}

// TestAnOldPackageIsNoNewVersion: a member has what the safe once wrapped for n2, with its signature. If it could call that the
// newest version, the safe would wrap nothing more for n2.
func TestAnOldPackageIsNoNewVersion(t *testing.T) {
	m, c := founded(t)
	safe, public := newSafe(t)
	m.Set([]byte(clusterRecord), Encode(Cluster{ID: "one", Safe: public}))
	transport := sha256.Sum256(m.admit(t, c, "n2").Admit.Transport)
	other := sha256.Sum256([]byte("another transport key"))
	for _, x := range []struct {
		name      string
		recipient [sha256.Size]byte
		version   uint32
		want      account.Outcome
	}{
		{"an older version", transport, 1, account.NotFound},
		{"for an older transport key", other, 2, account.NotFound},
		{"the newest version", transport, 2, account.Done},
	} {
		keys := newKeyPackage(x.recipient, x.version)
		got := m.apply(t, Command{Deliver: &Deliver{
			Node: "n2", Recipient: transport, Keys: keys, Version: 2, Signature: signWith(t, safe, DeliveryText("one", "n2", keys)),
		}})
		if got != x.want {
			t.Errorf("%s: %v, want %v", x.name, got, x.want)
		}
	}
}
