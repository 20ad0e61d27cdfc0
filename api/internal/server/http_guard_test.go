package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/quota"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

func TestARoleMayDoWhatTheRowSaysAndNothingElse(t *testing.T) {
	r := newRig(t)
	fill := strings.NewReplacer("{account}", "alice", "{tenant}", "roles", "{id}", "n9", "{tree}", "2026",
		"{path...}", "0/000", "{entry}", "0", "{destination}", "gateway")
	for identity, role := range map[string]roles{
		"tenant/roles/frontend/web": verifier | enroller, "tenant/roles/helpdesk/hugo": helpdesk, "operator/olga": operator | officer,
		"auditor/ada": auditor, "monitor/pager": monitor, "node/n2": member, "": anybody,
	} {
		c := r.raw(t, identity)
		for _, o := range allOperations() {
			method := o.method()
			if o.maxWait == forever {
				method = http.MethodHead // the stream itself has no end
			}
			got := send(t, c, method+" https://"+r.addr+fill.Replace(o.path()), "", "Tenant", "roles")
			refused := got.problem() == "forbidden" || got.problem() == "certificate-required" ||
				method == http.MethodHead && got.status == http.StatusForbidden
			if want := o.allowed != anybody && o.allowed&role == 0; refused != want {
				t.Errorf("%s as %q: %d %s; refused %v, want %v", o.pattern, identity, got.status, got.body, refused, want)
			}
		}
	}
}

func TestMalformedRequestsAreRefused(t *testing.T) {
	r := newRig(t)
	c := r.raw(t, "tenant/limits/frontend/web")
	const alice = "/v1/accounts/alice"
	long := strings.Repeat("a", 200)
	for _, x := range []struct {
		request, body string
		headers       []string
		problem       string
	}{
		{"GET /v1/accounts/" + long, "", nil, "invalid"},
		{"GET /v1/accounts/a%00b", "", nil, "invalid"},
		{"GET /v1/accounts/a%0Ab", "", nil, "invalid"},
		{"GET /v1/accounts/a%C2%85b", "", nil, "invalid"},
		{"GET /v1/accounts/a%FF", "", nil, "invalid"},
		{"GET /v1/accounts/%2E%2E", "", nil, "invalid"},
		{"GET /v1//accounts/alice", "", nil, "no-route"},
		{"GET /v1/accounts/../cluster", "", nil, "no-route"},
		{"GET /v2/accounts/alice", "", nil, "no-route"},
		{"POST " + alice, "{}", nil, "method"},
		{"GET /v1/accounts/" + strings.Repeat("%61", 400), "", nil, "too-large"},
		{"GET " + alice + "?" + strings.Repeat("a", 300), "", nil, "too-large"},
		{"GET " + alice + "?tenant=other", "", nil, "invalid"},
		{"POST " + alice + "/verifications?a=b", `{"code":"123456"}`, nil, "invalid"},
		{"POST " + alice + "/verifications", `{"code":"123456","sign_in":""}`, nil, "invalid"},
		{"POST " + alice + "/verifications", `{"code":"123456","sign_in":null}`, nil, "invalid"},
		{"GET /v1/eligibility?platform=iOS&version=1&account=%ff", "", nil, "invalid"},
		{"DELETE " + alice + "/credentials/a%0Ab", "", nil, "invalid"},
		{"POST " + alice + "/verifications", `{"code":"` + strings.Repeat("1", maxBody) + `"}`, nil, "too-large"},
		{"POST " + alice + "/verifications", "code=123456", []string{"Content-Type", "text/plain"}, "media-type"},
		{"PUT " + alice, "", []string{"Idempotency-Key", strings.Repeat("k", 129)}, "invalid"},
		{"PUT " + alice, "", []string{"Idempotency-Key", "a", "Idempotency-Key", "b"}, "invalid"},
		{"PUT " + alice, "", []string{"Idempotency-Key", "a b"}, "invalid"},
		{"PUT " + alice, "", []string{"Idempotency-Key", " "}, "invalid"},
		{"PUT " + alice, "", []string{"Step-Up", "a", "Step-Up", "b"}, "invalid"},
		{"POST " + alice + "/sign-ins", `{"device":{"name":"` + long + `"}}`, nil, "invalid"},
		{"POST " + alice + "/sign-ins", `{"device":{"name":"` + strings.Repeat("é", 100) + `"}}`, nil, "invalid"},
		{"POST " + alice + "/sign-ins", `{"device":{"name":"a\nb"}}`, nil, "invalid"},
		{"POST " + alice + "/sign-ins", `{"nickname":"x"}`, nil, "invalid"},
		{"POST " + alice + "/sign-ins", `{"Address":"203.0.113.7"}`, nil, "invalid"},
		{"POST " + alice + "/sign-ins", `{"purpose":"device","purpose":"browser"}`, nil, "malformed"},
		{"POST " + alice + "/sign-ins", `{} {}`, nil, "malformed"},
		{"POST " + alice + "/sign-ins", `[]`, nil, "invalid"},
		{"POST " + alice + "/sign-ins", `{"address":`, nil, "malformed"},
	} {
		method, path, _ := strings.Cut(x.request, " ")
		got := send(t, c, method+" https://"+r.addr+path, x.body, x.headers...)
		if got.problem() != x.problem || got.header.Get("Cache-Control") != "no-store" {
			t.Errorf("%.60s %.60s: %d %s, want %s", x.request, x.body, got.status, got.body, x.problem)
		}
	}
}

