package docs

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// causesWithoutAlert show only in the status and the console.
	causesWithoutAlert = []string{"setup", "software-module", "node-unreachable", "no-failover", "backup-place"}
	// alertsWithoutCause have no cause of the same name. DiskFull and CertificateExpired are for the critical stages of
	// disk-low and certificate-ends.
	alertsWithoutCause = []string{
		"RequestsFail", "HandshakesRefused", "VerificationsSlow", "NodeRestarts", "ManyElections", "DiskFills",
		"DiskFull", "ConnectorNotReady", "ConnectorDown", "SMSLimitReached", "PushesFail", "DirectoryServerDown",
		"GroupMissing", "GroupUnreadable", "GroupNearlyEmpty", "SyncFails", "MassDeparture", "PersonHasTwoAccounts",
		"AccountsUnlinked", "LeaversUnconfirmed", "InvitationsWait", "GroupOutdated", "ApplicationClosed", "ConnectorCertificateEnds",
		"CertificateExpired", "LogoutsFail", "ConnectorTaskFails", "ConnectorClockOff", "ConnectorNodesStale",
	}
)

func readStatusRules(t *testing.T) string {
	return read(t, "appliance/internal/cli/cluster_troubles.go") + read(t, "appliance/internal/cli/cluster_epochs.go") +
		read(t, "appliance/internal/cli/cluster_reach.go") + read(t, "appliance/internal/cli/node_settings.go")
}

// listCriticalCauses returns the causes whose rule can give the severity "critical".
func listCriticalCauses(t *testing.T) []string {
	var source string
	files, _ := filepath.Glob("../../api/internal/health/*.go")
	for _, file := range files {
		source += read(t, "api/internal/health/"+filepath.Base(file))
	}

	causes := matches(regexp.MustCompile(`Cause: "([a-z-]+)", Severity: wire.SeverityCritical`), readStatusRules(t))
	rules := regexp.MustCompile(`cause: "([a-z-]+)", find: (\w+)`)
	for _, rule := range rules.FindAllStringSubmatch(read(t, "api/internal/health/rules.go"), -1) {
		body := regexp.MustCompile(`(?s)\nfunc ` + rule[2] + `\(.*?\n}`).FindString(source)
		if strings.Contains(body, "SeverityCritical") || strings.Contains(body, "severityName(") {
			causes = append(causes, rule[1])
		}
	}

	// These warnings share their function with a critical cause.
	warnings := []string{"client-key-ends", "client-admission-ends", "notices-wait"}
	return slices.DeleteFunc(causes, func(cause string) bool { return slices.Contains(warnings, cause) })
}

func TestCriticalTroublesHaveCriticalAlerts(t *testing.T) {
	alerts := strings.Split(read(t, "appliance/monitoring/alerts.yml"), "- alert: Strongroom")
	causes := listCriticalCauses(t)
	if !slices.Contains(causes, "no-quorum") || !slices.Contains(causes, "disk-low") {
		t.Fatal("the patterns of this test are out of date")
	}

	for _, cause := range causes {
		watches := regexp.MustCompile(`(?i)^` + strings.ReplaceAll(cause, "-", "") + `\n|cause="` + cause + `"`)
		if !slices.ContainsFunc(alerts, func(alert string) bool {
			isCritical := strings.Contains(alert, "{severity: critical}") || strings.Contains(alert, "by (job, severity)")
			return isCritical && watches.MatchString(alert)
		}) {
			t.Errorf("the cause %s can be critical, and has no critical alert", cause)
		}
	}
}

// Each cause of trouble in the status and the console has an alert of the same name, and the reverse.
func TestTroublesAndAlertsHaveTheSameCauses(t *testing.T) {
	rules := read(t, "api/internal/health/rules.go") + readStatusRules(t)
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
