package directory

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

func expectReport(t *testing.T, d *Directory, group, want string) {
	t.Helper()
	report, err := d.CheckGroups(t.Context(), []GroupSetting{{"the rule", group, Restricts}})
	if err != nil || !strings.Contains(fmt.Sprint(report), want) {
		t.Errorf("%s: the check says %v, %v, want %q", group, report, err, want)
	}
}

func TestDirectoryTakesNobodyElsesMemberOfForProof(t *testing.T) {
	t.Parallel()
	server := rig.StartCompany(t)
	if Kind(server.Kind) == OpenLDAP {
		server = rig.StartOpenLDAP(t, "access to filter=(uid=ann) attrs=memberOf by * none\noverlay memberof")
	}
	server.Add("ann", "ben", "cara", "dora")
	server.AddGroup("Inner", "ann", "ben")
	server.AddGroup("Empty")
	server.AddGroup("Outer", "Inner", "Empty")
	server.AddGroup("Others", "cara")
	expectStanding(t, openCompany(t, server), "dora", server.ID("Outer"), NotMember)

	server.HideMembers("Inner")
	server.HideMemberOf("ann")
	d := openCompany(t, server)
	for _, group := range []string{server.ID("Inner"), server.ID("Outer")} {
		expectOwnStanding(t, d, "ann", group, MembersHidden)
		expectStanding(t, d, "cara", group, NotMember)
		expectReport(t, d, group, "only memberOf shows the members")
	}

	others := server.ID("Others")
	if server.SetPrimaryGroup("dora", "Others"); server.HidePrimaryGroup("dora") {
		expectOwnStanding(t, d, "dora", others, MembersHidden)
		expectStanding(t, d, "ben", others, NotMember)
		expectReport(t, d, others, "doesn't show primaryGroupID")

		server.SetPrimaryGroup("ben", "Others")
		server.HideSID("Others")
		expectOwnStanding(t, d, "ben", others, MembersHidden)
		expectStanding(t, d, "ann", others, NotMember)
		expectReport(t, d, others, "doesn't show its objectSid")
	}
}

func TestOpenLDAPRestrictsMembersWhomASearchMisses(t *testing.T) {
	t.Parallel()
	const (
		ann, names, unique = "uid=ann," + rig.People, "groupOfNames\nmember: ", "groupOfUniqueNames\nuniqueMember: "
		withURL            = "groupOfNames\nobjectClass: labeledURIObject\nmember:\nlabeledURI: "
		dynamic            = "groupOfURLs\nmemberURL: "
		people             = "ldap:///" + rig.People
	)
	var crowd strings.Builder
	for i := range maxInspectedMembers {
		fmt.Fprintf(&crowd, "cn=%d,%s\nmember: ", i, rig.Groups)
	}

	groups := []struct {
		name, entry string
		ann, ben    Standing
		report      string
	}{
		{"plain", names + ann, Member, NotMember, "not checked: whether the directory hides single members"},
		{"classless", names + ann, GroupMissing, GroupMissing, "may not read it"},
		{"with-classless", names + "cn=classless," + rig.Groups, MembersHidden, MembersHidden, "shows no members"},
		{"unreadable", names + "cn=classless," + rig.Groups, MembersHidden, MembersHidden, "shows no members"},
		{"with-deleted", names + "cn=deleted," + rig.Groups, NotMember, NotMember, "whether 1 of the members"},
		{"large", names + crowd.String() + "cn=unreadable," + rig.Groups, MembersHidden, MembersHidden, "too many"},
		{"url", withURL + people + "??sub?(uid=ann)", MembersHidden, NotMember, "by a URL"},
		{"url-of-all", withURL + people + "??one", MembersHidden, MembersHidden, "by a URL"},
		{"url-of-base", withURL + people, NotMember, NotMember, "by a URL"},
		{"broken-url", withURL + people + "??sub?(uid", MembersHidden, MembersHidden, "by a URL"},
		{"dynamic", dynamic + people + "??sub?(uid=ann)", MembersHidden, NotMember, ""},
		{"with-dynamic", names + "cn=dynamic," + rig.Groups, MembersHidden, NotMember, ""},
		{"dynamic-of-groups", dynamic + "ldap:///cn=plain," + rig.Groups, MembersHidden, NotMember, ""},
		{"home-page", withURL + "https://acme.example", NotMember, NotMember, ""},
		{"unique", unique + ann + "#'01'B", MembersHidden, NotMember, "identifier"},
		{"unique-group", unique + "cn=plain," + rig.Groups + "#'01'B", MembersHidden, NotMember, "identifier"},
	}
	slapd := rig.Slapd{Settings: "include /etc/ldap/schema/dyngroup.schema\n" +
		"access to filter=(cn=unreadable) attrs=member by * search\n" +
		"access to filter=(cn=classless) attrs=member,objectClass by * none"}
	for _, g := range groups {
		slapd.Entries += fmt.Sprintf("dn: cn=%s,%s\ncn: %[1]s\nobjectClass: %[3]s\n\n", g.name, rig.Groups, g.entry)
	}
	server := rig.StartOpenLDAPWith(t, slapd)
	server.Add("ann", "ben")

	d := openCompany(t, server)
	for _, g := range groups {
		dn := "cn=" + g.name + "," + rig.Groups
		expectOwnStanding(t, d, "ann", dn, g.ann)
		expectOwnStanding(t, d, "ben", dn, g.ben)
		expectReport(t, d, dn, g.report)
	}
}

func TestDynamicGroupRestrictsNobodyWithoutGroups(t *testing.T) {
	t.Parallel()
	const dn = "cn=dynamic," + rig.Groups
	server := rig.StartOpenLDAPWith(t, rig.Slapd{
		Settings: "include /etc/ldap/schema/dyngroup.schema\nmoduleload dynlist\noverlay dynlist\n" +
			"dynlist-attrset groupOfURLs memberURL member+memberOf",
		Entries: "dn: " + dn + "\nobjectClass: groupOfURLs\nmemberURL: ldap:///" + rig.People + "??sub?(uid=ann)\n",
	})
	server.Add("ann", "ben")

	d := openCompany(t, server)
	expectStanding(t, d, "ann", dn, Member)
	expectStanding(t, d, "ben", dn, NotMember)
}

func TestDirectoryCheckCountsAllGroupsTogether(t *testing.T) {
	t.Parallel()
	server := rig.StartCompany(t, "ann")
	var settings []GroupSetting
	for i := range maxListsWithMemberOf + 1 {
		name := fmt.Sprint("Team", i)
		server.AddGroup(name, "ann")
		settings = append(settings, GroupSetting{name, server.ID(name), GivesRights})
	}
	settings[0].Use = Restricts

	d := openCompany(t, server)
	for _, count := range []int{maxListsWithMemberOf, maxListsWithMemberOf + 1} {
		report, err := d.CheckGroups(t.Context(), settings[:count])
		want := count > maxListsWithMemberOf && Kind(server.Kind) == ActiveDirectory
		if err != nil || slices.Contains(report.NotChecked, errTooLargeTogether) != want {
			t.Errorf("%d groups: the check says %v, %v", count, report.NotChecked, err)
		}
	}
}
