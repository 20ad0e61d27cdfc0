//go:build e2e

package agent

import (
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

const rpID, origin = "example.com", "https://example.com"

// user signs in at a site that computes no hash. Each request reaches a new agent, which asks real nodes.
type user struct {
	rig.Person
	t   *testing.T
	key *passkeytest.Key
}

func newTenant(t *testing.T, change ...func(*wire.Policy)) *rig.Tenant {
	x := rig.Power(t).Tenant(t, func(p *wire.Policy) { p.PasskeyRPID, p.PasskeyOrigins = rpID, []string{origin} })
	x.Policy(change...)
	return x
}

// newUser returns a user without an account.
func newUser(t *testing.T, x *rig.Tenant) *user {
	person := x.Nobody()
	return &user{Person: person, t: t, key: passkeytest.New(passkeytest.ES256, person.Account)}
}

// lie changes the first node's answers to the POST requests whose path has this last part.
type lie struct {
	to     string
	change func(answer *client.RawAnswer)
}

// lieAbout returns a lie that changes the fields of an answer.
func lieAbout[T any](t *testing.T, to string, change func(*T)) lie {
	return lie{to, func(answer *client.RawAnswer) {
		var fields T
		err := wire.Unmarshal(answer.Body, &fields)
		change(&fields)

		body, errEncoding := wire.Marshal(fields)
		if err := errors.Join(err, errEncoding); err != nil {
			t.Error(err)
		}
		answer.Body = body
	}}
}

// relay returns a node that passes requests on to a real one.
func relay(node *client.Client, lies ...lie) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		header, _ := selectHeaders(r.Header)
		answer, err := node.Forward(r.Context(), client.RawRequest{Method: r.Method, URL: r.URL, Header: header, Body: body})
		if err != nil {
			writeProblem(w, unavailable(err))
			return
		}

		for _, l := range lies {
			if r.Method == http.MethodPost && path.Base(r.URL.Path) == l.to {
				l.change(answer)
			}
		}
		maps.Copy(w.Header(), answer.Header)
		w.Header().Del("Content-Length")
		w.WriteHeader(answer.Status)
		_, _ = w.Write(answer.Body)
	}
}

// newAgent starts an agent whose first node may lie, and returns the site's client for it.
func (u *user) newAgent(lies ...lie) *client.Client {
	handler := newHandler(u.t, time.Minute, relay(u.At(0), lies...), relay(u.At(1)), relay(u.At(2)))
	server := httptest.NewServer(RequireToken([]byte(rig.Secret), handler))
	u.t.Cleanup(server.Close)

	agent := &client.Agent{Address: server.Listener.Addr().String(), Token: wire.NewSecret(rig.Secret)}
	site, err := client.New(client.Config{Agent: agent, Timeout: rig.Patience})
	rig.Check(u.t, err)
	u.t.Cleanup(site.Close)
	return site
}

func withPasskey(begin wire.NewSignIn) wire.NewSignIn {
	begin.Passkey = &wire.PasskeyRequest{Origin: origin}
	return begin
}

func afterPassword() wire.NewSignIn { return withPasskey(wire.NewSignIn{Mark: new("")}) }

func (u *user) begin(request wire.NewSignIn) *wire.SignIn {
	u.t.Helper()
	signIn, err := u.newAgent().BeginSignIn(u.Context(), u.Account, request)
	rig.Check(u.t, err)
	return signIn
}

func (u *user) verify(proof wire.Verification) *wire.Answer {
	u.t.Helper()
	answer, err := u.newAgent().Verify(u.Context(), u.Account, proof)
	rig.Check(u.t, err)
	return answer
}

func (u *user) decode(challenge string) []byte {
	decoded, err := base64.RawURLEncoding.DecodeString(challenge)
	rig.Check(u.t, err)
	return decoded
}

// sign is the browser.
func (u *user) sign(signIn *wire.SignIn) wire.Verification {
	response := u.key.Get(rpID, origin, u.decode(signIn.Passkey.Get.Challenge))
	return wire.Verification{SignIn: signIn.ID, Passkey: response.JSON()}
}

// addPasskey adds a passkey in the session that has the permit, and returns its id.
func (u *user) addPasskey(key *passkeytest.Key, permit wire.Secret) string {
	u.t.Helper()
	ctx := client.WithStepUp(u.t.Context(), permit.Reveal())
	signIn, err := u.newAgent().BeginSignIn(ctx, u.Account, withPasskey(wire.NewSignIn{Purpose: wire.PurposeChange}))
	rig.Check(u.t, err)

	response := key.Create(rpID, origin, u.decode(signIn.Passkey.Create.Challenge))
	created := wire.NewCredential{Name: "key", Passkey: &wire.NewPasskey{SignIn: signIn.ID, Response: response.JSON()}}
	answer, err := u.newAgent().AddCredential(ctx, u.Account, created)
	rig.Check(u.t, err)
	return answer.Issued.Credential
}

