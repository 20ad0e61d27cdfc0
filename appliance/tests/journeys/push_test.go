package journeys

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/portal/push"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// pushSite is a site with more portals, which push to a mock of a push service.
type pushSite struct {
	*site.Site
	service *rig.PushService
	sealer  *push.Sender // has the portals' key
	portals []string     // their URLs
	metrics []string     // the address of each portal's metrics
}

func startPushSite(t testing.TB, config site.Config, portals int) *pushSite {
	s := &pushSite{service: rig.StartPushService(t)}
	s.Site = site.Start(t, config)
	table := s.service.Table()
	key, err := push.ReadKeyFile(regexp.MustCompile(`key_file = "(.*)"`).FindStringSubmatch(table)[1])
	rig.Check(t, err)
	s.sealer, err = push.NewSender(push.Config{Key: key, PrivateHosts: []string{s.service.Host}})
	rig.Check(t, err)
	for range portals {
		s.startPushingPortal(table)
	}
	return s
}

// startPushingPortal returns when the portal follows the notices.
func (s *pushSite) startPushingPortal(pushTable string) {
	address, metrics := rig.FreeAddress(s.T), rig.FreeAddress(s.T)
	s.StartConnector(connect.Portal, "frontend", fmt.Sprintf(`listen = %q
metrics_listen = %q
url = %q
company = "ACME"
help = "the help desk"
secret_file = "secret"
%s`, address, metrics, s.PortalURL, pushTable))
	rig.AwaitPort(s.T, address)
	s.portals, s.metrics = append(s.portals, "http://"+address), append(s.metrics, metrics)

	// A subscription that no portal can open makes each of them count, and none of them push.
	for i := 0; s.countPushesAt(metrics, "unreadable") == 0; i++ {
		probe := fmt.Sprintf("probe-%d-%d", len(s.metrics), i)
		s.setPush(probe, s.addWebApp(probe), "not sealed")
		s.beginSignIn(probe)
		if i > 1000 {
			s.T.Fatal("the portal doesn't follow the notices")
		}
	}
}

// addWebApp makes an account with a web app, and returns the app's id.
func (s *pushSite) addWebApp(account string) string {
	key, err := device.NewKey()
	rig.Check(s.T, err)
	_, err = s.Frontend.PutAccount(s.T.Context(), account, wire.NewAccount{})
	rig.Check(s.T, err)
	invitation := s.RequireDone(s.Frontend.Invite(s.T.Context(), account, wire.NewInvitation{})).Issued.Invitation
	app := wire.NewCredential{Device: &wire.Device{PublicKey: key.Public(), Name: "Phone", Platform: wire.PlatformWeb}, Invitation: invitation}
	return s.RequireDone(s.Frontend.AddCredential(s.T.Context(), account, app)).Issued.Binding.Credential
}

func (s *pushSite) setPush(account, deviceID, sealed string) {
	s.RequireDone(s.Frontend.ChangeCredential(s.T.Context(), account, deviceID, wire.CredentialChange{Push: &sealed}))
}

// addSubscribedApp makes an account with a web app that gets pushes.
func (s *pushSite) addSubscribedApp(account string) rig.PushSubscriber {
	id, browser := s.addWebApp(account), s.service.Subscribe(s.sealer.PublicKey())
	sealed, err := s.sealer.Seal(account, id, push.Subscription{Endpoint: browser.Endpoint, P256DH: browser.P256DH, Auth: browser.Auth})
	rig.Check(s.T, err)
	s.setPush(account, id, sealed)
	return browser
}

func (s *pushSite) beginSignIn(account string) *wire.SignIn {
	in, err := s.Frontend.BeginSignIn(s.T.Context(), account, wire.NewSignIn{Purpose: wire.PurposeBrowser})
	rig.Check(s.T, err)
	return in
}

func (s *pushSite) countPushesAt(metrics, outcome string) int {
	answer, err := s.Web.Get("http://" + metrics + "/metrics")
	rig.Check(s.T, err)
	defer answer.Body.Close()
	page, err := io.ReadAll(answer.Body)
	rig.Check(s.T, err)
	found := regexp.MustCompile(`strongroom_portal_pushes_total\{outcome="` + outcome + `"\} (\d+)`).FindSubmatch(page)
	if found == nil {
		s.T.Fatalf("the metrics lack the outcome %s:\n%s", outcome, page)
	}
	count, _ := strconv.Atoi(string(found[1]))
	return count
}

// awaitPushes waits until all portals together have counted an outcome so many times.
func (s *pushSite) awaitPushes(outcome string, want int) {
	s.T.Helper()
	for deadline := time.Now().Add(rig.Patience); ; {
		sum := 0
		for _, metrics := range s.metrics {
			sum += s.countPushesAt(metrics, outcome)
		}
		if sum == want {
			return
		}
		if sum > want || time.Now().After(deadline) {
			s.T.Fatalf("the portals count %d pushes as %s, want %d", sum, outcome, want)
		}
	}
}

