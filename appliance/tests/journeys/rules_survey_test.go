package journeys

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// Each user is in three of the groups, and each rule denies one group one application.
func TestPlanReadsEachGroupOnce(t *testing.T) {
	t.Parallel()
	groups, users := long.Times(20, 100), long.Times(200, 2000)
	s := site.StartWithRules(t, site.Config{PortalTables: func(*rig.Directory) (tables string) {
		for i := range groups - 2 { // the site has two of its own
			tables += site.RuledClientTable(fmt.Sprint("app", i), "")
		}
		return tables
	}})

	var logins []string
	members := make([][]string, groups)
	for i := range users {
		logins = append(logins, fmt.Sprint("user", i))
		for _, group := range []int{i % 5, 5 + i%7, 12 + i%(groups-12)} {
			members[group] = append(members[group], logins[i])
		}
	}
	s.Directory.Add(logins...)
	rules := wire.AccessRules{Groups: map[string]string{}}
	for i := range groups {
		name := fmt.Sprint("group", i)
		s.Directory.AddGroup(name, members[i]...)
		rules.Groups[name] = s.Directory.ID(name)
		rules.Rules = append(rules.Rules, wire.Rule{Name: name, Groups: []string{name}, Applications: []string{fmt.Sprint("app", i)}, Deny: true})
	}

	var cohorts []*connect.Cohort
	log := s.Directory.RecordOperations(func() {
		var err error
		survey := connect.Survey{Rules: rules, Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}
		cohorts, err = connect.Portal.TakeSurvey(t.Context(), s.FindConfig(connect.Portal), survey)
		rig.Check(t, err)
	})

	searches := strings.Count(log, " SRCH base=")
	t.Logf("%d searches for %d users and %d groups", searches, users, groups)
	if searches >= 10*groups {
		t.Error("that is ten or more for each group")
	}
	everybody := countAdmitted(cohorts, site.ChatClient)
	for i := range groups - 2 {
		if denied := everybody - countAdmitted(cohorts, fmt.Sprint("app", i)); denied != len(members[i]) {
			t.Errorf("app%d denies %d users, and its group has %d", i, denied, len(members[i]))
		}
	}
}

func countAdmitted(cohorts []*connect.Cohort, application string) (count int) {
	for _, cohort := range cohorts {
		for _, admission := range cohort.Admissions {
			if admission.Application.Name == application {
				count += len(cohort.Logins)
			}
		}
	}
	return count
}
