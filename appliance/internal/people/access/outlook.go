package access

import (
	"context"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/directory"
)

// Outlook says how one person signs in once they have enrolled, by when they must, and which rules are in their way.
// It is for invitations and the end of an enrolment, and lets nobody in.
type Outlook struct {
	Deadline time.Time // the end of the gradual start; zero without one, and for somebody who has had a factor
	// IsWaived says that the policy lists them. The first invitations go out before operators have signed that list.
	IsWaived bool

	Gateways []Gateway // those that they may use, with the inputs and methods that work for them
	Waits    []Wait    // of their newest factor
	// NeedsCodeSource says that they have nothing that shows codes, and may rely on a passkey.
	NeedsCodeSource bool

	// Only the portal sets these two, at the end of an enrolment.
	NeedsNewPassword  bool
	CanChangePassword bool // in "My account"

	DenyingRule    string          // closes all applications to them
	PasskeyRule    string          // makes them use a passkey somewhere, and they have none
	ClosedGateways []ClosedGateway // they are admitted there, but no input counts
}

// ClosedGateway is a gateway at which a rule allows only methods that the gateway can't take.
type ClosedGateway struct{ Service, Rule string }

// outlookTimeout bounds the delay of a mail or a page.
const outlookTimeout = 5 * time.Second

// ReadOutlook never fails. What the cluster or the directory doesn't answer counts as unknown: then the outlook has all
// gateways, and warns of nothing.
func (g *Gate) ReadOutlook(ctx context.Context, gateways []Gateway, account string) Outlook {
	return g.readOutlookFacts(ctx, gateways, account).computeOutlook()
}

func (g *Gate) readOutlookFacts(ctx context.Context, gateways []Gateway, account string) outlookFacts {
	ctx, cancel := context.WithTimeout(ctx, outlookTimeout)
	defer cancel()

	f := outlookFacts{gateways: gateways, list: noRules, now: time.Now()}
	if a, _ := g.readAccount(ctx, account); a != nil {
		f.account = *a
		if list, err := g.FindRulesOf(ctx, a); err == nil {
			f.list = list
		}
		f.standings = g.findOwnersStandings(ctx, a, f)
	}
	if len(gateways)+len(f.list.Rules) > 0 {
		f.policy, _ = g.FetchPolicy(ctx)
	}
	return f
}

// NeedsNewPassword reports whether the directory shows that the password of an account's owner has expired, or must be
// changed. It is false if that is unknown.
func (g *Gate) NeedsNewPassword(ctx context.Context, account string) bool {
	ctx, cancel := context.WithTimeout(ctx, outlookTimeout)
	defer cancel()

	a, _ := g.readAccount(ctx, account)
	if a == nil || g.Directory == nil {
		return false
	}
	person, err := g.Directory.FindOwner(ctx, a)
	if err != nil || person.Barred != "" {
		return person.Barred.NeedsNewPassword()
	}

	expiry, err := g.Directory.FindPasswordExpiry(ctx, person)
	return err == nil && expiry == directory.HasExpired
}

// findOwnersStandings asks about all groups of the rules and the gateways. It returns nil if the answer is unknown.
func (g *Gate) findOwnersStandings(ctx context.Context, a *wire.Account, f outlookFacts) map[string]directory.Standing {
	settings := ListRuleGroups(f.list)
	for _, gateway := range f.gateways {
		settings = append(settings, gateway.ListGroupSettings()...)
	}
	if len(settings) == 0 || g.Directory == nil {
		return nil
	}

	person, err := g.Directory.FindOwner(ctx, a)
	if err != nil {
		return nil
	}
	standings, err := g.Directory.FindStandings(ctx, person, settings, ListMayBeEmpty(f.list)...)
	if err != nil {
		return nil
	}
	return standings
}

// outlookFacts are all that an Outlook depends on. What is unknown is zero.
type outlookFacts struct {
	gateways  []Gateway
	list      *wire.AccessRules
	account   wire.Account
	policy    Policy
	standings map[string]directory.Standing
	now       time.Time
}

