//go:build e2e && !race

package browser

import (
	"crypto/sha256"
	"encoding/base32"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/push"
	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestJourneysSurviveReloadBackAndASecondTab(t *testing.T) {
	t.Parallel()
	c := chromium.Start(t, "fr")
	laptop := c.NewWindow()
	w := &historyWalk{Window: laptop, phone: c.NewWindow(), secondTab: new(laptop.NewTab())}
	w.DelayRequests()
	w.phone.DelayRequests()
	w.takeAllJourneys()
	w.enrolAppAndPasskey()
}

func TestJourneysNeedOnlyOnePhone(t *testing.T) {
	t.Parallel()
	phone := chromium.Start(t, "es").NewWindow()
	phone.BecomeInstalledApp()
	w := &historyWalk{Window: phone, phone: phone}
	w.takeAllJourneys()
}

// historyWalk is a person who reloads, goes Back and opens a second tab at each step, and clicks each button twice.
type historyWalk struct {
	chromium.Window                  // shows the portal's pages
	phone           chromium.Window  // has the app; it can be the same
	secondTab       *chromium.Window // nil in an installed app

	site        *site.Site
	account     string
	application string // the redirect URI of both clients
}

func (w *historyWalk) takeAllJourneys() {
	w.startSite()
	w.enrolDevice()
	w.signInToApplication()
	w.answerPrompt()
	w.leaveSingleSignOn()
	w.signIn()
	w.addPhone()
	w.addSecrets()
	w.addAuthenticator()
	w.addPasskey()
	w.reportPhoneLost()
	w.recoverAccount()
}

func (w *historyWalk) startSite() {
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `<!doctype html><p id="application">Welcome`)
	}))
	w.T.Cleanup(application.Close)
	w.account, w.application = "ann", application.URL+"/back"
	w.site = site.Start(w.T, site.Config{NeedsCode: true, Policy: site.AllowRecovery, PortalTables: func(*rig.Directory) string {
		const table = "[[oidc.clients]]\nid = %q\nsecret_file = \"secret\"\nredirect_uris = [%q]\nask_password = %t\n"
		return fmt.Sprintf(table, "ordinary", w.application, true) + fmt.Sprintf(table, "prompting", w.application, false)
	}})
}

func (w *historyWalk) hasOnlyPhone() bool { return w.Window == w.phone }

// disturb waits for the step that has an element. The element must keep its text, and the account its state.
func (w *historyWalk) disturb(step, selector string) {
	w.T.Helper()
	const describe = `e.tagName + " " + e.innerText`
	shown, before := w.UseElement(selector, describe), w.listEffects()
	w.See(w.Language+"-"+step, "")
	check := func(in chromium.Window, after string) {
		w.T.Helper()
		if again, now := in.UseElement(selector, describe), w.listEffects(); again != shown || !slices.Equal(now, before) {
			w.T.Fatalf("%s: %s turns %q into %q, and the account's %q into %q", step, after, shown, again, before, now)
		}
	}
	w.Leave("location.reload()")
	check(w.Window, "a reload")
	w.Leave("history.back()")
	w.Leave("history.forward()")
	check(w.Window, "Back")
	if w.secondTab != nil {
		w.secondTab.Open(w.AwaitScript("location.href"))
		check(*w.secondTab, "a second tab")
	}
}

// reloadSecret is disturb for a page that shows a secret once. Only a reload keeps such a page.
func (w *historyWalk) reloadSecret(step, selector string) {
	w.T.Helper()
	w.AwaitElement(selector)
	shown := w.Read("main")
	w.See(w.Language+"-"+step, "")

	w.Leave("location.reload()")
	if again := w.Read("main"); again != shown {
		w.T.Fatalf("%s: a reload turns %q into %q", step, shown, again)
	}
}

// listEffects returns the account's credentials, sign-ins and recovery. It ends the test if the phone has two requests.
func (w *historyWalk) listEffects() (effects []string) {
	w.T.Helper()
	a := w.site.ReadAccount(w.account)
	for _, k := range a.Credentials {
		effects = append(effects, fmt.Sprint(k.Kind, " ", k.ID, " ", k.State, " ", k.AddedAt))
	}
	for _, in := range a.SignIns {
		effects = append(effects, "sign-in "+in.ID)
	}
	if a.Recovery != nil {
		effects = append(effects, "recovery "+a.Recovery.ID)
	}
	if requests := site.Filter(a.SignIns, func(in wire.SignIn) bool { return !push.IsCodeless(in.Device) }); len(requests) > 1 {
		w.T.Fatalf("the phone has %d requests", len(requests))
	}
	return effects
}

