//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// piShape is how one of privacyIDEA's clients sends a form. Each was written from the source that it names, at github.com/privacyidea.
type piShape struct {
	agent, settings string
	encode          func(piForm) (contentType, body string)
}

type piForm map[string]string

var (
	// java-client a0c4de7, Endpoint.java: each value is URL-encoded, and then the form is.
	piJava = piShape{"privacyIDEA-Keycloak/1.8.0", "double_encoded = true", func(f piForm) (string, string) {
		return f.join(func(v string) string { return url.QueryEscape(url.QueryEscape(v)) })
	}}
	// privacyidea-nextcloud-app 5524073, PrivacyIDEA.php: curl gets an array, and so sends multipart, with the setting timeout in it.
	piPHP = piShape{"privacyidea-nextcloud/1.1.0", "", func(f piForm) (string, string) {
		var body bytes.Buffer
		parts := multipart.NewWriter(&body)
		for key, value := range f {
			_ = parts.WriteField(key, value)
		}
		_ = parts.WriteField("timeout", "5")
		_ = parts.Close()
		return parts.FormDataContentType(), body.String()
	}}
	// privacyidea-credential-provider 4f9311e, Endpoint.cpp: sorted by key, and percent-encoded once.
	piWindows = piShape{"privacyidea-cp/3.8.0 Windows/PC1", "", func(f piForm) (string, string) {
		return f.join(func(v string) string { return strings.ReplaceAll(url.QueryEscape(v), "+", "%20") })
	}}
)

func (f piForm) join(escape func(string) string) (contentType, body string) {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(f)) {
		pairs = append(pairs, key+"="+escape(f[key]))
	}
	return "application/x-www-form-urlencoded", strings.Join(pairs, "&")
}

func (s piShape) config() string {
	return `listen = "127.0.0.1:0"
[[clients]]
networks = ["127.0.0.1/32"]
secret_file = "secret"
service = "sso"
strip_domains = ["ACME"]
lower_case = true
` + s.settings
}

type piAnswer struct {
	Status int
	Result struct {
		Status         bool
		Value          any
		Authentication string
		Error          struct{ Code int }
	}
	Detail struct {
		Message    string
		ID         string `json:"transaction_id"`
		Challenges []struct {
			ID   string `json:"transaction_id"`
			Mode string `json:"client_mode"`
		} `json:"multi_challenge"`
	}
}

func (s piShape) post(t *testing.T, k rig.Connector, call string, f piForm) (a piAnswer) {
	t.Helper()
	contentType, body := s.encode(f)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+k.Address()+"/"+rig.Secret+call, strings.NewReader(body))
	rig.Check(t, err)
	r.Header = http.Header{"Content-Type": {contentType}, "User-Agent": {s.agent}}
	answer, err := http.DefaultClient.Do(r)
	rig.Check(t, err)
	defer answer.Body.Close()
	rig.Check(t, json.NewDecoder(answer.Body).Decode(&a))
	a.Status = answer.StatusCode
	return a
}

// is checks an answer, and returns the id of its challenge.
func (a piAnswer) is(t *testing.T, want string) string {
	t.Helper()
	c := a.Detail.Challenges
	asks := len(c) == 1 && c[0].ID != "" && c[0].ID == a.Detail.ID && c[0].Mode == "interactive"
	if a.Status != http.StatusOK || !a.Result.Status || a.Result.Authentication != want || a.Result.Value != (want == "ACCEPT") ||
		asks != (want == "CHALLENGE") || a.Detail.Message == "" {
		t.Fatalf("got %+v, want %s", a, want)
	}
	return a.Detail.ID
}

const piCheck, piTrigger = "/validate/check", "/validate/triggerchallenge"

