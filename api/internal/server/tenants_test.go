package server

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/wire"
)

// Every field of a policy is set here. A new one that the conversion forgets doesn't come back.
func TestEveryFieldOfAPolicyComesBack(t *testing.T) {
	want := wire.Policy{
		SecondFactor: "required", CodeDomain: "example.com", NoCodes: []string{"tvOS", "watchOS"}, ExcludedClasses: []string{"child"},
		MinimumVersions: map[string]string{"iOS": "9", "macOS": "", "watchOS": "2"},
		RecoveryHours:   map[string]int{"phone_code": 1, "device": 2, "password": 3, "email": 4},
		PasskeyRPID:     rpID, PasskeyOrigins: []string{origin}, OfficerOrigins: []string{deskOrigin},
	}
	r := newRig(t)
	want.Groups = map[string]string{"admins": "0b8f6c1e-2f4a-4c7d-9a35-6e1d2c3b4a59"}
	want.RuleExemptions = []string{"web"}
	want.Rules, want.RuleClients = []wire.Rule{{Name: "admins", Groups: []string{"admins"}, Methods: []string{"passkey"}}}, []string{"portal"}
	want.GroupsMayBeEmpty = []string{"admins"}
	want.EnrolUntil = time.Now().Add(24 * time.Hour).Truncate(time.Second)
	want.EnrolApplications, want.EnrolAccounts = []string{"wiki"}, []string{"q83vEjRW"}
	for _, name := range []string{"olga", "otto"} {
		_, line := r.clerk(t, name)
		want.Officers = append(want.Officers, strings.TrimSpace(line))
	}
	v := reflect.ValueOf(&want).Elem()
	for i := range v.NumField() {
		switch f := v.Field(i); f.Kind() {
		case reflect.Bool:
			f.SetBool(true)
		case reflect.Int:
			f.SetInt(int64(i%7 + 1))
		}
		if v.Field(i).IsZero() {
			t.Errorf("%s isn't set by the test", v.Type().Field(i).Name)
		}
	}
	want.RecoveryWaitDays, want.RecoveryFloorDays = 20, 6
	want.OfficerApprovals = 1
	want.NoResetWait = false        // it excludes reset_wait_minutes
	want.CaseSensitiveNames = false // it excludes fold_names, and has a test of its own
	_, name := r.tenant(t, wire.Policy{})
	operator := r.client(t, "operator/test")
	if _, err := operator.PutPolicy(t.Context(), name, want); err != nil {
		t.Fatal(err)
	}
	tenant, err := operator.GetTenant(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(want, tenant.Policy); d != "" {
		t.Error(d)
	}
}

func TestAPolicyThatContradictsItselfIsRefused(t *testing.T) {
	r := newRig(t)
	_, name := r.tenant(t, wire.Policy{})
	for what, p := range map[string]wire.Policy{
		"a floor above the wait":  {RecoveryWaitDays: 1, RecoveryFloorDays: 2},
		"a platform twice":        {MinimumVersions: map[string]string{"iOS": "9"}, NoCodes: []string{"ios"}},
		"evidence without a name": {RecoveryHours: map[string]int{"a-guess": 1}},
		"too many hours":          {RecoveryHours: map[string]int{"device": 1 << 16}},
	} {
		if _, err := r.client(t, "operator/test").PutPolicy(t.Context(), name, p); err == nil {
			t.Errorf("%s was taken", what)
		} else {
			problem(t, err, "invalid")
		}
	}
}

func TestTheSecretOfAWebhookIsShownOnce(t *testing.T) {
	r := newRig(t)
	_, name := r.tenant(t, wire.Policy{})
	operator := r.client(t, "operator/test")
	const url = "https://push.example.com/strongroom"
	made, err := operator.PutWebhook(t.Context(), name, "frontend", wire.Webhook{URL: url})
	if err != nil {
		t.Fatal(err)
	}
	if raw, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(made.Secret.Reveal(), secretPrefix)); err != nil ||
		len(raw) < 24 {
		t.Errorf("the secret has %d bytes, %v", len(raw), err)
	}
	own := wire.NewSecret(secretPrefix + base64.StdEncoding.EncodeToString(hmac.New(sha256.New, nil).Sum(nil)))
	given, err := operator.PutWebhook(t.Context(), name, "gateway", wire.Webhook{URL: "http://127.0.0.1:9/", Secret: own})
	if err != nil || !given.Secret.IsZero() {
		t.Errorf("a secret that the operator gave is shown: %v", err)
	}
	tenant, err := r.client(t, "auditor/test").GetTenant(t.Context(), name)
	if err != nil || tenant.Frontend == nil || tenant.Gateway == nil || tenant.Frontend.URL != url ||
		!tenant.Frontend.Secret.IsZero() {
		t.Fatalf("the tenant is %+v, %v", tenant, err)
	}
	if _, err := operator.DeleteWebhook(t.Context(), name, "frontend"); err != nil {
		t.Fatal(err)
	}
	if tenant, err = operator.GetTenant(t.Context(), name); err != nil || tenant.Frontend != nil || tenant.Gateway == nil {
		t.Errorf("after its end the tenant is %+v, %v", tenant, err)
	}
	for _, w := range []wire.Webhook{
		{URL: "http://push.example.com/"},
		{URL: "https://me:secret@push.example.com/"},
		{URL: "ftp://localhost/"},
		{URL: url, Secret: wire.NewSecret("whsec_c2hvcnQ=")},
		{URL: url, Secret: wire.NewSecret("no prefix")},
	} {
		_, err := operator.PutWebhook(t.Context(), name, "frontend", w)
		problem(t, err, "invalid")
	}
	_, err = operator.PutWebhook(t.Context(), name, "elsewhere", wire.Webhook{URL: url})
	problem(t, err, "not-found")
}