func (w *historyWalk) enrolDevice() {
	link := w.site.Invite(w.account)
	if w.hasOnlyPhone() {
		w.Open(w.site.PortalURL + "/key/")
		w.disturb("welcome", "#paste")
		w.Click("#paste")
		w.Fill("#link", link)
		w.Click("#use-link")
		w.disturb("setup", "#set-up")
	} else {
		w.Open(link)
		w.disturb("invitation", "#begin-device")
		w.DoubleClick("#begin-device")
		w.disturb("device-qr", "#this-device")
		w.phone.Open(w.UseElement("#this-device", "e.href"))
	}
	w.phone.DoubleClick("#set-up")
	w.phone.Click("#saved")
	w.phone.AwaitElement("#get-code")
}

func (w *historyWalk) enterPassword(button string) {
	w.T.Helper()
	w.Fill("#user", w.account)
	w.Fill("#password", rig.Password)
	w.DoubleClick(button)
}

// confirm answers the page that asks for a code. After Allow, it begins the step again, and the phone's code must still be right.
func (w *historyWalk) confirm(step string, beginAgain func()) {
	w.T.Helper()
	if w.hasOnlyPhone() {
		w.disturb(step, "#allow-here")
		beginAgain()
		w.disturb(step, "#allow-here")
		w.DoubleClick("#allow-here")
		return
	}
	w.AwaitElement("#enter")
	w.phone.Click("#allow")
	code := strings.Join(strings.Fields(w.phone.Read("#digits")), "")
	w.disturb(step, "#enter")
	beginAgain()
	w.Fill("#code", code)
	w.DoubleClick("#enter")
}

func (w *historyWalk) repeatPassword() {
	w.Leave("history.back()")
	w.enterPassword("#sign-in")
}

func (w *historyWalk) signInToApplication() {
	w.Open(w.site.PortalURL + "/oidc/authorize?" +
		site.NewAuthorisation("ordinary", site.Fields{"redirect_uri": w.application}).Encode())
	w.disturb("sso-password", "#sign-in")
	w.enterPassword("#sign-in")
	w.confirm("sso-code", w.repeatPassword)
	w.redeemCode("ordinary", "")
}

func (w *historyWalk) answerPrompt() {
	challenge := sha256.Sum256([]byte(site.CodeVerifier))
	pushed := w.site.CallBackChannel(
		site.BackChannelCall{Path: "/oidc/par", Client: "prompting", Form: site.NewAuthorisation("prompting", site.Fields{
			"redirect_uri": w.application, "login_hint": w.account,
			"code_challenge": base64.RawURLEncoding.EncodeToString(challenge[:]), "code_challenge_method": "S256",
		})})
	openPrompt := func() {
		w.Open(w.site.PortalURL + "/oidc/authorize?client_id=prompting&request_uri=" + pushed.ReadText("request_uri"))
	}
	openPrompt()
	w.confirm("prompt", openPrompt)
	w.redeemCode("prompting", site.CodeVerifier)
}

func (w *historyWalk) redeemCode(client, verifier string) {
	w.T.Helper()
	w.AwaitElement("#application")
	form := site.NewTokenRequest(w.AwaitScript(`new URLSearchParams(location.search).get("code") ?? ""`))
	form.Set("redirect_uri", w.application)
	if verifier != "" {
		form.Set("code_verifier", verifier)
	}
	w.site.VerifyTokens(w.site.CallBackChannel(site.BackChannelCall{Path: "/oidc/token", Client: client, Form: form}))
	w.Leave("history.back()")
	w.See(w.Language+"-finished", "You have done this step")
}

func (w *historyWalk) leaveSingleSignOn() {
	w.Open(w.site.PortalURL)
	w.disturb("account-by-sso", "#two-factor")
	w.Click("#sign-out")
	w.AwaitElement("#user")
}

func (w *historyWalk) signIn() {
	w.Open(w.site.PortalURL)
	w.Fill("#user", w.account)
	w.Fill("#password", "a typo")
	w.DoubleClick("#sign-in")
	w.disturb("wrong-password", "#said")
	w.enterPassword("#sign-in")
	if w.hasOnlyPhone() {
		w.disturb("unlock", "#unlock")
		w.DoubleClick("#unlock")
	} else {
		w.confirm("code", w.repeatPassword)
	}
	w.disturb("account", "#two-factor")
}

func (w *historyWalk) addPhone() {
	typeNumber := func() {
		w.Unfold("#add")
		w.Unfold("#add-phone")
		w.Fill("#number", "\u202a00"+site.AnnsNumber[1:]+"\u202c")
		w.DoubleClick("#new-phone [value=text]")
	}
	code := w.site.ReceiveCode(site.AnnsNumber, func() {
		typeNumber()
		if w.hasOnlyPhone() { // its signature has signed it in, which is no step-up
			w.confirm("step-up", func() {
				w.Leave(`document.querySelector(".in-app a").click()`)
				w.Click("#allow")
				w.Click("#done")
				w.Click("#my-account")
				typeNumber()
			})
		}
	})
	w.disturb("phone-code", "[value=confirm]")
	w.Fill(".kind-phone [name=code]", code)
	w.DoubleClick("[value=confirm]")
	w.Unfold("#protection:has(#protection-on) summary")
	w.DoubleClick("#protection-on")
	w.reloadSecret("protection", "#undo-link")
	w.Click("#done")
}

