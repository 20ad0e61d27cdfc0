package demo

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func recoveryIn(state string, evidence ...string) wire.Recovery {
	return wire.Recovery{
		ID: "r1", State: state, ReadyAt: time.Date(2026, 12, 9, 10, 0, 0, 0, time.Local), Evidence: evidence,
		Hours: map[string]int{"phone_code": 120, "device": 24}, Phones: []wire.PhoneChoice{{ID: "p1", Masked: "•••• •• 67"}},
	}
}

// TestRecoveryPagesByState: the date and what would help while it waits, the form when it is ready, and its end.
func TestRecoveryPagesByState(t *testing.T) {
	for state, words := range map[string][]string{
		wire.RecoveryWaiting: {
			"9 Dec 2026, 10:00", "Have a code sent", "up to 5 days sooner", "Given: the password",
			"Stop the recovery",
		},
		wire.RecoveryReady:     {"The wait is over", `action="/mac/recovery/complete"`, "Stop the recovery"},
		wire.RecoveryCompleted: {"The account was recovered"},
		wire.RecoveryCancelled: {"The recovery is over", "or a sign-in"},
		wire.RecoveryExpired:   {"was not completed in time"},
	} {
		s, _, _ := withNode(t, map[string]string{"GET latest": answered(t, recoveryIn(state, "password"))})
		page := body(t, askWithin(10*time.Second, s, http.MethodGet, "/mac/recovery", ours, nil))
		for _, w := range words {
			if !strings.Contains(page, w) {
				t.Errorf("%s: the page doesn't say %q", state, w)
			}
		}
	}
	s, _, _ := withNode(t, nil)
	got := askWithin(10*time.Second, s, http.MethodGet, "/mac/recovery", ours, nil)
	if got.Header.Get("Location") != "/mac/forgot" {
		t.Errorf("without one: %d to %q", got.StatusCode, got.Header.Get("Location"))
	}
}

// TestCompletingARecovery: claimed and redeemed for the Mac at hand; then the password is the new one, and nobody is
// signed in.
func TestCompletingARecovery(t *testing.T) {
	const text = "quite-another"
	complete := func(claim wire.Answer) (*Site, *home, *node) {
		t.Helper()
		s, h, n := withNode(t, map[string]string{
			"POST claims":      answered(t, claim),
			"POST completions": answered(t, wire.Answer{Issued: &wire.Issued{Binding: &wire.Binding{Credential: "mac1"}}}),
		})
		visit(s.sessions, session{account: h.person.Account, signedIn: true})
		s.submit("/mac/recovery/complete", url.Values{"recovery": {"r1"}, "new": {text}})
		return s, h, n
	}
	for outcome, words := range map[string]string{
		wire.TooSoon: "9 Dec 2026", wire.EvidenceNeeded: "some evidence first", wire.Ended: "That is over",
	} {
		s, h, n := complete(wire.Answer{Outcome: outcome, RetryAt: recoveryIn("").ReadyAt})
		if said := h.currentFlash(paneMac); !said.Bad || !strings.Contains(said.Text, words) {
			t.Errorf("%s: it says %q", outcome, said.Text)
		}
		if _, changed := s.homes.checkPassword(h.person.Account, text); changed || n.was("completions") ||
			len(s.sessions.list) != 1 {
			t.Errorf("%s: something was done: %q", outcome, n.asked)
		}
	}
	s, h, n := complete(wire.Answer{Outcome: wire.Done, Issued: &wire.Issued{Grant: wire.NewSecret("a grant")}})
	if said := h.currentFlash(paneMac); said.Bad || !strings.Contains(said.Text, "yours again") {
		t.Errorf("it says %q", said.Text)
	}
	mac := h.snapshot().mac
	if !n.was("POST", "/recoveries/r1/completions", `"grant":"a grant"`, "MacBook Air") || mac.ID() != "mac1" {
		t.Errorf("the Mac is %q, and asked was %q", mac.ID(), n.asked)
	}
	if _, right := s.homes.checkPassword(h.person.Account, text); !right || len(s.sessions.list) != 0 {
		t.Errorf("the new password is right: %v; %d sessions are left", right, len(s.sessions.list))
	}
	again, err := openHomes(s.homes.dir, 10, s.log)
	if err != nil {
		t.Fatal(err)
	}
	if _, right := again.checkPassword(h.person.Account, text); !right {
		t.Error("it is forgotten by a restart")
	}
}

// The owner may have no device and no phone. Then only the link in the mail stops a deletion.
func TestMailStopsADeletion(t *testing.T) {
	s, h, n := withNode(t, map[string]string{"POST vetoes": answered(t, wire.Answer{Outcome: wire.Done})})
	notice := wire.Notice{Type: wire.NoticeRemovalStarted, Timestamp: time.Now()}
	notice.Data.LinkToken = wire.NewSecret("abcdefgh")
	if !h.addMailForNotice(notice) {
		t.Fatal("there is no mail")
	}
	if page := body(t, ask(s, "GET", "/messages", ours, nil)); !strings.Contains(page, "/messages/stop?token=abcdefgh") {
		t.Errorf("the link isn't there: %s", page)
	}
	s.submit("/messages/stop", url.Values{"token": {"abcdefgh"}})
	if said := h.currentFlash(paneMessages); said.Bad || !n.was("/vetoes", `"link_token":"abcdefgh"`) {
		t.Errorf("%q, asked %q", said.Text, n.asked)
	}
}

// TestMailIsEvidenceForARecovery: only the link in the mail about this recovery is.
func TestMailIsEvidenceForARecovery(t *testing.T) {
	waiting := recoveryIn(wire.RecoveryWaiting)
	s, h, n := withNode(t, map[string]string{
		"POST decisions": answered(t, wire.Answer{Outcome: wire.Done, Recovery: &waiting}),
	})
	notice := wire.Notice{Type: wire.NoticeRecoveryStarted, Timestamp: time.Now(), Data: wire.NoticeData{Recovery: "r1"}}
	if !h.addMailForNotice(notice) || h.addMailForNotice(notice) || len(h.snapshot().mails) != 1 {
		t.Fatalf("mails: %+v", h.snapshot().mails)
	}
	for _, token := range []string{"", "another"} {
		s.submit("/messages/recovery", url.Values{"token": {token}})
		if said := h.currentFlash(paneMessages); !said.Bad || len(n.asked) != 0 {
			t.Errorf("with %q: %q, asked %q", token, said.Text, n.asked)
		}
	}
	s.submit("/messages/recovery", url.Values{"token": {h.snapshot().mails[0].Token}})
	if said := h.currentFlash(paneMessages); said.Bad || !strings.Contains(said.Text, "9 Dec 2026") ||
		!n.was("/recoveries/r1/decisions", `"vouched":"email"`) {
		t.Errorf("with the link's: %q, asked %q", said.Text, n.asked)
	}
}
