package machine

import (
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm/otp"
)

const testTime account.Time = 1767225600000

// run applies an account command and returns its outcome.
func (m memory) run(t *testing.T, set func(*account.Command)) account.Result {
	t.Helper()
	c := &account.Command{Time: testTime, Tenant: "acme", Account: "ann", Salt: fmt.Appendf(nil, "%016d", len(m)), Node: "n1", Module: "m"}
	set(c)
	var machine Machine
	applied, err := machine.Apply(m, EncodeAccount(c))
	if err != nil {
		t.Fatal(err)
	}
	var result account.Result
	if err := Decode(applied.Finish(7), &result); err != nil {
		t.Fatal(err)
	}
	return result
}

func (m memory) head(t *testing.T) Outbox {
	t.Helper()
	head, err := State{m}.Outbox("acme")
	if err != nil {
		t.Fatal(err)
	}
	return head
}

func (m memory) count(prefix string) (n int) {
	for k := range m {
		if strings.HasPrefix(k, prefix) {
			n++
		}
	}
	return n
}

func beginningOf(id string) func(*account.Command) {
	return func(c *account.Command) {
		c.Begin = &account.Begin{SignIn: id, Nonce: []byte("0123456789abcdef"), Purpose: account.ForDevice}
	}
}

func cancelling(id string) func(*account.Command) {
	return func(c *account.Command) { c.Cancel = &account.Cancel{SignIn: id} }
}

// outboxOf is a tenant with an account and a webhook for front-ends.
func outboxOf(t *testing.T) memory {
	t.Helper()
	m := newState()
	m.run(t, func(c *account.Command) { c.Create = &account.Create{} })
	if got := m.apply(t, Command{SetWebhook: &SetWebhook{"acme", ToFrontend, Webhook{URL: "https://push.example/secret", Version: 1}}}); got != account.Done {
		t.Fatalf("setting a webhook: %v", got)
	}
	return m
}

// TestNoticesAreKeptWithTheAct, once in the ring and once for each way, until they are delivered.
func TestNoticesAreKeptWithTheAct(t *testing.T) {
	m := outboxOf(t)
	m.run(t, beginningOf("s1"))
	m.run(t, cancelling("s1"))
	if head := m.head(t); head.Next != 2 || head.Waiting != [3]uint32{0, 2, 0} {
		t.Fatalf("the outbox is at %+v", head)
	}
	var kinds []account.NoticeKind
	if err := scanRecords(m, pendingPrefix, func(_ string, n Numbered) { kinds = append(kinds, n.Notice.Kind) }); err != nil {
		t.Fatal(err)
	}
	if !cmp.Equal(kinds, []account.NoticeKind{account.NoticeBegun, account.NoticeCancelled}) {
		t.Errorf("pending: %v", kinds)
	}
	deliver := func(numbers ...uint64) {
		t.Helper()
		cmd := NoticeCommand{Time: testTime, Node: "n1", Delivered: &Delivered{"acme", ToFrontend, numbers}}
		a, err := (&Machine{}).Apply(m, cmd.Encode())
		if err != nil || len(a.Entries) != 0 {
			t.Fatalf("%+v, %v", a, err)
		}
	}
	deliver(1)
	deliver(1, 99) // two leaders said so
	if head := m.head(t); head.Waiting[ToFrontend] != 1 || m.count(pendingPrefix) != 1 || m.count(noticePrefix) != 2 {
		t.Errorf("after one was delivered: %+v", head)
	}
	if got := m.apply(t, Command{SetWebhook: &SetWebhook{Tenant: "acme", Destination: ToFrontend}}); got != account.Done {
		t.Fatalf("removing the webhook: %v", got)
	}
	if head := m.head(t); head.Waiting[ToFrontend] != 0 || m.count(pendingPrefix) != 0 {
		t.Errorf("after its webhook was removed: %+v", head)
	}
	m.run(t, beginningOf("s2"))
	if head := m.head(t); head.Next != 3 || m.count(pendingPrefix) != 0 {
		t.Errorf("without a webhook: %+v", head)
	}
	if got := m.apply(t, Command{SetWebhook: &SetWebhook{Tenant: "acme", Destination: ToFrontend}}); got != account.NotFound {
		t.Errorf("removing none: %v", got)
	}
}

