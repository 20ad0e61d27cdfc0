package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/access"
)

func TestExplainReadsTheRulesOfADraft(t *testing.T) {
	const rule = "tenant = 'acme'\n[groups]\nAdmins = 'CN=Admins,DC=acme'\n[[rules]]\nname = 'admins'\n"
	const ofPolicy = "[[rules]]\nname = 'all'\n"
	describeDraft := func(path string) string {
		var q connect.Question
		if err := readDraft(path, &q); err != nil {
			return err.Error()
		}
		list, _, err := q.Draft(wire.AccessRules{
			Groups:           map[string]string{"Old": "6f1c2a4e-93b0-4d57-8a1e-0c5d7b9e3f21"},
			GroupsMayBeEmpty: []string{"Old"}, RuleClients: []string{"old"},
		})
		if err != nil {
			return err.Error()
		}
		return fmt.Sprint(list.Groups, list.Rules, list.GroupsMayBeEmpty, list.RuleClients)
	}

	for text, says := range map[string]string{
		rule + "groups = ['Admins']":         "cn=admins,dc=acme",
		rule + "groups = ['Admin']":          "must be a name in the table groups",
		rule + "group = ['Admins']":          "line 6: rules, number 1: group: no such key",
		rule + "deny = 'yes'":                "true or false",
		`{"rules": [{"name": "everybody"}]}`: "everybody",
		"":                                   "no table [[rules]]",

		ofPolicy:                                  "[Old] [old]",
		ofPolicy + "groups = ['Old']":             "[Old] [old]",
		"rule_clients = ['new']\n" + ofPolicy:     "[Old] [new]",
		"groups_may_be_empty = []\n" + ofPolicy:   "[] [old]",
		rule:                                      "[] [old]",
		rule + "[policy]\nrule_clients = ['new']": "[] [new]",
	} {
		path := filepath.Join(t.TempDir(), "acme.toml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := describeDraft(path); !strings.Contains(got, says) {
			t.Errorf("%q gives %s", text, got)
		}
	}
}

func TestExplainReadsTheSettingsOfADraft(t *testing.T) {
	for text, keepsOthers := range map[string]bool{
		"passkey_required = true": true, "tenant = 'acme'\n[policy]\npasskey_required = true": false,
	} {
		path := filepath.Join(t.TempDir(), "acme.toml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var q connect.Question
		if err := readDraft(path, &q); err != nil {
			t.Fatal(err)
		}

		policy := access.Policy{NoWebDevices: true, Passkeys: wire.PasskeyPolicy{RPID: "acme.example"}}
		q.DraftPolicy(&policy)
		if !policy.Passkeys.Required || policy.Passkeys.RPID == "" || policy.NoWebDevices != keepsOthers {
			t.Errorf("%q gives %+v", text, policy)
		}
	}
}

func TestPolicyChangesShowRulesAndCountWaivedAccounts(t *testing.T) {
	old := wire.Policy{Rules: []wire.Rule{{Name: "away"}}}
	const text = "managed = true\nfold_names = true\nenrol_until = 2027-03-01T00:00:00Z\nenrol_applications = ['vpn']\nenrol_accounts = ['q3Zr8xKd']\n" +
		"[[rules]]\nname = 'away'\nremember_days = 0"
	next, err := policyfile.Parse([]byte(text), old)
	got := strings.Join(describePolicyChanges(&old, &next), "\n")
	for _, want := range []string{"rules.away.remember_days: none -> 0", `"1 accounts`, "2027-03-01"} {
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("want %s, got %v and:\n%s", want, err, got)
		}
	}
}
