package sms

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/hanging"
)

const password, code, number = "hunter2hunter2", "392886", "+12025550123"

// provider counts its requests. Its URL has all secrets.
func provider(t *testing.T, h http.HandlerFunc) (*Provider, *atomic.Int64) {
	var n atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { n.Add(1); h(w, r) }))
	t.Cleanup(server.Close)
	return providerAt(server.URL), &n
}

func providerAt(url string) *Provider {
	return &Provider{Name: "p", Password: wire.NewSecret(password), Requests: map[string]Request{
		"text": {URL: url + "/?p={password}&to={to}&t={text}"},
	}}
}

func takes(http.ResponseWriter, *http.Request) {}

func hangs(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func quotes(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { http.Error(w, "no: "+r.URL.String(), status) }
}

func gateway(t *testing.T, providers ...*Provider) *Gateway {
	var log bytes.Buffer
	g := New(Config{Providers: providers, Countries: Countries{"US", "RU"}, PerHour: 2, TotalPerHour: 100, Log: hclog.New(&hclog.LoggerOptions{Output: &log})})
	t.Cleanup(func() {
		g.transport.CloseIdleConnections()
		for _, secret := range []string{password, code, number[1:]} {
			if strings.Contains(log.String(), secret) {
				t.Errorf("the log has %s:\n%s", secret, &log)
			}
		}
	})
	return g
}

func codeFor(account, to string) wire.Message {
	m := wire.Message{Type: wire.NoticeCodeSend, Timestamp: time.Now(), Data: newTestMessage("text", to)}
	m.Data.Account, m.Data.Text = account, wire.NewSecret(code+" is your code")
	return m
}

func notice(about, to string) wire.Message {
	m := codeFor("ann", to)
	m.Type, m.Data.About = wire.NoticeTextSend, about
	return m
}

func expect(t *testing.T, g *Gateway, m wire.Message, outcomes ...string) {
	t.Helper()
	for i, want := range outcomes {
		if got := g.deliver(t.Context(), m); got != want {
			t.Errorf("try %d for %s: %s, want %s", i+1, m.Data.To.Reveal(), got, want)
		}
	}
}

func TestGatewayFallsBack(t *testing.T) {
	elsewhere, redirected := provider(t, takes)
	for name, h := range map[string]http.HandlerFunc{
		"hangs": hangs, "is down": quotes(503), "refuses the password": quotes(401), "has an error in the body": quotes(200),
		"redirects": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, elsewhere.Requests["text"].URL, http.StatusTemporaryRedirect)
		},
		"speaks no HTTP": func(w http.ResponseWriter, r *http.Request) {
			c, _, _ := http.NewResponseController(w).Hijack()
			fmt.Fprintln(c, r.URL)
			c.Close()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			first, tried := provider(t, h)
			first.Requests["text"] = Request{URL: first.Requests["text"].URL, Success: regexp.MustCompile(headerNamePattern.String())}
			second, got := provider(t, takes)
			g := gateway(t, first, second)
			g.timeout = 3 * time.Second
			expect(t, g, codeFor("ann", number), sent, sent)
			if tried.Load() != 1 || got.Load() != 2 || redirected.Load() != 0 || g.Ready(t.Context()) != nil {
				t.Errorf("the first got %d, the second %d, a third %d", tried.Load(), got.Load(), redirected.Load())
			}
		})
	}
}

// The first connection swallows all that is sent on it from some time on, as after a load balancer's failover.
func TestGatewayReplacesADeadConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h2 http.Protocols
		h2.SetUnencryptedHTTP2(true)
		l := make(pipes)
		server := &http.Server{Handler: http.HandlerFunc(takes), Protocols: &h2}
		go func() { _ = server.Serve(l) }()
		defer server.Close()
		g := gateway(t, providerAt("http://127.0.0.1"))
		var last *mortal
		g.transport.Protocols, g.transport.DialContext = &h2, func(context.Context, string, string) (net.Conn, error) {
			ours, theirs := net.Pipe()
			l <- theirs
			last = &mortal{Conn: ours}
			return last, nil
		}
		expect(t, g, codeFor("ann", number), sent)
		last.dead.Store(true)
		expect(t, g, codeFor("ann", number), failed, sent)
	})
}

