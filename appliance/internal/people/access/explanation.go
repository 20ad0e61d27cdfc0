package access

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// Explanation says why somebody who knows their password gets into an application, or doesn't.
type Explanation struct {
	Application string   `json:"application"`
	GetsIn      bool     `json:"gets_in"`
	Why         string   `json:"why"`
	Methods     []string `json:"methods,omitzero"` // theirs that count there; wire.Waived if they need none
	Account     string   `json:"account,omitzero"`
	// AccountChanges says whether rules let them enrol, or change an expired password, during this sign-in.
	AccountChanges string `json:"account_changes,omitzero"`
	// AttributeGroup picks the attributes of a RADIUS answer.
	AttributeGroup string           `json:"attribute_group,omitzero"`
	Rules          []ExplainedRule  `json:"rules,omitzero"`
	Groups         []ExplainedGroup `json:"groups,omitzero"`

	PasswordCheckedBy PasswordChecker `json:"password_checked_by,omitzero"`
	Waiting           []ExplainedWait `json:"waiting,omitzero"`
}

// ExplainedWait is a credential that the application doesn't accept yet.
type ExplainedWait struct {
	Credential string    `json:"credential"`
	Kind       string    `json:"kind"`
	Until      time.Time `json:"until"`
	Why        string    `json:"why"`
}

// ExplainedRule is a rule that was tried.
type ExplainedRule struct {
	Rule    string `json:"rule"`
	Matches string `json:"matches"`
	Why     string `json:"why"`
	Effect  string `json:"effect"`
}

// ExplainedGroup is a group of the person.
type ExplainedGroup struct {
	Group       string `json:"group"`
	ID          string `json:"id"`
	GivesRights bool   `json:"gives_rights"`
}

var matchWords = map[Match]string{NoMatch: "no", LacksGroup: "unknown", MayMatch: "perhaps, so it holds", Matches: "yes"}

// Explain forecasts a sign-in under some rules and a policy. It changes nothing, and nothing rings.
func (g *Gate) Explain(
	ctx context.Context, list *wire.AccessRules, policy Policy, r Request, account string,
) (*Explanation, error) {
	c, changes, err := g.DescribeCase(ctx, list, r)
	if err != nil {
		return nil, err
	}
	c.Policy = policy
	if c.Account, err = g.readAccount(ctx, account); err != nil {
		return nil, err
	}
	if c.Waiver, err = g.FindWaiver(ctx, list, r, account); err != nil {
		return nil, err
	}
	forecast, err := g.forecastForPerson(ctx, c, r.Person, account)
	if err != nil {
		return nil, err
	}

	e := &Explanation{
		Application: r.Application.Name, GetsIn: len(forecast.Methods) > 0, Why: forecast.Why,
		Methods: forecast.Methods, PasswordCheckedBy: r.Application.PasswordChecker,
		Account: account, AttributeGroup: c.Decision.AttributeGroup,
	}
	if r.Application.CanChangeAccount {
		e.AccountChanges = cmp.Or(changes.Reason, "no rule denies them")
	}
	for _, step := range c.Decision.Steps {
		rule := ExplainedRule{step.Rule.Name, matchWords[step.Match], step.Why, describeEffect(step.Rule)}
		e.Rules = append(e.Rules, rule)
	}
	for _, k := range cmp.Or(c.Account, &wire.Account{}).Credentials {
		wait := c.findWait(k)
		if !wait.until.IsZero() && c.isAllowed(k) && slices.Contains(c.ListOpenMethods(), methodOfKind[k.Kind]) {
			e.Waiting = append(e.Waiting, ExplainedWait{k.ID, k.Kind, wait.until, wait.why})
		}
	}

	if g.Directory != nil {
		if err := g.Directory.CompleteGroups(ctx, &r.Person); err != nil {
			return nil, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.Person.Memberships)) {
		m := r.Person.Memberships[name]
		e.Groups = append(e.Groups, ExplainedGroup{m.DN, m.ID, m.Standing == directory.Member})
	}
	return e, nil
}

// forecastForPerson corrects a forecast by what the directory knows.
func (g *Gate) forecastForPerson(ctx context.Context, c Case, p directory.Person, account string) (Forecast, error) {
	if p.Barred != "" {
		return Forecast{Why: string(p.Barred)}, nil
	}
	forecast := c.Forecast()
	if !forecast.IsEnrolment {
		return forecast, nil
	}

	doubt, err := g.FindDoubt(ctx, p, account)
	if doubt != "" {
		forecast = c.forecastWithoutEnrolment()
		forecast.Why += "; they need an invitation, because " + doubt
	}
	return forecast, err
}

func describeEffect(rule *wire.Rule) string {
	var effects []string
	if rule.Deny {
		effects = append(effects, "deny")
	}
	if len(rule.Methods) > 0 {
		effects = append(effects, "only "+strings.Join(rule.Methods, " or "))
	}
	if rule.RememberDays != nil {
		effects = append(effects, fmt.Sprintf("remember_days %d", *rule.RememberDays))
	}
	if rule.ReportOnly {
		effects = append(effects, "report only")
	}
	return cmp.Or(strings.Join(effects, ", "), "the policy alone")
}
