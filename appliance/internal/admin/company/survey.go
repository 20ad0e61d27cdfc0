package company

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/access"
)

const (
	// surveyTimeout bounds the time in which one server finds out who gets in.
	surveyTimeout = 2 * time.Minute
	// maxSurveyAddresses bounds the addresses for which a plan compares access.
	maxSurveyAddresses = 64
	shownPeople        = 5
)

// situation is the company before or after apply, as far as it decides who gets in.
type situation struct {
	survey    connect.Survey
	policy    access.Policy
	waived    map[string]bool // the ids in enrol_accounts
	entrances instances       // without twins

	cohorts map[string][]*connect.Cohort // by login, once the servers have answered
}

func newSituation(policy wire.Policy, hasSMSGateway bool, all instances) (s situation) {
	s.survey.Rules, s.policy = *accessRulesOf(policy), access.DescribeDraft(policy, hasSMSGateway)
	s.survey.Rules.EnrolUntil, s.survey.Rules.EnrolApplications = policy.EnrolUntil.UTC(), policy.EnrolApplications
	s.waived = map[string]bool{}
	for _, id := range policy.EnrolAccounts {
		s.waived[id] = true
	}

	for _, in := range all.of(syncPart) {
		s.survey.Group = stringAt(in.settings, "group")
	}
	for _, in := range all.listEntrances() {
		if !slices.ContainsFunc(s.entrances, in.admitsSamePeopleAs) {
			s.entrances = append(s.entrances, in)
		}
	}
	return s
}

func (in *instance) admitsSamePeopleAs(other *instance) bool {
	return in.part == other.part && stringAt(in.settings, "url") == stringAt(other.settings, "url") &&
		!mayAdmitMore(in.settings, other.settings) && !mayAdmitMore(other.settings, in.settings)
}

func (a *Apply) describeSituations() (before, after situation) {
	r := a.run
	var present, wanted instances
	for _, in := range slices.Concat(r.instances, a.leftovers) {
		if in.isRefused {
			continue
		}
		if slices.Contains(r.instances, in) {
			wanted = append(wanted, in)
		}

		settings, err := in.readPresentSettings()
		if err != nil || in.state.Config == "" || in.state.isPaused() && in.part != syncPart {
			continue
		}
		former := in.withSettings(settings)
		if in.keepsTable("ldap") { // the directory may refuse the former password by now
			former.secrets = in.secrets
		}
		present = append(present, former)
	}

	hasSMSGateway := r.has.tenant.Gateway != nil
	return newSituation(r.has.tenant.Policy, hasSMSGateway, present),
		newSituation(r.want.policy, hasSMSGateway || r.want.gateway.url != "", wanted)
}

