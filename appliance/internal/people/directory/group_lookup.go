package directory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/cluster/text"
)

// Group is a group as the directory has it now.
type Group struct {
	ID     string // as Person.ID; empty if the directory doesn't show it
	DN     string
	IsList bool // a distribution list of Active Directory
	// IsFoundByID says that its ID works in settings. Only FindGroup sets it.
	IsFoundByID bool `json:",omitzero"`

	isRead     bool   // the server has shown its entry
	showsType  bool   // the server has given its groupType
	sid        string // its objectSid; empty if it isn't shown
	relativeID uint32 // the last number of sid
	gid        string // its gidNumber
	version    string // changes with its entry; empty if it wasn't asked for, or isn't shown
}

// ErrNoGroup says that the directory doesn't show a group.
var ErrNoGroup = errors.New("the group was moved, renamed or deleted, is outside group_base_dn, or bind_dn may not read it")

// groupAttributes lists what groupFromEntry reads.
var groupAttributes = []string{guidAttribute, uuidAttribute, "groupType", "objectSid", "gidNumber"}

// versionAttributes change with each change of an entry, in OpenLDAP and in Active Directory.
var versionAttributes = []string{"entryCSN", "uSNChanged"}

const flagSecurityGroup = 0x80000000 // of groupType

func groupFromEntry(entry *ldap.Entry) Group {
	groupType := numberOf(entry, "groupType")
	group := Group{ID: idOfEntry(entry), DN: entry.DN, isRead: true, showsType: groupType != 0}
	group.sid = string(entry.GetEqualFoldRawAttributeValue("objectSid"))
	_, group.relativeID, _ = splitSID(entry)
	group.gid = entry.GetEqualFoldAttributeValue("gidNumber")
	group.IsList = group.showsType && uint32(groupType)&flagSecurityGroup == 0
	for _, attribute := range versionAttributes {
		group.version += entry.GetEqualFoldAttributeValue(attribute)
	}
	return group
}

var groupIDPattern = text.NewPattern(`^(?i)\{?[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\}?$`)

// IsGroupID reports whether a text is an objectGUID or an entryUUID.
func IsGroupID(text string) bool { return groupIDPattern.MatchString(text) }

// NormalGroup spells a group's id or distinguished name as the functions of this package need it.
func NormalGroup(text string) (string, error) {
	if IsGroupID(text) {
		return strings.ToLower(strings.Trim(text, "{}")), nil
	}
	name, err := NormalDN(text)
	if err != nil {
		return "", fmt.Errorf("%w; or give the group's objectGUID or entryUUID", err)
	}
	return name, nil
}

// StandingIn takes a NormalGroup. It asks nobody, so a missing group has no members. Where a group restricts, use FindStandings.
func (p Person) StandingIn(group string) Standing { return p.findMembership(group).Standing }

// findMembership returns the zero Membership unless the person is known to be in a NormalGroup.
func (p Person) findMembership(group string) Membership {
	if membership, isMember := p.Memberships[group]; isMember || group == "" {
		return membership
	}
	for _, membership := range p.Memberships {
		if membership.ID == group {
			return membership
		}
	}
	return Membership{}
}

// FindGroup looks a group up by its id or its distinguished name, in any spelling. It returns ErrNoGroup if there is none.
func (d *Directory) FindGroup(ctx context.Context, text string) (group Group, _ error) {
	name, err := NormalGroup(text)
	if err != nil {
		return Group{}, err
	}

	err = d.queryKeepingConnection(ctx, func(conn *ldap.Conn) (isBoundForSearch bool, _ error) {
		found, err := d.readGroups(conn, []string{name})
		group = found[name]
		group.IsFoundByID = IsGroupID(group.ID) && isAtOrBelow(group.DN, d.config.groupSearchBase())
		return true, err
	})
	if err == nil && group.DN == "" {
		err = ErrNoGroup
	}
	return group, err
}

// readGroups takes each as a NormalGroup, and leaves out those that are missing. A name can also be that of an entry above groups.
func (d *Directory) readGroups(conn *ldap.Conn, groups []string) (map[string]Group, error) {
	return d.readMatchingGroups(conn, groups, anyEntry)
}

// readMatchingGroups is readGroups, and also leaves out those that don't match a filter.
func (d *Directory) readMatchingGroups(conn *ldap.Conn, groups []string, condition string) (map[string]Group, error) {
	found, attributes := map[string]Group{}, slices.Concat(groupAttributes, versionAttributes)
	termsByAttribute := map[int][]string{} // see filtersForID
	for _, name := range groups {
		if IsGroupID(name) {
			for i, term := range d.config.filtersForID(name) {
				termsByAttribute[i] = append(termsByAttribute[i], term)
			}
			continue
		}
		entry, err := readMatchingEntryIfShown(conn, name, condition, attributes...)
		if err != nil {
			return nil, fmt.Errorf("reading the group %s: %w", name, err)
		}
		if entry != nil {
			found[name] = groupFromEntry(entry)
		}
	}
	for i := 0; i < len(termsByAttribute) && len(found) < len(groups); i++ {
		for terms := range slices.Chunk(termsByAttribute[i], termsPerFilter) {
			filter := allOf(anyOf(terms...),
				"(!(objectClass=person))", "(!(objectClass=organizationalUnit))", condition)
			search := subtreeSearch{base: d.config.groupSearchBase(), filter: filter, attributes: attributes}
			if err := search.visitEntries(conn, func(entry *ldap.Entry) { found[idOfEntry(entry)] = groupFromEntry(entry) }); err != nil {
				return nil, fmt.Errorf("searching for groups under %s (group_base_dn): %w", search.base, err)
			}
		}
	}
	return found, nil
}

// requireGroup is FindGroup on an open connection, and follows a group that was renamed or moved.
func (d *Directory) requireGroup(conn *ldap.Conn, text string) (Group, error) {
	name, err := NormalGroup(text)
	if err != nil {
		return Group{}, err
	}

	found, err := d.readGroups(conn, []string{name})
	if group, exists := found[name]; exists || err != nil {
		d.recordNames(found)
		return group, err
	}

	fate, err := d.findFate(conn, name, nil)
	if err == nil && fate.renamed.DN == "" {
		err = ErrNoGroup
	}
	return fate.renamed, err
}
