package machine

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm/otp"
)

// reads counts what is read of a state besides single records.
type reads struct {
	memory
	scanned int
}

func (r *reads) Scan(prefix, from []byte, fn func(key, value []byte) bool) error {
	return r.memory.Scan(prefix, from, func(key, value []byte) bool {
		r.scanned++
		return fn(key, value)
	})
}

// All tenants wait while an account is erased. So it must not take longer if its tenant has thousands of notices.
func TestAnErasureReadsTheNoticesOfItsAccountAlone(t *testing.T) {
	m := outboxOf(t)
	m.run(t, beginningOf("s"))
	m.run(t, func(c *account.Command) { c.Account, c.Create = "bob", &account.Create{} })
	m.index(t)
	for i := range 200 {
		for _, act := range []func(*account.Command){beginningOf(fmt.Sprint("s", i)), cancelling(fmt.Sprint("s", i))} {
			m.run(t, func(c *account.Command) { act(c); c.Account = "bob" })
		}
	}
	r := &reads{memory: m}
	c := &account.Command{
		Time: testTime, Tenant: "acme", Account: "ann", Salt: make([]byte, 16), Node: "n1", Module: "m", Delete: &account.Delete{},
	}
	if _, err := (&Machine{}).Apply(r, EncodeAccount(c)); err != nil || r.scanned != 2 { // in the ring and for the front-end
		t.Errorf("%d records were read, %v", r.scanned, err)
	}
}

// index makes the index of acme's outbox.
func (m memory) index(t *testing.T) {
	t.Helper()
	cmd := NoticeCommand{Time: testTime, Node: "n1", Index: &IndexNotices{"acme"}}
	if _, err := (&Machine{}).Apply(m, cmd.Encode()); err != nil {
		t.Fatal(err)
	}
}

// The index has all notices that are stored and no others, whatever happens to them.
func TestTheIndexFollowsTheOutbox(t *testing.T) {
	m := outboxOf(t)
	check := func(when string, most int) {
		t.Helper()
		var want, got []string
		for k, value := range m {
			switch {
			case strings.HasPrefix(k, noticePrefix), strings.HasPrefix(k, pendingPrefix):
				var n Numbered
				if err := Decode(value, &n); err != nil {
					t.Fatal(err)
				}
				want = append(want, fmt.Sprintf("o/own/acme\x00%02x%s%s", len(n.Notice.Account), n.Notice.Account, k))
			case strings.HasPrefix(k, noticeIndexPrefix):
				got = append(got, k)
			}
		}
		slices.Sort(want)
		slices.Sort(got)
		if !slices.Equal(got, want) || len(got) > most {
			t.Errorf("%s: the index has %d records, want %d, at most %d", when, len(got), len(want), most)
		}
	}
	act := func(name, id string) {
		m.run(t, func(c *account.Command) { beginningOf(id)(c); c.Account = name })
		m.run(t, func(c *account.Command) { cancelling(id)(c); c.Account = name })
	}
	m.run(t, func(c *account.Command) { c.Account, c.Create = "anna", &account.Create{} })
	act("ann", "s1") // before there was an index
	act("anna", "s2")
	m.index(t)
	m.index(t) // two leaders said so
	check("made", 8)
	act("ann", "s3")
	check("after another notice", 12)
	cmd := NoticeCommand{Time: testTime, Node: "n1", Delivered: &Delivered{"acme", ToFrontend, []uint64{1, 5, 99}}}
	if _, err := (&Machine{}).Apply(m, cmd.Encode()); err != nil {
		t.Fatal(err)
	}
	check("after a delivery", 10)
	head := m.head(t)
	head.Waiting[ToFrontend] = 2 * maxPending
	m.Set([]byte(headPrefix+"acme"), Encode(head))
	m.run(t, func(c *account.Command) { c.Delete = &account.Delete{} })
	check("after an erasure", 4)
	head.Waiting[ToFrontend] = 2 * maxPending
	m.Set([]byte(headPrefix+"acme"), Encode(head))
	m.run(t, func(c *account.Command) {
		c.Account, c.Enrol = "anna", &account.Enrol{Door: account.SealedDoor, Credential: account.Credential{
			ID: "phone", Kind: account.Device, Params: otp.Params{Mode: otp.TOTP, Hash: otp.SHA1, Digits: 6, Period: 30}, Seed: []byte("s"), PublicKey: []byte("k"),
		}}
	})
	check("after the oldest was dropped", 5)
	if got := m.apply(t, Command{SetWebhook: &SetWebhook{Tenant: "acme", Destination: ToFrontend}}); got != account.Done {
		t.Fatalf("removing the webhook: %v", got)
	}
	check("after the webhook was removed", 3)
	for i := range KeepNotices/2 + 1 {
		act("anna", fmt.Sprint("t", i))
	}
	check("after many notices", KeepNotices)
}