func (u *user) enrol() (passkey string) { return u.addPasskey(u.key, u.begin(afterPassword()).Permit) }

// enrolKeysOnly adds two passkeys, and has the first sign that nothing else counts.
func (u *user) enrolKeysOnly() {
	first := u.enrol()
	stepUp := u.verify(u.sign(u.begin(withPasskey(wire.NewSignIn{Purpose: wire.PurposeChange})))).Permit
	second := u.addPasskey(passkeytest.New(passkeytest.ES256, "spare of "+u.Account), stepUp)

	request := withPasskey(wire.NewSignIn{Purpose: wire.PurposeChange})
	request.Passkey.Change = &wire.PasskeyChange{Action: wire.ActionKeysOnlyOn, Credentials: []string{first, second}}
	signIn := u.begin(request)
	u.verify(u.sign(signIn))

	ctx := client.WithStepUp(u.t.Context(), signIn.ID)
	_, err := u.newAgent().PutProtection(ctx, u.Account, wire.ProtectionChange{KeysOnly: new(true)})
	rig.Check(u.t, err)
}

func (u *user) checkPermit(permit wire.Secret) error {
	return u.newAgent().CheckPermit(u.t.Context(), u.Account, wire.PermitCheck{Permit: permit})
}

func (u *user) wantIn(permit wire.Secret) {
	u.t.Helper()
	if err := u.checkPermit(permit); err != nil {
		u.t.Errorf("the user isn't in: %v", err)
	}
}

func wantUnproven(t *testing.T, err error) {
	t.Helper()
	if wire.ProblemName(err) != "unproven" || client.IsRejection(err) {
		t.Errorf("got %v, want the problem unproven", err)
	}
}

func TestFirstPasskeyCreatesTheAccountAndThenGivesAPermit(t *testing.T) {
	u := newUser(t, newTenant(t))
	byPassword := u.begin(afterPassword()).Permit
	u.wantIn(byPassword)

	passkey := u.addPasskey(u.key, byPassword)
	if err := u.checkPermit(byPassword); wire.ProblemName(err) != "permit-ended" {
		t.Errorf("the permit from the password: %v, want permit-ended", err)
	}

	answer := u.verify(u.sign(u.begin(afterPassword())))
	u.wantIn(answer.Permit)
	if answer.Method != wire.MethodPasskey || answer.Credential != passkey || answer.Mark == "" || answer.Receipt != "" {
		t.Errorf("the answer is %+v", answer)
	}
}

func TestPasskeySignsInUnderAFoldedName(t *testing.T) {
	u := newUser(t, newTenant(t, func(p *wire.Policy) { p.FoldNames = true }))
	u.enrol()

	u.Account = strings.ToUpper(u.Account)
	u.wantIn(u.verify(u.sign(u.begin(afterPassword()))).Permit)
}

func TestCodeFinishesASignInThatOffersAPasskey(t *testing.T) {
	x := newTenant(t)
	u := &user{Person: x.Person(), t: t}
	code := rig.TOTP(t, u.Import(), time.Now())
	signIn := u.begin(afterPassword())

	if typo := u.verify(wire.Verification{SignIn: signIn.ID, Code: wire.NewSecret("12345")}); typo.Outcome != wire.Wrong {
		t.Errorf("a typo is %s", typo.Outcome)
	}
	u.wantIn(u.verify(wire.Verification{SignIn: signIn.ID, Code: wire.NewSecret(code)}).Permit)
}

func TestListedIDIsNoStepUpAtTheSameAgent(t *testing.T) {
	u := newUser(t, newTenant(t))
	u.enrol()
	signIn := u.begin(withPasskey(wire.NewSignIn{Purpose: wire.PurposeChange}))
	u.verify(u.sign(signIn))

	for stepUp, want := range map[string]string{wire.BareSignInID(signIn.ID): "step-up", signIn.ID: ""} {
		ctx := client.WithStepUp(t.Context(), stepUp)
		_, err := u.newAgent().AddCredential(ctx, u.Account, wire.NewCredential{AppPassword: &wire.AppPassword{}})
		if got := wire.ProblemName(err); got != want {
			t.Errorf("the step-up %s gets %v, want the problem %q", stepUp, err, want)
		}
	}
}

