//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// TestNobodyGetsInByAnotherDoor: each documented operation is called by each kind of client, about an account that is
// being recovered. Roles that the documentation doesn't name are refused, and another tenant's front-end finds nobody.
// No call moves the date of the recovery, shows the code of a sign-in, or does anything else to the account.
func TestNobodyGetsInByAnotherDoor(t *testing.T) {
	alice := tenant(t, recoveries).Person()
	r, ctx := alice.Rack, rig.Deadline(t, 4*rig.Patience)
	phone, number := alice.Device(), alice.Phone("+14155550171")
	started, err := alice.At(0).StartRecovery(ctx, alice.Account)
	rig.Check(t, err)
	open := alice.Begin(0, rig.NewMac)
	code := phone.Allowed(1, open)
	before := alice.Read(0)
	waiting := func(who string) {
		t.Helper()
		x, err := alice.At(1).GetRecovery(ctx, alice.Account, "latest")
		if err != nil || x.ID != started.Recovery.ID || x.State != wire.RecoveryWaiting ||
			!x.ReadyAt.Equal(started.Recovery.ReadyAt) {
			t.Fatalf("after %s the recovery is %+v, %v", who, x, err)
		}
	}
	for _, days := range []int{1, 0} { // whatever wait operators set
		alice.Policy(func(p *wire.Policy) {
			p.RecoveryWaitDays, p.RecoveryFloorDays, p.AllowRecovery = days, days, true
		})
		waiting("another policy")
	}
	alice.Policy(recoveries)

	wrong := secret(rig.Other(code))
	stranger := newKey(t)
	bodies := map[string]any{
		"send-code":          wire.CodeRequest{Recovery: started.Recovery.ID, Phone: number},
		"add-credential":     wire.NewCredential{Name: "Mail", AppPassword: &wire.AppPassword{}},
		"change-credential":  wire.CredentialChange{SystemVersion: "26.2"},
		"confirm-credential": wire.Confirmation{Code: wrong},
		"change-password":    wire.PasswordChange{Grant: secret("a grant")},
		"put-protection":     wire.ProtectionChange{Mode: wire.ProtectionOff, LinkToken: secret("a link")},
		"complete-recovery":  wire.Completion{Grant: secret(code), Device: wire.Device{PublicKey: stranger.Public()}},
		"decide-recovery":    wire.Decision{Decision: wire.Confirm, Code: wrong},
		"decide-sign-in": wire.Decision{
			Decision: wire.Allow,
			Signed:   &wire.Signed{By: phone.ID, TimeMS: 1, Signature: []byte("none")},
		},
		"verify": wire.Verification{Code: wrong},
	}
	fill := strings.NewReplacer("{account}", alice.Account, "{entry}", "0", "{tenant}", alice.Name)
	ids := map[string]string{"credentials": phone.ID, "recoveries": started.Recovery.ID, "sign-ins": open.ID}
	clients := map[string]*http.Client{
		"verifier": httpClient(t, alice.Frontend), "operator": httpClient(t, r.Rack.Operator()),
		"stranger": httpClient(t, r.Tenant(t).Frontend),
	}
	for role, of := range map[string]string{firmwaresim.Helpdesk: alice.Name, firmwaresim.Auditor: ""} {
		credentials, err := r.IssueClient(ctx, role, of, "doors")
		rig.Check(t, err)
		clients[role] = httpClient(t, credentials)
	}
	tried := 0
	for _, o := range documented(t, clients["verifier"], r) {
		for who, c := range clients {
			allowed := slices.Contains(o.roles, strings.Replace(who, "stranger", "verifier", 1)) ||
				slices.Contains(o.roles, "enroller") && (who == "verifier" || who == "stranger") || len(o.roles) == 0
			onAccount := strings.HasPrefix(o.path, "/v1/accounts/")
			ends := o.method == http.MethodDelete || o.id == "put-account"
			if allowed && (!onAccount || ends && who != "stranger") {
				continue // that is its right
			}
			path := fill.Replace(o.path)
			for collection, id := range ids {
				path = strings.Replace(path, "/"+collection+"/{id}", "/"+collection+"/"+id, 1)
			}
			if o.id == "remove-credentials" {
				path += "?kind=browser"
			}
			status, text := send(ctx, t, c, o.method, "https://"+r.Chassis[tried%3].APIAddr()+path, bodies[o.id])
			tried++
			switch {
			case !allowed && status != http.StatusForbidden:
				t.Errorf("%s as %s: %d %s", o.id, who, status, text)
			case who == "stranger" && (strings.Contains(text, phone.ID) || strings.Contains(text, number) ||
				strings.Contains(text, `"accepted"`)):
				t.Errorf("%s shows another tenant %s", o.id, text)
			case strings.Contains(text, `"`+code+`"`):
				t.Errorf("%s shows %s the code: %s", o.id, who, text)
			}
		}
	}
	if tried < 120 {
		t.Errorf("only %d calls were tried", tried)
	}
	waiting("every call")
	after := alice.Read(2)
	if n := len(after.Credentials); n != len(before.Credentials) || after.Protection.Mode != before.Protection.Mode {
		t.Errorf("the account had %+v, and has %+v", before, after)
	}
	if v := alice.Enter(0, code, open); v.Outcome != wire.Accepted {
		t.Errorf("the sign-in was disturbed: %+v", v)
	}
	alice.Delete(0)
	_, err = alice.At(1).PutAccount(ctx, alice.Account, wire.NewAccount{})
	rig.Check(t, err)
	if got := problem(alice.At(2).GetRecovery(ctx, alice.Account, "latest")); got != "not-found" {
		t.Errorf("an account that was made again has the recovery of the old one: %q", got)
	}
}

