package directory

import (
	"fmt"
	"slices"

	"github.com/go-ldap/ldap/v3"
)

// Active Directory computes the attribute tokenGroups: the objectSid of each security group that has a user, at any
// depth. Unlike memberOf, it is never empty, because it includes the primary group. So it tells a user without groups
// from one whose groups are hidden.

// readTokenGroups returns nothing if the server doesn't show them.
func readTokenGroups(conn *ldap.Conn, dn string) (sids []string, _ error) {
	const attribute = "tokenGroups"
	found, err := conn.Search(&ldap.SearchRequest{BaseDN: dn, Filter: anyEntry, Attributes: []string{attribute}})
	if err != nil && !isSearchDenied(err) && !ldap.IsErrorWithCode(err, ldap.LDAPResultUnavailable) {
		return nil, fmt.Errorf("reading tokenGroups: %w", stripServerText(err))
	}
	if err != nil || len(found.Entries) == 0 { // a controller may be unable to compute them without a global catalogue
		return nil, nil
	}
	return found.Entries[0].GetEqualFoldAttributeValues(attribute), nil
}

// isInTokenGroups finds a member of some groups whom both their lists and memberOf hide.
func (t *groupTrees) isInTokenGroups(p Person, groups []Group) (bool, error) {
	if len(groups) == 0 || !t.directory.config.hasWindowsGroups() {
		return false, nil
	}

	sids, err := readTokenGroups(t.conn, p.DN)
	return slices.ContainsFunc(groups, func(group Group) bool { return slices.Contains(sids, group.sid) }), err
}

// showsMemberships reports whether Active Directory lets bind_dn see which groups people are in. If nobody has
// memberOf, as after the last member has left the only group, it tries the tokenGroups of one person.
func (t *groupTrees) showsMemberships() (_ bool, err error) {
	if !t.hasSeenMemberships {
		t.hasSeenMemberships, err = t.directory.showsMemberOf(t.conn)
	}
	if t.hasSeenMemberships || err != nil {
		return t.hasSeenMemberships, err
	}

	c := t.directory.config
	found, err := t.conn.Search(&ldap.SearchRequest{
		BaseDN: c.BaseDN, Scope: ldap.ScopeWholeSubtree, Filter: c.filterForAnyName(), SizeLimit: 1,
		Attributes: []string{noAttributes},
	})
	if found == nil || len(found.Entries) == 0 {
		return false, stripServerText(err)
	}

	sids, err := readTokenGroups(t.conn, found.Entries[0].DN)
	t.hasSeenMemberships = len(sids) > 0
	return t.hasSeenMemberships, err
}
