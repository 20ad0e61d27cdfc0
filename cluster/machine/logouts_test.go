package machine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
)

// logoutQueue is a state with one logout for the client wiki, whose ID token was issued at testTime.
type logoutQueue struct {
	t      *testing.T
	state  memory
	ref    LogoutRef
	logged []string
}

func newLogoutQueue(t *testing.T) *logoutQueue {
	q := &logoutQueue{t: t, state: newState()}
	q.add("wiki", "s.1")
	q.ref = q.listDue(testTime)[0].LogoutRef
	return q
}

func (q *logoutQueue) add(client, sid string) {
	session := account.ApplicationSession{Client: client, SID: sid, Issued: testTime}
	queueLogouts(q.state, account.NewestLevel, &account.Command{Tenant: "acme", Time: testTime}, []account.ApplicationSession{session})
}

func (q *logoutQueue) listDue(now account.Time) []Logout {
	return must(State{q.state}.DueLogouts("acme", now, 3))
}

func (q *logoutQueue) requireStep(step LogoutStep, now account.Time, want account.Outcome) {
	q.t.Helper()
	cmd := LogoutCommand{Time: now, Node: "n1", Step: step, Logouts: []LogoutRef{q.ref}}
	applied := must(new(Machine).Apply(q.state, cmd.Encode()))
	for _, entry := range applied.Entries {
		q.logged = append(q.logged, entry.Operation+" "+entry.Outcome)
	}

	var result Result
	if err := Decode(applied.Finish(1), &result); err != nil || result.Outcome != want {
		q.t.Fatalf("step %d after %d ms: %v, %v", step, now-testTime, result.Outcome, err)
	}
}

func (q *logoutQueue) requireDueFrom(now account.Time) {
	q.t.Helper()
	if len(q.listDue(now-1)) != 0 || len(q.listDue(now)) != 1 {
		q.t.Fatalf("the logout doesn't become due after %d ms", now-testTime)
	}
}

func (q *logoutQueue) requireEmpty(logged ...string) {
	q.t.Helper()
	if left := q.state.count(logoutPrefix) + q.state.count(logoutIndexPrefix); left != 0 || !slices.Equal(q.logged, logged) {
		q.t.Errorf("%d logouts are left, and the log has %q", left, q.logged)
	}
}

func TestLogoutPassesToAnotherPortalAfterItsLease(t *testing.T) {
	q, now := newLogoutQueue(t), testTime+logoutHour
	q.requireStep(LogoutTaken, now, account.Done)
	q.requireStep(LogoutTaken, now+1, account.Ended)

	now += logoutLease
	q.requireStep(LogoutTaken, now, account.Done)
	q.requireStep(LogoutAccepted, now, account.Done)
	q.requireStep(LogoutAccepted, now, account.Ended)
	q.requireEmpty("issue-logout-token done", "issue-logout-token done", "finish-logout done")
}

func TestLogoutIsRepeatedWhileItsIDTokenMayBeUnderWay(t *testing.T) {
	q := newLogoutQueue(t)
	q.requireStep(LogoutAccepted, testTime, account.Done)
	for _, age := range logoutRepeatAges {
		q.requireDueFrom(testTime + age)
		q.requireStep(LogoutAccepted, testTime+age, account.Done)
	}
	q.requireEmpty("finish-logout done")
}

func TestLogoutIsGivenUpAfterSixRejections(t *testing.T) {
	q, now := newLogoutQueue(t), testTime
	for _, pause := range logoutRetryPauses {
		q.requireStep(LogoutRejected, now, account.Done)
		q.requireStep(LogoutRejected, now+1, account.Done) // from a second portal
		now += pause
		q.requireDueFrom(now)
	}
	q.requireStep(LogoutRejected, now, account.Done)
	q.requireEmpty("finish-logout expired")
}

