package server

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

func TestAnAppPasswordOpensItsServiceOnly(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	mail := wire.NewCredential{Name: "Mail", AppPassword: &wire.AppPassword{
		Service: "imap", Network: "192.0.2.9/24", ExpiresAt: time.Now().Add(time.Hour),
	}}
	_, err := o.AddCredential(t.Context(), o.name, mail)
	problem(t, err, "policy")
	o.policy(t, wire.Policy{AllowAppPasswords: true, TellSpent: true})
	proved := o.proved(t.Context(), t)
	once := client.WithIdempotencyKey(proved, "once")
	made, err := o.AddCredential(once, o.name, mail)
	if err != nil || len(made.Issued.Password.Reveal()) != 19 {
		t.Fatalf("%+v, %v", made, err)
	}
	again, err := o.AddCredential(once, o.name, mail)
	if err != nil || again.Issued.Credential != made.Issued.Credential || !again.Issued.Password.IsZero() {
		t.Errorf("the same request again: %+v, %v; want no password", again, err)
	}
	_, err = o.AddCredential(t.Context(), "nobody", mail)
	problem(t, err, "not-found")
	for _, bad := range []wire.AppPassword{
		{Network: "::ffff:192.0.2.0/120"},
		{Network: "192.0.2.1"},
		{ExpiresAt: time.Now().Add(-time.Second)},
		{Service: "a b"},
	} {
		_, err := o.AddCredential(t.Context(), o.name, wire.NewCredential{AppPassword: &bad})
		problem(t, err, "invalid")
	}

	try := func(name, service, address, want string) (entry int64) {
		t.Helper()
		v, err := o.Verify(t.Context(), name, wire.Verification{
			AppPassword: made.Issued.Password, Service: service,
			Address: address,
		})
		if err != nil || v.Outcome != want || (v.Credential != "") != (want == wire.Accepted) || v.Assurance != "" {
			t.Errorf("%s at %q from %q: %+v, %v; want %s", name, service, address, v, err, want)
		}
		return v.Entry
	}
	try(o.name, "imap", "::ffff:192.0.2.7", wire.Accepted)
	entry, err := o.rig.LogEntries(t.Context(), try(o.name, "smtp", "192.0.2.7", wire.Wrong), 1)
	if err != nil || !strings.Contains(string(entry[0]), `"key":"pepper","subject":"`+made.Issued.Credential+
		`","key_version":1,"macs":1,"outcome":"out-of-scope"`) {
		t.Errorf("at another service: the entry is %s, %v", entry, err)
	}
	try(o.name, "imap", "198.51.100.7", wire.Wrong)
	try("nobody", "imap", "192.0.2.7", wire.Wrong)
	if k := o.credential(t, made.Issued.Credential); k.Name != "Mail" || k.ExpiresAt.IsZero() || k.UsedAt.IsZero() ||
		*k.AppPassword != (wire.AppPassword{Service: "imap", Network: "192.0.2.0/24", UsedFrom: "192.0.2.7"}) {
		t.Errorf("it is listed as %+v %+v", k, k.AppPassword)
	}
	// Somebody who typed their own password by mistake isn't charged.
	_, err = o.Verify(t.Context(), o.name, wire.Verification{AppPassword: wire.NewSecret("correct horse")})
	problem(t, err, "invalid")

	if err := o.RemoveCredentials(t.Context(), o.name, wire.Removals{Kind: wire.KindAppPassword}); err != nil {
		t.Fatal(err)
	}
	try(o.name, "imap", "192.0.2.7", wire.Wrong)
	if made, err = o.AddCredential(proved, o.name, mail); err != nil {
		t.Fatal(err)
	}
	expect(t, wire.Done)(o.RemoveCredential(t.Context(), o.name, made.Issued.Credential, wire.Removal{}))
	try(o.name, "imap", "192.0.2.7", wire.Wrong)
}

// Only the log says that an app password was right for another service: no receipt of an attempt tells more than its
// answer.
func TestAReceiptTellsNoMoreThanTheAnswer(t *testing.T) {
	for _, tells := range []bool{false, true} {
		o := newRig(t).owner(t, wire.Policy{AllowAppPasswords: true, TellSpent: tells})
		proved := o.proved(t.Context(), t)
		mail, err := o.AddCredential(proved, o.name, wire.NewCredential{AppPassword: &wire.AppPassword{Service: "imap"}})
		if err != nil {
			t.Fatal(err)
		}
		answer := expect(t, wire.Wrong)(o.Verify(t.Context(), o.name,
			wire.Verification{AppPassword: mail.Issued.Password, Service: "vpn", Receipt: true}))
		if answer.Receipt != "" {
			t.Errorf("with tell_spent %v, the receipt is %s", tells, answer.Receipt)
		}
		_, err = o.GetReceipt(t.Context(), o.name, strconv.FormatInt(answer.Entry, 10))
		problem(t, err, "policy")
	}
}
