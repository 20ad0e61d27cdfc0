package directory

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/go-ldap/ldap/v3"
)

const seeMissingGroup = `See "A missing group" in rules.md`

// MissingGroupError says that the directory doesn't show the group of a setting.
type MissingGroupError struct {
	GroupSetting
	LastDN string // of a group that is named by id; empty if it isn't known
}

func (e MissingGroupError) Error() string {
	group := fmt.Sprintf("%q", e.Group)
	if e.LastDN != "" {
		group += fmt.Sprintf(", last seen as %q", e.LastDN)
	}
	return fmt.Sprintf("%s: the directory has no %s: %v. Restore the group, or replace or remove it here. %s",
		e.Key, group, ErrNoGroup, seeMissingGroup)
}

func (MissingGroupError) Unwrap() error { return ErrNoGroup }

// groupFate is what became of a group that the directory doesn't show as a setting names it. The zero value means that
// this is unknown, so anybody may be in it.
type groupFate struct {
	renamed       Group // the same group, at another distinguished name
	countsAsEmpty bool
	record        *memberRecord // of its last members; may be nil
}

// findFate takes the NormalGroup of a missing group. A deleted group looks like a hidden one, so it counts as empty
// only if it is named by id, and was last seen empty or is one of mayBeEmpty. Otherwise, it may have a memberRecord.
func (d *Directory) findFate(conn *ldap.Conn, name string, mayBeEmpty []string) (groupFate, error) {
	last := d.memory.lastSighting(name)
	switch {
	case IsGroupID(name):
		fate := groupFate{countsAsEmpty: last.IsEmpty || slices.Contains(mayBeEmpty, name)}
		if last.DN != "" { // without it, the members of a recreated group couldn't be found
			fate.record = d.memory.recallMembersOfMissing(name, time.Now())
		}
		if fate == (groupFate{}) {
			return fate, nil
		}
		if isElsewhere, err := d.isOutsideGroupBase(conn, name); isElsewhere || err != nil {
			return groupFate{}, err
		}
		return fate, nil
	case IsGroupID(last.ID) && !d.config.traits().hidesGroupBase:
		found, err := d.readGroups(conn, []string{last.ID})
		return groupFate{renamed: found[last.ID]}, err
	}
	return groupFate{}, nil
}

// isOutsideGroupBase reports whether a missing group still exists where its members aren't searched for.
func (d *Directory) isOutsideGroupBase(conn *ldap.Conn, id string) (exists bool, _ error) {
	search := subtreeSearch{
		base: domainOfDN(d.config.groupSearchBase()), filter: anyOf(d.config.filtersForID(id)...),
		attributes: []string{noAttributes},
	}
	if search.base == d.config.groupSearchBase() {
		return false, nil
	}
	if domain, err := readEntryIfShown(conn, search.base, noAttributes); domain == nil {
		return false, err
	}

	err := search.visitEntries(conn, func(*ldap.Entry) { exists = true })
	return exists, err
}

// FindMissingGroups returns an error for each setting whose group is missing. It adds those of the filter.
func (d *Directory) FindMissingGroups(ctx context.Context, settings []GroupSetting) ([]error, error) {
	if len(settings)+len(d.filterGroups) == 0 {
		return nil, nil
	}

	var report GroupReport
	err := d.queryKeepingConnection(ctx, func(conn *ldap.Conn) (isBoundForSearch bool, err error) {
		report = GroupReport{}
		_, err = report.addMissingGroups(d, conn, settings, nil)
		return true, err
	})
	return report.Missing, err
}

// addMissingGroups reports the groups of the settings and of the filter that aren't found as they are named. It returns
// the settings whose groups exist, with the id of each renamed one.
func (r *GroupReport) addMissingGroups(
	d *Directory, conn *ldap.Conn, settings []GroupSetting, mayBeEmpty []string,
) (existing []GroupSetting, _ error) {
	found, err := d.readGroups(conn, listGroupsOf(slices.Concat(d.filterGroups, settings)))
	if err != nil {
		return nil, err
	}
	d.recordNames(found)

	for _, setting := range d.filterGroups { // the server evaluates these, so no rename can be followed
		if _, exists := found[setting.Group]; !exists {
			r.Missing = append(r.Missing, d.explainMissingGroup(setting))
		}
	}

	for _, setting := range settings {
		var fate groupFate
		_, exists := found[setting.Group]
		if !exists && setting.Use != HoldsGroups {
			if fate, err = d.findFate(conn, setting.Group, mayBeEmpty); err != nil {
				return nil, err
			}
		}

		_, hasRefused := d.refusingGroups.Load(setting.Group)

		switch {
		case exists:
			d.refusingGroups.Delete(setting.Group)
			existing = append(existing, setting)
		case fate.renamed.ID != "":
			const text = "%s: %q is now %q, with the id %s. This connector follows it, but a new one can't: " +
				"update the setting"
			warning := fmt.Errorf(text, setting.Key, setting.Group, fate.renamed.DN, fate.renamed.ID)
			setting.Group = fate.renamed.ID
			r.Outdated, existing = append(r.Outdated, warning), append(existing, setting)
		case fate.countsAsEmpty && (!hasRefused || slices.Contains(mayBeEmpty, setting.Group)):
			const text = "%s: the directory no longer has %q, which counts as empty. Replace or remove it here. %s"
			r.Outdated = append(r.Outdated, fmt.Errorf(text, setting.Key, setting.Group, seeMissingGroup))
		default:
			r.Missing = append(r.Missing, d.explainMissingGroup(setting))
		}
	}
	return existing, nil
}

