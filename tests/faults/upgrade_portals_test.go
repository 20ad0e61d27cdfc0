//go:build e2e && interop

package faults

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// TestInteropBrowserAlternatesWithTheLastRelease puts a portal of the last release and a new one behind one address.
// Each gets the forms, cookies, page addresses, codes and tokens that the other has sealed.
func TestInteropBrowserAlternatesWithTheLastRelease(t *testing.T) {
	earlier := filepath.Join(t.TempDir(), oldProgram)
	buildLastRelease(t, earlier)
	portals := startMixedPortals(t, earlier)

	journeys := map[string]func(*testing.T){
		"sign-in and step-up":         portals.signInAndAddApp,
		"changes that need a step-up": portals.changeAccount,
		"SMS that is sent again":      portals.signInWithSecondSMS,
		"wrong codes":                 portals.signInAfterWrongCodes,
		"single sign-on":              portals.signInToApplication,
		"cancelled single sign-on":    portals.cancelSingleSignOn,
		"two users at one browser":    portals.takeTurns,
		"enrolment":                   portals.enrol,
		"enrolment at an application": portals.enrolAtApplication,
	}
	for name, journey := range journeys {
		for _, schedule := range []balancerSchedule{{0, false}, {1, false}, {0, true}, {1, true}} {
			t.Run(fmt.Sprintf("%s/%+v", name, schedule), func(t *testing.T) {
				portals.balancer.restart(schedule)
				journey(t)
			})
		}
	}
}

// balancerSchedule says which of two portals gets a request.
type balancerSchedule struct {
	current int
	// Most forms are answered with a redirect. So if each request switches, one portal draws the pages that the other
	// has kept. If only forms switch, one portal gets the forms that the other has drawn, and the cookies that it has set.
	switchesOnlyForForms bool
}

// balancer is a load balancer that alternates between two portals.
type balancer struct {
	mutex    sync.Mutex
	portals  []http.Handler
	schedule balancerSchedule
}

func (b *balancer) addPortal(address string) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.portals = append(b.portals, httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address}))
}

func (b *balancer) restart(schedule balancerSchedule) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.schedule = schedule
}

func (b *balancer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mutex.Lock()
	if r.Method == http.MethodPost || !b.schedule.switchesOnlyForForms {
		b.schedule.current = 1 - b.schedule.current
	}
	portal := b.portals[b.schedule.current]
	b.mutex.Unlock()

	portal.ServeHTTP(w, r)
}

// mixedPortals are a portal of each release behind a balancer, and an application that signs in there.
type mixedPortals struct {
	connectors
	balancer      *balancer
	url, callback string
	phones        int // how many numbers the journeys have used
}

func startMixedPortals(t *testing.T, earlier string) *mixedPortals {
	t.Helper()
	m := &mixedPortals{balancer: &balancer{}}
	m.tenant, m.directory = rig.Power(t).Tenant(t), rig.StartCompany(t)

	m.tenant.Policy(func(p *wire.Policy) {
		p.SendCooldownSeconds = 1
		p.EnforceStepUps, p.SignedStepUps, p.OpenEnrolment = true, true, false // as for a new company
	})

	front := httptest.NewServer(m.balancer)
	t.Cleanup(front.Close)
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.FormValue("code"), r.FormValue("error"))
	}))
	t.Cleanup(application.Close)
	m.url, m.callback = front.URL, application.URL+"/callback"

	settings := fmt.Sprintf(`listen = "127.0.0.1:0"
url = %q
company = "ACME"
help = "us"
secret_file = "secret"
enrol_with_password = true
`, m.url) + m.directory.Table() + rig.OIDC(t) + fmt.Sprintf(applicationTable, m.callback)
	for _, program := range []string{earlier, rig.Binary(t)} {
		release := connectors{m.tenant, m.directory, program}
		m.balancer.addPortal(release.startConnector("portal", m.tenant.Frontend, settings))
	}
	return m
}

// signInAndAddApp signs in with a code, and later as a trusted browser, which needs a step-up to add an app.
func (m *mixedPortals) signInAndAddApp(t *testing.T) {
	p, code := m.addPerson()
	b := openSite(t, m.url)
	b.submitForm("/", newPasswordForm(p.Account))
	b.submitForm("/step/code", url.Values{"code": {code(0)}, "trust": {"yes"}})
	b.submitForm("/sign-out", url.Values{})

	b.submitForm("/", newPasswordForm(p.Account))
	b.expectText(`id="sign-out"`)

	b.submitForm("/change", url.Values{"do": {"add-app"}})
	b.submitForm("/step/code", url.Values{"code": {code(1)}})
	b.setUpApp()
	b.expectText(`id="sign-out"`)
}

