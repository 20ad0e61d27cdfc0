package tests

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/push"
	"strongroom.internal/tests/rig"
)

// newBrowserIn returns a browser that asks for some languages, and whose pages must be in one.
func (s *site) newBrowserIn(acceptLanguage, expected string) *browser {
	b := s.newBrowser()
	b.acceptLanguage, b.language = acceptLanguage, expected
	return b
}

func TestLanguageFollowsTheApplicationThenTheBrowserThenTheDirectory(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{portalKeys: `default_language = "es"`, language: "en"})
	app, _ := s.enrolApp(s.invite("ann"))
	s.directory.Set("ann", "preferredLanguage", "fr-CH")

	b := s.newBrowserIn("en-GB", "de")
	b.openPrompt("ann", fields{"ui_locales": "it de-AT"}).enterCode("000000").requireText("That code is not right")
	b.language = "en"
	b.openPrompt("ann").requireName("step")

	b = s.newBrowserIn("it", "es")
	b.get("/").submit("/", fields{"user": "ann", "password": "wrong"}).requireName("password")
	form := b.get("/")
	b.language = "fr"
	form.submit("/", fields{"user": "ann", "password": rig.Password}).enterCode(app.nextCode()).requireName("account")

	b.addPhone(annsNumber)
	sent := s.texts.await(func(m wire.Message) bool { return m.Type == wire.NoticeCodeSend }).Data
	if sent.Language != "fr" || sent.Parts.CodeFor != "phone" || !strings.HasPrefix(sent.Text.Reveal(), sent.Parts.Code.Reveal()+" is the code") {
		t.Errorf("the gateway gets %+v", sent)
	}
}

func TestCompanyTextStaysTextOnPagesAndInTheApp(t *testing.T) {
	t.Parallel()
	folder, markup := t.TempDir(), `</title><script>alert("1")</script>`
	rig.Write(t, filepath.Join(folder, "de.toml"), `"help" = "Servicedesk, Durchwahl 4357"`)
	rig.Write(t, filepath.Join(folder, "ar.toml"), fmt.Sprintf("'password.title' = %[1]q\n'password.lead' = %[1]q\n'app.title' = %[1]q", markup))
	s := startSite(t, siteConfig{portalKeys: fmt.Sprintf("texts_dir = %q", folder)})
	for _, path := range []string{"/", "/key/"} {
		p := s.newBrowserIn("ar", "").get(path)
		if strings.Contains(p.html, "<script>alert") || !strings.Contains(p.html, "&lt;script&gt;alert") || !strings.Contains(p.html, `lang="ar" dir="rtl"`) {
			t.Errorf("%s is %s", path, p.html)
		}
	}
	var texts map[string]string
	rig.Check(t, json.Unmarshal([]byte(s.newBrowserIn("de-CH", "").get("/key/texts.json").html), &texts))
	if texts["language"] != "de" || texts["need-help"] != "Hilfe und Kontakt: Servicedesk, Durchwahl 4357." {
		t.Errorf("the app gets %q in %q", texts["need-help"], texts["language"])
	}
}

func TestPushIsInTheLanguageOfItsApp(t *testing.T) {
	t.Parallel()
	s := startPushSite(t, siteConfig{}, 1)
	s.portalURL = s.portals[0]
	app, phone := s.inviteOwnApp("ann", false), s.service.Subscribe(s.sealer.PublicKey())
	subscription := push.Subscription{Endpoint: phone.Endpoint, P256DH: phone.P256DH, Auth: phone.Auth}
	for language, want := range map[string]string{"de": "ACME: Anmeldeanfrage", "xx": "ACME: sign-in request"} {
		if answer := app.callSigned("subscribe", object{"subscription": subscription, "language": language}); answer.Problem != "" {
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
	s.directory.Set("ann", "preferredLanguage", "de-CH")
	smtp := rig.StartMailServer(t)
	s.newSynchroniser("default_language = \"fr\"\n" + settings + smtp.Table(smtp.SMTPS)).run()
	for address, want := range map[string]string{"ann@mail.example": "Sicherheitsschlüssel", "ben@mail.example": "clé de sécurité"} {
		if m := smtp.Got(1, address, "ACME"); !strings.Contains(m.Body, want) || !strings.Contains(m.Body, "/invitation#") {
			t.Errorf("%s gets %+v", address, m)
		}
	}
}
