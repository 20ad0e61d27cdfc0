package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/tests/hanging"
)

func (r *rig) awaitFailedDelivery(t *testing.T, tenant string) {
	t.Helper()
	nodetest.Eventually(t, func() error {
		list, _, err := r.Outboxes(t.Context(), tenant)
		if err != nil {
			return err
		}
		o := list[slices.Index(machine.Destinations[:], machine.ToFrontend)]
		if o.Failure == "" {
			return fmt.Errorf("the outbox is %+v", o)
		}
		return nil
	})
}

// A notice that can't be taken now holds up its own account, and no other.
func TestNoticesOfAnAccountArriveInOrder(t *testing.T) {
	t.Parallel()
	r, tenant := newRig(t), newTenant()
	h := r.connect(t, tenant, machine.ToFrontend)
	h.refusing(func(n account.Notice) bool { return n.Account == "alice" && n.Kind == account.NoticeBegun })
	for _, name := range []string{"alice", "bob"} {
		r.create(t, tenant, name)
		for range 3 {
			signIn, _ := r.begin(t, tenant, name)
			r.cancel(t, tenant, name, signIn)
		}
	}
	want := slices.Repeat([]account.NoticeKind{account.NoticeBegun, account.NoticeCancelled}, 3)
	h.arrives(t, "bob", want...)
	o := r.outbox(t, tenant, machine.ToFrontend, 6)
	if o.Oldest.IsZero() || !strings.HasPrefix(o.Failure, "posting to 127.0.0.1:") || strings.Contains(o.Failure, "secret") {
		t.Errorf("the outbox is %+v; the path of a URL may be a secret", o)
	}
	h.arrives(t, "alice")
	h.refusing(nil)
	h.arrives(t, "alice", want...)
	r.outbox(t, tenant, machine.ToFrontend, 0)
}

// Otherwise a name that a firewall doesn't like would keep the news of a removal from the owner.
func TestARefusedNoticeHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	r, tenant := newRig(t), newTenant()
	h := r.connect(t, tenant, machine.ToFrontend)
	h.status = http.StatusForbidden
	h.refusing(func(n account.Notice) bool { return n.Kind == account.NoticeBegun })
	r.create(t, tenant, "alice")
	first, _ := r.begin(t, tenant, "alice")
	r.cancel(t, tenant, "alice", first)
	h.arrives(t, "alice", account.NoticeCancelled)
	second, _ := r.begin(t, tenant, "alice")
	r.cancel(t, tenant, "alice", second)
	h.arrives(t, "alice", account.NoticeCancelled, account.NoticeCancelled)
	r.outbox(t, tenant, machine.ToFrontend, 2)
	h.refusing(nil)
	h.arrives(t, "alice", account.NoticeCancelled, account.NoticeCancelled, account.NoticeBegun, account.NoticeBegun)
	r.outbox(t, tenant, machine.ToFrontend, 0)
}

func TestRetryAfterPausesTheWholeHook(t *testing.T) {
	t.Parallel()
	r, tenant := newRig(t), newTenant()
	h := r.connect(t, tenant, machine.ToFrontend)
	h.status, h.after = http.StatusTooManyRequests, "3"
	var posts []time.Time
	h.refusing(func(account.Notice) bool { posts = append(posts, time.Now()); return len(posts) == 1 })
	r.create(t, tenant, "alice")
	r.create(t, tenant, "bob")
	r.begin(t, tenant, "alice")
	nodetest.Eventually(t, func() error {
		if list, _, err := r.Outboxes(t.Context(), tenant); err != nil || !slices.ContainsFunc(list, func(o node.Outbox) bool { return o.Failure != "" }) {
			return fmt.Errorf("no failure: %v, %v", list, err)
		}
		return nil
	})
	r.begin(t, tenant, "bob")
	h.arrives(t, "bob", account.NoticeBegun)
	h.arrives(t, "alice", account.NoticeBegun)
	if waited := posts[1].Sub(posts[0]); waited < 3*time.Second {
		t.Errorf("the next post came after %v", waited)
	}
}