func TestRememberedBrowserNeedsNoPasskey(t *testing.T) {
	u := newUser(t, newTenant(t))
	u.enrol()
	proof := u.sign(u.begin(afterPassword()))
	proof.Remember = true

	request := afterPassword()
	request.Remembered = u.verify(proof).Remembered
	u.wantIn(u.begin(request).Permit)
}

func TestRetriesAtAnotherAgentGetTheSameAnswers(t *testing.T) {
	u := newUser(t, newTenant(t))
	u.enrol()

	u.Person = u.Keyed("begin")
	signIn := u.begin(afterPassword())
	if again := u.begin(afterPassword()); again.ID != signIn.ID {
		t.Errorf("the retry has the id %s, want %s", again.ID, signIn.ID)
	}

	u.Person = u.Keyed("verify")
	proof := u.sign(signIn)
	u.wantIn(u.verify(proof).Permit)
	u.wantIn(u.verify(proof).Permit)
}

func TestDoubleClickGetsAPermitTwice(t *testing.T) {
	u := newUser(t, newTenant(t))
	u.enrol()
	proof := u.sign(u.begin(afterPassword()))

	first, second := u.verify(proof), u.verify(proof)
	u.wantIn(first.Permit)
	u.wantIn(second.Permit)
	if !second.Replayed {
		t.Error("the second click isn't a replay")
	}
}

func TestSignInIsReadAndCancelledByTheAgentsID(t *testing.T) {
	u := newUser(t, newTenant(t))
	u.enrol()
	signIn, site := u.begin(afterPassword()), u.newAgent()

	read, err := site.GetSignIn(t.Context(), u.Account, signIn.ID, wire.SignInQuery{})
	rig.Check(t, err)
	if read.ID != signIn.ID {
		t.Errorf("the id is now %s, want %s", read.ID, signIn.ID)
	}

	otherID := joinChallenge(client.Attempt{SignIn: wire.BareSignInID(signIn.ID), Challenge: make([]byte, 32)})
	_, err = site.GetSignIn(t.Context(), u.Account, otherID, wire.SignInQuery{})
	wantUnproven(t, err)

	rig.Check(t, site.CancelSignIn(t.Context(), u.Account, signIn.ID))
	if answer := u.verify(u.sign(signIn)); answer.Outcome != wire.Ended {
		t.Errorf("after the cancellation, the passkey is %s", answer.Outcome)
	}
}

func TestSiteWithItsOwnRandomBytesGetsTheNodesAnswers(t *testing.T) {
	u := newUser(t, newTenant(t))
	u.enrol()
	request := wire.NewSignIn{Passkey: &wire.PasskeyRequest{Random: bytes.Repeat([]byte{7}, 16)}}
	signIn := u.begin(request)

	challenge, err := wire.PasskeyChallenge(u.Name, u.Account, signIn.ID, &request, signIn.Passkey.Serial)
	rig.Check(t, err)
	if signIn.ID != wire.BareSignInID(signIn.ID) || !bytes.Equal(challenge, u.decode(signIn.Passkey.Get.Challenge)) {
		t.Errorf("the sign-in %s has another challenge, or more than the bare id", signIn.ID)
	}

	proof := u.sign(signIn)
	proof.Receipt = true
	if answer := u.verify(proof); !client.IsSignedIn(answer) || answer.Receipt == "" {
		t.Errorf("the answer is %+v", answer)
	}
}

func TestGoClientChecksASignInWithAMarkItself(t *testing.T) {
	u := newUser(t, newTenant(t))
	passkeys := &client.Passkeys{Client: u.Client(t), Tenant: u.Name}
	signIn, _, err := passkeys.Begin(t.Context(), u.Account, afterPassword())
	rig.Check(t, err)
	u.addPasskey(u.key, signIn.Permit)

	signIn, attempt, err := passkeys.Begin(t.Context(), u.Account, afterPassword())
	rig.Check(t, err)
	answer, err := passkeys.Verify(t.Context(), attempt, u.sign(signIn))
	rig.Check(t, err)
	u.wantIn(answer.Permit)
}

