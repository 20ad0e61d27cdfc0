package journeys

import (
	"html"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// journey is a test that has an account of its own, so that several can share a site.
type journey struct {
	name, account string
	run           func(s *site.Site, account string)
}

func runJourneys(t *testing.T, config site.Config, journeys []journey) {
	for _, j := range journeys {
		config.People = append(config.People, j.account)
	}
	s := site.Start(t, config)
	for _, j := range journeys {
		t.Run(j.name, func(t *testing.T) {
			own := *s
			own.T = t
			j.run(&own, j.account)
			s.BrowserCount = own.BrowserCount
		})
	}
}

func TestAccountJourneys(t *testing.T) {
	t.Parallel()
	runJourneys(t, site.Config{PortalKeys: `phone_countries = ["CH"]`}, []journey{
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

func replaceSyncedPasskey(s *site.Site, name string) {
	_, codes := s.EnrolPasskey(s.Invite(name))
	lost := s.FindNewestCredential(name, wire.KindPasskey)
	s.SuspendCredential(name, lost)

	step := s.NewBrowser().EnterPassword(name).RequireText("Enter a backup code")
	if step.HasForm("/step/code", site.Fields{"code": "123456"}) || step.Shows("Didn’t get a code") {
		s.T.Errorf("somebody with only backup codes is asked for digits: %v", step)
	}
	b := step.EnterCode(codes[0]).RequireText("Report it lost").RequireText("Only your backup codes").Browser
	creation, _ := b.ChangeAccount(site.Fields{"do": "add-passkey"}).FindForm("/passkey", nil)
	if !strings.Contains(creation.PasskeyOptions, `"excludeCredentials":[]`) {
		s.T.Errorf("the new phone would refuse: %s", creation.PasskeyOptions)
	}
	b.ChangeAccount(site.Fields{"do": "lost", "id": lost}).RequireText("It is reported lost")
	s.SignInWithPasskey(name, b.AddPasskey())
}

func cancelFirstTry(s *site.Site, name string) {
	key := site.NewPasskey()
	try := s.NewBrowser().OpenLinkForPasskey(s.Invite(name)).CreatePasskey(key)
	again := try.Submit("/step/cancel", nil).RequireText("no backup codes yet").Submit("/step/back", nil)
	if codes := again.UsePasskey(key).ReadBackupCodes(); len(codes) != 10 {
		s.T.Errorf("there are %d backup codes", len(codes))
	}
	if step := s.NewBrowser().EnterPassword(name); step.Shows("Use my authenticator app") || !step.Shows("Use a backup code") {
		s.T.Errorf("a passkey and backup codes get %v", step)
	}
}

func endOnlyWhenAsked(s *site.Site, name string) {
	app, old := s.EnrolApp(s.Invite(name))
	b := s.SignInWithCode(name, app.NextCode())
	id := s.FindNewestCredential(name, wire.KindAuthenticator)
	b.Get("/").Submit("/change", site.Fields{"do": "suspend", "id": id}).
		RequireText("Suspend this?").RequireText("this signs you out")
	question := b.Get("/").Submit("/change", site.Fields{"do": "add-backup-codes"}).RequireText("Replace your backup codes?")
	s.SignInWithCode(name, old[0])
	s.SignInWithCode(name, app.NextCode())

	codes := question.Submit("/change", site.Fields{"sure": "yes"}).ReadBackupCodes()
	reloaded := b.Get("/backup-codes").RequireText("For " + name)
	if again := reloaded.ReadBackupCodes(); len(codes) != 10 || strings.Join(again, " ") != strings.Join(codes, " ") {
		s.T.Errorf("%d codes are made, and a reload shows %d", len(codes), len(again))
	}
	if !strings.Contains(reloaded.HTML, url.PathEscape("for "+name+" at ACME")) {
		s.T.Error("the file doesn't name the account and the company")
	}
	s.NewBrowser().Get("/backup-codes").RequireText("no longer shown")
	reloaded.Submit("/backup-codes", nil).RequireName("account")
	b.Get("/backup-codes").RequireText("no longer shown")
	s.SignInWithCode(name, codes[0])
}

func addSeveralApps(s *site.Site, name string) {
	first, _ := s.EnrolApp(s.Invite(name))
	b := s.SignInWithCode(name, first.NextCode())
	var qrCode *site.Page
	for range 4 {
		qrCode = b.ChangeAccount(site.Fields{"do": "add-app"})
	}
	if rows := strings.Count(b.Get("/").Text(), "Not finished"); rows != 1 {
		s.T.Errorf("%d apps are not finished", rows)
	}
	qrCode.EnterFirstCode(qrCode.ScanSeed()).Submit("/backup-codes", nil).RequireText("Authenticator app (2)")
}

func pasteRewrittenLink(s *site.Site, name string) {
	link := s.Invite(name)
	isOver := func(link string) bool {
		b := s.NewBrowser()
		f, _ := b.Get("/invitation").FindForm("/invitation", nil)
		return strings.Contains(b.Post("/invitation/state", f.FillIn(site.Fields{"link": link})).HTML, `"over":true`)
	}
	if isOver(link) || !isOver(s.MakeLink("/invitation", name, site.NewToken())) ||
		!isOver(s.MakeLink("/invitation", "nobody", site.NewToken())) {
		s.T.Error("a fresh link looks used, or a wrong one fresh")
	}
	rewritten := "https://eur03.safelinks.protection.outlook.com/?url=" + url.QueryEscape(link) + "&data=05%7C02&reserved=0"
	qrCode := s.NewBrowser().Get("/invitation").Submit("/invitation", site.Fields{"link": rewritten})
	qrCode.EnterFirstCode(qrCode.ScanSeed()).Submit("/backup-codes", nil).RequireText("You are all set")
	if !isOver(link) {
		s.T.Error("a used link looks fresh")
	}
}

func offerOnlyWhatWorks(s *site.Site, name string) {
	app, _ := s.EnrolApp(s.Invite(name))
	b := s.SignInWithCode(name, app.NextCode())
	for number, want := range map[string]string{"+1 415 555 0133": "sends no codes to that number", "+41 44 555 01 6": "Check"} {
		answer := b.ChangeAccount(site.Fields{"do": "add-phone", "number": number, "channel": wire.ChannelText})
		if !answer.Shows(want) || answer.Shows("Not confirmed") {
			s.T.Errorf("%s gets %v", number, answer)
		} else if !strings.Contains(html.UnescapeString(answer.HTML), `value="`+number+`"`) {
			s.T.Errorf("%s has to be typed again", number)
		}
	}
	s.ChangePolicy(func(p *wire.Policy) { p.AllowReveal, p.AllowAppPasswords = false, false })
	_, err := s.Operator.DeleteWebhook(s.T.Context(), site.Tenant, "gateway")
	rig.Check(s.T, err)
	home := b.Get("/")
	for _, do := range []string{"add-app", "add-app-password", "add-phone"} {
		if home.HasForm("/change", site.Fields{"do": do}) {
			s.T.Errorf("%s is offered", do)
		}
	}
}

func redirectOtherHost(s *site.Site, _ string) {
	for path, want := range map[string]string{
		"/invitation": s.PortalURL + "/invitation?moved=1", "/invitation?moved=1": "", oidc.KeysPath: "",
	} {
		request, err := http.NewRequestWithContext(s.T.Context(), http.MethodGet, s.PortalURL+path, nil)
		rig.Check(s.T, err)
		request.Host = "2fa.old.example"
		response, err := s.Web.Do(request)
		rig.Check(s.T, err)
		rig.Check(s.T, response.Body.Close())
		if got := response.Header.Get("Location"); got != want {
			s.T.Errorf("%s leads to %q, want %q", path, got, want)
		}
	}
}
