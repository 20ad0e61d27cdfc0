//go:build e2e

package e2e

import (
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// keptLevel10 is what front-ends and browsers have kept of the states that feature level 10 brought.
type keptLevel10 struct {
	Requiring string // a tenant that requires a second factor, and exempts its front-end from a rule that denies all

	SignedIn                 string // an account of that tenant
	Permit, Mark, Remembered string // of its sign-in
	WiFiPassword             string // its app password, which was first used for the service wifi

	SuspendedByOperator string // another account of that tenant

	Optional     string // a tenant in which the password can be enough; it has the next two accounts
	TurnedOff    string // an account that has had a factor
	OldPermit    string // which ended when that was turned off
	PasswordOnly string // a name without an account
	WeakPermit   string // of its sign-in
}

// enrolLevel10 makes the tenants and accounts of that level.
func enrolLevel10(t *testing.T, r *rig.Rack) *keptLevel10 {
	t.Helper()
	requiring := r.Tenant(t, func(p *wire.Policy) { p.SecondFactor = "required" })
	requiring.Policy(func(p *wire.Policy) {
		p.Rules = []wire.Rule{{Name: "nobody", Deny: true}}
		p.RuleExemptions = []string{"web"}
	})
	optional := r.Tenant(t)

	k := &keptLevel10{Requiring: requiring.Name, Optional: optional.Name}
	k.signIn(t, requiring.Person())
	k.suspendByOperator(t, requiring.Person())
	k.turnOff(t, optional.Person())

	newcomer := optional.Nobody()
	k.PasswordOnly = newcomer.Account
	k.WeakPermit = newcomer.Begin(0, wire.NewSignIn{Mark: new("")}).Permit.Reveal()
	return k
}

// enrolAndSignIn gives a user a key fob, and signs them in as the API guide does.
func enrolAndSignIn(t *testing.T, p rig.Person) *wire.Answer {
	t.Helper()
	addEarlierSeed(p)
	signIn := p.Begin(0, wire.NewSignIn{Mark: new("")})
	proof := wire.Verification{SignIn: signIn.ID, Code: secret(hotpCode(t, earlierSeed, 0)), Remember: true}
	return mustAccept(t, p.Verify(0, proof))
}

func (k *keptLevel10) signIn(t *testing.T, p rig.Person) {
	t.Helper()
	answer := enrolAndSignIn(t, p)
	k.SignedIn = p.Account
	k.Permit, k.Mark, k.Remembered = answer.Permit.Reveal(), answer.Mark, answer.Remembered.Reveal()

	password := p.StepUp(k.Permit).Add(0, wire.NewCredential{AppPassword: &wire.AppPassword{}}).Issued.Password
	mustAccept(t, p.Verify(0, wire.Verification{AppPassword: password, Service: "wifi"}))
	k.WiFiPassword = password.Reveal()
}

func (k *keptLevel10) suspendByOperator(t *testing.T, p rig.Person) {
	t.Helper()
	addEarlierSeed(p)
	ctx := client.WithTenant(t.Context(), p.Name)
	_, err := p.Rack.Operator.PutSuspension(ctx, p.Account, wire.AccountSuspension{Suspended: true})
	rig.Check(t, err)
	k.SuspendedByOperator = p.Account
}

func (k *keptLevel10) turnOff(t *testing.T, p rig.Person) {
	t.Helper()
	k.TurnedOff = p.Account
	k.OldPermit = enrolAndSignIn(t, p).Permit.Reveal()

	change := p.Begin(0, wire.NewSignIn{Purpose: wire.PurposeChange})
	mustAccept(t, p.Enter(0, hotpCode(t, earlierSeed, 1), change))
	_, err := p.At(0).TurnOffTwoFactor(p.StepUp(change.ID).Context(), p.Account)
	rig.Check(t, err)
}

func (o *oldCluster) checkLevel10() {
	k := o.Level10
	if k == nil {
		return
	}

	requiring := o.switchTenant(k.Requiring)
	requiring.checkPermit(k.SignedIn, k.Permit, "")
	requiring.checkRememberedBrowser()
	requiring.checkRequiredFactor()
	requiring.checkServiceOfAppPassword()
	requiring.checkSuspensionByOperator()

	optional := o.switchTenant(k.Optional)
	optional.checkPermit(k.PasswordOnly, k.WeakPermit, "")
	optional.checkPermit(k.TurnedOff, k.OldPermit, "permit-ended")
	optional.checkTurnedOff()
}

func (o *oldCluster) checkPermit(account, permit, wantProblem string) {
	err := o.web.CheckPermit(o.ctx, account, wire.PermitCheck{Permit: secret(permit)})
	if wire.ProblemName(err) != wantProblem || (err == nil) != (wantProblem == "") {
		o.t.Errorf("the permit of %s: %v, want the problem %q", account, err, wantProblem)
	}
}

// checkRememberedBrowser needs the mark, the cookie and the client's exemption from the rule.
func (o *oldCluster) checkRememberedBrowser() {
	k := o.Level10
	signIn, err := o.web.BeginSignIn(o.ctx, k.SignedIn, wire.NewSignIn{Mark: &k.Mark, Remembered: secret(k.Remembered)})
	if err != nil || signIn.State != wire.SignInTrusted {
		o.t.Errorf("the remembered browser: %+v, %v", signIn, err)
	}
}

func (o *oldCluster) checkRequiredFactor() {
	_, err := o.web.BeginSignIn(o.ctx, "nobody", wire.NewSignIn{Mark: new("")})
	if problem(err) != "enrolment-needed" {
		o.t.Errorf("a name without an account: %v, want a refusal", err)
	}
}

func (o *oldCluster) checkServiceOfAppPassword() {
	account, password := o.Level10.SignedIn, secret(o.Level10.WiFiPassword)
	o.verify("an app password at another service", account, wire.Verification{AppPassword: password, Service: "sshd"}, wire.Wrong)
	o.verify("an app password at its service", account, wire.Verification{AppPassword: password, Service: "wifi"}, wire.Accepted)
}

func (o *oldCluster) checkSuspensionByOperator() {
	_, err := o.web.PutSuspension(o.ctx, o.Level10.SuspendedByOperator, wire.AccountSuspension{Suspended: false})
	if problem(err) != "forbidden" {
		o.t.Errorf("lifting an operator's suspension: %v, want a refusal", err)
	}
}

func (o *oldCluster) checkTurnedOff() {
	signIn, err := o.web.BeginSignIn(o.ctx, o.Level10.TurnedOff, wire.NewSignIn{Mark: new("")})
	if err != nil || signIn.Permit.IsZero() {
		o.t.Errorf("the password of a user who has turned two-factor off: %+v, %v", signIn, err)
	}
}
