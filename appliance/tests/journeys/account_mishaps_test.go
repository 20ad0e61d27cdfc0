package journeys

import (
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestMyAccountWarnsOfALostPhonesBackupCodesUntilTheyAreReplaced(t *testing.T) {
	t.Parallel()
	const warning = "Were your backup codes saved on"
	s := site.Start(t, site.Config{})

	for login, do := range map[string]string{"ann": "lost", "bob": "suspend"} {
		_, codes := s.EnrolApp(s.Invite(login))
		b := s.SignInWithCode(login, codes[0])
		b.ChangeAccount(site.Fields{"do": "add-device"}).ScanDeviceCode()
		id := s.FindNewestCredential(login, wire.KindDevice)
		b.Get("/").Submit("/change", site.Fields{"do": "lost", "id": id}).RequireText("Your backup codes go on working")
		if b.Get("/").Shows(warning) {
			t.Errorf("%s is warned before a loss", login)
		}

		s.Clock.Advance(2 * time.Second)
		b.ChangeAccount(site.Fields{"do": do, "id": id}).RequireText(warning).Reload().RequireText(warning)

		b.ChangeAccount(site.Fields{"do": "add-backup-codes"})
		if b.Get("/").RequireName("account").Shows(warning) || s.JoinWiFi(login, rig.Password+","+codes[1]).IsAccept() {
			t.Errorf("%s has new codes, but the warning or an old code is left", login)
		}
	}
}

func TestEnrolmentGoesOnAfterASecondTabHasReplacedItsQRCode(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	b, link := s.NewBrowser(), s.Invite("ann")
	first := b.OpenLink(link)
	b.OpenLink(link)

	third := first.EnterFirstCode(first.ScanSeed()).RequireText("delete that entry").Submit("/invitation", nil)
	third.EnterFirstCode(third.ScanSeed()).RequireText("Your app is set up")
	first.Reload().RequireName("note") // the invitation is used
}