func (f outlookFacts) computeOutlook() (o Outlook) {
	if f.account.Waiver != nil {
		o.Deadline, o.IsWaived = f.account.Waiver.Until, true
	} else if !f.account.HadFactor && f.now.Before(f.list.EnrolUntil) {
		o.Deadline = f.list.EnrolUntil
	}
	o.NeedsCodeSource = f.account.Account != "" && f.policy.Passkeys.RPID != "" && !f.hasMethod(wire.MethodOTP)
	o.DenyingRule, o.PasskeyRule = f.findDenyingRule(), f.findPasskeyRule()
	o.Waits = f.listWaits(f.findNewestFactor())

	for _, gateway := range f.gateways {
		c := f.describeCase(gateway.Application)
		d, withoutRules := c.Decision, Case{Application: c.Application, Policy: c.Policy}
		offered := keepInputs(gateway.Inputs, withoutRules.ListOpenMethods())
		if d.Cause != NotRefused || len(offered) == 0 || c.takesOnlyPasskeys() {
			continue
		}

		gateway.Methods = c.ListOpenMethods()
		gateway.Inputs = keepInputs(offered, gateway.Methods)
		closed := ClosedGateway{Service: gateway.Name, Rule: d.FindRuleAgainst(offered[0].listEverydayMethods()[0])}
		if len(gateway.Inputs) > 0 {
			o.Gateways = append(o.Gateways, gateway)
		} else if !slices.Contains(o.ClosedGateways, closed) {
			o.ClosedGateways = append(o.ClosedGateways, closed)
		}
	}
	return o
}

// describeCase describes the person's sign-in to an application. It ignores a broken group, which operators will fix.
func (f outlookFacts) describeCase(a Application) Case {
	c := Case{Application: a, Decision: f.decideIfCertain(a), Policy: f.policy, Account: &f.account}
	if c.Decision.Cause == BrokenGroup {
		c.Decision.Refusal = Refusal{}
	}
	return c
}

// decideIfCertain returns the zero Decision, which allows everything, if the real one depends on where the person will
// be, or on groups that are unknown.
func (f outlookFacts) decideIfCertain(a Application) Decision {
	if f.standings == nil {
		a.AllowedGroups = nil
	}
	d := decide(f.list, facts{application: a, standings: f.standings})

	isUncertain := slices.ContainsFunc(d.Steps, func(step Step) bool {
		rule := step.Rule
		lacksAddress := len(rule.Networks)+len(rule.ExceptNetworks) > 0 && !a.IgnoresAddress
		lacksGroups := len(rule.Groups)+len(rule.ExceptGroups) > 0 && f.standings == nil
		return step.Match == MayMatch && !rule.ReportOnly && (lacksAddress || lacksGroups)
	})
	if isUncertain && d.Cause != NotAllowed {
		return Decision{}
	}
	return d
}

// listApplicationNames lists those that rules name, sorted. The empty name stands for all others.
func listApplicationNames(list *wire.AccessRules) []string {
	names := []string{""}
	for _, rule := range list.Rules {
		names = append(names, rule.Applications...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (f outlookFacts) findDenyingRule() string {
	for _, name := range listApplicationNames(f.list) {
		if f.decideIfCertain(Application{Name: name}).Cause != DeniedByRule {
			return ""
		}
	}
	return f.decideIfCertain(Application{}).Rule
}

func (f outlookFacts) findPasskeyRule() string {
	if f.hasMethod(wire.MethodPasskey) {
		return ""
	}
	for _, name := range listApplicationNames(f.list) {
		d := f.decideIfCertain(Application{Name: name})
		allowed := d.KeepAllowed([]string{wire.MethodPasskey, wire.MethodOTP, wire.MethodPhone})
		if !f.isGateway(name) && slices.Equal(allowed, []string{wire.MethodPasskey}) {
			return d.FindRuleAgainst(wire.MethodOTP)
		}
	}
	return ""
}

func (f outlookFacts) isGateway(name string) bool {
	return slices.ContainsFunc(f.gateways, func(g Gateway) bool { return g.Name == name })
}

func (f outlookFacts) hasMethod(method string) bool {
	return slices.ContainsFunc(f.account.Credentials, func(k wire.Credential) bool {
		return methodOfKind[k.Kind] == method && credential.WorksAt(k, time.Now())
	})
}

// LacksCodesForGateway reports whether one of the person's gateways needs a code, and they have nothing that shows one.
func (o Outlook) LacksCodesForGateway() bool {
	needsCode := func(g Gateway) bool { return !slices.Contains(g.Inputs, InputAppPassword) }
	return o.NeedsCodeSource && slices.ContainsFunc(o.Gateways, needsCode)
}

// ListWarnings tells whoever invites the person which rules make the invitation useless, wholly or in part.
func (o Outlook) ListWarnings() (warnings []string) {
	if o.DenyingRule != "" {
		warnings = append(warnings, fmt.Sprintf("The rule %q denies their sign-ins, also after they enrol.", o.DenyingRule))
	}
	if o.PasskeyRule != "" {
		warnings = append(warnings, fmt.Sprintf("The rule %q demands a passkey, so an app isn't enough.", o.PasskeyRule))
	}
	for _, closed := range o.ClosedGateways {
		warnings = append(warnings,
			fmt.Sprintf("The rule %q allows no second factor that works at %s.", closed.Rule, closed.Service))
	}
	return warnings
}
