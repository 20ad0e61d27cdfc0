package server

import (
	"context"
	"crypto/ecdh"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/xml"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"rsc.io/qr"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

func TestAnotherDeviceNeedsAFreshSecondFactor(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	_, second := newDevice(t)
	_, err := o.AddCredential(t.Context(), o.name, wire.NewCredential{Device: &second})
	problem(t, err, "step-up")
	_, err = o.AddCredential(t.Context(), o.name, wire.NewCredential{Device: &second, RecoveryKey: true})
	problem(t, err, "invalid")

	ctx := client.WithIdempotencyKey(client.WithStepUp(t.Context(), o.finish(t, wire.PurposeChange, o.code(0))), "once")
	first, err := o.AddCredential(ctx, o.name, wire.NewCredential{Device: &second})
	if err != nil {
		t.Fatal(err)
	}
	again, err := o.AddCredential(ctx, o.name, wire.NewCredential{Device: &second})
	if err != nil || !again.Replayed || !cmp.Equal(again.Issued.Binding, first.Issued.Binding) {
		t.Errorf("the same request again: %+v, %v; want the same seed", again, err)
	}
}

func TestADeviceGetsItsSeedWhenItsSystemMayShowCodes(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{MinimumVersions: map[string]string{"iOS": "18"}, OpenEnrolment: true})
	key, old := newDevice(t)
	old.SystemVersion = "17.5"
	answer, err := o.AddCredential(t.Context(), o.name, wire.NewCredential{Name: "iPad", Device: &old})
	if err != nil || answer.Issued.Binding.Wrapped != nil {
		t.Fatalf("below the minimum: %+v, %v; want no seed", answer, err)
	}
	id := answer.Issued.Credential
	answer, err = o.ChangeCredential(t.Context(), o.name, id, wire.CredentialChange{SystemVersion: "18.0"})
	if err != nil {
		t.Fatal(err)
	}
	code, _ := openSeed(t, key, answer.Issued.Binding).Code(o.rig.Now())
	if v, err := o.Verify(t.Context(), o.name, wire.Verification{Code: wire.NewSecret(code)}); err != nil ||
		v.Credential != id {
		t.Errorf("a code of the device: %+v, %v", v, err)
	}
	if k := o.credential(t, id); k.Name != "iPad" || k.Device.SystemVersion != "18.0" || !k.Device.ShowsCodes ||
		k.UsedAt.IsZero() {
		t.Errorf("the device is %+v %+v", k, k.Device)
	}
}

func TestALostDeviceIsListedUntilItIsRemoved(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	for _, state := range []string{wire.StateLost, wire.StateErased} {
		if _, err := o.ChangeCredential(t.Context(), o.name, o.device, wire.CredentialChange{State: state}); err != nil {
			t.Fatal(err)
		}
		if k := o.credential(t, o.device); k.State != state || k.ReportedAt.IsZero() || k.Name != "Alice's phone" {
			t.Errorf("a device that is %s: %+v", state, k)
		}
	}
	if v, err := o.Verify(t.Context(), o.name, wire.Verification{Code: o.code(0)}); err != nil || v.Outcome != wire.Wrong {
		t.Errorf("its code: %+v, %v", v, err)
	}
	ctx := client.WithIdempotencyKey(t.Context(), "once")
	for range 2 { // the second time it is the same request
		expect(t, wire.Done)(o.RemoveCredential(ctx, o.name, o.device, wire.Removal{}))
	}
	if k := o.credential(t, o.device); k != nil {
		t.Errorf("after it was removed: %+v", k)
	}
	problem(t, errorOf(o.RemoveCredential(t.Context(), o.name, o.device, wire.Removal{})), "not-found")
}

func TestADeviceShowsThatItIsTrusted(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	challenge := []byte("0123456789abcdef")
	at, signature, err := o.key.ProveTrust(device.Binding{Tenant: o.tenant, Account: o.name, Credential: o.device},
		challenge, o.rig.Now())
	if err != nil {
		t.Fatal(err)
	}
	proof := &wire.Signed{By: o.device, Signature: signature, TimeMS: at, Challenge: challenge}
	once := client.WithIdempotencyKey(t.Context(), "once")
	if v, err := o.Verify(once, o.name, wire.Verification{Signed: proof}); err != nil || v.Outcome != wire.Accepted ||
		v.Assurance != wire.AssurancePassword || v.Credential != o.device {
		t.Errorf("trusted: %+v, %v", v, err)
	}
	x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{Signed: proof})
	if err != nil || x.State != wire.SignInTrusted || x.ID != "" || x.Credential != o.device {
		t.Errorf("a sign-in on it: %+v, %v", x, err)
	}
	if v, err := o.Verify(t.Context(), "nobody", wire.Verification{Signed: proof}); err != nil || v.Outcome != wire.Wrong {
		t.Errorf("without an account: %+v, %v", v, err)
	}
	expect(t, wire.Done)(o.RemoveCredential(t.Context(), o.name, o.device, wire.Removal{Reason: "signed_out"}))
	if v, err := o.Verify(once, o.name, wire.Verification{Signed: proof}); err != nil || v.Outcome != wire.Wrong {
		t.Errorf("a request that was answered before the person signed out: %+v, %v", v, err)
	}
}