// A gateway may answer 410 about one number, so other notices go on. Bob's notice is retried twice, which takes 3 s.
func TestANoticeThatGets410IsNotRepeatedSoon(t *testing.T) {
	t.Parallel()
	r, tenant, other := newRig(t), newTenant(), newTenant()
	gone, slow := r.connect(t, tenant, machine.ToFrontend), r.connect(t, other, machine.ToFrontend)
	var posts, tries atomic.Int32
	gone.status = http.StatusGone
	gone.refusing(func(n account.Notice) bool { return n.Account == "alice" && posts.Add(1) > 0 })
	slow.refusing(func(account.Notice) bool { return tries.Add(1) < 3 })
	for _, x := range [][2]string{{tenant, "alice"}, {other, "bob"}, {tenant, "carol"}} {
		r.create(t, x[0], x[1])
		r.begin(t, x[0], x[1])
	}
	gone.arrives(t, "carol", account.NoticeBegun)
	slow.arrives(t, "bob", account.NoticeBegun)
	if got := posts.Load(); got != 1 {
		t.Errorf("it was posted %d times", got)
	}
}

// A webhook has few places while it takes nothing.
func TestAHookThatHangsHoldsUpNobodyElse(t *testing.T) {
	t.Parallel()
	r, first, second := newRig(t), "a"+newTenant(), newTenant() // in the order in which they are served
	var hung, together, late, most atomic.Int32
	open := make(chan struct{})
	hanging := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		select {
		case <-open:
			if now := together.Add(1); now > most.Load() {
				most.Store(now)
			}
			defer together.Add(-1)
			late.Add(1)
		default:
			hung.Add(1)
			<-open
		}
		w.WriteHeader(http.StatusInternalServerError)
	}))
	t.Cleanup(hanging.Close)
	release := sync.OnceFunc(func() { close(open) })
	t.Cleanup(release)
	r.post(t, first, machine.ToFrontend, hanging.URL)
	h := r.connect(t, second, machine.ToFrontend)
	var people sync.WaitGroup
	for i := range 70 { // more than a node posts for at once
		people.Go(func() {
			name := fmt.Sprint("person-", i)
			r.create(t, first, name)
			r.begin(t, first, name)
		})
	}
	people.Wait()
	r.create(t, second, "alice")
	r.begin(t, second, "alice")
	h.arrives(t, "alice", account.NoticeBegun)

	// The posts that began before any failure must all have arrived, or they would count as later ones.
	nodetest.Eventually(t, func() error {
		if got := hung.Load(); got < 70 {
			return fmt.Errorf("%d posts hang, want one for each account", got)
		}
		return nil
	})
	release()
	nodetest.Eventually(t, func() error {
		if got := late.Load(); got < 5 {
			return fmt.Errorf("it was tried %d times", got)
		}
		return nil
	})
	if got := most.Load(); got != 1 {
		t.Errorf("a hook that takes nothing gets notices of %d accounts at once", got)
	}
}

// The next leader doesn't know that it was: it posts it again, under the same id and before what follows.
func TestANoticeIsPostedAgainUnlessItsDeliveryIsCommitted(t *testing.T) {
	t.Parallel()
	r, tenant := newRig(t), newTenant()
	h := r.connect(t, tenant, machine.ToFrontend)
	r.create(t, tenant, "alice")
	var lost atomic.Int32
	lose := func(command []byte) bool {
		var cmd machine.NoticeCommand
		return command[0] == 'n' && machine.Decode(command[1:], &cmd) == nil && cmd.Delivered != nil &&
			cmd.Delivered.Tenant == tenant && lost.Add(1) <= 2
	}
	r.lossy.lose.Store(&lose)
	signIn, _ := r.begin(t, tenant, "alice")
	h.arrives(t, "alice", slices.Repeat([]account.NoticeKind{account.NoticeBegun}, 3)...)
	r.cancel(t, tenant, "alice", signIn)
	h.arrives(t, "alice", account.NoticeBegun, account.NoticeBegun, account.NoticeBegun, account.NoticeCancelled)
	r.outbox(t, tenant, machine.ToFrontend, 0)
	got := h.about(t, "alice")
	if got[0].id != got[2].id || got[0].id == got[3].id || !strings.HasPrefix(got[0].id, "msg_") {
		t.Errorf("the ids are %v", got)
	}
}

func TestACodeThatAnotherReplacedIsNotSent(t *testing.T) {
	r, tenant := newRig(t), newTenant()
	h := r.connect(t, tenant, machine.ToGateway)
	h.refusing(everything)
	r.create(t, tenant, "alice")
	r.do(t, tenant, "alice", func(c *account.Command) {
		c.AddPhone = &account.AddPhone{Phone: account.Phone{ID: "p1", Number: "+14155550101"}}
	})
	r.send(t, tenant, "alice", "p1", false)
	r.wait(time.Minute)
	r.send(t, tenant, "alice", "p1", true)
	r.outbox(t, tenant, machine.ToGateway, 1)
	h.refusing(nil)
	h.arrives(t, "alice", account.NoticeSend)
	r.outbox(t, tenant, machine.ToGateway, 0)
	if got := h.about(t, "alice"); len(got) != 1 || !got[0].Voice {
		t.Errorf("sent was %+v", got)
	}
}

