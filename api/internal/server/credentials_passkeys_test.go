package server

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/clustertest/passkeytest"
)

const rpID, origin = "example.com", "https://login.example.com"

func withPasskeys(p wire.Policy) wire.Policy {
	p.PasskeyRPID, p.PasskeyOrigins = rpID, []string{origin}
	return p
}

// passkey is a key of a person, with its id once an account has it.
type passkey struct {
	*passkeytest.Key
	id string
}

func newPasskey(algorithm int) *passkey {
	return &passkey{Key: passkeytest.New(algorithm, rand.Text())}
}

// stringified is a response as a browser writes it.
func stringified(r passkeytest.Response) string {
	b := base64.RawURLEncoding.EncodeToString
	return fmt.Sprintf(`{"id":%q,"type":"public-key","response":{"clientDataJSON":%q,"attestationObject":%q,"authenticatorData":%q,`+
		`"signature":%q,"userHandle":null}}`, b(r.ID), b(r.ClientDataJSON), b(r.AttestationObject), b(r.AuthenticatorData), b(r.Signature))
}

// challenged begins a sign-in, and computes its challenge as a front-end does.
func (o *owner) challenged(t testing.TB, purpose string, change *wire.PasskeyChange) (*wire.SignIn, []byte) {
	t.Helper()
	r := wire.NewSignIn{Purpose: purpose, Passkey: &wire.PasskeyRequest{Random: []byte(rand.Text()), Change: change}}
	x, err := o.BeginSignIn(t.Context(), o.name, r)
	if err != nil {
		t.Fatal(err)
	}
	challenge, err := wire.PasskeyChallenge(o.tenant, o.name, x.ID, &r, x.Passkey.Serial)
	if err != nil || base64.RawURLEncoding.EncodeToString(challenge) != x.Passkey.Get.Challenge {
		t.Fatalf("the options have another challenge: %v", err)
	}
	return x, challenge
}

// created has the browser create a passkey.
func (o *owner) created(t testing.TB, k *passkey) wire.NewCredential {
	t.Helper()
	x, challenge := o.challenged(t, wire.PurposeChange, nil)
	return wire.NewCredential{Name: "Blue key", Passkey: &wire.NewPasskey{SignIn: x.ID, Response: stringified(k.Create(rpID, origin, challenge))}}
}

// tap is one attempt to sign in with a passkey.
func (o *owner) tap(t testing.TB, k *passkey) (*wire.Answer, error) {
	t.Helper()
	x, challenge := o.challenged(t, wire.PurposeBrowser, nil)
	defer func() { _ = o.CancelSignIn(t.Context(), o.name, x.ID) }()
	return o.Verify(t.Context(), o.name, wire.Verification{SignIn: x.ID, Passkey: stringified(k.Get(rpID, origin, challenge))})
}

// signedFor is a context whose step-up is a passkey's signature for a change; nil: for none in particular.
func (o *owner) signedFor(t testing.TB, k *passkey, change *wire.PasskeyChange) context.Context {
	t.Helper()
	x, challenge := o.challenged(t, wire.PurposeChange, change)
	expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, wire.Verification{SignIn: x.ID, Passkey: stringified(k.Get(rpID, origin, challenge))}))
	return client.WithStepUp(t.Context(), x.ID)
}

// addPasskey adds k with a signature of another key.
func (o *owner) addPasskey(t testing.TB, k, by *passkey) *passkey {
	t.Helper()
	r := o.created(t, k)
	ctx := o.signedFor(t, by, &wire.PasskeyChange{Action: wire.ActionAddPasskey, Response: r.Passkey.Response})
	k.id = expect(t, wire.Done)(o.AddCredential(ctx, o.name, r)).Issued.Credential
	return k
}

// withPasskey gives the owner of a device a passkey.
func (o *owner) withPasskey(t testing.TB, k *passkey) *passkey {
	t.Helper()
	ctx := client.WithStepUp(t.Context(), o.finish(t, wire.PurposeChange, o.code(-1)))
	k.id = expect(t, wire.Done)(o.AddCredential(ctx, o.name, o.created(t, k))).Issued.Credential
	return k
}