// changeAccount makes the changes that enforce_step_ups guards. Only the first follows a step-up of its own.
func (m *mixedPortals) changeAccount(t *testing.T) {
	p, code := m.addPerson()
	first := p.Read(0).Credentials[0].ID
	b := openSite(t, m.url)
	b.submitForm("/", newPasswordForm(p.Account))
	b.submitForm("/step/code", url.Values{"code": {code(0)}, "trust": {"yes"}})
	b.submitForm("/sign-out", url.Values{})
	b.submitForm("/", newPasswordForm(p.Account))

	b.submitForm("/change", url.Values{"do": {"add-app-password"}, "name": {"Mail"}})
	b.submitForm("/step/code", url.Values{"code": {code(1)}})
	b.readPage(b.client.Get(m.url))
	b.submitForm("/change", url.Values{"do": {"add-app"}})
	b.setUpApp()

	findID := func(kind string) string {
		credentials := p.Read(0).Credentials
		i := slices.IndexFunc(credentials, func(k wire.Credential) bool { return k.Kind == kind })
		if i < 0 {
			t.Fatalf("the account has no %s: %+v", kind, credentials)
		}
		return credentials[i].ID
	}
	for _, id := range []string{first, findID(wire.KindAppPassword), findID(wire.KindBackupCodes)} {
		b.submitFormOf(`value="`+id+`"`, "/change", url.Values{"do": {"remove"}, "sure": {"yes"}})
	}
	last := findID(wire.KindAuthenticator)
	b.submitFormOf(`value="`+last+`"`, "/change", url.Values{"do": {"suspend"}, "sure": {"yes"}})

	if left := p.Read(0).Credentials; len(left) != 1 || left[0].State != wire.StateSuspended {
		t.Errorf("the account has %+v, want only the new app, suspended", left)
	}
}

// signInWithSecondSMS has a code sent twice, and signs in with the second.
func (m *mixedPortals) signInWithSecondSMS(t *testing.T) {
	p, code := m.addPerson()
	number := fmt.Sprintf("+414455501%02d", m.phones)
	m.phones++
	var received []string
	receiveCode := func() string {
		message := m.tenant.Messages.Await(func(x wire.Message) bool {
			isCode := x.Type == wire.NoticeCodeSend && x.Data.To.Reveal() == number
			return isCode && !slices.Contains(received, rig.CodeIn(t, x))
		})
		received = append(received, rig.CodeIn(t, message))
		return rig.CodeIn(t, message)
	}

	b := openSite(t, m.url)
	b.submitForm("/", newPasswordForm(p.Account))
	b.submitForm("/step/code", url.Values{"code": {code(0)}})
	b.submitFormOf(`value="add-phone"`, "/change", url.Values{"number": {number}, "channel": {"text"}})
	b.submitFormOf(`value="confirm"`, "/change", url.Values{"do": {"confirm"}, "code": {receiveCode()}})
	b.submitForm("/sign-out", url.Values{})

	b.submitForm("/", newPasswordForm(p.Account))
	var last string
	for range 2 {
		rig.Eventually(t, func(context.Context) error { // until the pause between two codes is over
			b.submitRefusableForm("/step/send", url.Values{"channel": {"text"}})
			if !strings.Contains(b.page, "requested a code") && !strings.Contains(b.page, "on its way") { // as 1.11 says
				return errors.New(b.page)
			}
			return nil
		})
		last = receiveCode()
	}
	b.submitForm("/step/code", url.Values{"code": {last}})
	b.expectText(`id="sign-out"`)
}

// signInAfterWrongCodes expects each portal to show the errors that the other has found.
func (m *mixedPortals) signInAfterWrongCodes(t *testing.T) {
	p, code := m.addPerson()
	b := openSite(t, m.url)
	b.submitRefusableForm("/", url.Values{"user": {p.Account}, "password": {"wrong"}})
	b.expectText("go together")
	b.submitForm("/", newPasswordForm(p.Account))

	b.submitRefusableForm("/step/code", url.Values{"code": {"000000"}})
	b.expectText("That code is not right")
	b.submitRefusableForm("/step/code", url.Values{"backup": {"abc"}})
	b.expectText(`id="said"`)
	b.submitForm("/step/code", url.Values{"code": {code(0)}})
	b.expectText(`id="sign-out"`)
}

// submitFormOf is submitForm for the form that contains some markup.
func (b *browser) submitFormOf(markup, path string, fields url.Values) {
	b.t.Helper()
	b.expectText(markup)
	b.page = b.page[strings.LastIndex(b.page[:strings.Index(b.page, markup)], "<form"):]
	b.submitForm(path, fields)
}

// submitRefusableForm is submitForm for an answer with any status.
func (b *browser) submitRefusableForm(path string, fields url.Values) {
	b.t.Helper()
	b.takesRefusals = true
	b.submitForm(path, fields)
	b.takesRefusals = false
}

