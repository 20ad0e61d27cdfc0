package demo

import (
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

// TestMailOfProtection is written once for a notice that comes twice, is kept with the home, and is bounded.
func TestMailOfProtection(t *testing.T) {
	s, h := newSite(t)
	at := time.Unix(1767225600, 0).UTC()
	const token = "abcdefghijklmnopabcdefghijklmnop"
	on := wire.Notice{Type: wire.NoticeProtectionOn, Timestamp: at}
	on.Data.LinkToken, on.Data.ExpiresAt = wire.NewSecret(token), at.AddDate(0, 0, 14)
	if !h.addMailForNotice(on) || h.addMailForNotice(on) || h.addMailForNotice(wire.Notice{Type: wire.NoticeCredentialAdded, Timestamp: at}) {
		t.Errorf("the mails are %d", len(h.snapshot().mails))
	}
	if !h.addMailForNotice(wire.Notice{Type: wire.NoticeProtectionOff, Timestamp: at.Add(time.Hour)}) {
		t.Error("there is no mail when it is turned off")
	}
	if err := s.homes.save(h); err != nil {
		t.Fatal(err)
	}
	again, err := openHomes(s.homes.dir, 10, s.log)
	if err != nil {
		t.Fatal(err)
	}
	if kept := again.findByCookie(ours).snapshot().mails; len(kept) != 2 || kept[0].Token != token || !kept[1].Off {
		t.Errorf("kept: %+v", kept)
	}
	page := body(t, ask(s, "GET", "/messages", ours, nil))
	off, link := strings.Index(page, "authentication is off"), strings.Index(page, "/messages/undo?token="+token)
	if off < 0 || link < off {
		t.Errorf("the newest is not first, or the link is not there: %s", page)
	}
	for i := range 2 * maxMails {
		h.addMailForNotice(wire.Notice{Type: wire.NoticeProtectionOff, Timestamp: at.AddDate(0, 0, i)})
	}
	if len(h.snapshot().mails) != maxMails {
		t.Errorf("%d mails are kept", len(h.snapshot().mails))
	}
}

// TestLinkIsFollowedByPeople: to look at it does nothing, and what stands in it is text.
func TestLinkIsFollowedByPeople(t *testing.T) {
	s, _ := newSite(t)
	page := body(t, ask(s, "GET", "/messages/undo?token=%22%3E%3Cscript%3E", ours, nil))
	if strings.Contains(page, `"><script>`) || !strings.Contains(page, `action="/messages/undo"`) {
		t.Error(page)
	}
	for _, none := range []string{"/messages/undo", "/messages/undo?token=" + strings.Repeat("x", maxToken+1)} {
		if got := ask(s, "GET", none, ours, nil); got.Header.Get("Location") != "/messages" {
			t.Errorf("%.30s: %d", none, got.StatusCode)
		}
	}
}
