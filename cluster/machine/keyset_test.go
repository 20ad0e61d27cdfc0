package machine

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

func newKeySet(t *testing.T, safe *ecdsa.PrivateKey, version uint32) *DeliverKeySet {
	q := &DeliverKeySet{Version: version, Root: fmt.Append(nil, "root ", version)}
	for _, name := range KeySetNames() {
		q.Keys = append(q.Keys, hsm.SealedKey{Name: name, Version: version, KeyVersion: version})
	}
	q.RootSignature, q.Signature = signWith(t, safe, NewRootText(q.Root)), signWith(t, safe, q.Text("one"))
	return q
}

func TestKeySetNeedsOperatorsAndTheSafeAtEachStep(t *testing.T) {
	m, c := founded(t)
	safe, public := newSafe(t)
	other, _ := newSafe(t)
	m.Delete([]byte(memberPrefix)) // so that no member has to confirm the keys
	m.Set([]byte(memberPrefix+"n3"), Encode(Member{ID: "n3", Retired: true}))
	m.Set([]byte(memberPrefix+"n4"), Encode(Member{ID: "n4", Retired: true, IdentityKey: public}))
	rotate := func(q RotateKey) Command { q.Safe = public; return Command{RotateKey: &q} }
	swapped := newKeySet(t, safe, 3)
	swapped.Keys[3].Blob = []byte("a node's own")
	root := sha256.Sum256(swapped.Root)
	end := Command{EndRoots: &EndRoots{Signature: signWith(t, safe, EndRootsText(root))}}
	for _, step := range []struct {
		name       string
		isApproved bool
		command    Command
		want       account.Outcome
	}{
		{"keys that nobody has approved", false, Command{DeliverKeySet: newKeySet(t, safe, 2)}, account.NotFound},
		{"the safe was stolen too", true, rotate(RotateKey{Version: 2, All: true, Stolen: []string{"n4"}}), account.RefusedByPolicy},
		{"a rotation", true, rotate(RotateKey{Version: 2, All: true}), account.Done},
		{"a lesser one in its place", true, rotate(RotateKey{Version: 3, Was: public}), account.RefusedByPolicy},
		{"a theft meanwhile", true, rotate(RotateKey{Version: 3, Was: public, All: true, Stolen: []string{"n3"}}), account.Done},
		{"active without keys", false, Command{Activate: &Activate{Version: 3}}, account.TooSoon},
		{"the keys that the thief can open", false, Command{DeliverKeySet: newKeySet(t, safe, 2)}, account.NotFound},
		{"keys of another safe", false, Command{DeliverKeySet: newKeySet(t, other, 3)}, account.BadSignature},
		{"a swapped key", false, Command{DeliverKeySet: swapped}, account.BadSignature},
		{"the keys", false, Command{DeliverKeySet: newKeySet(t, safe, 3)}, account.Done},
		{"the keys again", false, Command{DeliverKeySet: newKeySet(t, safe, 3)}, account.NotFound},
		{"an end before they are active", true, Command{RetireAuthority: &RetireAuthority{Version: 3, Root: root}}, account.Conflict},
		{"active", false, Command{Activate: &Activate{Version: 3}}, account.Done},
		{"a node retires the authority", false, Command{RetireAuthority: &RetireAuthority{Version: 3, Root: root}}, account.RefusedByPolicy},
		{"an end for another root", true, Command{RetireAuthority: &RetireAuthority{Version: 3}}, account.Conflict},
		{"an end without approval", false, end, account.NotFound},
		{"the second approval", true, Command{RetireAuthority: &RetireAuthority{Version: 3, Root: root}}, account.Done},
		{"an end without the safe", false, Command{EndRoots: &EndRoots{Signature: swapped.RootSignature}}, account.BadSignature},
		{"the end", false, end, account.Done},
	} {
		var got account.Outcome
		if step.isApproved {
			p := m.propose(t, step.name, step.command)
			m.approve(t, c, "alice", p)
			got = m.approve(t, c, "bob", p)
		} else {
			got = m.apply(t, step.command)
		}
		if got != step.want {
			t.Fatalf("%s: %v, want %v", step.name, got, step.want)
		}
	}
	if sets, err := (State{m}).KeySets(); err != nil || len(sets) != 2 || sets.Trusted()[0].Version != 3 {
		t.Errorf("the sets are %+v, %v", sets, err)
	}
	if r, err := (State{m}).Rotation(); err != nil || r != (account.Rotation{Version: 3, AfterTheft: 3}) {
		t.Errorf("the rotation is %+v, %v", r, err)
	}
}

