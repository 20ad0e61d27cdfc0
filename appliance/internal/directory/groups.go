package directory

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/go-ldap/ldap/v3"
)

// membershipAttributes lists what groupsOfEntry reads.
var membershipAttributes = []string{groupAttribute, "objectSid", "primaryGroupID", "uid", "gidNumber"}

const (
	windowsGroups = "(objectClass=group)"
	ldapGroups    = "(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)(objectClass=groupOfMembers)(objectClass=posixGroup))"
)

func (c Config) groupBase() string { return cmp.Or(c.GroupBaseDN, domainOfDN(c.BaseDN)) }

// FindsNestedGroups reports whether Person.Groups has more than the entry's own memberOf.
func (d *Directory) FindsNestedGroups() bool { return d.config.Kind != "" }

// groupsOfEntry returns a person's groups: for each name by NormalDN, the directory's spelling. It takes one search for each level
// of nesting, and groups may contain each other.
func (d *Directory) groupsOfEntry(conn *ldap.Conn, entry *ldap.Entry) (map[string]string, error) {
	groups := map[string]string{}
	var terms []string // that match the groups of the next level
	addGroup := func(dn string) {
		if name := normalDNOrEmpty(dn); name != "" && groups[name] == "" {
			groups[name] = dn
			terms = append(terms, d.config.termsForGroupsWith(dn)...)
		}
	}
	for _, dn := range entry.GetEqualFoldAttributeValues(groupAttribute) {
		addGroup(dn)
	}
	terms = append(terms, d.config.termsForOwnGroups(entry)...)
	for d.FindsNestedGroups() && len(terms) > 0 {
		n := min(len(terms), termsPerFilter)
		filter := allOf(kinds[d.config.Kind].groups, anyOf(terms[:n]...))
		terms = terms[n:]
		search := subtreeSearch{base: d.config.groupBase(), filter: filter, attributes: []string{noAttributes}}
		if err := search.visitEntries(conn, func(group *ldap.Entry) { addGroup(group.DN) }); err != nil {
			return nil, fmt.Errorf("searching for groups under %s (group_base_dn): %w", d.config.groupBase(), err)
		}
	}
	return groups, nil
}

// termsForGroupsWith match the groups that list an entry as a member.
func (c Config) termsForGroupsWith(dn string) []string {
	if c.Kind == ActiveDirectory {
		return []string{equalityFilter("member", dn)}
	}
	return []string{equalityFilter("member", dn), equalityFilter("uniqueMember", dn)}
}

// termsForOwnGroups match the groups that have a person directly, also as their primary group.
func (c Config) termsForOwnGroups(entry *ldap.Entry) []string {
	terms := c.termsForGroupsWith(entry.DN)
	if c.Kind == ActiveDirectory {
		if domain, _, ok := splitSID(entry); ok {
			primary := binary.LittleEndian.AppendUint32(slices.Clone(domain), uint32(numberOf(entry, "primaryGroupID")))
			terms = append(terms, equalityFilter("objectSid", string(primary)))
		}
		return terms
	}
	for _, uid := range entry.GetEqualFoldAttributeValues("uid") {
		terms = append(terms, equalityFilter("memberUid", uid))
	}
	if gid := entry.GetEqualFoldAttributeValue("gidNumber"); gid != "" {
		terms = append(terms, equalityFilter("gidNumber", gid))
	}
	return terms
}

// splitSID splits an entry's objectSid into the part of its domain and its last number: [MS-DTYP], Section 2.4.2.2.
func splitSID(entry *ldap.Entry) (domain []byte, relativeID uint32, ok bool) {
	const headerSize, numberSize = 8, 4
	sid := entry.GetEqualFoldRawAttributeValue("objectSid")
	if len(sid) < headerSize+numberSize {
		return nil, 0, false
	}
	last := len(sid) - numberSize
	return sid[:last], binary.LittleEndian.Uint32(sid[last:]), true
}
