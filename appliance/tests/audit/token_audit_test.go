package audit

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// The exit codes of `audit verify --tokens`.
const exitNotChecked, exitWrongToken = 7, 4

// editableToken is an ID token that a test takes apart.
type editableToken struct {
	header, signature string // in base64url
	claims            audit.TokenClaims
}

func splitToken(t *testing.T, token string) editableToken {
	t.Helper()
	parts := strings.Split(token, ".")
	k := editableToken{header: parts[0], signature: parts[2]}
	claims, err := base64.RawURLEncoding.DecodeString(parts[1])
	rig.Check(t, errors.Join(err, json.Unmarshal(claims, &k.claims)))
	return k
}

// withClaim sets a claim, or removes it if the value is nil.
func (k editableToken) withClaim(name string, value any) editableToken {
	k.claims = maps.Clone(k.claims)
	if k.claims[name], _ = json.Marshal(value); value == nil {
		delete(k.claims, name)
	}
	return k
}

// findNearValue returns another value of the claim's type, as near to the true one as it can.
func (k editableToken) findNearValue(name string) any {
	var value any
	_ = json.Unmarshal(k.claims[name], &value)
	switch value := value.(type) {
	case float64:
		return int64(value) + 1
	case bool:
		return !value
	case []any:
		return append(value, "pwd")
	}
	return fmt.Sprint(value, "x")
}

func (k editableToken) encodeUnsigned() string {
	claims, _ := json.Marshal(k.claims)
	return k.header + "." + base64.RawURLEncoding.EncodeToString(claims)
}

func (k editableToken) signWith(t *testing.T, key *rsa.PrivateKey) string {
	digest := sha256.Sum256([]byte(k.encodeUnsigned()))
	signature, err := rsa.SignPKCS1v15(nil, key, crypto.SHA256, digest[:])
	rig.Check(t, err)
	return k.encodeUnsigned() + "." + base64.RawURLEncoding.EncodeToString(signature)
}

// readPortalKey returns the key of site.MakeTokenKeys.
func readPortalKey(t *testing.T) *rsa.PrivateKey {
	file, err := site.MakeTokenKeys()
	rig.Check(t, err)
	block, _ := pem.Decode(file)
	key, err := x509.ParsePKCS1PrivateKey(block.Bytes)
	rig.Check(t, err)
	return key
}

// signInAtPrompt returns the token for the client that checks the password itself.
func signInAtPrompt(s *site.Site, name string, a *site.App) string {
	s.T.Helper()
	code := s.NewBrowser().OpenPrompt(name).EnterCode(a.NextCode()).ReadRedirect().Get("code")
	return s.CallProvider("/oidc/token", url.Values{
		"grant_type": {"authorization_code"}, "code": {code},
		"redirect_uri": {site.RedirectURI}, "code_verifier": {site.CodeVerifier},
	}).IDToken
}

func TestKeptTokenWithAnyChangeNeverAgrees(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	s.InviteWithID("ann")
	s.WaiveAll(site.ChatClient)
	carl := s.HireSSOUser("carl")
	honest := []string{
		carl.Authorise(site.TicketsClient, site.AllScopes).RequireTokens(site.TicketsClient).ID,
		s.NewBrowser().Authorise(site.ChatClient).EnterSSOPassword("ann").
			Submit("/waiver", site.EnrolLater).RequireTokens(site.ChatClient).ID,
		signInAtPrompt(s, "CARL", carl.App),
	}
	exported := s.ExportLog()
	r := exported.RequireAgreement(append(honest, carl.Tokens.ID)...)
	if !maps.Equal(r.UnknownSubjects, map[string]int{site.OIDCClientID: 1}) {
		t.Errorf("the subjects that only the portal vouches for are %v", r.UnknownSubjects)
	}

	portalKey := readPortalKey(t)
	otherKey, err := rsa.GenerateKey(rand.Reader, portalKey.N.BitLen())
	rig.Check(t, err)
	for _, token := range honest {
		k := splitToken(t, token)
		exported.RequireAgreement(k.signWith(t, portalKey)) // so it is the change that fails, and not the editing

		// Each change comes with the old signature, with none, and from a thief of the portal's key.
		for _, name := range append(slices.Sorted(maps.Keys(k.claims)), "sid", "is_admin") {
			changes := []editableToken{k.withClaim(name, k.findNearValue(name))}
			if k.claims[name] != nil {
				changes = append(changes, k.withClaim(name, nil))
			}
			for _, changed := range changes {
				unsigned := changed.encodeUnsigned()
				r, code := exported.CheckTokens(unsigned+"."+k.signature, unsigned, changed.signWith(t, portalKey))
				mayBeUnchecked := name == "jti" // the entry of another jti could follow the export
				if r.Matched > 0 || code == 0 || r.Wrong != 3 && !mayBeUnchecked {
					t.Errorf("%s = %s gets exit code %d: %+v", name, changed.claims[name], code, r)
				}
			}
		}

		exported.ExpectFinding(k.signWith(t, otherKey), exitWrongToken, "its signature is not from the key")
		exported.ExpectFinding(k.encodeUnsigned()+".", exitNotChecked, "its signature is missing")
		exported.ExpectFinding(token[:len(token)-1], exitNotChecked, "cut off")
		for header, words := range map[string]string{`{"alg":"none"}`: "unsigned", `{"alg":"RS256","kid":"x"}`: "(kid)"} {
			k.header = base64.RawURLEncoding.EncodeToString([]byte(header))
			exported.ExpectFinding(k.signWith(t, portalKey), exitWrongToken, words)
		}
	}
}