func TestASeedIsShownOnce(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{OpenEnrolment: true})
	app := wire.NewCredential{Name: "alice@example.com", Authenticator: &wire.Authenticator{Issuer: "Example", Digits: 8}}
	_, err := o.AddCredential(t.Context(), o.name, app)
	problem(t, err, "policy")
	o.policy(t, wire.Policy{OpenEnrolment: true, AllowReveal: true})

	once := client.WithIdempotencyKey(t.Context(), "once")
	answer, err := o.AddCredential(once, o.name, app)
	if err != nil {
		t.Fatal(err)
	}
	uri, err := otp.ParseURI(answer.Issued.URI.Reveal())
	if err != nil || uri.Issuer != "Example" || uri.Account != "alice@example.com" || uri.Params.Digits != 8 {
		t.Fatalf("the URI is %+v, %v", uri, err)
	}
	drawn(t, answer.Issued.QR.Reveal(), answer.Issued.URI.Reveal())
	now := o.rig.Now()
	v, err := o.Verify(t.Context(), o.name, wire.Verification{Code: codeOf(uri, now)})
	if err != nil || v.Credential != answer.Issued.Credential {
		t.Errorf("a code of the app: %+v, %v", v, err)
	}
	again, err := o.AddCredential(once, o.name, app)
	if err != nil || again.Issued.Credential != answer.Issued.Credential || !again.Issued.URI.IsZero() ||
		!again.Issued.QR.IsZero() {
		t.Errorf("the same request again: %v; want no seed", err)
	}
	if k := o.credential(t, v.Credential); k.Name != app.Name || *k.Authenticator != (wire.Authenticator{
		Issuer: "Example", Type: "totp", Algorithm: "SHA1", Digits: 8, Period: 30,
	}) {
		t.Errorf("the app is %+v %+v", k, k.Authenticator)
	}

	t.Run("and its clock can be set", func(t *testing.T) {
		later := now.Add(4 * time.Minute)
		for _, x := range []struct {
			codes []wire.Secret
			want  string
		}{
			{[]wire.Secret{codeOf(uri, later), codeOf(uri, later)}, wire.Wrong},
			{[]wire.Secret{codeOf(uri, later), codeOf(uri, later.Add(30*time.Second))}, wire.Done},
		} {
			answer, err := o.ConfirmCredential(t.Context(), o.name, v.Credential, wire.Confirmation{Codes: x.codes})
			if err != nil || answer.Outcome != x.want {
				t.Errorf("%+v, %v; want %s", answer, err, x.want)
			}
		}
	})
}

// codeOf is what an authenticator app shows.
func codeOf(uri otp.URI, at time.Time) wire.Secret {
	step := otp.Counter(otp.StepAt(at.UnixMilli(), uri.Params.Period))
	mac := hmac.New(sha1.New, uri.Secret.Reveal())
	mac.Write(step[:])
	return wire.NewSecret(otp.Truncate(mac.Sum(nil), uri.Params.Digits).Reveal())
}

// drawn checks that an SVG image has exactly the black squares of a text's QR code.
func drawn(t *testing.T, svg, text string) {
	t.Helper()
	var image struct {
		ViewBox string `xml:"viewBox,attr"`
		Paths   []struct {
			D string `xml:"d,attr"`
		} `xml:"path"`
	}
	if err := xml.Unmarshal([]byte(svg), &image); err != nil || len(image.Paths) != 2 {
		t.Fatalf("the QR code is %q, %v", svg, err)
	}
	code, err := qr.Encode(text, qr.M)
	if err != nil {
		t.Fatal(err)
	}
	black := map[[2]int]bool{}
	for run := range strings.SplitSeq(strings.TrimSuffix(image.Paths[1].D, "z"), "z") {
		var x, y, width, back int
		if _, err := fmt.Sscanf(run, "M%d %dh%dv1h-%d", &x, &y, &width, &back); err != nil || width != back {
			t.Fatalf("the run %q: %v", run, err)
		}
		for i := range width {
			black[[2]int{x + i - 4, y - 4}] = true
		}
	}
	for y := range code.Size {
		for x := range code.Size {
			if black[[2]int{x, y}] != code.Black(x, y) {
				t.Fatalf("the square %d,%d has the wrong colour", x, y)
			}
		}
	}
	if want := fmt.Sprintf("0 0 %d %d", code.Size+8, code.Size+8); image.ViewBox != want {
		t.Errorf("the view box is %q, want %q", image.ViewBox, want)
	}
}

