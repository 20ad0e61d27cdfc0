//go:build e2e

package browser

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/webauthn"
	"github.com/chromedp/chromedp/kb"
	"golang.org/x/mod/sumdb/note"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// keyPortal is a portal whose tenant has passkeys, with one OpenID client.
type keyPortal struct {
	*rig.Tenant
	portal      rig.Portal
	url, client string
	visit       func(b tab, page string)
}

func TestPasskeys(t *testing.T) {
	walkPasskeys(t, func(b tab, page string) { b.shoot(page, dark, narrow, light) }, "ES256", "Ed25519", "RS256")
}

// walkPasskeys calls visit on each page that has to do with passkeys.
func walkPasskeys(t *testing.T, visit func(b tab, page string), algorithms ...string) {
	r := power(t)
	client := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { // shows the claims of the token that it gets
		_, rest, _ := strings.Cut(r.PostFormValue("id_token"), ".")
		payload, _, _ := strings.Cut(rest, ".")
		claims, _ := base64.RawURLEncoding.DecodeString(payload)
		fmt.Fprintf(w, "Claims: %s", claims)
	}))
	t.Cleanup(client.Close)
	p := &keyPortal{client: client.URL + "/back", visit: visit}
	p.url = relay(t, &p.portal.URL)
	p.Tenant = r.Tenant(t, func(policy *wire.Policy) {
		policy.Managed, policy.OpenEnrolment, policy.PasskeyRPID, policy.PasskeyOrigins = true, false, "localhost", []string{p.url}
	})
	settings := fmt.Sprintf("url = %q\n%s%s[[oidc.clients]]\nid = \"app\"\nredirect_uris = [%q]\nsecret_file = \"secret\"\n",
		p.url, rig.StartDirectory(t, "es256", "ed25519", "rs256", "ann", "bob", "eve", "zoe").Table(), rig.OIDC(t), p.client)
	p.portal = p.Portal(settings)
	holder := func(t *testing.T, name string, algorithm int) keyHolder {
		e := &employee{tab: r.window(t), Person: p.Named(name), url: p.url, visit: visit}
		e.watch()
		return keyHolder{e, algorithm}
	}
	for i, name := range algorithms {
		t.Run(name, func(t *testing.T) {
			h := holder(t, strings.ToLower(name), map[string]int{"ES256": -7, "Ed25519": -8, "RS256": -257}[name])
			k := enrolAndSignIn(h, name)
			if i == 0 || long.Run() { // the rest doesn't depend on the algorithm
				p.lifeOfKeys(h, k)
			}
		})
	}
	t.Run("synced", func(t *testing.T) { p.syncedKey(holder(t, "ann", -7)) })
	t.Run("advice", func(t *testing.T) { p.advice(holder(t, "bob", -7)) })
	log := p.portal.Said()
	p.portal = p.Portal(fmt.Sprintf("receipts_for_tenant = %q\n%s", p.Name, settings))
	t.Run("required, with receipts for codes", func(t *testing.T) { p.required(holder(t, "eve", -7)) })
	if log += p.portal.Said(); strings.Contains(log, "[ERROR]") {
		t.Errorf("the portal's log has an error:\n%s", log)
	}
	t.Run("wrong receipt", func(t *testing.T) { p.wrongReceipt(holder(t, "zoe", -7), settings) })
}

// invited opens a new invitation.
func (h keyHolder) invited() (link string) {
	h.tab.t.Helper()
	invited, err := h.At(0).Invite(h.Context(), h.Account, wire.NewInvitation{})
	rig.Check(h.tab.t, err)
	link = h.link("invitation", invited.Issued.Invitation.Reveal())
	h.goTo(link)
	return link
}

// enrol follows an invitation to the backup codes.
func (h keyHolder) enrol() (link string, codes []string) {
	h.tab.t.Helper()
	link = h.invited()
	h.on("invitation", "Set up two-factor sign-in")
	h.submit("#begin-passkey")
	h.on("create", "Create a passkey")
	h.create("Key <b>one</b>")
	h.on("try", "Try your new passkey")
	h.sign()
	h.see(".said", "Your passkey is set up")
	return link, h.backupCodes()
}

