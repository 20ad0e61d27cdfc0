package machine

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// An attacker on one node can't change the records of others.

// deletionBySupport is how a node at that level proposes a deletion that the owner hasn't agreed to.
func deletionBySupport(level uint32) *account.Delete {
	return &account.Delete{WithoutOwner: level >= account.LevelPermits}
}

// deleteWithoutStrict deletes an account with a factor by a command without Strict, as the first releases made them.
func deleteWithoutStrict(t *testing.T, level uint32) string {
	m, _ := foundedAtLevel(t, level)
	m.enrol(t, "ann", 1)
	result := m.run(t, func(c *account.Command) { c.Delete = deletionBySupport(level) })
	return fmt.Sprintf("%v, %d left", result.Outcome, m.count(accountPrefix))
}

func TestNoNodeDeletesAnAccountAtOnce(t *testing.T) {
	if got := deleteWithoutStrict(t, account.NewestLevel); got != "not-yet, 1 left" {
		t.Error(got)
	}
}

func TestNoNodeReplacesTheSlotsOfOthers(t *testing.T) {
	m, _ := founded(t)
	for _, id := range []string{"n1", "n2"} {
		m.Set([]byte(memberPrefix+id), Encode(Member{ID: id, Joined: true}))
	}
	m.Set(priorKey(3, "acme", "ann"), Encode(Prior{Slots: []Slot{{"n1", []byte("one")}}}))
	for _, x := range []struct {
		slot Slot
		want account.Outcome
	}{
		{Slot{"n1", []byte("rubbish")}, account.Conflict},
		{Slot{"nobody", []byte("rubbish")}, account.Conflict},
		{Slot{"n2", make([]byte, maxSlot+1)}, account.Conflict},
		{Slot{"n2", []byte("two")}, account.Done},
	} {
		got := m.apply(t, Command{Time: account.DayStart(4), Reseal: &Reseal{Tenant: "acme", Account: "ann", Day: 3, Slot: x.slot}})
		if got != x.want {
			t.Errorf("%d bytes for %s: %v, want %v", len(x.slot.Sealed), x.slot.Node, got, x.want)
		}
	}
	if p, _, err := (State{m}).Prior(3, "acme", "ann"); err != nil || len(p.Slots) != 2 || string(p.Slots[0].Sealed) != "one" {
		t.Errorf("%+v, %v", p, err)
	}
}

// TestNoticesOfNobodyLeaveNoRecord: such commands have no entry in the log, so they could fill the disks unseen.
func TestNoticesOfNobodyLeaveNoRecord(t *testing.T) {
	m := outboxOf(t)
	before := len(m)
	for _, c := range []NoticeCommand{
		{Index: &IndexNotices{"nobody"}}, {Delivered: &Delivered{"nobody", ToFrontend, []uint64{1}}},
	} {
		if _, err := (&Machine{}).Apply(m, c.Encode()); err != nil || len(m) != before {
			t.Errorf("%+v: %d records, and %d before, %v", c, len(m), before, err)
		}
	}
}

// TestNoLeaderActivatesVersionZero: no module has it. Nothing could be sealed, and no backup restored.
func TestNoLeaderActivatesVersionZero(t *testing.T) {
	m, _ := founded(t)
	m.holdKeys(t, HoldKeys{Versions: []uint32{0}})
	activate := Command{Activate: &Activate{}}
	if (&Machine{}).Check(activate.Encode(), "", 0) == nil {
		m.apply(t, activate)
	}
	if _, err := (State{m}).Revised(&Roster{}, []uint32{1}); err != nil || m.wrapping(t).Active != 1 {
		t.Errorf("the versions are %+v, and restoring gives %v", m.wrapping(t), err)
	}
}

