package journeys

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect/siem"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// denyNewest answers an account's newest sign-in once for each reason. The empty reason is "Don't Allow" alone.
func denyNewest(s *site.Site, account string, phone site.OwnApp, reasons ...string) {
	s.T.Helper()
	x := s.FindNewestSignIn(account, time.Time{})
	for _, reason := range reasons {
		if reason == "" {
			phone.Deny(x)
			continue
		}

		decision, err := phone.Key.Deny(phone.DescribeSignIn(x), reason, time.Now())
		rig.Check(s.T, err)
		phone.OpenApp().PostSigned("decide", site.Object{
			"sign_in": x.ID, "decision": wire.Deny, "reason": reason,
			"time_ms": decision.TimeMS, "signature": decision.Signature,
		}, nil)
	}
}

func TestDenialReachesTheOwnerAndTheSIEMFromEachWayIn(t *testing.T) {
	t.Parallel()
	s, smtp := startMailingSite(t, site.Config{People: []string{"ann", "bob", "cara", "dora"}})
	for _, way := range []struct {
		login, service string
		begin          func(login string)
	}{
		{"ann", "My account", func(login string) { s.NewBrowser().EnterPassword(login).RequireText("devices: Work") }},
		{"bob", "vpn", func(login string) { s.BeginVPN(login) }},
		{"cara", "sudo", func(login string) { s.RunPAM(login, "") }},
		{"dora", "Shop", func(login string) {
			_, err := s.Frontend.BeginSignIn(t.Context(), login, wire.NewSignIn{Purpose: wire.PurposeBrowser, Service: "Shop"})
			rig.Check(t, err)
		}},
	} {
		phone, address := s.InviteOwnApp(way.login, true), way.login+"@mail.example"
		id := s.FindNewestCredential(way.login, wire.KindDevice)
		phone.OpenApp().PostSigned("rename", site.Object{"name": "Work"}, nil)
		label := `"Work" · "Pixel 9" · ` + id[:6]

		for _, reasons := range [][]string{{device.Mistake}, {"", "", device.NotMe}, {"", device.NotMe}} {
			way.begin(way.login)
			denyNewest(s, way.login, phone, reasons...)
		}
		for _, subject := range []string{"was not allowed", "may know your password"} {
			body := smtp.Got(1, address, subject).Body
			if !strings.Contains(body, `Sign-in to: "`+way.service) || !strings.Contains(body, "Answered on: "+label) {
				t.Errorf("%s: the mail is:\n%s", way.service, body)
			}
		}

		// An account's notices come in order, so no mail about a denial follows this one.
		phone.OpenApp().PostSigned("sign-out", site.Object{}, nil)
		if body := smtp.Got(1, address, "device was removed").Body; !strings.Contains(body, label) {
			t.Errorf("%s: the mail about the removal is:\n%s", way.service, body)
		}
		isOther := func(m rig.Mail) bool { return m.Recipients[0] != address || !strings.Contains(m.Body, "Answered on") }
		if mails := slices.DeleteFunc(smtp.All(), isOther); len(mails) != 2 {
			t.Errorf("%s: %d mails are about denials, want one of each kind", way.service, len(mails))
		}
	}

	var denials []string
	for _, e := range s.ReadLogEntries(wire.LogQuery{Operation: "deny-sign-in", Order: "oldest"}) {
		denials = append(denials, siem.NewEvent("origin", e).Denial)
	}
	want := slices.Repeat([]string{"mistake", "denied", "", "not-me", "denied", "not-me"}, 4)
	if !slices.Equal(denials, want) {
		t.Errorf("the SIEM gets %q, want %q", denials, want)
	}
}

func TestDenialIsMailedWhenTheMailboxWorksAgain(t *testing.T) {
	t.Parallel()
	const address = "ann@mail.example"
	s, smtp := startMailingSite(t, site.Config{})
	phone := s.InviteOwnApp("ann", true)
	smtp.Got(1, address, "is set up")

	undo := smtp.Refuse(address, "452 4.2.2 mailbox full")
	s.BeginVPN("ann")
	denyNewest(s, "ann", phone, device.NotMe)
	rig.Eventually(t, func(context.Context) error {
		if !strings.Contains(s.ReadLog("portal"), "isn't mailed yet") {
			return errors.New("the portal hasn't tried to mail")
		}
		return nil
	})

	undo()
	smtp.Got(1, address, "may know your password")
	if mails := smtp.All(); len(mails) != 2 {
		t.Errorf("a denial that comes with its reason needs one mail, but all mails are %v", mails)
	}
}