func TestLogoutSurvivesWrongClocksAndThenExpires(t *testing.T) {
	q, nextYear := newLogoutQueue(t), testTime+365*dayLength
	q.requireStep(LogoutAged, nextYear, account.Done)
	q.requireStep(LogoutAged, nextYear, account.Ended)
	q.requireStep(LogoutRejected, nextYear, account.Done)

	for hour := range account.Time(maxLogoutHours - 1) {
		now := testTime + hour*logoutHour
		if len(q.listDue(now)) != 1 || len(must(State{q.state}.AgedLogouts(now))) != 1 {
			t.Fatalf("the logout isn't listed in hour %d", hour)
		}
		q.requireStep(LogoutAged, now, account.Done)
	}
	q.requireEmpty("finish-logout expired")
}

func TestLogoutsOfADeadClientHideNoOthers(t *testing.T) {
	q := newLogoutQueue(t)
	for i := range 10 {
		q.add("dead", fmt.Sprint("s.", i))
	}

	if due := q.listDue(testTime); len(due) != 4 || due[3].Client != "wiki" {
		t.Errorf("due: %+v", due)
	}
	if due := must(State{q.state}.DueLogouts("acm", testTime, 3)); len(due) != 0 {
		t.Errorf("another tenant gets %+v", due)
	}
}

func TestLogoutOutlivesItsErasedAccountAndIsNoNotice(t *testing.T) {
	m := outboxOf(t)
	m.Set([]byte(applicationsKey("acme", "ann")), Encode(account.ApplicationSessions{
		List:        []account.ApplicationSession{{Client: "wiki", SID: "s.1"}},
		Unreachable: []account.UnreachableApplication{{Name: "Git"}},
	}))

	m.run(t, func(c *account.Command) { c.Delete = &account.Delete{} })
	if m.count(accountPrefix)+m.count(applicationsPrefix)+m.count(pendingPrefix) != 0 || m.count(logoutPrefix) != 1 {
		t.Errorf("the state is %q", m)
	}
}

func TestLogoutRecordsKeepTheirBytes(t *testing.T) {
	ref := LogoutRef{Tenant: "t", Client: "c", ID: "i"}
	const refBytes = "a3 016174 026163 036169"

	// Each group is a key of a CBOR map with its value.
	for want, record := range map[string]any{
		"a9 01" + refBytes + " 026173 0303 0404 0505 0606 07f5 0808 0909": Logout{
			LogoutRef: ref, SID: "s", Issued: 3, PausedFrom: 4, PausedUntil: 5,
			Rejections: 6, IsDelivered: true, Hours: 8, CountedAt: 9,
		},
		"a7 0101 02616e 036161 0404 0581" + refBytes + " 06616a 07616b": LogoutCommand{
			Time: 1, Node: "n", Actor: "a", Step: LogoutAged, Logouts: []LogoutRef{ref}, Token: "j", KeyID: "k",
		},
		"a2 0181a5 016163 026173 036170 04616b 0505 0281a2 01616e 0202": account.ApplicationSessions{
			List:        []account.ApplicationSession{{Client: "c", SID: "s", Session: "p", Credential: "k", Issued: 5}},
			Unreachable: []account.UnreachableApplication{{Name: "n", LastUsed: 2}},
		},
	} {
		if got := fmt.Sprintf("%x", Encode(record)); got != strings.ReplaceAll(want, " ", "") {
			t.Errorf("%T is encoded as %s", record, got)
		}
	}
}

func TestLogoutFollowsAWaivedAccountsLinkToAnotherPerson(t *testing.T) {
	m, _ := founded(t)
	m.Set([]byte(policyPrefix+"acme"), Encode(account.Policy{ManagedPolicy: account.ManagedPolicy{Managed: true}}))
	m.actOn(t, "ann", account.Command{Create: &account.Create{Person: &account.SetPerson{ID: "id-1"}}})
	m.Set([]byte(applicationsKey("acme", "ann")), Encode(account.ApplicationSessions{
		List: []account.ApplicationSession{{Client: "wiki", SID: "s.1", Credential: "none"}},
	}))

	part := LinkPart{Links: []Link{{Account: "ann", Person: "id-2", Replaces: "id-1"}}}
	must(part.decideLinks(m, "acme", 1)).write()
	if queued := m.count(logoutPrefix); queued != 1 {
		t.Errorf("%d logouts are queued", queued)
	}
}
