package company

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/dev"
	"strongroom.internal/appliance/internal/admin/setup"
	"strongroom.internal/appliance/internal/base/policysetting"
	firmwaresim "strongroom.internal/firmware-sim"
)

// listWeakerSettings names the settings in which a policy is weaker than an empty one, without those that only describe
// the installation.
func listWeakerSettings(policy any) string {
	var names []string
	for _, w := range policysetting.Compare(policysetting.Values{}.Resolve(), policysetting.Parse([]byte(formatValue(policy))).Resolve()) {
		if !w.IsSetup {
			names = append(names, w.Name)
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " ")
}

func TestEachWayToMakeATenantHasTheSafeguardsOfAnEmptyPolicy(t *testing.T) {
	example, _ := mustParseExample(t).completePolicy(wire.Policy{}, true)
	withoutSettings, _ := mustParseExample(t, "browser_days = 14", "").completePolicy(wire.Policy{}, true)
	lab := map[string]any{}
	for setting := range strings.FieldsSeq(setup.LabPolicy) {
		name, value, _ := strings.Cut(setting, "=")
		if lab[name] = value; json.Valid([]byte(value)) {
			lab[name] = json.RawMessage(value)
		}
	}

	const pacesOfSMS = "send_cooldown_seconds sends_per_account sends_per_phone"
	for way, c := range map[string]struct {
		policy any
		want   string
	}{
		"policy set":                      {wire.Policy{}, ""},
		"the example company.toml":        {example, "allow_reveal"},
		"a company.toml without [policy]": {withoutSettings, "allow_reveal"},
		"dev":                             {dev.DefaultPolicy(), "allow_reveal"},
		"the lab":                         {lab, "allow_reveal"},
		"the simulator's demo": {
			firmwaresim.DemoPolicy(),
			"allow_app_passwords allow_recovery allow_reveal open_enrolment recovery_hours " + pacesOfSMS + " sends_per_sign_in tell_spent",
		},
		"the simulator's company": {
			firmwaresim.CompanyPolicy("http://localhost:1", "http://localhost:2"),
			"allow_app_passwords allow_recovery allow_reveal allow_web_reset recovery_floor_days recovery_hours recovery_wait_days " +
				pacesOfSMS + " web_reset_days",
		},
	} {
		if got := listWeakerSettings(c.policy); got != c.want {
			t.Errorf("%s weakens %q, want %q", way, got, c.want)
		}
	}
}
