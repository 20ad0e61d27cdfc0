package directory

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/go-ldap/ldap/v3"
)

// A search doesn't tell hidden members from none. So "not a member" needs a proof that a member would have been found:
// the group's list can be searched, or the directory keeps memberOf for the group, and shows the person's own.
// Active Directory keeps memberOf for all groups of its domain, so an empty group needs no other proof there.

const seeHiddenMembers = `See "A group without visible members" in rules.md`

// filterForSearchableList matches the groups in whose lists bind_dn can search for a member.
//
// To OpenLDAP, a forbidden comparison is neither true nor false, and neither is its negation. So it proves that of an
// empty group too. Active Directory takes a hidden attribute for absent, so there a member has to be seen.
func (c Config) filterForSearchableList(member string) string {
	if c.hasWindowsGroups() {
		return allOf(windowsGroups, "(member=*)")
	}

	decidable := func(term string) string { return anyOf(term, "(!"+term+")") }
	byName := decidable(equalityFilter("member", member))
	byUniqueName := decidable(equalityFilter("uniqueMember", member))
	return anyOf(
		allOf("(|(objectClass=groupOfNames)(objectClass=groupOfMembers))", byName),
		allOf("(objectClass=groupOfUniqueNames)", byUniqueName),
		allOf("(objectClass=posixGroup)(!(objectClass=groupOfNames))(!(objectClass=groupOfUniqueNames))",
			anyOf("(memberUid=*)", allOf(decidable("(memberUid=nobody)"), byName))),
	)
}

// showsList reports whether the group's own list leads to all who are on it.
func (n groupNode) showsList() bool { return n.isSearchable && !n.list.hidesInnerGroups }

func (t *groupTrees) hasHiddenList() bool {
	for _, node := range t.nodes {
		if !node.showsList() {
			return true
		}
	}
	return t.lacksGroup
}

// listGroupsIn returns a group, and then those in it at any depth.
func (t *groupTrees) listGroupsIn(top string) (nodes []groupNode) {
	isSeen := map[string]bool{}
	for names := []string{top}; len(names) > 0; names = names[1:] {
		if node, exists := t.nodes[names[0]]; exists && !isSeen[names[0]] {
			isSeen[names[0]] = true
			nodes = append(nodes, node)
			names = append(names, slices.Sorted(maps.Keys(node.list.innerGroups))...)
		}
	}
	return nodes
}

// evidence is what the directory shows of the members of a group without a visible list.
type evidence int

const (
	noEvidence evidence = iota
	// shownByMemberOf says that the group has members, and that only their own entries tell.
	shownByMemberOf
	// seemsEmpty says that Active Directory shows no member, other than those whose primary group it is.
	seemsEmpty
	// shownByURLs says that the group is dynamic, and that its URLs can be tried on each person.
	shownByURLs
)

func (t *groupTrees) findEvidence(group Group) (evidence, error) {
	d := t.directory
	count, err := d.countPeople(t.conn, equalityFilter(groupAttribute, group.DN), 1, groupAttribute)
	if err != nil {
		return noEvidence, err
	}
	if count > 0 {
		return shownByMemberOf, nil
	}

	if !d.config.keepsMemberOf(group) {
		urls, err := t.readMemberURLs(group)
		if len(urls) > 0 {
			return shownByURLs, nil
		}
		return noEvidence, err
	}

	if isShown, err := t.showsMemberships(); err != nil {
		return noEvidence, err
	} else if isShown {
		return seemsEmpty, nil
	}
	if count, err = t.countPeopleShowing(group, 1); count == 0 {
		return noEvidence, err
	}
	return seemsEmpty, nil
}

// keepsMemberOf reports whether the server is known to name a group in the memberOf of all its members.
func (c Config) keepsMemberOf(group Group) bool {
	return c.hasWindowsGroups() && !c.isInOtherDomain(group.DN)
}

// mayHidePerson reports whether somebody may be in a group, although the search for their groups hasn't found it. The
// groups of mayBeEmpty are taken as they are shown.
func (t *groupTrees) mayHidePerson(top string, p Person, mayBeEmpty []string) (bool, error) {
	nodes := t.listGroupsIn(top)
	if t.directory.config.hasWindowsGroups() && t.mayHidePrimaryGroup(nodes, p) {
		return true, nil
	}

	var unlisted []Group
	for _, node := range nodes {
		mayBeIn, err := node.list.indirect.mayInclude(t.conn, p)
		if err == nil && !mayBeIn && !node.showsList() && !node.isOneOf(mayBeEmpty) {
			unlisted = append(unlisted, node.Group)
			mayBeIn, err = t.mayBeOnHiddenList(node.Group, p)
		}
		if err != nil || mayBeIn {
			return true, err
		}
	}
	return t.isInTokenGroups(p, unlisted)
}

func (t *groupTrees) mayBeOnHiddenList(group Group, p Person) (bool, error) {
	c := t.directory.config
	hasMemberOf := p.entry.GetEqualFoldAttributeValue(groupAttribute) != ""
	if hasMemberOf && c.keepsMemberOf(group) {
		return false, nil
	}
	if !c.hasWindowsGroups() && group.gid != "" && group.gid == p.entry.GetEqualFoldAttributeValue("gidNumber") {
		return true, nil
	}
	if c.traits().hidesGroupBase && p.hasUnreadGroup() { // which may be inside this one
		return true, nil
	}

	switch found, err := t.findEvidence(group); {
	case err != nil || found == noEvidence:
		return true, err
	case found == shownByURLs:
		return t.mayBeInDynamicGroup(group, p)
	case found == seemsEmpty || hasMemberOf || c.isInOtherDomain(group.DN):
		return false, nil
	case c.hasWindowsGroups(): // which shows a hidden memberOf like none
		return true, nil
	}
	return mayMatchFilter(t.conn, p.DN, equalityFilter(groupAttribute, group.DN))
}

