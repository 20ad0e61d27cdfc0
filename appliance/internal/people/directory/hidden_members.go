package directory

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/go-ldap/ldap/v3"
)

// A search doesn't tell hidden members from none. So "not a member" needs a proof that a member would have been found:
// the group's list can be searched, or somebody's own entry shows that they are in the group.

const seeHiddenMembers = `See "A group without visible members" in rules.md`

// filterForSearchableList matches the groups in whose lists bind_dn can search for a member.
//
// To OpenLDAP, a forbidden comparison is neither true nor false, and neither is its negation. So it proves that of an
// empty group too. Active Directory takes a hidden attribute for absent, so there a member has to be seen.
func (c Config) filterForSearchableList(member string) string {
	if c.Kind == ActiveDirectory {
		return allOf(windowsGroups, "(member=*)")
	}

	decidable := func(term string) string { return anyOf(term, "(!"+term+")") }
	byName, byUniqueName := decidable(equalityFilter("member", member)), decidable(equalityFilter("uniqueMember", member))
	return anyOf(
		allOf("(|(objectClass=groupOfNames)(objectClass=groupOfMembers))", byName),
		allOf("(objectClass=groupOfUniqueNames)", byUniqueName),
		allOf("(objectClass=posixGroup)(!(objectClass=groupOfNames))(!(objectClass=groupOfUniqueNames))",
			anyOf("(memberUid=*)", allOf(decidable("(memberUid=nobody)"), byName))),
	)
}

func (t *groupTrees) hasUnsearchableGroup() bool {
	for _, node := range t.nodes {
		if !node.isSearchable {
			return true
		}
	}
	return false
}

// findHiddenGroup returns the distinguished name of a group, or of one in it, whose members may be hidden. It is empty
// if there is none. The groups of mayBeEmpty are taken as they are shown.
func (t *groupTrees) findHiddenGroup(top string, mayBeEmpty []string) (dn string, _ error) {
	isSeen := map[string]bool{}
	for names := []string{top}; len(names) > 0; names = names[1:] {
		node, exists := t.nodes[names[0]]
		if !exists || isSeen[names[0]] {
			continue
		}
		isSeen[names[0]] = true
		names = append(names, slices.Sorted(maps.Keys(node.list.innerGroups))...)
		if node.isSearchable || node.isOneOf(mayBeEmpty) {
			continue
		}

		// Empty inner groups are common in Active Directory, and memberOf would show a member of any group.
		if names[0] != top && t.directory.config.Kind == ActiveDirectory {
			if isShown, err := t.directory.showsMemberOf(t.conn); err != nil {
				return "", err
			} else if isShown {
				continue
			}
		}
		if count, err := t.countPeopleShowing(node.Group, 1); count == 0 {
			return node.DN, err
		}
	}
	return "", nil
}

// isOneOf takes each as a NormalGroup.
func (g Group) isOneOf(groups []string) bool {
	return g.ID != "" && slices.Contains(groups, g.ID) || slices.Contains(groups, normalDNOrEmpty(g.DN))
}

// dependsOnOneMember reports whether a group's members would count as hidden after one of them has left.
func (t *groupTrees) dependsOnOneMember(node groupNode) (bool, error) {
	isProvedWhenEmpty := node.isSearchable && t.directory.config.Kind == OpenLDAP
	if isProvedWhenEmpty || node.list.size > 1 || len(node.list.innerGroups) > 0 {
		return false, nil
	}

	count, err := t.countPeopleShowing(node.Group, 2)
	return count < 2, err
}

// countPeopleShowing counts, up to a limit, the people whose own entries show that they are in a group.
func (t *groupTrees) countPeopleShowing(group Group, limit int) (int, error) {
	filter := equalityFilter(groupAttribute, group.DN)
	if t.directory.config.Kind != ActiveDirectory {
		return t.directory.countPeople(t.conn, filter, limit, groupAttribute)
	}

	entry, err := readEntryIfShown(t.conn, group.DN, "objectSid")
	if entry == nil {
		return 0, err
	}
	if _, id, ok := splitSID(entry); ok && !t.directory.config.isInOtherDomain(group.DN) {
		filter = anyOf(filter, fmt.Sprintf("(primaryGroupID=%d)", id))
	}
	return t.directory.countPeople(t.conn, filter, limit, groupAttribute, "primaryGroupID")
}

// showsMemberOf reports whether bind_dn sees anybody's memberOf.
func (d *Directory) showsMemberOf(conn *ldap.Conn) (bool, error) {
	count, err := d.countPeople(conn, "(memberOf=*)", 1, groupAttribute)
	return count > 0, err
}

// countPeople counts, up to a limit, the people under base_dn who match a filter and show one of the attributes.
func (d *Directory) countPeople(conn *ldap.Conn, filter string, limit int, attributes ...string) (count int, _ error) {
	const people = "(|(objectClass=person)(uid=*))"
	found, err := conn.Search(&ldap.SearchRequest{
		BaseDN: d.config.BaseDN, Scope: ldap.ScopeWholeSubtree, Filter: allOf(filter, people),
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
		} else if count == 0 {
			return errBlindFilter
		}
	}
	return nil
}

func (c Config) explainHiddenMembers(key, dn string) error {
	cure := "Let bind_dn read them"
	if c.Kind == "" {
		cure = "Set kind in [ldap]"
	}
	return fmt.Errorf("%s: the directory shows no members of %q, so anybody may be in it. %s. "+
		"If it is empty, add it to the policy's groups_may_be_empty. %s", key, dn, cure, seeHiddenMembers)
}
