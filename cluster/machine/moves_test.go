package machine

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"testing"

	"strongroom.internal/cluster/account"
)

// Only a node itself says where it is, and an old word of it doesn't count again.
func TestANodeIsMovedByNobodyElse(t *testing.T) {
	m, _ := founded(t)
	keys := map[string]*ecdsa.PrivateKey{}
	for _, id := range []string{"n1", "n2"} {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
		if err != nil {
			t.Fatal(err)
		}
		keys[id] = key
		m.Set([]byte(memberPrefix+id), Encode(Member{ID: id, ClusterAddr: id + ":1", APIAddr: id + ":2", IdentityKey: public, Joined: true}))
	}
	for _, tc := range []struct {
		name, by, to string
		number       uint32
		want         account.Outcome
	}{
		{"another node", "n2", "a", 1, account.RefusedByPolicy},
		{"the node", "n1", "a", 1, account.Done},
		{"the same again", "n1", "a", 1, account.RefusedByPolicy},
		{"to the place of another node", "n1", "n2", 2, account.Exists},
		{"the next move", "n1", "b", 2, account.Done},
	} {
		move := &Move{ID: "n1", ClusterAddr: tc.to + ":1", APIAddr: tc.to + ":2", Number: tc.number}
		digest := sha256.Sum256([]byte(move.Text("one")))
		var err error
		if move.Signature, err = ecdsa.SignASN1(rand.Reader, keys[tc.by], digest[:]); err != nil {
			t.Fatal(err)
		}
		if got := m.apply(t, Command{Node: "n1", Move: move}); got != tc.want {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
	want := "strongroom move v1\ncluster: one\nnode: \"n1\"\nnumber: 1\ncluster address: \"a:1\"\napi address: \"a:2\"\nname: \"x\"\n"
	if got := (&Move{ID: "n1", ClusterAddr: "a:1", APIAddr: "a:2", Names: []string{"x"}, Number: 1}).Text("one"); got != want {
		t.Errorf("a node signs another text: %q", got)
	}
}