func (o *owner) setPolicy(t testing.TB, p wire.Policy) {
	t.Helper()
	if _, err := o.rig.client(t, "operator/test").PutPolicy(t.Context(), o.tenant, p); err != nil {
		t.Fatal(err)
	}
}

func TestPasskeyIsAllThatAPersonNeeds(t *testing.T) {
	o := newRig(t).owner(t, withPasskeys(wire.Policy{ResetByCode: true}))
	for _, algorithm := range []int{passkeytest.ES256, passkeytest.Ed25519, passkeytest.RS256} {
		o.name = fmt.Sprint("dora", algorithm)
		if _, err := o.PutAccount(t.Context(), o.name, wire.NewAccount{}); err != nil {
			t.Fatal(err)
		}
		k := newPasskey(algorithm)
		r := o.created(t, k)
		r.Invitation = wire.NewSecret("guessed")
		problem(t, errorOf(o.AddCredential(t.Context(), o.name, r)), "invitation")
		r.Invitation = expect(t, wire.Done)(o.Invite(t.Context(), o.name, wire.NewInvitation{})).Issued.Invitation
		k.id = expect(t, wire.Done)(o.AddCredential(t.Context(), o.name, r)).Issued.Credential
		problem(t, errorOf(o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{Passkey: &wire.PasskeyRequest{Invitation: r.Invitation}})), "invitation")
		if a := expect(t, wire.Accepted)(o.tap(t, k)); a.Method != wire.MethodPasskey || a.Credential != k.id {
			t.Errorf("the answer is %+v", a)
		}
		problem(t, errorOf(o.AddCredential(t.Context(), o.name, o.created(t, newPasskey(passkeytest.ES256)))), "step-up")
		expect(t, wire.TooSoon)(o.TurnOffTwoFactor(client.WithoutOwner(t.Context()), o.name))
		ctx := o.signedFor(t, k, nil)
		if id := expect(t, wire.Done)(o.AddCredential(ctx, o.name, o.created(t, k))).Issued.Credential; id != k.id {
			t.Errorf("a key that is registered twice is %s and %s", k.id, id)
		}
		expect(t, wire.Done)(o.AddCredential(ctx, o.name, wire.NewCredential{BackupCodes: true}))
		expect(t, wire.Done)(o.ChangeCredential(t.Context(), o.name, k.id, wire.CredentialChange{Name: new("<b>Red</b>")}))
		a := o.account(t)
		if c := a.Credentials[0]; c.Kind != wire.KindPasskey || c.Name != "<b>Red</b>" || c.UsedAt.IsZero() || !c.Passkey.Usable || !a.RemovableAt.IsZero() {
			t.Errorf("the account is %+v", a)
		}

		x, challenge := o.challenged(t, wire.PurposePasswordReset, nil)
		proof := wire.Verification{SignIn: x.ID, Passkey: stringified(k.Get(rpID, origin, challenge))}
		grant := expect(t, wire.Done)(o.Verify(t.Context(), o.name, proof)).Issued.Grant
		expect(t, wire.Done)(o.ChangePassword(t.Context(), o.name, wire.PasswordChange{Grant: grant}))
		x, challenge = o.challenged(t, wire.PurposeBrowser, nil)
		proof = wire.Verification{SignIn: x.ID, Passkey: stringified(k.Get(rpID, origin, challenge)), Trust: &wire.NewCredential{Browser: wire.NewSecret(rand.Text())}}
		token := expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, proof)).Issued.BrowserToken
		if a := expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, wire.Verification{Browser: proof.Trust.Browser, BrowserToken: token})); a.Method != wire.MethodBrowserToken {
			t.Errorf("a browser's method is %q", a.Method)
		}
		expect(t, wire.Done)(o.ChangeCredential(t.Context(), o.name, k.id, wire.CredentialChange{State: wire.StateLost}))
		expect(t, wire.Wrong)(o.tap(t, k))
	}
}

