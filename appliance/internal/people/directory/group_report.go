package directory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// GroupReport says what is wrong with the groups of some settings. Each error names the setting and the cure.
type GroupReport struct {
	Missing      []error // each wraps a MissingGroupError
	Outdated     []error // renamed, or deleted while empty: they refuse nobody at this connector
	Hidden       []error // they restrict everybody, because no members are visible
	NearlyEmpty  []error // they will be among Hidden when their last member leaves
	PartlyHidden []error // they restrict the people whom the directory can't rule out
	NotChecked   []error // what LDAP doesn't reveal
	Unsaved      error   // why GroupsFile can't be written
	Forgotten    error   // why GroupsFile couldn't be read
}

var errBeyondLDAP = errors.New("not checked: whether the directory hides single members of a visible list, or has " +
	"groups of other classes inside a group. " + seeHiddenMembers)

var errTooLargeTogether = errors.New("not checked: the groups together are too large for a sign-in to see whether " +
	"each group in them shows its members. Let bind_dn read each person's memberOf. " + seeHiddenMembers)

var errHiddenGroupBase = errors.New("bind_dn can't search for groups, so nested groups give no rights, and only " +
	"memberOf shows who is restricted. Set group_base_dn in [ldap] to an entry that it can search")

// CheckGroups judges the groups of some settings, and those of the filter, as FindStandings does at a sign-in. It also
// renews what sign-ins rely on: the detected kind of server, the cached member lists, and the record of groups.
func (d *Directory) CheckGroups(
	ctx context.Context, settings []GroupSetting, mayBeEmpty ...string,
) (report GroupReport, err error) {
	d.memory.deleteOldMembers(time.Now())
	if len(settings)+len(d.filterGroups) == 0 {
		return report, nil
	}

	err = d.queryServers(ctx, listTimeout, func(conn *ldap.Conn) error {
		report = GroupReport{}
		if err := d.detectTraits(conn); err != nil {
			return err
		}
		existing, err := report.addMissingGroups(d, conn, settings, mayBeEmpty)
		if err != nil {
			return err
		}

		conn.SetTimeout(pageTimeout)
		if err := d.requireWorkingExclusion(conn); errors.Is(err, errBlindFilter) {
			report.Hidden = append(report.Hidden, err)
		} else if err != nil {
			return err
		}
		return report.addExistingGroups(d, conn, existing, mayBeEmpty)
	})
	report.Unsaved, report.Forgotten = d.memory.checkSaved(), d.memory.checkLoaded()
	return report, err
}

func (r *GroupReport) addExistingGroups(
	d *Directory, conn *ldap.Conn, settings []GroupSetting, mayBeEmpty []string,
) error {
	if d.config.traits().hidesGroupBase {
		r.PartlyHidden = append(r.PartlyHidden, errHiddenGroupBase)
	}

	restricting := keepRestricting(settings)
	for _, setting := range settings {
		restricts := slices.Contains(restricting, setting)
		if !restricts && !d.defersGroups { // no sign-in reads its list
			continue
		}

		trees, err := d.refreshGroupTrees(conn, setting.Group)
		if err == nil && restricts {
			err = r.addSetting(trees, setting, mayBeEmpty)
		}
		if err != nil {
			return err
		}
		d.judgedGroups.Delete(setting.Group)
		trees.recordGroups([]string{setting.Group})
		if restricts {
			trees.recordMembers(setting.Group, time.Now())
		}
	}
	if len(restricting) == 0 {
		return nil
	}

	r.NotChecked = append(r.NotChecked, errBeyondLDAP)
	if err := r.addTotalSize(d, conn, listGroupsOf(settings)); err != nil {
		return err
	}
	return r.addHiddenPrimaryGroups(d, conn)
}

