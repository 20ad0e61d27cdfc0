package company

import (
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/policysetting"
	"strongroom.internal/appliance/internal/base/policysetting/settingtest"
)

func TestCodeDomainIsSetOnlyForNewCompaniesAndFollowsThePortal(t *testing.T) {
	for _, c := range []struct {
		line, present, want string
		isNew               bool
	}{
		{isNew: true, want: "2fa.acme.example"},
		{isNew: true, line: "code_domain = ''"},
		{isNew: true, line: "code_domain = 'acme.example'", want: "acme.example"},
		{isNew: false, want: ""},
		{present: "2fa.acme.example", want: "2fa.acme.example"},
		{present: "former.acme.example", want: "2fa.acme.example"},
	} {
		content := strings.NewReplacer("[policy]", "[policy]\n"+c.line, "acme-ca", "/etc/acme-ca").Replace(Example)
		file, err := parseCompany(DefaultFile, []byte(content))
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := file.completePolicy(wire.Policy{CodeDomain: c.present}, c.isNew); got.CodeDomain != c.want {
			t.Errorf("%+v gives %q", c, got.CodeDomain)
		}
	}

	for _, origin := range []string{"", "https://192.0.2.1:8443", "https://[::1]", "https://a_b.example"} {
		if got := codeDomainOf(origin); got != "" {
			t.Errorf("%q has the domain %q", origin, got)
		}
	}
}

func TestPortalBecomesAPasskeyOriginOnlyUnderTheRelyingParty(t *testing.T) {
	const login, portal = "https://login.acme.example", "https://2fa.acme.example"
	for relyingParty, want := range map[string][]string{"acme.example": {login, portal}, "fa.acme.example": {login}} {
		present := wire.Policy{PasskeyRPID: relyingParty, PasskeyOrigins: []string{login}}
		got, warnings := mustParseExample(t).completePolicy(present, false)

		if !slices.Equal(got.PasskeyOrigins, want) {
			t.Errorf("under %s, the origins are %q, want %q", relyingParty, got.PasskeyOrigins, want)
		}
		isWarned := strings.Contains(strings.Join(warnings, "\n"), "passkeys won't work at 2fa.acme.example")
		if isWarned == slices.Contains(want, portal) {
			t.Errorf("under %s, the warnings are %q", relyingParty, warnings)
		}
	}
}

func TestPlanWarnsOfResetsWithoutSafeguards(t *testing.T) {
	const setting = "browser_days = 14"
	for replacement, want := range map[string]string{
		setting:                "",
		"reset_by_code = true": "reset_by_code skips",
	} {
		goal, has := newGoalAndPresent()
		goal.policy = mustParseExample(t, setting, replacement).policy
		goal.policy.Managed = true
		goal.policy.Officers = []string{newOfficer(t, "olga", 1), newOfficer(t, "otto", 2)}
		has.tenant.Policy = goal.policy // so there is nothing to change

		got := strings.Join(mustPlan(t, goal, has).warnings, "\n")
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("with %q, the warnings are %q, want %q", replacement, got, want)
		}
	}
}

func TestPlanWarnsOfEachWeakeningAndOfNoTightening(t *testing.T) {
	listWarnings := func(old, next wire.Policy) string {
		goal, has := newGoalAndPresent()
		goal.policy, has.tenant.Policy = next, old
		return strings.Join(mustPlan(t, goal, has).warnings, "\n")
	}

	for _, c := range settingtest.ListCases(t, time.Now()) {
		got := listWarnings(c.Strict, c.Weak)
		if !strings.Contains(got, "this changes "+c.Key+" ") || !strings.Contains(got, c.Risk) {
			t.Errorf("weakening %s gives the warnings %q", c.Name, got)
		}

		got = listWarnings(c.Weak, c.Strict)
		if strings.Contains(got, "this changes") != (c.Weaker == policysetting.IfChanged) {
			t.Errorf("tightening %s gives the warnings %q", c.Name, got)
		}
	}
}

func TestPlanOfANewInstallationWarnsOfNoWeakening(t *testing.T) {
	goal, has := newGoalAndPresent()
	goal.policy, _ = mustParseExample(t).completePolicy(wire.Policy{}, true)
	goal.policy.Officers = []string{newOfficer(t, "olga", 1), newOfficer(t, "otto", 2)}
	if got := mustPlan(t, goal, has).warnings; len(got) > 0 {
		t.Errorf("the warnings are %q", got)
	}
}
