package server

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/engine"
)

// gateway has the messages of the owner's tenant posted to the test.
func (o *owner) gateway(t *testing.T) <-chan wire.MessageData {
	t.Helper()
	messages := make(chan wire.MessageData, 100)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var m wire.Message
		body, err := io.ReadAll(r.Body)
		if err == nil {
			err = wire.Unmarshal(body, &m)
		}
		if err != nil {
			t.Errorf("a message is %s, %v", body, err)
		}
		messages <- m.Data
	}))
	t.Cleanup(server.Close)
	operator := o.rig.client(t, "operator/test")
	if _, err := operator.PutWebhook(t.Context(), o.tenant, "gateway", wire.Webhook{URL: server.URL}); err != nil {
		t.Fatal(err)
	}
	return messages
}

// stored looks for secrets in all records of the state and in the log.
func (r *rig) stored(t *testing.T, secrets map[string]string) {
	t.Helper()
	look := func(where string, b []byte) {
		for what, secret := range secrets {
			if secret == "" || bytes.Contains(b, []byte(secret)) {
				t.Errorf("%s is in %s", what, where)
			}
		}
	}
	if err := r.Raft.View(func(s engine.Reader) error {
		return s.Scan(nil, nil, func(key, value []byte) bool {
			look(string(key), value)
			return true
		})
	}); err != nil {
		t.Fatal(err)
	}
	for next := int64(0); ; {
		entries, err := r.LogEntries(t.Context(), next, 512)
		if err != nil {
			t.Fatal(err)
		}
		if len(entries) == 0 {
			break
		}
		look("the log", bytes.Join(entries, []byte("\n")))
		next += int64(len(entries))
	}
}

// The codes and phone numbers are those that the gateway gets. They and all that opens something are neither in the state,
// so in no backup, nor in the log.
func TestCodesTokensAndNumbersAreNotStored(t *testing.T) {
	r, wait := newPatientRig(t)
	o := r.owner(t, wire.Policy{AllowRecovery: true, AllowAppPasswords: true, ResetByCode: true, AllowTwoStepImport: true})
	messages := o.gateway(t)
	secrets := map[string]string{}
	sent := func(what string) wire.Secret {
		t.Helper()
		select {
		case m := <-messages:
			text := m.Text.Reveal()
			secrets[what] = text[:min(len(text), 20)]
			secrets["a phone number for "+what] = m.To.Reveal()[1:]
			code, _, _ := strings.Cut(text, " ")
			return wire.NewSecret(code)
		case <-time.After(time.Minute):
			t.Fatalf("%s was not sent", what)
			return wire.Secret{}
		}
	}
	answer := expect(t, wire.Sent)(o.AddCredential(o.proved(t.Context(), t), o.name, newTextPhone("+14155550101")))
	phone := answer.Issued.Credential
	expect(t, wire.Done)(o.ConfirmCredential(t.Context(), o.name, phone, wire.Confirmation{Code: sent("the code for a phone")}))

	wait(time.Minute) // for the next code to the phone
	x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{Purpose: wire.PurposePasswordReset})
	if err != nil {
		t.Fatal(err)
	}
	expect(t, wire.Sent)(o.SendCode(t.Context(), o.name, wire.CodeRequest{SignIn: x.ID, Phone: phone}))
	answer = expect(t, wire.Done)(o.Verify(t.Context(), o.name, wire.Verification{
		SignIn: x.ID, Code: sent("the code for a sign-in"),
	}))
	secrets["the grant for a password"] = answer.Issued.Grant.Reveal()

	answer, err = o.AddCredential(o.proved(t.Context(), t), o.name, wire.NewCredential{AppPassword: &wire.AppPassword{}})
	if err != nil {
		t.Fatal(err)
	}
	secrets["an app password"] = strings.ReplaceAll(answer.Issued.Password.Reveal(), "-", "")

	wait(time.Minute)
	recovery := o.startRecovery(t)
	<-messages // tells the phone
	expect(t, wire.Sent)(o.SendCode(t.Context(), o.name, wire.CodeRequest{Recovery: recovery.ID, Phone: phone}))
	expect(t, wire.Done)(o.DecideRecovery(t.Context(), o.name, recovery.ID, wire.Decision{
		Decision: wire.Confirm, Code: sent("the code for a recovery"),
	}))
	wait(14 * 24 * time.Hour)
	answer = expect(t, wire.Done)(o.ClaimRecovery(t.Context(), o.name, recovery.ID))
	secrets["the grant for a device"] = answer.Issued.Grant.Reveal()
	<-messages

	if _, err := o.PutAccount(t.Context(), "bob", wire.NewAccount{}); err != nil {
		t.Fatal(err)
	}
	if _, err := o.PutProtection(t.Context(), "bob", wire.ProtectionChange{
		Mode: wire.ProtectionTwoStep, Imported: true, Phones: []wire.NewCredential{newPhone("+14155550161")},
	}); err != nil {
		t.Fatal(err)
	}
	expect(t, wire.Sent)(o.SendCode(t.Context(), "bob", wire.CodeRequest{}))
	expect(t, wire.Accepted)(o.Verify(t.Context(), "bob", wire.Verification{Code: sent("four digits")}))
	answer, err = o.AddCredential(t.Context(), "bob", wire.NewCredential{RecoveryKey: true})
	if err != nil {
		t.Fatal(err)
	}
	secrets["a recovery key"] = strings.ReplaceAll(answer.Issued.RecoveryKey.Reveal(), "-", "")

	ctx := client.WithStepUp(t.Context(), o.finish(t, wire.PurposeBrowser, o.code(0)))
	answer, err = o.AddCredential(ctx, o.name, wire.NewCredential{Browser: cookie})
	if err != nil {
		t.Fatal(err)
	}
	secrets["a browser's token"], secrets["a browser's id"] = answer.Issued.BrowserToken.Reveal(), cookie.Reveal()
	r.stored(t, secrets)
}