type shownPush struct {
	WebPush      int `json:"web_push"`
	Notification struct{ Title, Body, Navigate string }
}

func (s *pushSite) receivePush(browser rig.PushSubscriber) (shown shownPush) {
	s.T.Helper()
	rig.Check(s.T, json.Unmarshal(browser.Decrypt(s.service.Next()), &shown))
	return shown
}

func TestThreePortalsRingOnceForEachSignInAtEveryDoor(t *testing.T) {
	t.Parallel()
	s := startPushSite(t, site.Config{}, 3)
	phone := s.addSubscribedApp("ann")

	doors := []struct {
		says  string
		begin func()
	}{
		{"vpn", func() { s.BeginVPN("ann") }},
		{"browser", func() { s.NewBrowser().EnterPassword("ann") }},
		{"browser", func() { s.NewBrowser().OpenPrompt("ann") }},
		{"Is this you?", func() { s.BeginPlugin("ann") }},
	}
	for _, door := range doors {
		door.begin()
		shown := s.receivePush(phone)
		if shown.WebPush != 8030 || shown.Notification.Navigate != s.PortalURL+"/key/" ||
			!strings.Contains(shown.Notification.Body, door.says) {
			t.Errorf("the push is %+v, and should say %q", shown, door.says)
		}
	}
	s.awaitPushes("sent", len(doors))
	if got := s.service.Requests(); got != len(doors) {
		t.Errorf("%d sign-ins have made %d pushes", len(doors), got)
	}
}

func TestFiftyUnansweredSignInsPushFiveTimes(t *testing.T) {
	t.Parallel()
	s := startPushSite(t, site.Config{}, 1)
	ann, bob := s.addSubscribedApp("ann"), s.addSubscribedApp("bob")
	for i := range 50 {
		s.beginSignIn("ann")
		if i < 5 {
			s.receivePush(ann)
		}
	}
	s.beginSignIn("bob") // notices come in order, so a sixth push of ann would have begun before this one
	s.receivePush(bob)
	s.awaitPushes("sent", 6)
}

func TestEndedSubscriptionIsDeletedAndFailuresAreCounted(t *testing.T) {
	t.Parallel()
	s := startPushSite(t, site.Config{}, 1)
	s.addSubscribedApp("ann")
	hasPush := func() bool { return s.ReadAccount("ann").Credentials[0].Device.HasPush }

	s.service.AnswerNextWith(rig.PushAnswer{Status: 403, Body: `{"reason":"BadJwtToken"}`})
	s.beginSignIn("ann")
	s.awaitPushes("refused", 1)

	s.service.AnswerNextWith(rig.PushAnswer{Status: 429, RetryAfter: "300"})
	throttled := s.beginSignIn("ann")
	for deadline := time.Now().Add(rig.Patience); s.service.Requests() < 2 && time.Now().Before(deadline); {
		s.ReadAccount("ann")
	}
	rig.Check(t, s.Frontend.CancelSignIn(t.Context(), "ann", throttled.ID))
	s.awaitPushes("busy", 1)
	if !hasPush() {
		t.Fatal("a refusal has deleted the subscription")
	}

	s.service.AnswerNextWith(rig.PushAnswer{Status: 410})
	s.beginSignIn("ann")
	s.awaitPushes("gone", 1)
	if hasPush() || s.beginSignIn("ann").Asked {
		t.Error("a subscription that has ended still counts")
	}
}

func TestRecoveryRingsTheDevices(t *testing.T) {
	t.Parallel()
	s := startPushSite(t, site.Config{Policy: func(p *wire.Policy) { p.AllowRecovery = true }}, 1)
	phone := s.addSubscribedApp("ann")
	_, err := s.Frontend.StartRecovery(t.Context(), "ann")
	rig.Check(t, err)
	if shown := s.receivePush(phone); !strings.Contains(shown.Notification.Title, "recovery") {
		t.Errorf("the push is %+v", shown)
	}
}

// BenchmarkSignInToPush measures from the call that begins a sign-in until the push service has the push. Each of 10,000 accounts has
// an app that is subscribed.
func BenchmarkSignInToPush(b *testing.B) {
	const accounts, workers = 10_000, 16
	s := startPushSite(b, site.Config{}, 1)
	var adding sync.WaitGroup
	for worker := range workers {
		adding.Go(func() {
			for i := worker; i < accounts; i += workers {
				s.addSubscribedApp(fmt.Sprint("person-", i))
			}
		})
	}
	adding.Wait()

	var delays []time.Duration
	for b.Loop() {
		start := time.Now()
		s.beginSignIn(fmt.Sprint("person-", len(delays)*7919%accounts))
		delays = append(delays, s.service.Next().ReceivedAt.Sub(start))
	}
	slices.Sort(delays)
	b.ReportMetric(delays[len(delays)/2].Seconds()*1000, "ms-median")
	b.ReportMetric(delays[len(delays)*99/100].Seconds()*1000, "ms-p99")
	b.ReportMetric(delays[len(delays)-1].Seconds()*1000, "ms-max")
}
