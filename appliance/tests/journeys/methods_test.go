package journeys

import (
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// demandAMR has an OpenID client take only one kind of second factor.
func demandAMR(value string) site.Fields {
	return site.Fields{"claims": `{"id_token": {"amr": {"essential": true, "values": ["` + value + `"]}}}`}
}

func TestAbandonedPromptsKeepNobodyOut(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	for range 9 {
		s.NewBrowser().EnterPassword("ann").RequireName("step")
	}
	if reply := s.BeginVPN("ann").EnterCode(app.NextCode()); !reply.IsAccept() {
		t.Errorf("the VPN answers %v", reply)
	}
	s.NewBrowser().EnterPassword("ann").RequireName("step")
	if reply := s.BeginPlugin("ann").EnterCode(app.NextCode()); !reply.IsAccept() {
		t.Errorf("the plugin answers %v", reply)
	}
	s.SignInWithCode("ann", app.NextCode()).AddPasskey() // with no second code
}

func TestPromptThatHasExpiredLeadsBackToTheClient(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	prompt := s.NewBrowser().OpenPrompt("ann")
	s.Clock.Advance(11 * time.Minute)
	answer := prompt.EnterCode(app.NextCode()).RequireText("This sign-in is over").Submit("/step/back", nil).ReadRedirect()
	if answer.Get("error") != "access_denied" {
		t.Errorf("she comes back with %v", answer)
	}
}

func TestInvitationOffersAPasskeyAnyNumberOfTimes(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	link := s.Invite("ann")
	for range 9 {
		s.NewBrowser().OpenLinkForPasskey(link).RequireName("passkey")
	}
	s.EnrolPasskey(link)
}

func TestNobodyIsAskedForACodeWhereOnlyPasskeysCount(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	laptop := s.SignInWithCode("ann", app.NextCode())
	laptop.AddPhone(site.AnnsNumber)
	key := laptop.AddPasskey()
	laptop.AddPasskey()
	expectRefusals := func(why string) {
		t.Helper()
		if reply := s.BeginPlugin("ann"); reply.IsChallenge() || !strings.Contains(reply.Detail.Message, "Only a passkey") {
			t.Errorf("%s, the plugin answers %v", why, reply)
		}
		if reply := s.BeginVPN("ann"); reply.IsChallenge() || reply.IsAccept() {
			t.Errorf("%s, the VPN answers %v", why, reply)
		}
	}
	s.ChangePolicy(func(p *wire.Policy) { p.PasskeyRequired = true })
	expectRefusals("with passkey_required")
	s.ChangePolicy(func(p *wire.Policy) { p.PasskeyRequired = false })
	s.SignInWithPasskey("ann", key).ChangeAccount(site.Fields{"do": "keys-only-on"}).UsePasskey(key).RequireName("account")
	expectRefusals("with keys only")

	// An account's messages come in order, so any code would be there before this one.
	s.Texts.Await(func(m wire.Message) bool { return m.Data.About == wire.NoticeKeysOnlyOn })
	codes := slices.DeleteFunc(s.Texts.List(), func(m wire.Message) bool { return m.Type != wire.NoticeCodeSend })
	if len(codes) != 1 {
		t.Errorf("%d codes were sent; want only the one that confirmed the phone", len(codes))
	}
}

func TestPromptOffersOnlyWhatTheClientTakes(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	s.NewBrowser().OpenPrompt("ann", demandAMR("sms")).RequireText("This site needs another kind of second factor")

	s.SignInWithCode("ann", app.NextCode()).AddPhone(site.AnnsNumber)
	prompt := s.NewBrowser().OpenPrompt("ann", demandAMR("sms"))
	for _, useless := range []string{"authenticator app", "Call me", "Use the backup code"} {
		if prompt.Shows(useless) {
			t.Errorf("the prompt offers %q: %v", useless, prompt)
		}
	}
	code := s.ReceiveCode(site.AnnsNumber, func() { prompt = prompt.Submit("/step/send", site.Fields{"channel": "text"}) })
	prompt.RequireText("Type the code from the text message")
	token := s.RedeemCode(prompt.EnterCode(code).ReadRedirect().Get("code"))
	if token == nil || !slices.Equal(token.AMR, []string{"sms"}) {
		t.Errorf("a texted code gets the token %+v", token)
	}
}

func TestTokenNamesTheChannelByWhichTheCodeCame(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	s.SignInWithCode("ann", app.NextCode()).AddPhone(site.AnnsNumber)
	for _, c := range []struct{ first, last, want string }{{"voice", "text", "sms"}, {"text", "voice", "tel"}} {
		prompt := s.NewBrowser().OpenPrompt("ann")
		s.ReceiveCode(site.AnnsNumber, func() { prompt = prompt.Submit("/step/send", site.Fields{"channel": c.first}) })
		code := s.ReceiveCode(site.AnnsNumber, func() { prompt.Submit("/step/send", site.Fields{"channel": c.last}) })
		token := s.RedeemCode(prompt.EnterCode(code).ReadRedirect().Get("code")) // in the earlier form
		if token == nil || !slices.Equal(token.AMR, []string{c.want}) {
			t.Errorf("a code by %s gets the token %+v", c.last, token)
		}
	}
}

func TestRefusedPersonCanGoBackToTheClient(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	s.EnrolApp(s.Invite("ann"))
	s.SuspendAccount("ann")
	for name, why := range map[string]string{"ann": "Your account is suspended", "bob": "You have no second factor yet"} {
		answer := s.NewBrowser().OpenPrompt(name).RequireText(why).Submit("/step/back", nil).ReadRedirect()
		if answer.Get("error") != "access_denied" {
			t.Errorf("%s comes back with %v", name, answer)
		}
	}
}

func TestTransactionIDIsBoundToItsAccount(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	s.EnrolApp(s.Invite("bob"))
	request := site.PluginRequest{Name: "ann", Code: app.NextCode(), Transaction: s.BeginPlugin("bob").Detail.Transaction}
	if reply := s.AskPrivacyIDEA(request); reply.IsAccept() || reply.IsChallenge() || reply.Detail.Transaction != "" {
		t.Errorf("the id of another account gets %v", reply)
	}
}

func TestSignInForAChangeOpensNoConnector(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	s.ChangePolicy(func(p *wire.Policy) { p.PasskeyRequired = true })
	change, err := s.Frontend.BeginSignIn(t.Context(), "ann", wire.NewSignIn{Purpose: wire.PurposeChange})
	rig.Check(t, err)
	reply := s.AskPrivacyIDEA(site.PluginRequest{Name: "ann", Code: app.NextCode(), Transaction: change.ID})
	if reply.IsAccept() {
		t.Errorf("the plugin answers %v", reply)
	}
}