func (w *historyWalk) addSecrets() {
	w.Unfold("#add")
	w.DoubleClick("#add-backup-codes")
	w.disturb("question", "#sure")
	w.DoubleClick("#sure")
	w.reloadSecret("backup-codes", "#codes")
	w.DoubleClick("#done")

	w.Unfold("#add")
	w.Click("#add-app-password")
	w.Fill("#purpose", "Wi-Fi")
	w.DoubleClick("[value=add-app-password]")
	w.reloadSecret("app-password", "#app-password")
	w.Click("#done")
}

func (w *historyWalk) enterFirstCode() {
	w.disturb("seed", "#seed")
	seed, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(strings.Join(strings.Fields(w.Read("#seed")), ""))
	rig.Check(w.T, err)
	w.Fill("#code", (&site.App{Clock: w.site.Clock, Seed: seed}).NextCode())
	w.DoubleClick("#enter")
	w.reloadSecret("enrolled", "#done")
	w.DoubleClick("#done")
}

func (w *historyWalk) addAuthenticator() {
	w.Unfold("#add")
	w.DoubleClick("#add-app")
	w.enterFirstCode()
	w.Click(".kind-authenticator summary")
	w.Fill(".kind-authenticator [name=name]", "Aegis")
	w.DoubleClick(".kind-authenticator [value=rename]")
	w.disturb("renamed", ".kind-authenticator:has([value=Aegis]) strong")
	w.endCredential(".kind-app_password", "suspend", "It is suspended")
	w.endCredential(".kind-app_password", "remove", "It is removed")
}

func (w *historyWalk) endCredential(row, how, done string) {
	w.T.Helper()
	w.Click(row + " summary")
	w.DoubleClick(row + " [value=" + how + "]")
	w.disturb(how, "#sure")
	w.DoubleClick("#sure")
	w.AwaitElement("#said")
	w.See(w.Language+"-after-"+how, done)
}

func (w *historyWalk) addPasskey() {
	w.Unfold("#add")
	w.DoubleClick("#add-passkey")
	w.disturb("passkey", "#create")
	w.DoubleClick("#create")
	w.disturb("passkey-added", ".kind-passkey strong")
}

// reportPhoneLost sets its successor up too, if there can be one.
func (w *historyWalk) reportPhoneLost() {
	w.endCredential(".kind-device", "lost", "It is reported lost")
	if w.hasOnlyPhone() {
		w.Leave(`document.querySelector(".in-app a").click()`)
		w.AwaitElement("#ending")
		return
	}
	w.phone.AwaitElement("#ending")
	w.Unfold("#add")
	w.DoubleClick("#add-device")
	w.disturb("pass-qr", "#this-device")
	w.phone.Open(w.UseElement("#this-device", "e.href"))
	w.secondTab.Open("about:blank") // otherwise it could be the one that gets the message
	w.phone.Click("#set-up")
	w.See(w.Language+"-device-added", "Your trusted device is added")
	w.DoubleClick("#sign-out")
	w.AwaitElement("#sign-in")
}

func (w *historyWalk) recoverAccount() {
	w.Click("#lost")
	w.disturb("lost-phone", "#recover")
	w.Click("#recover")
	w.disturb("recovery-start", "#start")
	w.enterPassword("#start")
	w.AwaitElement("#recovery-state")
	code := w.site.ReceiveCode(site.AnnsNumber, func() { w.DoubleClick("[value=text]") })
	w.disturb("recovery-code", "#enter")
	w.Fill("#code", code)
	w.DoubleClick("#enter")
	w.disturb("recovery-waiting", "main:not(:has(#enter)) #recovery-state")

	w.site.Clock.Advance(w.site.ReadAccount(w.account).Recovery.ReadyAt.Sub(w.site.Clock.Now()) + site.Day)
	w.Leave("location.reload()")
	w.disturb("recovery-ready", "#finish")
	w.Click("#finish")
	w.disturb("recovery-password", "#continue")
	w.Fill("#password", rig.Password)
	w.DoubleClick("#continue")
	w.DoubleClick("#set-up")
	w.AwaitElement("#get-code")
}

func (w *historyWalk) enrolAppAndPasskey() {
	w.account = "bob"
	w.Window = w.NewWindow()
	w.secondTab = new(w.NewTab())
	w.Open(w.site.Invite(w.account))
	w.DoubleClick("#begin")
	w.enterFirstCode()
	w.disturb("next-passkey", "#create")
	w.DoubleClick("#create")
	w.disturb("all-set", "#note")

	w.Click("#done")
	w.enterPassword("#sign-in")
	w.disturb("use-passkey", "#use-passkey")
	w.DoubleClick("#use-passkey")
	w.AwaitElement("#two-factor")
}
