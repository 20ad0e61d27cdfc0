package directory

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// groupTrees are some groups, and the groups in them at any depth. They say which of a person's groups matter, and
// whose members can't be seen.
type groupTrees struct {
	directory *Directory
	conn      *ldap.Conn
	maxAge    time.Duration // of the lists that are taken from the cache

	nodes map[string]groupNode // by NormalGroup; without those that are missing
	// isComplete says that nobody can be in one of these groups through any other group.
	isComplete bool

	members, lists     int  // that were read
	isCutShort         bool // no more lists are read
	lacksGroup         bool // one that was asked for is missing
	hasSeenMemberships bool // caches a true answer of showsMemberships
}

// groupNode is one group of groupTrees.
type groupNode struct {
	Group
	isSearchable bool       // the search for a person's groups sees its list of members
	list         memberList // zero unless isSearchable, and after the trees were cut short
}

// memberList summarises the members that a group lists.
type memberList struct {
	size         int
	placeholders int               // empty names, which stand in where the schema demands a member
	innerGroups  map[string]string // the DN of each, by its NormalGroup
	isComplete   bool              // no other member can be a group

	// hidesInnerGroups says that OpenLDAP withholds the members' names, or the classes of one of them.
	hidesInnerGroups bool
	uninspected      int // members that may be groups, and weren't seen
	indirect         indirectMembers

	version string // of the group
	readAt  time.Time
}

const (
	// maxInspectedMembers bounds the members of one group that are looked up, to see whether they are groups.
	maxInspectedMembers = 1000
	// maxListsWithMemberOf bounds the lists that are read for one question where memberOf makes them optional.
	maxListsWithMemberOf = 32
	// maxListAge is how long an unchanged group's memberList is kept. New access rights don't change a group's version.
	maxListAge = time.Minute
	// listRefreshAge is the age from which CheckGroups reads a list again. A connector runs that check more often than
	// lists expire, so that no sign-in has to wait for them.
	listRefreshAge = 10 * time.Second
)

// readGroupTrees reads some groups and those in them, with one search for each level of nesting. member is the
// distinguished name for which their lists have to be searchable.
func (d *Directory) readGroupTrees(conn *ldap.Conn, groups []string, member string) (*groupTrees, error) {
	t := &groupTrees{directory: d, conn: conn, maxAge: maxListAge}
	return t, t.readLevels(groups, member)
}

// refreshGroupTrees is readGroupTrees outside a sign-in. It renews the cached lists before they expire.
func (d *Directory) refreshGroupTrees(conn *ldap.Conn, groups ...string) (*groupTrees, error) {
	t := &groupTrees{directory: d, conn: conn, maxAge: listRefreshAge}
	return t, t.readLevels(groups, d.config.nameNobody())
}

func (t *groupTrees) readLevels(groups []string, member string) error {
	d := t.directory
	t.nodes, t.isComplete = map[string]groupNode{}, true

	isAsked := map[string]bool{}
	for level := groups; len(level) > 0; {
		if err := t.addLevel(level, member); err != nil {
			return err
		}

		next := map[string]string{}
		for _, name := range level {
			node, exists := t.nodes[name]
			isAsked[name], t.lacksGroup = true, t.lacksGroup || !exists
			t.isComplete = t.isComplete && node.list.isComplete && node.ID != "" && !d.config.hidesSID(node.Group)
			maps.Copy(next, node.list.innerGroups)
		}
		if t.isCutShort {
			t.isComplete = false
			break
		}
		level = slices.DeleteFunc(slices.Sorted(maps.Keys(next)), func(name string) bool { return isAsked[name] })
	}

	for _, node := range t.nodes {
		for name, dn := range node.list.innerGroups {
			t.isComplete = t.isComplete && t.nodes[name].DN == dn // another group may have the name of one that moved
		}
	}
	return nil
}

func (t *groupTrees) addLevel(names []string, member string) error {
	d := t.directory
	if d.config.canProveListsVisible() {
		searchable, err := d.readMatchingGroups(t.conn, names, d.config.filterForSearchableList(member))
		if err != nil {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(searchable)) { // so that large trees are always cut alike
			group := searchable[name]
			if !IsGroupID(name) && !isAtOrBelow(group.DN, d.config.groupSearchBase()) {
				continue
			}
			if err := t.addSearchableGroup(name, group); err != nil {
				return fmt.Errorf("reading the members of %s: %w", group.DN, err)
			}
		}
	}

	isRead := func(name string) bool { return t.nodes[name].isSearchable }
	others, err := d.readGroups(t.conn, slices.DeleteFunc(slices.Clone(names), isRead))
	for name, group := range others {
		t.nodes[name] = groupNode{Group: group}
	}
	return err
}

