package tests

import (
	"html"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/tests/rig"
)

// journey is a test that has an account of its own, so that several can share a site.
type journey struct {
	name, account string
	run           func(s *site, account string)
}

func runJourneys(t *testing.T, config siteConfig, journeys []journey) {
	for _, j := range journeys {
		config.people = append(config.people, j.account)
	}
	s := startSite(t, config)
	for _, j := range journeys {
		t.Run(j.name, func(t *testing.T) {
			own := *s
			own.t = t
			j.run(&own, j.account)
			s.browserCount = own.browserCount
		})
	}
}

func TestAccountJourneys(t *testing.T) {
	t.Parallel()
	runJourneys(t, siteConfig{portalKeys: `phone_countries = ["CH"]`}, []journey{
		{"a lost phone with a synced passkey is replaced", "ann", replaceSyncedPasskey},
		{"cancel after a first passkey leads back to the backup codes", "bob", cancelFirstTry},
		{"nothing ends unasked, and a reload keeps new codes", "cem", endOnlyWhenAsked},
		{"unfinished apps don't pile up, and two have different names", "dan", addSeveralApps},
		{"a rewritten link works, and a used one says so", "eve", pasteRewrittenLink},
		{"another host name redirects once", "gus", redirectOtherHost},
		{"a first passkey or device is an enrolment", "hal", checkEnrolmentNotices},
		{"pages offer only what can work", "fay", offerOnlyWhatWorks},
	})
}

func replaceSyncedPasskey(s *site, name string) {
	_, codes := s.enrolPasskey(s.invite(name))
	lost := s.findNewestCredential(name, wire.KindPasskey)
	s.suspendCredential(name, lost)

	step := s.newBrowser().enterPassword(name).requireText("Use a backup code")
	if step.hasForm("/step/code", fields{"code": "123456"}) || step.shows("Didn’t get a code") {
		s.t.Errorf("somebody with only backup codes is asked for digits: %v", step)
	}
	b := step.enterCode(codes[0]).requireText("Report it lost").requireText("Only your backup codes").browser
	creation, _ := b.changeAccount(fields{"do": "add-passkey"}).findForm("/passkey", nil)
	if !strings.Contains(creation.passkeyOptions, `"excludeCredentials":[]`) {
		s.t.Errorf("the new phone would refuse: %s", creation.passkeyOptions)
	}
	b.changeAccount(fields{"do": "lost", "id": lost}).requireText("It is reported lost")
	s.signInWithPasskey(name, b.addPasskey())
}

func cancelFirstTry(s *site, name string) {
	key := newPasskey()
	try := s.newBrowser().openLinkForPasskey(s.invite(name)).createPasskey(key)
	again := try.submit("/step/cancel", nil).requireText("no backup codes yet").submit("/step/back", nil)
	if codes := again.usePasskey(key).readBackupCodes(); len(codes) != 10 {
		s.t.Errorf("there are %d backup codes", len(codes))
	}
	if step := s.newBrowser().enterPassword(name); step.shows("Use a code instead") || !step.shows("Use a backup code") {
		s.t.Errorf("a passkey and backup codes get %v", step)
	}
}

func endOnlyWhenAsked(s *site, name string) {
	app, old := s.enrolApp(s.invite(name))
	b := s.signInWithCode(name, app.nextCode())
	id := s.findNewestCredential(name, wire.KindAuthenticator)
	b.get("/").submit("/change", fields{"do": "suspend", "id": id}).requireText("Suspend this?").requireText("this signs you out")
	question := b.get("/").submit("/change", fields{"do": "add-backup-codes"}).requireText("Replace your backup codes?")
	s.signInWithCode(name, old[0])
	s.signInWithCode(name, app.nextCode())

	codes := question.submit("/change", fields{"sure": "yes"}).readBackupCodes()
	reloaded := b.get("/backup-codes").requireText("For " + name)
	if again := reloaded.readBackupCodes(); len(codes) != 10 || strings.Join(again, " ") != strings.Join(codes, " ") {
		s.t.Errorf("%d codes are made, and a reload shows %d", len(codes), len(again))
	}
	if !strings.Contains(reloaded.html, url.PathEscape("for "+name+" at ACME")) {
		s.t.Error("the file doesn't name the account and the company")
	}
	s.newBrowser().get("/backup-codes").requireText("no longer shown")
	reloaded.submit("/backup-codes", nil).requireName("account")
	b.get("/backup-codes").requireText("no longer shown")
	s.signInWithCode(name, codes[0])
}