// TestTheLastCounterStopsNoNode: a node enrols a device at the last counter, and says that its code was right.
func TestTheLastCounterStopsNoNode(t *testing.T) {
	m := outboxOf(t)
	m.run(t, func(c *account.Command) {
		c.Enrol = &account.Enrol{Door: account.SealedDoor, Credential: account.Credential{
			ID: "c", Kind: account.Device, Params: otp.Params{Mode: otp.HOTP, Hash: otp.SHA1, Digits: 6},
			Counter: account.MaxCounter, Seed: []byte("seed"), PublicKey: []byte("key"),
		}}
	})
	s, err := State{m}.Account("acme", "ann")
	if err != nil {
		t.Fatal(err)
	}
	m.run(t, func(c *account.Command) {
		c.Verify = &account.Verify{Keys: s.Keys, Evaluated: true, Matches: []account.Match{{Credential: "c", Step: account.MaxCounter}}}
	})
	m.run(t, beginningOf("s1"))
}

// TestNoPhoneNumberStopsANode: notices have the last two bytes of a number. If these were half of a character, no node could read
// the notice back. With line ends, which base64 skips, the leader had too few bytes to open.
func TestNoPhoneNumberStopsANode(t *testing.T) {
	keys := [][]byte{make([]byte, account.MACSize), make([]byte, account.MACSize)}
	good := account.SealNumber(keys, "+15555550100")
	for name, number := range map[string]string{
		"half of a character": good[:len(good)-3] + "€", "line ends": "~" + strings.Repeat("\n", len(good)-3) + "00",
	} {
		t.Run(name, func(t *testing.T) {
			_, _ = account.OpenNumber(keys, number)
			add := &account.AddPhone{Phone: account.Phone{ID: "p", Number: number}}
			if (&account.Command{Time: 1, Tenant: "acme", Account: "ann", AddPhone: add}).Validate() != nil {
				return
			}
			m := outboxOf(t)
			m.apply(t, Command{SetWebhook: &SetWebhook{"acme", ToGateway, Webhook{URL: "https://sms.example"}}})
			m.run(t, func(c *account.Command) { c.AddPhone = add })
			m.run(t, func(c *account.Command) { c.SendPhone = &account.SendPhone{Phone: "p"} })
			m.run(t, func(c *account.Command) {
				c.VerifyPhone = &account.VerifyPhone{Phone: "p", Code: 1, Evaluated: true, Matched: true}
			})
			delivered := NoticeCommand{Delivered: &Delivered{"acme", ToFrontend, []uint64{2}}}
			if _, err := (&Machine{}).Apply(m, delivered.Encode()); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestNoAccountIsWrittenThatCantBeRead: here, a node imports a number in clear and sealed, and then has it sealed. It would be
// there twice.
func TestNoAccountIsWrittenThatCantBeRead(t *testing.T) {
	m := outboxOf(t)
	var policy account.Policy
	policy.AllowTwoStepImport = true
	m.apply(t, Command{SetPolicy: &SetPolicy{"acme", policy}})
	keys, number := [][]byte{make([]byte, account.MACSize), make([]byte, account.MACSize)}, "+15555550100"
	m.run(t, func(c *account.Command) {
		c.EnrolTwoStep = &account.EnrolTwoStep{Imported: true, Phones: []account.StepPhone{
			{ID: "a", Number: number}, {ID: "b", Number: account.SealNumber(keys, number)},
		}}
	})
	got := m.run(t, func(c *account.Command) { c.SealPhones = &account.SealPhones{Keys: keys} })
	if _, err := (State{m}).Account("acme", "ann"); err != nil || got.Outcome != account.Conflict {
		t.Errorf("%v, and reading the account gives %v", got.Outcome, err)
	}
}

// TestNoTenantHasItsRecordsAmongThoseOfAnother: its notices would be behind all others in their stream, at each read.
func TestNoTenantHasItsRecordsAmongThoseOfAnother(t *testing.T) {
	m := outboxOf(t)
	create := account.Command{Time: 1, Tenant: "acme\x00z", Account: "ann", Salt: make([]byte, account.SaltSize), Create: &account.Create{}}
	if (&Machine{}).Check(EncodeAccount(&create), "", 1) == nil {
		m.run(t, func(c *account.Command) { *c = create })
		m.run(t, func(c *account.Command) { beginningOf("s1")(c); c.Tenant = create.Tenant })
	}
	if list, err := (State{m}).Notices("acme", 1<<40, 100); len(list) > 0 || err != nil {
		t.Errorf("%d notices come after the last one, %v", len(list), err)
	}
}

// TestNoLeaderBeginsTheLastTree: a leader can date commands back, and trees are ordered by their names. None could follow "999".
func TestNoLeaderBeginsTheLastTree(t *testing.T) {
	long := -971 * 365 * dayLength
	c := LogCommand{Time: long, Node: "n2", Begin: &Begin{Tree: TreeAt(long)}}
	if (&Machine{}).Check(c.Encode(), "", int64(testTime)) == nil {
		t.Errorf("the tree %s may follow %s", c.Begin.Tree, TreeAt(testTime))
	}
}

// TestTheLongestIDStopsNoNode: an account remembers what was right in a request. For a code that was sent, that is more than an id.
func TestTheLongestIDStopsNoNode(t *testing.T) {
	m, id := outboxOf(t), strings.Repeat("p", account.MaxID)
	m.apply(t, Command{SetWebhook: &SetWebhook{"acme", ToGateway, Webhook{URL: "https://sms.example"}}})
	m.run(t, func(c *account.Command) {
		c.AddPhone = &account.AddPhone{Phone: account.Phone{ID: id, Number: "+15555550100"}}
	})
	m.run(t, func(c *account.Command) { c.SendPhone = &account.SendPhone{Phone: id} })
	m.run(t, func(c *account.Command) {
		c.VerifyPhone = &account.VerifyPhone{Phone: id, Code: 1, Evaluated: true, Matched: true}
	})
	m.run(t, beginningOf("s1"))
	m.run(t, func(c *account.Command) { c.Time, c.Send = c.Time+60_000, &account.Send{SignIn: "s1", Phone: id} })
	s, err := State{m}.Account("acme", "ann")
	if err != nil {
		t.Fatal(err)
	}
	got := m.run(t, func(c *account.Command) {
		c.Time, c.Request = s.Time, account.RequestID{1}
		c.Enter = &account.Enter{SignIn: "s1", Keys: s.Keys, Made: s.Channels.Made, Evaluated: true, Codes: s.SignIn("s1").Codes}
	})
	if _, err := (State{m}).Account("acme", "ann"); err != nil || got.Outcome != account.Accepted {
		t.Errorf("%v, and reading the account gives %v", got.Outcome, err)
	}
}

// spoilResealedSeed has a node replace the tag of a seed that the safe has re-wrapped. It says whether that is stored.
func spoilResealedSeed(t *testing.T, level uint32) string {
	m, c := foundedAtLevel(t, level)
	m.enrol(t, "ann", 1)
	safe := m.rotate(t, c, 2)
	q := m.sealAgain(t, safe, 9, func(name string) []byte { return seedOf(name, 2) })
	blob := blobOf(t, q.Seeds[0].Seed)
	q.Seeds[0].Seed = Encode(hsm.SealedSeed{KeyVersion: 2, Hash: hsm.SHA1, Blob: blob, Tag: []byte("spoilt")})

	// The node can have the safe sign the blob alone. Or it names another account, to get a tag that doesn't fit.
	q.Resealed = append(q.Resealed,
		NewResealed(sha256.Sum256(blobOf(t, seedOf("ann", 1))), blob),
		NewResealed(placedAt("bob", seedOf("ann", 1)).Hash(), q.Seeds[0].Seed))
	q.Signature = signWith(t, safe, ResealedText("one", 2, q.Resealed))
	m.apply(t, Command{ReplaceSeals: q})
	if bytes.Contains(m[string(accountKey("acme", "ann"))], []byte("spoilt")) {
		return "spoilt"
	}

	m.reseal(t, safe, 9)
	return "intact"
}

func TestANodeCantSpoilAResealedSeed(t *testing.T) {
	if got := spoilResealedSeed(t, account.NewestLevel); got != "intact" {
		t.Errorf("the seed is %s", got)
	}
}

func placedAt(name string, record []byte) PlacedSeed {
	return PlacedSeed{hsm.Binding{Tenant: "acme", Account: name, Credential: "c", Version: 1}, record}
}

// The old version can't be retired while a damaged seed is there, so operators would remove the credential.
func TestOnlyTheSafeCallsASeedDamaged(t *testing.T) {
	m, c := founded(t)
	m.enrol(t, "ann", 1)
	safe, seed := m.rotate(t, c, 2), seedOf("ann", 1)
	own, _ := newSafe(t)
	for _, x := range []struct {
		name    string
		key     *ecdsa.PrivateKey
		refused [sha256.Size]byte
		want    account.Outcome
	}{
		{"the node signs", own, placedAt("ann", seed).Hash(), account.BadSignature},
		{"the safe has refused the blob", safe, sha256.Sum256(blobOf(t, seed)), account.BadSignature},
		{"the safe has refused it for another account", safe, placedAt("bob", seed).Hash(), account.BadSignature},
		{"the safe has refused it", safe, placedAt("ann", seed).Hash(), account.Done},
	} {
		q := &ReplaceSeals{
			Version: 2, Damaged: []DamagedSeed{{"acme", "ann", "c", sha256.Sum256(seed)}}, Resealed: []Resealed{NewResealed(x.refused, nil)},
		}
		q.Signature = signWith(t, x.key, ResealedText("one", 2, q.Resealed))
		if got := m.apply(t, Command{ReplaceSeals: q}); got != x.want {
			t.Errorf("%s: %v, want %v", x.name, got, x.want)
		}
	}
}

// One node can plant more seeds than the list has room for, in accounts that the API can't name.
func TestPlantedSeedsKeepNoVersionAlive(t *testing.T) {
	m, c := founded(t)
	m.Delete([]byte(memberPrefix)) // so that no member has to open the keys
	const planted = maxDamaged + 20
	q := &ReplaceSeals{Version: 2}
	for i := range planted {
		name := fmt.Sprint("../", i)
		m.enrol(t, name, 1)
		q.Damaged = append(q.Damaged, DamagedSeed{"acme", name, "c", sha256.Sum256(seedOf(name, 1))})
		q.Resealed = append(q.Resealed, NewResealed(placedAt(name, seedOf(name, 1)).Hash(), nil))
	}
	m.enrol(t, "ann", 1)
	safe := m.rotate(t, c, 2)
	q.Signature = signWith(t, safe, ResealedText("one", 2, q.Resealed))
	if got := m.apply(t, Command{ReplaceSeals: q}); got != account.Done {
		t.Fatalf("passing them over: %v", got)
	}
	retire := func(lose uint32, want account.Outcome) {
		t.Helper()
		p := m.propose(t, rand.Text(), Command{RetireKey: &RetireKey{Version: 1, Lose: lose}})
		m.approve(t, c, "alice", p)
		if got := m.approve(t, c, "bob", p); got != want {
			t.Errorf("operators give up %d seeds: %v, want %v", lose, got, want)
		}
	}
	retire(planted+1, account.TooSoon) // a good seed is never given up
	m.reseal(t, safe, 1)
	retire(planted-1, account.TooSoon)
	retire(planted, account.Done)
	if w := m.wrapping(t); len(w.Old)+len(w.Damaged)+w.Unlisted > 0 {
		t.Errorf("in the end: %+v", w)
	}
}

// Nodes of all releases have to agree on it.
func TestTheHashOfAPlacedSeedDoesNotChange(t *testing.T) {
	p := placedAt("ann", []byte("old"))
	place := p.Binding.Place()
	want := sha512.Sum512_256([]byte("\x00\x00\x00\x19strongroom/placed-seed/v1\x00\x00\x00\x20" + string(place[:]) + "\x00\x00\x00\x03old"))
	if got := p.Hash(); got != want {
		t.Errorf("%x, want %x", got, want)
	}
}
