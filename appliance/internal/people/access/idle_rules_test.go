package access

import (
	"strings"
	"testing"

	"strongroom.internal/api/wire"
)

func TestRuleIsIdleUnlessItRestrictsOrShields(t *testing.T) {
	admins := wire.Rule{Name: "only-admins", Groups: []string{"Admins"}, Applications: []string{"switches"}}
	for name, c := range map[string]struct {
		rules  []wire.Rule
		isIdle bool
	}{
		"alone":                      {[]wire.Rule{admins}, true},
		"after a deny":               {[]wire.Rule{{Deny: true}, admins}, true},
		"before another application": {[]wire.Rule{admins, {Deny: true, Applications: []string{"vpn"}}}, true},
		"before other people":        {[]wire.Rule{admins, {Deny: true, ExceptGroups: admins.Groups}}, true},
		"before a deny":              {[]wire.Rule{admins, {Deny: true}}, false},
		"before a trial":             {[]wire.Rule{admins, {Deny: true, ReportOnly: true}}, false},
		"before remember_days":       {[]wire.Rule{admins, {RememberDays: new(0)}}, false},
	} {
		warnings := strings.Join(WarnOfHiddenRules(c.rules), "\n")
		if !strings.Contains(warnings, `except_groups = ["Admins"] in the place of groups, and deny`) ||
			strings.Contains(warnings, "only-admins has no effect") != c.isIdle ||
			strings.Contains(warnings, "only-admins keeps nobody out: it only exempts") == c.isIdle {
			t.Errorf("%s: %q", name, warnings)
		}
	}
}

func TestIdleRuleCountsAsStoredOnlyIfUnchanged(t *testing.T) {
	idle := IdleRule{Rule: wire.Rule{Name: "a", Groups: []string{"Admins"}, Methods: []string{}}}
	for group, want := range map[string]bool{"Admins": true, "Staff": false} {
		if got := idle.IsAmong([]wire.Rule{{Name: "a", Groups: []string{group}}}); got != want {
			t.Errorf("stored for %s: %t", group, got)
		}
	}
}

func TestRuleThatNoSignInReachesIsIdle(t *testing.T) {
	a, b, both := []string{"a"}, []string{"b"}, []string{"a", "b"}
	wide, narrow := []string{"192.0.2.0/24"}, []string{"192.0.2.0/25"}
	for idle, cases := range [][][]wire.Rule{
		0: {
			{{ReportOnly: true}, {}},
			{{Applications: a}, {Applications: both}, {}},
			{{Groups: a}, {Groups: both}, {}},
			{{ExceptGroups: both}, {ExceptGroups: a}, {}},
			{{Networks: narrow}, {Networks: wide}, {}},
			{{ExceptNetworks: wide}, {ExceptNetworks: narrow}, {}},
			{{Groups: both, ExceptGroups: a, Networks: wide, ExceptNetworks: narrow}},
		},
		1: {
			{{}, {Applications: a}},
			{{Applications: a}, {Applications: b}, {Applications: both}},
			{{Groups: both, Networks: wide}, {Groups: a, Networks: narrow}},
			{{ExceptGroups: a, ExceptNetworks: narrow}, {ExceptGroups: both, ExceptNetworks: wide}},
			{{Groups: a, ExceptGroups: a}},
			{{Networks: narrow, ExceptNetworks: wide}},
		},
	} {
		for _, rules := range cases {
			for i := range rules {
				rules[i].RememberDays = new(i)
			}
			if got := ListIdleRules(rules); len(got) != idle {
				t.Errorf("%+v: got %v, want %d", rules, got, idle)
			}
		}
	}
}

func TestRuleThatOnlyReportsIsNotSaidToExempt(t *testing.T) {
	rules := []wire.Rule{{Name: "admins", Groups: []string{"Admins"}, ReportOnly: true}, {Name: "others", Deny: true}}
	if got := WarnOfExemptions(rules); len(got) != 1 || !strings.Contains(got[0], "exempts nobody while it has") {
		t.Errorf("got %q", got)
	}
}
