package directory

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// expectOwnStanding asks with and without the person's groups at hand.
func expectOwnStanding(t *testing.T, d *Directory, name, group string, want Standing, mayBeEmpty ...string) {
	t.Helper()
	settings := []GroupSetting{{"the rule", group, Restricts}}
	for _, defersGroups := range []bool{false, true} {
		d.defersGroups = defersGroups
		p, err := d.Find(t.Context(), name)
		rig.Check(t, err)
		if got, err := d.FindStandings(t.Context(), p, settings, mayBeEmpty...); err != nil || got[group] != want {
			t.Errorf("%s in %s, deferred %t: got %v, %v, want %v", name, group, defersGroups, got[group], err, want)
		}
	}
}

// expectStanding is expectOwnStanding where the check has to agree about a stranger.
func expectStanding(t *testing.T, d *Directory, name, group string, want Standing, mayBeEmpty ...string) {
	t.Helper()
	expectOwnStanding(t, d, name, group, want, mayBeEmpty...)

	report, err := d.CheckGroups(t.Context(), []GroupSetting{{"the rule", group, Restricts}}, mayBeEmpty...)
	if err != nil || (len(report.Hidden) > 0) != (want == MembersHidden) {
		t.Errorf("%s: the check says %+v, %v", group, report, err)
	}
}

func TestDirectoryTakesHiddenMembersForUnknown(t *testing.T) {
	t.Parallel()
	r := startPasswordRig(t, "ann", "ben")
	r.server.AddGroup("Inner", "ann")
	r.server.AddGroup("Outer", "Inner")
	inner, outer := r.server.ID("Inner"), r.server.ID("Outer")
	expectStanding(t, r.Directory, "ann", outer, Member)
	expectStanding(t, r.Directory, "ben", outer, NotMember)

	ofBystander := MembersHidden
	if r.config.hasWindowsGroups() { // tokenGroups tells the two apart
		ofBystander = NotMember
	}
	r.server.HideMembers("Inner")
	r.server.HideMemberOf("ann")
	for _, group := range []string{inner, outer, normalDNOrEmpty(r.server.DN("Inner"))} {
		expectOwnStanding(t, r.Directory, "ann", group, MembersHidden)
		expectStanding(t, r.Directory, "ben", group, ofBystander)
		expectStanding(t, r.Directory, "ben", group, NotMember, inner)
	}

	r.delegation.RefusedGroups = []string{inner}
	err := r.ResetPassword(t.Context(), r.delegation, r.find("ann"), wire.NewSecret("another password"))
	if RefusalOf(err) != errHiddenRefusedGroup {
		t.Errorf("the reset of a hidden member of refused_groups: %v", err)
	}
}

func TestOpenLDAPWarnsBeforeAHiddenListBecomesUnknown(t *testing.T) {
	t.Parallel()
	server := rig.StartOpenLDAP(t, "overlay memberof\naccess to attrs=member by * none")
	server.Add("ann", "ben")
	server.AddGroup("Few", "ann", "ben")
	d, few := openCompany(t, server), server.ID("Few")
	expectWarning := func(want bool, mayBeEmpty ...string) {
		t.Helper()
		report, err := d.CheckGroups(t.Context(), []GroupSetting{{"the rule", few, Restricts}}, mayBeEmpty...)
		if err != nil || strings.Contains(fmt.Sprint(report.NearlyEmpty), "groups_may_be_empty") != want {
			t.Errorf("the check says %+v, %v", report, err)
		}
	}

	expectWarning(false)
	server.RemoveMember("Few", "ben")
	expectWarning(true)
	expectWarning(false, few)
	expectStanding(t, d, "ben", few, NotMember)

	server.RemoveMember("Few", "ann")
	expectStanding(t, d, "ben", few, MembersHidden)
	expectStanding(t, d, "ben", few, NotMember, few)
}

func TestDirectoryFindsANestedMemberOfAHiddenList(t *testing.T) {
	t.Parallel()
	server := rig.StartCompany(t)
	if Kind(server.Kind) == OpenLDAP {
		server = rig.StartOpenLDAP(t, "overlay memberof")
	}
	server.Add("ann", "ben", "cara")
	server.AddGroup("Team", "cara")
	server.AddGroup("Few", "ann", "Team")
	d, few := openCompany(t, server), server.ID("Few")

	server.AddGroup("Others", "ben")
	server.HideMembers("Few")
	expectStanding(t, d, "cara", few, RestrictedOnly)
	expectStanding(t, d, "ben", few, NotMember)
}

func TestOpenLDAPProvesEachClassOfGroupReadable(t *testing.T) {
	t.Parallel()
	const ann, hidden, posix = "uid=ann," + rig.People, "\ndescription: hidden", "posixGroup\ngidNumber: 7"
	groups := []struct {
		name, entry string
		want        Standing
	}{
		{"empty", "groupOfNames\nmember:", NotMember},
		{"empty-posix", posix, NotMember},
		{"posix", posix + "\nmemberUid: ann", Member},
		{"hidden-posix", posix + "\nmemberUid: ann" + hidden, MembersHidden},
		{"unique", "groupOfUniqueNames\nuniqueMember: cn=posix," + rig.Groups, Member},
		{"hidden-unique", "groupOfUniqueNames\nuniqueMember: " + ann + hidden, MembersHidden},
		{"empty-unique", "groupOfUniqueNames\nuniqueMember:", NotMember},
		{"empty-dynamic", "groupOfURLs\nmemberURL: ldap:///" + rig.People + "??sub?(uid=nobody)", NotMember},
		{"remote-dynamic", "groupOfURLs\nmemberURL: ldap://other.invalid/" + rig.People, MembersHidden},
		{"with-deleted", "groupOfNames\nmember: cn=deleted," + rig.Groups, NotMember},
	}
	slapd := rig.Slapd{Settings: "include /etc/ldap/schema/dyngroup.schema"}
	for _, group := range groups {
		slapd.Entries += fmt.Sprintf("dn: cn=%s,%s\ncn: %[1]s\nobjectClass: %[3]s\n\n",
			group.name, rig.Groups, group.entry)
	}
	server := rig.StartOpenLDAPWith(t, slapd)
	server.Add("ann")

	withoutKind := openCompany(t, server, func(c *Config) { c.Kind, c.Filter = "", "(uid={name})" })
	for _, d := range []*Directory{openCompany(t, server), withoutKind} {
		for _, group := range groups {
			expectStanding(t, d, "ann", "cn="+group.name+","+rig.Groups, group.want)
		}
	}
}

