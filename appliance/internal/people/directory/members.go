package directory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// ErrNoMembers says that a group has nobody whom the filter finds under base_dn. A wrong base looks the same.
var ErrNoMembers = errors.New("nobody is found: check the group, base_dn and filter, and what bind_dn may read")

const (
	// listTimeout bounds a whole list from one server, and pageTimeout each of its pages.
	listTimeout, pageTimeout = 10 * time.Minute, time.Minute
	// maxMembers bounds a list, which is kept in memory.
	maxMembers = 1_000_000
)

// Members lists the people of a group, also through nested and primary groups, sorted by login. With an empty group, it lists
// everybody whom the filter finds. The list is whole, or else there is an error, which is never a Refusal.
//
// Those who are disabled or past their end date are listed, and HasLeft marks them. Each person has an ID, and none has Groups.
// Account is empty if the entry can't name one; Barred or Doubt then says why.
func (d *Directory) Members(ctx context.Context, group string) ([]Person, error) {
	list, err := d.ReadMembers(ctx, group)
	return list.People, err
}

// Roster is the result of Members, with its source.
type Roster struct {
	People []Person
	// Fallback is the address of the server that has answered, unless that is the first in urls. Its data may be hours
	// older than what an earlier list had.
	Fallback string
}

// ReadMembers is Members, and also says whether a fallback server has answered. It asks the first server in urls
// unless that is failing, even if it is slow.
func (d *Directory) ReadMembers(ctx context.Context, group string) (Roster, error) {
	var people []Person
	var source server
	order := orderServersForSync(d.tracker.snapshot(), time.Now())
	err := d.tryServersInOrder(ctx, order, func(s server) error {
		source = s
		return d.queryServer(ctx, s, listTimeout, func(conn *ldap.Conn) (err error) {
			conn.SetTimeout(pageTimeout)
			people, err = d.listMembers(conn, group)
			return err
		})
	})
	if err != nil {
		return Roster{}, err
	}

	markSharedAccounts(people)
	slices.SortFunc(people, func(a, b Person) int { return cmp.Or(cmp.Compare(a.Login, b.Login), cmp.Compare(a.ID, b.ID)) })
	roster := Roster{People: people}
	if source != d.servers[0] {
		roster.Fallback = source.address
	}
	return roster, nil
}

func (d *Directory) listMembers(conn *ldap.Conn, group string) ([]Person, error) {
	if err := d.requireFilterGroups(conn, Restricts, inFilter); err != nil {
		return nil, err
	}
	if err := d.requireWorkingExclusion(conn); err != nil {
		return nil, err
	}
	members, err := d.selectMembers(conn, group)
	if err != nil {
		return nil, fmt.Errorf("reading the group %s: %w", group, err)
	}
	var people []Person
	var isStateHidden bool
	isListed, now := map[string]bool{}, time.Now()
	for _, filter := range members.filters {
		search := subtreeSearch{
			base: d.config.BaseDN, filter: allOf(d.config.filterForAnyName(), filter),
			attributes: append(d.config.personAttributes(), members.attributes...),
		}
		err := search.visitEntries(conn, func(entry *ldap.Entry) {
			if len(people) <= maxMembers && members.includes(entry) && !isListed[idOfEntry(entry)] {
				isListed[idOfEntry(entry)] = true
				isStateHidden = isStateHidden || d.config.hidesAccountState(entry)
				people = append(people, d.config.memberFromEntry(entry, now))
			}
		})
		if err != nil {
			return nil, fmt.Errorf("listing people under base_dn: %w", err)
		}
	}
	switch {
	case len(people) == 0:
		return nil, ErrNoMembers
	case len(people) > maxMembers:
		return nil, fmt.Errorf("there are more than %d people", maxMembers)
	case isListed[""]:
		return nil, errors.New("an entry shows neither objectGUID nor entryUUID: let bind_dn read it")
	case isStateHidden:
		return nil, errHiddenState
	}
	return people, nil
}

func (c Config) memberFromEntry(entry *ldap.Entry, now time.Time) Person {
	p, err := c.personFromEntry(entry, "", now)
	if !p.HasLeft() {
		p.Barred = cmp.Or(RefusalOf(err), p.Barred)
	}
	if lower := strings.ToLower(p.Account); lower != p.Account {
		p.OtherSpellings = []string{lower}
	}
	p.Aliases = c.aliasesOfEntry(entry)
	return p
}

// markSharedAccounts takes the account's name from people who share it in some spelling, as Find refuses them.
func markSharedAccounts(people []Person) {
	owners := make(map[string]int, len(people))
	for _, p := range people {
		owners[strings.ToLower(p.Account)]++
	}
	for i := range people {
		if p := &people[i]; p.Account != "" && owners[strings.ToLower(p.Account)] > 1 {
			p.Account, p.OtherSpellings = "", nil
			if !p.HasLeft() {
				p.Barred = errSharedAccount
			}
		}
	}
}

// memberSelection says how to find a group's members: they match one of the filters, and includes accepts their attributes.
type memberSelection struct {
	filters    []string
	attributes []string
	includes   func(*ldap.Entry) bool
}

func includeAll(*ldap.Entry) bool { return true }