func TestStolenNodeMustBeRemovedBeforeTheRotation(t *testing.T) {
	m, _ := founded(t)
	_, safe := newSafe(t)
	for _, isRemoved := range []bool{false, true} {
		m.Set([]byte(memberPrefix+"n3"), Encode(Member{ID: "n3", Joined: true, Retired: isRemoved}))
		refusal, err := State{m}.CheckKeySet(&RotateKey{Safe: safe, All: true, Stolen: []string{"n3"}})
		if err != nil || (refusal == "") != isRemoved {
			t.Errorf("the node is removed: %t, and the refusal is %q, %v", isRemoved, refusal, err)
		}
	}
}

func TestTextsOfARotationNeverChange(t *testing.T) {
	const empty = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	retire, _ := (&RetireAuthority{Version: 2, Root: sha256.Sum256(nil), Unconfirmed: []string{"operator bob"}, More: 1}).textLines(State{})
	got := NewRootText(nil) + EndRootsText(sha256.Sum256(nil)) + (&DeliverKeySet{Version: 2}).Text("one") +
		strings.Join(append(retire, (&RotateKey{All: true, Stolen: []string{"n3"}}).KeySetLines()...), "\n")
	want := fmt.Sprintf(`strongroom new root v1
root: SHA-256 %[1]s
strongroom end of earlier roots v1
root: SHA-256 %[1]s
strongroom key set v1
cluster: one
version: 2
keys: SHA-256 %[2]x
root: SHA-256 %[1]s
act: retire-authority
roots that end: all before version 2
new root: SHA-256 %[1]s
cut off unless it has the new root: "operator bob"
more that may be cut off: 1
other keys: new authority, device-trust key, code key and pepper; trust in browsers ends
stolen node: "n3"`, empty, sha256.Sum256([]byte{0xf6}))
	if got != want {
		t.Errorf("got:\n%s", got)
	}
}

func TestRootReportIsThatOfTheProcessThatIsBehind(t *testing.T) {
	old, both, untold := RootRange{1, 1}, RootRange{1, 2}, RootRange{}
	for name, c := range map[string]struct {
		last  RootReport
		next  ReportRoots
		after account.Time
		want  bool
	}{
		"the first request that tells nothing":  {RootReport{}, ReportRoots{}, 1, true},
		"the same again":                        {RootReport{Roots: old, At: 1}, ReportRoots{Roots: old}, dayLength, false},
		"a renewal":                             {RootReport{Roots: old, At: 1}, ReportRoots{Roots: both, IsRenewal: true}, 0, true},
		"a timer renews for an old program":     {RootReport{Roots: untold, At: 1}, ReportRoots{Roots: both, IsRenewal: true}, dayLength, false},
		"the old program asks after the timer":  {RootReport{Roots: both, At: 1}, ReportRoots{Roots: untold}, 0, true},
		"the old program is upgraded":           {RootReport{Roots: untold, At: 1}, ReportRoots{Roots: both}, 0, true},
		"a request that was under way":          {RootReport{Roots: both, At: 1}, ReportRoots{Roots: old}, 1000, false},
		"a replica with the old file":           {RootReport{Roots: both, At: 1}, ReportRoots{Roots: old}, rootReloadTime, true},
		"the other replica asks again":          {RootReport{Roots: old, At: 1, IsSetback: true}, ReportRoots{Roots: both}, 1000, false},
		"the replica has got the file long ago": {RootReport{Roots: old, At: 1, IsSetback: true}, ReportRoots{Roots: both}, rootSetbackTime, true},
	} {
		if got := c.next.IsNews(c.last, c.last.At+c.after); got != c.want {
			t.Errorf("%s: is news: %t", name, got)
		}
	}
}
