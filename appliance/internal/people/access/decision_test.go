package access

import (
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// listWaysIn lists the methods with which a decision lets the person in.
func listWaysIn(d Decision) []string {
	if d.Cause != NotRefused {
		return nil
	}
	return d.KeepAllowed(append([]string{wire.MethodBrowser, wire.MethodAppPassword}, WebMethods...))
}

// Nobody gains from a doubt: an unknown address, a missing group, a distribution list, or no directory. Nor does a report change anything.
func FuzzDecide(f *testing.F) {
	f.Add(`[{"name":"office","networks":["192.0.2.0/24"]},{"name":"keys","groups":["a"],"methods":["passkey"]},{"name":"rest","deny":true}]`,
		"192.0.2.7", true, false, false)
	f.Add(`[{"name":"try","report_only":true,"deny":true},{"name":"away","except_networks":["2001:db8::/32"],"except_groups":["b"],"remember_days":0}]`,
		"2001:db8::7", false, true, true)
	f.Add(`[{"name":"exception","groups":["a","b"],"applications":["vpn"]},{"name":"closed","except_groups":["a"],"deny":true}]`, "", true, true, true)
	f.Add(`[{"name":"office","networks":["192.0.2.0/24"]},{"name":"rest","deny":true}]`, "198.51.100.7", false, false, false)
	f.Add(`[{"name":"leavers","groups":["a"],"deny":true}]`, "", true, false, false)
	f.Fuzz(func(t *testing.T, rules, address string, isInA, isInB, hasAllowedGroups bool) {
		list := &wire.AccessRules{Groups: map[string]string{"a": "id-a", "b": "id-b"}}
		if json.Unmarshal([]byte(rules), &list.Rules) != nil || slices.ContainsFunc(list.Rules, func(r wire.Rule) bool { return r.Name == "" }) {
			return
		}
		known := facts{application: Application{Name: "vpn"}, standings: map[string]directory.Standing{}}
		for id, isMember := range map[string]bool{"id-a": isInA, "id-b": isInB} {
			if isMember {
				known.standings[id] = directory.Member
			}
		}
		known.address, _ = netip.ParseAddr(address)
		if hasAllowedGroups {
			known.application.AllowedGroups = []string{"id-a"}
		}
		ways := listWaysIn(decide(list, known))

		withStanding := func(standing directory.Standing) facts {
			changed := known
			changed.standings = maps.Clone(known.standings)
			changed.standings["id-a"] = standing
			return changed
		}
		for doubt, doubtful := range map[string]facts{
			"an unknown address":  {application: known.application, standings: known.standings},
			"no directory":        {application: known.application, address: known.address},
			"a missing group":     withStanding(directory.GroupMissing),
			"hidden members":      withStanding(directory.MembersHidden),
			"a distribution list": withStanding(directory.RestrictedOnly),
		} {
			for _, method := range listWaysIn(decide(list, doubtful)) {
				if !slices.Contains(ways, method) {
					t.Errorf("%s lets the person in with %s", doubt, method)
				}
			}
		}

		enforced := *list
		enforced.Rules = slices.DeleteFunc(slices.Clone(list.Rules), func(r wire.Rule) bool { return r.ReportOnly })
		if got := listWaysIn(decide(&enforced, known)); !slices.Equal(got, ways) {
			t.Errorf("the ways in are %v, and %v without the rules that only report", ways, got)
		}
	})
}
