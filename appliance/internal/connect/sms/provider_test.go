package sms

import (
	"bytes"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
)

func refuses(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, http.StatusBadRequest) }
}

func TestProviderErrorCodeIsLogged(t *testing.T) {
	for body, want := range map[string]string{
		`{"code": 21606, "message": "` + number + ` can't send", "status": 400}`: `Bad Request, with the error code 21606"`,
		`{"code": "17"}`:                `Bad Request, with the error code 17"`,
		`{"code": ` + code + `}`:        `Bad Request"`,
		`{"code": "000123"}`:            `Bad Request"`,
		`{"code": ` + number[1:] + `}`:  `Bad Request"`,
		`{"code": "` + password + `"}`:  `Bad Request"`,
		`<Code>` + password + `</Code>`: `Bad Request"`,
	} {
		p, _ := provider(t, refuses(body))
		g := gateway(t, p)
		var log bytes.Buffer
		g.Log = hclog.New(&hclog.LoggerOptions{Output: &log})
		expect(t, g, codeFor("ann", number), failed)
		if !strings.HasSuffix(log.String(), want+"\n") || strings.Contains(log.String(), number[1:]) {
			t.Errorf("for %s, the log has %s", body, &log)
		}
	}
}

func TestProviderFailsWhenItRefusesFiveNumbersInARow(t *testing.T) {
	var status atomic.Int64
	p, _ := provider(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) })
	g := gateway(t, p)
	expectReady := func(want bool) {
		t.Helper()
		if err := g.Ready(t.Context()); (err == nil) != want {
			t.Fatalf("the health check says %v", err)
		}
	}
	refuseFourNumbers := func() {
		status.Store(400)
		for i := range 4 {
			expect(t, g, codeFor("ann", nthNumber(i)), failed, failed)
		}
	}
	refuseFourNumbers()
	status.Store(200)
	expect(t, g, codeFor("bob", nthNumber(9)), sent)
	refuseFourNumbers()
	expectReady(true)

	warning := notice("reset.started", number)
	for range 20 { // the warning waits for the repair
		expect(t, g, warning, failed)
		expectReady(false)
	}
	status.Store(200)
	expect(t, g, warning, sent)
	expectReady(true)
}

func TestRefusedMessageIsGivenUp(t *testing.T) {
	refusing, _ := provider(t, refuses(`{"code": 21610}`))
	g, m := gateway(t, refusing), notice("reset.started", number)
	expect(t, g, m, failed, failed, failed, failed, "refused")
	body, _ := wire.Marshal(notice("reset.started", number))
	for try := 1; try <= 5; try++ {
		if err := g.Take(t.Context(), body); (err == nil) != (try == 5) {
			t.Errorf("after try %d, the cluster is told %v", try, err)
		}
	}

	down, _ := provider(t, quotes(503)) // it may take the message later
	expect(t, gateway(t, refusing, down), m, failed, failed, failed, failed, failed, failed, failed)
}

func TestMinutesAreRoundedUp(t *testing.T) {
	p := &Provider{Requests: map[string]Request{"text": {URL: "https://sms.example/?to={to}&text={text}&validity={minutes}"}}}
	for left, want := range map[time.Duration]string{0: "1", 59 * time.Second: "1", 10 * time.Minute: "10", 24 * time.Hour: "240"} {
		m := newTestMessage("text", number)
		m.ExpiresAt = time.Now().Add(left)
		r, err := p.buildRequest(m)
		if err != nil {
			t.Fatal(err)
		}
		if got := r.URL.Query().Get("validity"); got != want {
			t.Errorf("%v are %s minutes, want %s", left, got, want)
		}
	}
}
