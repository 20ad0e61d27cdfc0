package company

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/access"
)

// prospect is how one user can sign in to one application.
type prospect struct {
	open     []wayIn                      // that the rules and the policy allow them
	working  []wayIn                      // with their present credentials
	remedies map[netip.Addr]access.Remedy // where a way is open, and none works
}

// wayIn is a method that counts from an address.
type wayIn struct {
	method  string
	address netip.Addr
}

// surveyedAccount is the zero value for a user without an account.
type surveyedAccount struct {
	summary  *wire.Account
	waiverID string
}

// forecastUser returns a user's prospects, by application.
func (s situation) forecastUser(login string, account surveyedAccount) map[string]prospect {
	prospects := map[string]prospect{}
	for _, cohort := range s.cohorts[login] {
		for _, admission := range cohort.Admissions {
			c := admission.DescribeCase(&s.survey.Rules, s.waived[account.waiverID])
			c.Policy, c.Account = s.policy, account.summary

			p := prospects[c.Application.Name]
			p.addCase(c, admission.Addresses)
			prospects[c.Application.Name] = p
		}
	}
	return prospects
}

func (p *prospect) addCase(c access.Case, addresses []netip.Addr) {
	open, forecast := c.ListOpenMethods(), c.Forecast()
	if slices.Contains(forecast.Methods, wire.Waived) {
		open = append(open, "the password alone")
	}
	if p.remedies == nil {
		p.remedies = map[netip.Addr]access.Remedy{}
	}

	for _, address := range addresses {
		for _, method := range open {
			p.open = append(p.open, wayIn{method, address})
		}
		for _, method := range forecast.Methods {
			p.working = append(p.working, wayIn{method, address})
		}
		if forecast.Remedy != "" {
			p.remedies[address] = forecast.Remedy
		}
	}
}

func (p prospect) worksFrom(address netip.Addr) bool {
	return slices.ContainsFunc(p.working, func(way wayIn) bool { return way.address == address })
}

func listKeysOfBoth[V any](a, b map[string]V) []string {
	return slices.Compact(slices.Sorted(slices.Values(append(sortedKeys(a), sortedKeys(b)...))))
}

// describeAccessChanges has a line for each application and each kind of gain or loss.
func describeAccessChanges(before, after situation, kinds []connect.AccountKind) (lines []string) {
	accounts := map[string]surveyedAccount{}
	for _, kind := range kinds {
		for login, waiverID := range kind.WaiverIDs {
			accounts[strings.ToLower(login)] = surveyedAccount{kind.Summary, waiverID}
		}
	}

	people := map[string][]string{} // by their change
	for _, login := range listKeysOfBoth(before.cohorts, after.cohorts) {
		account := accounts[strings.ToLower(login)]
		old, next := before.forecastUser(login, account), after.forecastUser(login, account)
		for _, application := range listKeysOfBoth(old, next) {
			for _, change := range compareProspects(old[application], next[application]) {
				change = application + ": " + change
				people[change] = append(people[change], login)
			}
		}
	}

	for _, change := range sortedKeys(people) {
		lines = append(lines, fmt.Sprintf("access: %s for %s", change, describePeople(people[change])))
	}
	return lines
}

// compareProspects names what one user loses and gains at one application.
func compareProspects(before, after prospect) (changes []string) {
	switch {
	case len(before.open) == 0 && len(after.open) == 0:
		return nil
	case len(before.open) == 0:
		return []string{"opens"}
	case len(after.open) == 0:
		return []string{"CLOSES"}
	}

	lost := cmp.Or(describeLockout(before, after),
		describeExtraWays(before.open, after.open), describeExtraWays(before.working, after.working))
	if lost != "" {
		changes = append(changes, "CLOSES "+lost)
	}
	gained := cmp.Or(describeExtraWays(after.open, before.open), describeExtraWays(after.working, before.working))
	if gained != "" {
		changes = append(changes, "opens "+gained)
	}
	return changes
}

// describeLockout says what a user has to do if none of their credentials works any more; empty otherwise.
func describeLockout(before, after prospect) string {
	for _, way := range before.working {
		switch remedy := after.remedies[way.address]; {
		case remedy == "" || after.worksFrom(way.address):
		case len(after.working) > 0:
			return fmt.Sprintf("from some networks until %s,", remedy)
		default:
			return fmt.Sprintf("until %s,", remedy)
		}
	}
	return ""
}

// describeExtraWays names the ways of a list that another one lacks; empty if there are none.
func describeExtraWays(ways, others []wayIn) string {
	methods, place := map[string]bool{}, ""
	for _, way := range ways {
		if slices.Contains(others, way) {
			continue
		}
		methods[way.method] = true
		if slices.ContainsFunc(others, func(other wayIn) bool { return other.method == way.method }) {
			place = " from some networks"
		}
	}

	if len(methods) == 0 {
		return ""
	}
	return "to " + strings.Join(sortedKeys(methods), ", ") + place
}

// describePeople has a count and a few names.
func describePeople(logins []string) string {
	shown := slices.Sorted(slices.Values(logins))[:min(len(logins), shownPeople)]
	for i, login := range shown {
		shown[i] = term.Quote(login)
	}

	names := strings.Join(shown, ", ")
	switch {
	case len(logins) == 1:
		return "1 person (" + names + ")"
	case len(logins) > shownPeople:
		names += ", …"
	}
	return fmt.Sprintf("%d people (%s)", len(logins), names)
}
