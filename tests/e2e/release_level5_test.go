//go:build e2e

package e2e

import (
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// keptLevel5 is what people and portals have kept of the states that feature level 5 brought.
type keptLevel5 struct {
	Renamed    string // the account of renamedPerson
	WebApp     string // its device, which is locked and has fixturePush
	WebAppSeed []byte
	Generation string // of that device: a portal's sessions end if it changes
	Leaver     string // an account that the directory has suspended; it has leaverSeed

	Managed, PassHolder string // a tenant, and its account with a temporary pass
	UsedPass, NewPass   string // two codes of the pass
	PassExpires         time.Time
}

const fixturePush, leaverSeed = "a sealed subscription", "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"

var renamedPerson = wire.Person{ID: "4eb2306e-ebeb-4b6c-9f0a-2d1c7a35b8e4", Login: "Ann.Archer", Renamed: true}

// enrolLevel5 makes a renamed person with a web app, a leaver, and a managed account with a pass, of which one code is used.
func enrolLevel5(t *testing.T, x *rig.Tenant) *keptLevel5 {
	t.Helper()
	renamed, leaver := x.Nobody(), x.Nobody()
	for account, person := range map[string]wire.Person{renamed.Account: renamedPerson, leaver.Account: {ID: "id-of-a-leaver"}} {
		_, err := x.At(0).PutAccount(t.Context(), account, wire.NewAccount{Person: &person})
		rig.Check(t, err)
	}
	app := renamed.NewDevice(func(d *wire.Device) *wire.Issued {
		web := &wire.Device{PublicKey: d.PublicKey, Name: "Firefox", Platform: "web", Push: fixturePush, Locked: true}
		return renamed.Add(0, wire.NewCredential{Device: web}).Issued
	})
	k := &keptLevel5{
		Renamed: renamed.Account, WebApp: app.ID, WebAppSeed: app.Seed.Reveal(), Generation: renamed.Credential(0, app.ID).Generation,
		Leaver: leaver.Account,
	}
	renamed.Begin(0, wire.NewSignIn{Service: "Wiki"})
	renamed.Enter(0, app.WrongCode()) // the account remembers it under the key of fingerprints
	leaver.Add(0, wire.NewCredential{Authenticator: &wire.Authenticator{URI: secret("otpauth://hotp/a?counter=0&secret=" + leaverSeed)}})
	_, err := x.At(0).PutSuspension(t.Context(), k.Leaver, wire.AccountSuspension{Suspended: true, Directory: true})
	rig.Check(t, err)
	k.issuePass(t, x.Rack)
	return k
}

func (k *keptLevel5) issuePass(t *testing.T, r *rig.Rack) {
	t.Helper()
	holder := r.Tenant(t, func(p *wire.Policy) { p.Managed, p.NoResetWait = true, true }).Person()
	holder.Device()
	shown, hashes, err := typed.NewPass(rand.Reader, holder.Account, 2)
	rig.Check(t, err)
	ctx, codes := client.WithTenant(t.Context(), holder.Name), strings.Fields(shown.Reveal())
	pass := wire.Resets{Accounts: []wire.Reset{{Account: holder.Account, PassCodes: hashes}}, PassHours: 168}
	rig.Check(t, r.Approved(ctx)(r.Operator.ResetAccounts(ctx, pass)))
	k.Managed, k.PassHolder, k.UsedPass, k.NewPass = holder.Name, holder.Account, codes[0], codes[1]
	v := holder.Verify(0, wire.Verification{BackupCode: secret(k.UsedPass)})
	if v.Outcome != wire.Accepted {
		t.Fatalf("a code of the pass: %+v", v)
	}
	k.PassExpires = holder.Credential(0, v.Credential).ExpiresAt
}

func (o *oldCluster) checkLevel5() {
	k := o.Level5
	if k == nil {
		return
	}
	o.checkPeople()
	a, err := o.web.GetAccount(o.ctx, k.Renamed)
	rig.Check(o.t, err)
	if app := a.Credentials[0]; app.ID != k.WebApp || app.Generation != k.Generation || app.Device.Push != fixturePush || !app.Device.Locked {
		o.t.Errorf("the web app is %+v with %+v, want the generation %s", app, app.Device, k.Generation)
	}
	o.verify("a code of the web app", k.Renamed, wire.Verification{Code: secret(deviceCode(o.t, k.WebAppSeed))}, wire.Accepted)

	o.verify("a code of a leaver", k.Leaver, wire.Verification{Code: secret(hotpCode(o.t, leaverSeed, 0))}, wire.Wrong)
	_, err = o.web.PutSuspension(o.ctx, k.Leaver, wire.AccountSuspension{Directory: true})
	rig.Check(o.t, err)
	o.verify("a code of a leaver who is back", k.Leaver, wire.Verification{Code: secret(hotpCode(o.t, leaverSeed, 1))}, wire.Accepted)
	o.checkPass()
}

// checkPeople finds an account by its person's id.
func (o *oldCluster) checkPeople() {
	if o.Level5 == nil {
		return
	}
	found, err := o.web.GetEligibility(o.ctx, wire.EligibilityQuery{Person: renamedPerson.ID})
	rig.Check(o.t, err)
	a, err := o.web.GetAccount(o.ctx, found.Account)
	rig.Check(o.t, err)
	if diff := cmp.Diff(&renamedPerson, a.Person); diff != "" || found.Account != o.Level5.Renamed {
		o.t.Errorf("the id leads to %s, want %s. The person (-then +now):\n%s", found.Account, o.Level5.Renamed, diff)
	}
}

// checkPass wants the pass to keep its expiry, and only its unused code to work.
func (o *oldCluster) checkPass() {
	k, managed := o.Level5, *o
	managed.Tenant = k.Managed
	managed.admit("managed")
	managed.verify("a used code of the pass", k.PassHolder, wire.Verification{BackupCode: secret(k.UsedPass)}, wire.Wrong)
	unused := wire.Verification{BackupCode: secret(k.NewPass)}
	managed.checkExpiry(k.PassHolder, "temporary_pass", k.PassExpires)
	managed.verify("a code of the pass", k.PassHolder, unused, wire.Accepted)
}