func TestPasskeyAssertionCountsOnceAndOnlyWhereItBelongs(t *testing.T) {
	o := newRig(t).over(t).owner(t, withPasskeys(wire.Policy{}))
	k := o.withPasskey(t, newPasskey(passkeytest.ES256))
	x, challenge := o.challenged(t, wire.PurposeBrowser, nil)
	tab, other := o.challenged(t, wire.PurposeBrowser, nil)
	verify := func(ctx context.Context, x *wire.SignIn, text string) (*wire.Answer, error) {
		return o.Verify(ctx, o.name, wire.Verification{SignIn: x.ID, Passkey: text, Receipt: true})
	}
	right := stringified(k.Get(rpID, origin, challenge))
	for _, text := range []string{
		stringified(k.Get(rpID, "https://login.example.com.evil.test", challenge)), stringified(k.Get("evil.test", origin, challenge)),
		stringified(k.Get(rpID, origin, other)), stringified(newPasskey(passkeytest.ES256).Get(rpID, origin, challenge)),
		stringified(k.Create(rpID, origin, challenge)), strings.Replace(right, "null", `"b3RoZXI"`, 1), `{"response":{"clientDataJSON":"_w"}}`,
	} {
		expect(t, wire.Wrong)(verify(t.Context(), x, text))
	}
	for _, text := range []string{"{", stringified(passkeytest.Response{ClientDataJSON: make([]byte, 2049)})} {
		problem(t, errorOf(verify(t.Context(), x, text)), "invalid")
	}
	if n := o.account(t).Failures; n != 0 {
		t.Errorf("wrong assertions are %d failures", n)
	}
	desk := o.rig.client(t, "tenant/"+o.tenant+"/helpdesk/hal")
	if a, err := desk.GetAccount(t.Context(), o.name); err != nil || !slices.ContainsFunc(a.Attempts, func(x wire.Attempt) bool {
		return x.Outcome == "bad-signature" && strings.Contains(x.Reason, "origin")
	}) {
		t.Errorf("the help desk isn't told of the origin: %+v, %v", a, err)
	}
	for i := 0; !o.account(t).Locked; i++ {
		if _, err := o.Verify(t.Context(), o.name, wire.Verification{Code: wire.NewSecret(fmt.Sprintf("%06d", i))}); err != nil {
			t.Fatal(err)
		}
	}
	retried := client.WithIdempotencyKey(t.Context(), rand.Text())
	answer := expect(t, wire.Accepted)(verify(retried, x, right))
	if again := expect(t, wire.Accepted)(verify(retried, x, right)); !again.Replayed || again.Entry != answer.Entry || again.Method != wire.MethodPasskey {
		t.Errorf("a retry gets %+v", again)
	}
	expect(t, wire.Ended)(verify(t.Context(), x, right))
	expect(t, wire.Wrong)(verify(t.Context(), tab, right))
	expect(t, wire.Accepted)(verify(t.Context(), tab, stringified(k.Get(rpID, origin, other))))
	e, err := o.rig.api.readLogEntry(t.Context(), answer.Entry)
	if want := fmt.Sprintf("purpose browser, method passkey, challenge %x, user verified", sha256.Sum256(challenge)); err != nil || e.Detail != want || e.Key != k.id {
		t.Errorf("the entry is %+v, %v; want the detail %s", e, err, want)
	}

	x, challenge = o.challenged(t, wire.PurposeBrowser, nil)
	answer = expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, wire.Verification{SignIn: x.ID, Code: o.code(0)}))
	e, err = o.rig.api.readLogEntry(t.Context(), answer.Entry)
	if want := fmt.Sprintf("purpose browser, method otp, challenge %x", sha256.Sum256(challenge)); err != nil || e.Detail != want || answer.Method != wire.MethodOTP {
		t.Errorf("the entry of a code is %+v, %v; want the detail %s", e, err, want)
	}
	page := httptest.NewRecorder()
	o.rig.api.Metrics().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for _, method := range []string{wire.MethodPasskey, wire.MethodOTP} { // neither a retry nor a refusal counts
		if line := fmt.Sprintf("strongroom_api_proofs_accepted_total{method=%q} 2\n", method); !strings.Contains(page.Body.String(), line) {
			t.Errorf("the metrics lack %s", line)
		}
	}
}

