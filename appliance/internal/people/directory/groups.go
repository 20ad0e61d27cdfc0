package directory

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/go-ldap/ldap/v3"
)

// membershipAttributes lists what findGroupsOf reads.
var membershipAttributes = []string{groupAttribute, "objectSid", "primaryGroupID", "uid", "gidNumber"}

const (
	windowsGroups = "(objectClass=group)"
	ldapGroups    = "(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)(objectClass=groupOfMembers)(objectClass=posixGroup))"
)

func (c Config) groupBase() string { return cmp.Or(c.GroupBaseDN, domainOfDN(c.BaseDN)) }

// groupSearchBase is the whole domain in Active Directory, which keeps primary groups in CN=Users.
func (c Config) groupSearchBase() string {
	if !c.hasWindowsGroups() {
		return c.groupBase()
	}
	return domainOfDN(c.groupBase())
}

// filterForGroups matches the groups that list their members.
func (c Config) filterForGroups() string {
	switch {
	case c.hasWindowsGroups():
		return windowsGroups
	case c.Kind == OpenLDAP:
		return ldapGroups
	}
	return anyOf(ldapGroups, windowsGroups) // the server may be a proxy for Active Directory
}

// Standing says how somebody belongs to a group.
type Standing int

// The standings.
const (
	NotMember Standing = iota
	// RestrictedOnly is a membership that restricts and gives no rights. It leads through a distribution list, through a group that
	// may be one because its type can't be read, or through a nested group outside group_base_dn.
	RestrictedOnly
	Member
	// GroupMissing says that the directory doesn't show the group, so anybody may have been in it.
	GroupMissing
	// MembersHidden says that the group, or one in it, has no visible members. So anybody may be in it.
	MembersHidden
)

// Membership is a group that has a person.
type Membership struct {
	Group
	Standing Standing
}

// membershipSearch climbs from a person to all their groups. It takes one search for each level of nesting, and groups may contain
// each other.
type membershipSearch struct {
	config Config
	conn   *ldap.Conn
	// followsMemberOf also climbs by each group's memberOf, which finds the groups that hide their members.
	followsMemberOf bool
	scope           *searchScope // nil: all groups

	found       map[string]Membership // by NormalDN
	unexplored  map[Standing][]string // terms that match the groups of the next level
	outerGroups []string              // from the memberOf of the groups that were found
}

func (d *Directory) newMembershipSearch(conn *ldap.Conn) *membershipSearch {
	return &membershipSearch{
		config: d.config, conn: conn, followsMemberOf: d.config.hasWindowsGroups(),
		found: map[string]Membership{}, unexplored: map[Standing][]string{},
	}
}

// findGroupsOf returns a person's groups by NormalDN.
func (s *membershipSearch) findGroupsOf(entry *ldap.Entry) (_ map[string]Membership, err error) {
	err = s.addOwnGroups(entry)
	for err == nil {
		switch { // in this order, so that the better path to a group counts
		case len(s.unexplored[Member]) > 0:
			err = s.addNextLevel(Member)
		case len(s.unexplored[RestrictedOnly]) > 0:
			err = s.addNextLevel(RestrictedOnly)
		case len(s.outerGroups) > 0:
			dn := s.outerGroups[0]
			s.outerGroups = s.outerGroups[1:]
			err = s.addNamedGroup(dn, RestrictedOnly)
		default:
			return s.found, nil
		}
	}
	return s.found, err
}

func (s *membershipSearch) addOwnGroups(entry *ldap.Entry) error {
	isRead := map[string]bool{}
	err := s.visitGroups(s.config.termsForOwnGroups(entry), func(group Group) {
		isRead[group.DN] = true
		s.addGroup(group, Member)
	})
	if err != nil {
		return err
	}

	for _, dn := range entry.GetEqualFoldAttributeValues(groupAttribute) {
		if isRead[dn] {
			continue
		}
		if err := s.addNamedGroup(dn, Member); err != nil {
			return err
		}
	}
	return nil
}

// addNamedGroup adds a group of a memberOf that no search has returned, such as a dynamic group of OpenLDAP.
func (s *membershipSearch) addNamedGroup(dn string, standing Standing) error {
	name := normalDNOrEmpty(dn)
	if _, isKnown := s.found[name]; isKnown || s.scope != nil && !s.scope.isWanted[name] {
		return nil
	}

	group := Group{DN: dn}
	if s.followsMemberOf {
		entry, err := readEntryIfShown(s.conn, dn, s.listAttributes()...)
		if err != nil {
			return fmt.Errorf("reading the group %s: %w", dn, err)
		}
		if entry != nil {
			group = s.noteEntry(entry)
		}
	}
	s.addGroup(group, standing)
	return nil
}

