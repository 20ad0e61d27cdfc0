//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// These addresses are only compared, never asked.
const (
	oidcIssuer = "http://2fa.localhost"
	oidcBack   = "https://app.acme.example/back?x=1"
	hintIssuer = "https://sts.acme.example/t1/v2.0"
)

type claims = map[string]any

// relyingParty is a sign-in service with two portals. Its hints have the shape on Microsoft's page "external method provider reference".
type relyingParty struct {
	*testing.T
	x        *rig.Tenant
	one, two rig.Portal
	key      *rsa.PrivateKey
}

func newRelyingParty(t *testing.T) relyingParty {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	rig.Check(t, err)
	keys := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(claims{"keys": []any{claims{"kty": "unknown"}, jose.JSONWebKey{Key: key.Public(), KeyID: "k1"}}})
	}))
	t.Cleanup(keys.Close)
	settings := fmt.Sprintf(`url = %q
		strip_domains = ["ACME"]
		%s%s
		[[oidc.clients]]
		id = "entra"
		redirect_uris = [%[4]q]
		hint_issuer = %[5]q
		hint_audience = "app-1"
		hint_tenant = "t1"
		keys_url = %[6]q
		[[oidc.clients]]
		id = "app"
		redirect_uris = [%[4]q, "https://app.acme.example/other"]
		secret_file = "secret"
		trusted_browsers = true
		[[oidc.clients]]
		id = "by-mail"
		redirect_uris = [%[4]q]
		secret_file = "secret"
		ldap = true`, oidcIssuer, rig.StartDirectory(t, "ann").Table(), rig.OIDC(t), oidcBack, hintIssuer, keys.URL)
	x := rig.Power(t).Tenant(t)
	return relyingParty{t, x, x.Portal(settings), x.Portal(settings), key}
}

func with(base claims, changes ...claims) claims {
	for _, c := range changes {
		maps.Copy(base, c)
	}
	maps.DeleteFunc(base, func(_ string, v any) bool { return v == nil })
	return base
}

func formOf(c claims) url.Values {
	form := url.Values{}
	for name, value := range c {
		form.Set(name, fmt.Sprint(value))
	}
	return form
}

func (rp relyingParty) sign(algorithm jose.SignatureAlgorithm, key any, c claims) string {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, new(jose.SignerOptions).WithHeader("kid", "k1"))
	rig.Check(rp, err)
	text, err := jwt.Signed(signer).Claims(c).Serialize()
	rig.Check(rp, err)
	return text
}

func hintFor(account string, changes ...claims) claims {
	now := time.Now().Unix()
	return with(claims{
		"iss": hintIssuer, "aud": "app-1", "tid": "t1", "oid": account, "sub": "pairwise", "preferred_username": "<b>ann</b>@acme.example",
		"iat": now, "nbf": now, "exp": now - 1, "uti": rand.Text(),
	}, changes...)
}

func (rp relyingParty) entra(hint claims, changes ...claims) url.Values {
	return formOf(with(claims{
		"scope": "openid", "response_type": "Id_token", "response_mode": "form_post", "client_id": "entra", "redirect_uri": oidcBack,
		"nonce": "n1", "state": `s"<1>`, "id_token_hint": rp.sign(jose.RS256, rp.key, hint), "client-request-id": "r1",
		"claims": `{"id_token":{"acr":{"essential":true,"values":["possessionorinherence"]},"amr":{"essential":true,"values":["fido","otp","sms","swk","tel"]}}}`,
	}, changes...))
}

const codeVerifier = "a-verifier-of-at-least-43-characters-for-pkce"

func codeRequest(name string, changes ...claims) claims {
	sum := sha256.Sum256([]byte(codeVerifier))
	return with(claims{
		"scope": "openid", "response_type": "code", "client_id": "app", "redirect_uri": oidcBack, "nonce": "n1", "state": rand.Text(),
		"login_hint": name, "code_challenge": base64.RawURLEncoding.EncodeToString(sum[:]), "code_challenge_method": "S256",
	}, changes...)
}

func (rp relyingParty) signed(request claims, changes ...claims) url.Values {
	request = with(with(request, claims{"iss": "app", "aud": oidcIssuer, "iat": time.Now().Unix()}), changes...)
	return url.Values{"client_id": {"app"}, "request": {rp.sign(jose.HS256, []byte(rig.Secret), request)}}
}