// openSessionWithCode opens a session of a kind through the API, as a portal does.
func openSessionWithCode(s *site.Site, name string, a *site.App, kind string) (*wire.Session, ed25519.PrivateKey) {
	s.T.Helper()
	public, key, _ := ed25519.GenerateKey(nil)
	request := &wire.NewSession{Key: public, Uses: []wire.SessionUse{{Kind: kind, Minutes: 60}}}
	signIn, err := s.Frontend.BeginSignIn(s.T.Context(), name, wire.NewSignIn{Purpose: wire.PurposeBrowser, Session: request})
	rig.Check(s.T, err)
	proof := wire.Verification{SignIn: signIn.ID, Code: wire.NewSecret(a.NextCode())}
	answer, err := s.Frontend.Verify(s.T.Context(), name, proof)
	rig.Check(s.T, err)

	id := account.SessionKeyID(public, kind)
	return &wire.Session{ID: id, KeyID: id, Entry: answer.Entry}, key
}

// A portal that was taken over has the key, and chooses what is logged. It has only carl's session.
func TestKeptTokenOfALyingPortalIsWrong(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{
		Company: true, PortalTables: site.OrdinaryClientTables, Policy: func(p *wire.Policy) { p.FoldNames = true },
	})
	carl, portalKey := s.HireSSOUser("carl"), readPortalKey(t)
	publicKey, err := x509.MarshalPKIXPublicKey(portalKey.Public())
	rig.Check(t, err)
	session, sessionKey := openSessionWithCode(s, "carl", carl.App, wire.SessionSSO)

	template := splitToken(t, carl.Tokens.ID).withClaim("sid", session.ID).withClaim("strongroom_entry", session.Entry)
	issue := func(accountName, claim string, value any) string {
		grant, salt := wire.TokenGrant{KeyID: session.KeyID, ID: rand.Text(), Client: site.ChatClient, TimeMS: 1}, rand.Text()
		grant.Signature = ed25519.Sign(sessionKey, grant.Message())
		k := template.withClaim("jti", grant.ID).withClaim(audit.ClaimSalt, salt).withClaim(claim, value)
		statement := &wire.TokenStatement{
			Salt: salt, ClaimsHash: k.claims.Hash(), KeyID: s.FetchTokenKeys().Keys[0].KeyID, PublicKey: publicKey,
		}
		rig.Check(t, json.Unmarshal(k.claims["auth_time"], &statement.AuthTime))
		s.RequireDone(s.Frontend.IssueToken(t.Context(), accountName, wire.TokenRequest{Grant: grant, Statement: statement}))
		return k.signWith(t, portalKey)
	}

	lies := map[string]string{}
	for claim, value := range map[string]any{
		"sub": s.Directory.ID("ann"), "strongroom_account": "ann", "aud": site.PayrollClient, "sid": nil,
		"amr": []string{"fido"}, "strongroom_method": wire.MethodPasskey,
		"iat": time.Now().Add(-time.Hour).Unix(), "exp": time.Now().Add(2 * site.Day).Unix(),
		"auth_time": time.Now().Add(site.Day).Unix(),
	} {
		lies[claim] = issue("carl", claim, value)
	}
	otherSpelling := issue("Carl", "strongroom_account", "Carl")

	session, sessionKey = openSessionWithCode(s, "carl", carl.App, wire.SessionPrompt)
	template = template.withClaim("sid", nil).withClaim("strongroom_entry", session.Entry)
	ofPrompt := issue("carl", "sub", s.Directory.ID("ann"))

	exported := s.ExportLog()
	exported.RequireAgreement(otherSpelling)
	exported.ExpectFinding(ofPrompt, exitNotChecked, "its sub is not the person's id")
	for claim, token := range lies {
		exported.ExpectFinding(token, exitWrongToken, "("+claim)
	}
}