func TestPrivacyIDEAPluginsTakeACodeOnce(t *testing.T) {
	x := tenant(t)
	verifier := issue(t, x, "verifier")
	for name, s := range map[string]piShape{"java": piJava, "php": piPHP, "windows": piWindows} {
		t.Run(name, func(t *testing.T) {
			first, second := x.Rack.Connector(t, "privacyidea", verifier, s.config()), x.Rack.Connector(t, "privacyidea", verifier, s.config())
			ann := x.Named("ann+" + name + "@acme.example")
			user, code := `ACME\`+strings.ToUpper(ann.Account), rig.TOTP(t, ann.Import(), time.Now())
			enter := func(id, pass, want string) string {
				t.Helper()
				return s.post(t, second, piCheck, piForm{"user": user, "realm": "acme", "pass": pass, "transaction_id": id}).is(t, want)
			}
			const password = "100% correct+horse"
			id := s.post(t, first, piCheck, piForm{"user": user, "pass": password, "client": "203.0.113.7"}).is(t, "CHALLENGE")
			enter(id, password, "REJECT")
			enter(id, "", "REJECT")
			enter(id, rig.Other(code), "REJECT")
			other := enter("", code, "CHALLENGE") // it neither passes nor is spent
			enter(id, code[:3]+" "+code[3:], "ACCEPT")
			enter(id, code, "REJECT")
			enter(other, code, "REJECT")
			second.Shows("/metrics", requests("privacyidea", "done", 7))
			if said := first.Said() + second.Said(); strings.Contains(said, rig.Secret) || strings.Contains(said, "horse") || strings.Contains(said, "ann+") {
				t.Errorf("the log has:\n%s", said)
			}
		})
	}
}

func TestPrivacyIDEAFollowsTheSignIn(t *testing.T) {
	x := tenant(t)
	k := x.Rack.Connector(t, "privacyidea", issue(t, x, "verifier"), piPHP.config())
	ann := x.Named("ann")
	phone := ann.Device()
	backup := strings.Fields(ann.Proved(phone).Add(0, wire.NewCredential{BackupCodes: true}).Issued.BackupCodes.Reveal())
	begin := func(user string) string { return piPHP.post(t, k, piTrigger, piForm{"user": user}).is(t, "CHALLENGE") }
	enter := func(user, id, pass string) piAnswer {
		return piPHP.post(t, k, piCheck, piForm{"user": user, "state": id, "pass": pass})
	}
	signIn := func(transaction string) *wire.SignIn {
		found, err := x.At(0).GetSignIn(t.Context(), "ann", transaction[:16], wire.SignInQuery{})
		rig.Check(t, err)
		return found
	}

	allowed := begin("ann")
	code := phone.Allowed(0, signIn(allowed))
	enter("ann", allowed, "").is(t, "REJECT") // Allow alone isn't enough
	page, err := rig.Get(t.Context(), "http://"+k.Address()+"/"+rig.Secret+"/validate/polltransaction?transaction_id="+allowed)
	rig.Check(t, err)
	contains(t, "a poll", page, `"value":false`)
	enter("ann", allowed, code).is(t, "ACCEPT")

	denied := begin("ann")
	ann.Decide(0, signIn(denied), phone.Deny(signIn(denied), "mistake"))
	enter("ann", denied, backup[0]).is(t, "REJECT")

	forgotten := begin("ann")
	for range 16 { // more than an account remembers
		begin("ann")
	}
	again := enter("ann", forgotten, backup[0]).is(t, "CHALLENGE")
	enter("ann", again, backup[0]).is(t, "ACCEPT")
	enter("ann", begin("ann"), backup[0]).is(t, "REJECT")

	enter("nobody", begin("nobody"), "123456").is(t, "REJECT")
	k.Await("no such account")
	enter("..", "", "").is(t, "REJECT") // no name can make the connector look broken

	// Without a right code, no mixture of fields gives a true value, or tells that a name is unknown.
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	open := begin("ann")
	for range 60 {
		f := piForm{
			"user": pick("ann", "ann", `acme\Ann`, "nobody", "", "..", "a/b", "\x00"), "realm": pick("", "", "acme", "other"),
			"pass": pick("", "true", code, backup[0], phone.WrongCode()), pick("state", "transaction_id"): pick("", allowed, denied, open, open, "x"),
		}
		a := piPHP.post(t, k, pick(piCheck, piCheck, piCheck, piTrigger, "/validate/initialize"), f)
		if a.Result.Value != nil && a.Result.Value != false || a.Result.Authentication == "ACCEPT" || a.Result.Error.Code == 904 || a.Status >= 500 {
			t.Errorf("%q gives %+v", f, a)
		}
	}
}

func TestPrivacyIDEARejectsNobodyWhileItIsRefused(t *testing.T) {
	x := tenant(t)
	k := x.Rack.Connector(t, "privacyidea", issue(t, x, "verifier"), piWindows.config())
	begun := piWindows.post(t, k, piCheck, piForm{"user": "ann"}).is(t, "CHALLENGE")
	suspend(t, x, wire.Suspension{Client: verifierOf(x)})
	k.Shows("/readyz", "not ready: key")
	for _, id := range []string{"", begun} {
		a := piWindows.post(t, k, piCheck, piForm{"user": "ann", "pass": "123456", "transaction_id": id})
		if got := fmt.Sprint(a.Status, a.Result); got != "503 {false <nil>  {903}}" {
			t.Errorf("got %s", got)
		}
	}
	k.Shows("/metrics", requests("privacyidea", "failed", 2))
}

func TestPrivacyIDEASaysWhetherATextWasSent(t *testing.T) {
	x := tenant(t)
	k := x.Rack.Connector(t, "privacyidea", issue(t, x, "verifier"), piPHP.config())
	ann := x.Named("ann")
	ann.Import()
	ann.Phone("+41445550168")
	ask := func() string { return piPHP.post(t, k, piTrigger, piForm{"user": "ann"}).Detail.Message }
	rig.Eventually(t, func(context.Context) error { // until the phone may get another code
		if said := ask(); !strings.Contains(said, "was sent to your phone") {
			return errors.New(said)
		}
		return nil
	})
	x.Policy(func(p *wire.Policy) { p.SendCooldownSeconds = 60 })
	contains(t, "the prompt", ask(), "No new code was sent: there was one a moment ago, or too many within an hour. Try again in ")
}
