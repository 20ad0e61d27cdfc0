package tests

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
	"strongroom.internal/tests/rig"
)

// pushSite is a site with more portals, which push to a mock of a push service.
type pushSite struct {
	*site
	service *rig.PushService
	sealer  *push.Sender // has the portals' key
	portals []string     // their URLs
	metrics []string     // the address of each portal's metrics
}

func startPushSite(t testing.TB, config siteConfig, portals int) *pushSite {
	s := &pushSite{service: rig.StartPushService(t)}
	s.site = startSite(t, config)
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
	address, metrics := rig.FreeAddress(s.t), rig.FreeAddress(s.t)
	s.startConnector(connect.Portal, "frontend", fmt.Sprintf(`listen = %q
metrics_listen = %q
url = %q
company = "ACME"
help = "the help desk"
secret_file = "secret"
%s`, address, metrics, s.portalURL, pushTable))
	rig.AwaitPort(s.t, address)
	s.portals, s.metrics = append(s.portals, "http://"+address), append(s.metrics, metrics)

	// A subscription that no portal can open makes each of them count, and none of them push.
	for i := 0; s.countPushesAt(metrics, "unreadable") == 0; i++ {
		probe := fmt.Sprintf("probe-%d-%d", len(s.metrics), i)
		s.setPush(probe, s.addWebApp(probe), "not sealed")
		s.beginSignIn(probe)
		if i > 1000 {
			s.t.Fatal("the portal doesn't follow the notices")
		}
	}
}

// addWebApp makes an account with a web app, and returns the app's id.
func (s *pushSite) addWebApp(account string) string {
	key, err := device.NewKey()
	rig.Check(s.t, err)
	_, err = s.frontend.PutAccount(s.t.Context(), account, wire.NewAccount{})
	rig.Check(s.t, err)
	invitation := s.requireDone(s.frontend.Invite(s.t.Context(), account, wire.NewInvitation{})).Issued.Invitation
	app := wire.NewCredential{Device: &wire.Device{PublicKey: key.Public(), Name: "Phone", Platform: wire.PlatformWeb}, Invitation: invitation}
	return s.requireDone(s.frontend.AddCredential(s.t.Context(), account, app)).Issued.Binding.Credential
}

func (s *pushSite) setPush(account, deviceID, sealed string) {
	s.requireDone(s.frontend.ChangeCredential(s.t.Context(), account, deviceID, wire.CredentialChange{Push: &sealed}))
}

// addSubscribedApp makes an account with a web app that gets pushes.
func (s *pushSite) addSubscribedApp(account string) rig.PushSubscriber {
	id, browser := s.addWebApp(account), s.service.Subscribe(s.sealer.PublicKey())
	sealed, err := s.sealer.Seal(account, id, push.Subscription{Endpoint: browser.Endpoint, P256DH: browser.P256DH, Auth: browser.Auth})
	rig.Check(s.t, err)
	s.setPush(account, id, sealed)
	return browser
}

func (s *pushSite) beginSignIn(account string) *wire.SignIn {
	in, err := s.frontend.BeginSignIn(s.t.Context(), account, wire.NewSignIn{Purpose: wire.PurposeBrowser})
	rig.Check(s.t, err)
	return in
}

func (s *pushSite) countPushesAt(metrics, outcome string) int {
	answer, err := s.web.Get("http://" + metrics + "/metrics")
	rig.Check(s.t, err)
	defer answer.Body.Close()
	page, err := io.ReadAll(answer.Body)
	rig.Check(s.t, err)
	found := regexp.MustCompile(`strongroom_portal_pushes_total\{outcome="` + outcome + `"\} (\d+)`).FindSubmatch(page)
	if found == nil {
		s.t.Fatalf("the metrics lack the outcome %s:\n%s", outcome, page)
	}
	count, _ := strconv.Atoi(string(found[1]))
	return count
}

// awaitPushes waits until all portals together have counted an outcome so many times.
func (s *pushSite) awaitPushes(outcome string, want int) {
	s.t.Helper()
	for deadline := time.Now().Add(rig.Patience); ; {
		sum := 0
		for _, metrics := range s.metrics {
			sum += s.countPushesAt(metrics, outcome)
		}
		if sum == want {
			return
		}
		if sum > want || time.Now().After(deadline) {
			s.t.Fatalf("the portals count %d pushes as %s, want %d", sum, outcome, want)
		}
	}
}

type shownPush struct {
	WebPush      int `json:"web_push"`
	Notification struct{ Title, Body, Navigate string }
}

func (s *pushSite) receivePush(browser rig.PushSubscriber) (shown shownPush) {
	s.t.Helper()
	rig.Check(s.t, json.Unmarshal(browser.Decrypt(s.service.Next()), &shown))
	return shown
}

func TestThreePortalsRingOnceForEachSignInAtEveryDoor(t *testing.T) {
	t.Parallel()
	s := startPushSite(t, siteConfig{}, 3)
	phone := s.addSubscribedApp("ann")

	doors := []struct {
		says  string
		begin func()
	}{
		{"vpn", func() { s.beginVPN("ann") }},
		{"browser", func() { s.newBrowser().enterPassword("ann") }},
		{"browser", func() { s.newBrowser().openPrompt("ann") }},
		{"Is this you?", func() { s.beginPlugin("ann") }},
	}
	for _, door := range doors {
		door.begin()
		shown := s.receivePush(phone)
		if shown.WebPush != 8030 || shown.Notification.Navigate != s.portalURL+"/key/" || !strings.Contains(shown.Notification.Body, door.says) {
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
	s := startPushSite(t, siteConfig{}, 1)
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
	s := startPushSite(t, siteConfig{}, 1)
	s.addSubscribedApp("ann")
	hasPush := func() bool { return s.readAccount("ann").Credentials[0].Device.HasPush }

	s.service.AnswerNextWith(rig.PushAnswer{Status: 403, Body: `{"reason":"BadJwtToken"}`})
	s.beginSignIn("ann")
	s.awaitPushes("refused", 1)

	s.service.AnswerNextWith(rig.PushAnswer{Status: 429, RetryAfter: "300"})
	throttled := s.beginSignIn("ann")
	for deadline := time.Now().Add(rig.Patience); s.service.Requests() < 2 && time.Now().Before(deadline); {
		s.readAccount("ann")
	}
	rig.Check(t, s.frontend.CancelSignIn(t.Context(), "ann", throttled.ID))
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
	s := startPushSite(t, siteConfig{policy: func(p *wire.Policy) { p.AllowRecovery = true }}, 1)
	phone := s.addSubscribedApp("ann")
	_, err := s.frontend.StartRecovery(t.Context(), "ann")
	rig.Check(t, err)
	if shown := s.receivePush(phone); !strings.Contains(shown.Notification.Title, "recovery") {
		t.Errorf("the push is %+v", shown)
	}
}

// BenchmarkSignInToPush measures from the call that begins a sign-in until the push service has the push. Each of 10,000 accounts has
// an app that is subscribed.
func BenchmarkSignInToPush(b *testing.B) {
	const accounts, workers = 10_000, 16
	s := startPushSite(b, siteConfig{}, 1)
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