func addSeveralApps(s *site, name string) {
	first, _ := s.enrolApp(s.invite(name))
	b := s.signInWithCode(name, first.nextCode())
	var qrCode *page
	for range 4 {
		qrCode = b.changeAccount(fields{"do": "add-app"})
	}
	if rows := strings.Count(b.get("/").text(), "Not finished"); rows != 1 {
		s.t.Errorf("%d apps are not finished", rows)
	}
	qrCode.enterFirstCode(qrCode.scanSeed()).submit("/backup-codes", nil).requireText("Authenticator app (2)")
}

func pasteRewrittenLink(s *site, name string) {
	link := s.invite(name)
	isOver := func(link string) bool {
		b := s.newBrowser()
		f, _ := b.get("/invitation").findForm("/invitation", nil)
		return strings.Contains(b.post("/invitation/state", f.fillIn(fields{"link": link})).html, `"over":true`)
	}
	if isOver(link) || !isOver(s.makeLink("/invitation", name, newToken())) || !isOver(s.makeLink("/invitation", "nobody", newToken())) {
		s.t.Error("a fresh link looks used, or a wrong one fresh")
	}
	rewritten := "https://eur03.safelinks.protection.outlook.com/?url=" + url.QueryEscape(link) + "&data=05%7C02&reserved=0"
	qrCode := s.newBrowser().get("/invitation").submit("/invitation", fields{"link": rewritten})
	qrCode.enterFirstCode(qrCode.scanSeed()).submit("/backup-codes", nil).requireText("You are all set")
	if !isOver(link) {
		s.t.Error("a used link looks fresh")
	}
}

func offerOnlyWhatWorks(s *site, name string) {
	app, _ := s.enrolApp(s.invite(name))
	b := s.signInWithCode(name, app.nextCode())
	for number, want := range map[string]string{"+1 415 555 0133": "sends no codes to that number", "+41 44 555 01 6": "Check"} {
		if answer := b.changeAccount(fields{"do": "add-phone", "number": number, "channel": wire.ChannelText}); !answer.shows(want) || answer.shows("Not confirmed") {
			s.t.Errorf("%s gets %v", number, answer)
		} else if !strings.Contains(html.UnescapeString(answer.html), `value="`+number+`"`) {
			s.t.Errorf("%s has to be typed again", number)
		}
	}
	s.changePolicy(func(p *wire.Policy) { p.AllowReveal, p.AllowAppPasswords = false, false })
	_, err := s.operator.DeleteWebhook(s.t.Context(), tenant, "gateway")
	rig.Check(s.t, err)
	home := b.get("/")
	for _, do := range []string{"add-app", "add-app-password", "add-phone"} {
		if home.hasForm("/change", fields{"do": do}) {
			s.t.Errorf("%s is offered", do)
		}
	}
}

func redirectOtherHost(s *site, _ string) {
	for path, want := range map[string]string{"/invitation": s.portalURL + "/invitation?moved=1", "/invitation?moved=1": "", oidc.KeysPath: ""} {
		request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, s.portalURL+path, nil)
		rig.Check(s.t, err)
		request.Host = "2fa.old.example"
		response, err := s.web.Do(request)
		rig.Check(s.t, err)
		rig.Check(s.t, response.Body.Close())
		if got := response.Header.Get("Location"); got != want {
			s.t.Errorf("%s leads to %q, want %q", path, got, want)
		}
	}
}
