//go:build e2e

package e2e

import (
	"crypto/ed25519"
	"crypto/rand"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// keptLevel6 is what people, portals and auditors have kept of the states that feature level 6 brought.
type keptLevel6 struct {
	Earlier         string // an account from before all keys were rotated; it has earlierSeed
	EarlierPassword string // its app password, under the first pepper
	Rotation        uint32 // the version of the keys

	SessionHolder string
	Session       wire.Session
	SessionKey    ed25519.PrivateKey
	UsedGrant     wire.TokenGrant

	Erased string // the name of an erased account, which is kept for auditors

	Ruled        string // a tenant
	Access       wire.AccessRules
	RuledAccount string // it has earlierSeed
}

const earlierSeed = "MFRGGZDFMZTWQ2LKNNWG23TPOBYXE43U"

var fixtureRules = []wire.Rule{
	{Name: "admins", Groups: []string{"admins"}, Applications: []string{"vpn"}, Methods: []string{"passkey"}, RememberDays: new(0)},
	{Name: "abroad", ExceptGroups: []string{"admins"}, ExceptNetworks: []string{"192.0.2.0/24"}, Deny: true, ReportOnly: true},
	{Name: "office", Networks: []string{"192.0.2.0/24"}, Methods: []string{"otp"}},
}

// enrolLevel6 rotates all keys under an account. Then it makes a session with a token, an erased account, and a tenant with rules.
func enrolLevel6(t *testing.T, x *rig.Tenant) *keptLevel6 {
	t.Helper()
	earlier := x.Person()
	password := earlier.Add(0, wire.NewCredential{Name: "Mail", AppPassword: &wire.AppPassword{}}).Issued.Password
	earlier.Device()
	addEarlierSeed(earlier)
	k := &keptLevel6{Earlier: earlier.Account, EarlierPassword: password.Reveal()}
	k.rotateAllKeys(t, x.Rack)
	holder := x.Person()
	k.openSession(t, holder, holder.Device().Code())

	x.Policy(func(p *wire.Policy) { p.KeepNamesDays, p.LogCountries = 3660, true })
	erased := x.Person()
	erased.Delete(0)
	k.Erased = erased.Account

	k.setRules(t, x.Rack)
	return k
}

func addEarlierSeed(p rig.Person) {
	p.Add(0, wire.NewCredential{Authenticator: &wire.Authenticator{URI: secret("otpauth://hotp/a?counter=0&secret=" + earlierSeed)}})
}

// rotateAllKeys retires the first wrapping key. The first root stays beside the new one.
func (k *keptLevel6) rotateAllKeys(t *testing.T, r *rig.Rack) {
	t.Helper()
	ctx := rig.Deadline(t, 2*rig.Patience)
	rig.Check(t, r.ApproveCommand(t, "key", "rotate", "--all", "--safe", r.Safe.ConfigFile()))
	rig.Check(t, r.Ceremony(ctx))
	rig.Check(t, r.ApproveCommand(t, "key", "retire", "1"))
	seen, err := r.Cluster(ctx, r.Chassis[0])
	rig.Check(t, err)
	k.Rotation = seen.Keys.Rotation.Version
}

func (k *keptLevel6) openSession(t *testing.T, p rig.Person, code string) {
	t.Helper()
	public, key, err := ed25519.GenerateKey(nil)
	rig.Check(t, err)
	request := &wire.NewSession{Key: public, Uses: []wire.SessionUse{{Kind: wire.SessionSSO, Minutes: 1440}}, PasswordMark: "a mark"}
	p.Enter(0, code, p.Begin(0, wire.NewSignIn{Purpose: wire.PurposeBrowser, Session: request}))
	k.SessionHolder, k.SessionKey = p.Account, key
	for _, session := range p.Read(0).Sessions {
		if session.KeyID == wire.SessionKeyID(public, wire.SessionSSO) {
			k.Session = session
		}
	}

	k.UsedGrant = signWikiGrant(k.Session, k.SessionKey)
	if a, err := p.At(0).IssueToken(t.Context(), p.Account, wire.TokenRequest{Grant: k.UsedGrant}); err != nil || a.Outcome != wire.Done {
		t.Fatalf("a grant of the session: %+v, %v", a, err)
	}
}

func signWikiGrant(session wire.Session, key ed25519.PrivateKey) wire.TokenGrant {
	grant := wire.TokenGrant{KeyID: session.KeyID, ID: rand.Text(), Client: "wiki", TimeMS: time.Now().UnixMilli()}
	grant.Signature = ed25519.Sign(key, grant.Message())
	return grant
}

func (k *keptLevel6) setRules(t *testing.T, r *rig.Rack) {
	t.Helper()
	x := r.Tenant(t, func(p *wire.Policy) { p.Managed, p.FoldNames = true, true })
	p := x.Person()
	addEarlierSeed(p)
	x.Policy(func(p *wire.Policy) {
		p.Groups, p.Rules, p.RuleClients = map[string]string{"admins": "7d0f3c52-51c4-4f0e-8a57-6f2b9d1e4a30"}, fixtureRules, []string{"ruled"}
		p.EnrolUntil, p.EnrolApplications = time.Now().AddDate(0, 0, 89).Truncate(time.Second), []string{"vpn"}
	})
	found, err := x.At(0).GetEligibility(t.Context(), wire.EligibilityQuery{Account: p.Account, Rules: true})
	rig.Check(t, err)
	k.Ruled, k.RuledAccount, k.Access = x.Name, p.Account, *found.Access
}

func (o *oldCluster) checkLevel6() {
	k := o.Level6
	if k == nil {
		return
	}
	seen, err := o.rack.Cluster(o.ctx, o.rack.Chassis[0])
	rig.Check(o.t, err)
	if seen.Keys.Rotation.Version != k.Rotation || len(seen.Keys.Roots) != 1 {
		o.t.Errorf("the keys are %+v with %d new roots, want version %d with one", seen.Keys.Rotation, len(seen.Keys.Roots), k.Rotation)
	}
	o.verify("a seed from before the rotation", k.Earlier, wire.Verification{Code: secret(hotpCode(o.t, earlierSeed, 0))}, wire.Accepted)
	o.checkEarlierPepper()
	o.checkSession()
	o.checkErasedName()
	o.checkRules()
}

func (o *oldCluster) checkEarlierPepper() {
	if k := o.Level6; k != nil {
		o.verify("an app password from before the rotation", k.Earlier, wire.Verification{AppPassword: secret(k.EarlierPassword)}, wire.Accepted)
	}
}

// checkSession wants the session to be unchanged, and to give a token only for a new grant.
func (o *oldCluster) checkSession() {
	k := o.Level6
	redeem := func(grant wire.TokenGrant) string {
		answer, err := o.web.IssueToken(o.ctx, k.SessionHolder, wire.TokenRequest{Grant: grant})
		rig.Check(o.t, err)
		return answer.Outcome
	}
	a, err := o.web.GetAccount(o.ctx, k.SessionHolder)
	rig.Check(o.t, err)
	session, outcome := a.FindSession(k.Session.KeyID), redeem(signWikiGrant(k.Session, k.SessionKey))
	if diff := cmp.Diff(&k.Session, session); diff != "" || outcome != wire.Done {
		o.t.Errorf("a new grant is %s. The session (-then +now):\n%s", outcome, diff)
	}
	if redeem(k.UsedGrant) == wire.Done {
		o.t.Error("a used grant works again")
	}
}

// checkErasedName finds the entries of an erased account by its name.
func (o *oldCluster) checkErasedName() {
	found, err := o.rack.Operator.GetLogEntries(o.ctx, wire.LogQuery{Tenant: o.Tenant, Account: o.Level6.Erased})
	if err != nil || len(found.Entries) == 0 {
		o.t.Errorf("the entries of an erased account: %+v, %v", found, err)
	}
}

func (o *oldCluster) checkRules() {
	k, ruled := o.Level6, *o
	ruled.Tenant = k.Ruled
	ruled.admit("ruled")
	found, err := ruled.web.GetEligibility(o.ctx, wire.EligibilityQuery{Account: k.RuledAccount, Rules: true})
	rig.Check(o.t, err)
	want := k.Access
	want.BindsCaller = true // release 1.8 didn't say so
	if diff := cmp.Diff(&want, found.Access); diff != "" {
		o.t.Errorf("the rules (-then +now):\n%s", diff)
	}
	code := wire.Verification{Code: secret(hotpCode(o.t, earlierSeed, 0))}
	if a, err := ruled.web.Verify(client.WithRules(o.ctx, k.Access.Version, "admins"), k.RuledAccount, code); err == nil && a.Outcome == wire.Accepted {
		o.t.Error("a code counts under a rule that wants a passkey")
	}
	ruled.ctx = client.WithRules(o.ctx, k.Access.Version, "office")
	ruled.verify("a code under a rule that allows it", k.RuledAccount, wire.Verification{Code: secret(hotpCode(o.t, earlierSeed, 1))}, wire.Accepted)
}
