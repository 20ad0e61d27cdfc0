package demo

import (
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"strongroom.internal/api/wire"
)

func text(words string) wire.MessageData {
	return wire.MessageData{Channel: wire.ChannelText, Text: wire.NewSecret(words)}
}

func TestMessagesAreTakenApart(t *testing.T) {
	now := time.Now()
	call := wire.MessageData{Channel: wire.ChannelVoice, Digits: wire.NewSecret("1 2 3")}
	for _, c := range []struct {
		name string
		m    message
		want shownMessage
	}{
		{
			"a text",
			message{MessageData: text("123456 is your code.\n\n@example.com #123456")},
			shownMessage{Lines: []string{"123456 is your code.", ""}, Autofill: "@example.com #123456"},
		},
		{
			"a text without a domain",
			message{MessageData: text("123456 is your code.")},
			shownMessage{Lines: []string{"123456 is your code."}},
		},
		{"a call", message{at: now, MessageData: call}, shownMessage{Voice: true, Ringing: true}},
		{
			"a call that was answered",
			message{at: now, answered: true, MessageData: call},
			shownMessage{Voice: true, Spoken: []string{"1", "2", "3"}},
		},
		{"a missed call", message{at: now.Add(-ringDuration), MessageData: call}, shownMessage{Voice: true}},
	} {
		if d := cmp.Diff(c.want, formatMessage(c.m, now), cmpopts.IgnoreFields(shownMessage{}, "At")); d != "" {
			t.Errorf("%s: %s", c.name, d)
		}
	}
}

func TestMapKnowsLand(t *testing.T) {
	for name, at := range map[string][2]float64{
		"Zürich": {8.5, 47.4}, "Nairobi": {36.8, -1.3}, "São Paulo": {-46.6, -23.5}, "Denver": {-105, 39.7},
		"Delhi":         {77, 28.6},
		"Alice Springs": {133.9, -23.7}, "Yakutsk": {129.7, 62}, "Nuuk's inland": {-45, 65},
		"Kyoto": {135.8, 35}, "Birmingham": {-1.9, 52.5},
	} {
		if !isOnLand(at[0], at[1]) {
			t.Errorf("%s is in the sea", name)
		}
	}
	for name, at := range map[string][2]float64{
		"the Atlantic": {-35, 30}, "the Pacific": {-150, 0}, "the Indian Ocean": {75, -20},
		"the Black Sea": {34, 43.5}, "Hudson Bay": {-85, 60},
	} {
		if isOnLand(at[0], at[1]) {
			t.Errorf("%s is land", name)
		}
	}
	for _, outlines := range []map[string][]float64{world.Lands, world.Seas} {
		for name, outline := range outlines {
			if len(outline)%2 != 0 || len(outline) < 6 {
				t.Errorf("the outline of %s has %d numbers", name, len(outline))
			}
		}
	}
}

// TestMapIsMarkup for any place, also at the edges of the world and with a name that is no markup.
func TestMapIsMarkup(t *testing.T) {
	for _, p := range []wire.Place{
		{Label: "Zürich, Switzerland", Latitude: 47.4, Longitude: 8.5, AccuracyKM: 20},
		{Latitude: 90, Longitude: 180, AccuracyKM: 1e6},
		{Latitude: -90, Longitude: -180},
		{Label: `"><script>alert(1)</script>`},
	} {
		drawn := string(drawMap(&p))
		for d := xml.NewDecoder(strings.NewReader(drawn)); ; {
			token, err := d.Token()
			if err == io.EOF {
				break
			}
			if err != nil {
				t.Errorf("%+v: %v", p, err)
				break
			}
			if e, ok := token.(xml.StartElement); ok && e.Name.Local == "script" {
				t.Errorf("%+v: a script", p)
			}
		}
		if !strings.Contains(drawn, "approximate") || len(drawn) > 40_000 {
			t.Errorf("%+v: %d bytes", p, len(drawn))
		}
	}
}

func TestWatchersHearWhatChanges(t *testing.T) {
	var h home
	changes, end, ok := h.watchPanes()
	if !ok {
		t.Fatal("nobody may watch")
	}
	h.notifyChanged(panePhone, paneMac)
	if a, b := <-changes, <-changes; a != panePhone || b != paneMac {
		t.Errorf("changed: %s, %s", a, b)
	}
	for range 100 { // nobody reads, and nobody waits for that
		h.notifyChanged(paneMac)
	}
	end()
	if len(h.watchers) != 0 {
		t.Error("it watches still")
	}
	for range maxWatchers {
		if _, _, ok := h.watchPanes(); !ok {
			t.Fatal("too few may watch")
		}
	}
	if _, _, ok := h.watchPanes(); ok {
		t.Error("too many watch")
	}
}

func TestWhatAHomeRemembersIsBounded(t *testing.T) {
	s, h := newSite(t)
	notice := answered(t, wire.Notice{Data: wire.NoticeData{Account: h.person.Account}})
	message := answered(t, wire.Message{Type: wire.NoticeTextSend, Data: wire.MessageData{Account: h.person.Account}})
	for range 100 {
		if err := errors.Join(s.handleNotice(t.Context(), []byte(notice)), s.handlePhoneMessage(t.Context(), []byte(message))); err != nil {
			t.Fatal(err)
		}
		h.recordAPICall("GET", "/livez")
	}
	if len(h.snapshot().notices) != maxNotices || len(h.snapshot().messages) != maxMessages || len(h.snapshot().calls) != maxCalls {
		t.Errorf("%d notices, %d messages, %d calls", len(h.snapshot().notices), len(h.snapshot().messages), len(h.snapshot().calls))
	}
	if newest := h.snapshot().messages[maxMessages-1]; newest.id != 100 {
		t.Errorf("the newest is %d", newest.id)
	}
}

// TestNoticesHaveWords: people read no type of a notice and no kind of a credential.
func TestNoticesHaveWords(t *testing.T) {
	for _, c := range []struct{ kind, of, mode, words string }{
		{wire.NoticeCredentialAdded, wire.KindDevice, "", "A trusted device was added"},
		{wire.NoticeCredentialRemoved, wire.KindAuthenticator, "", "An authenticator app was removed"},
		{wire.NoticeProtectionOn, "", wire.ProtectionTwoStep, "Two-step verification was turned on"},
		{wire.NoticeProtectionOn, "", wire.ProtectionTwoFactor, "Two-factor authentication was turned on"},
	} {
		if got := describeNotice(wire.Notice{Type: c.kind, Data: wire.NoticeData{Kind: c.of, Mode: c.mode}}); got != c.words {
			t.Errorf("%s: %q, want %q", c.kind, got, c.words)
		}
	}
}

// TestTextsWithoutACodeArrive: a text message without a code is in the inbox, and confirms no phone.
func TestTextsWithoutACodeArrive(t *testing.T) {
	s, h := newSite(t)
	for _, kind := range []string{wire.NoticeTextSend, "another.kind"} {
		m := text("Somebody recovers your account.")
		m.Account, m.Phone = h.person.Account, "p1"
		if err := s.handlePhoneMessage(t.Context(), []byte(answered(t, wire.Message{Type: kind, Data: m}))); err != nil {
			t.Fatal(err)
		}
	}
	if list := h.snapshot().messages; len(list) != 1 {
		t.Errorf("the inbox has %+v", list)
	}
	done := make(chan struct{})
	close(done)
	if code := h.awaitTextedCode("p1", done); code != "" {
		t.Errorf("the code is %q", code)
	}
}
