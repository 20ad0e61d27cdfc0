package journeys

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/push"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// newBrowserIn returns a browser that asks for some languages, and whose pages must be in one.
func newBrowserIn(s *site.Site, acceptLanguage, expected string) *site.Browser {
	b := s.NewBrowser()
	b.AcceptLanguage, b.Language = acceptLanguage, expected
	return b
}

func TestLanguageFollowsTheApplicationThenTheBrowserThenTheDirectory(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalKeys: `default_language = "es"`, Language: "en"})
	app, _ := s.EnrolApp(s.Invite("ann"))
	s.Directory.Set("ann", "preferredLanguage", "fr-CH")

	b := newBrowserIn(s, "en-GB", "de")
	b.OpenPrompt("ann", site.Fields{"ui_locales": "it de-AT"}).EnterCode("000000").RequireText("That code is not right")
	b.Language = "en"
	b.OpenPrompt("ann").RequireName("step")

	b = newBrowserIn(s, "it", "es")
	b.Get("/").Submit("/", site.Fields{"user": "ann", "password": "wrong"}).RequireName("password")
	form := b.Get("/")
	b.Language = "fr"
	form.Submit("/", site.Fields{"user": "ann", "password": rig.Password}).EnterCode(app.NextCode()).RequireName("account")

	b.AddPhone(site.AnnsNumber)
	sent := s.Texts.Await(func(m wire.Message) bool { return m.Type == wire.NoticeCodeSend }).Data
	if sent.Language != "fr" || sent.Parts.CodeFor != "phone" || !strings.HasPrefix(sent.Text.Reveal(), sent.Parts.Code.Reveal()+" is the code") {
		t.Errorf("the gateway gets %+v", sent)
	}
}

func TestCompanyTextStaysTextOnPagesAndInTheApp(t *testing.T) {
	t.Parallel()
	folder, markup := t.TempDir(), `</title><script>alert("1")</script>`
	rig.Write(t, filepath.Join(folder, "de.toml"), `"help" = "Servicedesk, Durchwahl 4357"`)
	rig.Write(t, filepath.Join(folder, "ar.toml"), fmt.Sprintf("'password.title' = %[1]q\n'password.lead' = %[1]q\n'app.title' = %[1]q", markup))
	s := site.Start(t, site.Config{PortalKeys: fmt.Sprintf("texts_dir = %q", folder)})
	for _, path := range []string{"/", "/key/"} {
		p := newBrowserIn(s, "ar", "").Get(path)
		if strings.Contains(p.HTML, "<script>alert") || !strings.Contains(p.HTML, "&lt;script&gt;alert") ||
			!strings.Contains(p.HTML, `lang="ar" dir="rtl"`) {
			t.Errorf("%s is %s", path, p.HTML)
		}
	}
	var texts map[string]string
	rig.Check(t, json.Unmarshal([]byte(newBrowserIn(s, "de-CH", "").Get("/key/texts.json").HTML), &texts))
	if texts["language"] != "de" || texts["need-help"] != "Hilfe und Kontakt: Servicedesk, Durchwahl 4357." {
		t.Errorf("the app gets %q in %q", texts["need-help"], texts["language"])
	}
}

func TestPushIsInTheLanguageOfItsApp(t *testing.T) {
	t.Parallel()
	s := startPushSite(t, site.Config{}, 1)
	s.PortalURL = s.portals[0]
	app, phone := s.InviteOwnApp("ann", false), s.service.Subscribe(s.sealer.PublicKey())
	subscription := push.Subscription{Endpoint: phone.Endpoint, P256DH: phone.P256DH, Auth: phone.Auth}
	for language, want := range map[string]string{"de": "ACME: Anmeldeanfrage", "xx": "ACME: sign-in request"} {
		answer := app.CallSigned("subscribe", site.Object{"subscription": subscription, "language": language})
		if answer.Problem != "" {
			t.Fatal(answer)
		}
		s.beginSignIn("ann")
		if got := s.receivePush(phone).Notification.Title; got != want {
			t.Errorf("in %s, the push says %q", language, got)
		}
	}
}

func TestInvitationIsMailedInTheLanguageOfItsPerson(t *testing.T) {
	t.Parallel()
	s, settings := startStaffSite(t, "ann", "ben")
	s.Directory.Set("ann", "preferredLanguage", "de-CH")
	smtp := rig.StartMailServer(t)
	s.NewSynchroniser("default_language = \"fr\"\n" + settings + smtp.Table(smtp.SMTPS)).RunOnce()
	for address, want := range map[string]string{"ann@mail.example": "Sicherheitsschlüssel", "ben@mail.example": "clé de sécurité"} {
		if m := smtp.Got(1, address, "ACME"); !strings.Contains(m.Body, want) || !strings.Contains(m.Body, "/invitation#") {
			t.Errorf("%s gets %+v", address, m)
		}
	}
}
