//go:build e2e

package e2e

import (
	"crypto/ed25519"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/tests/rig"
)

// keptLevel7 is what people, portals and operators have kept of the states that feature level 7 brought.
type keptLevel7 struct {
	Owner      string            // an account with two devices, each of which has authorised a browser
	Factor     string            // the first device
	Dependants []string          // its browser, unused seed and unconfirmed phone
	LastUses   map[string]usesOf // by account
	Refused    string            // an account with unloggedRefusals; it has earlierSeed

	Signed        string // a tenant with signed_step_ups
	Replacer      string // its account, which has removed an app with that app's own code
	StepUp        string // the signed sign-in of that removal
	SessionHolder string // another account, which has changed its password; it has earlierSeed
	Session       wire.Session
	SessionKey    ed25519.PrivateKey

	Rules   keptRules
	Cluster keptCluster
}

// usesOf has the time of last use of each of an account's credentials, by its id.
type usesOf map[string]time.Time

const (
	tokensFile       = "tokens.txt"
	newPasswordMark  = "the second password"
	unloggedRefusals = 3
)

// enrolLevel7 makes the accounts of that level. It also notes when the credentials of some other people were last used.
func enrolLevel7(t *testing.T, x *rig.Tenant, others ...rig.Person) *keptLevel7 {
	t.Helper()
	k, owner := &keptLevel7{LastUses: map[string]usesOf{}}, x.Person()
	k.addDependants(t, owner)
	for _, p := range append(others, owner) {
		k.LastUses[p.Account] = listLastUses(p.Read(0))
	}

	signed := x.Rack.Tenant(t, func(p *wire.Policy) { p.SignedStepUps, p.StepUpMinutes = true, 60 })
	replacer, holder := signed.Person(), signed.Person()
	addEarlierSeed(replacer)
	replacer.Device()
	addEarlierSeed(holder)
	signed.Policy(func(p *wire.Policy) { p.OpenEnrolment = false })
	k.Signed = signed.Name
	k.removeOwnFactor(t, replacer)
	k.changePassword(t, holder)
	k.issueToken(t, holder)

	k.Rules = enrolUnderRules(t, x.Rack)
	k.repeatWrongCode(t, x.Person())
	return k
}

func listLastUses(a *wire.Account) usesOf {
	uses := usesOf{}
	for _, c := range a.Credentials {
		uses[c.ID] = c.UsedAt
	}
	return uses
}

// mustAccept ends a recording in which a proof is refused.
func mustAccept(t *testing.T, a *wire.Answer) *wire.Answer {
	t.Helper()
	if a.Outcome != wire.Accepted {
		t.Fatalf("a proof is refused: %+v", a)
	}
	return a
}

// addDependants also uses a phone and the devices' prompts, so that they have times of last use.
func (k *keptLevel7) addDependants(t *testing.T, p rig.Person) {
	t.Helper()
	first, second, phone := p.Device(), p.Device(), p.Phone("+14155550171")
	signIn := p.Begin(0, rig.NewMac)
	code, _ := p.Send(0, wire.CodeRequest{SignIn: signIn.ID, Phone: phone})
	mustAccept(t, p.Enter(0, code, signIn))

	trustBrowser(t, p, second)
	browser, proved := trustBrowser(t, p, first), p.Proved(first)
	seed := proved.Add(0, wire.NewCredential{Authenticator: &wire.Authenticator{}}).Issued.Credential
	pending, _ := proved.NewPhone("+14155550172", wire.ChannelText)
	k.Owner, k.Factor, k.Dependants = p.Account, first.ID, []string{browser.id.Reveal(), seed, pending}
}

func (k *keptLevel7) removeOwnFactor(t *testing.T, p rig.Person) {
	t.Helper()
	public, key, err := ed25519.GenerateKey(nil)
	rig.Check(t, err)
	signIn := p.Begin(0, wire.NewSignIn{Purpose: wire.PurposeChange, Session: &wire.NewSession{Key: public}})
	app := mustAccept(t, p.Enter(0, hotpCode(t, earlierSeed, 0), signIn)).Credential

	k.Replacer, k.StepUp = p.Account, wire.SignStepUp(key, signIn.ID)
	p.StepUp(k.StepUp).Remove(0, app)
}