func TestPasskeyCounterMayFallOnlyIfItIsSynced(t *testing.T) {
	o := newRig(t).owner(t, withPasskeys(wire.Policy{}))
	bound, synced := o.withPasskey(t, newPasskey(passkeytest.ES256)), newPasskey(passkeytest.ES256)
	synced.Flags, synced.Step = synced.Flags|passkeytest.Eligible|passkeytest.BackedUp, 0
	o.addPasskey(t, synced, bound)
	for _, synced.Counter = range []uint32{0, 0, 7, 0} {
		expect(t, wire.Accepted)(o.tap(t, synced))
	}
	bound.Counter--
	expect(t, wire.Wrong)(o.tap(t, bound))
	expect(t, wire.Accepted)(o.tap(t, bound))
	notices, _, err := o.rig.NoticesFrom(o.tenant, 1)
	var copied []string
	for _, n := range notices {
		var w wire.Notice
		if wire.Unmarshal(n.Body, &w) == nil && w.Type == wire.NoticeCredentialCopied && w.Data.Kind == wire.KindPasskey {
			copied = append(copied, w.Data.Credential)
		}
	}
	if !slices.Equal(copied, []string{synced.id, bound.id}) {
		t.Errorf("the owner is told of %v, %v", copied, err)
	}
}

func TestPasskeyThatIsLostVouchesNoLonger(t *testing.T) {
	o := newRig(t).owner(t, withPasskeys(wire.Policy{}))
	k := o.withPasskey(t, newPasskey(passkeytest.ES256))
	finder := o.signedFor(t, k, nil)
	expect(t, wire.Done)(o.ChangeCredential(t.Context(), o.name, k.id, wire.CredentialChange{State: wire.StateLost}))
	problem(t, errorOf(o.AddCredential(finder, o.name, wire.NewCredential{BackupCodes: true})), "step-up")
}

// The longest ids, in as many passkeys as an account can have.
func TestSuspendedPasskeySignsNobodyIn(t *testing.T) {
	o := newRig(t).owner(t, withPasskeys(wire.Policy{}))
	k := o.withPasskey(t, newPasskey(passkeytest.ES256))
	expect(t, wire.Done)(o.PutSuspension(t.Context(), o.name, wire.AccountSuspension{Suspended: true, Credential: k.id}))
	expect(t, wire.Wrong)(o.tap(t, k))
	expect(t, wire.Done)(o.PutSuspension(o.proved(t.Context(), t), o.name, wire.AccountSuspension{Credential: k.id}))
	expect(t, wire.Accepted)(o.tap(t, k))
}

func TestPasskeysOfTheLargestSizeWork(t *testing.T) {
	o := newRig(t).owner(t, withPasskeys(wire.Policy{}))
	first := newPasskey(passkeytest.RS256)
	first.ID = bytes.Repeat([]byte{0}, 1023)
	ids := []string{o.withPasskey(t, first).id}
	for i := 1; i < account.MaxPasskeys; i++ {
		k := newPasskey(passkeytest.ES256)
		k.ID = bytes.Repeat([]byte{byte(i)}, 1023)
		ids = append(ids, o.addPasskey(t, k, first).id)
	}
	k := newPasskey(passkeytest.ES256)
	problem(t, errorOf(o.AddCredential(o.signedFor(t, first, nil), o.name, o.created(t, k))), "limit")
	k.ID = make([]byte, 1024)
	problem(t, errorOf(o.AddCredential(o.signedFor(t, first, nil), o.name, o.created(t, k))), "invalid")
	ctx := o.signedFor(t, first, &wire.PasskeyChange{Action: wire.ActionKeysOnlyOn, Credentials: ids})
	expect(t, wire.Done)(o.PutProtection(ctx, o.name, wire.ProtectionChange{KeysOnly: new(true)}))
	expect(t, wire.Accepted)(o.tap(t, first))
}

