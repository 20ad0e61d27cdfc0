package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// tokenAsTPM is a token that says that it is a TPM. A test can act when a comparison or a MAC under the pepper begins.
type tokenAsTPM struct {
	node.Module
	beforeCall atomic.Pointer[func()]
}

func (m *tokenAsTPM) Info() hsm.Info {
	info := m.Module.Info()
	info.Kind = "tpm"
	return info
}

func (m *tokenAsTPM) Match(ctx context.Context, a *hsm.Attempt) (hsm.Matched, error) {
	m.runHook()
	return m.Module.Match(ctx, a)
}

func (m *tokenAsTPM) Pepper(ctx context.Context, messages [][]byte) ([][]byte, error) {
	m.runHook()
	return m.Module.Pepper(ctx, messages)
}

func (m *tokenAsTPM) runHook() {
	if hook := m.beforeCall.Swap(nil); hook != nil {
		(*hook)()
	}
}

type chipRig struct {
	*rig
	chip *tokenAsTPM
}

func newRigWithChip(t *testing.T) chipRig {
	t.Parallel() // most of the time is waiting
	chip := &tokenAsTPM{}
	return chipRig{newRigWith(t, func(c *node.Config) { chip.Module, c.Pool = c.Pool, chip }), chip}
}

// occupyChip takes both turns at the chip, until the result is called.
func (r chipRig) occupyChip(t *testing.T) (release func()) {
	t.Helper()
	takeTurn := func() func() {
		leave, err := r.Queue.AwaitTurn(node.WithWork(t.Context(), &node.Work{Class: node.SignInWork, Client: "(test)"}))
		if err != nil {
			t.Fatal(err)
		}
		return leave
	}
	first, second := takeTurn(), takeTurn()
	return func() { first(); second() }
}

// refusedClasses lists the classes in which the queue has refused something.
func (r chipRig) refusedClasses() string {
	var classes []string
	for _, o := range r.Queue.TotalOverload() {
		classes = append(classes, o.Class.String())
	}
	return strings.Join(classes, " ")
}

// abandonNextCall runs a request whose caller leaves as soon as the module has begun.
func (r chipRig) abandonNextCall(t *testing.T, identity, path, body string) {
	t.Helper()
	ctx, leave := context.WithCancel(t.Context())
	hook := func() { leave() }
	r.chip.beforeCall.Store(&hook)

	request := httptest.NewRequestWithContext(ctx, http.MethodPost, path, strings.NewReader(body))
	request.Header.Set("Idempotency-Key", "abandoned")
	request.TLS = r.connectionState(t, identity)
	r.api.ServeHTTP(httptest.NewRecorder(), request)
	if ctx.Err() == nil {
		t.Fatal("the request didn't use the module")
	}
}

func (r chipRig) connectionState(t *testing.T, identity string) *tls.ConnectionState {
	t.Helper()
	leaf, err := x509.ParseCertificate(r.tls(t, identity).Certificates[0].Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	return &tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}
}

func TestBusyChipRefusesCodesUncharged(t *testing.T) {
	r := newRigWithChip(t)
	o := r.owner(t, wire.Policy{})
	frontend := r.raw(t, "tenant/"+o.tenant+"/frontend/web")
	verify := func(code wire.Secret, key string) reply {
		return send(t, frontend, "POST https://"+r.addr+"/v1/accounts/alice/verifications", `{"code":"`+code.Reveal()+`"}`, "Idempotency-Key", key)
	}
	earlier, next := o.code(0), o.code(1)
	if got := verify(earlier, "earlier"); got.status != http.StatusOK || got.header.Get("Module-Wait") != "0" {
		t.Fatalf("an idle chip: %+v", got)
	}

	release := r.occupyChip(t)
	for _, code := range []wire.Secret{next, wire.NewSecret("000000")} {
		got := verify(code, "refused")
		if got.problem() != "overloaded" || problemIn(t, got).Effect != wire.EffectNone ||
			got.header.Get("Retry-After") != "1" || got.header.Get("Module-Wait") == "" {
			t.Errorf("a busy chip: %+v", got)
		}
	}
	if got := verify(earlier, "earlier"); got.status != http.StatusOK {
		t.Errorf("a repeated request doesn't get its answer: %+v", got)
	}
	if got := send(t, frontend, "GET https://"+r.addr+"/readyz", ""); got.status >= 300 {
		t.Errorf("a busy node isn't ready: %+v", got)
	}
	release()

	if state, err := r.Account(o.tenant, o.name); err != nil || state.Failures != 0 {
		t.Errorf("the refused codes were charged, or the account can't be read: %v", err)
	}
	if answer := expect(t, wire.Accepted)(o.verifyWithKey(t, "refused", next)); answer.Replayed {
		t.Error("the refused code was spent")
	}
}