// changePassword opens a session for the application "mail", and changes the password in it.
func (k *keptLevel7) changePassword(t *testing.T, p rig.Person) {
	t.Helper()
	public, key, err := ed25519.GenerateKey(nil)
	rig.Check(t, err)
	uses := []wire.SessionUse{{Kind: wire.SessionSSO, Minutes: 1440}}
	session := &wire.NewSession{Key: public, Uses: uses, PasswordMark: "the first password"}
	signIn := p.Begin(0, wire.NewSignIn{Purpose: wire.PurposeBrowser, Service: "mail", Session: session})
	mustAccept(t, p.Enter(0, hotpCode(t, earlierSeed, 0), signIn))

	ctx := p.StepUp(wire.SignStepUp(key, signIn.ID)).Context()
	_, err = p.At(0).ChangePassword(ctx, p.Account, wire.PasswordChange{PasswordMark: newPasswordMark})
	rig.Check(t, err)
	k.SessionHolder, k.Session, k.SessionKey = p.Account, p.Read(0).Sessions[0], key
}

// issueToken logs the statement of an ID token for the wiki. So the session still awaits its token for "mail".
func (k *keptLevel7) issueToken(t *testing.T, p rig.Person) {
	t.Helper()
	provider, grant := newTokenProvider(t), signWikiGrant(k.Session, k.SessionKey)
	request := wire.TokenRequest{Grant: grant, Statement: provider.signToken(grant.ID, p.Account, k.Session, time.Now())}
	if a, err := p.At(0).IssueToken(t.Context(), p.Account, request); err != nil || a.Outcome != wire.Done {
		t.Fatalf("a grant with a statement: %+v, %v", a, err)
	}

	rig.Write(t, filepath.Join(p.Rack.Dir(), tokensFile), provider.tokens.String())
}

func (k *keptLevel7) repeatWrongCode(t *testing.T, p rig.Person) {
	t.Helper()
	addEarlierSeed(p)
	k.Refused = p.Account

	ctx, wrong := client.WithService(t.Context(), "vpn"), wire.Verification{Code: secret("000000")}
	for range 1 + unloggedRefusals {
		_, err := p.At(0).Verify(ctx, p.Account, wrong)
		rig.Check(t, err)
	}
}

// checkLevel7 must run before any other check uses a credential.
func (o *oldCluster) checkLevel7() {
	k := o.Level7
	if k == nil {
		return
	}

	o.checkLastUses()
	o.checkDependants()
	o.checkUnloggedRefusals()

	signed := o.switchTenant(k.Signed)
	signed.checkAwaitedToken()
	signed.checkStepUps()
	o.checkTokenStatement()

	ruled := o.switchTenant(k.Rules.Tenant)
	ruled.checkEmptyGroups()
	ruled.checkLimitedSignIn()
	ruled.checkInheritedMethod()
	ruled.checkWaitingPasskey()
	ruled.checkWaiver()

	o.checkWithheldNames()
	o.checkKeepers()
	o.checkDrills()
}

// switchTenant returns the cluster as a front-end of another tenant sees it.
func (o *oldCluster) switchTenant(tenant string) *oldCluster {
	other := *o
	other.Tenant = tenant
	other.admit("web")
	return &other
}

func (o *oldCluster) readAccount(name string) *wire.Account {
	o.t.Helper()
	a, err := o.web.GetAccount(o.ctx, name)
	rig.Check(o.t, err)
	return a
}

// readNewestEntry returns an account's newest entry in the log that matches a query, and its facts.
func (o *oldCluster) readNewestEntry(q wire.LogQuery) (*audit.Entry, audit.SignInFacts) {
	o.t.Helper()
	q.Tenant = o.Tenant
	found, err := o.rack.Operator.GetLogEntries(o.ctx, q)
	if err != nil || len(found.Entries) == 0 {
		o.t.Fatalf("the log has no entry for %+v: %v", q, err)
	}

	entry, err := audit.ParseEntry([]byte(found.Entries[0]))
	rig.Check(o.t, err)
	facts, _ := audit.CutSignInFacts(entry.Detail)
	return entry, facts
}

func (o *oldCluster) checkLastUses() {
	for account, want := range o.Level7.LastUses {
		if diff := cmp.Diff(want, listLastUses(o.readAccount(account))); diff != "" {
			o.t.Errorf("the times of last use of %s (-then +now):\n%s", account, diff)
		}
	}
}