func TestLiesAboutTheBeginningAreCaught(t *testing.T) {
	x := newTenant(t)
	u := newUser(t, x)
	u.enrolKeysOnly()
	earlier := u.begin(afterPassword())

	// The node may compute a challenge for any name, because it knows all other parts.
	const key = "known-to-the-node"
	offer := func(tenant, account string) func(*wire.SignIn) {
		return func(s *wire.SignIn) {
			request := afterPassword()
			request.Passkey.Random = deriveRandom(key + tenant + account)
			challenge, _ := wire.PasskeyChallenge(tenant, account, s.ID, &request, s.Passkey.Serial)
			s.Passkey.Tenant, s.Passkey.Account = tenant, account
			s.Passkey.Get.Challenge = base64.RawURLEncoding.EncodeToString(challenge)
		}
	}

	forged := wire.NewSecret("permit.forged")
	for name, c := range map[string]struct {
		key    string
		change func(*wire.SignIn)
	}{
		"another challenge":        {"", func(s *wire.SignIn) { s.Passkey.Get.Challenge = earlier.Passkey.Get.Challenge }},
		"an earlier sign-in":       {"", func(s *wire.SignIn) { s.ID, s.Passkey = wire.BareSignInID(earlier.ID), earlier.Passkey }},
		"no options":               {"", func(s *wire.SignIn) { s.Passkey = nil }},
		"a long id":                {"", func(s *wire.SignIn) { s.ID += strings.Repeat("0", 64) }},
		"a permit with the id":     {"", func(s *wire.SignIn) { s.Permit = forged }},
		"the password is enough":   {"", func(s *wire.SignIn) { *s = wire.SignIn{State: wire.SignInPasswordOnly, Permit: forged} }},
		"the browser is trusted":   {"", func(s *wire.SignIn) { *s = wire.SignIn{State: wire.SignInTrusted} }},
		"another tenant's account": {key + "other" + u.Account, offer("other", u.Account)},
		"another account":          {key + x.Name + "mallory", offer(x.Name, "mallory")},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := client.WithIdempotencyKey(t.Context(), c.key)
			_, err := u.newAgent(lieAbout(t, "sign-ins", c.change)).BeginSignIn(ctx, u.Account, afterPassword())
			wantUnproven(t, err)
		})
	}

	t.Run("control: the right names", func(t *testing.T) {
		ctx := client.WithIdempotencyKey(t.Context(), key+x.Name+u.Account)
		site := u.newAgent(lieAbout(t, "sign-ins", offer(x.Name, u.Account)))
		signIn, err := site.BeginSignIn(ctx, u.Account, afterPassword())
		rig.Check(t, err)
		u.wantIn(u.verify(u.sign(signIn)).Permit)
	})
}

func TestPermitInPlaceOfAStepUpIsCaught(t *testing.T) {
	u := newUser(t, newTenant(t))
	u.enrol()

	site := u.newAgent(lieAbout(t, "sign-ins", func(s *wire.SignIn) { s.Permit = wire.NewSecret("permit.forged") }))
	_, err := site.BeginSignIn(t.Context(), u.Account, withPasskey(wire.NewSignIn{Purpose: wire.PurposeChange}))
	wantUnproven(t, err)
}

func TestLiesAboutTheProofAreCaught(t *testing.T) {
	u := newUser(t, newTenant(t))
	u.enrol()
	proof := u.sign(u.begin(afterPassword()))
	proof.Receipt = true
	earlier := u.verify(proof)

	u.key = passkeytest.New(passkeytest.ES256, "a stranger's")
	for name, change := range map[string]func(*wire.Answer){
		"accepted without a receipt": func(a *wire.Answer) { a.Outcome, a.Receipt, a.Entry = wire.Accepted, "", 1 },
		"the receipt of the failure": func(a *wire.Answer) { a.Outcome = wire.Accepted },
		"an earlier receipt":         func(a *wire.Answer) { *a = *earlier },
		"wrong, with a permit":       func(a *wire.Answer) { a.Permit = earlier.Permit },
	} {
		t.Run(name, func(t *testing.T) {
			signIn := u.begin(afterPassword())
			for _, proof := range []wire.Verification{u.sign(signIn), {SignIn: signIn.ID, Code: wire.NewSecret("000000")}} {
				_, err := u.newAgent(lieAbout(t, "verifications", change)).Verify(t.Context(), u.Account, proof)
				wantUnproven(t, err)
			}
		})
	}

	if answer := u.verify(u.sign(u.begin(afterPassword()))); answer.Outcome != wire.Wrong {
		t.Errorf("control: an honest node says %s", answer.Outcome)
	}
}

func TestLateReceiptIsFetched(t *testing.T) {
	u := newUser(t, newTenant(t))
	u.enrol()

	site := u.newAgent(lieAbout(t, "verifications", func(a *wire.Answer) { a.Receipt = "" }))
	answer, err := site.Verify(t.Context(), u.Account, u.sign(u.begin(afterPassword())))
	rig.Check(t, err)
	u.wantIn(answer.Permit)
}