// enrolAndSignIn plugs a key in, and leaves the browser on "My account".
func enrolAndSignIn(h keyHolder, algorithm string) key {
	t, k := h.tab.t, h.plugIn(false)
	link, _ := h.enrol()
	if keys := passkeysOf(h.Read(0).Credentials); len(keys) != 1 || keys[0].Algorithm != algorithm {
		t.Fatalf("the passkeys are %+v", keys)
	}
	h.goTo(link)
	h.see("h1", "This invitation no longer works")
	t.Log("enrolled by an invitation, which then works no more")

	h.signIn()
	h.see(".kind-passkey strong", "Key <b>one</b>")
	t.Log("signed in")
	return k
}

func (p *keyPortal) lifeOfKeys(h keyHolder, k key) {
	t := h.tab.t
	p.refusals(h, k, h.signIn())

	h.signIn()
	h.press("#add", kb.Enter)
	h.submit("#add-app")
	seed := h.seed()
	h.answer("#code", rig.TOTP(t, seed, time.Now()))
	h.submit("#done")
	h.signIn() // with the passkey, so that the next one doesn't wait
	first := h.swap(k, nil)
	h.press("#add", kb.Enter)
	h.submit("#add-passkey")
	h.create("Key two")
	h.see("#said", "Your passkey is added")
	h.signIn()
	t.Log("added a second key, and signed in with it")

	h.press("#keys-only", kb.Enter)
	h.on("account", "My account")
	h.submit("#keys-only-on")
	h.on("sign-change", "Use your passkey")
	h.see(".purpose", "Confirm that it’s you")
	h.sign()
	h.see("#two-factor h2", "Passkeys only")
	code := wire.Verification{Code: wire.NewSecret(rig.TOTP(t, seed, time.Now().Add(30*time.Second)))}
	if a := h.Verify(0, code); a.Outcome != wire.Wrong {
		t.Errorf("with keys only, a right code is %s", a.Outcome)
	}
	h.again()
	h.on("keys-only", "Use your passkey")
	h.until("no field for a code", `!document.querySelector("#code, #backup")`)
	h.sign()
	t.Log("keys only: signed by a passkey; a right code is refused, and a passkey signs in")

	h.change("Key <b>one", "lost")
	h.sign()
	h.see(".kind-passkey .tag", "lost")
	h.on("account-keys-only", "My account")
	second := h.swap(k, first)
	h.again()
	h.options(`o.allowCredentials = []`) // the finder's browser offers whatever the key has
	h.sign()
	h.refused("a key that was reported lost")

	// A new key takes its place. The one that is left signs for it.
	h.swap(k, second)
	h.signIn()
	second = h.swap(k, nil)
	h.press("#add", kb.Enter)
	h.submit("#add-passkey")
	h.create("Key three")
	h.see("main", "use one that you had before")
	h.swap(k, second)
	h.sign()
	h.see("#credentials", "Key three")
	h.press(".kind-passkey:has(.tag) summary", kb.Enter)
	h.submit(".kind-passkey:has(.tag) [value=remove]")
	h.sign()
	h.see("#said", "It is removed")
	t.Log("keys only: the remaining key has signed for a new one, and for removing the lost one")

	h.press("#keys-only", kb.Enter)
	h.submit("#keys-only-off")
	h.sign()
	h.see("#said", "Codes work again")
	if a := h.Verify(0, code); a.Outcome != wire.Accepted {
		t.Errorf("after keys only, the same code is %s", a.Outcome)
	}
	t.Log("keys only is off: the same code is accepted")
	p.prompt(h)
}

func passkeysOf(all []wire.Credential) (keys []wire.Passkey) {
	for _, k := range all {
		if k.Passkey != nil {
			keys = append(keys, *k.Passkey)
		}
	}
	return keys
}