// addSearchableGroup adds a group with its list. It cuts large trees short in an Active Directory that shows memberOf:
// no inner group counts as hidden there, and searching all of a person's groups is then quicker.
func (t *groupTrees) addSearchableGroup(name string, group Group) (err error) {
	node := groupNode{Group: group, isSearchable: true}
	if !t.isCutShort {
		node.list, err = t.findMemberList(group)
	}
	t.nodes[name] = node
	t.members, t.lists = t.members+node.list.size, t.lists+1

	isLarge := t.members > maxInspectedMembers || t.lists+len(node.list.innerGroups) > maxListsWithMemberOf
	if err == nil && isLarge && !t.isCutShort && t.directory.config.hasWindowsGroups() {
		t.isCutShort, err = t.directory.showsMemberOf(t.conn)
	}
	return err
}

// findMemberList reads a group's list only if the group has changed. Otherwise, a large one would slow each sign-in.
func (t *groupTrees) findMemberList(group Group) (memberList, error) {
	d := t.directory
	kept, _ := d.memberLists.Load(group.DN)
	if list, _ := kept.(memberList); list.version == group.version && time.Since(list.readAt) < t.maxAge {
		return list, nil
	}

	list, err := d.readMemberList(t.conn, group)
	if err == nil {
		d.memberLists.Store(group.DN, list)
	}
	return list, err
}

func (d *Directory) readMemberList(conn *ldap.Conn, group Group) (memberList, error) {
	list := memberList{innerGroups: map[string]string{}, version: group.version, readAt: time.Now()}
	attributes := []string{"member", "uniqueMember", "memberUid"}
	if !d.config.hasWindowsGroups() {
		attributes = append(attributes, "objectClass", "labeledURI", "memberURL")
	}
	entry, err := readEntryIfShown(conn, group.DN, attributes...)
	if entry == nil {
		return list, err
	}

	candidates := list.noteMembers(entry)
	if len(candidates) == 0 && !d.config.hasWindowsGroups() {
		if list.hidesInnerGroups, err = hasUnreadableList(conn, entry); err != nil {
			return list, err
		}
	}
	candidates = d.config.listPossibleGroups(candidates)
	if len(candidates) > maxInspectedMembers && !d.config.hasWindowsGroups() {
		candidates = d.putGroupsFirst(conn, candidates)
	}

	inspected := 0
	err = d.visitNamedEntries(conn, candidates[:min(len(candidates), maxInspectedMembers)], func(member *ldap.Entry) {
		classes := member.GetEqualFoldAttributeValues("objectClass")
		if len(classes) > 0 {
			inspected++
		} else if !d.config.hasWindowsGroups() {
			list.hidesInnerGroups = true
		}
		if slices.ContainsFunc(classes, isGroupClass) {
			list.innerGroups[d.config.nameGroup(member)] = member.DN
		}
	})

	isPart := func(a *ldap.EntryAttribute) bool { return strings.Contains(a.Name, ";range=") }
	isWhole := list.size > 0 && !slices.ContainsFunc(entry.Attributes, isPart)
	list.uninspected = len(candidates) - inspected
	list.isComplete = isWhole && list.uninspected == 0 && !list.hidesInnerGroups && group.version != ""
	return list, err
}

// noteMembers counts the members of a group's entry, and returns those that are distinguished names.
func (l *memberList) noteMembers(entry *ldap.Entry) (dns []string) {
	for _, attribute := range entry.Attributes {
		name := strings.ToLower(attribute.Name)
		for _, value := range attribute.Values {
			switch name {
			case "objectclass":
			case "labeleduri", "memberurl":
				if strings.HasPrefix(strings.ToLower(value), localURLPrefix) {
					l.indirect.urls = append(l.indirect.urls, value)
				}
			case "memberuid":
				l.size++
			case "uniquemember":
				dn := uniqueIdentifierPattern.ReplaceAllString(value, "")
				if dns = append(dns, dn); dn != value {
					l.indirect.names = append(l.indirect.names, normalDNOrEmpty(dn))
				}
			default: // Active Directory renames member if it gives only the first 1,500
				dns = append(dns, value)
			}
		}
	}

	l.size += len(dns)
	if slices.Contains(dns, "") {
		l.placeholders++
	}
	return dns
}

