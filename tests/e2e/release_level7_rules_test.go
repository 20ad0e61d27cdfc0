//go:build e2e

package e2e

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// keptRules is the part of keptLevel7 that shows only under access rules.
type keptRules struct {
	Tenant, Version string

	Heir          string // an account that has added an app with a backup code
	HeirSeed      string // of that app, with HOTP; the code of the counter 0 is used
	Limited       string // an account with earlierSeed, whose code has added the first of fixtureKeys
	LimitedSignIn string // its open sign-in under the rule "passkeys"

	Waived string // the account of waivedPerson
	Waiver wire.Waiver
}

const waivedPerson = "id-of-a-newcomer"

var methodRules = []wire.Rule{
	{Name: "passkeys", Groups: []string{"admins"}, Methods: []string{"passkey"}},
	{Name: "apps", Applications: []string{"wiki"}, Methods: []string{"otp"}},
	{Name: "codes", Applications: []string{"mail"}, Methods: []string{"otp", "backup_code"}},
}

// enrolUnderRules makes a tenant with methodRules, an inherited method, a waiting passkey and a used waiver.
func enrolUnderRules(t *testing.T, r *rig.Rack) keptRules {
	t.Helper()
	x := r.Tenant(t, func(p *wire.Policy) {
		p.Managed, p.FoldNames, p.SignInMinutes = true, true, 60
		p.PasskeyRPID, p.PasskeyOrigins = fixtureRPID, []string{fixtureOrigin}
	})
	k := keptRules{Tenant: x.Name}
	k.addAppByBackupCode(t, x.Person())
	k.addPasskeyByCode(t, x.Person())

	newcomer := x.Nobody()
	k.Waived = newcomer.Account
	_, err := x.At(0).PutAccount(t.Context(), k.Waived, wire.NewAccount{Person: &wire.Person{ID: waivedPerson}})
	rig.Check(t, err)
	listed, err := x.At(0).ListAccounts(t.Context(), wire.AccountQuery{Login: k.Waived})
	rig.Check(t, err)

	x.Policy(func(p *wire.Policy) {
		p.Groups = map[string]string{"admins": "7d0f3c52-51c4-4f0e-8a57-6f2b9d1e4a30"}
		p.GroupsMayBeEmpty, p.Rules, p.RuleClients = []string{"admins"}, methodRules, []string{"portal"}
		p.EnrolUntil, p.EnrolApplications = time.Now().AddDate(0, 0, 89).Truncate(time.Second), []string{"vpn"}
		p.EnrolAccounts = []string{listed.Accounts[0].WaiverID}
	})
	k.Version = newcomer.Read(0).RulesVersion

	a, err := x.At(0).Verify(k.chooseRules(t.Context()), k.Waived, requestWaiver("vpn"))
	if err != nil || a.Outcome != wire.Waived {
		t.Fatalf("a waiver: %+v, %v", a, err)
	}
	k.Waiver = *newcomer.Read(0).Waiver

	ctx := k.chooseRules(t.Context(), "passkeys")
	signIn, err := x.At(0).BeginSignIn(ctx, k.Limited, wire.NewSignIn{Service: "console"})
	rig.Check(t, err)
	k.LimitedSignIn = signIn.ID
	return k
}

func (k *keptRules) chooseRules(ctx context.Context, names ...string) context.Context {
	return client.WithRules(ctx, k.Version, names...)
}

func requestWaiver(application string) wire.Verification {
	return wire.Verification{Waiver: &wire.WaiverRequest{Application: application, Person: waivedPerson}}
}

func (k *keptRules) addAppByBackupCode(t *testing.T, p rig.Person) {
	t.Helper()
	codes := p.Proved(p.Device()).Add(0, wire.NewCredential{BackupCodes: true}).Issued.BackupCodes.Reveal()
	signIn := p.Begin(0, wire.NewSignIn{Purpose: wire.PurposeChange})
	mustAccept(t, p.Verify(0, wire.Verification{SignIn: signIn.ID, BackupCode: secret(strings.Fields(codes)[0])}))

	app := p.StepUp(signIn.ID).Add(0, wire.NewCredential{Authenticator: &wire.Authenticator{Type: "hotp"}})
	uri, err := url.Parse(app.Issued.URI.Reveal())
	rig.Check(t, err)
	k.Heir, k.HeirSeed = p.Account, uri.Query().Get("secret")
	mustAccept(t, p.Enter(0, hotpCode(t, k.HeirSeed, 0)))
}

