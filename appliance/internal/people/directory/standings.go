package directory

import (
	"context"
	"slices"

	"github.com/go-ldap/ldap/v3"
)

// DeferGroups leaves the groups out of each Person, for a connector that seldom needs all of them. FindStandings then
// searches only for those that it is asked about. Call it before the first question.
func (d *Directory) DeferGroups() { d.defersGroups = true }

// CompleteGroups adds all groups to a person who was found without them.
func (d *Directory) CompleteGroups(ctx context.Context, p *Person) error {
	if p.Memberships != nil || p.entry == nil {
		return nil
	}
	return d.queryKeepingConnection(ctx, func(conn *ldap.Conn) (isBoundForSearch bool, _ error) {
		return true, d.addGroups(conn, p.entry, p)
	})
}

// FindStandings says how a person belongs to the group of each setting. Where a group can restrict, NotMember needs
// visible members, unless the group is one of mayBeEmpty. No standing is cached: otherwise a deleted group would stop
// restricting for a while.
func (d *Directory) FindStandings(
	ctx context.Context, p Person, settings []GroupSetting, mayBeEmpty ...string,
) (map[string]Standing, error) {
	standings := map[string]Standing{}
	var open []GroupSetting
	seen := sightings{}
	for _, setting := range settings {
		membership := p.findMembership(setting.Group)
		if standings[setting.Group] = membership.Standing; membership.Standing == NotMember {
			open = append(open, setting)
		} else if membership.ID != "" {
			seen[setting.Group] = sighting{ID: membership.ID, DN: membership.DN}
		}
	}

	d.memory.addSightings(seen)
	if len(open) == 0 {
		return standings, nil
	}

	search := standingSearch{directory: d, person: p, settings: open, mayBeEmpty: mayBeEmpty, standings: standings}
	err := d.queryKeepingConnection(ctx, func(conn *ldap.Conn) (isBoundForSearch bool, _ error) {
		return true, search.run(conn)
	})
	return standings, err
}

// standingSearch asks about the groups that a person isn't known to be in.
type standingSearch struct {
	directory  *Directory
	person     Person
	settings   []GroupSetting
	mayBeEmpty []string

	standings map[string]Standing // gets the result
}

func (s standingSearch) run(conn *ldap.Conn) error {
	if err := s.searchAsNamed(conn); err != nil {
		return err
	}

	isTried := map[string]bool{}
	// Settings that restrict go first, because they need more proof than others with the same group.
	for _, setting := range slices.Concat(keepRestricting(s.settings), s.settings) {
		if s.standings[setting.Group] != GroupMissing || setting.Use == HoldsGroups || isTried[setting.Group] {
			continue
		}
		isTried[setting.Group] = true

		standing, err := s.findStandingInMissingGroup(conn, setting)
		if err != nil {
			return err
		}
		s.standings[setting.Group] = standing
	}
	return nil
}

// findStandingInMissingGroup follows a renamed group, and rules a user out of a deleted one where findFate allows that.
func (s standingSearch) findStandingInMissingGroup(conn *ldap.Conn, setting GroupSetting) (Standing, error) {
	searchAs := func(name string) (Standing, error) {
		s.settings, s.standings = []GroupSetting{{Group: name, Use: setting.Use}}, map[string]Standing{}
		err := s.searchAsNamed(conn)
		return s.standings[name], err
	}

	fate, err := s.directory.findFate(conn, setting.Group, s.mayBeEmpty)
	if fate.renamed.ID != "" {
		return searchAs(fate.renamed.ID)
	}
	isRecorded := fate.record != nil && setting.Use == Restricts
	if !fate.countsAsEmpty && !isRecorded {
		return GroupMissing, err
	}
	if !slices.Contains(s.mayBeEmpty, setting.Group) {
		if mayBeIn, err := s.mayBeInMissingGroup(conn, setting.Group, fate); mayBeIn || err != nil {
			if err == nil {
				s.directory.refusingGroups.Store(setting.Group, true)
			}
			return GroupMissing, err
		}
	}

	// The group may only be hidden, or be recreated with a new id. Members under its last name keep its restrictions.
	lastDN := normalDNOrEmpty(s.directory.memory.lastSighting(setting.Group).DN)
	if lastDN == "" {
		return NotMember, nil
	}
	standing, err := searchAs(lastDN)
	if standing == NotMember || standing == GroupMissing {
		return NotMember, err
	}
	return GroupMissing, err
}