// hasUnreadableList asks whether a group that shows no distinguished names has some. A mere posixGroup can't.
func hasUnreadableList(conn *ldap.Conn, group *ldap.Entry) (bool, error) {
	classes := strings.ToLower(strings.Join(group.GetEqualFoldAttributeValues("objectClass"), " "))
	if classes != "" && !strings.Contains(classes, "groupof") {
		return false, nil
	}

	entry, err := readMatchingEntryIfShown(conn, group.DN, "(|(member=*)(uniqueMember=*))", noAttributes)
	return entry != nil, err
}

// listPossibleGroups drops the members that are named as only people are. It puts those outside base_dn first.
func (c Config) listPossibleGroups(members []string) []string {
	var likely, unlikely []string
	people := strings.ToLower(c.BaseDN)
	for _, member := range members {
		switch lower := strings.ToLower(member); {
		case lower == "" || strings.HasPrefix(lower, "uid="):
		case strings.HasSuffix(lower, people):
			unlikely = append(unlikely, member)
		default:
			likely = append(likely, member)
		}
	}
	return append(likely, unlikely...)
}

// putGroupsFirst orders a list that is too long to inspect, by a search for all groups. If the server cuts that short,
// the other members stay uninspected, which the check reports. An error would keep everybody out.
func (d *Directory) putGroupsFirst(conn *ldap.Conn, members []string) []string {
	isGroup := map[string]bool{}
	search := subtreeSearch{
		base: d.config.groupSearchBase(), filter: anyOf(ldapGroups, "(objectClass=groupOfURLs)"),
		attributes: []string{noAttributes},
	}
	_ = search.visitEntries(conn, func(entry *ldap.Entry) { isGroup[normalDNOrEmpty(entry.DN)] = true })

	var groups, others []string
	for _, member := range members {
		if isGroup[normalDNOrEmpty(member)] {
			groups = append(groups, member)
		} else {
			others = append(others, member)
		}
	}
	return append(groups, others...)
}

func isGroupClass(class string) bool {
	class = strings.ToLower(class)
	return class == "group" || class == "posixgroup" || strings.HasPrefix(class, "groupof")
}

// nameGroup returns a NormalGroup by which readGroups finds an entry.
func (c Config) nameGroup(entry *ldap.Entry) string {
	if id := idOfEntry(entry); id != "" && isAtOrBelow(entry.DN, c.groupSearchBase()) {
		return id
	}
	return normalDNOrEmpty(entry.DN)
}

// visitNamedEntries visits those of some entries that the directory shows, with their classes and ids.
func (d *Directory) visitNamedEntries(conn *ldap.Conn, dns []string, visit func(*ldap.Entry)) error {
	if len(dns) == 0 {
		return nil
	}

	search := subtreeSearch{
		base: domainOfDN(d.config.groupSearchBase()), attributes: []string{"objectClass", guidAttribute, uuidAttribute},
	}
	if domain, _ := readEntryIfShown(conn, search.base, noAttributes); domain == nil {
		search.base = d.config.groupSearchBase()
	}

	dnAttribute := "entryDN"
	if d.config.hasWindowsGroups() {
		dnAttribute = "distinguishedName"
	}
	for some := range slices.Chunk(dns, termsPerFilter) {
		var terms []string
		for _, dn := range some {
			terms = append(terms, equalityFilter(dnAttribute, dn))
		}
		search.filter = anyOf(terms...)
		if err := search.visitEntries(conn, visit); err != nil {
			return err
		}
	}
	return nil
}

// searchScope limits the search for a person's groups to those of complete trees.
type searchScope struct {
	filter   string
	isWanted map[string]bool // by NormalDN
	isInner  map[string]bool // by DN: another of the groups has it
}

// newSearchScope returns nil if all of a person's groups have to be searched.
func (t *groupTrees) newSearchScope() *searchScope {
	if !t.isComplete || len(t.nodes) == 0 || len(t.nodes) > termsPerFilter {
		return nil
	}

	scope := &searchScope{isWanted: map[string]bool{}, isInner: map[string]bool{}}
	var terms []string
	for _, node := range t.nodes {
		terms = append(terms, t.directory.config.filtersForID(node.ID)...)
		scope.isWanted[normalDNOrEmpty(node.DN)] = true
		for _, dn := range node.list.innerGroups {
			scope.isInner[dn] = true
		}
	}
	scope.filter = anyOf(terms...)
	return scope
}