func (d *Directory) explainMissingGroup(s GroupSetting) error {
	missing := MissingGroupError{GroupSetting: s}
	if IsGroupID(s.Group) {
		missing.LastDN = d.memory.lastSighting(s.Group).DN
	}

	if d.config.isInOtherDomain(s.Group) {
		return fmt.Errorf("%w. %s", missing, d.config.adviseOnUnreadGroup(s.Group))
	}
	return missing
}

// recordNames remembers the ids of the groups that were found by their distinguished names.
func (d *Directory) recordNames(found map[string]Group) {
	seen := sightings{}
	for name, group := range found {
		if !IsGroupID(name) && group.ID != "" {
			seen[name] = sighting{ID: group.ID, DN: group.DN}
		}
	}
	d.memory.addSightings(seen)
}

// recordGroups remembers some groups of the trees, and whether those that are named by id are empty.
func (t *groupTrees) recordGroups(names []string) {
	if !t.directory.memory.isRecording {
		return
	}

	seen := sightings{}
	for _, name := range names {
		node, exists := t.nodes[name]
		switch {
		case !exists:
		case !IsGroupID(name):
			seen[name] = sighting{ID: node.ID, DN: node.DN}
		case !t.isStillEmpty(node):
			isEmpty, err := t.isEmpty(name)
			seen[name] = sighting{ID: node.ID, DN: node.DN, IsEmpty: isEmpty && err == nil}
			t.directory.judgedGroups.Store(name, true)
		}
	}
	t.directory.memory.addSightings(seen)
}

// isStillEmpty reports whether this process has found a group empty, and its lists still agree. That spares a sign-in
// the searches of isEmpty, which CheckGroups repeats.
func (t *groupTrees) isStillEmpty(node groupNode) bool {
	_, isJudged := t.directory.judgedGroups.Load(node.ID)
	if !isJudged || slices.ContainsFunc(t.listGroupsIn(node.ID), t.mayListPeople) {
		return false
	}
	return t.directory.memory.lastSighting(node.ID) == sighting{ID: node.ID, DN: node.DN, IsEmpty: true}
}

// isEmpty reports whether the directory shows that nobody is in a group, nor in a group inside it.
func (t *groupTrees) isEmpty(top string) (bool, error) {
	c, nodes := t.directory.config, t.listGroupsIn(top)
	if len(nodes) == 0 || slices.ContainsFunc(nodes, t.mayListPeople) {
		return false, nil
	}

	var terms []string // that match the members who are on no visible list
	for _, node := range nodes {
		terms = append(terms, c.termsForPrimaryMembers(node.Group)...)
		if !node.showsList() {
			terms = append(terms, equalityFilter(groupAttribute, node.DN))
		}
	}
	for some := range slices.Chunk(terms, termsPerFilter) {
		// Not only people count here: a group in a hidden list shows memberOf too.
		found, err := t.conn.Search(&ldap.SearchRequest{
			BaseDN: c.baseOfMembers(), Scope: ldap.ScopeWholeSubtree, SizeLimit: 1, Attributes: []string{noAttributes},
			Filter: allOf(anyOf(some...), anyOf(anyPerson, windowsGroups)),
		})
		if found != nil && len(found.Entries) > 0 {
			return false, nil
		} else if err != nil {
			return false, fmt.Errorf("searching for a group's members: %w", stripServerText(err))
		}
	}

	if !c.hasWindowsGroups() {
		return true, nil
	}
	return t.showsMemberships()
}

// mayListPeople reports whether a group's own list may have more than the inner groups that the trees contain.
func (t *groupTrees) mayListPeople(node groupNode) bool {
	c := t.directory.config
	if !node.showsList() {
		return !c.keepsMemberOf(node.Group) || c.hidesSID(node.Group)
	}

	list := node.list
	for name := range list.innerGroups {
		if _, isRead := t.nodes[name]; !isRead {
			return true
		}
	}
	isUnread := list.readAt.IsZero()
	return isUnread || list.size > list.placeholders+len(list.innerGroups) || len(list.indirect.urls) > 0
}

// baseOfMembers is where isEmpty looks for members. In Active Directory, that includes groups.
func (c Config) baseOfMembers() string {
	if c.hasWindowsGroups() {
		return c.groupSearchBase()
	}
	return c.BaseDN
}
