package push

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"strongroom.internal/tests/hanging"
	"strongroom.internal/tests/rig"
)

// pushRig is a sender with one subscription at a mock of a push service.
type pushRig struct {
	service *rig.PushService
	sender  *Sender
	browser rig.PushSubscriber
}

func newPushRig(t *testing.T) pushRig {
	service := rig.StartPushService(t)
	sender := newTestSender(t, Config{PrivateHosts: []string{service.Host}, Authorities: service.Authorities()})
	return pushRig{service, sender, service.Subscribe(sender.PublicKey())}
}

func (r pushRig) send(ctx context.Context, life time.Duration) result {
	to := Subscription{Endpoint: r.browser.Endpoint, P256DH: r.browser.P256DH, Auth: r.browser.Auth}
	return r.sender.send(ctx, to, message{text: []byte("hello"), expiresAt: time.Now().Add(life)})
}

func TestPushArrivesEncryptedUrgentAndWithItsLife(t *testing.T) {
	r := newPushRig(t)
	if got := r.send(t.Context(), 10*time.Minute); got.outcome != outcomeSent {
		t.Fatalf("%s: %v", got.outcome, got.err)
	}
	push := r.service.Next()
	ttl, _ := strconv.Atoi(push.Header.Get("TTL"))
	if text := r.browser.Decrypt(push); string(text) != "hello" || ttl < 540 || ttl > 600 {
		t.Errorf("%q with a TTL of %d", text, ttl)
	}
	if push.Header.Get("Urgency") != "high" || push.Header.Get("Topic") != "" {
		t.Errorf("the header is %v", push.Header)
	}
	for _, life := range []time.Duration{0, 90 * 24 * time.Hour} {
		if got := r.send(t.Context(), life); got.outcome != outcomeSent {
			t.Errorf("a life of %v: %v", life, got.err)
		}
	}
}

func TestEachAnswerOfAPushServiceHasItsOutcome(t *testing.T) {
	elsewhere := rig.StartPushService(t)
	const life = time.Hour
	for name, c := range map[string]struct {
		answer   rig.PushAnswer
		want     outcome
		requests int
		says     string
	}{
		"202":            {rig.PushAnswer{Status: 202}, outcomeSent, 1, ""},
		"404":            {rig.PushAnswer{Status: 404, Body: `{"errno":102}`}, outcomeGone, 1, "errno 102"},
		"410":            {rig.PushAnswer{Status: 410, Body: `{"reason":"Unregistered"}`}, outcomeGone, 1, "Unregistered"},
		"406 of Windows": {rig.PushAnswer{Status: 406, RetryAfter: "1"}, outcomeSent, 2, ""},
		"429":            {rig.PushAnswer{Status: 429, RetryAfter: "2"}, outcomeSent, 2, ""},
		"500":            {rig.PushAnswer{Status: 500}, outcomeSent, 2, ""},
		"503":            {rig.PushAnswer{Status: 503, RetryAfter: "soon"}, outcomeSent, 2, ""},
		"429 for long":   {rig.PushAnswer{Status: 429, RetryAfter: "7200"}, outcomeBusy, 1, "429"},
		"503 until then": {rig.PushAnswer{Status: 503, RetryAfter: time.Now().Add(2 * life).UTC().Format(http.TimeFormat)}, outcomeBusy, 1, "503"},
		"400":            {rig.PushAnswer{Status: 400, Body: `{"reason":"BadWebPushTopic"}`}, outcomeRefused, 1, "BadWebPushTopic"},
		"401":            {rig.PushAnswer{Status: 401, Body: `{"errno":109}`}, outcomeRefused, 1, "errno 109"},
		"403":            {rig.PushAnswer{Status: 403, Body: `{"reason":"no such /push/ID"}`}, outcomeRefused, 1, "403"},
		"413":            {rig.PushAnswer{Status: 413}, outcomeRefused, 1, "413"},
		"redirect":       {rig.PushAnswer{Status: 307, Location: elsewhere.NewEndpoint("key")}, outcomeRefused, 1, "307"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newPushRig(t)
			r.service.AnswerNextWith(c.answer)
			start := time.Now()
			got := r.send(t.Context(), life)
			if got.outcome != c.want || r.service.Requests() != c.requests || elsewhere.Connections() != 0 {
				t.Errorf("%s after %d requests: %v", got.outcome, r.service.Requests(), got.err)
			}
			if got.err != nil && (!strings.Contains(got.err.Error(), c.says) || strings.Contains(got.err.Error(), "/push/")) {
				t.Errorf("the error is %q", got.err)
			}
			if seconds, _ := strconv.Atoi(c.answer.RetryAfter); c.want == outcomeSent && time.Since(start) < time.Duration(seconds)*time.Second {
				t.Errorf("it has tried again before Retry-After")
			}
		})
	}
}

func TestMockRefusesAnotherVAPIDKey(t *testing.T) {
	r := newPushRig(t)
	r.sender = newTestSender(t, Config{PrivateHosts: []string{r.service.Host}, Authorities: r.service.Authorities()})
	if got := r.send(t.Context(), time.Minute); got.outcome != outcomeRefused || !strings.Contains(got.err.Error(), "VapidPkHashMismatch") {
		t.Errorf("%s: %v", got.outcome, got.err)
	}
}

