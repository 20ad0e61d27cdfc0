package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// causesWithoutAlert show only in the status and the console.
	causesWithoutAlert = []string{
		"setup", "software-module", "roots-outdated", "secrets-exposed", "epochs-differ", "logs-differ",
	}
	// alertsWithoutCause have no cause of the same name. The status shows DiskFull as a critical disk-low.
	alertsWithoutCause = []string{
		"RequestsFail", "HandshakesRefused", "VerificationsSlow", "NodeRestarts", "ManyElections", "DiskFills",
		"DiskFull", "ConnectorNotReady", "ConnectorDown", "SMSLimitReached", "PushesFail", "DirectoryServerDown",
		"GroupMissing", "GroupUnreadable", "GroupNearlyEmpty", "SyncFails", "MassDeparture", "PersonHasTwoAccounts",
		"AccountsUnlinked", "InvitationsWait", "GroupOutdated", "ApplicationClosed", "ConnectorCertificateEnds",
	}
)

// Each cause of trouble in the status and the console has an alert of the same name, and the reverse.
func TestTroublesAndAlertsHaveTheSameCauses(t *testing.T) {
	rules := read(t, "api/internal/health/rules.go") + read(t, "appliance/internal/cli/cluster_troubles.go")
	file := read(t, "appliance/monitoring/alerts.yml")
	causes := matches(regexp.MustCompile(`[cC]ause: "([a-z-]+)"`), rules)
	alerts := matches(regexp.MustCompile(`alert: Strongroom(\w+)`), file)
	same := func(cause, alert string) bool { return strings.EqualFold(strings.ReplaceAll(cause, "-", ""), alert) }
	for _, cause := range causes {
		hasAlert := slices.ContainsFunc(alerts, func(alert string) bool { return same(cause, alert) })
		if !hasAlert && !slices.Contains(causesWithoutAlert, cause) {
			t.Errorf("the cause %s has no alert", cause)
		}
	}
	for _, alert := range alerts {
		if strings.HasPrefix(alert, "Recovery") { // the status has a section of its own for these
			continue
		}
		hasCause := slices.ContainsFunc(causes, func(cause string) bool { return same(cause, alert) })
		if !hasCause && !slices.Contains(alertsWithoutCause, alert) {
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
