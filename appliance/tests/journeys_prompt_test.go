package tests

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/tests/rig"
)

// allowSelfService adds keys to the table of the rig's client.
func allowSelfService(*rig.Directory) string {
	return "name = \"Wiki\"\nallow_enrolment = true\nallow_my_account = true\n"
}

func TestPromptJourneysWithoutLDAP(t *testing.T) {
	t.Parallel()
	runJourneys(t, siteConfig{portalWithoutLDAP: true, needsCode: true, portalTables: allowSelfService}, []journey{
		{"a newcomer gets an app and a passkey, and goes back", "ann", enrolAtPrompt},
		{"a second credential is added", "bob", manageFromPrompt},
		{"two tabs without the cookie both work", "dan", openTwoTabs},
		{"ten prompts all work", "eve", openTenPrompts},
		{"a reload outlasts the request", "fay", reloadLate},
		{"a code for a change signs nobody in", "cem", keepDemandsAfterDetour}, // last, because it advances the clock by days
	})
}

func TestPromptOffersNoSelfServiceByDefault(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	s.invite("ann")
	refusal := s.newBrowser().openPrompt("ann").requireText("no second factor yet")
	refusal.requireClientError(oidc.AccessDenied)

	s.enrolApp(s.invite("ann"))
	prompt := s.newBrowser().openPrompt("ann")
	cancel, _ := prompt.findForm("/step/cancel", nil)
	if prompt.hasForm("/step/account", nil) || prompt.browser.post("/step/account", cancel.hidden).name() != "note" {
		t.Error("the prompt leads to the account")
	}
	unproved := url.Values{"client_id": {oidcClientID}, "redirect_uri": {redirectURI}, "login_hint": {"ann"}}
	s.newBrowser().get(oidc.AuthorizePath + "?" + unproved.Encode()).requireText("can't begin").requireClientError("invalid_request")
	unproved.Set("redirect_uri", "https://elsewhere.example/")
	if s.newBrowser().get(oidc.AuthorizePath+"?"+unproved.Encode()).hasForm("/step/back", nil) {
		t.Error("an address that isn't registered gets a way back")
	}
}

func TestNewcomerOfAnOrdinaryClientGoesBackToIt(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{enrolWithPassword: true, needsCode: true, portalTables: ordinaryClientTables})
	b := s.newBrowser()
	qrCode := b.authorise(ticketsClient).enterSSOPassword("ann")
	passkeyOffer := qrCode.enterFirstCode(qrCode.scanSeed()).submit("/backup-codes", nil).requireText("Not now")
	passkeyOffer.submit("/backup-codes", nil).requireTokens(ticketsClient)
	if !b.hasSSOSession(chatClient) {
		t.Error("the next application asks again")
	}
	s.newBrowser().openPrompt("bob").requireText("no second factor yet") // this client's word is no password
}

func (p *page) requireClientError(want string) {
	p.browser.site.t.Helper()
	if got := p.submit("/step/back", nil).readRedirect(); got.Get("error") != want {
		p.browser.site.t.Errorf("the client gets %v, want the error %s", got, want)
	}
}

func (p *page) requireToken(account string) *idToken {
	s := p.browser.site
	s.t.Helper()
	token := s.redeemCode(p.requireName("onward").readRedirect().Get("code"))
	if token == nil || token.Account != account {
		s.t.Fatalf("want a token for %s, got %+v after %v", account, token, p)
	}
	return token
}

func enrolAtPrompt(s *site, name string) {
	if invitation := s.newBrowser().get("/invitation"); invitation.hasForm("/invitation", fields{"with": "passkey"}) {
		s.t.Errorf("a passkey alone can end an invitation: %v", invitation)
	}
	s.newBrowser().openPrompt(strings.ToUpper(name)).requireText("no second factor yet") // no spelling gets an account of its own
	_, err := s.frontend.PutAccount(s.t.Context(), name, wire.NewAccount{})
	rig.Check(s.t, err)

	qrCode := s.newBrowser().openPrompt(name).requireName("enrol")
	key := newPasskey()
	codes := qrCode.enterFirstCode(qrCode.scanSeed())
	codes.submit("/backup-codes", nil).createPasskey(key).requireToken(name)
	s.newBrowser().openPrompt(name).requireText("signing in to Wiki").usePasskey(key).requireToken(name)
}