// call asks an endpoint that needs the client's secret.
func (rp relyingParty) call(to string, fields claims) (answer claims) {
	r, err := http.PostForm(to, formOf(with(claims{"client_id": "app", "client_secret": rig.Secret}, fields)))
	rig.Check(rp, err)
	defer r.Body.Close()
	rig.Check(rp, json.NewDecoder(r.Body).Decode(&answer))
	return answer
}

func (rp relyingParty) pushed(request claims) url.Values {
	return formOf(claims{"client_id": request["client_id"], "request_uri": rp.call(rp.two.URL+"/oidc/par", request)["request_uri"]})
}

func (rp relyingParty) exchange(at rig.Portal, back url.Values, changes ...claims) claims {
	return rp.call(at.URL+"/oidc/token", with(claims{
		"grant_type": "authorization_code", "code": back.Get("code"), "redirect_uri": oidcBack, "code_verifier": codeVerifier,
	}, changes...))
}

// expect checks an ID token with the published keys, and the log entry that it names.
func (rp relyingParty) expect(token any, want claims) {
	rp.Helper()
	var keys jose.JSONWebKeySet
	page, err := rig.Get(rp.Context(), rp.two.URL+"/oidc/keys")
	rig.Check(rp, err)
	rig.Check(rp, json.Unmarshal([]byte(page), &keys))
	parsed, err := jwt.ParseSigned(fmt.Sprint(token), []jose.SignatureAlgorithm{jose.RS256})
	rig.Check(rp, err)
	var got claims
	rig.Check(rp, parsed.Claims(keys.Key(parsed.Headers[0].KeyID)[0].Certificates[0].PublicKey, &got))
	for name, value := range with(claims{"iss": oidcIssuer, "nonce": "n1"}, want) {
		if !cmp.Equal(got[name], value) {
			rp.Errorf("%s is %v, want %v", name, got[name], value)
		}
	}
	index := int64(got["strongroom_entry"].(float64))
	if e := rp.x.Rack.Between(rp, 0, index, index+1).Entries[0]; e.Outcome != "accepted" || e.Tenant != rp.x.Name {
		rp.Errorf("the token names the entry %+v", e)
	}
}

// oidcVisitor is a browser without JavaScript.
type oidcVisitor struct{ formFiller }

func (rp relyingParty) visitor() oidcVisitor {
	jar, _ := cookiejar.New(nil)
	stayAtPortal := func(next *http.Request, earlier []*http.Request) error {
		if next.URL.Host != earlier[0].URL.Host {
			return io.EOF
		}
		return nil
	}
	return oidcVisitor{formFiller{rp.T, &http.Client{Jar: jar, CheckRedirect: stayAtPortal}, url.Values{}}}
}

func (v oidcVisitor) open(at rig.Portal, request url.Values, want string) (page string) {
	v.t.Helper()
	page = v.read(v.web.PostForm(at.URL+"/oidc/authorize", request))
	for range 2 { // once to get the cookies, and once more if the browser had another user
		if strings.Contains(page, "One moment") {
			page = v.post(at.URL+"/oidc/prompt", "", "")
		}
	}
	if !strings.Contains(page, want) {
		v.t.Fatalf("the page lacks %q:\n%s", want, page)
	}
	return page
}

// backIn is what a page sends to the client.
func backIn(page string) url.Values {
	if link := regexp.MustCompile(`href="` + regexp.QuoteMeta(oidcBack) + `&([^"]*)"`).FindStringSubmatch(page); link != nil {
		back, _ := url.ParseQuery(link[1])
		return back
	}
	back := url.Values{}
	if strings.Contains(page, `action="`+oidcBack+`"`) {
		for _, field := range regexp.MustCompile(`type="hidden" name="(\w+)" value="(.*?)">[<\n]`).FindAllStringSubmatch(page, -1) {
			back.Set(field[1], html.UnescapeString(field[2]))
		}
	}
	return back
}

const (
	promptPage = "Enter your code"
	backPage   = "Taking you back"
	overPage   = "This sign-in is over"
)