// Each request is also sent for a name without an account, and must be refused in the same way.
func TestEachUseOfTheChipWaitsInItsClass(t *testing.T) {
	const uri = "otpauth://totp/x?secret=GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"
	for name, c := range map[string]struct{ route, body, class string }{
		"a code":               {"POST /verifications", `{"code":"123456"}`, "sign-in"},
		"a password with code": {"POST /verifications", `{"password_and_code":"secret123456"}`, "sign-in"},
		"an app password":      {"POST /verifications", `{"app_password":"abcdefghijkmnpqr"}`, "sign-in"},
		"a browser":            {"POST /verifications", `{"browser":"0123456789abcdef0123","browser_token":"made-up"}`, "sign-in"},
		"a veto":               {"POST /vetoes", `{"link_token":"abcdefghijklmnopqrstuvwxyz234567"}`, "link"},
		"protection off":       {"PUT /protection", `{"mode":"off","link_token":"abcdefghijklmnopqrstuvwxyz234567"}`, "link"},
		"a phone":              {"POST /credentials", `{"phone":{"number":"+12025550123"}}`, "change"},
		"an import":            {"POST /credentials", `{"authenticator":{"uri":"` + uri + `"}}`, "import"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRigWithChip(t)
			o := r.owner(t, wire.Policy{})
			frontend := r.raw(t, "tenant/"+o.tenant+"/frontend/web")
			send(t, frontend, "GET https://"+r.addr+"/readyz", "") // the handshake needs the chip too
			defer r.occupyChip(t)()

			var requests sync.WaitGroup
			for _, account := range []string{o.name, "nobody"} {
				requests.Go(func() {
					target := strings.Replace(c.route, " ", " https://"+r.addr+"/v1/accounts/"+account, 1)
					got := send(t, frontend, target, c.body, "Idempotency-Key", "1")
					if got.problem() != "overloaded" || got.header.Get("Module-Wait") == "" {
						t.Errorf("for %s: %+v", account, got)
					}
				})
			}
			requests.Wait()
			if got := r.refusedClasses(); got != c.class {
				t.Errorf("it waited as %q, want %q", got, c.class)
			}
		})
	}
}

func TestGuessedNamesChangeTheirLaneWithOrWithoutAnAccount(t *testing.T) {
	r := newRig(t)
	o := r.owner(t, wire.Policy{})
	waitsAsGuess := func(name string) bool {
		state, err := r.Account(o.tenant, name)
		if err != nil {
			t.Fatal(err)
		}
		return isSuspect(state)
	}
	for _, name := range []string{o.name, "nobody"} {
		for i, want := range []bool{false, true} {
			expect(t, wire.Wrong)(o.Verify(t.Context(), name, wire.Verification{Code: wire.NewSecret(fmt.Sprintf("%06d", i))}))
			if got := waitsAsGuess(name); got != want {
				t.Errorf("%s is in the slow lane after %d wrong codes: %v, want %v", name, i+1, got, want)
			}
		}
	}
	expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, wire.Verification{Code: o.code(0)}))
	if waitsAsGuess(o.name) {
		t.Error("a right code leaves the account in the slow lane")
	}
}

func TestRefusalNamesTheClassTheClientAndTheSource(t *testing.T) {
	r := newRigWithChip(t)
	o := r.owner(t, wire.Policy{})
	for i := range suspectFailures {
		expect(t, wire.Wrong)(o.Verify(t.Context(), o.name, wire.Verification{Code: wire.NewSecret(fmt.Sprintf("%06d", i))}))
	}
	defer r.occupyChip(t)()

	var requests sync.WaitGroup
	for i := range 30 {
		requests.Go(func() {
			name := map[bool]string{true: o.name, false: fmt.Sprint("user", i)}[i == 0]
			_, err := o.Verify(client.WithSource(t.Context(), "10.0.0.0/8 10.0.0.7"), name, wire.Verification{Code: o.code(0)})
			if !errors.Is(err, client.ErrOverloaded) || !errors.Is(err, client.ErrUnavailable) {
				t.Errorf("got %v, want ErrOverloaded and ErrUnavailable", err)
			}
		})
	}
	requests.Wait()

	if got := r.refusedClasses(); got != "sign-in guess" {
		t.Errorf("refused: %s", got)
	}
	troubles, err := r.api.Troubles(t.Context())
	at := slices.IndexFunc(troubles, func(t wire.Trouble) bool { return t.Cause == "module-overloaded" })
	if err != nil || at < 0 {
		t.Fatalf("the status has %+v, %v", troubles, err)
	}
	wantText := regexp.MustCompile(`refused 30 requests .* sign-ins from spiffe://.*/frontend/\S+ \(source "10.0.0.7"\)`)
	if !wantText.MatchString(troubles[at].Text) {
		t.Errorf("the status says %q", troubles[at].Text)
	}

	page := httptest.NewRecorder()
	r.api.Metrics().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	wantMetric := regexp.MustCompile(`strongroom_module_refusals_total{client="frontend/[^/"]+",work="sign-in"} 29`)
	if !wantMetric.Match(page.Body.Bytes()) {
		t.Errorf("the metrics lack %v", wantMetric)
	}
}