func (r *GroupReport) addSetting(trees *groupTrees, setting GroupSetting, mayBeEmpty []string) error {
	for _, node := range trees.listGroupsIn(setting.Group) {
		r.addGroup(trees.directory.config, setting.Key, node)
		if node.showsList() || node.isOneOf(mayBeEmpty) {
			continue
		}

		found, err := trees.findEvidence(node.Group)
		if err != nil {
			return err
		}
		if r.addEvidence(trees.directory.config, setting.Key, node.Group, found); found == noEvidence {
			return nil
		}
	}
	if trees.isCutShort {
		const text = "not checked: %s: it is too large to see whether each group in it shows its members"
		r.NotChecked = append(r.NotChecked, fmt.Errorf(text, setting.Key))
	}

	node, exists := trees.nodes[setting.Group]
	if !exists || node.isOneOf(mayBeEmpty) {
		return nil
	}
	isNearlyEmpty, err := trees.dependsOnOneMember(node)
	if isNearlyEmpty {
		const text = "%s: %q has one visible member, and without any it restricts everybody. " +
			"Let bind_dn read its member list, or add it to the policy's groups_may_be_empty. %s"
		r.NearlyEmpty = append(r.NearlyEmpty, fmt.Errorf(text, setting.Key, node.DN, seeHiddenMembers))
	}
	return err
}

// addTotalSize reports groups that together exceed the limits of a sign-in, which reads them all at once. Those that
// only give rights count too.
func (r *GroupReport) addTotalSize(d *Directory, conn *ldap.Conn, groups []string) error {
	if !d.config.hasWindowsGroups() || len(groups) < 2 {
		return nil
	}

	trees, err := d.refreshGroupTrees(conn, groups...)
	if err == nil && trees.isCutShort {
		r.NotChecked = append(r.NotChecked, errTooLargeTogether)
	}
	return err
}

// addGroup reports the members of a group that a search can miss.
func (r *GroupReport) addGroup(c Config, key string, node groupNode) {
	if c.hidesSID(node.Group) {
		const text = "%s: %q doesn't show its objectSid, so it restricts everybody whose primary group isn't found. " +
			"Let bind_dn read it"
		r.PartlyHidden = append(r.PartlyHidden, fmt.Errorf(text, key, node.DN))
	}
	if indirect := node.list.indirect; len(indirect.names)+len(indirect.urls) > 0 {
		const text = "%s: %q names members by a URL, or with an identifier after #. Those whom a search misses " +
			"are restricted, and get no rights. List them by their distinguished names. %s"
		r.PartlyHidden = append(r.PartlyHidden, fmt.Errorf(text, key, node.DN, seeHiddenMembers))
	}
	if count := node.list.uninspected; count > 0 {
		const text = "not checked: %s: whether %d of the members of %q are groups: they are deleted, hidden or too many"
		r.NotChecked = append(r.NotChecked, fmt.Errorf(text, key, count, node.DN))
	}
}

// addEvidence reports a group without a visible list, unless it is merely empty.
func (r *GroupReport) addEvidence(c Config, key string, group Group, found evidence) {
	switch {
	case found == noEvidence:
		r.Hidden = append(r.Hidden, c.explainHiddenMembers(key, group.DN))
	case found == shownByMemberOf && !c.isInOtherDomain(group.DN):
		const text = "%s: only memberOf shows the members of %q, so it restricts everybody whose memberOf may be " +
			"hidden. Unless it is dynamic, let bind_dn read its list. Not checked: whether groups in it hide theirs. %s"
		r.PartlyHidden = append(r.PartlyHidden, fmt.Errorf(text, key, group.DN, seeHiddenMembers))
	case found == shownByMemberOf:
		const text = "not checked: %s: whether %q, whose list isn't seen, has members whose memberOf is hidden"
		r.NotChecked = append(r.NotChecked, fmt.Errorf(text, key, group.DN))
	}
}

func (r *GroupReport) addHiddenPrimaryGroups(d *Directory, conn *ldap.Conn) error {
	if !d.config.hasWindowsGroups() {
		return nil
	}

	const filter = "(&(objectClass=user)(!(&(primaryGroupID=*)(objectSid=*))))"
	count, err := d.countPeople(conn, filter, 1, "objectClass")
	if count > 0 {
		r.PartlyHidden = append(r.PartlyHidden, errors.New("somebody under base_dn doesn't show primaryGroupID or "+
			"objectSid, so every rule that restricts a group also restricts them. "+
			"Let bind_dn read both. "+seeHiddenMembers))
	}
	return err
}
