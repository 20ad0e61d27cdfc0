//go:build e2e && !race

package browser

import (
	"encoding/base32"
	"net/url"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestJourneysInChromium(t *testing.T) {
	t.Parallel()
	walkJourneys(chromium.Start(t, "de"))
}

// walkJourneys follows ann through a portal without a directory, and bob into the app with a link that two mail filters
// have rewritten.
func walkJourneys(c *chromium.Browser) {
	s := site.Start(c.T, site.Config{PortalWithoutLDAP: true, NeedsCode: true, PortalTables: site.AllowSelfService})
	w := c.NewWindow()
	w.Open(s.PortalURL)
	w.See("home", "I have an invitation")
	w.Open(s.Invite("ann"))
	w.See("invitation", "You can add a passkey afterwards")
	w.Click("#begin")
	seed, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(strings.Join(strings.Fields(w.Read("#seed")), ""))
	rig.Check(c.T, err)
	w.See("qr-code", "The sixth digit")
	w.Fill("#code", (&site.App{Clock: s.Clock, Seed: seed}).NextCode())
	w.UseElement("#code", `e.dispatchEvent(new Event("input")), "typed"`)
	w.See("backup-codes", "I have saved them")
	w.Click("#done")
	w.See("next-passkey", "Not now")
	w.Click("#create")
	w.See("enrolled", "You are all set")

	w.Open(s.PortalURL + s.SignRequest("ann", time.Now()))
	w.Click("#choose-code")
	w.See("prompt", "You are signing in to")
	if service := w.Read("#service strong"); service != "Wiki" {
		c.T.Errorf("the prompt names %q", service)
	}
	w.Click("#my-account")
	w.Read("main:not(:has(#service))")
	w.Click("#use-passkey")
	w.See("account-from-prompt", "Continue to")
	if back := w.Read("main"); !strings.Contains(back, "Wiki") {
		c.T.Errorf("the way back doesn't name the application: %s", back)
	}
	w.Unfold("#add")
	w.Click("#add-backup-codes")
	w.See("question", "Replace your backup codes?")

	page, fragment, _ := strings.Cut(s.Invite("bob"), "#")
	proofpoint := "https://urldefense.com/v3/__" + page + "*" + fragment + "__;Iw!!AbC!dEf$"
	w.Open(s.PortalURL + "/key/")
	w.Click("#paste")
	w.Fill("#link", "https://eur03.safelinks.protection.outlook.com/?url="+url.QueryEscape(proofpoint)+"&reserved=0")
	w.Click("#use-link")
	w.Click("#set-up")
	if file := w.UseElement("#save", "e.download"); file != "ACME bob backup-codes.txt" {
		c.T.Errorf("the app saves its backup codes as %q", file)
	}
	if codes := s.Notices.Await(func(n wire.Notice) bool {
		return n.Data.Account == "bob" && n.Data.Kind == wire.KindBackupCodes
	}); !codes.Data.WithFirst {
		c.T.Errorf("the app's backup codes are no part of its enrolment: %+v", codes.Data)
	}
}