func TestALoadedNodeShedsRequestsAndIsStillAlive(t *testing.T) {
	r := newRig(t).over(t, func(c *Config) { c.MaxInFlight = 1 })
	leave, _ := r.api.requestQuota.Enter("acme")
	c := r.raw(t, "operator/olga")
	got := send(t, c, "GET https://"+r.addr+"/v1/cluster", "")
	if got.problem() != "overloaded" || got.header.Get("Retry-After") == "" ||
		!strings.Contains(got.body, `"effect":"none"`) {
		t.Errorf("one request too many: %d %s", got.status, got.body)
	}
	if got := send(t, c, "GET https://"+r.addr+"/livez", ""); got.status != 204 {
		t.Errorf("livez under load: %d", got.status)
	}
	leave()
	if got := send(t, c, "GET https://"+r.addr+"/v1/cluster", ""); got.status != 200 {
		t.Errorf("after that: %d %s", got.status, got.body)
	}
}

// Each party leaves as many slots as it has, so that two together don't take them all.
func TestATenantDoesNotTakeTheSlotsOfOthers(t *testing.T) {
	p := quota.Quota{Max: 8}
	var all []func()
	enter := func(party string, want bool) {
		t.Helper()
		leave, ok := p.Enter(party)
		if ok != want {
			t.Errorf("%s gets a slot: %v, with %d taken", party, ok, p.Taken())
		}
		if ok {
			all = append(all, leave)
		}
	}
	for range 4 {
		enter("acme", true)
	}
	enter("acme", false)
	for range 2 {
		enter("other", true)
	}
	enter("other", false)
	operator := quotaPartyOf(node.Caller{Role: node.Operator, Identity: "spiffe://test/operator/olga"})
	enter(operator, true)
	enter(operator, false)
	enter(quotaPartyOf(node.Caller{Role: node.Auditor, Identity: "spiffe://test/auditor/ada"}), true)
	enter("fifth", false)
	for _, leave := range all {
		leave()
	}
	if p.Taken() != 0 {
		t.Errorf("%d slots are still taken", p.Taken())
	}
}

// One notice wakes all who wait for it, and each of them reads the state. Thousands would slow down other tenants.
func TestFewRequestsWaitForTheSameNotices(t *testing.T) {
	r := newRig(t).over(t)
	c := r.raw(t, "tenant/acme/frontend/web")
	for _, about := range []string{"", "alice"} {
		n := 0
		for ok := true; ok; n++ {
			_, ok = r.api.subscriberQuota.Enter("acme\x00" + about)
		}
		if n-1 != maxSubscribers {
			t.Errorf("%d requests wait for notices about %q", n-1, about)
		}
	}
	for path, want := range map[string]string{
		"/v1/notices": "overloaded", "/v1/accounts/alice/sign-ins/s1?wait=1": "overloaded",
		"/v1/accounts/nobody/sign-ins/s1?wait=1": "not-found",
	} {
		if got := send(t, c, "GET https://"+r.addr+path, ""); got.problem() != want {
			t.Errorf("%s: %d %.200s, want %s", path, got.status, got.body, want)
		}
	}
}