type pipes chan net.Conn

func (l pipes) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, io.EOF
}
func (l pipes) Close() error { close(l); return nil }
func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

type mortal struct {
	net.Conn
	dead atomic.Bool
}

func (c *mortal) Write(b []byte) (int, error) {
	if c.dead.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestGatewayDropsWhatCanNeverBeSent(t *testing.T) {
	p, got := provider(t, takes)
	g := gateway(t, p)
	for _, to := range []string{"+18762101234", "+14165550123", "+77012345678", "+41445550167", "x"} { // JM, CA, KZ, CH
		expect(t, g, codeFor("ann", to), otherCountry)
	}
	late, call := codeFor("ann", number), codeFor("ann", number)
	late.Data.ExpiresAt, call.Data.Channel = time.Now().Add(-time.Second), wire.ChannelVoice
	expect(t, g, late, expired)
	expect(t, g, call, notSupported)
	if err := errors.Join(g.Take(t.Context(), []byte("x")), g.Take(t.Context(), []byte(`{"type":"sign-in.begun"}`))); err != nil || got.Load() != 0 {
		t.Errorf("%d were sent: %v", got.Load(), err)
	}
	expect(t, g, codeFor("ann", "+79123456789"), sent)
	expect(t, g, notice("reset.started", "+41445550167"), sent)
}

func TestGatewayLimitsSilenceNoNotice(t *testing.T) {
	p, _ := provider(t, takes)
	g := gateway(t, p)
	for _, account := range []string{"stranger", "ann", "bob"} {
		expect(t, g, codeFor(account, number), sent, sent, overLimit, overLimit)
	}
	expect(t, g, codeFor("eve", number), overLimit)
	expect(t, g, codeFor("ann", "+12025550124"), sent)
	expect(t, g, notice("suspension.started", number), sent, sent, postponed)
	expect(t, g, notice("reset.started", number), sent)
}

func TestGatewayOutageCostsNoCodes(t *testing.T) {
	var status atomic.Int64
	p, _ := provider(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) })
	g, m := gateway(t, p), codeFor("ann", number)
	status.Store(400)
	body, _ := wire.Marshal(m)
	if err := g.Take(t.Context(), body); !errors.Is(err, client.ErrPostponed) || g.Ready(t.Context()) != nil {
		t.Errorf("one refused number: %v, %v", err, g.Ready(t.Context()))
	}
	status.Store(503)
	expect(t, g, m, failed, failed, failed, failed)
	if g.Ready(t.Context()) == nil {
		t.Error("it is ready without a provider")
	}
	status.Store(504) // it may have been sent
	expect(t, g, m, failed, failed, failed, postponed)
	status.Store(200)
	expect(t, g, codeFor("ann", number), sent, sent)
	if err := g.Ready(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestTestShowsAnswersWithoutThePassword(t *testing.T) {
	bad, _ := provider(t, quotes(401))
	good, _ := provider(t, takes)
	var said string
	err := gateway(t, bad, good).Test(t.Context(), "text", number, func(line string) { said += line })
	if got := fmt.Sprint(err); said != "p: taken" || !strings.Contains(got, `401 Unauthorized: "no: /?p=*&to=`) {
		t.Errorf("%s; %s", said, got)
	}
}

func TestNumbersThatHangHoldUpNoOthers(t *testing.T) {
	t.Parallel()
	const deadCarrier = "+1212555"
	ended := make(chan struct{})
	p, _ := provider(t, func(_ http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.FormValue("to"), deadCarrier) {
			<-ended
		}
	})
	g := gateway(t, p)

	var hung sync.WaitGroup
	var numbers atomic.Int64
	defer hung.Wait()
	defer close(ended)
	hanging.CheckOthersArrive(t, func(item hanging.Item) {
		subscriber := fmt.Sprintf("01%02d", numbers.Add(1))
		if hanging.Hangs(item.Name) {
			hung.Go(func() { g.deliver(t.Context(), codeFor(item.Name, deadCarrier+subscriber)) })
		} else if g.deliver(t.Context(), codeFor(item.Name, "+1415555"+subscriber)) == sent {
			item.Arrive()
		}
	})
}