func (m *mixedPortals) signInToApplication(t *testing.T) {
	p, code := m.addPerson()
	b := openSite(t, m.url)
	m.authorise(b)
	b.submitForm("/oidc/password", newPasswordForm(p.Account))
	b.submitForm("/step/code", url.Values{"code": {code(0)}})
	m.redeemCode(b)

	m.authorise(b) // the session is enough
	m.redeemCode(b)

	b.readPage(b.client.Get(m.url + "/oidc/logout"))
	b.submitForm("/oidc/logout/confirm", url.Values{})
	m.authorise(b)
	b.expectText(`action="/oidc/password"`)
}

// takeTurns has a second user sign in after the first has signed out.
func (m *mixedPortals) takeTurns(t *testing.T) {
	b := openSite(t, m.url)
	for range 2 {
		p, code := m.addPerson()
		m.authorise(b)
		b.submitForm("/oidc/password", newPasswordForm(p.Account))
		b.submitForm("/step/code", url.Values{"code": {code(0)}})
		m.redeemCode(b)

		b.readPage(b.client.Get(m.url))
		b.expectText(p.Account)
		b.submitForm("/sign-out", url.Values{})
		if sessions := p.Read(0).Sessions; len(sessions) > 0 {
			t.Errorf("after the sign-out, the account has the sessions %+v", sessions)
		}
	}
}

func (m *mixedPortals) cancelSingleSignOn(t *testing.T) {
	p, _ := m.addPerson()
	b := openSite(t, m.url)
	m.authorise(b)
	b.submitForm("/oidc/password", newPasswordForm(p.Account))
	b.submitForm("/step/cancel", url.Values{})
	b.expectText("access_denied")
}

func (m *mixedPortals) enrol(t *testing.T) {
	b := openSite(t, m.url)
	b.submitForm("/", newPasswordForm(m.addNewcomer()))
	b.setUpApp()
	b.expectText(`id="sign-out"`)
}

// enrolAtApplication enrols on a detour, whose first code also signs in to the application.
func (m *mixedPortals) enrolAtApplication(t *testing.T) {
	b := openSite(t, m.url)
	m.authorise(b)
	b.submitForm("/oidc/password", newPasswordForm(m.addNewcomer()))
	b.setUpApp()
	m.redeemCode(b)
}

// addNewcomer returns the login of a new user who has no account.
func (m *mixedPortals) addNewcomer() string {
	login := "new-" + strings.ToLower(rand.Text()[:8])
	m.directory.Add(login)
	return login
}

func (m *mixedPortals) authorise(b *browser) {
	b.t.Helper()
	request := url.Values{
		"client_id": {"wiki"}, "response_type": {"code"}, "scope": {"openid"}, "redirect_uri": {m.callback},
		"state": {"a state"}, "nonce": {"a nonce"},
	}
	b.readPage(b.client.Get(m.url + "/oidc/authorize?" + request.Encode()))
}

var accessTokenPattern = regexp.MustCompile(`"access_token":"([^"]+)"`)

// redeemCode exchanges the code on the application's page for tokens, and asks userinfo.
func (m *mixedPortals) redeemCode(b *browser) {
	b.t.Helper()
	b.readPage(b.client.PostForm(m.url+"/oidc/token", url.Values{
		"grant_type": {"authorization_code"}, "code": {b.page}, "redirect_uri": {m.callback},
		"client_id": {"wiki"}, "client_secret": {rig.Secret},
	}))
	b.expectText(`"id_token"`)

	b.readPage(b.client.PostForm(m.url+"/oidc/userinfo", url.Values{"access_token": {b.findText(accessTokenPattern)}}))
	b.expectText(`"sub"`)
}

func newPasswordForm(login string) url.Values {
	return url.Values{"user": {login}, "password": {rig.Password}}
}

var seedPattern = regexp.MustCompile(`id="seed">([^<]+)<`)

// setUpApp gives the first code of the seed on the page, and confirms the backup codes.
func (b *browser) setUpApp() {
	b.t.Helper()
	seed := strings.ReplaceAll(b.findText(seedPattern), " ", "")
	b.submitForm("/enrol", url.Values{"code": {rig.TOTP(b.t, seed, time.Now())}})
	b.expectText(`id="codes"`)
	b.submitForm("/backup-codes", url.Values{})
}

func (b *browser) expectText(text string) {
	b.t.Helper()
	if !strings.Contains(b.page, text) {
		b.t.Fatalf("the page lacks %s: %s", text, b.page)
	}
}

// findText returns the first group of a pattern on the page.
func (b *browser) findText(pattern *regexp.Regexp) string {
	b.t.Helper()
	match := pattern.FindStringSubmatch(b.page)
	if match == nil {
		b.t.Fatalf("the page lacks %s: %s", pattern, b.page)
	}
	return match[1]
}
