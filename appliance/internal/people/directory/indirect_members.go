package directory

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/cluster/text"
)

// indirectMembers are those whom a group of OpenLDAP names in a form that a search for their name can miss.
type indirectMembers struct {
	names []string // the NormalDN of each uniqueMember with an identifier
	urls  []string // of a dynamic group, which only an overlay expands
}

// uniqueIdentifierPattern matches the optional end of a uniqueMember: RFC 4517, "Name and Optional UID".
var uniqueIdentifierPattern = text.NewPattern(`#'[01]*'B$`)

const localURLPrefix = "ldap:///"

// mayInclude takes a person with their Memberships.
func (m indirectMembers) mayInclude(conn *ldap.Conn, p Person) (bool, error) {
	if len(m.names)+len(m.urls) == 0 {
		return false, nil
	}

	own := normalDNOrEmpty(p.DN)
	if slices.ContainsFunc(m.names, func(name string) bool { return name == own || p.Memberships[name].DN != "" }) {
		return true, nil
	}
	for _, address := range m.urls {
		if isSelected, err := mayURLSelect(conn, address, p.DN); err != nil || isSelected {
			return true, err
		}
	}
	return false, nil
}

// mayURLSelect tries ldap:///BASE?ATTRIBUTES?SCOPE?FILTER on an entry. A malformed one may select anybody.
func mayURLSelect(conn *ldap.Conn, address, dn string) (bool, error) {
	parts := strings.Split(address[len(localURLPrefix):]+"???", "?")
	baseName, errName := url.PathUnescape(parts[0])
	filter, errEscapes := url.PathUnescape(cmp.Or(parts[3], anyEntry))
	if !strings.HasPrefix(filter, "(") {
		filter = "(" + filter + ")"
	}

	_, errFilter := ldap.CompileFilter(filter)
	base, errBase := ldap.ParseDN(baseName)
	entry, errEntry := ldap.ParseDN(dn)
	if cmp.Or(errName, errEscapes, errFilter, errBase, errEntry) != nil {
		return true, nil
	}

	isInScope := base.EqualFold(entry) || base.AncestorOfFold(entry)
	switch strings.ToLower(parts[2]) {
	case "", "base":
		isInScope = base.EqualFold(entry)
	case "one":
		isInScope = isInScope && len(entry.RDNs) == len(base.RDNs)+1
	}
	if !isInScope {
		return false, nil
	}
	return mayMatchFilter(conn, dn, filter)
}

// readMemberURLs returns the URLs of a dynamic group of OpenLDAP. It returns none unless they alone select its members.
func (t *groupTrees) readMemberURLs(group Group) ([]string, error) {
	if t.directory.config.traits().kind != OpenLDAP {
		return nil, nil
	}

	const onlyDynamic = "(&(objectClass=groupOfURLs)(!(objectClass=posixGroup))(!(objectClass=extensibleObject)))"
	entry, err := readMatchingEntryIfShown(t.conn, group.DN, onlyDynamic, "memberURL")
	if entry == nil {
		return nil, err
	}

	urls := entry.GetEqualFoldAttributeValues("memberURL")
	isRemote := func(address string) bool { return !strings.HasPrefix(strings.ToLower(address), localURLPrefix) }
	if slices.ContainsFunc(urls, isRemote) {
		return nil, nil
	}
	return urls, nil
}

// mayBeInDynamicGroup reports whether a group's URLs may select a person, or one of their groups.
func (t *groupTrees) mayBeInDynamicGroup(group Group, p Person) (bool, error) {
	urls, err := t.readMemberURLs(group)
	if len(urls) == 0 {
		return true, err
	}

	for _, dn := range append(slices.Sorted(maps.Keys(p.Memberships)), p.DN) {
		for _, address := range urls {
			if isSelected, err := mayURLSelect(t.conn, address, dn); err != nil || isSelected {
				return true, err
			}
		}
	}
	return false, nil
}