func (p *keyPortal) refusals(h keyHolder, k key, recorded string) {
	h.again()
	h.on("sign-in", "Use your passkey")
	h.exec(fmt.Sprintf(`{ const form = document.querySelector("[data-passkey]");
		form.passkey.value = %q; form.submit() }`, recorded))
	h.refused("a replayed assertion")
	h.on("refused", "Use your passkey")

	h.call("leaving presence out", webauthn.SetResponseOverrideBits,
		webauthn.SetResponseOverrideBitsParams{AuthenticatorID: k, IsBadUP: new(true)})
	h.sign()
	h.refused("no presence")
	h.call("mending the key", webauthn.SetResponseOverrideBits,
		webauthn.SetResponseOverrideBitsParams{AuthenticatorID: k})

	// A site that relays everything has the same relying party, so the browser signs.
	lured := *h.employee
	lured.url = relay(h.tab.t, &p.portal.URL)
	keyHolder{employee: &lured}.again()
	h.sign()
	h.refused("another origin")

	h.setCounter(k, 100)
	h.signIn()
	h.setCounter(k, 50)
	h.again()
	counter := counterOf(h.tab.t, h.sign())
	h.refused(fmt.Sprintf("a device-bound key whose counter fell from over 100 to %d", counter))
	h.setCounter(k, 200)
}

// prompt comes from an OpenID client with the demands of Entra ID, and then from one that takes only passkeys.
func (p *keyPortal) prompt(h keyHolder) {
	t := h.tab.t
	for amr, codes := range map[string]bool{`"fido","otp","sms"`: true, `"fido"`: false} {
		pushed, err := http.PostForm(p.url+"/oidc/par", url.Values{
			"client_id": {"app"}, "client_secret": {rig.Secret}, "redirect_uri": {p.client}, "login_hint": {h.Account},
			"scope": {"openid"}, "response_type": {"id_token"}, "response_mode": {"form_post"}, "nonce": {"n"},
			"claims": {`{"id_token":{"acr":{"essential":true,"values":["possessionorinherence"]},"amr":{"essential":true,"values":[` + amr + `]}}}`},
		})
		rig.Check(t, err)
		var request map[string]any
		rig.Check(t, json.NewDecoder(pushed.Body).Decode(&request))
		rig.Check(t, pushed.Body.Close())
		h.goTo(fmt.Sprint(p.url, "/oidc/authorize?client_id=app&request_uri=", request["request_uri"]))
		h.see("h1", "Use your passkey")
		h.until("codes only for a client that takes them", fmt.Sprintf(`!!document.querySelector("#code") === %v`, codes))
		h.press("#use-passkey", kb.Enter)
		for _, claim := range []string{`"amr":["fido"]`, `"acr":"possessionorinherence"`, `"strongroom_method":"passkey"`, `"sub":"` + h.Account} {
			h.see("body", claim)
		}
	}
	t.Log("the OpenID prompt gives amr fido, and acr possessionorinherence")
}

func (p *keyPortal) syncedKey(h keyHolder) {
	t, k := h.tab.t, h.plugIn(true)
	h.visit = func(tab, string) {}
	h.enrol()
	for range 2 {
		h.setCounter(k, -1)
		if counter := counterOf(t, h.signIn()); counter != 0 {
			t.Fatalf("the counter is %d", counter)
		}
	}
	h.see(".kind-passkey", "Synced")
	t.Log("a synced key with counter 0 signs in twice")

	h.press(".kind-passkey summary", kb.Enter)
	h.answer(".kind-passkey [name=name]", " of Ann")
	h.see(".kind-passkey strong", "Key <b>one</b> of Ann")
	h.change("Key <b>one", "remove")
	h.see("#said", "That is your only second factor")
	h.swap(k, nil)
	h.press("#add", kb.Enter)
	h.submit("#add-passkey")
	h.create("Spare")
	h.signIn()
	h.change("Key <b>one", "remove")
	h.see("#said", "It is removed")
	h.change("Spare", "suspend")
	h.see("#said", "Your session has ended")
	h.password()
	h.on("only-backup-codes", "Enter a backup code")
	t.Log("renamed, removed and suspended a passkey")
}

