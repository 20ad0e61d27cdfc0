package journeys

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestPromptJourneysWithoutLDAP(t *testing.T) {
	t.Parallel()
	runJourneys(t, site.Config{PortalWithoutLDAP: true, NeedsCode: true, PortalTables: site.AllowSelfService}, []journey{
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
	s := site.Start(t, site.Config{})
	s.Invite("ann")
	refusal := s.NewBrowser().OpenPrompt("ann").RequireText("no second factor yet")
	requireClientError(refusal, oidc.AccessDenied)

	s.EnrolApp(s.Invite("ann"))
	prompt := s.NewBrowser().OpenPrompt("ann")
	cancel, _ := prompt.FindForm("/step/cancel", nil)
	if prompt.HasForm("/step/account", nil) || prompt.Browser.Post("/step/account", cancel.Hidden).Name() != "note" {
		t.Error("the prompt leads to the account")
	}
	unproved := url.Values{"client_id": {site.OIDCClientID}, "redirect_uri": {site.RedirectURI}, "login_hint": {"ann"}}
	requireClientError(s.NewBrowser().Get(oidc.AuthorizePath+"?"+unproved.Encode()).RequireText("can't begin"), "invalid_request")
	unproved.Set("redirect_uri", "https://elsewhere.example/")
	if s.NewBrowser().Get(oidc.AuthorizePath+"?"+unproved.Encode()).HasForm("/step/back", nil) {
		t.Error("an address that isn't registered gets a way back")
	}
}

func TestNewcomerOfAnOrdinaryClientGoesBackToIt(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{EnrolWithPassword: true, NeedsCode: true, PortalTables: site.OrdinaryClientTables})
	b := s.NewBrowser()
	qrCode := b.Authorise(site.TicketsClient).EnterSSOPassword("ann")
	passkeyOffer := qrCode.EnterFirstCode(qrCode.ScanSeed()).Submit("/backup-codes", nil).RequireText("Not now")
	passkeyOffer.Submit("/backup-codes", nil).RequireTokens(site.TicketsClient)
	if !b.HasSSOSession(site.ChatClient) {
		t.Error("the next application asks again")
	}
	s.NewBrowser().OpenPrompt("bob").RequireText("no second factor yet") // this client's word is no password
}

func requireClientError(p *site.Page, want string) {
	p.Browser.Site.T.Helper()
	if got := p.Submit("/step/back", nil).ReadRedirect(); got.Get("error") != want {
		p.Browser.Site.T.Errorf("the client gets %v, want the error %s", got, want)
	}
}

func requireToken(p *site.Page, account string) *site.IDToken {
	s := p.Browser.Site
	s.T.Helper()
	token := s.RedeemCode(p.RequireName("onward").ReadRedirect().Get("code"))
	if token == nil || token.Account != account {
		s.T.Fatalf("want a token for %s, got %+v after %v", account, token, p)
	}
	return token
}

func enrolAtPrompt(s *site.Site, name string) {
	if invitation := s.NewBrowser().Get("/invitation"); invitation.HasForm("/invitation", site.Fields{"with": "passkey"}) {
		s.T.Errorf("a passkey alone can end an invitation: %v", invitation)
	}
	s.NewBrowser().OpenPrompt(strings.ToUpper(name)).RequireText("no second factor yet") // no spelling gets an account of its own
	_, err := s.Frontend.PutAccount(s.T.Context(), name, wire.NewAccount{})
	rig.Check(s.T, err)

	qrCode := s.NewBrowser().OpenPrompt(name).RequireName("enrol")
	key := site.NewPasskey()
	codes := qrCode.EnterFirstCode(qrCode.ScanSeed())
	requireToken(codes.Submit("/backup-codes", nil).CreatePasskey(key), name)
	requireToken(s.NewBrowser().OpenPrompt(name).RequireText("signing in to Wiki").UsePasskey(key), name)
}

func manageFromPrompt(s *site.Site, name string) {
	app, _ := s.EnrolApp(s.Invite(name))
	b := s.NewBrowser()
	b.Get("/").RequireText("Manage my second factors")
	step := b.OpenPrompt(name).Submit("/step/account", nil).RequireName("step")
	if b.IsSignedIn() {
		s.T.Fatal("the client's word alone opens the account")
	}
	step.EnterCode(app.NextCode()).RequireName("account")
	key := b.AddPasskey()
	home, copied := b.Get("/").RequireText("Continue to Wiki"), b.Clone()
	back := copied.Get("/")
	requireToken(home.Submit("/oidc/resume", nil), name)
	back.Submit("/oidc/resume", nil).RequireText("This sign-in is over")
	requireToken(s.NewBrowser().OpenPrompt(name).UsePasskey(key), name)
}

func keepDemandsAfterDetour(s *site.Site, name string) {
	app, _ := s.EnrolApp(s.Invite(name))
	b := s.NewBrowser()
	onlyPasskeys := site.Fields{"claims": `{"id_token":{"amr":{"essential":true,"values":["fido"]}}}`}
	b.OpenPrompt(name, onlyPasskeys).RequireText("You need a passkey").Submit("/step/account", nil).EnterCode(app.NextCode())
	key := b.AddPasskey()
	b.Get("/").Submit("/oidc/resume", nil).RequireText("Your passkey is too new")
	s.Clock.Advance(site.PasskeyWait)
	if token := requireToken(b.OpenPrompt(name, onlyPasskeys).UsePasskey(key), name); token.Method != "passkey" {
		s.T.Errorf("the method is %s", token.Method)
	}
}

func openTwoTabs(s *site.Site, name string) {
	_, codes := s.EnrolApp(s.Invite(name))
	b, other := s.NewBrowser(), s.NewBrowser()
	first := b.Get(s.SignRequest(name, time.Now())).Submit("/oidc/prompt", nil)
	second := other.Get(s.SignRequest(name, time.Now()))
	maps.Copy(b.Cookies, other.Cookies) // the answer of the second tab comes last
	second.Browser = b
	second = second.Submit("/oidc/prompt", nil)
	requireToken(first.EnterCode(codes[0]), name)
	requireToken(second.EnterCode(codes[1]), name)

	stranger, _ := s.NewBrowser().Get("/veto").FindForm("/veto", nil)
	b.Post("/veto", stranger.Hidden).RequireText("That form wasn't accepted")
}

func openTenPrompts(s *site.Site, name string) {
	_, codes := s.EnrolApp(s.Invite(name))
	b := s.NewBrowser()
	var tabs []*site.Page
	for range 11 {
		tabs = append(tabs, b.OpenPrompt(name))
	}
	for i, code := range codes[:9] {
		requireToken(tabs[i].EnterCode(code), name)
	}
	tabs[0].EnterCode(codes[9]).RequireText("This sign-in is over")

	s.SuspendAccount(name)
	s.ResumeAccount(name)
	for range site.MaxOpenSignIns {
		b.OpenPrompt(name)
	}
	tabs[10].EnterCode(codes[9]).RequireText("This sign-in is over")
}

func reloadLate(s *site.Site, name string) {
	_, codes := s.EnrolApp(s.Invite(name))
	b := s.NewBrowser()
	b.Get("/")
	var address string
	for left := time.Second; address == "" || b.Get(address).Name() != "step"; left *= 2 { // a busy machine needs more time
		address = s.SignRequest(name, time.Now().Add(left-oidc.RequestLife))
	}
	rig.Eventually(s.T, func(context.Context) error {
		if !s.NewBrowser().Get(address).Shows("can't begin") {
			return errors.New("the request hasn't expired")
		}
		return nil
	})
	requireToken(b.Get(address).EnterCode(codes[0]), name)
}
