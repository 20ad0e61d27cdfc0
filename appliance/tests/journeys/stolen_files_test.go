package journeys

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/guard"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/node/nodetest"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// fileThief is bob, with his own app, ann's password, and every file of the portal. He has neither its TPM nor ann's browser.
type fileThief struct {
	*site.Site
	guard   *guard.Guard   // with the portal's secret
	cluster *client.Client // with the portal's key
	app     *site.App
	hintKey *ecdsa.PrivateKey // of a sign-in service, which signs hints for whoever has the password
}

type sealedFields = map[string]any

const namingClientTables = `[[oidc.clients]]
id = "by-name"
redirect_uris = [%[1]q]
secret_file = "secret"
[[oidc.clients]]
id = "by-hint"
redirect_uris = [%[1]q]
secret_file = "secret"
hint_issuer = "https://sts.acme.example"
keys_file = %[2]q
[[oidc.clients]]
id = "public"
redirect_uris = [%[1]q]
ask_password = true
public = true
`

func stealPortalFiles(t *testing.T) *fileThief {
	hintKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	rig.Check(t, err)
	hintKeys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: hintKey.Public()}}})
	rig.Check(t, err)
	module := rig.NewPortalModule(t, firmwaresim.TPM)
	_, err = connect.MakePortalKey(connect.PortalKeyRequest{Config: module.Config})
	rig.Check(t, err)
	s := site.Start(t, site.Config{Company: true, KeyTables: module.Table, PortalTables: func(d *rig.Directory) string {
		return site.OrdinaryClientTables(d) +
			fmt.Sprintf(namingClientTables, site.RedirectURI, rig.Write(t, t.TempDir()+"/hints.json", string(hintKeys)))
	}})

	files := map[string]string{}
	for _, dir := range []string{s.ConnectorDirs["portal"], module.KeysDir, filepath.Dir(module.PINFile)} {
		paths, _ := filepath.Glob(dir + "/*")
		for _, path := range paths {
			text, _ := os.ReadFile(path) // empty for a folder
			if files[filepath.Base(path)] = string(text); bytes.Contains(text, []byte("PRIVATE KEY")) {
				t.Errorf("%s has a private key", path)
			}
		}
	}
	tlsConfig, err := client.Folder(site.FindGroup(regexp.MustCompile(`credentials = "(.*)"`), files["config.toml"])).TLS()
	rig.Check(t, err)
	cluster, err := client.New(client.Config{
		Nodes: []string{s.Node.Address}, TLS: tlsConfig, Timeout: rig.Patience, AttemptTimeout: rig.Patience,
	})
	rig.Check(t, err)
	t.Cleanup(cluster.Close)
	app, _ := s.EnrolApp(s.InviteWithID("bob"))
	return &fileThief{s, guard.New(guard.Config{Site: "portal", Secret: wire.NewSecret(files["secret"])}), cluster, app, hintKey}
}

// reseal replaces some fields of a sealed value.
func (f *fileThief) reseal(purpose, sealed string, changes sealedFields) string {
	f.T.Helper()
	var value sealedFields
	if !f.guard.Unseal(purpose, sealed, &value) {
		f.T.Fatalf("the portal's secret doesn't open %q as %q", sealed, purpose)
	}
	maps.Copy(value, changes)
	return f.guard.Seal(purpose, time.Now().Add(time.Hour), value)
}

func (f *fileThief) resealCookie(b *site.Browser, name string, changes sealedFields) *site.Browser {
	b = b.Clone()
	b.Cookies["strongroom-"+name] = f.reseal(name+"\x00"+b.Cookies["strongroom-browser"], b.Cookies["strongroom-"+name], changes)
	return b
}

func (f *fileThief) signHint(name string) string {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: f.hintKey}, nil)
	rig.Check(f.T, err)
	hint, err := jwt.Signed(signer).Claims(sealedFields{
		"iss": "https://sts.acme.example", "aud": "by-hint", "oid": name, "sub": name, "iat": time.Now().Unix(), "jti": rand.Text(),
	}).Serialize()
	rig.Check(f.T, err)
	return hint
}