func TestRetriesEndWithTheSignIn(t *testing.T) {
	r := newPushRig(t)
	r.service.AnswerNextWith(rig.PushAnswer{Status: 429, RetryAfter: "600"})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := r.send(ctx, time.Hour); got.outcome != outcomeBusy || r.service.Requests() != 1 {
		t.Errorf("%s after %d requests", got.outcome, r.service.Requests())
	}
}

func TestServiceOutOfReachIsReportedWithoutTheEndpoint(t *testing.T) {
	r := newPushRig(t)
	r.sender = newTestSender(t, Config{PrivateHosts: []string{r.service.Host}}) // it doesn't trust the certificate
	if got := r.send(t.Context(), time.Second); got.outcome != outcomeUnreachable || strings.Contains(got.err.Error(), "/push/") {
		t.Errorf("%s: %v", got.outcome, got.err)
	}
	if failures := r.sender.Probe(t.Context()); len(failures) != 1 || !strings.Contains(failures[0].Error(), r.service.Host) {
		t.Errorf("the probe reports %v", failures)
	}
}

func TestHostThatLeftTheListGetsNoPush(t *testing.T) {
	r := newPushRig(t)
	r.sender = newTestSender(t, Config{Key: r.sender.key, Hosts: []string{"push.acme.example"}, Authorities: r.service.Authorities()})
	if got := r.send(t.Context(), time.Minute); !errors.Is(got.err, ErrHostNotListed) || r.service.Connections() != 0 {
		t.Errorf("%s after %d connections: %v", got.outcome, r.service.Connections(), got.err)
	}
}

func TestOnlyPrivateHostsAreReachedAtPrivateAddresses(t *testing.T) {
	service := rig.StartPushService(t)
	client := newHTTPClient(Config{Authorities: service.Authorities()}, allowedHosts{public: []string{"localhost"}})
	_, err := client.Head("https://" + strings.Replace(service.Host, "127.0.0.1", "localhost", 1))
	if !errors.Is(err, errPrivateAddress) || service.Connections() != 0 {
		t.Errorf("%d connections: %v", service.Connections(), err)
	}
}

// startProxy runs a proxy that leads each tunnel to one address, and reports what it was asked for.
func startProxy(t *testing.T, target string) (address string, asked <-chan *http.Request) {
	requests := make(chan *http.Request, 10)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r
		far, err := net.Dial("tcp", target)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer far.Close()
		near, _, _ := http.NewResponseController(w).Hijack()
		defer near.Close()
		_, _ = io.WriteString(near, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(near, far) }()
		_, _ = io.Copy(far, near)
	}))
	t.Cleanup(proxy.Close)
	return proxy.Listener.Addr().String(), requests
}

func TestPushGoesThroughTheProxy(t *testing.T) {
	r := newPushRig(t)
	address, asked := startProxy(t, r.service.Host)
	proxy, err := ParseProxy("portal:secret@" + address)
	rig.Check(t, err)
	r.sender = newTestSender(t, Config{Key: r.sender.key, Hosts: []string{"push.example.com"}, Proxy: proxy, Authorities: r.service.Authorities()})
	r.browser.Endpoint = strings.Replace(r.browser.Endpoint, r.service.Host, "push.example.com", 1)

	if got := r.send(t.Context(), time.Minute); got.outcome != outcomeSent {
		t.Fatalf("%s: %v", got.outcome, got.err)
	}
	if request := <-asked; request.Host != "push.example.com:443" || request.Header.Get("Proxy-Authorization") == "" {
		t.Errorf("the proxy was asked for %s with %v", request.Host, request.Header)
	}
	if failures := r.sender.Probe(t.Context()); len(failures) != 0 {
		t.Errorf("the probe reports %v", failures)
	}
}

func TestVAPIDTokenIsKeptForAnHourAndRenewedWithinADay(t *testing.T) {
	tokens := &newTestSender(t, Config{Hosts: DefaultHosts}).tokens
	start := time.Now()
	after := func(d time.Duration, origin string) string {
		header, err := tokens.authorizationFor(origin, start.Add(d))
		rig.Check(t, err)
		return header
	}
	first := after(0, "https://a.example")
	if after(time.Hour, "https://a.example") != first {
		t.Error("it is renewed within an hour")
	}
	if after(time.Hour, "https://b.example") == first || after(tokenLife/2, "https://a.example") == first {
		t.Error("it is kept for another service, or for too long")
	}
}

func TestPushesThatHangHoldUpNoOthers(t *testing.T) {
	t.Parallel()
	r := newPushRig(t)
	dead := r
	dead.browser = r.service.Subscribe(r.sender.PublicKey())
	r.service.HangAt(dead.browser.Endpoint)

	var hung sync.WaitGroup
	defer hung.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	hanging.CheckOthersArrive(t, func(item hanging.Item) {
		if hanging.Hangs(item.Name) {
			hung.Go(func() { dead.send(ctx, time.Minute) })
		} else if r.send(ctx, time.Minute).outcome == outcomeSent {
			r.service.Next()
			item.Arrive()
		}
	})
}