// hasUnreadGroup reports whether the person is in a group of which only the name is known.
func (p Person) hasUnreadGroup() bool {
	for _, membership := range p.Memberships {
		if !membership.isRead {
			return true
		}
	}
	return false
}

// mayMatchFilter is true unless OpenLDAP confirms that an entry doesn't match a filter.
func mayMatchFilter(conn *ldap.Conn, dn, filter string) (bool, error) {
	entry, err := readMatchingEntryIfShown(conn, dn, "(!"+filter+")", noAttributes)
	return entry == nil, err
}

// mayHidePrimaryGroup reports whether a person's primary group, which doesn't list them, may be among some groups.
func (t *groupTrees) mayHidePrimaryGroup(nodes []groupNode, p Person) bool {
	sid := findPrimaryGroupSID(p.entry)
	if sid == "" {
		return true
	}
	for _, membership := range p.Memberships {
		if membership.sid == sid {
			return false
		}
	}

	// Each of these makes the trees incomplete, so the search has looked for the primary group everywhere.
	return t.isCutShort || slices.ContainsFunc(nodes, func(node groupNode) bool {
		return t.directory.config.hidesSID(node.Group) || node.list.uninspected > 0
	})
}

func (c Config) hidesSID(group Group) bool { return c.hasWindowsGroups() && group.sid == "" }

// isOneOf takes each as a NormalGroup.
func (g Group) isOneOf(groups []string) bool {
	return g.ID != "" && slices.Contains(groups, g.ID) || slices.Contains(groups, normalDNOrEmpty(g.DN))
}

// dependsOnOneMember reports whether a group's members would count as hidden after one of them has left. That
// happens only where memberOf is the sole evidence, and the server may not keep it for every group.
func (t *groupTrees) dependsOnOneMember(node groupNode) (bool, error) {
	if node.showsList() || t.directory.config.keepsMemberOf(node.Group) {
		return false, nil
	}
	if urls, err := t.readMemberURLs(node.Group); err != nil || len(urls) > 0 {
		return false, err
	}

	count, err := t.countPeopleShowing(node.Group, 2)
	return count < 2, err
}

// countPeopleShowing counts, up to a limit, the people whose own entries show that they are in a group.
func (t *groupTrees) countPeopleShowing(group Group, limit int) (int, error) {
	filter := equalityFilter(groupAttribute, group.DN)
	if !t.directory.config.hasWindowsGroups() {
		return t.directory.countPeople(t.conn, filter, limit, groupAttribute)
	}

	filter = anyOf(append(t.directory.config.termsForPrimaryMembers(group), filter)...)
	return t.directory.countPeople(t.conn, filter, limit, groupAttribute, "primaryGroupID")
}

// showsMemberOf reports whether bind_dn sees anybody's memberOf.
func (d *Directory) showsMemberOf(conn *ldap.Conn) (bool, error) {
	count, err := d.countPeople(conn, "(memberOf=*)", 1, groupAttribute)
	return count > 0, err
}

const anyPerson = "(|(objectClass=person)(uid=*))"

// countPeople counts, up to a limit, the people under base_dn who match a filter and show one of the attributes.
func (d *Directory) countPeople(conn *ldap.Conn, filter string, limit int, attributes ...string) (count int, _ error) {
	found, err := conn.Search(&ldap.SearchRequest{
		BaseDN: d.config.BaseDN, Scope: ldap.ScopeWholeSubtree, Filter: allOf(filter, anyPerson),
		Attributes: attributes, SizeLimit: limit,
	})
	if err != nil && !ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded) {
		return 0, fmt.Errorf("searching for a group's members under base_dn: %w", stripServerText(err))
	}

	for _, entry := range found.Entries {
		if len(entry.Attributes) > 0 {
			count++
		}
	}
	return count, nil
}

var errBlindFilter = errors.New("ldap: filter: it excludes a group by memberOf, but nobody under base_dn shows that " +
	"attribute. Have the directory keep memberOf and let bind_dn read it, or use an access rule. " + seeHiddenMembers)

// requireWorkingExclusion returns errBlindFilter if the filter excludes a group, and can't see who is in it.
func (d *Directory) requireWorkingExclusion(conn *ldap.Conn) error {
	for _, setting := range d.filterGroups {
		if setting.Use != Restricts {
			continue
		}

		// A server that computes memberOf may answer only the first term.
		filter := anyOf(equalityFilter(groupAttribute, setting.Group), "(memberOf=*)")
		if count, err := d.countPeople(conn, filter, 1, groupAttribute); err != nil {
			return err
		} else if count > 0 {
			continue
		}

		// The last member of the only group takes the last memberOf along.
		trees, err := d.readGroupTrees(conn, []string{setting.Group}, d.config.nameNobody())
		if err != nil {
			return err
		}
		if isEmpty, err := trees.isEmpty(setting.Group); !isEmpty {
			return cmp.Or(err, errBlindFilter)
		}
	}
	return nil
}

func (c Config) explainHiddenMembers(key, dn string) error {
	cure := "Let bind_dn read them, and their objectClass"
	if traits := c.traits(); traits.hidesGroupBase {
		cure = "Set group_base_dn in [ldap] to an entry that bind_dn can search"
	} else if traits.kind == "" {
		cure = "The server isn't recognised: set kind in [ldap]"
	}
	return fmt.Errorf("%s: the directory shows no members of %q, so anybody may be in it. %s. "+
		"If it is empty, add it to the policy's groups_may_be_empty. %s", key, dn, cure, seeHiddenMembers)
}