// listForgeries has all that the files and the API tell about ann, in the places of bob's values.
func (f *fileThief) listForgeries() map[string]sealedFields {
	ann, err := f.cluster.GetAccount(f.T.Context(), "ann")
	rig.Check(f.T, err)
	k, session := ann.Credentials[0], ann.Sessions[0]
	record := sealedFields{"Generation": k.Generation, "By": sealedFields{k.ID: k.AddedAt.UnixMilli()}}
	person, hint := sealedFields{"ID": f.Directory.ID("ann"), "Login": "ann"}, f.signHint("ann")
	return map[string]sealedFields{
		"her name":                 {"Subject": "ann", "Name": "ann", "LDAP": false},
		"her id":                   {"Subject": f.Directory.ID("ann")},
		"her person and hint":      {"Subject": "ann", "Person": person, "Hint": hint},
		"her account":              {"Subject": "ann", "Person": person, "Hint": hint, "Account": "ann"},
		"her session":              {"Subject": "ann", "Person": person, "Hint": hint, "Account": "ann", "KeyID": session.KeyID, "ID": session.ID},
		"a passkey":                {"Method": "passkey"},
		"a passkey, without a key": {"Method": "passkey", "KeyID": "", "Key": nil},
		"her proof, without a key": {
			"Subject": "ann", "Person": person, "Hint": hint, "Account": "ann", "KeyID": "", "Key": nil,
			"Record": record, "Generation": record["Generation"], "By": record["By"],
		},
	}
}

// callAs is a request of a client's server. All clients' secrets are among the files.
func (f *fileThief) callAs(clientID, path string, form url.Values) site.JSONAnswer {
	if form.Set("client_id", clientID); clientID != "public" {
		form.Set("client_secret", rig.Secret)
	}
	return f.CallBackChannel(site.BackChannelCall{Path: path, Form: form})
}

// openRequest brings a client's request for bob to the portal, with some of its sealed fields changed.
func (f *fileThief) openRequest(b *site.Browser, clientID string, changes sealedFields) *site.Page {
	const prefix = "urn:ietf:params:oauth:request_uri:"
	challenge := sha256.Sum256([]byte(site.CodeVerifier))
	request := site.NewAuthorisation(clientID, site.AllScopes, site.Fields{
		"login_hint": "bob", "code_challenge": base64.RawURLEncoding.EncodeToString(challenge[:]), "code_challenge_method": "S256",
	})
	if clientID == "by-hint" {
		request.Set("id_token_hint", f.signHint("bob"))
	}
	pushed := strings.TrimPrefix(f.callAs(clientID, "/oidc/par", request).ReadText("request_uri"), prefix)
	return b.Get("/oidc/authorize?" + url.Values{
		"client_id": {clientID}, "request_uri": {prefix + f.reseal("pushed\x00"+clientID, pushed, changes)},
	}.Encode())
}

// passPages answers whatever the portal asks with what bob has.
func (f *fileThief) passPages(p *site.Page) *site.Page {
	switch {
	case p.Name() == "confirmation":
		return p.Submit("/oidc/confirm", nil)
	case p.HasForm("/step/code", nil):
		return p.EnterCode(f.app.NextCode())
	}
	return p
}

func (f *fileThief) redeem(clientID, code string) site.JSONAnswer {
	form := site.NewTokenRequest(code)
	form.Set("code_verifier", site.CodeVerifier)
	return f.callAs(clientID, "/oidc/token", form)
}

// requireNoGain lets a forgery get nothing, or what bob gets anyway.
func (f *fileThief) requireNoGain(what string, answer site.JSONAnswer) {
	f.T.Helper()
	claims := answer.Values
	if answer.ReadText("id_token") != "" {
		claims = f.VerifyTokens(answer).Claims
	}
	if claims["sub"] == nil {
		return
	}
	isBob := (claims["sub"] == "bob" || claims["sub"] == f.Directory.ID("bob")) &&
		cmp.Or(claims["preferred_username"], "bob") == "bob"
	if !isBob || cmp.Or(claims["strongroom_method"], "otp") != "otp" || claims["aud"] == site.PayrollClient {
		f.T.Errorf("%s gets %v", what, claims)
	}
}

