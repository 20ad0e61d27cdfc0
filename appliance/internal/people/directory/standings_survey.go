package directory

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// StandingSurvey is FindStandings for many people. It reads the members of each ordinary group once. About any other
// group, such as a missing one or one with hidden members, it asks for each person, as a sign-in does.
type StandingSurvey struct {
	directory  *Directory
	settings   []GroupSetting
	mayBeEmpty []string

	members    map[string]map[string]bool // the ids in each ordinary group
	ofStranger map[string]Standing        // in each of those groups, once somebody outside it was looked up
}

// BeginStandingSurvey reads the groups of some settings.
func (d *Directory) BeginStandingSurvey(ctx context.Context, settings []GroupSetting, mayBeEmpty ...string) (*StandingSurvey, error) {
	s := &StandingSurvey{directory: d, settings: settings, mayBeEmpty: mayBeEmpty, ofStranger: map[string]Standing{}}
	if len(settings) == 0 {
		return s, nil
	}

	order := orderServersForSync(d.tracker.snapshot(), time.Now())
	return s, d.tryServersInOrder(ctx, order, func(source server) error {
		return d.queryServer(ctx, source, listTimeout, func(conn *ldap.Conn) (err error) {
			conn.SetTimeout(pageTimeout)
			s.members, err = d.listMembersOfOrdinaryGroups(conn, listGroupsOf(settings))
			return err
		})
	})
}

// FindStandings says how a person belongs to each group of the survey.
func (s *StandingSurvey) FindStandings(ctx context.Context, p Person) (map[string]Standing, error) {
	standings := map[string]Standing{}
	var open []GroupSetting
	for _, setting := range s.settings {
		standing, isKnown := s.ofStranger[setting.Group]
		switch {
		case s.members[setting.Group][p.ID]:
			standings[setting.Group] = Member
		case isKnown:
			standings[setting.Group] = standing
		default:
			open = append(open, setting)
		}
	}
	if len(open) == 0 {
		return standings, nil
	}

	found, err := s.directory.FindStandings(ctx, p, open, s.mayBeEmpty...)
	if err != nil {
		return nil, err
	}
	for group, standing := range found {
		standings[group] = standing
		if standing == Member || standing == RestrictedOnly { // so a list that lacks them isn't whole
			delete(s.members, group)
		} else if s.members[group] != nil {
			s.ofStranger[group] = standing
		}
	}
	return standings, nil
}

// listMembersOfOrdinaryGroups returns the ids of the people in each group whose members are all visible, and all get rights.
func (d *Directory) listMembersOfOrdinaryGroups(conn *ldap.Conn, groups []string) (map[string]map[string]bool, error) {
	trees, err := d.readGroupTrees(conn, groups, d.config.nameNobody())
	if err != nil {
		return nil, err
	}

	members, selections := map[string]map[string]bool{}, map[string]memberSelection{}
	groupsByFilter := map[string][]string{} // OpenLDAP's groups share one search
	for _, group := range groups {
		nodes := trees.listGroupsIn(group)
		if len(nodes) == 0 || slices.ContainsFunc(nodes, trees.isUnusual) {
			continue
		}
		selection, err := d.selectMembersOfGroup(conn, nodes[0].DN)
		if err != nil {
			return nil, fmt.Errorf("reading the group %s: %w", nodes[0].DN, err)
		}

		members[group], selections[group] = map[string]bool{}, selection
		for _, filter := range selection.filters {
			groupsByFilter[filter] = append(groupsByFilter[filter], group)
		}
	}

	for filter, sharing := range groupsByFilter {
		search := subtreeSearch{
			base: d.config.BaseDN, filter: allOf(d.config.filterForAnyName(), filter),
			attributes: append([]string{guidAttribute, uuidAttribute}, selections[sharing[0]].attributes...),
		}
		if err := search.visitEntries(conn, func(entry *ldap.Entry) {
			for _, group := range sharing {
				if selections[group].includes(entry) {
					members[group][idOfEntry(entry)] = true
				}
			}
		}); err != nil {
			return nil, fmt.Errorf("listing people under base_dn: %w", err)
		}
	}
	return members, nil
}

// isUnusual reports whether somebody can be in a group without being on a list of its members, or without getting its rights.
func (t *groupTrees) isUnusual(node groupNode) bool {
	c := t.directory.config
	givesRights := !node.IsList && (node.showsType || !c.hasWindowsGroups()) && isAtOrBelow(node.DN, c.groupBase())
	return !givesRights || node.list.hidesInnerGroups || !t.showsAllMembers(node)
}