func TestOpenIDConnect(t *testing.T) {
	shared := newRelyingParty(t)
	for name, test := range map[string]func(relyingParty){
		"refusals charge nothing": oidcRefusals, "a hint works once": oidcHint, "a code works once": oidcCode, "amr tells the method": oidcMethods,
		"a domain is stripped": oidcDomain, "a suspended app isn't asked for": oidcSuspendedApp,
	} {
		t.Run(name, func(t *testing.T) {
			rp := shared
			rp.T = t
			test(rp)
		})
	}
	for _, p := range []rig.Portal{shared.one, shared.two} {
		if said := p.Said(); strings.Contains(said, rig.Secret) || strings.Contains(said, "eyJ") {
			t.Errorf("the log has a secret or a token:\n%s", said)
		}
	}
}

func oidcRefusals(rp relyingParty) {
	bob := rp.x.Named("bob")
	bob.Import()
	stranger, err := rsa.GenerateKey(rand.Reader, 2048)
	rig.Check(rp, err)
	hint, v, head := hintFor("bob"), rp.visitor(), rp.x.Rack.Head(rp)
	unsigned := "eyJhbGciOiJub25lIn0." + strings.Split(rp.sign(jose.RS256, rp.key, hint), ".")[1] + "."
	for _, c := range []struct {
		want    string
		request url.Values
	}{
		{"wrong signature", rp.entra(hint, claims{"id_token_hint": rp.sign(jose.RS256, stranger, hint)})},
		{"isn't a JWT", rp.entra(hint, claims{"id_token_hint": unsigned})},
		{"isn't a JWT", rp.entra(hint, claims{"id_token_hint": rp.sign(jose.HS256, []byte(rig.Secret), hint)})},
		{"is missing", rp.entra(hint, claims{"id_token_hint": nil, "login_hint": "bob"})},
		{"hint's iss", rp.entra(hintFor("bob", claims{"iss": "https://sts.acme.example/t2/v2.0"}))},
		{"hint's aud", rp.entra(hintFor("bob", claims{"aud": "app-2"}))},
		{"hint's tid", rp.entra(hintFor("bob", claims{"tid": "t2"}))},
		{"last 10 minutes", rp.entra(hintFor("bob", claims{"iat": time.Now().Unix() - 610}))},
		{"last 10 minutes", rp.entra(hintFor("bob", claims{"iat": time.Now().Unix() + 90}))},
		{"redirect_uri is not", rp.entra(hint, claims{"redirect_uri": oidcBack + "2"})},
		{"client_id is not", rp.entra(hint, claims{"client_id": "nobody"})},
		{"at most 32 KiB", rp.entra(hint, claims{"state": strings.Repeat("s", 33<<10)})},
		{"a name alone", formOf(codeRequest("bob"))},
		{"a name alone", rp.entra(hint, claims{"client_id": "app"})},
		{"redirect_uri is not", rp.signed(codeRequest("bob", claims{"redirect_uri": "https://app.acme.example/"}))},
		{"last 5 minutes", rp.signed(codeRequest("bob"), claims{"iat": nil})},
		{"has expired", rp.signed(codeRequest("bob"), claims{"exp": time.Now().Unix() - 90})},
		{"its aud", rp.signed(codeRequest("bob"), claims{"aud": hintIssuer})},
		{overPage, rp.pushed(codeRequest("bob", claims{"client_secret": "wrong"}))},
		{overPage, url.Values{"client_id": {"entra"}, "request_uri": rp.pushed(codeRequest("bob"))["request_uri"]}},
	} {
		if page := v.open(rp.one, c.request, c.want); strings.Contains(page, "app.acme.example") {
			rp.Errorf("%s: the page leads to the client:\n%s", c.want, page)
		}
	}
	for want, request := range map[string]url.Values{
		"invalid_request":           rp.signed(codeRequest("bob", claims{"code_challenge_method": "plain"})),
		"interaction_required":      rp.signed(codeRequest("bob", claims{"prompt": "none"})),
		"unsupported_response_type": rp.entra(hint, claims{"response_type": "token"}),
		"access_denied":             rp.entra(hint, claims{"claims": `{"id_token":{"acr":{"essential":true,"values":["inherence"]}}}`}),
	} {
		if back := backIn(v.open(rp.one, request, backPage)); back.Get("error") != want || back.Get("state") == "" {
			rp.Errorf("want %s, got %v", want, back)
		}
	}
	id := wire.NewSecret("t1")
	for _, q := range []wire.Verification{
		{Ticket: &wire.Ticket{ID: id}},
		{Ticket: &wire.Ticket{ID: id, IssuedAt: time.Now(), Keep: true}},
		{Ticket: &wire.Ticket{ID: id, IssuedAt: time.Now()}, Code: wire.NewSecret("123456")},
	} {
		if got := bob.TryVerify(0, q); got != "invalid" {
			rp.Errorf("the answer to %+v is %q", *q.Ticket, got)
		}
	}
	for _, e := range rp.x.Rack.Since(rp, 0, head).Entries {
		if e.Tenant == rp.x.Name {
			rp.Errorf("a refused request has reached the cluster: %+v", e)
		}
	}
}

