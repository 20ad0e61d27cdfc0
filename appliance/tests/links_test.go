package tests

import (
	"net/http"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

func TestTextAboutAResetLeadsToItsVeto(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{policy: func(p *wire.Policy) { p.ResetWaitMinutes = 60 }})
	for name, c := range map[string]struct {
		credentials []string
		paste       func(text string) string
	}{
		"ann": {nil, func(text string) string { return text + "\r\nReply STOP to opt out. 14:32" }},
		"bob": {[]string{"backup-codes"}, func(text string) string { return strings.ToUpper(text[len(text)-32:]) }},
	} {
		app, _ := s.enrolApp(s.invite(name))
		s.signInWithCode(name, app.nextCode()).addPhone(annsNumber)
		link := s.resetAccount(name, c.credentials...)
		text := s.texts.await(func(m wire.Message) bool {
			return m.Data.Account == name && m.Data.About == wire.NoticeResetStarted
		}).Data.Text.Reveal()

		phone := s.newBrowser()
		if signIn := phone.get("/"); !strings.Contains(signIn.html, `href="/veto"`) {
			t.Errorf("the page where people sign in doesn't lead to the veto: %v", signIn)
		}
		veto := phone.get("/veto")
		veto.submit("/veto/text", fields{"user": "nobody", "token": c.paste(text)}).requireText("Nothing was stopped").
			submit("/veto/text", fields{"user": strings.ToUpper(name), "token": c.paste(text)}).requireText("It is stopped")
		s.newBrowser().openLink(link).requireText("This invitation no longer works")
	}
}

func TestWrongLinksTellNothingAboutAName(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	s.enrolApp(s.invite("ann"))
	key, _ := s.enrolPasskey(s.invite("bob"))
	keysOnly := s.signInWithPasskey("bob", key)
	keysOnly.addPasskey()
	keysOnly.changeAccount(fields{"do": "keys-only-on"}).usePasskey(key).requireName("account")

	answers := map[string]string{}
	for _, name := range []string{"nobody", "ann", "bob"} {
		stranger := s.newBrowser()
		form, _ := stranger.get("/invitation").findForm("/invitation", nil)
		for _, path := range []string{"/invitation", "/veto"} {
			// Both forms have the same key.
			answers[name] += stranger.post(path, form.fillIn(fields{"link": s.makeLink(path, name, newToken())})).String()
		}
		if answers[name] != answers["nobody"] {
			t.Errorf("%s gets %s, and a name without an account %s", name, answers[name], answers["nobody"])
		}
	}
}

func TestKnownBrowsersOfANameShareALimit(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	s.enrolApp(s.invite("ann"))
	var known []*browser
	for range 12 {
		known = append(known, s.newBrowser().enterPassword("ann").browser)
	}
	reachedDirectory := 0
	for _, b := range known {
		page := b.get("/")
		for range 10 {
			if page.submit("/", fields{"user": "ann", "password": "not " + rig.Password}).status != http.StatusTooManyRequests {
				reachedDirectory++
			}
		}
	}
	if reachedDirectory < 30 || reachedDirectory > 40 { // the limit is 30, and one more every 30 seconds
		t.Errorf("%d of 120 wrong passwords reach the directory", reachedDirectory)
	}
	s.newBrowser().enterPassword("ann").requireName("step")
}

func TestTextedVetoWorksWhileTheDirectoryIsDown(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	s.enrolApp(s.invite("ann"))
	s.resetAccount("ann")
	token := s.notices.await(func(n wire.Notice) bool { return n.Type == wire.NoticeResetStarted }).Data.LinkToken
	s.directory.Stop()
	s.newBrowser().get("/veto").submit("/veto/text", fields{"user": "ann", "token": token.Reveal()}).requireText("It is stopped")
}
