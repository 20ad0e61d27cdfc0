package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Each cause of trouble in the status and the console has an alert of the same name, and the reverse. monitoring.md names the exceptions.
func TestTroublesAndAlertsHaveTheSameCauses(t *testing.T) {
	rules := read(t, "api/internal/health/rules.go") + read(t, "appliance/internal/cli/cluster_troubles.go")
	_, gaps, _ := strings.Cut(read(t, findPage(t, "monitoring.md")), "## What the alerts miss")
	file := read(t, "appliance/monitoring/alerts.yml")
	causes := matches(regexp.MustCompile(`[cC]ause: "([a-z-]+)"`), rules)
	alerts := matches(regexp.MustCompile(`alert: Strongroom(\w+)`), file)
	same := func(cause, alert string) bool { return strings.EqualFold(strings.ReplaceAll(cause, "-", ""), alert) }
	for _, cause := range causes {
		if !slices.ContainsFunc(alerts, func(alert string) bool { return same(cause, alert) }) && !strings.Contains(gaps, "`"+cause+"`") {
			t.Errorf("the cause %s has no alert", cause)
		}
	}
	for _, alert := range alerts {
		if strings.HasPrefix(alert, "Recovery") { // the status has a section of its own for these
			continue
		}
		if !slices.ContainsFunc(causes, func(cause string) bool { return same(cause, alert) }) && !strings.Contains(gaps, "`Strongroom"+alert+"`") {
			t.Errorf("the status and the console don't show what the alert Strongroom%s reports", alert)
		}
	}
	for _, cause := range matches(regexp.MustCompile(`cause="([^"]*)"`), file) {
		if !slices.Contains(causes, cause) {
			t.Errorf("an alert watches the cause %s, which no rule reports", cause)
		}
	}
	if len(causes) == 0 || len(alerts) == 0 {
		t.Error("the patterns of this test are out of date")
	}
}
