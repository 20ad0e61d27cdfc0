//go:build e2e && !race

package models

import (
	"math/rand/v2"
	"slices"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/long"
)

// The directory hides who is in Sales, and later deletes Admins while it is empty. Nobody gains from either, and only
// a rule that depends on Sales may keep more people out.
func TestRandomRulesGiveHiddenMembersNothing(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	h := &ruledHistory{
		history: &history{t: t, site: s, random: rand.New(rand.NewPCG(chooseSeeds(t)[0], 1))},
		radius:  s.OpenExplainer(connect.RADIUS), portal: s.OpenExplainer(connect.Portal),
	}
	h.people = []*ruledPerson{h.hire(), h.hire()}
	for _, p := range h.people {
		p.app, _ = s.EnrolApp(s.Invite(p.name))
	}

	member := h.people[0]
	member.groups["Sales"] = true
	s.Directory.AddGroup("Sales", member.name)
	s.Directory.AddGroup("Staff", "Sales")
	s.Directory.AddGroup("Admins")
	s.Directory.HideMembers("Sales")
	s.Directory.HideMemberOf(member.name)
	s.NameGroups(ruledGroups...)

	s.SetRules(wire.Rule{Name: "admins", Groups: []string{"Admins"}, Deny: true})
	for _, application := range []string{"vpn", site.ChatClient} { // so both connectors see the empty group
		if !h.signIn(ruledCase{who: member, application: application, method: wire.MethodOTP}) {
			t.Fatalf("an empty group closes %s", application)
		}
	}
	s.Directory.Delete("Admins")

	dependsOnSales := func(rule wire.Rule) bool {
		groups := slices.Concat(rule.Groups, rule.ExceptGroups)
		return slices.Contains(groups, "Sales") || slices.Contains(groups, "Staff")
	}
	for i := range long.Times(80, 500) {
		if i%4 == 0 {
			h.drawRules()
		}

		c := h.drawCase()
		want, explained, got := h.expectEntry(c), h.explain(c), h.signIn(c)
		isExcused := !got && slices.ContainsFunc(s.Policy.Rules, dependsOnSales)
		if got != want && !isExcused || explained != got {
			t.Fatalf("case %d: %+v of %s opens: %t, explain says %t, and the oracle %t. The rules: %+v",
				i, c, c.who.name, got, explained, want, s.Policy.Rules)
		}
	}
}