func TestBusyChipRefusesHandshakesAsOverload(t *testing.T) {
	r := newRigWithChip(t)
	c, err := client.New(client.Config{Nodes: []string{r.addr}, TLS: r.tls(t, ""), AttemptTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	release := r.occupyChip(t)
	if err := c.Livez(client.WithOneRound(t.Context())); !errors.Is(err, client.ErrOverloaded) {
		t.Errorf("a busy chip: %v", err)
	}
	if got := r.refusedClasses(); got != "client-handshake" {
		t.Errorf("refused: %s", got)
	}
	release()

	if err := c.Livez(t.Context()); err != nil {
		t.Errorf("an idle chip: %v", err)
	}
	if count := r.api.metrics.refusedHandshakes.Load(); count > 0 {
		t.Errorf("%d handshakes count as their client's fault", count)
	}
}

func TestBegunCheckIsStoredForTheRetry(t *testing.T) {
	r := newRigWithChip(t)
	o := r.owner(t, wire.Policy{})
	identity, code := "tenant/"+o.tenant+"/frontend/web", o.code(0)

	r.abandonNextCall(t, identity, "/v1/accounts/alice/verifications", `{"code":"`+code.Reveal()+`"}`)

	retry := client.WithIdempotencyKey(t.Context(), "abandoned")
	answer := expect(t, wire.Accepted)(r.client(t, identity).Verify(retry, o.name, wire.Verification{Code: code}))
	if !answer.Replayed {
		t.Error("the retry was checked again")
	}
}

func TestAbandonedCodeCountsButMakesNoDevice(t *testing.T) {
	r := newRigWithChip(t)
	o := r.owner(t, wire.Policy{})
	_, device := newDevice(t)
	signIn := o.begin(t, wire.NewSignIn{Purpose: wire.PurposeDevice, Device: &device})
	before := len(o.account(t).Credentials)
	abandon := func(code string) *account.State {
		trust, err := json.Marshal(wire.NewCredential{Device: &device})
		if err != nil {
			t.Fatal(err)
		}
		body := fmt.Sprintf(`{"sign_in":%q,"code":%q,"trust":%s}`, signIn, code, trust)
		r.abandonNextCall(t, "tenant/"+o.tenant+"/frontend/web", "/v1/accounts/alice/verifications", body)

		state, err := r.Account(o.tenant, o.name)
		if err != nil {
			t.Fatal(err)
		}
		return state
	}

	if state := abandon(o.code(0).Reveal()); len(state.Credentials) != before || state.Failures != 0 {
		t.Errorf("after a right code: %d more credentials, %d failures", len(state.Credentials)-before, state.Failures)
	}
	if state := abandon("000000"); state.Failures == 0 {
		t.Error("a wrong code was a guess for free")
	}
}

func TestRepeatThatNeedsTheChipIsNeverRefused(t *testing.T) {
	r := newRigWithChip(t)
	o := r.owner(t, wire.Policy{})
	frontend := r.raw(t, "tenant/"+o.tenant+"/frontend/web")
	target, body := "POST https://"+r.addr+"/v1/accounts/alice/verifications", `{"password_and_code":"secret`+o.code(0).Reveal()+`"}`
	send(t, frontend, target, body, "Idempotency-Key", "1")

	release := r.occupyChip(t)
	repeated := make(chan reply, 1)
	go func() { repeated <- send(t, frontend, target, body, "Idempotency-Key", "1") }()
	for range 2 { // so it has waited for longer than a new request may
		other := strings.Replace(target, "alice", "nobody", 1)
		if got := send(t, frontend, other, body, "Idempotency-Key", "2"); got.problem() != "overloaded" {
			t.Errorf("a new request gets %+v", got)
		}
	}
	release()

	if got := <-repeated; got.status != http.StatusOK {
		t.Errorf("the repeat gets %+v", got)
	}
}

func TestAbandonedWorkIsNotStoredIfItsAnswerMatters(t *testing.T) {
	for name, c := range map[string]struct{ path, body string }{
		"backup codes": {"/credentials", `{"backup_codes":true}`},
		"a browser":    {"/verifications", `{"browser":"0123456789abcdef0123","browser_token":"made-up"}`},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRigWithChip(t)
			o := r.owner(t, wire.Policy{})
			identity := "tenant/" + o.tenant + "/frontend/web"
			before := r.countEntriesOfTenant(t, o.tenant)

			r.abandonNextCall(t, identity, "/v1/accounts/alice"+c.path, c.body)

			if after := r.countEntriesOfTenant(t, o.tenant); after != before {
				t.Errorf("the log has %d more entries", after-before)
			}
		})
	}
}

func (r chipRig) countEntriesOfTenant(t *testing.T, tenant string) (count int) {
	t.Helper()
	if err := r.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	status, err := r.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	for i := range status.LogSize {
		entry, err := r.api.readLogEntry(t.Context(), i)
		if err != nil {
			t.Fatal(err)
		}
		if entry.Tenant == tenant && entry.Account != "" {
			count++
		}
	}
	return count
}
