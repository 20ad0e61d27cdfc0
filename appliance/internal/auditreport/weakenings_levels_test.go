package auditreport

import (
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

func logLevel(level int) audit.Entry {
	return audit.Entry{Operation: "raise-level", Detail: fmt.Sprintf(`to %d, by release "1.12.0"`, level)}
}

func TestStepUpsThatWereTurnedOffAreWeakUntilTheyAreEnforcedForAll(t *testing.T) {
	for level, isWeak := range map[int]bool{account.LevelPermits - 1: true, account.LevelPermits: false} {
		entries := append(logPolicies(t, `"enforce_step_ups":true`, ""), logLevel(level))

		during := makePage(t, exportFrom(t, []audit.Entry{filler}, entries)).Text("answers")
		expectText(t, during, "changed enforce_step_ups from on to off")
		if strings.Contains(during, "made the safeguard the default for every tenant") == isWeak {
			t.Errorf("at level %d, the report says: %s", level, during)
		}

		later := makePage(t, exportFrom(t, entries, []audit.Entry{filler})).Text("answers")
		if strings.Contains(later, "enforce_step_ups was off") != isWeak {
			t.Errorf("at level %d, a later report says: %s", level, later)
		}
	}
}

func TestOptionalSecondFactorIsWeakerOnlyAfterARequiredOne(t *testing.T) {
	const grace = `"managed":true,"fold_names":true,"enrol_applications":["vpn"]`
	entries := logPolicies(t, grace+`,"enrol_until":"2031-01-01T00:00:00Z"`, grace+`,"second_factor":"optional"`)

	// No policy has named it before, so only the entry of the change shows what it was.
	last := &entries[len(entries)-1]
	for before, isWeaker := range map[string]bool{`"required"`: true, "none": false} {
		last.Detail = "second_factor: " + before + ` -> "optional"`
		answers := makePage(t, exportFrom(t, []audit.Entry{filler}, entries)).Text("answers")
		if strings.Contains(answers, "changed second_factor from required to optional") != isWeaker {
			t.Errorf("after %s, the report says: %s", before, answers)
		}
	}
}