// surveyAccess says who gains and who loses access. A failure stops nothing, so that an outage keeps nobody from
// closing an application.
func (a *Apply) surveyAccess(ctx context.Context) (lines []string) {
	before, after := a.describeSituations()
	hasSameRules := formatValue(before.survey) == formatValue(after.survey) &&
		formatValue(before.policy) == formatValue(after.policy) && maps.Equal(before.waived, after.waived)
	if hasSameRules && slices.EqualFunc(before.entrances, after.entrances, (*instance).admitsSamePeopleAs) {
		return nil
	}

	for _, in := range slices.Concat(a.run.instances.listEntrances(), a.run.instances.of(syncPart)) {
		if in.isRefused {
			lines = append(lines, fmt.Sprintf("access: not checked: %s, whose key the cluster refuses", in))
		}
	}

	addresses := listSampleAddresses(slices.Concat(before.survey.Rules.Rules, after.survey.Rules.Rules))
	if len(addresses) > maxSurveyAddresses {
		const text = "access: not checked: the old and the new rules have more than %d ranges of addresses"
		return append(lines, fmt.Sprintf(text, maxSurveyAddresses))
	}
	before.survey.Addresses, after.survey.Addresses = addresses, addresses

	var err error
	if before.cohorts, err = a.run.fetchCohorts(ctx, before); err == nil {
		after.cohorts, err = a.run.fetchCohorts(ctx, after)
	}
	if err != nil {
		return []string{fmt.Sprintf("access: not checked: %v", err)}
	}

	answers, err := a.run.lookUpAccounts(ctx, lookUp{SurveysAccounts: true})
	hasMethods := func(rule wire.Rule) bool { return len(rule.Methods) > 0 }
	switch {
	case len(before.entrances) == 0: // nobody can lose anything
	case err != nil:
		lines = append(lines, fmt.Sprintf("access: not checked: users' credentials: %v", err))
	case answers.AccountKinds == nil:
		lines = append(lines, "access: not checked: users' credentials, which no connector of the file may list")
	case len(before.survey.Rules.Rules) == 0 && slices.ContainsFunc(after.survey.Rules.Rules, hasMethods):
		// The cluster shows these waits only in a tenant with rules.
		lines = append(lines, "access: not checked: whether credentials of the last three days will have to wait")
	}

	isPartial := len(lines) > 0
	changes := describeAccessChanges(before, after, answers.AccountKinds)
	if changes == nil && !isPartial && a.passwordDoors == nil {
		return []string{"access: the same people can sign in to the file's applications"}
	}
	return append(lines, changes...)
}

// fetchCohorts has each portal and RADIUS server apply the rules, and returns the cohorts of each login.
func (r *run) fetchCohorts(ctx context.Context, s situation) (map[string][]*connect.Cohort, error) {
	cohorts := map[string][]*connect.Cohort{}
	for _, in := range s.entrances {
		answer, err := r.send(ctx, in, request{Step: stepLookUp, LookUp: lookUp{Forecast: &s.survey}})
		if err != nil {
			return nil, err
		}

		for _, cohort := range slices.DeleteFunc(answer.Found.Cohorts, func(c *connect.Cohort) bool { return c == nil }) {
			for _, login := range cohort.Logins {
				cohorts[login] = append(cohorts[login], cohort)
			}
		}
	}
	return cohorts, nil
}

func (x *installation) takeSurvey(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()

	settings, err := x.withoutModule()
	if err != nil {
		return err
	}
	return x.withTrialConfig(settings, func(path string) (err error) {
		x.reply.Found.Cohorts, err = x.TakeSurvey(ctx, path, *x.request.LookUp.Forecast)
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return fmt.Errorf("working out which people can sign in took longer than the limit of %.0f minutes: %w",
				surveyTimeout.Minutes(), err)
		}
		return err
	})
}

// listSampleAddresses has one address for each set of networks that an address can be in. Nothing is sent to them.
func listSampleAddresses(rules []wire.Rule) []netip.Addr {
	var networks []netip.Prefix
	edges := []netip.Addr{netip.IPv4Unspecified().Next(), netip.IPv6Loopback().Next()}
	for _, rule := range rules {
		for _, text := range slices.Concat(rule.Networks, rule.ExceptNetworks) {
			if network, err := netip.ParsePrefix(text); err == nil {
				networks = append(networks, network)
				edges = append(edges, network.Addr(), findLastAddress(network).Next())
			}
		}
	}

	samples := map[string]netip.Addr{}
	for _, address := range edges {
		if address.IsValid() && !address.IsUnspecified() {
			isOutside := func(network netip.Prefix) bool { return !network.Contains(address) }
			samples[fmt.Sprint(slices.DeleteFunc(slices.Clone(networks), isOutside))] = address
		}
	}
	return slices.SortedFunc(maps.Values(samples), netip.Addr.Compare)
}

func findLastAddress(network netip.Prefix) netip.Addr {
	bytes := network.Addr().AsSlice()
	for bit := network.Bits(); bit < 8*len(bytes); bit++ {
		bytes[bit/8] |= 0x80 >> (bit % 8)
	}
	last, _ := netip.AddrFromSlice(bytes) // it has the length of an address
	return last
}