// mayBeInMissingGroup reports whether the person was in a group when it disappeared, or may have joined it while it is only
// hidden.
func (s standingSearch) mayBeInMissingGroup(conn *ldap.Conn, id string, fate groupFate) (_ bool, err error) {
	hadMembers := !fate.countsAsEmpty
	if hadMembers && (s.person.ID == "" || slices.Contains(fate.record.Members, s.person.ID)) {
		return true, nil
	}

	var sids []string
	if fate.record != nil && len(fate.record.SID) > 0 {
		sids, err = readTokenGroups(conn, s.person.DN)
		if err != nil || slices.Contains(sids, string(fate.record.SID)) {
			return true, err
		}
	}

	entry := s.person.entry
	if entry == nil {
		if entry, err = s.directory.searchByID(conn, s.person.ID); err != nil {
			return true, err
		}
	}
	if hadMembers && len(sids) == 0 {
		if mayHide, err := s.mayHideMembership(conn, entry, id); mayHide || err != nil {
			return true, err
		}
	}

	search := s.directory.newMembershipSearch(conn)
	search.followsMemberOf = true
	memberships, err := search.findGroupsOf(entry)

	for _, membership := range memberships {
		if !membership.isRead && !search.config.isInOtherDomain(membership.DN) {
			return true, err
		}
	}
	return false, err
}

// mayHideMembership reports whether a person's own entry might not show a missing group that has them.
func (s standingSearch) mayHideMembership(conn *ldap.Conn, entry *ldap.Entry, id string) (bool, error) {
	if s.directory.config.hasWindowsGroups() { // which shows a hidden memberOf like none
		return entry.GetEqualFoldAttributeValue(groupAttribute) == "", nil
	}
	return mayMatchFilter(conn, entry.DN, equalityFilter(groupAttribute, s.directory.memory.lastSighting(id).DN))
}

// searchAsNamed sets the standing for each setting. It is GroupMissing for any group that isn't found by its name.
func (s standingSearch) searchAsNamed(conn *ldap.Conn) error {
	all, restricting := listGroupsOf(s.settings), listGroupsOf(keepRestricting(s.settings))
	explored := restricting
	if s.person.Memberships == nil {
		explored = all
	}
	trees, err := s.directory.readGroupTrees(conn, explored, s.person.DN)
	if err != nil {
		return err
	}

	isExplored := func(name string) bool { return slices.Contains(explored, name) }
	groups, err := s.directory.readGroups(conn, slices.DeleteFunc(slices.Clone(all), isExplored))
	if err != nil {
		return err
	}
	s.directory.recordNames(groups)
	trees.recordGroups(explored)
	for name, node := range trees.nodes {
		groups[name] = node.Group
	}

	if s.person.entry == nil { // of somebody from a list of people
		if s.person.entry, err = s.directory.searchByID(conn, s.person.ID); err != nil {
			return err
		}
	}
	if s.person.Memberships, err = trees.findMemberships(s.person); err != nil {
		return err
	}

	for _, name := range all {
		s.standings[name] = s.person.findStanding(name, groups[name])
		if s.standings[name] != NotMember || !slices.Contains(restricting, name) {
			continue
		}
		if mayBeIn, err := trees.mayHidePerson(name, s.person, s.mayBeEmpty); err != nil {
			return err
		} else if mayBeIn {
			s.standings[name] = MembersHidden
		}
	}
	return nil
}

// findStanding is StandingIn for a group that was looked up. It takes the zero Group for one that is missing.
func (p Person) findStanding(name string, group Group) Standing {
	switch standing := p.StandingIn(name); {
	case standing != NotMember:
		return standing
	case group.DN == "":
		return GroupMissing
	}
	return p.Memberships[normalDNOrEmpty(group.DN)].Standing // memberOf alone gives no id
}

// findMemberships returns at least those of a person's groups that are in the trees.
func (t *groupTrees) findMemberships(p Person) (map[string]Membership, error) {
	search := t.directory.newMembershipSearch(t.conn)
	needsMemberOf := !search.config.hasWindowsGroups() && t.hasHiddenList()
	if p.Memberships != nil && !needsMemberOf {
		return p.Memberships, nil
	}

	search.followsMemberOf = search.followsMemberOf || needsMemberOf
	search.scope = t.newSearchScope()
	return search.findGroupsOf(p.entry)
}
