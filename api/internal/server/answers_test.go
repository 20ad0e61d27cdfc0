package server

import (
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	"strongroom.internal/api/wire"
)

// documentedAnswer is a response of openapi.json.
type documentedAnswer struct {
	Ref     string `json:"$ref"`
	Content map[string]any
}

// documented has the answers of openapi.json, by operation and status.
var documented = sync.OnceValue(func() map[string]map[string]documentedAnswer {
	var d struct {
		Components struct{ Responses map[string]documentedAnswer }
		Paths      map[string]map[string]struct {
			OperationID string
			Responses   map[string]documentedAnswer
		}
	}
	if err := json.Unmarshal(specifications.Full, &d); err != nil {
		panic(err)
	}
	all := map[string]map[string]documentedAnswer{}
	for _, methods := range d.Paths {
		for _, o := range methods {
			for status, answer := range o.Responses {
				if name, is := strings.CutPrefix(answer.Ref, "#/components/responses/"); is {
					o.Responses[status] = d.Components.Responses[name]
				}
			}
			all[o.OperationID] = o.Responses
		}
	}
	return all
})

// checkDocumented refuses a status or a media type that openapi.json doesn't have for the operation.
func checkDocumented(operation string, status int, h http.Header) error {
	answer, found := documented()[operation][strconv.Itoa(status)]
	if !found {
		answer, found = documented()[operation][fmt.Sprintf("%dXX", status/100)]
	}
	media, _, _ := mime.ParseMediaType(h.Get("Content-Type"))
	if _, has := answer.Content[media]; !found || !has && (media != "" || len(answer.Content) > 0) {
		return fmt.Errorf("%s has answered %d with the media type %q, and openapi.json lacks that", operation, status, media)
	}
	return nil
}

// undocumented has the errors of checkDocumented in all tests, as keys. TestMain reports them.
var undocumented sync.Map

// watchAnswers compares each answer of an API with openapi.json.
func watchAnswers(a *API) {
	inner := a.mux
	watch := func(w http.ResponseWriter, r *http.Request) {
		inner.ServeHTTP(w, r)
		if e := exchangeFromContext(r.Context()); e.operation != nil && e.operation.name != "" && e.status != 0 {
			if err := checkDocumented(e.operation.name, e.status, w.Header()); err != nil {
				undocumented.Store(err.Error(), nil)
			}
		}
	}
	a.mux = http.NewServeMux() // with the same patterns, because serveUnknownRoute asks it for them
	for _, o := range allOperations() {
		a.mux.HandleFunc(o.pattern, watch)
	}
	a.mux.HandleFunc("/v1/log/{tree}/tile", watch)
	a.mux.HandleFunc("/", watch)
}

func problemIn(t *testing.T, got reply) (p wire.Problem) {
	t.Helper()
	if err := wire.Unmarshal([]byte(got.body), &p); err != nil {
		t.Fatalf("%d %s: %v", got.status, got.body, err)
	}
	return p
}

// TestLargeHeadersGetADocumentedAnswer: net/http gives it, so watchAnswers doesn't see it.
func TestLargeHeadersGetADocumentedAnswer(t *testing.T) {
	r := newRig(t)
	http1 := &http.Client{Transport: &http.Transport{TLSClientConfig: r.tls(t, ""), DisableKeepAlives: true}}
	got := send(t, http1, "GET https://"+r.addr+"/livez", "", "Large", strings.Repeat("a", 2*maxHeader))
	if err := checkDocumented("livez", got.status, got.header); got.status != 431 || err != nil {
		t.Errorf("%d: %v", got.status, err)
	}
}

func TestProblemsSayWhichLimitWasPassed(t *testing.T) {
	r := newRig(t)
	c, at := r.raw(t, "operator/olga"), " https://"+r.addr
	for request, want := range map[string]string{
		"GET" + at + "/v1/tenants/" + strings.Repeat("a", maxPath):    "the path is longer than 1024 bytes",
		"GET" + at + "/v1/tenants?" + strings.Repeat("a", maxQuery+1): "the query is longer than 256 bytes",
	} {
		if p := problemIn(t, send(t, c, request, "")); !p.Named("too-large") || !strings.Contains(p.Detail, want) {
			t.Errorf("%v, want %s", &p, want)
		}
	}
	got := send(t, c, "PUT"+at+"/v1/log/witnesses", `{"witnesses":[`+strings.Repeat("1,", 30000)+`1]}`)
	if p := problemIn(t, got); len(p.Errors) != maxFieldErrors || !strings.Contains(p.Detail, "only the first 20") || len(got.body) > 4096 {
		t.Errorf("%d errors in %d bytes: %s", len(p.Errors), len(got.body), p.Detail)
	}
}

func TestNotFoundNamesWhatIsMissing(t *testing.T) {
	r := newRig(t)
	web, tenant := r.tenant(t, wire.Policy{})
	if _, err := web.PutAccount(t.Context(), "alice", wire.NewAccount{}); err != nil {
		t.Fatal(err)
	}
	front, olga := r.raw(t, "tenant/"+tenant+"/frontend/web"), r.raw(t, "operator/olga")
	detail := func(c *http.Client, request, body string) string {
		t.Helper()
		p := problemIn(t, send(t, c, strings.Replace(request, " ", " https://"+r.addr, 1), body))
		if !p.Named("not-found") {
			t.Errorf("%s: %v", request, &p)
		}
		return p.Detail
	}
	for _, c := range []struct {
		client              *http.Client
		request, body, want string
	}{
		{front, "GET /v1/accounts/bob", "", "no account"},
		{front, "DELETE /v1/accounts/bob/credentials/x", "", "no account"},
		{front, "DELETE /v1/accounts/alice/credentials/x", "", "no such credential"},
		{front, "GET /v1/accounts/alice/receipts/0", "", "no such entry"},
		{olga, "GET /v1/proposals/x", "", "no such proposal"},
		{olga, "GET /v1/log/x/checkpoint", "", "no such tree"},
		{olga, "DELETE /v1/nodes/n9", "", "no member"},
		{olga, "DELETE /v1/tenants/" + tenant + "/webhooks/x", "", "no such webhook"},
		{olga, "POST /v1/suspensions", `{"client":"spiffe://test/auditor/x"}`, "no such client"},
		{olga, "DELETE /v1/wrapping-key/1", "", "version 1 of the wrapping key is in use"},
		{olga, "DELETE /v1/wrapping-key/7", "", "no version 7"},
		{olga, "DELETE /v1/wrapping-key/x", "", "is a number"},
	} {
		if got := detail(c.client, c.request, c.body); !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", c.request, got, c.want)
		}
	}
	// Sign-ins and recoveries don't tell which names have an account.
	for request, body := range map[string]string{
		"GET /v1/accounts/%s/sign-ins/x": "", "GET /v1/accounts/%s/recoveries/x": "",
		"POST /v1/accounts/%s/codes": `{"sign_in":"x","phone":"x"}`,
	} {
		if with, without := detail(front, fmt.Sprintf(request, "alice"), body), detail(front, fmt.Sprintf(request, "bob"), body); with != without || with == "" {
			t.Errorf("%s: %q with an account, %q without", request, with, without)
		}
	}
}