func (s *membershipSearch) listAttributes() []string {
	if s.followsMemberOf {
		return append([]string{groupAttribute}, groupAttributes...)
	}
	return groupAttributes
}

// noteEntry returns the group of an entry, and remembers those that its memberOf names.
func (s *membershipSearch) noteEntry(entry *ldap.Entry) Group {
	s.outerGroups = append(s.outerGroups, entry.GetEqualFoldAttributeValues(groupAttribute)...)
	return groupFromEntry(entry)
}

func (s *membershipSearch) addNextLevel(standing Standing) error {
	terms := s.unexplored[standing]
	s.unexplored[standing] = nil
	return s.visitGroups(terms, func(group Group) {
		if isAtOrBelow(group.DN, s.config.groupBase()) {
			s.addGroup(group, standing)
		} else {
			s.addGroup(group, RestrictedOnly)
		}
	})
}

func (s *membershipSearch) addGroup(group Group, standing Standing) {
	name := normalDNOrEmpty(group.DN)
	if _, isKnown := s.found[name]; isKnown || name == "" {
		return
	}
	if group.IsList || s.config.hasWindowsGroups() && !group.showsType {
		standing = RestrictedOnly
	}
	s.found[name] = Membership{group, standing}
	if s.scope == nil || s.scope.isInner[group.DN] {
		s.unexplored[standing] = append(s.unexplored[standing], s.config.termsForGroupsWith(group.DN)...)
	}
}

func (s *membershipSearch) visitGroups(terms []string, visit func(Group)) error {
	if s.config.traits().hidesGroupBase {
		return nil
	}

	base := s.config.groupSearchBase()
	for some := range slices.Chunk(terms, termsPerFilter) {
		filter := allOf(s.config.filterForGroups(), anyOf(some...))
		if s.scope != nil {
			filter = allOf(s.scope.filter, filter)
		}
		search := subtreeSearch{base: base, filter: filter, attributes: s.listAttributes()}
		err := search.visitEntries(s.conn, func(entry *ldap.Entry) { visit(s.noteEntry(entry)) })
		if cut, _ := errors.AsType[cutShortError](err); cut.hasTooMany { // the server works for everybody else
			return errTooManyGroups
		}
		if err != nil {
			return fmt.Errorf("searching for groups under %s (group_base_dn): %w", base, err)
		}
	}
	return nil
}

// termsForGroupsWith match the groups that list an entry as a member.
func (c Config) termsForGroupsWith(dn string) []string {
	if c.hasWindowsGroups() {
		return []string{equalityFilter("member", dn)}
	}
	return []string{equalityFilter("member", dn), equalityFilter("uniqueMember", dn)}
}

// termsForOwnGroups match the groups that have a person directly, also as their primary group.
func (c Config) termsForOwnGroups(entry *ldap.Entry) []string {
	terms := c.termsForGroupsWith(entry.DN)
	if sid := findPrimaryGroupSID(entry); sid != "" && c.Kind != OpenLDAP {
		terms = append(terms, equalityFilter("objectSid", sid))
	}
	if c.hasWindowsGroups() {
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

// termsForPrimaryMembers match the people whose primary group this is. It doesn't list them.
func (c Config) termsForPrimaryMembers(group Group) []string {
	switch {
	case c.hasWindowsGroups() && group.relativeID != 0 && !c.isInOtherDomain(group.DN):
		return []string{fmt.Sprintf("(primaryGroupID=%d)", group.relativeID)}
	case !c.hasWindowsGroups() && group.gid != "":
		return []string{equalityFilter("gidNumber", group.gid)}
	}
	return nil
}

// findPrimaryGroupSID returns the objectSid of the primary group that each user of Active Directory has. It is empty
// if the entry doesn't show enough.
func findPrimaryGroupSID(person *ldap.Entry) string {
	domain, _, hasSID := splitSID(person)
	id := numberOf(person, "primaryGroupID")
	if !hasSID || id == 0 {
		return ""
	}
	return string(binary.LittleEndian.AppendUint32(slices.Clone(domain), uint32(id)))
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
