package connect

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
)

// Survey asks whom a connector lets on to their second factor. It doesn't ask the cluster.
type Survey struct {
	Rules     wire.AccessRules
	Group     string       // whose members have accounts; empty: everybody whom the filter finds
	Addresses []netip.Addr // from which people try
}

// Cohort has people whom all applications treat alike.
type Cohort struct {
	Logins     []string
	Admissions []Admission
}

// Admission says that an application lets a cohort on to their second factor, from some addresses.
type Admission struct {
	Application access.Application
	Addresses   []netip.Addr
	Rules       []string // that apply
}

// DescribeCase returns the sign-in under the survey's rules, without a policy and an account. isListed says that
// enrol_accounts has the user.
func (a Admission) DescribeCase(list *wire.AccessRules, isListed bool) access.Case {
	c := access.Case{Application: a.Application, Decision: access.Decision{List: list}}
	for i, rule := range list.Rules {
		if slices.Contains(a.Rules, rule.Name) {
			c.Decision.Steps = append(c.Decision.Steps, access.Step{Rule: &list.Rules[i], Match: access.Matches})
		}
	}

	if isListed && access.HasWaiver(list, a.Application) {
		c.Waiver = &wire.Waiver{Until: list.EnrolUntil}
	}
	return c
}

// TakeSurvey decides for each person and application of a configuration as a sign-in does.
func (k Connector) TakeSurvey(ctx context.Context, path string, q Survey) (cohorts []*Cohort, _ error) {
	s := &service{monitor: newMonitor(k.Name, hclog.NewNullLogger())}
	defer s.close()
	if _, err := k.open(s, path); err != nil {
		return nil, err
	}
	if s.directory == nil || s.access.gate == nil {
		return nil, errors.New("without [ldap], the connector can't list people")
	}
	people, err := s.directory.Members(ctx, q.Group)
	if err != nil {
		return nil, err
	}

	// The groups of "My account" decide about changes during any application's sign-in.
	groups := s.access.listDecidingGroups(&q.Rules)
	groups = append(groups, access.ListRuleGroups(&q.Rules, access.Application{Name: wire.MyAccount})...)
	survey, err := s.directory.BeginStandingSurvey(ctx, groups, access.ListMayBeEmpty(&q.Rules)...)
	if err != nil {
		return nil, err
	}

	// Finding all of a person's groups is far slower than asking about those of the rules.
	needsAllGroups := slices.ContainsFunc(s.access.applications, isToldOfGroups)
	byStandings := map[string]*Cohort{}
	isShutOut := func(p directory.Person) bool { return p.HasLeft() || !wire.IsAccountName(p.Account) }
	for _, p := range slices.DeleteFunc(people, isShutOut) {
		login, request := p.Login, access.Request{Person: p}
		var err error
		if needsAllGroups {
			request.Person, err = s.directory.Recheck(ctx, p.ID, directory.WithGroups)
		}
		if err == nil {
			request.Standings, err = survey.FindStandings(ctx, request.Person)
		}
		if directory.RefusalOf(err) != "" {
			continue
		} else if err != nil {
			return nil, err
		}

		key := fmt.Sprintf("%v %q", request.Standings, request.Person.GroupDNs) // which sorts the standings
		if byStandings[key] == nil {
			admissions, err := s.access.listAdmissions(ctx, request, q)
			if err != nil {
				return nil, fmt.Errorf("applying the rules: %w", err)
			}
			byStandings[key] = &Cohort{Admissions: admissions}
			cohorts = append(cohorts, byStandings[key])
		}
		byStandings[key].Logins = append(byStandings[key].Logins, login)
	}
	return cohorts, nil
}

// isToldOfGroups reports whether the name of any of a person's groups may decide about an application.
func isToldOfGroups(a access.Application) bool {
	return len(a.RequiredGroups) > 0 || a.CheckGroupList != nil
}

// WarnOfGroups names each group that a configuration or its rules depend on, and whose members the connector can't see,
// now or once the last one leaves. It judges as the connector's check does, and doesn't ask the cluster.
func (k Connector) WarnOfGroups(ctx context.Context, path string, list *wire.AccessRules) ([]error, error) {
	s := &service{monitor: newMonitor(k.Name, hclog.NewNullLogger())}
	defer s.close()
	if _, err := k.open(s, path); err != nil || s.directory == nil {
		return nil, err
	}

	settings := append(s.access.listGroupSettings(), access.ListRuleGroups(list, s.access.applications...)...)
	report, err := s.directory.CheckGroups(ctx, settings, access.ListMayBeEmpty(list)...)
	return slices.Concat(report.Missing, report.Hidden, report.Outdated, report.PartlyHidden, report.NearlyEmpty), err
}

// listDecidingGroups returns the groups of the applications, and of their rules in a list.
func (a accessSettings) listDecidingGroups(list *wire.AccessRules) []directory.GroupSetting {
	settings := access.ListRuleGroups(list, a.applications...)
	for _, application := range a.applications {
		settings = append(settings, application.ListGroupSettings()...)
	}
	return settings
}

func (a accessSettings) listAdmissions(ctx context.Context, request access.Request, q Survey) (list []Admission, _ error) {
	for _, application := range a.applications {
		alike := max(len(q.Addresses), 1) // how many addresses get the same decision
		if access.HasNetworkRules(&q.Rules, application.Name) ||
			application.CanEnrol && access.HasNetworkRules(&q.Rules, wire.MyAccount) {
			alike = 1
		}

		for addresses := range slices.Chunk(q.Addresses, alike) {
			request.Application, request.Address = application, addresses[0]
			c, _, err := a.gate.DescribeCase(ctx, &q.Rules, request)
			if err != nil {
				return nil, err
			}
			if c.Decision.Cause == access.NotRefused {
				list = append(list, Admission{c.Application, addresses, c.Decision.ListRuleNames()})
			}
		}
	}
	return list, nil
}
