package journeys

import (
	"net/http"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestTextAboutAResetLeadsToItsVeto(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Policy: func(p *wire.Policy) { p.ResetWaitMinutes = 60 }})
	for name, c := range map[string]struct {
		credentials []string
		paste       func(text string) string
	}{
		"ann": {nil, func(text string) string { return text + "\r\nReply STOP to opt out. 14:32" }},
		"bob": {[]string{"backup-codes"}, func(text string) string { return strings.ToUpper(text[len(text)-32:]) }},
	} {
		app, _ := s.EnrolApp(s.Invite(name))
		s.SignInWithCode(name, app.NextCode()).AddPhone(site.AnnsNumber)
		link := s.ResetAccount(name, c.credentials...)
		text := s.Texts.Await(func(m wire.Message) bool {
			return m.Data.Account == name && m.Data.About == wire.NoticeResetStarted
		}).Data.Text.Reveal()

		phone := s.NewBrowser()
		if signIn := phone.Get("/"); !strings.Contains(signIn.HTML, `href="/veto"`) {
			t.Errorf("the page where people sign in doesn't lead to the veto: %v", signIn)
		}
		veto := phone.Get("/veto")
		veto.Submit("/veto/text", site.Fields{"user": "nobody", "token": c.paste(text)}).RequireText("Nothing was stopped").
			Submit("/veto/text", site.Fields{"user": strings.ToUpper(name), "token": c.paste(text)}).RequireText("It is stopped")
		s.NewBrowser().OpenLink(link).RequireText("This invitation no longer works")
	}
}

func TestWrongLinksTellNothingAboutAName(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	s.EnrolApp(s.Invite("ann"))
	key, _ := s.EnrolPasskey(s.Invite("bob"))
	keysOnly := s.SignInWithPasskey("bob", key)
	keysOnly.AddPasskey()
	keysOnly.ChangeAccount(site.Fields{"do": "keys-only-on"}).UsePasskey(key).RequireName("account")

	answers := map[string]string{}
	for _, name := range []string{"nobody", "ann", "bob"} {
		stranger := s.NewBrowser()
		form, _ := stranger.Get("/invitation").FindForm("/invitation", nil)
		for _, path := range []string{"/invitation", "/veto"} {
			// Both forms have the same key.
			answers[name] += stranger.Post(path,
				form.FillIn(site.Fields{"link": s.MakeLink(path, name, site.NewToken())})).String()
		}
		if answers[name] != answers["nobody"] {
			t.Errorf("%s gets %s, and a name without an account %s", name, answers[name], answers["nobody"])
		}
	}
}

func TestKnownBrowsersOfANameShareALimit(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	s.EnrolApp(s.Invite("ann"))
	var known []*site.Browser
	for range 12 {
		known = append(known, s.NewBrowser().EnterPassword("ann").Browser)
	}
	reachedDirectory := 0
	for _, b := range known {
		page := b.Get("/")
		for range 10 {
			refusal := page.Submit("/", site.Fields{"user": "ann", "password": "not " + rig.Password})
			if refusal.Status != http.StatusTooManyRequests {
				reachedDirectory++
			}
		}
	}
	if reachedDirectory < 30 || reachedDirectory > 40 { // the limit is 30, and one more every 30 seconds
		t.Errorf("%d of 120 wrong passwords reach the directory", reachedDirectory)
	}
	s.NewBrowser().EnterPassword("ann").RequireName("step")
}

func TestTextedVetoWorksWhileTheDirectoryIsDown(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	s.EnrolApp(s.Invite("ann"))
	s.ResetAccount("ann")
	token := s.Notices.Await(func(n wire.Notice) bool { return n.Type == wire.NoticeResetStarted }).Data.LinkToken
	s.Directory.Stop()
	s.NewBrowser().Get("/veto").Submit("/veto/text", site.Fields{"user": "ann", "token": token.Reveal()}).
		RequireText("It is stopped")
}
