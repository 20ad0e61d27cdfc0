package policysetting_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/policysetting"
	"strongroom.internal/appliance/internal/base/policysetting/settingtest"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// listFields returns the JSON names in a struct. Those of the structs in a list follow the list's name and a dot.
func listFields(of reflect.Type, prefix string) (names []string) {
	for field := range of.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		kind := field.Type.Kind()
		isCollection := kind == reflect.Slice || kind == reflect.Map
		switch {
		case name == "-":
		case field.Anonymous:
			names = append(names, listFields(field.Type, prefix)...)
		case kind == reflect.Struct && field.Type != reflect.TypeFor[time.Time]():
			names = append(names, listFields(field.Type, prefix+name+".")...)
		case isCollection && field.Type.Elem().Kind() == reflect.Struct:
			names = append(names, prefix+name)
			names = append(names, listFields(field.Type.Elem(), prefix+name+".")...)
		default:
			names = append(names, prefix+name)
		}
	}
	return names
}

func TestEachSettingOfTheAPIHasOneDescription(t *testing.T) {
	undescribed := append(listFields(reflect.TypeFor[wire.Policy](), ""), "rules.before")
	for _, setting := range policysetting.ListTenantSettings() {
		i := slices.Index(undescribed, setting.Name)
		if i < 0 {
			t.Errorf("%s is described twice, or isn't a setting", setting.Name)
			continue
		}
		undescribed = slices.Delete(undescribed, i, i+1)

		lacksRisk := setting.Risk == "" && setting.Weaker != policysetting.Never
		if setting.Weaker == policysetting.InvalidDirection || lacksRisk {
			t.Errorf("%s needs a direction and a risk", setting.Name)
		}
	}

	for _, name := range undescribed {
		t.Errorf("%s has no description: add a row to table.go", name)
	}
}

func TestEachLoggedSettingHasADescription(t *testing.T) {
	splitByResolve := []string{"platforms", "platforms.name", "platforms.minimum", "platforms.no_codes"}
	for _, logged := range listFields(reflect.TypeFor[account.Policy](), "") {
		key := strings.Replace(policysetting.TranslateName(logged), "rules.", "rules.any.", 1)
		if _, isKnown := policysetting.Find(key); !isKnown && !slices.Contains(splitByResolve, logged) {
			t.Errorf("the log's %s has no description: add it to table.go, or its name to namesInAPI", logged)
		}
	}
}

func TestDefaultsAreThoseOfTheCluster(t *testing.T) {
	want := map[string]int{
		"max_credentials": account.DefaultCredentials, "max_app_passwords": account.MaxAppPasswords,
		"step_up_minutes": account.DefaultStepUpMinutes, "sign_in_minutes": account.DefaultSignInMinutes,
		"browser_days": account.DefaultBrowserDays, "web_reset_days": account.DefaultWebResetDays,
		"sends_per_sign_in": account.DefaultSendsPerSignIn, "sends_per_phone": account.DefaultSendsPerPhone,
		"sends_per_account": account.DefaultSendsPerAccount, "send_cooldown_seconds": account.DefaultSendCooldown,
		"recovery_wait_days": account.DefaultRecoveryWait, "recovery_floor_days": account.DefaultRecoveryFloor,
		"recovery_pause_days": account.DefaultRecoveryPause, "removal_days": account.DefaultRemovalDays,
		"officer_approvals": account.DefaultOfficerApprovals, "reset_wait_minutes": account.DefaultResetWaitMinutes,
	}
	for _, setting := range policysetting.ListTenantSettings() {
		if setting.Default != want[setting.Name] && setting.Name != "rules.remember_days" {
			t.Errorf("%s has the default %d, want %d", setting.Name, setting.Default, want[setting.Name])
		}
	}
}

// compareWithList reports the settings for which a replicated list and the description disagree without a reason, and
// the reasons that no setting needs.
func compareWithList(t *testing.T, reasons map[string]string, agrees func(c settingtest.Case) bool) {
	for _, c := range settingtest.ListCases(t, time.Now()) {
		reason := reasons[c.Name]
		if agrees(c) == (reason != "") {
			t.Errorf("%s: list and description agree: %t; the reason to differ is %q", c.Name, agrees(c), reason)
		}
		delete(reasons, c.Name)
	}
	for name := range reasons {
		t.Errorf("%s isn't a setting", name)
	}
}

func TestOneOperatorCanMakeNoWeakening(t *testing.T) {
	for _, c := range settingtest.ListCases(t, time.Now()) {
		if machine.OnlyRestrictsPolicy(*convert(t, c.Strict), *convert(t, c.Weak)) {
			t.Errorf("one operator can weaken %s", c.Name)
		}
	}
}

// One operator can withdraw a permission: turn a switch off, remove an item, or end the grace period sooner.
func TestOneOperatorCanWithdrawEachPermission(t *testing.T) {
	const locksOut = "withdrawing it can lock users out"
	reasons := map[string]string{
		"passkey_origins":       locksOut,
		"case_sensitive_names":  locksOut,
		"groups_may_be_empty":   locksOut,
		"rule_exemptions":       locksOut,
		"rules.before":          locksOut,
		"rules.report_only":     locksOut,
		"rules.methods":         locksOut,
		"rules.except_groups":   locksOut,
		"rules.except_networks": locksOut,
		"excluded_classes":      "no attack is stopped by withdrawing it",
		"enrol_accounts":        "it is a list, but the log has only its length, so it is described as a number",
	}
	permissions := []policysetting.Direction{policysetting.IfOn, policysetting.IfAdded, policysetting.IfLater}
	compareWithList(t, reasons, func(c settingtest.Case) bool {
		needsOneOperator := machine.OnlyRestrictsPolicy(*convert(t, c.Weak), *convert(t, c.Strict))
		return needsOneOperator == slices.Contains(permissions, c.Weaker)
	})
}

// Turning a restriction on ends the sessions that it would refuse.
func TestRestrictionsEndSessions(t *testing.T) {
	const (
		noProof = "it refuses no kind of proof"
		waiver  = "any change of a running grace period ends its sign-ins"
	)
	reasons := map[string]string{
		"born_protected":       noProof,
		"no_way_back":          noProof,
		"signed_step_ups":      noProof,
		"enforce_step_ups":     noProof,
		"tell_phones":          noProof,
		"reset_local_presence": noProof,
		"log_countries":        noProof,
		"rules.deny":           "rules are applied again when a session opens an application",
		"listed_only":          "a session doesn't say which device has shown its code",
		"passkey_rp_id":        "after any change, no earlier passkey works",
		"enrol_until":          waiver,
	}
	compareWithList(t, reasons, func(c settingtest.Case) bool {
		counted := account.Tightenings{}.CountChange(convert(t, c.Weak), convert(t, c.Strict))
		return (counted != account.Tightenings{}) == (c.Weaker == policysetting.IfOff)
	})
}

func TestWeakeningsEndNoSessions(t *testing.T) {
	reasons := map[string]string{"passkey_rp_id": "after any change, no earlier passkey works"}
	compareWithList(t, reasons, func(c settingtest.Case) bool {
		return account.Tightenings{}.CountChange(convert(t, c.Strict), convert(t, c.Weak)) == account.Tightenings{}
	})
}

func convert(t *testing.T, policy wire.Policy) *account.Policy {
	t.Helper()
	stored, err := api.Policy(&policy)
	check(t, err)
	return stored
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
