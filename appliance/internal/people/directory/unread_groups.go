package directory

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// A person's memberOf can name groups that the search of their domain doesn't return: those of another domain, and those that bind_dn
// may not read. In Active Directory, any of them may be a distribution list.

// readGroupOrName returns a group with only its name if the server doesn't show it. A global catalogue shows those of other domains.
func readGroupOrName(conn *ldap.Conn, dn string) (Group, error) {
	entry, err := readEntryIfShown(conn, dn, groupAttributes...)
	if err != nil {
		return Group{}, fmt.Errorf("reading the group %s: %w", dn, err)
	}
	if entry == nil {
		return Group{DN: dn}, nil
	}
	return groupFromEntry(entry), nil
}

// isInOtherDomain is false for an id, and for a name without dc= parts.
func (c Config) isInOtherDomain(group string) bool {
	domain := domainOfDN(group)
	return c.hasWindowsGroups() && domain != group && domain != c.groupSearchBase()
}

// adviseOnUnreadGroup says how the members of a group without a readable groupType get their rights.
func (c Config) adviseOnUnreadGroup(group string) string {
	if c.isInOtherDomain(group) {
		return "It is in another domain: put its people into a security group of " + c.groupSearchBase()
	}
	return "If it is a security group, let bind_dn read its groupType"
}

// findUnreadGroupsIn returns the groups in a group that the search of the domain misses, and that have people under base_dn.
func (d *Directory) findUnreadGroupsIn(conn *ldap.Conn, dn string) (groups []Group, _ error) {
	unseen, err := readWindowsMembers(conn, dn)
	if err != nil {
		return nil, fmt.Errorf("reading the members of %s: %w", dn, err)
	}
	search := subtreeSearch{base: d.config.groupSearchBase(), filter: equalityFilter(groupAttribute, dn), attributes: []string{noAttributes}}
	if err := search.visitEntries(conn, func(entry *ldap.Entry) { delete(unseen, normalDNOrEmpty(entry.DN)) }); err != nil {
		return nil, fmt.Errorf("searching under %s (group_base_dn): %w", search.base, err)
	}
	hasPeople := map[string]bool{}
	notePerson := func(person *ldap.Entry) {
		for _, group := range person.GetEqualFoldAttributeValues(groupAttribute) {
			hasPeople[normalDNOrEmpty(group)] = true
		}
	}
	names := slices.Sorted(maps.Keys(unseen))
	for some := range slices.Chunk(names, termsPerFilter) {
		var terms []string
		for _, name := range some {
			terms = append(terms, equalityFilter(groupAttribute, unseen[name]))
		}
		search := subtreeSearch{base: d.config.BaseDN, filter: anyOf(terms...), attributes: []string{groupAttribute}}
		if err := search.visitEntries(conn, notePerson); err != nil {
			return nil, fmt.Errorf("searching under base_dn: %w", err)
		}
	}
	for _, name := range names {
		if !hasPeople[name] {
			continue
		}
		group, err := readGroupOrName(conn, unseen[name])
		if err != nil {
			return nil, err
		}
		groups = append(groups, group)
	}
	return groups, nil
}

// readWindowsMembers returns a group's own list, by NormalDN. A long one comes in parts, such as member;range=0-1499, and the last part
// ends with an asterisk: [MS-ADTS], "Range Retrieval of Attribute Values".
func readWindowsMembers(conn *ldap.Conn, dn string) (map[string]string, error) {
	members := map[string]string{}
	for part, count := "member", 0; ; part = fmt.Sprintf("member;range=%d-*", count) {
		entry, err := readEntry(conn, dn, anyEntry, part)
		if entry == nil {
			return members, err
		}
		before, hasMore := len(members), false
		for _, attribute := range entry.Attributes {
			for _, member := range attribute.Values {
				members[normalDNOrEmpty(member)] = member
			}
			count += len(attribute.Values)
			hasMore = hasMore || strings.Contains(attribute.Name, ";range=") && !strings.HasSuffix(attribute.Name, "*")
		}
		if !hasMore || len(members) == before {
			return members, nil
		}
	}
}