// An erased account leaves nothing that names it: not its record, nor earlier settings of any time, nor notices that
// are pending or kept for streams, which have ids of its credentials beside its name. All that may lie about of them is
// named to the engine. Of other accounts everything stays.
func TestErasure(t *testing.T) {
	for _, indexed := range []bool{false, true} {
		t.Run(fmt.Sprint("indexed ", indexed), func(t *testing.T) { erasure(t, indexed) })
	}
}

func erasure(t *testing.T, indexed bool) {
	m, of := outboxOf(t), 1 // records of a notice, in the ring and for the front-end each
	for i, name := range []string{"ann", "anna"} {
		as := func(set func(*account.Command)) func(*account.Command) {
			return func(c *account.Command) {
				c.Account = name
				set(c)
			}
		}
		m.run(t, as(func(c *account.Command) { c.Create = &account.Create{} }))
		for n := range 3 {
			id := fmt.Sprint("sign-in-", i, n)
			m.run(t, as(beginningOf(id)))
			m.run(t, as(cancelling(id)))
		}
		for _, days := range []uint32{0, 3, 20} {
			m.Set(priorKey(account.DayOf(testTime)-days, "acme", name), []byte("sealed"))
		}
	}
	if indexed {
		m.index(t)
		of = 2
	}
	before := m.head(t)
	c := &account.Command{
		Time: testTime, Tenant: "acme", Account: "ann", Salt: make([]byte, 16), Node: "n1", Module: "m", Delete: &account.Delete{},
	}
	var machine Machine
	applied, err := machine.Apply(m, EncodeAccount(c))
	if err != nil {
		t.Fatal(err)
	}
	var gone []string
	had := m.keys()
	applied.Finish(7)
	for _, key := range had {
		if _, there := m[key]; !there {
			gone = append(gone, key)
		}
	}
	for key, value := range m {
		if strings.HasSuffix(key, "\x00ann") || strings.Contains(key, "\x0003ann") || bytes.Contains(value, []byte("\x63ann\x04")) { // CBOR: 3 bytes, then member 4
			t.Errorf("%q is left of the account: %q", key, value)
		}
	}
	if len(gone) != 1+3+2*6*of { // record, settings, notices
		t.Errorf("%d records are gone: %q", len(gone), gone)
	}
	for _, key := range gone {
		if !slices.ContainsFunc(applied.Erases, func(prefix []byte) bool { return bytes.HasPrefix([]byte(key), prefix) }) {
			t.Errorf("the engine is not told to clear %q away", key)
		}
	}
	after := m.head(t)
	if after.Waiting[ToFrontend] != before.Waiting[ToFrontend]-6 || after.Next != before.Next || m.count(pendingPrefix) != 6 {
		t.Errorf("the outbox was at %+v and is at %+v", before, after)
	}
	if m.count(priorPrefix) != 3 || m.count(accountPrefix) != 1 {
		t.Errorf("of the other account %d settings and %d records are left", m.count(priorPrefix), m.count(accountPrefix))
	}
	// Other commands erase nothing.
	c = &account.Command{Time: testTime, Tenant: "acme", Account: "anna", Salt: make([]byte, 16), Node: "n1", Module: "m"}
	cancelling("sign-in-10")(c)
	if applied, err = machine.Apply(m, EncodeAccount(c)); err != nil || applied.Erases != nil {
		t.Errorf("%q, %v", applied.Erases, err)
	}
}

func (m memory) keys() (keys []string) {
	for k := range m {
		keys = append(keys, k)
	}
	return keys
}