// TestNoticesGoWithTheirAccount: they name it and the times of its entries.
func TestNoticesGoWithTheirAccount(t *testing.T) {
	m := outboxOf(t)
	m.run(t, beginningOf("s1"))
	m.run(t, cancelling("s1"))
	other := func(c *account.Command) { c.Account = "ann-marie" }
	m.run(t, func(c *account.Command) { other(c); c.Create = &account.Create{} })
	m.run(t, func(c *account.Command) { other(c); beginningOf("s2")(c) })
	if got := m.run(t, func(c *account.Command) { c.Delete = &account.Delete{} }); got.Outcome != account.Done {
		t.Fatalf("deleting: %v", got.Outcome)
	}
	if head := m.head(t); head.Next != 3 || head.Waiting != [3]uint32{0, 1, 0} {
		t.Errorf("the outbox is at %+v", head)
	}
	var left []string
	for _, prefix := range []string{noticePrefix, pendingPrefix} {
		if err := scanRecords(m, prefix, func(_ string, n Numbered) { left = append(left, n.Notice.Account) }); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(left, []string{"ann-marie", "ann-marie"}) {
		t.Errorf("notices are left of %q", left)
	}
}

func TestTheRingIsBounded(t *testing.T) {
	m := outboxOf(t)
	for i := range KeepNotices/2 + 10 {
		id := fmt.Sprint("s", i)
		m.run(t, beginningOf(id))
		m.run(t, cancelling(id))
	}
	if n := m.count(noticePrefix); n != KeepNotices {
		t.Errorf("%d notices are kept for streams", n)
	}
}

// setBacklog sets the count of the notices that wait for acme's front-end.
func (m memory) setBacklog(t *testing.T, waiting uint32) {
	head := m.head(t)
	head.Waiting[ToFrontend] = waiting
	m.Set([]byte(headPrefix+"acme"), Encode(head))
}

// A sign-in works without its notices, and an act that can't be refused takes the place of the oldest one.
func TestAFullOutboxStopsNoSignInAndDropsItsOldestNotice(t *testing.T) {
	m := outboxOf(t)
	m.run(t, beginningOf("s1"))
	m.run(t, cancelling("s1"))

	m.setBacklog(t, maxPending)
	if r := m.run(t, beginningOf("s2")); r.Outcome != account.Done {
		t.Errorf("beginning: %v", r.Outcome)
	}
	if r := m.run(t, cancelling("s2")); r.Outcome != account.Done {
		t.Errorf("cancelling: %v", r.Outcome)
	}

	m.setBacklog(t, 2*maxPending)
	m.run(t, func(c *account.Command) {
		c.Enrol = &account.Enrol{Door: account.SealedDoor, Credential: account.Credential{
			ID: "phone", Kind: account.Device, Params: otp.Params{Mode: otp.TOTP, Hash: otp.SHA1, Digits: 6, Period: 30}, Seed: []byte("s"), PublicKey: []byte("k"),
		}}
	})
	head := m.head(t)
	first, err := State{m}.OldestPending("acme", ToFrontend)
	if err != nil || head.Lost != 1 || head.Waiting[ToFrontend] != 2*maxPending || first.Number != 2 || head.Dropped[ToFrontend] != 1 {
		t.Errorf("%+v, the oldest is %+v, %v", head, first, err)
	}
}

// overflowOutbox begins the deletion of an account, whose notice has a link, and then has four notices dropped.
// It returns how many links are left, and the outcome of turning protection on, whose notice has a link too.
func overflowOutbox(t *testing.T, level uint32) string {
	m := outboxOf(t)
	m.setLevel(level)
	m.apply(t, Command{SetWebhook: &SetWebhook{"acme", ToGateway, Webhook{URL: "https://sms.example", Version: 1}}})
	m.addDeviceAndPhone(t)
	m.run(t, func(c *account.Command) { c.Delete = deletionBySupport(level) })

	m.setBacklog(t, 2*maxPending)
	for range 4 {
		m.run(t, func(c *account.Command) { c.ChangePassword = &account.ChangePassword{} })
	}
	if head := m.head(t); head.Lost != 4 || head.Waiting[ToFrontend] != 2*maxPending {
		t.Errorf("the outbox is at %+v", head)
	}

	links := 0
	err := State{m}.Pending(func(_ string, d Destination, n Numbered) bool {
		if d == ToFrontend && len(n.Notice.Link) > 0 {
			links++
		}
		return true
	})
	if err != nil {
		t.Fatal(err)
	}

	protected := m.run(t, func(c *account.Command) {
		c.Protect = &account.Protect{Own: "mac", Link: make([]byte, account.LinkSize)}
	})
	return fmt.Sprintf("%d links, %v", links, protected.Outcome)
}

// addDeviceAndPhone gives ann the device "mac" and a confirmed phone. Open enrolment saves the step-up meanwhile.
func (m memory) addDeviceAndPhone(t *testing.T) {
	m[policyPrefix+"acme"] = Encode(account.Policy{BrowserPolicy: account.BrowserPolicy{OpenEnrolment: true}})
	defer delete(m, policyPrefix+"acme")

	device := account.Credential{
		ID: "mac", Kind: account.Device, Seed: []byte("seed"), PublicKey: []byte("key"), SeedVersion: 1, KeyVersion: 1,
		Params: account.DecoyParams, Platform: "OS X", SystemVersion: "10.11",
	}
	for i, cmd := range []account.Command{
		{Enrol: &account.Enrol{Door: account.SealedDoor, Credential: device}},
		{AddPhone: &account.AddPhone{Phone: account.Phone{ID: "p1", Number: "+14155550101"}}},
		{SendPhone: &account.SendPhone{Phone: "p1"}},
		{VerifyPhone: &account.VerifyPhone{Phone: "p1", Code: 1, Evaluated: true, Matched: true, MACs: 1}},
	} {
		cmd.Time = testTime
		if got := m.actOn(t, "ann", cmd); got != account.Done && got != account.Accepted {
			t.Fatalf("command %d is %v", i, got)
		}
	}
}

// With the link, an owner stops what a thief has begun.
func TestAFullOutboxKeepsTheLinksOfOwners(t *testing.T) {
	if got := overflowOutbox(t, account.NewestLevel); got != "1 links, notices-full" {
		t.Error(got)
	}
}

// TestAFullOutboxStartsNoRecovery: nobody would hear of it, be it by devices or by phones. It can still be ended.
func TestAFullOutboxStartsNoRecovery(t *testing.T) {
	for _, full := range Destinations {
		m := outboxOf(t)
		m.Set([]byte(policyPrefix+"acme"), Encode(account.Policy{Recovery: account.RecoveryPolicy{Allow: true}}))
		start := func(id string) account.Outcome {
			return m.run(t, func(c *account.Command) {
				c.StartRecovery = &account.StartRecovery{ID: id, Nonce: []byte("0123456789abcdef")}
			}).Outcome
		}
		act := func(q account.RecoveryAct) account.Outcome {
			q.Recovery = "r1"
			return m.run(t, func(c *account.Command) { c.Time, c.RecoveryAct = testTime+20*24*60*60*1000, &q }).Outcome
		}
		waiting := func(n uint32) {
			head := m.head(t)
			head.Waiting[full] = n
			m.Set([]byte(headPrefix+"acme"), Encode(head))
		}
		waiting(maxPending)
		if got := start("r0"); got != account.Full {
			t.Errorf("%v is full: started: %v", full, got)
		}
		waiting(0)
		if got := start("r1"); got != account.Done {
			t.Fatalf("started: %v", got)
		}
		if got := act(account.RecoveryAct{Act: account.RecoveryEvidence, Kind: account.EmailEvidence}); got != account.Done {
			t.Errorf("evidence: %v", got)
		}
		waiting(maxPending)
		claim := account.RecoveryAct{Act: account.RecoveryClaim, Random: make([]byte, account.GrantSize)}
		if got := act(claim); got != account.Full {
			t.Errorf("%v is full: claimed: %v", full, got)
		}
		if got := act(account.RecoveryAct{Act: account.RecoveryWithdraw}); got != account.Done {
			t.Errorf("%v is full: withdrawn: %v", full, got)
		}
	}
}

// TestAnUnknownNoticeCommandStopsTheNode.
func TestAnUnknownNoticeCommandStopsTheNode(t *testing.T) {
	for _, command := range [][]byte{
		{aboutNotices},
		{aboutNotices, 0xa0},
		append([]byte{aboutNotices}, Encode(NoticeCommand{})...),
		append([]byte{aboutNotices}, Encode(NoticeCommand{Delivered: &Delivered{"acme", 3, nil}})...),
		append([]byte{aboutNotices}, 0xa1, 0x18, 0x63, 0x00),
	} {
		if _, err := (&Machine{}).Apply(newState(), command); err == nil {
			t.Errorf("%x was applied", command)
		}
	}
}

// Stored notices and commands about them, byte by byte: files that fail mean that another way must be found.
func TestNoticeGolden(t *testing.T) {
	notice := account.Notice{
		Kind: account.NoticeBegun, ID: "0123456789abcdef01234567", Account: "ann", Time: testTime, SignIn: "s1",
		Nonce: []byte("0123456789abcdef"), Purpose: account.ForDevice, Expires: testTime + 600_000,
		Device: account.NewDevice{Kind: "computer", Model: "Mac"}, Place: account.Place{Label: "Oslo", Latitude: 5990, Longitude: -10, Accuracy: 20},
		Devices: []string{"phone"}, Credential: "c", Name: "n",
	}
	job := account.Notice{
		Kind: account.NoticeSend, ID: "0123456789abcdef01234567", Account: "ann", Time: testTime, SignIn: "s1", Expires: testTime + 600_000,
		Phone: "p1", Masked: "m", Number: "+14155550101", Voice: true, N: 9,
	}
	step := account.Notice{
		Kind: account.NoticeSend, ID: "0123456789abcdef01234567", Account: "ann", Time: testTime, Expires: testTime + 600_000,
		Phone: "t1", Number: "+14155550161", N: 3, TwoStep: true,
	}
	told := account.Notice{
		Kind: account.NoticeRecoveryStarted, ID: "0123456789abcdef01234567", Account: "ann", Time: testTime, Recovery: "r1",
		Nonce: []byte("0123456789abcdef"), Ready: testTime + 600_000, Devices: []string{"phone"}, Phones: []string{"p1"},
	}
	tell := account.Notice{
		Kind: account.NoticeTell, ID: "0123456789abcdef01234567", Account: "ann", Time: testTime, Expires: testTime + 900_000, Phone: "p1",
		Number: "+14155550101", Recovery: "r1", Ready: testTime + 600_000, About: account.NoticeRecoveryGranted,
	}
	for name, got := range map[string][]byte{
		"notice-two-step": Encode(Numbered{Number: 9, Notice: step}),
		"notice-recovery": Encode(Numbered{Number: 7, Notice: told}),
		"notice-tell":     Encode(Numbered{Number: 8, Notice: tell}),
		"policy-recovery": Encode(account.Policy{
			Recovery: account.RecoveryPolicy{
				Allow: true, WaitDays: 14, FloorDays: 3, PauseDays: 7,
				Shorten: account.Weights{PhoneCode: 120, Device: 121, Password: 24, Email: 48},
			},
			Reset: account.ResetPolicy{LocalPresence: true, ByCode: true},
		}),
		"notice":              Encode(Numbered{Number: 7, Notice: notice}),
		"notice-job":          Encode(Numbered{Number: 8, Notice: job}),
		"notice-head":         Encode(Outbox{Next: 9, Waiting: [3]uint32{0, 2, 1}, Lost: 3}),
		"notice-delivered":    Encode(NoticeCommand{Time: testTime, Node: "n1", Delivered: &Delivered{"acme", ToGateway, []uint64{7, 8}}}),
		"notice-head-indexed": Encode(Outbox{Next: 9, Waiting: [3]uint32{0, 2, 1}, Indexed: true}),
		"notice-index":        Encode(NoticeCommand{Time: testTime, Node: "n1", Index: &IndexNotices{"acme"}}),
		"webhook": Encode(Command{
			Time: testTime, Actor: "a", Node: "n1", Module: "m",
			SetWebhook: &SetWebhook{"acme", ToGateway, Webhook{URL: "https://sms.example", Seed: []byte("seed"), Version: 2}},
		}),
	} {
		text, err := os.ReadFile(filepath.Join("testdata", "golden", name+".hex"))
		if err != nil {
			t.Errorf("%v; it would be\n%x", err, got)
			continue
		}
		var want []byte
		for line := range strings.Lines(string(text)) {
			digits, _, _ := strings.Cut(line, "#")
			part, err := hex.DecodeString(strings.ReplaceAll(strings.TrimSpace(digits), " ", ""))
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			want = append(want, part...)
		}
		if string(want) != string(got) {
			t.Errorf("%s is encoded as\n%x, not as\n%x", name, got, want)
		}
	}
}

// The wait for a removal protects nobody if the notices about it can be dropped.
func TestAFullOutboxStartsNoRemoval(t *testing.T) {
	m := outboxOf(t)
	device := account.Credential{
		ID: "mac", Kind: account.Device, Seed: []byte("seed"), PublicKey: []byte("key"), SeedVersion: 1, KeyVersion: 1,
		Params: account.DecoyParams,
	}
	m.run(t, func(c *account.Command) { c.Enrol = &account.Enrol{Door: account.SealedDoor, Credential: device} })
	head := m.head(t)
	for _, x := range []struct {
		waiting uint32
		want    account.Outcome
	}{{maxPending, account.Full}, {maxPending - 1, account.NotYet}} {
		head.Waiting[ToFrontend] = x.waiting
		m.Set([]byte(headPrefix+"acme"), Encode(head))
		for name, remove := range map[string]func(*account.Command){
			"account": func(c *account.Command) { c.Delete = &account.Delete{WithoutOwner: true} },
			"factors": func(c *account.Command) { c.TurnOff = &account.TurnOff{WithoutOwner: true} },
		} {
			if r := m.run(t, remove); r.Outcome != x.want {
				t.Errorf("with %d notices, removing the %s: %v, want %v", x.waiting, name, r.Outcome, x.want)
			}
		}
	}
}