// A client without a certificate can begin to send as many bodies as it likes, and not finish them. Others don't notice.
func TestStrangersDoNotTakeTheSlotsOfClients(t *testing.T) {
	r := newRig(t).over(t, func(c *Config) { c.MaxInFlight = 4 })
	ctx, cancel := context.WithCancel(t.Context())
	var strangers sync.WaitGroup
	t.Cleanup(func() { cancel(); strangers.Wait() })
	stranger := r.raw(t, "")
	const bodies = 32
	for range bodies {
		body, _ := io.Pipe() // nothing is ever written to it
		request, err := http.NewRequestWithContext(ctx, "POST", "https://"+r.addr+"/v1/join", body)
		if err != nil {
			t.Fatal(err)
		}
		strangers.Go(func() {
			if answer, err := stranger.Do(request); err == nil {
				answer.Body.Close()
			}
		})
	}
	for end := time.Now().Add(time.Minute); r.api.bodyQuota.Taken() < bodies; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d of %d bodies are on their way", r.api.bodyQuota.Taken(), bodies)
		}
	}
	for path, want := range map[string]int{"/v1/cluster": 200, "/readyz": 204} {
		if got := send(t, r.raw(t, "operator/olga"), "GET https://"+r.addr+path, ""); got.status != want {
			t.Errorf("an operator's GET %s meanwhile: %d %s", path, got.status, got.body)
		}
	}
	if got := send(t, r.raw(t, ""), "POST https://"+r.addr+"/v1/join", "{}"); got.problem() != "invalid" {
		t.Errorf("another node that wants to join meanwhile: %d %s", got.status, got.body)
	}
}

// answerTo has a handler answer, as the API's mux has its own.
func answerTo(a *API, h http.HandlerFunc, headers ...string) reply {
	mux := http.NewServeMux()
	mux.HandleFunc("/", h)
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/x", nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	a.serveAndRecord(mux, w, r)
	return reply{w.Code, w.Header(), w.Body.String()}
}

