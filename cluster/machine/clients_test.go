package machine

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
)

const web = "spiffe://test/tenant/acme/frontend/web"

// clientKeys is a key pair of a front-end.
type clientKeys struct {
	private ed25519.PrivateKey
	public  []byte // PKIX DER
}

func newClientKeys(t *testing.T) (k clientKeys) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	k.private = private
	if k.public, err = x509.MarshalPKIXPublicKey(public); err != nil {
		t.Fatal(err)
	}
	return k
}

// admission is the act that lets the front-end in with a key.
func (k clientKeys) admission() Command {
	return Command{AdmitClient: &AdmitClient{Identity: web, Key: sha256.Sum256(k.public), RenewUntil: 90 * dayLength}}
}

// renewal puts next in the place of k. The signatures are by these keys.
func (k clientKeys) renewal(next, signs, proves clientKeys) Command {
	text := RenewalText(k.public, next.public)
	return Command{RenewClient: &RenewClient{
		Old: k.public, New: next.public, Signature: ed25519.Sign(signs.private, text), Proof: ed25519.Sign(proves.private, text),
	}}
}

// A node can't take a client's place, and a client can't take a key that another one has.
func TestAClientRenewsItsKeyWithBothKeys(t *testing.T) {
	m, c := founded(t)
	first, next, other := newClientKeys(t), newClientKeys(t), newClientKeys(t)
	admit := m.propose(t, "one", first.admission())
	m.approve(t, c, "alice", admit)
	m.approve(t, c, "bob", admit)
	if got := m.apply(t, first.renewal(next, other, next)); got != account.BadSignature {
		t.Errorf("without the old key: %v", got)
	}
	if got := m.apply(t, first.renewal(next, first, other)); got != account.BadSignature {
		t.Errorf("without the new key: %v", got)
	}
	m.approve(t, c, "alice", m.propose(t, "two", Command{SuspendClient: &SuspendClient{Identity: web}}))
	if got := m.apply(t, first.renewal(next, first, next)); got != account.RefusedByPolicy {
		t.Errorf("while it is suspended: %v", got)
	}
}

// Operators read which keys end with an admission. If that has changed, they have signed something else.
func TestAnActWhoseTextHasChangedIsNotDone(t *testing.T) {
	m, c := founded(t)
	first, next, other := newClientKeys(t), newClientKeys(t), newClientKeys(t)
	admit := m.propose(t, "one", first.admission())
	m.approve(t, c, "alice", admit)
	m.approve(t, c, "bob", admit)
	again := m.propose(t, "two", other.admission())
	m.approve(t, c, "alice", again)
	if got := m.apply(t, first.renewal(next, first, next)); got != account.Done {
		t.Fatalf("renewing: %v", got)
	}
	if got := m.approve(t, c, "bob", again); got != account.Conflict {
		t.Errorf("an act that would end another key than people have read: %v", got)
	}
	if _, found, err := (State{m}).Client(sha256.Sum256(other.public)); err != nil || found {
		t.Errorf("the client was let in: %v, %v", found, err)
	}
}

// A thief who renews a stolen key all the time doesn't change what the operator signs.
func TestAClientIsSuspendedWhileItRenewsItsKey(t *testing.T) {
	m, c := founded(t)
	first, next := newClientKeys(t), newClientKeys(t)
	admit := m.propose(t, "one", first.admission())
	m.approve(t, c, "alice", admit)
	m.approve(t, c, "bob", admit)
	suspension := m.propose(t, "two", Command{SuspendClient: &SuspendClient{Identity: web}})
	if got := m.apply(t, first.renewal(next, first, next)); got != account.Done {
		t.Fatalf("renewing: %v", got)
	}
	if got := m.approve(t, c, "carol", suspension); got != account.Done {
		t.Errorf("suspending: %v", got)
	}
	reopen := m.propose(t, "three", Command{SuspendClient: &SuspendClient{Identity: web, Reopen: true}})
	if !strings.Contains(reopen.Text, fmt.Sprintf("SHA-256 %x, not admitted", sha256.Sum256(next.public))) {
		t.Errorf("the text doesn't say that operators never saw this key:\n%s", reopen.Text)
	}
	for _, key := range []clientKeys{first, next} {
		if client, found, err := (State{m}).Client(sha256.Sum256(key.public)); err != nil || !found || !client.Suspended {
			t.Errorf("a key of the client: %+v, %v, %v", client, found, err)
		}
	}
}

func TestAnAdmissionIsExtendedWithTheSameKey(t *testing.T) {
	m, c := founded(t)
	k := newClientKeys(t)
	ended, foreign := k.admission(), k.admission()
	ended.AdmitClient.RenewUntil, foreign.AdmitClient.Identity = 0, web+"-2"
	for i, x := range []struct {
		act  Command
		want string
	}{
		{ended, "done"},
		{Command{SuspendClient: &SuspendClient{Identity: web, Reopen: true}}, "expired"},
		{foreign, "exists"},
		{k.admission(), "done"},
	} {
		p := m.propose(t, fmt.Sprint("act", i), x.act)
		m.approve(t, c, "alice", p)
		m.approve(t, c, "bob", p)
		if p, _, err := (State{m}).Proposal(p.ID); err != nil || p.Outcome != x.want {
			t.Errorf("%s\nis %q, %v; want %q", p.Text, p.Outcome, err, x.want)
		}
	}
	if got, _, err := (State{m}).Client(sha256.Sum256(k.public)); err != nil || got.RenewUntil != 90*dayLength {
		t.Errorf("the client is %+v, %v", got, err)
	}
}
