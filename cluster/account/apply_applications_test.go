package account

import (
	"fmt"
	"slices"
	"testing"
)

func TestApplicationSessionLeavesAFullListOnlyWithItsLogout(t *testing.T) {
	for clients, limit := range map[int]int{1: 1 + maxSessionsPerApplication, 20: maxApplicationSessions} {
		const tokens = 500
		var change ApplicationChange
		issue := func(client string, number int) {
			token := &IssueToken{Grant: TokenGrant{Client: client, ID: fmt.Sprint(number)}, HasLogout: true}
			change.recordToken(token, &Session{ID: "s"}, 1)
		}

		issue("seldom", 0)
		for i := 1; i < tokens; i++ {
			issue(fmt.Sprint("client", i%clients), i)
		}

		known := map[string]bool{}
		for _, x := range slices.Concat(change.Next.List, change.Logouts) {
			known[x.SID] = true
		}
		if len(known) != tokens || len(change.Next.List) != limit {
			t.Errorf("%d clients: %d sessions are accounted for, and %d listed", clients, len(known), len(change.Next.List))
		}
		if change.Next.List[0].Client != "seldom" || change.Next.List[limit-1].SID != fmt.Sprint("s.", tokens-1) {
			t.Errorf("%d clients: a bystander or the newest session was logged out", clients)
		}
	}
}

func TestUnreachableApplicationsAreNamedOnceAndForAMonth(t *testing.T) {
	var change ApplicationChange
	for day, name := range []string{"Wiki", "Git", "Chat", "Wiki"} {
		change.recordToken(&IssueToken{Service: name}, &Session{}, Time(day)*dayLength)
	}

	if got := change.Next.ListUnreachable(unreachableShownFor + dayLength); !slices.Equal(got, []string{"Wiki", "Chat"}) {
		t.Errorf("named: %v", got)
	}
}

func TestTokenRecordsItsApplication(t *testing.T) {
	w := newSessionWorld(t)
	cmd := w.grantToken(w.openSession("phone", hourOfSSO))

	if decision := Apply(w.policy, w.state, cmd); !decision.AffectsApplications(w.policy, w.state, cmd) {
		t.Error("the application isn't recorded")
	}
}

func TestApplicationSessionOutlivesAnotherBrowsersSignIns(t *testing.T) {
	var change ApplicationChange
	browser := "phone"
	for i := range 3 * maxSessionsPerApplication {
		token := &IssueToken{Grant: TokenGrant{Client: "wiki", ID: fmt.Sprint(i)}, HasLogout: true}
		change.recordToken(token, &Session{ID: browser}, 1)
		browser = "laptop"
	}

	if list := change.Next.List; list[0].Session != "phone" || len(list) != maxSessionsPerApplication {
		t.Errorf("the sessions are %+v", list)
	}
}