// httpClient is an HTTP client with a certificate.
func httpClient(t *testing.T, c firmwaresim.Credentials) *http.Client {
	t.Helper()
	config, err := c.TLS()
	rig.Check(t, err)
	transport := &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: rig.Patience}
}

// send sends a request, again if the node can't answer it now.
func send(ctx context.Context, t *testing.T, c *http.Client, method, url string, body any) (status int, text string) {
	t.Helper()
	var encoded []byte
	if body != nil {
		var err error
		encoded, err = wire.Marshal(body)
		rig.Check(t, err)
	}
	key := rand.Text()
	for {
		q, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(encoded))
		rig.Check(t, err)
		q.Header.Set("Content-Type", "application/json")
		q.Header.Set("Idempotency-Key", key)
		a, err := c.Do(q)
		rig.Check(t, err)
		read, err := io.ReadAll(a.Body)
		rig.Check(t, errors.Join(err, a.Body.Close()))
		if a.StatusCode != http.StatusServiceUnavailable && a.StatusCode != http.StatusGatewayTimeout {
			return a.StatusCode, string(read)
		}
		time.Sleep(100 * time.Millisecond) // it is busy
	}
}

// documentedOperation is an operation as the API's document has it.
type documentedOperation struct {
	id, method, path string
	roles            []string // none: anybody
}

var rolesLine = regexp.MustCompile(`Roles: (.*)\.$`)

func documented(t *testing.T, c *http.Client, r *rig.Rack) (list []documentedOperation) {
	t.Helper()
	_, text := send(t.Context(), t, c, http.MethodGet, "https://"+r.Chassis[0].APIAddr()+"/openapi.json", nil)
	var document struct {
		Paths map[string]map[string]struct {
			ID          string `json:"operationId"`
			Description string `json:"description"`
		} `json:"paths"`
	}
	rig.Check(t, wire.Unmarshal([]byte(text), &document))
	for path, methods := range document.Paths {
		for method, o := range methods {
			d := documentedOperation{id: o.ID, method: strings.ToUpper(method), path: path}
			if m := rolesLine.FindStringSubmatch(o.Description); m != nil {
				d.roles = strings.Split(m[1], ", ")
			}
			list = append(list, d)
		}
	}
	return list
}