// advice goes through what can go wrong for an honest person.
func (p *keyPortal) advice(h keyHolder) {
	t, k := h.tab.t, h.plugIn(true)
	h.visit = func(tab, string) {}
	for _, name := range []string{h.Account, "nobody"} { // a wrong token tells nothing, and begins nothing
		h.goTo(p.url + "/invitation#account=" + name + "&token=wrong")
		h.see("h1", "This invitation no longer works")
	}
	if open := h.Read(0).SignIns; len(open) > 0 {
		t.Errorf("a wrong token has begun %+v", open)
	}
	_, codes := h.enrol()
	h.visit = p.visit

	h.again()
	h.exec(`void(window.PublicKeyCredential = undefined)`)
	h.advised("#use-passkey", "This browser can’t use passkeys")
	h.again()
	h.setUserVerified(k, false)
	h.options(`o.userVerification = "required"`) // Chromium has no dialog to cancel here, and gives the same error for this
	h.advised("#use-passkey", "it was cancelled")
	h.setUserVerified(k, true)
	h.touch(k, false)
	h.options(`o.timeout = 100`)
	h.advised("#use-passkey", "stopped waiting")
	h.exec(`void(AbortSignal.timeout = () => undefined)`) // as if the page's timer were late
	h.advised("#use-passkey", "stopped waiting")
	h.on("timeout", "Use your passkey")
	h.touch(k, true)

	h.allowScripts(false)
	h.again()
	h.see("form", "A passkey needs JavaScript")
	h.submit("#use-passkey")
	h.see("#said", "Turn on JavaScript")
	h.press("#choose-backup", kb.Enter)
	h.answer("#backup", codes[0])
	h.allowScripts(true)
	h.see("h1", "My account")
	t.Log("without JavaScript, the page says so, and a code signs in")

	h.press("#add", kb.Enter)
	h.submit("#add-passkey")
	h.advised("#create", "has a passkey for your account already")

	p.Policy(func(policy *wire.Policy) { policy.PasskeyDeviceBound = true })
	h.swap(k, nil)
	h.create("Synced")
	h.see("#said", "use a security key")
	h.see(".kind-passkey .tag", "No longer allowed")
	t.Log("the page says:", h.text("#said"))

	p.Policy(func(policy *wire.Policy) {
		policy.PasskeyDeviceBound, policy.PasskeyOrigins = false, []string{"http://localhost:1"}
	})
	h.submit("#sign-out")
	h.password()
	h.see("main", "Passkeys are not set up for this address")
	h.on("astray", "Enter a backup code")
	p.portal.Await("add its origin to passkey_origins")
	t.Log("the origin is not in the policy: the page and the log say so")
	p.Policy(func(policy *wire.Policy) { policy.PasskeyOrigins = []string{p.url} })
}

// required takes the app of an invitation, and gets a passkey when the policy comes to require one.
func (p *keyPortal) required(h keyHolder) {
	t := h.tab.t
	h.invited()
	h.submit("#begin-passkey")
	h.submit("#begin")
	h.answer("#code", rig.TOTP(t, h.seed(), time.Now()))
	codes := h.backupCodes()
	t.Log("an invitation still takes an app")

	p.Policy(func(policy *wire.Policy) { policy.PasskeyRequired = true })
	h.plugIn(false)
	h.goTo(p.url)
	h.password()
	h.backupCode(codes[0])
	h.press("#add", kb.Enter)
	h.submit("#add-passkey")
	h.create("First")
	h.again()
	h.until("no field for a code", `!document.querySelector("#code, #backup")`)
	h.sign()
	h.see("h1", "My account")
	t.Log("passkeys are required: a code adds the first one, and is not offered after that")
}

// wrongReceipt pins the keys of the log, and then those of another log. The node still says that the passkey is right.
func (p *keyPortal) wrongReceipt(h keyHolder, settings string) {
	t, pinned := h.tab.t, h.tab.t.TempDir()+"/log.policy"
	log, err := p.Rack.Operator.GetLog(t.Context())
	rig.Check(t, err)
	rig.Write(t, pinned, log.Policy)
	p.portal = p.Portal(fmt.Sprintf("log_policy_file = %q\n%s", pinned, settings))
	h.plugIn(false)
	h.invited()
	h.submit("#begin-passkey")
	h.create("Only")
	h.see("h1", "Your passkey is set up") // the policy requires passkeys, so backup codes would be of no use
	h.signIn()

	_, other, err := note.GenerateKey(rand.Reader, "other.example/log")
	rig.Check(t, err)
	rig.Write(t, pinned, "log "+other+"\nquorum none\n")
	h.again()
	h.sign()
	h.see("#said", "We could not confirm that")
	p.portal.Await("not proven")
	t.Log("refused: a receipt that the log's keys have not signed")
}