// A gateway that is back after a night still tells people about a removed phone.
func TestAMessageIsOfUseForADay(t *testing.T) {
	r, tenant := newRig(t), newTenant()
	h := r.connect(t, tenant, machine.ToGateway)
	policy := account.Policy{SignInPolicy: account.SignInPolicy{TellPhones: true}}
	policy.OpenEnrolment = true
	r.cluster(t, machine.Command{SetPolicy: &machine.SetPolicy{Tenant: tenant, Policy: policy}})
	for name, x := range map[string]struct {
		away time.Duration
		told int
	}{"alice": {23 * time.Hour, 2}, "bob": {25 * time.Hour, 0}} {
		r.create(t, tenant, name)
		r.phone(t, tenant, name, "p1", "+14155550101")
		r.phone(t, tenant, name, "p2", "+14155550102")
		r.outbox(t, tenant, machine.ToGateway, 0)
		h.refusing(everything)
		r.do(t, tenant, name, func(c *account.Command) { // the other phone's confirmation is the step-up
			c.EditPhone, c.HasStepUpSecret = &account.EditPhone{Phone: "p1", Remove: true, SignIn: "p2"}, true
		})
		r.outbox(t, tenant, machine.ToGateway, 2)
		r.wait(x.away)
		h.refusing(nil)
		r.outbox(t, tenant, machine.ToGateway, 0)
		told := 0
		for _, n := range h.about(t, name) {
			if n.Kind == account.NoticeTell {
				told++
			}
		}
		if told != x.told {
			t.Errorf("after %v, %d phones are told, want %d", x.away, told, x.told)
		}
	}
}

// Most receivers are in the company's own network.
func TestWebhookFailureNamesItsCauseAtAPrivateAddress(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	answering := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(answering.Close)
	untrusted := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(untrusted.Close)

	for cause, server := range map[string]*httptest.Server{"it answers 404": answering, "certificate": untrusted} {
		tenant := newTenant()
		r.post(t, tenant, machine.ToFrontend, server.URL+"/secret")
		r.create(t, tenant, "alice")
		r.begin(t, tenant, "alice")

		failure := r.outbox(t, tenant, machine.ToFrontend, 1).Failure
		if !strings.Contains(failure, cause) || strings.Contains(failure, "secret") {
			t.Errorf("the failure is %q, want one with %q and without the URL's path", failure, cause)
		}
	}
}

// TestACodeForANumberThatDoesntOpenIsDropped: an attacker on a node could fill the outbox with such notices for good.
func TestACodeForANumberThatDoesntOpenIsDropped(t *testing.T) {
	r, tenant := newRig(t), newTenant()
	r.connect(t, tenant, machine.ToGateway)
	r.create(t, tenant, "alice")
	other := make([]byte, account.MACSize)
	r.phone(t, tenant, "alice", "p", account.SealNumber([][]byte{other, other}, "+15555550100"))
	nodetest.Eventually(t, func() error {
		o, err := node.View(r.Node.Node, func(s machine.State) (machine.Outbox, error) { return s.Outbox(tenant) })
		if n := o.Waiting[machine.ToGateway]; n > 0 {
			return fmt.Errorf("%d notices wait, and their codes are used", n)
		}
		return err
	})
}

func TestNoticesThatHangHoldUpNoOthers(t *testing.T) {
	t.Parallel()
	r, tenant, ended := newRig(t), newTenant(), make(chan struct{})
	var items sync.Map
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		var notice account.Notice
		_ = json.NewDecoder(request.Body).Decode(&notice)
		if hanging.Hangs(notice.Account) {
			<-ended
		} else if item, isKnown := items.Load(notice.Account); isKnown {
			item.(hanging.Item).Arrive()
		}
	}))
	defer receiver.Close()
	defer close(ended)
	r.post(t, tenant, machine.ToFrontend, receiver.URL)
	for i := range 20 { // more than a webhook has places
		r.create(t, tenant, fmt.Sprint("hangs-already-", i))
		r.begin(t, tenant, fmt.Sprint("hangs-already-", i))
	}

	hanging.CheckOthersArrive(t, func(item hanging.Item) {
		items.Store(item.Name, item)
		r.create(t, tenant, item.Name)
		r.begin(t, tenant, item.Name)
	})
}