// Clients branch on problems, so they are compared byte for byte.
func TestProblemsDoNotChange(t *testing.T) {
	a := newRig(t).api
	var got strings.Builder
	for _, err := range []error{
		node.ErrNotFound, node.ErrPruned, node.ErrExists, node.ErrPolicy, node.ErrTooMany, node.ErrConflict,
		node.ErrNotApproved, node.ErrUnavailable, node.ErrUnknown, node.ErrNoticesFull, node.ErrEnded, node.ErrSignature,
		node.ErrLastFactor,
		node.ErrNotEligible, node.ErrLastPhone, node.ErrStepUp, node.ErrPhoneNeeded, node.ErrPermanent, node.ErrProtected,
		node.ErrIneligible, node.ErrTwoStepOn, node.ErrTwoFactorFirst, node.ErrLink, node.ErrGrant,
		node.ErrUnknownClient, node.ErrSuspended, node.ErrKeyEnded, node.ErrSessionTooLong,
		&node.InvalidError{Field: "uri", Reason: "must be an otpauth URI"},
		fmt.Errorf("asking the leader: %w: %w", node.ErrUnknown, node.ErrUnavailable),
		node.ModuleError("comparing a code", hsm.ErrGuesses),
		context.DeadlineExceeded,
		errors.New("a defect with PIN 4711 in it"),
		fmt.Errorf("%w: %w", engine.ErrLeaderReplaced, node.ErrUnknown),
	} {
		answer := answerTo(a, func(w http.ResponseWriter, r *http.Request) {
			a.respondWithProblem(w, r, fmt.Errorf("doing something inside: %w", err))
		}, "X-Request-Id", "r1")
		retry := ""
		if v := answer.header.Get("Retry-After"); v != "" {
			retry = "Retry-After " + v + " "
		}
		if strings.Contains(answer.body, "4711") {
			t.Error("the detail of a defect left the node")
		}
		fmt.Fprintf(&got, "%d %s%s\n", answer.status, retry, answer.body)
	}
	golden := filepath.Join("testdata", "problems.txt")
	if *update {
		if err := os.WriteFile(golden, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(golden); err != nil || got.String() != string(want) {
		t.Errorf("the problems are not those of %s:\n%s", golden, got.String())
	}
}

func TestAPanicIsADefectAndItsTextStaysInside(t *testing.T) {
	var log bytes.Buffer
	r := newRig(t).over(t, func(c *Config) { c.Log = hclog.New(&hclog.LoggerOptions{Output: &log}) })
	got := answerTo(r.api, func(http.ResponseWriter, *http.Request) { panic("on purpose") }, "X-Request-Id", "r-panic")
	if got.problem() != "internal" || strings.Contains(got.body, "on purpose") || !strings.Contains(got.body, "r-panic") {
		t.Errorf("%d %s", got.status, got.body)
	}
	if text := log.String(); !strings.Contains(text, "on purpose") || !strings.Contains(text, "r-panic") {
		t.Errorf("the log lacks it: %s", text)
	}
}

// A secret doesn't come back and is not in the log, right or wrong, well-formed or not.
func TestSecretsAreNotRepeated(t *testing.T) {
	const secret = "98765432109" // too long for a code
	var log bytes.Buffer
	r := newRig(t).over(t, func(c *Config) { c.Log = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Trace}) })
	c := r.raw(t, "tenant/secrets/frontend/web")
	const verify, add = "/v1/accounts/alice/verifications", "/v1/accounts/alice/credentials"
	for _, x := range [][2]string{
		{verify, `{"code":"` + secret + `"}`},
		{verify, `{"code":` + secret + `}`},
		{verify, `{"` + secret + `":1}`},
		{verify, `{"code":["` + secret + `"]}`},
		{verify, `{"code":"1","credential":"` + secret + ` "}`},
		{verify, secret},
		{verify, `{"code":"` + secret + `"`},
		{verify, `{"code":"` + strings.Repeat(secret, 20) + `"}`},
		{verify, `{"code":` + secret + `x}`},
		{verify, `{"code":"123456","code":"` + secret + `"}`},
		{verify, `{"code":"123456"}` + secret},
		{verify + "?" + secret + "=" + secret, `{"code":"123456"}`},
		{add, `{"authenticator":{"uri":{"` + secret + `":1}}}`},
		{add, `{"authenticator":{"uri":"` + strings.Repeat(secret, 400) + `"}}`},
		{add, `{"authenticator":{"type":"` + secret + `"}}`},
		{"/v1/join", `{"token":"` + secret + `","x":"` + secret + `"}`},
		{"/v1/join", `{"token":` + secret + `}`},
	} {
		got := send(t, c, "POST https://"+r.addr+x[0], x[1])
		if got.status < 400 || strings.Contains(got.body+fmt.Sprint(got.header), secret) {
			t.Errorf("%s %s: %d %s", x[0], x[1], got.status, got.body)
		}
	}
	if got := send(t, c, "POST https://"+r.addr+verify, `{"code":"98765432"}`); got.status != 200 {
		t.Errorf("a wrong code: %d %s", got.status, got.body)
	}
	if text := log.String(); strings.Contains(text, "98765432") || !strings.Contains(text, "problem=invalid") {
		t.Errorf("the log: %s", text)
	}
}

func TestAConfigurationReportsEverythingThatIsWrong(t *testing.T) {
	_, err := New(Config{MaxInFlight: -1}, Specifications{})
	for _, part := range []string{"node", "trust domain", "limits"} {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%v does not mention %s", err, part)
		}
	}
}

func TestPagesNeedNoCertificateAndLoadNothing(t *testing.T) {
	r := newRig(t)
	for path, media := range map[string]string{"/openapi.json": "application/json", "/docs": "text/html; charset=utf-8"} {
		got := send(t, r.raw(t, ""), "GET https://"+r.addr+path, "")
		policy := got.header.Get("Content-Security-Policy")
		if got.status != 200 || got.header.Get("Content-Type") != media || !strings.HasPrefix(policy, "default-src 'none'") {
			t.Errorf("%s: %d %v", path, got.status, got.header)
		}
	}
	metrics := send(t, r.raw(t, "auditor/ada"), "GET https://"+r.addr+"/metrics", "")
	for _, name := range []string{"log_signed_entries", "log_missing_entries", "log_streams", "module_ready 1"} {
		if !strings.Contains(metrics.body, "\nstrongroom_"+name) {
			t.Errorf("there is no metric %s", name)
		}
	}
}
