package tests

import (
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

const annsNumber = "+41445550167"

// demandAMR has an OpenID client take only one kind of second factor.
func demandAMR(value string) fields {
	return fields{"claims": `{"id_token": {"amr": {"essential": true, "values": ["` + value + `"]}}}`}
}

func TestAbandonedPromptsKeepNobodyOut(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app, _ := s.enrolApp(s.invite("ann"))
	for range 9 {
		s.newBrowser().enterPassword("ann").requireName("step")
	}
	if reply := s.beginVPN("ann").enterCode(app.nextCode()); !reply.isAccept() {
		t.Errorf("the VPN answers %v", reply)
	}
	s.newBrowser().enterPassword("ann").requireName("step")
	if reply := s.beginPlugin("ann").enterCode(app.nextCode()); !reply.isAccept() {
		t.Errorf("the plugin answers %v", reply)
	}
	s.signInWithCode("ann", app.nextCode()).addPasskey() // with no second code
}

func TestPromptThatHasExpiredLeadsBackToTheClient(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app, _ := s.enrolApp(s.invite("ann"))
	prompt := s.newBrowser().openPrompt("ann")
	s.clock.advance(11 * time.Minute)
	answer := prompt.enterCode(app.nextCode()).requireText("This sign-in is over").submit("/step/back", nil).readRedirect()
	if answer.Get("error") != "access_denied" {
		t.Errorf("she comes back with %v", answer)
	}
}

func TestInvitationOffersAPasskeyAnyNumberOfTimes(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	link := s.invite("ann")
	for range 9 {
		s.newBrowser().openLinkForPasskey(link).requireName("passkey")
	}
	s.enrolPasskey(link)
}

func TestNobodyIsAskedForACodeWhereOnlyPasskeysCount(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app, _ := s.enrolApp(s.invite("ann"))
	laptop := s.signInWithCode("ann", app.nextCode())
	laptop.addPhone(annsNumber)
	key := laptop.addPasskey()
	laptop.addPasskey()
	expectRefusals := func(why string) {
		t.Helper()
		if reply := s.beginPlugin("ann"); reply.isChallenge() || !strings.Contains(reply.Detail.Message, "Only a passkey") {
			t.Errorf("%s, the plugin answers %v", why, reply)
		}
		if reply := s.beginVPN("ann"); reply.isChallenge() || reply.isAccept() {
			t.Errorf("%s, the VPN answers %v", why, reply)
		}
	}
	s.changePolicy(func(p *wire.Policy) { p.PasskeyRequired = true })
	expectRefusals("with passkey_required")
	s.changePolicy(func(p *wire.Policy) { p.PasskeyRequired = false })
	s.signInWithPasskey("ann", key).changeAccount(fields{"do": "keys-only-on"}).usePasskey(key).requireName("account")
	expectRefusals("with keys only")

	// An account's messages come in order, so any code would be there before this one.
	s.texts.await(func(m wire.Message) bool { return m.Data.About == wire.NoticeKeysOnlyOn })
	if codes := slices.DeleteFunc(s.texts.list(), func(m wire.Message) bool { return m.Type != wire.NoticeCodeSend }); len(codes) != 1 {
		t.Errorf("%d codes were sent; want only the one that confirmed the phone", len(codes))
	}
}

func TestPromptOffersOnlyWhatTheClientTakes(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app, _ := s.enrolApp(s.invite("ann"))
	s.newBrowser().openPrompt("ann", demandAMR("sms")).requireText("This site needs another kind of second factor")

	s.signInWithCode("ann", app.nextCode()).addPhone(annsNumber)
	prompt := s.newBrowser().openPrompt("ann", demandAMR("sms"))
	for _, useless := range []string{"authenticator app", "Call me", "Use the backup code"} {
		if prompt.shows(useless) {
			t.Errorf("the prompt offers %q: %v", useless, prompt)
		}
	}
	code := s.receiveCode(annsNumber, func() { prompt = prompt.submit("/step/send", fields{"channel": "text"}) })
	prompt.requireText("Type the code from the text message")
	if token := s.redeemCode(prompt.enterCode(code).readRedirect().Get("code")); token == nil || !slices.Equal(token.AMR, []string{"sms"}) {
		t.Errorf("a texted code gets the token %+v", token)
	}
}

func TestTokenNamesTheChannelByWhichTheCodeCame(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app, _ := s.enrolApp(s.invite("ann"))
	s.signInWithCode("ann", app.nextCode()).addPhone(annsNumber)
	for _, c := range []struct{ first, last, want string }{{"voice", "text", "sms"}, {"text", "voice", "tel"}} {
		prompt := s.newBrowser().openPrompt("ann")
		s.receiveCode(annsNumber, func() { prompt = prompt.submit("/step/send", fields{"channel": c.first}) })
		code := s.receiveCode(annsNumber, func() { prompt.submit("/step/send", fields{"channel": c.last}) })
		token := s.redeemCode(prompt.enterCode(code).readRedirect().Get("code")) // in the earlier form
		if token == nil || !slices.Equal(token.AMR, []string{c.want}) {
			t.Errorf("a code by %s gets the token %+v", c.last, token)
		}
	}
}

func TestRefusedPersonCanGoBackToTheClient(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	s.enrolApp(s.invite("ann"))
	s.suspendAccount("ann")
	for name, why := range map[string]string{"ann": "Your account is suspended", "bob": "You have no second factor yet"} {
		answer := s.newBrowser().openPrompt(name).requireText(why).submit("/step/back", nil).readRedirect()
		if answer.Get("error") != "access_denied" {
			t.Errorf("%s comes back with %v", name, answer)
		}
	}
}

func TestTransactionIDIsBoundToItsAccount(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app, _ := s.enrolApp(s.invite("ann"))
	s.enrolApp(s.invite("bob"))
	request := pluginRequest{name: "ann", code: app.nextCode(), transaction: s.beginPlugin("bob").Detail.Transaction}
	if reply := s.askPrivacyIDEA(request); reply.isAccept() || reply.isChallenge() || reply.Detail.Transaction != "" {
		t.Errorf("the id of another account gets %v", reply)
	}
}

func TestSignInForAChangeOpensNoConnector(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app, _ := s.enrolApp(s.invite("ann"))
	s.changePolicy(func(p *wire.Policy) { p.PasskeyRequired = true })
	change, err := s.frontend.BeginSignIn(t.Context(), "ann", wire.NewSignIn{Purpose: wire.PurposeChange})
	rig.Check(t, err)
	if reply := s.askPrivacyIDEA(pluginRequest{name: "ann", code: app.nextCode(), transaction: change.ID}); reply.isAccept() {
		t.Errorf("the plugin answers %v", reply)
	}
}