func manageFromPrompt(s *site, name string) {
	app, _ := s.enrolApp(s.invite(name))
	b := s.newBrowser()
	b.get("/").requireText("Manage my second factors")
	step := b.openPrompt(name).submit("/step/account", nil).requireName("step")
	if b.isSignedIn() {
		s.t.Fatal("the client's word alone opens the account")
	}
	step.enterCode(app.nextCode()).requireName("account")
	key := b.addPasskey()
	home, copied := b.get("/").requireText("Continue to Wiki"), b.clone()
	back := copied.get("/")
	home.submit("/oidc/resume", nil).requireToken(name)
	back.submit("/oidc/resume", nil).requireText("This sign-in is over")
	s.newBrowser().openPrompt(name).usePasskey(key).requireToken(name)
}

func keepDemandsAfterDetour(s *site, name string) {
	app, _ := s.enrolApp(s.invite(name))
	b := s.newBrowser()
	onlyPasskeys := fields{"claims": `{"id_token":{"amr":{"essential":true,"values":["fido"]}}}`}
	b.openPrompt(name, onlyPasskeys).requireText("You need a passkey").submit("/step/account", nil).enterCode(app.nextCode())
	key := b.addPasskey()
	b.get("/").submit("/oidc/resume", nil).requireText("Your passkey is too new")
	s.clock.advance(passkeyWait)
	if token := b.openPrompt(name, onlyPasskeys).usePasskey(key).requireToken(name); token.Method != "passkey" {
		s.t.Errorf("the method is %s", token.Method)
	}
}

// signRequest returns the address of a request that was signed with the client's secret.
func (s *site) signRequest(name string, issued time.Time) string {
	challenge := sha256.Sum256([]byte(codeVerifier))
	encode := base64.RawURLEncoding.EncodeToString
	claims, err := json.Marshal(object{
		"iss": oidcClientID, "aud": s.portalURL, "iat": issued.Unix(), "jti": newToken().Reveal(), "login_hint": name, "scope": "openid",
		"response_type": "code", "redirect_uri": redirectURI, "code_challenge": encode(challenge[:]), "code_challenge_method": "S256",
	})
	rig.Check(s.t, err)
	signed := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(claims)
	mac := hmac.New(sha256.New, []byte(rig.Secret))
	mac.Write([]byte(signed))
	return oidc.AuthorizePath + "?client_id=" + oidcClientID + "&request=" + signed + "." + encode(mac.Sum(nil))
}

func openTwoTabs(s *site, name string) {
	_, codes := s.enrolApp(s.invite(name))
	b, other := s.newBrowser(), s.newBrowser()
	first := b.get(s.signRequest(name, time.Now())).submit("/oidc/prompt", nil)
	second := other.get(s.signRequest(name, time.Now()))
	maps.Copy(b.cookies, other.cookies) // the answer of the second tab comes last
	second.browser = b
	second = second.submit("/oidc/prompt", nil)
	first.enterCode(codes[0]).requireToken(name)
	second.enterCode(codes[1]).requireToken(name)

	stranger, _ := s.newBrowser().get("/veto").findForm("/veto", nil)
	b.post("/veto", stranger.hidden).requireText("That form wasn't accepted")
}

func openTenPrompts(s *site, name string) {
	_, codes := s.enrolApp(s.invite(name))
	b := s.newBrowser()
	var tabs []*page
	for range 11 {
		tabs = append(tabs, b.openPrompt(name))
	}
	for i, code := range codes[:9] {
		tabs[i].enterCode(code).requireToken(name)
	}
	tabs[0].enterCode(codes[9]).requireText("This sign-in is over")

	s.suspendAccount(name)
	s.resumeAccount(name)
	for range maxOpenSignIns {
		b.openPrompt(name)
	}
	tabs[10].enterCode(codes[9]).requireText("This sign-in is over")
}

func reloadLate(s *site, name string) {
	_, codes := s.enrolApp(s.invite(name))
	b := s.newBrowser()
	b.get("/")
	var address string
	for left := time.Second; address == "" || b.get(address).name() != "step"; left *= 2 { // a busy machine needs more time
		address = s.signRequest(name, time.Now().Add(left-oidc.RequestLife))
	}
	rig.Eventually(s.t, func(context.Context) error {
		if !s.newBrowser().get(address).shows("can't begin") {
			return errors.New("the request hasn't expired")
		}
		return nil
	})
	b.get(address).enterCode(codes[0]).requireToken(name)
}
