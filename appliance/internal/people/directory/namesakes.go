package directory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// FindPeopleNamed returns all people whom the filter finds by a name, also those who have left. None has Groups.
func (d *Directory) FindPeopleNamed(ctx context.Context, name string) (people []Person, err error) {
	search := subtreeSearch{
		base: d.config.BaseDN, filter: d.config.filterForName(name), attributes: d.config.personAttributes(),
	}
	err = d.queryKeepingConnection(ctx, func(conn *ldap.Conn) (isBoundForSearch bool, _ error) {
		people = nil // the question may be repeated
		return true, search.visitEntries(conn, func(entry *ldap.Entry) {
			people = append(people, d.config.memberFromEntry(entry, time.Now()))
		})
	})
	return people, err
}

// dynamicGroups matches the groups that OpenLDAP computes. They list no members, but give rights through memberOf.
const dynamicGroups = "(objectClass=groupOfURLs)"

// ErrGroupsHidden says that bind_dn can't search for groups.
var ErrGroupsHidden = errors.New("bind_dn can't search for groups")

// FindGroupsNamed returns the distinguished names of the groups that have one of some names as a cn, and that can give
// rights. It returns ErrGroupsHidden if it may not search for them.
func (d *Directory) FindGroupsNamed(ctx context.Context, names []string) (dns []string, err error) {
	if d.config.traits().hidesGroupBase {
		return nil, ErrGroupsHidden
	}

	var terms []string
	for _, name := range names {
		terms = append(terms, equalityFilter("cn", name))
	}
	addGroup := func(entry *ldap.Entry) {
		if !groupFromEntry(entry).IsList {
			dns = append(dns, entry.DN)
		}
	}

	err = d.queryKeepingConnection(ctx, func(conn *ldap.Conn) (isBoundForSearch bool, _ error) {
		dns = nil // the question may be repeated
		for some := range slices.Chunk(terms, termsPerFilter) {
			search := subtreeSearch{
				base: d.config.groupSearchBase(), attributes: []string{"groupType"},
				filter: allOf(anyOf(d.config.filterForGroups(), dynamicGroups), anyOf(some...)),
			}
			if err := search.visitEntries(conn, addGroup); err != nil {
				return true, fmt.Errorf("searching for groups under %s (group_base_dn): %w", search.base, err)
			}
		}
		return true, nil
	})
	return dns, err
}

// ShortName returns the first value in a distinguished name, such as Admins, or "" if it has none.
func ShortName(dn string) string {
	parsed, err := ldap.ParseDN(dn)
	if err != nil || len(parsed.RDNs) == 0 || len(parsed.RDNs[0].Attributes) == 0 {
		return ""
	}
	return parsed.RDNs[0].Attributes[0].Value
}

// IsBelow reports whether an entry is below another, at any depth. Every entry is below the empty name.
func IsBelow(dn, ancestor string) bool {
	entry, entryErr := ldap.ParseDN(dn)
	top, topErr := ldap.ParseDN(ancestor)
	return entryErr == nil && topErr == nil && top.AncestorOfFold(entry)
}
