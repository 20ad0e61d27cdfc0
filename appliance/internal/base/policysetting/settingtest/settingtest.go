// Package settingtest generates a weakening of each setting from its description.
package settingtest

import (
	"cmp"
	"crypto/ed25519"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/policysetting"
)

// Case is two valid policies that differ in one setting.
type Case struct {
	policysetting.Setting
	Key          string // of the weakening
	Strict, Weak wire.Policy
}

type object = map[string]any

// sample has two values for a setting whose direction doesn't give any. A nil value is absent.
type sample struct {
	less, more any
	key        string // if the setting's name isn't enough
}

const firstGroup, secondGroup = "00000000-0000-0000-0000-000000000001", "00000000-0000-0000-0000-000000000002"

func newOfficer(t testing.TB, name string) string {
	seed := make([]byte, ed25519.SeedSize)
	copy(seed, name)
	key, err := ssh.NewPublicKey(ed25519.NewKeyFromSeed(seed).Public())
	if err != nil {
		t.Fatal(err)
	}
	return name + " account=none " + strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
}

func listSamples(t testing.TB, now time.Time) map[string]sample {
	growing := func(items ...string) sample { return sample{less: items[:len(items)-1], more: items} }
	ofRule := func(key string, s sample) sample {
		s.key = "rules." + key
		return s
	}
	officers := []string{newOfficer(t, "olga"), newOfficer(t, "otto"), newOfficer(t, "omar"), newOfficer(t, "ola")}
	tomorrow := now.Add(24 * time.Hour).UTC().Truncate(time.Second)
	networks := growing("192.0.2.0/24", "198.51.100.0/24")
	inOrder, reversed := []object{denying(), admitting()}, []object{admitting(), denying()}

	return map[string]sample{
		"excluded_classes":    growing("child"),
		"no_codes":            growing("watchos"),
		"minimum_versions":    {less: "9.3", more: "10", key: "minimum_versions.ios"},
		"recovery_hours":      {more: 24, key: "recovery_hours.email"},
		"second_factor":       {less: "optional", more: "required"},
		"managed":             {less: true},
		"fold_names":          {less: true},
		"code_domain":         {less: "acme.example", more: "other.example"},
		"passkey_rp_id":       {less: "login.acme.example", more: "acme.example"},
		"passkey_origins":     growing("https://login.acme.example", "https://new.login.acme.example"),
		"officer_origins":     growing("https://desk.login.acme.example"),
		"officers":            growing(officers...),
		"groups":              {less: firstGroup, more: secondGroup, key: "groups.staff"},
		"groups_may_be_empty": growing("staff"),
		"rule_clients":        growing("portal"),
		"rule_exemptions":     growing("web-1"),
		"enrol_until":         {more: tomorrow},
		"enrol_applications":  growing("vpn", "wiki"),
		"enrol_accounts":      growing("AAAAAAAA"),

		"rules":                 {less: []object{admitting()}, more: inOrder, key: "rules"},
		"rules.before":          {less: inOrder, more: reversed, key: "rules"},
		"rules.deny":            {more: true, key: "rules.closed.deny"},
		"rules.report_only":     {more: true, key: "rules.closed.report_only"},
		"rules.methods":         ofRule("open.methods", growing("browser", "otp")),
		"rules.remember_days":   {less: 0, key: "rules.open.remember_days"},
		"rules.groups":          ofRule("closed.groups", growing("staff", "guests")),
		"rules.except_groups":   ofRule("closed.except_groups", growing("staff")),
		"rules.applications":    ofRule("closed.applications", growing("vpn", "wiki")),
		"rules.networks":        ofRule("closed.networks", networks),
		"rules.except_networks": ofRule("closed.except_networks", networks),
	}
}

func denying() object { return object{"name": "closed", "deny": true, "applications": []string{"vpn"}} }

func admitting() object { return object{"name": "open", "methods": []string{"passkey", "browser"}} }

// keysOfWholeRules has the key of the weakening for the samples that replace all rules.
var keysOfWholeRules = map[string]string{"rules": "rules.closed", "rules.before": "rules.open.before"}

// ListCases returns a case for each tenant setting that can be weakened. Times in the policies are soon after now.
func ListCases(t testing.TB, now time.Time) (cases []Case) {
	t.Helper()
	samples := listSamples(t, now)
	for _, setting := range policysetting.ListTenantSettings() {
		if setting.Weaker == policysetting.Never {
			continue
		}

		s, hasSample := samples[setting.Name]
		if !hasSample {
			s = deriveSample(t, setting)
		}
		strict, weak := s.less, s.more
		if slices.Contains(downwards, setting.Weaker) {
			strict, weak = weak, strict
		}

		key := cmp.Or(s.key, setting.Name)
		cases = append(cases, Case{
			Setting: setting, Key: cmp.Or(keysOfWholeRules[setting.Name], key),
			Strict: makePolicy(t, key, strict), Weak: makePolicy(t, key, weak),
		})
	}
	return cases
}

// downwards are the directions in which less is weaker.
var downwards = []policysetting.Direction{
	policysetting.IfOff, policysetting.IfLower, policysetting.IfOlder, policysetting.IfRemoved,
}

// deriveSample takes the default as a number's weaker value, so that the cases also test what an absent one means.
func deriveSample(t testing.TB, setting policysetting.Setting) sample {
	switch setting.Weaker {
	case policysetting.IfOn, policysetting.IfOff:
		return sample{more: true}
	case policysetting.IfHigher:
		return sample{less: setting.Default - 1}
	case policysetting.IfLower:
		return sample{more: setting.Default + 1}
	}
	t.Fatalf("%s needs two values in listSamples", setting.Name)
	return sample{}
}

// makePolicy returns a policy in which each setting can be set, with one more value.
func makePolicy(t testing.TB, key string, value any) (policy wire.Policy) {
	rules := object{"closed": denying(), "open": admitting()}
	fields := object{
		"managed": true, "fold_names": key != "case_sensitive_names",
		"officers":      []string{newOfficer(t, "olga"), newOfficer(t, "otto"), newOfficer(t, "omar")},
		"passkey_rp_id": "login.acme.example", "passkey_origins": []string{"https://login.acme.example"},
		"groups": object{"staff": firstGroup, "guests": secondGroup}, "rules": []any{rules["closed"], rules["open"]},
		"enrol_applications": []string{"vpn"}, "minimum_versions": object{}, "recovery_hours": object{},
	}

	parent, path := fields, strings.Split(key, ".")
	switch len(path) {
	case 2:
		parent = fields[path[0]].(object)
	case 3:
		parent = rules[path[1]].(object)
	}

	name := path[len(path)-1]
	parent[name] = value
	isKeptIfAbsent := name == "rule_exemptions"
	if items, isList := value.([]string); value == nil || (isList && len(items) == 0 && !isKeptIfAbsent) {
		delete(parent, name)
	}

	encoded, err := json.Marshal(fields)
	if err == nil {
		err = json.Unmarshal(encoded, &policy)
	}
	if err != nil {
		t.Fatalf("%s: %v", key, err)
	}
	return policy
}