func (d *Directory) selectMembers(conn *ldap.Conn, group string) (memberSelection, error) {
	if group == "" {
		return memberSelection{filters: []string{anyEntry}, includes: includeAll}, nil
	}
	found, err := d.requireGroup(conn, group)
	if err != nil {
		return memberSelection{}, err
	}
	if found.IsList {
		return memberSelection{}, errors.New("the group is a distribution list, and gives no rights: " +
			"make it a security group")
	}
	return d.selectMembersOfGroup(conn, found.DN)
}

func (d *Directory) selectMembersOfGroup(conn *ldap.Conn, dn string) (memberSelection, error) {
	entry, err := readGroup(conn, dn, "objectSid")
	if err != nil {
		return memberSelection{}, err
	}
	if _, _, isWindows := splitSID(entry); isWindows {
		return d.selectWindowsMembers(conn, entry)
	}
	return d.selectListedMembers(conn, entry.DN)
}

func readGroup(conn *ldap.Conn, dn string, attributes ...string) (*ldap.Entry, error) {
	entry, err := readEntry(conn, dn, anyEntry, attributes...)
	if entry == nil && err == nil {
		err = errors.New("the group is not visible: bind_dn may not read it")
	}
	return entry, err
}

// selectWindowsMembers goes by memberOf. A group's own list lacks its primary members, and comes in parts of 1,500.
func (d *Directory) selectWindowsMembers(conn *ldap.Conn, group *ldap.Entry) (memberSelection, error) {
	var people []string // terms of filters
	addGroup := func(group *ldap.Entry) {
		if groupFromEntry(group).IsList {
			return
		}
		people = append(people, equalityFilter(groupAttribute, group.DN))
		if _, id, ok := splitSID(group); ok {
			people = append(people, fmt.Sprintf("(primaryGroupID=%d)", id))
		}
	}
	addGroup(group)
	if err := d.visitNestedGroups(conn, group.DN, addGroup); err != nil {
		return memberSelection{}, err
	}
	selection := memberSelection{includes: includeAll}
	for terms := range slices.Chunk(people, termsPerFilter) {
		selection.filters = append(selection.filters, anyOf(terms...))
	}
	return selection, nil
}

// visitNestedGroups visits the groups in a group of Active Directory, at any depth. As findGroupsOf gives no
// rights through them, it looks neither into lists nor into groups outside group_base_dn.
func (d *Directory) visitNestedGroups(conn *ldap.Conn, dn string, visit func(*ldap.Entry)) error {
	unexplored, isKnown := []string{equalityFilter(groupAttribute, dn)}, map[string]bool{dn: true}
	addGroup := func(group *ldap.Entry) {
		if isKnown[group.DN] {
			return
		}
		isKnown[group.DN] = true
		visit(group)
		if !groupFromEntry(group).IsList && isAtOrBelow(group.DN, d.config.groupBase()) {
			unexplored = append(unexplored, equalityFilter(groupAttribute, group.DN))
		}
	}
	for len(unexplored) > 0 {
		n := min(len(unexplored), termsPerFilter)
		search := subtreeSearch{
			base: d.config.groupSearchBase(), filter: allOf(windowsGroups, anyOf(unexplored[:n]...)), attributes: []string{"objectSid", "groupType"},
		}
		unexplored = unexplored[n:]
		if err := search.visitEntries(conn, addGroup); err != nil {
			return fmt.Errorf("searching under %s (group_base_dn): %w", search.base, err)
		}
	}
	return nil
}

// selectListedMembers goes by the groups' own lists, so it needs no memberof overlay. Everybody under base_dn is compared with them.
func (d *Directory) selectListedMembers(conn *ldap.Conn, group string) (memberSelection, error) {
	isGroup := map[string]bool{}
	search := subtreeSearch{base: d.config.groupBase(), filter: ldapGroups, attributes: []string{noAttributes}}
	if err := search.visitEntries(conn, func(entry *ldap.Entry) { isGroup[normalDNOrEmpty(entry.DN)] = true }); err != nil {
		return memberSelection{}, fmt.Errorf("searching under %s (group_base_dn): %w", d.config.groupBase(), err)
	}
	dns, uids, gids := map[string]bool{normalDNOrEmpty(group): true}, map[string]bool{}, map[string]bool{}
	for unread := []string{group}; len(unread) > 0; unread = unread[1:] {
		entry, err := readGroup(conn, unread[0], "member", "uniqueMember", "memberUid", "gidNumber")
		if err != nil {
			return memberSelection{}, err
		}
		values := entry.GetEqualFoldAttributeValues
		for _, member := range slices.Concat(values("member"), values("uniqueMember")) {
			name := normalDNOrEmpty(member)
			if isGroup[name] && !dns[name] {
				unread = append(unread, member)
			}
			dns[name] = true
		}
		for _, uid := range values("memberUid") {
			uids[uid] = true
		}
		for _, gid := range values("gidNumber") {
			gids[gid] = true
		}
	}
	includes := func(entry *ldap.Entry) bool {
		values := entry.GetEqualFoldAttributeValues
		return dns[normalDNOrEmpty(entry.DN)] || gids[entry.GetEqualFoldAttributeValue("gidNumber")] ||
			slices.ContainsFunc(values("uid"), func(uid string) bool { return uids[uid] }) ||
			slices.ContainsFunc(values(groupAttribute), func(dn string) bool { return dns[normalDNOrEmpty(dn)] }) // dynamic groups
	}
	delete(dns, "") // an empty group has an empty member
	return memberSelection{filters: []string{anyEntry}, attributes: []string{"uid", "gidNumber", groupAttribute}, includes: includes}, nil
}
