package server

import (
	"cmp"
	"context"
	"errors"
	"path"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

var errRulesIgnored = errors.New("the client ignores the tenant's access rules; " +
	"operators can add its name to rule_exemptions in the policy")

func (o operation) takesRulesHeader() bool {
	return o.name == "begin-sign-in" || o.name == "verify" || o.name == "issue-token" || o.name == "report-refusal"
}

// readRuleChoice reads the header Access-Rules, in which a client names the version of the tenant's access rules and
// the rules that apply. It refuses an outdated version before any code is compared, so that the client can retry
// without using up an attempt. The state machine checks the version again, because this node may be behind.
func (a *API) readRuleChoice(ctx context.Context, c *call, request any) error {
	if !exchangeFromContext(ctx).operation.takesRulesHeader() {
		return nil
	}

	policy, err := a.node.Policy(c.Tenant)
	words := strings.Fields(c.r.Header.Get("Access-Rules"))
	switch {
	case err != nil:
		return err
	case len(words) == 0 && policy.HasEnforcedRules() && opensApplication(request):
		return a.checkIsExempt(c)
	case len(words) == 0 || words[0] == wire.RulesExempt:
		return nil
	}

	choice := &account.RuleChoice{Names: words[1:]}
	if words[0] != wire.NoRules {
		choice.Version = words[0]
	}

	if !policy.KnowsChoice(choice) {
		if err := a.node.Sync(ctx); err != nil {
			return err
		}
		if policy, err = a.node.Policy(c.Tenant); err != nil || !policy.KnowsChoice(choice) {
			return cmp.Or(err, node.ErrRulesChanged)
		}
	}

	if len(choice.Names) > len(policy.Rules) {
		return invalidField("Access-Rules", "must name each rule at most once")
	}
	c.Rules = choice
	return nil
}

// checkIsExempt refuses a client that isn't allowed to ignore the rules.
func (a *API) checkIsExempt(c *call) error {
	isBound, err := a.node.BindsClient(c.Tenant, path.Base(c.Identity))
	if err != nil {
		return err
	}
	if isBound {
		return errRulesIgnored
	}
	return nil
}

// opensApplication reports whether a request can give access to an application, and so has to name the access rules
// that apply. It is false for a proof that finishes a sign-in, because the rules were named when that sign-in began.
func opensApplication(request any) bool {
	switch r := request.(type) {
	case *wire.NewSignIn:
		return r.Purpose != wire.PurposePasswordReset
	case *wire.Refusal:
		return false
	case *wire.Verification:
		return r.SignIn == "" && (r.Ticket == nil || r.Ticket.LongLived) // a long-lived ticket keeps a session
	}
	return true
}

// wireAccessRules returns a tenant's access rules in their API form. It returns nil if the tenant has neither rules nor
// a temporary exemption from the second factor. If isWhole is false, the result has only the rules' version, and
// whether the caller must apply them.
func (a *API) wireAccessRules(c *call, p account.AccessPolicy, isWhole bool) (*wire.AccessRules, error) {
	if p.RulesVersion == "" {
		return nil, nil
	}

	isBound, err := a.node.BindsClient(c.Tenant, path.Base(c.Identity))
	if !isWhole {
		return &wire.AccessRules{Version: p.RulesVersion, BindsCaller: isBound}, err
	}
	return &wire.AccessRules{
		Version: p.RulesVersion, Groups: p.Groups, Rules: wireRules(p.Rules), RuleClients: p.RuleClients,
		EnrolUntil: node.Moment(account.Time(p.EnrolUntil)), EnrolApplications: p.EnrolApplications,
		GroupsMayBeEmpty: p.GroupsMayBeEmpty, BindsCaller: isBound,
	}, err
}
