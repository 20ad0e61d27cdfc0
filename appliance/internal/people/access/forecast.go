package access

import (
	"context"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
)

// Case is a sign-in with the right password that hasn't happened. Whatever predicts sign-ins asks its methods, which
// follow the cluster and the portal. TestRandomRulesAgreeWithTheOracleAndWithExplain compares them with real sign-ins.
type Case struct {
	Application Application
	Decision    Decision
	Policy      Policy
	Account     *wire.Account // nil: there is none
	Waiver      *wire.Waiver  // nil unless enrol_until covers the user at this application
}

// Forecast is the outcome of a Case.
type Forecast struct {
	Methods     []string // the user's that work; wire.Waived if they need none; empty if they don't get in
	Why         string
	Remedy      Remedy
	IsEnrolment bool // they get Methods during the sign-in
}

// Remedy completes the sentence "The application is closed until ...". It is empty if the user can do nothing.
type Remedy string

const (
	remedyWait    Remedy = "the wait of their new credential is over"
	remedyPIN     Remedy = "they set a PIN on their security key"
	remedyPasskey Remedy = "they have a passkey, and its wait is over"
	remedyFactor  Remedy = "they have a second factor that works there"
)

// DescribeCase applies the rules to a request. The caller adds the policy, the account and the waiver. changes says
// why the user may not change their account during this sign-in.
func (g *Gate) DescribeCase(ctx context.Context, list *wire.AccessRules, r Request) (_ Case, changes Refusal, _ error) {
	d, err := g.Decide(ctx, list, r)
	c := Case{Application: r.Application, Decision: d}
	if err != nil || !r.Application.CanChangeAccount {
		return c, Refusal{}, err
	}

	r.ChangesAccount = true
	d, err = g.Decide(ctx, list, r)
	c.Application.CanEnrol = c.Application.CanEnrol && d.Cause == NotRefused
	return c, d.Refusal, err
}

// ListOpenMethods lists the methods that the application, the rules and the policy all allow. It ignores the account.
func (c Case) ListOpenMethods() []string {
	isClosed := func(method string) bool { return c.explainClosedMethod(method) != "" }
	return slices.DeleteFunc(slices.Clone(c.Application.Methods), isClosed)
}

func (c Case) explainClosedMethod(method string) string {
	if c.Decision.Cause != NotRefused {
		return c.Decision.Reason
	}
	if rule := c.Decision.FindRuleAgainst(method); rule != "" {
		return "the rule " + rule + " leaves no method that the application can take"
	}
	return c.Policy.explainClosedMethod(c.Application, method)
}

// explainClosure names all that closes the application's methods.
func (c Case) explainClosure() string {
	var reasons []string
	for _, method := range c.Application.Methods {
		if reason := c.explainClosedMethod(method); !slices.Contains(reasons, reason) {
			reasons = append(reasons, reason)
		}
	}
	return strings.Join(reasons, "; ")
}

// Forecast says whether the user gets in, and why.
func (c Case) Forecast() Forecast {
	f := c.forecastWithoutEnrolment()
	if len(f.Methods) > 0 || !c.Application.CanEnrol || !c.isNewcomer() {
		return f
	}
	if methods := c.listFirstMethods(); len(methods) > 0 {
		const why = "the person has no second factor, and can enrol one during this sign-in with their password alone"
		return Forecast{Methods: methods, Why: why, IsEnrolment: true}
	}
	return f
}

// forecastWithoutEnrolment asks in the order in which a sign-in meets its obstacles.
func (c Case) forecastWithoutEnrolment() Forecast {
	open := c.ListOpenMethods()
	switch {
	case len(open) == 0:
		return Forecast{Why: c.explainClosure()}
	case c.Account == nil:
		return Forecast{Why: "the person has no account", Remedy: remedyFactor}
	case !c.Account.SuspendedAt.IsZero():
		return Forecast{Why: "the account is suspended"}
	case c.Account.Protection.Mode == wire.ProtectionTwoStep:
		return Forecast{Why: "the account uses two-step verification, which works only in your own front-end"}
	case c.Waiver != nil && !c.Policy.Passkeys.Required && c.Decision.FindRuleAgainst(wire.Waived) == "":
		why := "the person hasn't enrolled, and needs only their password until " + c.Waiver.Until.Format(time.RFC3339)
		return Forecast{Methods: []string{wire.Waived}, Why: why}
	}

	working := slices.DeleteFunc(slices.Clone(open), func(method string) bool {
		return !slices.ContainsFunc(c.Account.Credentials, func(k wire.Credential) bool {
			return methodOfKind[k.Kind] == method && c.isAllowed(k) && c.findWait(k).until.IsZero() &&
				!c.Policy.NeedsPIN(k)
		})
	})
	if len(working) > 0 {
		return Forecast{Methods: working, Why: "the person has a second factor that counts here"}
	}
	return c.forecastRefusal(open)
}