func TestTokenEntriesGiveNoNameAway(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, PortalTables: site.OrdinaryClientTables})
	u := s.HireSSOUser("carlotta")
	second := u.Authorise(site.ChatClient, site.AllScopes).RequireTokens(site.ChatClient)
	if second.Claims[audit.ClaimSalt] == u.Tokens.Claims[audit.ClaimSalt] {
		t.Error("two tokens have the same salt")
	}

	exported, path := s.ExportLog(), filepath.Join(t.TempDir(), "entries.jsonl")
	exported.RunAudit("report", exported.Path, "--policy", filepath.Join(exported.Path, "policy"), "--out", path)
	entries, err := os.ReadFile(path)
	rig.Check(t, err)
	for claim, want := range map[string]bool{"jti": true, audit.ClaimSalt: false, "strongroom_account": false, "sub": false} {
		if isLogged := strings.Contains(string(entries), second.Claims[claim].(string)); isLogged != want {
			t.Errorf("the log has %s: %t", claim, isLogged)
		}
	}
}

func TestKeptTokensAgreeAfterTheirKeyIsRetired(t *testing.T) {
	t.Parallel()
	keyFile := filepath.Join(t.TempDir(), "tokens.pem")
	old, err := oidc.PlanKey(keyFile, time.Now().Add(-60*site.Day))
	rig.Check(t, err)
	s := site.Start(t, site.Config{
		Company: true, PortalTables: site.OrdinaryClientTables, KeyTables: fmt.Sprintf("[oidc]\ntoken_keys_file = %q", keyFile),
	})
	carl := s.HireSSOUser("carl")

	_, err = oidc.PlanKey(keyFile, time.Now().Add(-30*site.Day))
	rig.Check(t, err)
	rig.Eventually(t, func(context.Context) error {
		if keys := s.FetchTokenKeys(); len(keys.Key(old.ID)) > 0 {
			return errors.New("the portal still publishes the old key")
		}
		return nil
	})

	newer := carl.Authorise(site.ChatClient).RequireTokens(site.ChatClient).ID
	s.ExportLog().RequireAgreement(carl.Tokens.ID, newer)
}

func TestKeptTokensFromAModuleAgree(t *testing.T) {
	t.Parallel()
	module := rig.NewPortalModule(t, firmwaresim.TPM)
	_, err := connect.MakePortalKey(connect.PortalKeyRequest{Config: module.Config})
	rig.Check(t, err)

	var logoutToken atomic.Value
	application := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		logoutToken.Store(r.PostFormValue("logout_token"))
	}))
	t.Cleanup(application.Close)

	s := site.Start(t, site.Config{Company: true, KeyTables: module.Table, PortalTables: func(d *rig.Directory) string {
		settings := fmt.Sprintf("token_algorithm = 'ES256'\nbackchannel_logout_uri = %q", application.URL)
		return site.OrdinaryClientTables(d) + site.RuledClientTable("curve", settings)
	}})
	carl := s.HireSSOUser("carl")
	fetchWithES256 := func() string {
		return s.RequestTokens("curve", carl.Authorise("curve").ReadRedirect().Get("code")).ReadText("id_token")
	}
	first, second := fetchWithES256(), fetchWithES256()

	carl.LogOut()
	rig.Eventually(t, func(context.Context) error {
		if logoutToken.Load() == nil {
			return errors.New("the application gets no logout")
		}
		return nil
	})

	exported := s.ExportLog()
	exported.ExpectFinding(logoutToken.Load().(string), exitNotChecked, "it is a logout token")
	exported.RequireAgreement(carl.Tokens.ID, first, second)
	swapped := splitToken(t, first).encodeUnsigned() + "." + splitToken(t, second).signature
	exported.ExpectFinding(swapped, exitWrongToken, "its signature is not from the key")
}

func TestKeptTokensAreNotCheckedIfTheExportLacksSomething(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, PortalTables: site.OrdinaryClientTables})
	carl := s.HireSSOUser("carl")
	newer := carl.Authorise(site.ChatClient).RequireTokens(site.ChatClient)
	s.ExportLog().RequireAgreement(newer.ID)

	afterProof := fmt.Sprint(int64(newer.Claims["strongroom_entry"].(float64)) + 2)
	s.ExportLog("--from", afterProof).ExpectFinding(newer.ID, exitNotChecked, "its session began before the export")
	s.ExportLog("--to", afterProof).ExpectFinding(newer.ID, exitNotChecked, "doesn't cover")
}