func oidcHint(rp relyingParty) {
	cy := rp.x.Named("cy")
	seed := cy.Import()
	request, v, thief := rp.entra(hintFor("cy")), rp.visitor(), rp.visitor()
	rp.visitor().read(http.PostForm(rp.one.URL+"/oidc/authorize", request)) // the first of a double click
	if page := v.open(rp.one, request, promptPage); strings.Contains(page, "Trust this browser") {
		rp.Error("the page offers a trust that the client doesn't take")
	}
	first := v.hidden.Get("flow")
	v.open(rp.two, request, promptPage) // a reload
	request.Set("nonce", "the thief's")
	thief.open(rp.two, request, overPage)
	if a := cy.Read(0); len(a.SignIns) != 1 || a.Failures != 0 {
		rp.Errorf("the reload or the replay has begun a sign-in, or was charged: %+v", a)
	}
	back := backIn(v.post(rp.one.URL+"/step/code", "code="+rig.TOTP(rp, seed, time.Now()), backPage))
	if len(back) != 2 || back.Get("state") != `s"<1>` {
		rp.Errorf("the answer is %v", back)
	}
	rp.expect(back.Get("id_token"), claims{"aud": "entra", "sub": "pairwise", "acr": "possessionorinherence", "amr": []any{"otp"}})
	v.hidden.Set("flow", first)
	v.post(rp.two.URL+"/step/code", "code="+rig.TOTP(rp, seed, time.Now().Add(30*time.Second)), overPage)
	v.open(rp.two, request, overPage)

	request = rp.entra(hintFor("cy"))
	v.open(rp.one, request, promptPage)
	if back := backIn(v.post(rp.two.URL+"/step/cancel", "", backPage)); back.Get("error") != "access_denied" {
		rp.Errorf("after Cancel, the answer is %v", back)
	}
	v.open(rp.one, request, overPage)
	v.open(rp.one, rp.entra(hintFor("nobody")), "You have no second factor yet")
}

func oidcCode(rp relyingParty) {
	di := rp.x.Named("di")
	seed := di.Import()
	request, v := rp.signed(codeRequest("di")), rp.visitor()
	request.Set("login_hint", "bob") // not signed
	request.Set("redirect_uri", "https://app.acme.example/other")
	v.open(rp.one, request, promptPage)
	rp.visitor().open(rp.two, request, overPage)
	back := backIn(v.post(rp.two.URL+"/step/code", "trust=yes&code="+rig.TOTP(rp, seed, time.Now()), backPage))
	for _, change := range []claims{
		{"redirect_uri": "https://app.acme.example/other"}, {"code_verifier": "wrong"}, {"client_id": "by-mail"}, {"client_secret": "wrong"},
	} {
		if answer := rp.exchange(rp.one, back, change); answer["error"] == nil || answer["id_token"] != nil {
			rp.Errorf("with %v, the answer is %v", change, answer)
		}
	}
	rp.expect(rp.exchange(rp.one, back)["id_token"], claims{"aud": "app", "sub": "di", "acr": "possession", "amr": []any{"otp"}})
	if answer := rp.exchange(rp.two, back); answer["error"] != "invalid_grant" || di.Read(0).Failures != 0 {
		rp.Errorf("the second time, the answer is %v", answer)
	}

	request = rp.pushed(codeRequest("di"))
	back = backIn(v.open(rp.one, request, backPage))
	rp.expect(rp.exchange(rp.two, back)["id_token"], claims{"sub": "di", "amr": []any{"swk"}, "strongroom_method": "browser"})
	v.open(rp.two, request, overPage)
	v.open(rp.one, rp.pushed(codeRequest("di", claims{"prompt": "login"})), promptPage)
	v.open(rp.one, rp.entra(hintFor("di")), promptPage)
}

