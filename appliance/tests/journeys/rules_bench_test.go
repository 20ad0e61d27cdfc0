package journeys

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// addManyGroups puts ann into 200 groups and bob into two, and returns 100 rules. Each rule has a group of its own, and
// each application has four, of which the last one matches.
func addManyGroups(s *site.Site) []wire.Rule {
	for i := range 200 {
		s.Directory.AddGroup(fmt.Sprint("Own", i), "ann")
	}
	s.Directory.AddMember("Own0", "bob")
	s.Directory.AddMember("Own1", "bob")
	var rules []wire.Rule
	var groups []string
	for i := range 100 {
		group, applications := fmt.Sprint("Own", i), []string{fmt.Sprint("other", i/4)}
		if i%4 != 3 {
			group = fmt.Sprint("Foreign", i)
			s.Directory.AddGroup(group)
		}
		if i >= 96 {
			applications = []string{"vpn", "wifi", site.ChatClient}
		}
		groups = append(groups, group)
		rules = append(rules, wire.Rule{Name: fmt.Sprint("rule-", i), Applications: applications, Groups: []string{group}, Methods: []string{wire.MethodOTP}})
	}
	s.NameGroups(groups...)
	return rules
}

func TestGatewayAsksOnlyAboutGroupsThatCanChangeTheDecision(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	rules := addManyGroups(s)
	app, _ := s.EnrolApp(s.InviteWithID("ann"))

	// It takes the cheapest of some sign-ins: the first reads the rules, and probes may run beside any of them.
	countWork := func() (searches, entries int) {
		var logs []string
		for range 8 {
			logs = append(logs, s.Directory.RecordOperations(func() {
				if reply := s.JoinWiFi("ann", rig.Password+","+app.NextCode()); !reply.IsAccept() {
					t.Fatalf("ann gets %v", reply)
				}
			}))
		}
		countSearches := func(log string) int { return strings.Count(log, " SRCH base=") }
		log := slices.MinFunc(logs, func(a, b string) int { return countSearches(a) - countSearches(b) })
		for _, result := range regexp.MustCompile(`nentries=(\d+)`).FindAllStringSubmatch(log, -1) {
			n, _ := strconv.Atoi(result[1])
			entries += n
		}
		return countSearches(log), entries
	}

	plainSearches, plainEntries := countWork()
	s.SetRules(rules...)
	searches, entries := countWork()
	t.Logf("without rules: %d searches, %d entries; with them: %d, %d", plainSearches, plainEntries, searches, entries)
	if plainEntries > 3 || searches != plainSearches+2 || entries > 8 {
		t.Error("want no group without rules, and two searches for the gateway's four groups with them")
	}
}

// BenchmarkRules compares whole sign-ins in short turns: of somebody in two groups, of somebody in 200, and of the
// latter under 100 rules. x-rules-and-groups is the ratio of the last to the first.
func BenchmarkRules(b *testing.B) {
	s := site.StartWithRules(b, site.Config{})
	rules := addManyGroups(s)
	apps := map[string]*site.App{}
	for _, name := range []string{"ann", "bob"} {
		apps[name], _ = s.EnrolApp(s.InviteWithID(name))
	}
	for door, signIn := range map[string]func(name string) bool{
		"vpn": func(name string) bool { return s.BeginVPN(name).EnterCode(apps[name].NextCode()).IsAccept() },
		"sso": func(name string) bool {
			return s.NewBrowser().Authorise(site.ChatClient).EnterSSOPassword(name).
				EnterCode(apps[name].NextCode()).GivesToken(site.ChatClient)
		},
	} {
		b.Run(door, func(b *testing.B) {
			measure := func(name string) float64 {
				began := time.Now()
				if !signIn(name) {
					b.Fatalf("%s is refused", name)
				}
				return time.Since(began).Seconds() * 1000
			}
			var few, many, ruled []float64
			for b.Loop() {
				s.SetRules()
				measure("bob") // which reads the new rules
				few, many = append(few, measure("bob")), append(many, measure("ann"))
				s.SetRules(rules...)
				measure("bob")
				ruled = append(ruled, measure("ann"))
			}
			median := func(times []float64) float64 { return slices.Sorted(slices.Values(times))[len(times)/2] }
			b.ReportMetric(median(few), "ms-plain")
			b.ReportMetric(median(ruled)/median(many), "x-rules")
			b.ReportMetric(median(ruled)/median(few), "x-rules-and-groups")
		})
	}
}