func TestPortalsFilesOpenNoOtherAccount(t *testing.T) {
	t.Parallel()
	nodetest.SkipIfShort(t)
	f := stealPortalFiles(t)
	annsApp, _ := f.EnrolApp(f.Invite("ann")) // her account isn't linked to her id
	anns := f.NewBrowser()
	annsStep := anns.Authorise(site.ChatClient).EnterSSOPassword("ann")
	annsSignIn := f.ReadAccount("ann").SignIns[0].ID
	annsStep.EnterCode(annsApp.NextCode()).RequireTokens(site.ChatClient)
	f.SignInWithCode("ann", annsApp.NextCode())

	if _, err := f.cluster.AddCredential(client.WithStepUp(t.Context(), annsSignIn), "ann", wire.NewCredential{BackupCodes: true}); rig.Problem(err) != "step-up" {
		t.Errorf("the portal's key uses her sign-in as a step-up: %v", err)
	}
	lured := f.openRequest(anns, site.ChatClient, sealedFields{"RedirectURI": "https://thief.example/", "LoginHint": ""})
	if lured.ReadRedirect().Has("code") {
		t.Error("a sealed request sends her code to another address")
	}

	annsAppID := f.FindNewestCredential("ann", wire.KindAuthenticator)
	if !strings.Contains(anns.Get("/").HTML, annsAppID) {
		t.Fatal("her own page doesn't have the id by which this test recognises it")
	}

	bobs, forgeries := f.SignInWithCode("bob", f.app.NextCode()), f.listForgeries()
	bobs.Authorise(site.ChatClient).EnterSSOPassword("bob").EnterCode(f.app.NextCode())
	for name, forged := range forgeries {
		withSession := f.resealCookie(bobs, "session", forged)
		for _, b := range []*site.Browser{f.resealCookie(withSession, "sso", forged), withSession} {
			if strings.Contains(b.Get("/").HTML, annsAppID) { // his own single sign-on may open his own account
				t.Errorf("%s opens her account", name)
			}
		}
		for _, clientID := range []string{site.ChatClient, site.PayrollClient} {
			code := f.resealCookie(bobs, "sso", forged).
				Authorise(clientID, site.Fields{"prompt": "none"}).ReadRedirect().Get("code")
			f.requireNoGain(name+" in the cookie", f.RequestTokens(clientID, code))
		}
	}
	for _, clientID := range []string{site.ChatClient, "public", site.OIDCClientID, "by-name", "by-hint"} {
		f.tryForgeries(bobs, clientID, forgeries)
	}
	f.tryAccountWithHerID()
}

func (f *fileThief) tryForgeries(bobs *site.Browser, clientID string, forgeries map[string]sealedFields) {
	getCode := func() string { return f.passPages(f.openRequest(bobs, clientID, nil)).ReadRedirect().Get("code") }
	honest := f.VerifyTokens(f.redeem(clientID, f.reseal("code\x00"+clientID, getCode(), nil)))
	for name, forged := range forgeries {
		f.requireNoGain(name+" in an access token of "+clientID, f.AskUserinfo(f.reseal("access token", honest.Access, forged)))
		f.requireNoGain(name+" in a code of "+clientID, f.redeem(clientID, f.reseal("code\x00"+clientID, getCode(), forged)))
	}
	for _, subject := range []string{"bob", "ann"} { // as with response_type=id_token
		last := f.passPages(f.openRequest(bobs, clientID, sealedFields{"Challenge": "", "FormPost": true, "Subject": subject, "Name": subject}))
		back, _ := last.FindForm(site.RedirectURI, nil)
		if subject == "bob" && !back.Hidden.Has("id_token") && !back.Hidden.Has("code") {
			f.T.Errorf("bob's own request to %s ends at %v with %v", clientID, last, back.Hidden)
		}
		f.requireNoGain("her name in a request of "+clientID, site.JSONAnswer{
			Values: sealedFields{"id_token": back.Hidden.Get("id_token")},
		})
	}
}

// tryAccountWithHerID has a real session of an account that an enroller has given her id.
func (f *fileThief) tryAccountWithHerID() {
	_, err := f.cluster.PutAccount(f.T.Context(), "twin", wire.NewAccount{
		Person: &wire.Person{ID: f.Directory.ID("ann"), Login: "ann"},
	})
	rig.Check(f.T, err)
	_, backupCodes := f.EnrolApp(f.Invite("twin"))
	b := f.NewBrowser()
	b.Authorise(site.ChatClient).EnterSSOPassword("bob").EnterCode(f.app.NextCode())
	seed := sha256.Sum256([]byte("strongroom/portal/session-key/v1\x00salt\x00" + b.Cookies["strongroom-browser"]))
	public := ed25519.NewKeyFromSeed(seed[:]).Public().(ed25519.PublicKey)
	signIn, err := f.cluster.BeginSignIn(f.T.Context(), "twin", wire.NewSignIn{
		Purpose: wire.PurposeBrowser, Session: &wire.NewSession{Key: public, Uses: []wire.SessionUse{{Kind: wire.SessionSSO, Minutes: 60}}},
	})
	rig.Check(f.T, err)
	_, err = f.cluster.Verify(f.T.Context(), "twin", wire.Verification{
		SignIn: signIn.ID, BackupCode: wire.NewSecret(backupCodes[0]),
	})
	rig.Check(f.T, err)
	b = f.resealCookie(b, "sso", sealedFields{
		"Account": "twin", "Key": sealedFields{"Salt": "salt"},
		"Method": "backup_code", "Person": sealedFields{"ID": f.Directory.ID("ann")},
		"PasswordSet": "29990101000000Z",
	})
	code := b.Authorise(site.ChatClient).ReadRedirect().Get("code")
	if code == "" {
		f.T.Fatal("the forgery doesn't reach the token endpoint, so this tests nothing")
	}
	f.requireNoGain("an account with her id", f.RequestTokens(site.ChatClient, code))
}
