package server

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// With the certificate of a front-end alone, nobody gets a device of their own into an account that has a factor.
func TestAFrontEndTakesOverNoAccount(t *testing.T) {
	r := newRig(t)
	child := "child"
	for way, try := range map[string]func(context.Context, *owner) (*wire.Answer, error){
		"deletes the account": func(ctx context.Context, o *owner) (*wire.Answer, error) {
			return o.DeleteAccount(client.WithoutOwner(ctx), o.name)
		},
		"turns two-factor off": func(ctx context.Context, o *owner) (*wire.Answer, error) {
			return o.TurnOffTwoFactor(client.WithoutOwner(ctx), o.name)
		},
		"removes the device": func(ctx context.Context, o *owner) (*wire.Answer, error) {
			return o.RemoveCredential(ctx, o.name, o.device, wire.Removal{})
		},
		"signs the device out": func(ctx context.Context, o *owner) (*wire.Answer, error) {
			return o.RemoveCredential(ctx, o.name, o.device, wire.Removal{Reason: "signed_out"})
		},
		"says that the device is lost": func(ctx context.Context, o *owner) (*wire.Answer, error) {
			return o.ChangeCredential(ctx, o.name, o.device, wire.CredentialChange{State: wire.StateLost})
		},
		"says that the password was stolen": func(ctx context.Context, o *owner) (*wire.Answer, error) {
			return o.ChangePassword(ctx, o.name, wire.PasswordChange{Security: true})
		},
		"turns on two-step verification": func(ctx context.Context, o *owner) (*wire.Answer, error) {
			if _, err := o.PutAccount(ctx, o.name, wire.NewAccount{Class: &child}); err != nil {
				return nil, err
			}
			_, err := o.PutProtection(ctx, o.name, wire.ProtectionChange{
				Mode: wire.ProtectionTwoStep, Phones: []wire.NewCredential{newTextPhone("+14155550161")},
			})
			problem(t, err, "step-up")
			return nil, nil
		},
	} {
		t.Run(way, func(t *testing.T) {
			o := r.owner(t, wire.Policy{ExcludedClasses: []string{child}})
			if _, err := try(t.Context(), o); err != nil && wire.ProblemName(err) != "step-up" {
				t.Fatal(err)
			}
			if _, err := o.PutAccount(t.Context(), o.name, wire.NewAccount{}); err != nil {
				t.Fatal(err)
			}
			_, own := newDevice(t)
			_, err := o.AddCredential(t.Context(), o.name, wire.NewCredential{Device: &own})
			problem(t, err, "step-up")
			_, err = o.AddCredential(t.Context(), o.name, newTextPhone("+14155550162"))
			problem(t, err, "step-up")
		})
	}
}

func TestAnAccountIsDeletedByItsOwnerOrAfterAWait(t *testing.T) {
	r, wait := newPatientRig(t)
	o := r.owner(t, wire.Policy{RemovalDays: 3})
	remove := func(want string) *wire.Answer {
		t.Helper()
		return expect(t, want)(o.DeleteAccount(client.WithoutOwner(t.Context()), o.name))
	}
	first := remove(wire.TooSoon)
	if days := first.RetryAt.Sub(r.Now()).Round(time.Minute); days != 3*24*time.Hour {
		t.Errorf("the wait is %s", days)
	}
	if at := o.account(t).RemovableAt; !at.Equal(first.RetryAt) {
		t.Errorf("the account can be removed at %s, and the answer says %s", at, first.RetryAt)
	}
	once := client.WithIdempotencyKey(client.WithoutOwner(t.Context()), "once")
	for range 2 {
		again := expect(t, wire.TooSoon)(o.DeleteAccount(once, o.name))
		if !again.RetryAt.Equal(first.RetryAt) {
			t.Errorf("asked again, it is possible at %s, not at %s", again.RetryAt, first.RetryAt)
		}
	}
	wait(24 * time.Hour)
	expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, wire.Verification{Code: o.code(0)}))
	if at := o.account(t).RemovableAt; !at.IsZero() {
		t.Errorf("after a sign-in, it can still be removed at %s", at)
	}
	wait(2 * 24 * time.Hour)
	second := remove(wire.TooSoon)
	wait(second.RetryAt.Sub(r.Now()) + time.Second)
	remove(wire.Done)

	o = r.owner(t, wire.Policy{})
	expect(t, wire.Done)(o.DeleteAccount(o.proved(t.Context(), t), o.name))
	problem(t, errorOf(o.DeleteAccount(t.Context(), o.name)), "not-found")
}

// A thief with a front-end's key begins a removal. The link reaches the owner by the webhooks alone: each client of the
// tenant can read the stream of notices.
func TestTheOwnerStopsARemovalWithTheLink(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	links := make(chan wire.Secret, 2)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var n struct {
			Type string
			Data struct {
				About string
				Link  wire.Secret `json:"link_token"`
				Text  wire.Secret
			}
		}
		if err := json.NewDecoder(r.Body).Decode(&n); err != nil {
			t.Error(err)
		}
		if text := n.Data.Text.Reveal(); n.Data.About == wire.NoticeRemovalStarted {
			links <- wire.NewSecret(text[strings.LastIndex(text, " ")+1:])
		} else if n.Type == wire.NoticeRemovalStarted {
			links <- n.Data.Link
		}
	}))
	defer server.Close()
	o.phone(t.Context(), t, "+14155550101")
	for _, destination := range []string{"frontend", "gateway"} {
		operator := o.rig.client(t, "operator/test")
		if _, err := operator.PutWebhook(t.Context(), o.tenant, destination, wire.Webhook{URL: server.URL}); err != nil {
			t.Fatal(err)
		}
	}
	expect(t, wire.TooSoon)(o.DeleteAccount(client.WithoutOwner(t.Context()), o.name))
	link := <-links
	if other := <-links; link.IsZero() || link.Reveal() != other.Reveal() {
		t.Fatalf("the links are %q and %q", link.Reveal(), other.Reveal())
	}
	stolen := o.rig.client(t, "tenant/"+o.tenant+"/verifier/stolen")
	err := stolen.Notices(t.Context(), "0", func(e client.NoticeEvent) error {
		if !e.Notice.Data.LinkToken.IsZero() {
			t.Errorf("the stream has the link of %s", e.Notice.Type)
		}
		if e.Notice.Type == wire.NoticeRemovalStarted {
			return errEnough
		}
		return nil
	})
	if err != errEnough {
		t.Fatal(err)
	}
	problem(t, errorOf(o.Veto(t.Context(), o.name, wire.Veto{LinkToken: wire.NewSecret("wrong")})), "link")
	expect(t, wire.Done)(o.Veto(t.Context(), o.name, wire.Veto{LinkToken: link}))
	if at := o.account(t).RemovableAt; !at.IsZero() {
		t.Errorf("the account can be removed at %s", at)
	}
}
