//go:build e2e

package browser

import (
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/webauthn"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/devtools"
	"strongroom.internal/tests/rig"
)

// key is one of Chromium's virtual authenticators.
type key = webauthn.AuthenticatorID

func (b tab) addAuthenticator(options *webauthn.VirtualAuthenticatorOptions) key {
	b.t.Helper()
	b.call("allowing virtual authenticators", webauthn.Enable, webauthn.EnableParams{})
	added := b.call("adding an authenticator", webauthn.AddVirtualAuthenticator,
		webauthn.AddVirtualAuthenticatorParams{Options: options})
	return added.AuthenticatorID
}

// plugIn gives the window a security key with a PIN that is touched whenever it asks.
func (b tab) plugIn(synced bool) key {
	b.t.Helper()
	return b.addAuthenticator(&webauthn.VirtualAuthenticatorOptions{
		Protocol: webauthn.AuthenticatorProtocolCtap2, Transport: webauthn.AuthenticatorTransportUsb, HasResidentKey: true,
		HasUserVerification: true, IsUserVerified: true, AutomaticPresenceSimulation: true,
		DefaultBackupEligibility: synced, DefaultBackupState: synced,
	})
}

// touch says whether the person touches a key that asks.
func (b tab) touch(k key, touches bool) {
	b.t.Helper()
	b.call("touching the key or not", webauthn.SetAutomaticPresenceSimulation,
		webauthn.SetAutomaticPresenceSimulationParams{AuthenticatorID: k, Enabled: touches})
}

// setUserVerified says whether a key accepts the person's PIN or face.
func (b tab) setUserVerified(k key, isVerified bool) {
	b.t.Helper()
	b.call("passing or failing verification", webauthn.SetUserVerified,
		webauthn.SetUserVerifiedParams{AuthenticatorID: k, IsUserVerified: isVerified})
}

func (b tab) listPasskeys(k key) []*webauthn.Credential {
	b.t.Helper()
	return b.call("reading the key", webauthn.GetCredentials, webauthn.GetCredentialsParams{AuthenticatorID: k}).Credentials
}

func (b tab) addPasskey(k key, passkey *webauthn.Credential) {
	b.t.Helper()
	b.call("adding a passkey", devtools.AddPasskey,
		devtools.AddPasskeyParams{AuthenticatorID: k, Passkey: devtools.Passkey{Credential: passkey}})
}

// swap takes a key's only passkey out, and puts another in, if there is one. It stands for changing keys: with two plugged in,
// Chromium can take the refusal of one before the other has answered.
func (b tab) swap(k key, in *webauthn.Credential) (out *webauthn.Credential) {
	b.t.Helper()
	all := b.listPasskeys(k)
	if len(all) != 1 {
		b.t.Fatalf("the key has %d passkeys, want 1", len(all))
	}

	b.call("changing keys", webauthn.ClearCredentials, webauthn.ClearCredentialsParams{AuthenticatorID: k})
	if in != nil {
		b.addPasskey(k, in)
	}
	return all[0]
}

// setCounter gives a key's only passkey another counter, as on a clone. With -1 it counts nothing.
func (b tab) setCounter(k key, counter int64) {
	b.t.Helper()
	passkey := b.swap(k, nil)
	passkey.SignCount = float64(counter)
	b.addPasskey(k, passkey)
}

// options changes WebAuthn's options on the page, with a statement about o.
func (b tab) options(statement string) {
	b.t.Helper()
	b.exec(`{ const data = document.querySelector("[data-passkey]").dataset, o = JSON.parse(data.passkey);
		` + statement + `; data.passkey = JSON.stringify(o) }`)
}

// keyHolder is an employee with passkeys.
type keyHolder struct {
	*employee
	algorithm int // the only one that their keys can do, as in COSE
}

func (h keyHolder) password() {
	h.tab.t.Helper()
	h.paste("#user", h.Account+"@mail.example")
	h.answer("#password", rig.Password)
}

// again signs out, if need be, and types the password.
func (h keyHolder) again() {
	h.tab.t.Helper()
	h.do("opening the portal", chromedp.Navigate(h.url))
	if h.text("h1") == "My account" {
		h.submit("#sign-out")
	}
	h.password()
	h.see("h1", "Use your passkey")
}

// create has the browser create a passkey with a name.
func (h keyHolder) create(name string) {
	h.tab.t.Helper()
	h.options(fmt.Sprintf(`o.pubKeyCredParams = o.pubKeyCredParams.filter((p) => p.alg === %d)`, h.algorithm))
	h.exec(`document.querySelector("#name").value = ""`)
	h.answer("#name", name)
}

// sign uses the passkey, and returns what the page has sent.
func (h keyHolder) sign() (assertion string) {
	h.tab.t.Helper()
	h.exec(`addEventListener("formdata", (e) => sessionStorage.sent = e.formData.get("passkey"))`)
	h.submit("#use-passkey")
	return h.eval[string](`sessionStorage.sent`)
}

// signIn ends on "My account".
func (h keyHolder) signIn() (assertion string) {
	h.tab.t.Helper()
	h.again()
	assertion = h.sign()
	h.see("h1", "My account")
	return assertion
}

// refused expects that the portal has turned the passkey down.
func (h keyHolder) refused(what string) {
	h.tab.t.Helper()
	h.see("#said", "That passkey was refused")
	h.tab.t.Log("refused:", what)
}

// advised presses a button, and expects advice from the script.
func (h keyHolder) advised(button, advice string) {
	h.tab.t.Helper()
	h.press(button, kb.Enter)
	h.see("form [role=alert]", advice)
	h.tab.t.Log("the page says:", h.text("form [role=alert]"))
}

// change presses a button on "My account", of the first passkey whose name begins with a text.
func (h keyHolder) change(name, do string) {
	h.tab.t.Helper()
	row := fmt.Sprintf(".kind-passkey:has([name=name][value^=%q]) ", name)
	h.press(row+"summary", kb.Enter)
	h.submit(row + "[value=" + do + "]")
	if strings.HasSuffix(h.text("h1"), "?") {
		h.submit("#sure")
	}
}

// counterOf is the signature counter in an assertion.
func counterOf(t *testing.T, assertion string) uint32 {
	r, err := wire.ParsePasskeyResponse(assertion)
	rig.Check(t, err)
	return binary.BigEndian.Uint32(r.AuthenticatorData[33:])
}

// relay is a site on localhost that passes everything on to the URL that is in to by then.
func relay(t *testing.T, to *string) (origin string) {
	server := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		u, _ := url.Parse(*to)
		r.SetURL(u)
	}, ErrorLog: log.New(io.Discard, "", 0)})
	t.Cleanup(server.Close)
	return strings.Replace(server.URL, "127.0.0.1", "localhost", 1)
}