func TestAnImportedSeedIsPartOfItsRequest(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{OpenEnrolment: true})
	add := func(key, secret string) (*wire.Answer, error) {
		return o.AddCredential(client.WithIdempotencyKey(t.Context(), key), o.name, wire.NewCredential{
			Authenticator: &wire.Authenticator{URI: wire.NewSecret("otpauth://totp/Example:alice?secret=" + secret)},
		})
	}
	_, err := add("early", "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ")
	problem(t, err, "policy")
	o.policy(t, wire.Policy{OpenEnrolment: true, AllowImport: true})
	answer, err := add("once", "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ")
	if err != nil || !answer.Issued.URI.IsZero() {
		t.Fatalf("%+v, %v", answer, err)
	}
	if k := o.credential(t, answer.Issued.Credential); k.Name != "alice" || k.Authenticator.Issuer != "Example" {
		t.Errorf("the app is %+v", k)
	}
	_, err = add("once", "JBSWY3DPEHPK3PXPJBSWY3DPEHPK3PXP")
	problem(t, err, "idempotency-key-reused")
}

func TestAnImportCreatesItsAccountInOneStep(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	uri := wire.NewSecret("otpauth://hotp/bob?secret=GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ&counter=0")
	token := wire.NewCredential{Authenticator: &wire.Authenticator{URI: uri}, CreateAccount: true}
	problem(t, errorOf(o.AddCredential(t.Context(), "bob", token)), "policy")
	problem(t, errorOf(o.AddCredential(t.Context(), "bob", wire.NewCredential{BackupCodes: true, CreateAccount: true})), "invalid")
	problem(t, errorOf(o.GetAccount(t.Context(), "bob")), "not-found")

	o.policy(t, wire.Policy{AllowImport: true})
	once := client.WithIdempotencyKey(t.Context(), "once")
	first, again := expect(t, wire.Done)(o.AddCredential(once, "bob", token)), expect(t, wire.Done)(o.AddCredential(once, "bob", token))
	if !again.Replayed || again.Entry != first.Entry || again.Issued.Credential != first.Issued.Credential {
		t.Errorf("the first answer is %+v, and the second %+v", first, again)
	}
	expect(t, wire.Accepted)(o.Verify(t.Context(), "bob", wire.Verification{Code: wire.NewSecret("755224")})) // RFC 4226, Appendix D
	problem(t, errorOf(o.AddCredential(t.Context(), "bob", token)), "step-up")                                // the field opens no account that exists
}

// seeds counts what the module makes for new credentials.
type seeds struct {
	node.Module
	made atomic.Int64
}

func (m *seeds) GenerateSeed(
	ctx context.Context, b hsm.Binding, h hsm.Hash, device *ecdh.PublicKey,
) (hsm.SealedSeed, *hsm.Envelope, error) {
	m.made.Add(1)
	return m.Module.GenerateSeed(ctx, b, h, device)
}

// A seed takes some modules as long as many codes. So one tenant could take the module from the others.
func TestNoSeedIsMadeForADeviceThatIsRefused(t *testing.T) {
	m := &seeds{}
	o := newRigWith(t, func(c *node.Config) { m.Module = c.Pool; c.Pool = m }).owner(t, wire.Policy{})
	_, another := newDevice(t)
	add := func(ctx context.Context, name string) error {
		return errorOf(o.AddCredential(ctx, name, wire.NewCredential{Device: &another}))
	}
	problem(t, add(t.Context(), "ALICE"), "name-differs-by-case")
	problem(t, add(t.Context(), o.name), "step-up")
	if n := m.made.Load(); n != 1 {
		t.Errorf("%d seeds were made for one device", n)
	}
	if err := add(o.proved(t.Context(), t), o.name); err != nil || m.made.Load() != 2 {
		t.Errorf("with a proof: %v, %d seeds", err, m.made.Load())
	}
}

// The module's process refuses an attempt that has such a counter. So no credential of the account would work any more.
func TestACounterThatNoModuleComparesIsNotImported(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{OpenEnrolment: true, AllowImport: true})
	uri := wire.NewSecret("otpauth://hotp/alice?secret=GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ&counter=20000000")
	_, err := o.AddCredential(t.Context(), o.name, wire.NewCredential{Authenticator: &wire.Authenticator{URI: uri}})
	problem(t, err, "invalid")
}