// checkDependants removes a device. What it has authorised must go with it, and the other device's browser must stay.
func (o *oldCluster) checkDependants() {
	k := o.Level7
	want := listLastUses(o.readAccount(k.Owner))
	for _, id := range append(k.Dependants, k.Factor) {
		delete(want, id)
	}

	removal := wire.Resets{Accounts: []wire.Reset{{Account: k.Owner, Credentials: []string{k.Factor}}}, Remove: true}
	rig.Check(o.t, o.rack.Approved(o.ctx)(o.rack.Operator.ResetAccounts(client.WithTenant(o.ctx, o.Tenant), removal)))
	if diff := cmp.Diff(want, listLastUses(o.readAccount(k.Owner))); diff != "" {
		o.t.Errorf("the credentials after a device was removed (-want +got):\n%s", diff)
	}
}

// checkUnloggedRefusals wants the account's next entry to bring the counted refusals into the log.
func (o *oldCluster) checkUnloggedRefusals() {
	account, code := o.Level7.Refused, wire.Verification{Code: secret(hotpCode(o.t, earlierSeed, 0))}
	o.verify("a code after refusals", account, code, wire.Accepted)

	entry, facts := o.readNewestEntry(wire.LogQuery{Account: account, Operation: audit.OpCountRefusals})
	want := audit.SignInFacts{Reason: audit.ReasonRepeated, Application: "vpn"}
	if entry.Index < o.Log || entry.Coalesced != unloggedRefusals || facts != want {
		o.t.Errorf("the log has %+v, want a new entry for %d refusals with %+v", entry, unloggedRefusals, want)
	}
}

// checkAwaitedToken wants the session to have the new password's mark. The log must count its first token for "mail"
// as part of the recorded sign-in, and the second as a new one.
func (o *oldCluster) checkAwaitedToken() {
	k := o.Level7
	for _, stage := range []string{audit.StageSequel, audit.StageSession} {
		request := wire.TokenRequest{Grant: signWikiGrant(k.Session, k.SessionKey), Service: "mail"}
		a, err := o.web.IssueToken(o.ctx, k.SessionHolder, request)
		rig.Check(o.t, err)
		if a.Outcome != wire.Done || a.Session.PasswordMark != newPasswordMark {
			o.t.Errorf("a grant after a change of the password is %s, with the session %+v", a.Outcome, a.Session)
		}

		query := wire.LogQuery{Account: k.SessionHolder, Operation: "issue-token"}
		if _, facts := o.readNewestEntry(query); facts.Stage != stage {
			o.t.Errorf("a token is logged with %+v, want the stage %s", facts, stage)
		}
	}
}

// checkStepUps wants a step-up without its secret to be refused. The signed one that has outlived its factor must count until
// the policy is tightened.
func (o *oldCluster) checkStepUps() {
	k := o.Level7
	addApp := func(account, stepUp string) error {
		app := wire.NewCredential{Authenticator: &wire.Authenticator{}}
		_, err := o.web.AddCredential(client.WithStepUp(o.ctx, stepUp), account, app)
		return err
	}

	unsigned, err := o.web.BeginSignIn(o.ctx, k.SessionHolder, wire.NewSignIn{Purpose: wire.PurposeChange})
	rig.Check(o.t, err)
	code := wire.Verification{SignIn: unsigned.ID, Code: secret(hotpCode(o.t, earlierSeed, 1))}
	o.verify("the code of a step-up", k.SessionHolder, code, wire.Accepted)
	if err := addApp(k.SessionHolder, rig.ListedID(unsigned)); problem(err) != "step-up" {
		o.t.Errorf("a step-up without its secret: %v, want a refusal", err)
	}

	if err := addApp(k.Replacer, k.StepUp); err != nil {
		o.t.Errorf("a step-up that has outlived its factor: %v", err)
	}

	tighter := wire.Policy{SignedStepUps: true, StepUpMinutes: 60, AllowReveal: true, NoBrowserTrust: true}
	rig.Check(o.t, o.rack.Approved(o.ctx)(o.rack.Operator.PutPolicy(o.ctx, k.Signed, tighter)))
	if err := addApp(k.Replacer, k.StepUp); problem(err) != "step-up" {
		o.t.Errorf("that step-up under a tighter policy: %v, want a refusal", err)
	}
}

// checkTokenStatement compares the kept ID token with its statement in the old export.
func (o *oldCluster) checkTokenStatement() {
	command := fmt.Sprintf("verify %s --policy %s --tokens %s", exportFile, policyFile, tokensFile)
	auditorsDesk{o.t, o.rack.Dir()}.expectAudit(command, "1 of 1 agree.*(were corrected.*exit 3|exit 0)")
}