// TestANameWithoutAnAccountAnswersLikeOne, whatever it is asked: nobody learns from an answer whether an account
// exists. Where policy allows authenticators, half of the names look like an account with one of those instead.
func TestANameWithoutAnAccountAnswersLikeOne(t *testing.T) {
	x := tenant(t, recoveries, func(p *wire.Policy) { p.AllowReveal, p.AllowImport = false, false })
	alice, bob := x.Person(), x.Person()
	alice.Phone("+14155550172")
	protect(alice)
	other := bob.Device()
	rig.SteadyStep()
	answers := map[rig.Person][]string{}
	nobody := x.Nobody()
	for _, p := range []rig.Person{alice, nobody} {
		ctx := p.Context()
		note := func(what string, results ...any) {
			text := problem(results...)
			if text == "" {
				raw, err := wire.Marshal(results[0])
				rig.Check(t, err)
				var sorted any
				rig.Check(t, json.Unmarshal(raw, &sorted))
				raw, _ = json.Marshal(sorted)
				text = varies.ReplaceAllString(string(raw), `"$1":…`)
			}
			answers[p] = append(answers[p], what+": "+text)
		}
		verify := func(what string, q wire.Verification) {
			a, err := p.At(1).Verify(ctx, p.Account, q)
			note(what, a, err)
		}
		signIn := p.Begin(0, rig.NewMac)
		if again := p.Begin(1, rig.NewMac); again.Phones[0] != signIn.Phones[0] {
			t.Errorf("the phone changed from %+v to %+v", signIn.Phones[0], again.Phones[0])
		}
		note("begin", signIn)
		note("send", p.TrySend(2, wire.CodeRequest{SignIn: signIn.ID, Phone: signIn.Phones[0].ID}))
		named := other.Present()
		verify("a code for the sign-in", wire.Verification{Code: secret("000001"), SignIn: signIn.ID})
		verify("a code", wire.Verification{Code: secret("000001")})
		verify("a password and a code", wire.Verification{PasswordAndCode: secret("x000001")})
		verify("an app password", wire.Verification{AppPassword: secret("aaaa-aaaa-aaaa-aaaa")})
		verify("a backup code", wire.Verification{BackupCode: secret("2222-2222-2222-2222")})
		verify("a device", wire.Verification{Signed: named})
		verify("a browser", wire.Verification{Browser: secret("a cookie of 16 ..."), BrowserToken: secret("rubbish")})
		read, err := p.At(0).GetSignIn(ctx, p.Account, signIn.ID, wire.SignInQuery{})
		note("read", read, err)
		note("decide", answerOf(p.At(1).DecideSignIn(ctx, p.Account, signIn.ID, other.Allow(signIn))))
		note("cancel", "", p.At(2).CancelSignIn(ctx, p.Account, signIn.ID))
		// A node that doesn't know of that yet would compare the next code, and charge it.
		note("read again", answerOf(p.At(1).GetSignIn(ctx, p.Account, signIn.ID, wire.SignInQuery{})))
		verify("a code after it", wire.Verification{Code: secret("000001"), SignIn: signIn.ID})
		note("an unknown sign-in", answerOf(p.At(0).GetSignIn(ctx, p.Account, "unknown", wire.SignInQuery{})))

		started, err := p.At(0).StartRecovery(ctx, p.Account)
		note("start", started, err)
		id := started.Recovery.ID
		note("start again", answerOf(p.At(1).StartRecovery(ctx, p.Account)))
		note("send for it", p.TrySend(2, wire.CodeRequest{Recovery: id, Phone: started.Recovery.Phones[0].ID}))
		for _, d := range []wire.Decision{
			{Decision: wire.Confirm, Code: secret("000001")},
			{Decision: wire.Confirm, Vouched: "email"},
		} {
			note("evidence "+d.Vouched, answerOf(p.At(0).DecideRecovery(ctx, p.Account, id, d)))
		}
		note("a device's no", answerOf(p.At(1).DecideRecovery(ctx, p.Account, id,
			other.Recovery(started.Recovery, wire.Cancel))))
		note("claim", answerOf(p.At(2).ClaimRecovery(ctx, p.Account, id)))
		note("complete", answerOf(p.At(0).CompleteRecovery(ctx, p.Account, id, wire.Completion{
			Grant: secret("x"), Device: wire.Device{PublicKey: other.Key.Public()},
		})))
		note("withdraw", "", p.At(1).WithdrawRecovery(ctx, p.Account, id))
		latest, err := p.At(2).GetRecovery(ctx, p.Account, "latest")
		note("the latest", latest, err)
		for i := range 32 {
			verify(fmt.Sprint("guess ", i), wire.Verification{Code: secret("000001")})
		}
	}
	slices.Sort(answers[alice])
	slices.Sort(answers[nobody])
	if len(answers[alice]) != len(answers[nobody]) {
		t.Fatalf("%d answers and %d", len(answers[alice]), len(answers[nobody]))
	}
	for i, text := range answers[alice] {
		if text != answers[nobody][i] {
			t.Errorf("an account answers\n%s\na name without one\n%s", text, answers[nobody][i])
		}
	}
}

// varies matches what differs by itself: ids, nonces, times and indices.
var varies = regexp.MustCompile(`"(id|nonce|masked|entry|[a-z]+_at)":("[^"]*"|[0-9]+)`)

// answerOf turns an answer and its error into one value.
func answerOf[A any](a *A, err error) any {
	if err != nil {
		return problem(err)
	}
	return a
}