func TestPasskeyPolicyIsEnforced(t *testing.T) {
	o := newRig(t).owner(t, withPasskeys(wire.Policy{}))
	good, synced, touched := o.withPasskey(t, newPasskey(passkeytest.ES256)), newPasskey(passkeytest.ES256), newPasskey(passkeytest.ES256)
	synced.Flags, touched.Flags = synced.Flags|passkeytest.Eligible, passkeytest.Present
	o.addPasskey(t, synced, good)
	o.addPasskey(t, touched, good)
	o.setPolicy(t, withPasskeys(wire.Policy{PasskeyDeviceBound: true, PasskeyUserVerification: true, PasskeyRequired: true}))
	for _, k := range []*passkey{synced, touched} {
		problem(t, errorOf(o.tap(t, k)), "policy")
		problem(t, errorOf(o.AddCredential(o.signedFor(t, good, nil), o.name, o.created(t, k))), "invalid")
	}
	for range 3 {
		problem(t, errorOf(o.Verify(t.Context(), o.name, wire.Verification{Code: o.code(0)})), "policy")
	}
	if n := o.account(t).Failures; n > 0 {
		t.Errorf("refused codes are %d failures", n)
	}
	o.finish(t, wire.PurposeChange, o.code(0))

	o.setPolicy(t, wire.Policy{PasskeyRPID: "login.example.com", PasskeyOrigins: []string{origin}})
	expect(t, wire.Wrong)(o.tap(t, good))
	o.setPolicy(t, wire.Policy{})
	if x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{Passkey: &wire.PasskeyRequest{}}); err != nil || x.Passkey != nil {
		t.Errorf("without a relying party, a sign-in is %+v, %v", x, err)
	}
	o.setPolicy(t, withPasskeys(wire.Policy{}))
	expect(t, wire.Accepted)(o.tap(t, good))
}

func TestPasskeyOptionsOfAStrangerLookReal(t *testing.T) {
	o := newRig(t).owner(t, withPasskeys(wire.Policy{}))
	for _, o.name = range []string{"alice", "nobody"} {
		first, challenge := o.challenged(t, wire.PurposeChange, nil)
		second, _ := o.challenged(t, wire.PurposeChange, nil)
		ids := first.Passkey.Get.AllowCredentials
		if len(ids) == 0 || !cmp.Equal(ids, second.Passkey.Get.AllowCredentials) || first.Passkey.Create.User != second.Passkey.Create.User {
			t.Errorf("%s has the options %+v and %+v", o.name, first.Passkey, second.Passkey)
		}
		k := newPasskey(passkeytest.ES256)
		k.ID, _ = base64.RawURLEncoding.DecodeString(ids[0].ID)
		expect(t, wire.Wrong)(o.Verify(t.Context(), o.name, wire.Verification{SignIn: first.ID, Passkey: stringified(k.Get(rpID, origin, challenge))}))
	}
}