// forecastRefusal says why none of the user's credentials works, although these methods are open.
func (c Case) forecastRefusal(open []string) Forecast {
	remedy := remedyFactor
	if slices.Equal(open, []string{wire.MethodPasskey}) {
		remedy = remedyPasskey
	}

	var refusingRule string
	for _, k := range c.Account.Credentials {
		switch method, wait := methodOfKind[k.Kind], c.findWait(k); {
		case !c.isAllowed(k) || !slices.Contains(c.Application.Methods, method):
		case c.Decision.FindRuleAgainst(method) != "":
			refusingRule = c.Decision.FindRuleAgainst(method)
		case !slices.Contains(open, method):
		case c.Policy.NeedsPIN(k):
			const why = "the policy has passkey_user_verification, and their passkey was last used without a PIN " +
				"or a fingerprint; it works as soon as they set one"
			return Forecast{Why: why, Remedy: remedyPIN}
		default:
			return Forecast{Why: wait.describe(), Remedy: remedyWait}
		}
	}

	needed := strings.Join(open, " or ")
	why := "the person has no working " + needed
	switch rule := c.Decision.FindRuleAgainst(wire.Waived); {
	case c.Waiver != nil && rule != "":
		why = "the person hasn't enrolled, and the rule " + rule + " overrides enrol_until"
	case !c.Account.HadFactor:
		why = "the person hasn't enrolled, and enrol_until doesn't cover them here"
	case refusingRule != "":
		why = "the rule " + refusingRule + " refuses what the person has; they need " + needed
	case c.takesOnlyPasskeys():
		why = "the account or the tenant takes only passkeys, and none works here"
	case c.Account.Locked:
		why = "the account's codes are locked"
	}
	return Forecast{Why: why, Remedy: remedy}
}

// takesOnlyPasskeys reports whether the user's other credentials count for nothing. With passkey_required, a code
// opens "My account" only until they have a passkey.
func (c Case) takesOnlyPasskeys() bool {
	mayAddFirst := c.Application.Name == wire.MyAccount &&
		!slices.ContainsFunc(c.Account.Credentials, c.Policy.takesPasskey)
	return c.Account.Protection.KeysOnly || c.Policy.Passkeys.Required && !mayAddFirst
}

var methodOfKind = map[string]string{
	wire.KindDevice: wire.MethodOTP, wire.KindAuthenticator: wire.MethodOTP, wire.KindPhone: wire.MethodPhone,
	wire.KindPasskey: wire.MethodPasskey, wire.KindAppPassword: wire.MethodAppPassword,
	wire.KindBackupCodes: wire.MethodBackupCode, wire.KindTemporaryPass: wire.MethodBackupCode,
}

// isAllowed reports whether the account and the policy accept a credential, apart from a wait or a missing PIN.
func (c Case) isAllowed(k wire.Credential) bool {
	switch method := methodOfKind[k.Kind]; {
	case !credential.WorksAt(k, time.Now()):
		return false
	case method == wire.MethodPasskey:
		return c.Policy.takesPasskey(k)
	case c.takesOnlyPasskeys(), c.Account.Locked && (method == wire.MethodOTP || method == wire.MethodPhone):
		return false
	case k.Device != nil:
		return !c.Policy.NoWebDevices || !strings.EqualFold(strings.TrimSpace(k.Device.Platform), "web")
	case k.AppPassword != nil:
		return k.AppPassword.Service == "" || k.AppPassword.Service == c.Application.Name
	}
	return true
}

// SummariseAccount keeps only what a lasting forecast depends on, so that most accounts have one of a few summaries.
// It leaves out a lock, which passes.
func SummariseAccount(a *wire.Account) *wire.Account {
	summary := &wire.Account{
		HadFactor: a.HadFactor, SuspendedAt: a.SuspendedAt,
		Protection: wire.Protection{Mode: a.Protection.Mode, KeysOnly: a.Protection.KeysOnly},
	}
	if a.Invitation != nil && a.Invitation.Reset {
		summary.Invitation = &wire.Invitation{Reset: true}
	}

	hasWaitingPasskey := slices.ContainsFunc(a.Credentials, credential.IsWaitingPasskey)
	for _, k := range a.Credentials {
		if k.Passkey == nil && (methodOfKind[k.Kind] == "" || !credential.WorksAt(k, time.Now())) {
			continue
		}

		short := wire.Credential{Kind: k.Kind, State: k.State, Inherited: k.Inherited}
		switch {
		case k.Passkey != nil:
			short.Passkey = new(*k.Passkey)
			short.Passkey.Algorithm, short.Passkey.AAGUID, short.Passkey.SSHKey = "", "", ""
			if hasWaitingPasskey {
				short.AddedAt = k.AddedAt
			}
		case k.Device != nil:
			short.Device = &wire.Device{Platform: k.Device.Platform}
		case k.AppPassword != nil:
			short.AppPassword = &wire.AppPassword{Service: k.AppPassword.Service}
		}
		summary.Credentials = append(summary.Credentials, short)
	}
	return summary
}
