package server

import (
	"bytes"
	"crypto/ed25519"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
)

// addWebApp gives the owner a locked web app.
func (o *owner) addWebApp(t *testing.T, push string) (id string) {
	t.Helper()
	_, app := newDevice(t)
	app.Platform, app.Push, app.Locked = wire.PlatformWeb, push, true
	ctx := client.WithStepUp(t.Context(), o.finish(t, wire.PurposeChange, o.code(0)))
	return expect(t, wire.Done)(o.AddCredential(ctx, o.name, wire.NewCredential{Device: &app})).Issued.Credential
}

func (o *owner) readDeviceAs(t *testing.T, reader *client.Client, id string) wire.Credential {
	t.Helper()
	a, err := reader.GetAccount(t.Context(), o.name)
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range a.Credentials {
		if k.ID == id {
			return k
		}
	}
	t.Fatalf("the account has no credential %s", id)
	return wire.Credential{}
}

func TestPushIsKeptAndShownOnlyToFrontends(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	id := o.addWebApp(t, "first")
	if d := o.readDeviceAs(t, o.Client, id).Device; d.Push != "first" || !d.HasPush || !d.Locked {
		t.Errorf("the front-end reads %+v", d)
	}
	if d := o.readDeviceAs(t, o.rig.client(t, "tenant/"+o.tenant+"/helpdesk/desk"), id).Device; d.Push != "" || !d.HasPush {
		t.Errorf("the help desk reads %+v", d)
	}
	change := func(push string) (*wire.Answer, error) {
		return o.ChangeCredential(t.Context(), o.name, id, wire.CredentialChange{Push: &push})
	}
	for _, push := range []string{strings.Repeat("x", wire.MaxPush), ""} {
		first, again := expect(t, wire.Done)(change(push)), expect(t, wire.Done)(change(push))
		if d := o.readDeviceAs(t, o.Client, id).Device; d.Push != push || d.HasPush != (push != "") || first.Entry == 0 || again.Entry != 0 {
			t.Errorf("a push of %d bytes has the entries %d and %d, and the device then has %d bytes", len(push), first.Entry, again.Entry, len(d.Push))
		}
	}
	problem(t, errorOf(change(strings.Repeat("é", wire.MaxPush/2+1))), "invalid")
}

func TestAccountListsTheServiceAndTheRunningRecovery(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{AllowRecovery: true})
	if _, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{Service: "Wiki"}); err != nil {
		t.Fatal(err)
	}
	started := expect(t, wire.Done)(o.StartRecovery(t.Context(), o.name)).Recovery
	a, err := o.GetAccount(t.Context(), o.name)
	if err != nil || a.SignIns[0].Service != "Wiki" || a.Recovery == nil || a.Recovery.ID != started.ID || !bytes.Equal(a.Recovery.Nonce, started.Nonce) {
		t.Fatalf("the account is %+v, %v", a, err)
	}
	o.finish(t, wire.PurposeBrowser, o.code(0))
	if a, err = o.GetAccount(t.Context(), o.name); err != nil || a.Recovery != nil {
		t.Errorf("after a sign-in has cancelled the recovery, the account is %+v, %v", a, err)
	}
}

func TestOffersFollowThePolicy(t *testing.T) {
	for want, policy := range map[wire.Offers]wire.Policy{
		{Phones: true, Authenticators: true, AppPasswords: true}:                                        {NoWebDevices: true, NoWayBack: true, NoBrowserTrust: true, AllowReveal: true, AllowAppPasswords: true},
		{WebDevices: true, TrustedBrowsers: true, Phones: true, Protection: true, UndoProtection: true}: {},
		{Phones: true, Recovery: true}:                                                                  {NoWebDevices: true, AllowWebReset: true, AllowRecovery: true, NoWayBack: true, NoBrowserTrust: true},
		{WebDevices: true, WebPasswordReset: true, Phones: true, Protection: true}:                      {AllowWebReset: true, NoWayBack: true, NoBrowserTrust: true},
	} {
		got, err := newRig(t).owner(t, policy).GetEligibility(t.Context(), wire.EligibilityQuery{Platform: wire.PlatformWeb})
		if err != nil {
			t.Fatal(err)
		}
		if *got.Offers != want || got.Eligible != want.WebDevices {
			t.Errorf("eligible is %v and the offers are %+v, want %+v", got.Eligible, *got.Offers, want)
		}
	}
}

func TestWebAppOfAnOfficerResetsNoPassword(t *testing.T) {
	public, _, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	officersKey, err := ssh.NewPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	r, wait := newPatientRig(t)
	for officer, isRefused := range map[string]bool{"alice": true, "otto": false} {
		o := r.owner(t, wire.Policy{
			Managed: true, Officers: []string{officer + " account=none " + string(ssh.MarshalAuthorizedKey(officersKey))}, OfficerApprovals: 1,
			NoResetWait:   true,
			AllowWebReset: true, WebResetDays: 1, OpenEnrolment: true,
		})
		key, app := newDevice(t)
		app.Platform, app.Locked = wire.PlatformWeb, true
		id := expect(t, wire.Done)(o.AddCredential(t.Context(), o.name, wire.NewCredential{Device: &app})).Issued.Credential
		k := o.readDeviceAs(t, o.Client, id)
		if from := k.Device.PasswordResetFrom; from.IsZero() != isRefused || !isRefused && from.Sub(k.AddedAt) != 24*time.Hour {
			t.Errorf("with the officer %s, an app from %v resets from %v", officer, k.AddedAt, from)
		}
		wait(25 * time.Hour)
		x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{Purpose: wire.PurposePasswordReset, Device: &wire.Device{ID: id}})
		if err != nil {
			t.Fatal(err)
		}
		at, signature, err := key.AskReset(device.SignIn{Tenant: o.tenant, Account: o.name, ID: x.ID, Nonce: x.Nonce, Device: id}, true, r.Now())
		if err != nil {
			t.Fatal(err)
		}
		signed := &wire.Signed{By: id, TimeMS: at, Signature: signature, LocalPresence: "present"}
		answer, err := o.Verify(t.Context(), o.name, wire.Verification{SignIn: x.ID, Signed: signed})
		if isRefused {
			problem(t, err, "policy")
		} else {
			expect(t, wire.Done)(answer, err)
		}
	}
}
