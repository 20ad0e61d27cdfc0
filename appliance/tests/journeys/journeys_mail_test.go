package journeys

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// startMailingSite runs a site whose portal mails the notices.
func startMailingSite(t *testing.T, config site.Config) (*site.Site, *rig.MailServer) {
	t.Helper()
	smtp := rig.StartMailServer(t)
	secret := "whsec_" + base64.StdEncoding.EncodeToString([]byte(rig.Secret))
	config.PortalKeys = fmt.Sprintf("webhook_secret_file = %q", rig.Write(t, t.TempDir()+"/webhook.secret", secret))
	config.PortalTables = func(*rig.Directory) string { return smtp.Table(smtp.SMTPS) }

	s := site.Start(t, config)
	_, err := s.Operator.PutWebhook(t.Context(), site.Tenant, "frontend", wire.Webhook{
		URL: s.PortalURL + "/notices", Secret: wire.NewSecret(secret),
	})
	rig.Check(t, err)
	return s, smtp
}

func TestMailsComeOnlyWithAReason(t *testing.T) {
	t.Parallel()
	s, smtp := startMailingSite(t, site.Config{NeedsCode: true})

	link := s.Invite("ann")
	s.NewBrowser().OpenLink(link) // and the window is closed
	qrCode := s.NewBrowser().OpenLink(link)
	synced := site.NewPasskey()
	synced.Flags |= passkeytest.Eligible | passkeytest.BackedUp
	qrCode.EnterFirstCode(qrCode.ScanSeed()).Submit("/backup-codes", nil).CreatePasskey(synced).RequireText("You are all set")

	synced.Counter = 50
	s.SignInWithPasskey("ann", synced)
	synced.Counter = 10 // on another device
	thief := s.SignInWithPasskey("ann", synced)
	thief.ChangeAccount(site.Fields{"do": "add-app"})
	planted := thief.ChangeAccount(site.Fields{"do": "add-app"}).ScanSeed()
	codes := thief.ChangeAccount(site.Fields{"do": "add-backup-codes"}).ReadBackupCodes()
	for _, code := range append([]string{planted.NextCode()}, codes...) {
		if reply := s.JoinWiFi("ann", rig.Password+","+code); !reply.IsAccept() {
			t.Fatalf("a code gets %v", reply)
		}
	}

	const ann = "ann@mail.example"
	last := smtp.Got(1, ann, "last backup code")
	if !strings.Contains(last.Body, "None is left") || last.Link() != s.PortalURL+"/" {
		t.Errorf("the mail about the last code is:\n%s", last.Body)
	}
	if enrolled := smtp.Got(1, ann, "is set up"); strings.Contains(enrolled.Body, "change your password") {
		t.Errorf("the mail about the enrolment warns:\n%s", enrolled.Body)
	}
	got := map[string]int{}
	for _, m := range smtp.All() { // the notices of an account come in order
		got[strings.TrimPrefix(m.Header["Subject"], "ACME: ")]++
	}
	want := map[string]int{
		"two-factor sign-in is set up": 1, "a set of backup codes was added": 1, "an authenticator was added": 1,
		"a backup code was used": 9, "your last backup code was used": 1,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the subjects differ (-want +got):\n%s", diff)
	}
}

// checkEnrolmentNotices is for the factors that an invitation adds at once.
func checkEnrolmentNotices(s *site.Site, name string) {
	s.EnrolPasskey(s.Invite(name))
	s.InviteOwnApp(name+"-phone", false)
	for _, want := range []wire.NoticeData{
		{Account: name, Kind: wire.KindPasskey, First: true},
		{Account: name, Kind: wire.KindBackupCodes, WithFirst: true},
		{Account: name + "-phone", Kind: wire.KindDevice, First: true},
	} {
		got := s.Notices.Await(func(n wire.Notice) bool {
			return n.Type == wire.NoticeCredentialAdded && n.Data.Account == want.Account && n.Data.Kind == want.Kind
		}).Data
		if got.First != want.First || got.WithFirst != want.WithFirst {
			s.T.Errorf("the notice is %+v, want %+v", got, want)
		}
	}
}