func (k *keptRules) addPasskeyByCode(t *testing.T, p rig.Person) {
	t.Helper()
	addEarlierSeed(p)
	change := wire.NewSignIn{Purpose: wire.PurposeChange}
	signIn := p.Begin(0, change)
	mustAccept(t, p.Enter(0, hotpCode(t, earlierSeed, 0), signIn))

	_, attempt, err := (&client.Passkeys{Client: p.At(0)}).Begin(t.Context(), p.Account, change)
	rig.Check(t, err)
	response := fixtureKeys(0)[0].Create(fixtureRPID, fixtureOrigin, attempt.Challenge).JSON()
	p.StepUp(signIn.ID).Add(0, wire.NewCredential{Passkey: &wire.NewPasskey{SignIn: attempt.SignIn, Response: response}})
	k.Limited = p.Account
}

func (o *oldCluster) checkEmptyGroups() {
	k := o.Level7.Rules
	found, err := o.web.GetEligibility(o.ctx, wire.EligibilityQuery{Account: k.Heir, Rules: true})
	rig.Check(o.t, err)

	if found.Access.Version != k.Version || !slices.Equal(found.Access.GroupsMayBeEmpty, []string{"admins"}) {
		o.t.Errorf("connectors get %+v, want version %s, in which admins may be empty", found.Access, k.Version)
	}
}

// checkLimitedSignIn wants the open sign-in to refuse a code, and the log to name its rule and its application.
func (o *oldCluster) checkLimitedSignIn() {
	k := o.Level7.Rules
	code := wire.Verification{SignIn: k.LimitedSignIn, Code: secret(hotpCode(o.t, earlierSeed, 1))}
	if got := problem(o.web.Verify(o.ctx, k.Limited, code)); got != "refused-by-rule" {
		o.t.Errorf("a code in a sign-in that needs a passkey has the problem %q", got)
	}

	_, facts := o.readNewestEntry(wire.LogQuery{Account: k.Limited, Outcome: "refused-by-rule"})
	if facts.Rule != "passkeys" || facts.Application != "console" {
		o.t.Errorf("the refusal is logged with %+v, want the rule passkeys and the application console", facts)
	}
}

// checkInheritedMethod wants the app to count only under a rule that also allows backup codes.
func (o *oldCluster) checkInheritedMethod() {
	k := o.Level7.Rules
	enter := func(rule string, counter int) (*wire.Answer, error) {
		code := wire.Verification{Code: secret(hotpCode(o.t, k.HeirSeed, counter))}
		return o.web.Verify(k.chooseRules(o.ctx, rule), k.Heir, code)
	}

	if a, err := enter("apps", 1); problem(err) != "refused-by-rule" {
		o.t.Errorf("an app that a backup code has added, under a rule for apps: %+v, %v", a, err)
	}
	if a, err := enter("codes", 2); err != nil || a.Outcome != wire.Accepted {
		o.t.Errorf("that app under a rule that allows backup codes: %+v, %v", a, err)
	}
}

// checkWaitingPasskey wants the passkey to count as a code, and not yet as a passkey.
func (o *oldCluster) checkWaitingPasskey() {
	k, key, passkeys := o.Level7.Rules, fixtureKeys(100)[0], &client.Passkeys{Client: o.web}
	signWith(k.chooseRules(o.ctx, "apps"), o.t, o.web, k.Limited, key, wire.NewSignIn{})

	ctx := k.chooseRules(o.ctx, "passkeys")
	_, attempt, err := passkeys.Begin(ctx, k.Limited, wire.NewSignIn{})
	rig.Check(o.t, err)
	proof := wire.Verification{Passkey: key.Get(fixtureRPID, fixtureOrigin, attempt.Challenge).JSON()}
	if a, err := passkeys.Verify(ctx, attempt, proof); problem(err) != "refused-by-rule" {
		o.t.Errorf("a waiting passkey under a rule for passkeys: %+v, %v", a, err)
	}
}

// checkWaiver wants the waiver to keep its times, and to open only its application.
func (o *oldCluster) checkWaiver() {
	k, ruled := o.Level7.Rules, *o
	if diff := cmp.Diff(&k.Waiver, o.readAccount(k.Waived).Waiver); diff != "" {
		o.t.Errorf("the waiver (-then +now):\n%s", diff)
	}

	ruled.ctx = k.chooseRules(o.ctx)
	ruled.verify("a waiver", k.Waived, requestWaiver("vpn"), wire.Waived)
	ruled.verify("a waiver for another application", k.Waived, requestWaiver("wiki"), wire.Wrong)
}
