package account

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"unicode"
)

// Valid rules can be stored, and have what connectors rely on.
func FuzzValidateRules(f *testing.F) {
	const id = "0b51a5f1-0000-4000-8000-000000000001"
	f.Add("office", "admins", "Admins", id, `[{"groups":["Admins"],"methods":["passkey","browser"],"remember_days":1},{"networks":["192.0.2.0/24"]}]`)
	f.Add("away", "closed", "A b", id, `[{"except_networks":["2001:db8::/32"],"except_groups":["A b"]},{"deny":true,"applications":["vpn"]}]`)
	f.Add("twice", "twice", "", "", `[{},{"networks":["::ffff:192.0.2.0/120"]}]`)
	f.Fuzz(func(t *testing.T, firstName, otherName, group, groupID, rules string) {
		p := AccessPolicy{Groups: map[string]string{group: groupID}}
		if json.Unmarshal([]byte(rules), &p.Rules) != nil {
			return
		}
		for i := range p.Rules {
			p.Rules[i].Name = otherName
		}
		if len(p.Rules) > 0 {
			p.Rules[0].Name = firstName
		}
		p.RulesVersion = p.ComputeRulesVersion()
		if err := p.validateRules(); err != nil {
			if strings.ContainsFunc(err.Error(), func(r rune) bool { return r != '\n' && unicode.IsControl(r) }) {
				t.Errorf("the error has a control character: %q", err)
			}
			return
		}
		var stored AccessPolicy
		if err := decoder.Unmarshal(must(encoder.Marshal(p)), &stored); err != nil || stored.validateRules() != nil {
			t.Errorf("stored, the rules are invalid: %v, %v", err, stored.validateRules())
		}
		var signed map[string]any
		if err := json.Unmarshal(must(json.Marshal(p.Rules)), &signed); err != nil || len(signed) != len(p.Rules) {
			t.Errorf("operators would sign %d of %d rules: %v", len(signed), len(p.Rules), err)
		}
		for _, rule := range p.Rules {
			for _, text := range slices.Concat(rule.Networks, rule.ExceptNetworks) {
				if network, err := netip.ParsePrefix(text); err != nil || !network.Contains(network.Addr().Unmap()) {
					t.Errorf("the network %q doesn't match its own address: %v", text, err)
				}
			}
			for _, name := range slices.Concat(rule.Groups, rule.ExceptGroups) {
				if p.Groups[name] == "" {
					t.Errorf("the group %q has no id", name)
				}
			}
		}
	})
}