func TestDirectoryWithoutKindFindsNestedMembers(t *testing.T) {
	t.Parallel()
	server := rig.StartCompany(t, "ann", "ben", "cara")
	if Kind(server.Kind) == OpenLDAP {
		server = rig.StartOpenLDAP(t, "overlay memberof")
		server.Add("ann", "ben", "cara")
	}
	server.AddGroup("Inner", "ann")
	outer := normalDNOrEmpty(server.AddGroup("Outer", "Inner", "ben"))
	d := openCompany(t, server, func(c *Config) { c.Kind, c.Filter = "", "(cn={name})" })

	expectOwnStanding(t, d, "ann", outer, Member)
	expectOwnStanding(t, d, "ann", server.ID("Outer"), Member)
	expectOwnStanding(t, d, "ben", outer, Member)
	expectOwnStanding(t, d, "cara", outer, NotMember)

	ann, err := d.Find(t.Context(), "ann")
	rig.Check(t, err)
	got, err := d.FindStandings(t.Context(), ann, []GroupSetting{{"allowed_groups", outer, GivesRights}})
	if err != nil || got[outer] != Member {
		t.Errorf("a nested member's standing in a group that gives rights: %v, %v", got, err)
	}
}

func TestOpenLDAPWithoutKindNeedsNoRightToSearchTheDomain(t *testing.T) {
	t.Parallel()
	hideDomain := fmt.Sprintf("access to dn.base=%q by * none", domainOfDN(rig.People))
	server := rig.StartOpenLDAP(t, "overlay memberof\naccess to filter=(cn=Secret) by * none\n"+hideDomain)
	server.Add("ann", "ben", "cara", "dora")
	server.AddGroup("Team", "cara")
	server.AddGroup("Secret", "dora")
	group := normalDNOrEmpty(server.AddGroup("Barred", "ann", "Team", "Secret"))
	d := openCompany(t, server, func(c *Config) { c.Kind, c.Filter = "", "(cn={name})" })

	expectOwnStanding(t, d, "ann", group, Member)
	expectOwnStanding(t, d, "ben", group, NotMember)
	expectOwnStanding(t, d, "cara", group, RestrictedOnly)
	expectOwnStanding(t, d, "dora", group, MembersHidden)
	expectReport(t, d, group, "Set group_base_dn")
}

// The groups change between the questions, so a kept list of members must never decide.
func TestDirectoryFindsTheSameStandingsWithoutListingAllGroups(t *testing.T) {
	t.Parallel()
	server, groups := rig.StartCompany(t, "ann", "ben"), []string{"A", "B", "C", "D", "E"}
	var ids []string
	for _, group := range groups {
		server.AddGroup(group, "ben")
		ids = append(ids, server.ID(group))
	}
	server.MakeList("E")
	whole, narrow := openCompany(t, server), openCompany(t, server)
	narrow.DeferGroups()

	random := rand.New(rand.NewPCG(1, 2))
	var links [][2]string // of a group and its member
	for range 60 {
		link := [2]string{groups[random.IntN(5)], append(groups, "ann", "ann")[random.IntN(7)]}
		if link[0] == link[1] || slices.Contains(links, link) {
			continue
		}
		server.AddMember(link[0], link[1])
		if links = append(links, link); len(links) > 5 {
			server.RemoveMember(links[0][0], links[0][1])
			links = links[1:]
		}

		withGroups, err := whole.Find(t.Context(), "ann")
		rig.Check(t, err)
		ann, err := narrow.Find(t.Context(), "ann")
		rig.Check(t, err)
		for i, id := range ids {
			got, err := narrow.FindStandings(t.Context(), ann, []GroupSetting{{"the rule", id, Restricts}})
			if want := withGroups.StandingIn(id); err != nil || got[id] != want {
				t.Fatalf("%s with the links %v: got %v, %v, want %v", groups[i], links, got[id], err, want)
			}
		}
	}
}

func TestDirectoryFindsAMemberBelowManyInnerGroups(t *testing.T) {
	t.Parallel()
	server := rig.StartCompany(t, "ann", "ben")
	server.AddGroup("All")
	for i := range maxListsWithMemberOf {
		server.AddGroup(fmt.Sprint("Team", i))
		server.AddMember("All", fmt.Sprint("Team", i))
	}
	server.AddMember("Team7", "ann")

	d := openCompany(t, server, func(c *Config) { c.GroupBaseDN = rig.Groups }) // without Samba's primary group
	expectStanding(t, d, "ann", server.ID("All"), Member)
	expectStanding(t, d, "ben", server.ID("All"), NotMember)
}