func TestKeysOnlyTakesNothingButSignatures(t *testing.T) {
	o := newRig(t).owner(t, withPasskeys(wire.Policy{OpenEnrolment: true}))
	blue := o.withPasskey(t, newPasskey(passkeytest.ES256))
	turn := func(ctx context.Context, on bool) (*wire.Answer, error) {
		return o.PutProtection(ctx, o.name, wire.ProtectionChange{KeysOnly: &on})
	}
	change := func(action string, ids ...string) *wire.PasskeyChange {
		return &wire.PasskeyChange{Action: action, Credentials: ids}
	}
	problem(t, errorOf(turn(o.signedFor(t, blue, change(wire.ActionKeysOnlyOn, blue.id)), true)), "passkeys-needed")
	red := o.addPasskey(t, newPasskey(passkeytest.Ed25519), blue)
	if subject, err := change(wire.ActionKeysOnlyOn, blue.id+" "+red.id).Subject(); err == nil {
		t.Errorf("two keys that are shown as one have the subject %q", subject)
	}
	problem(t, errorOf(turn(o.signedFor(t, blue, change(wire.ActionKeysOnlyOn, blue.id)), true)), "step-up") // a key was hidden from her
	on := o.signedFor(t, blue, change(wire.ActionKeysOnlyOn, red.id, blue.id))
	if p := expect(t, wire.Done)(turn(on, true)).Protection; !p.KeysOnly || p.Assurance != wire.AssuranceTwoFactor {
		t.Errorf("the protection is %+v", p)
	}
	expect(t, wire.Wrong)(o.Verify(t.Context(), o.name, wire.Verification{Code: o.code(0)}))
	unspecific := o.signedFor(t, blue, nil)
	problem(t, errorOf(o.AddCredential(unspecific, o.name, wire.NewCredential{BackupCodes: true})), "keys-only")
	problem(t, errorOf(o.AddCredential(unspecific, o.name, o.created(t, newPasskey(passkeytest.ES256)))), "step-up")
	problem(t, errorOf(o.RemoveCredential(unspecific, o.name, red.id, wire.Removal{})), "step-up")
	problem(t, errorOf(turn(unspecific, false)), "step-up")
	problem(t, errorOf(o.DeleteAccount(unspecific, o.name)), "step-up")
	expect(t, wire.TooSoon)(o.DeleteAccount(client.WithoutOwner(unspecific), o.name))
	expect(t, wire.Done)(o.ChangePassword(unspecific, o.name, wire.PasswordChange{Security: true, Device: o.device}))

	// She loses the red key.
	expect(t, wire.Done)(o.PutSuspension(t.Context(), o.name, wire.AccountSuspension{Suspended: true, Credential: red.id}))
	expect(t, wire.Wrong)(o.tap(t, red))
	if advice := o.account(t).Advice; !slices.Equal(advice, []string{"add_passkey"}) {
		t.Errorf("with one key that works, the advice is %v", advice)
	}
	ctx := o.signedFor(t, blue, change(wire.ActionRemoveCredential, blue.id)) // the wrong one: it would leave her none
	problem(t, errorOf(o.ChangeCredential(ctx, o.name, blue.id, wire.CredentialChange{State: wire.StateLost})), "passkeys-needed")
	ctx = o.signedFor(t, blue, change(wire.ActionRemoveCredential, red.id))
	expect(t, wire.Done)(o.ChangeCredential(ctx, o.name, red.id, wire.CredentialChange{State: wire.StateLost}))
	ctx = o.signedFor(t, blue, change(wire.ActionRemoveCredential, blue.id))
	problem(t, errorOf(o.RemoveCredential(ctx, o.name, blue.id, wire.Removal{})), "last-factor")
	green := o.addPasskey(t, newPasskey(passkeytest.ES256), blue)

	off := o.signedFor(t, green, change(wire.ActionKeysOnlyOff))
	expect(t, wire.Done)(turn(off, false))
	expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, wire.Verification{Code: o.code(1)}))
	expect(t, wire.Done)(turn(o.signedFor(t, blue, change(wire.ActionKeysOnlyOn, green.id, blue.id)), true))
	problem(t, errorOf(turn(off, false)), "step-up") // that signature is used
	expect(t, wire.Done)(o.DeleteAccount(o.signedFor(t, blue, change(wire.ActionDeleteAccount)), o.name))
}

func TestMethodTellsSentCodesFromComputedOnes(t *testing.T) {
	for by, want := range map[string]string{"phone/k2v5": wire.MethodPhone, "device/c4tq": wire.MethodPush, "c4tq": wire.MethodOTP, "backup-codes": wire.MethodBackupCode} {
		if a, _ := new(API).attemptAnswer(nil, account.Result{Outcome: account.Accepted, Credential: by}, nil); a.Method != want {
			t.Errorf("%s has the method %q, want %q", by, a.Method, want)
		}
	}
}