func oidcMethods(rp relyingParty) {
	ann := rp.x.Named("ann")
	backup := strings.Fields(ann.StepUp(proveByApp(ann)).Add(0, wire.NewCredential{BackupCodes: true}).Issued.BackupCodes.Reveal())
	v := rp.visitor()
	v.open(rp.one, rp.pushed(codeRequest("ann@mail.example", claims{"client_id": "by-mail"})), promptPage)
	back := backIn(v.post(rp.two.URL+"/step/code", "backup="+backup[0], backPage))
	rp.expect(rp.exchange(rp.one, back, claims{"client_id": "by-mail"})["id_token"],
		claims{"sub": "ann@mail.example", "amr": []any{"otp"}, "strongroom_method": "backup_code", "strongroom_account": "ann"})

	for channel, amr := range map[string]string{wire.ChannelText: "sms", wire.ChannelVoice: "tel"} {
		p := rp.x.Named(amr)
		p.Import()
		p.Phone("+4144555016" + map[string]string{"sms": "1", "tel": "2"}[amr])
		v.open(rp.one, rp.entra(hintFor(amr)), promptPage)
		before := rp.x.Messages.All()
		rig.Eventually(rp, func(context.Context) error { // until the phone may get another code
			form := maps.Clone(v.hidden)
			form.Set("channel", channel)
			if page := v.read(v.web.PostForm(rp.two.URL+"/step/send", form)); !strings.Contains(page, "requested a code") {
				return errors.New(page)
			}
			return nil
		})
		message := rp.x.Messages.Await(func(m wire.Message) bool {
			return m.Data.Account == amr && m.Data.Channel == channel && !slices.ContainsFunc(before, func(old wire.Message) bool { return old.Data.ExpiresAt.Equal(m.Data.ExpiresAt) })
		})
		back := backIn(v.post(rp.one.URL+"/step/code", "code="+rig.CodeIn(rp, message), backPage))
		rp.expect(back.Get("id_token"), claims{"sub": "pairwise", "acr": "possessionorinherence", "amr": []any{amr}})
	}

	// A text was sent, but the code is that of a device.
	dee := rp.x.Named("dee")
	device := dee.Device()
	dee.Phone("+41445550164")
	v.open(rp.one, rp.entra(hintFor("dee")), promptPage)
	rig.Eventually(rp, func(context.Context) error {
		if page := v.read(v.web.PostForm(rp.two.URL+"/step/send", v.hidden)); !strings.Contains(page, "requested a code") {
			return errors.New(page)
		}
		return nil
	})
	back = backIn(v.post(rp.one.URL+"/step/code", "code="+device.Allowed(0, &dee.Read(0).SignIns[0]), backPage))
	rp.expect(back.Get("id_token"), claims{"amr": []any{"otp"}})
}

func oidcDomain(rp relyingParty) {
	seed, v := rp.x.Named("Eve").Import(), rp.visitor()
	v.open(rp.one, rp.pushed(codeRequest(`ACME\Eve`)), promptPage)
	back := backIn(v.post(rp.two.URL+"/step/code", "code="+rig.TOTP(rp, seed, time.Now()), backPage))
	rp.expect(rp.exchange(rp.one, back)["id_token"], claims{"sub": `ACME\Eve`, "strongroom_account": "Eve"})
}

func oidcSuspendedApp(rp relyingParty) {
	eli, v := rp.x.Named("eli"), rp.visitor()
	eli.Import()
	app := eli.Read(0).Credentials[0].ID
	eli.Phone("+41445550163")
	v.open(rp.one, rp.entra(hintFor("eli")), "Type the code from your authenticator app")
	_, err := rp.x.At(0).PutSuspension(rp.Context(), "eli", wire.AccountSuspension{Suspended: true, Credential: app})
	rig.Check(rp, err)
	v.open(rp.one, rp.entra(hintFor("eli")), "Have a code sent to your phone")
}

func proveByApp(p rig.Person) (signIn string) {
	seed := p.Import()
	in := p.Begin(0, wire.NewSignIn{Purpose: wire.PurposeChange})
	p.Enter(0, rig.TOTP(p.T(), seed, time.Now()), in)
	return in.ID
}
