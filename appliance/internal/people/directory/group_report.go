package directory

import (
	"context"
	"errors"
	"fmt"

	"github.com/go-ldap/ldap/v3"
)

// GroupReport says what is wrong with the groups of some settings. Each error names the setting and the cure.
type GroupReport struct {
	Missing     []error
	Hidden      []error // they restrict everybody, because no members are visible
	NearlyEmpty []error // they will be among Hidden when their last member leaves
}

// CheckGroups judges the groups of some settings, and those of the filter, as FindStandings does at a sign-in.
func (d *Directory) CheckGroups(
	ctx context.Context, settings []GroupSetting, mayBeEmpty ...string,
) (report GroupReport, err error) {
	report.Missing, err = d.FindMissingGroups(ctx, settings)
	settings = keepRestricting(settings)
	if err != nil || len(settings)+len(d.filterGroups) == 0 {
		return report, err
	}

	err = d.queryServers(ctx, listTimeout, func(conn *ldap.Conn) error {
		conn.SetTimeout(pageTimeout)
		report.Hidden, report.NearlyEmpty = nil, nil
		if err := d.requireWorkingExclusion(conn); errors.Is(err, errBlindFilter) {
			report.Hidden = append(report.Hidden, err)
		} else if err != nil {
			return err
		}

		for _, setting := range settings {
			trees, err := d.readGroupTrees(conn, []string{setting.Group}, "uid=nobody,"+d.config.BaseDN)
			if err == nil {
				err = report.addSetting(trees, setting, mayBeEmpty)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return report, err
}

func (r *GroupReport) addSetting(trees *groupTrees, setting GroupSetting, mayBeEmpty []string) error {
	hidden, err := trees.findHiddenGroup(setting.Group, mayBeEmpty)
	if err != nil {
		return err
	}
	if hidden != "" {
		r.Hidden = append(r.Hidden, trees.directory.config.explainHiddenMembers(setting.Key, hidden))
		return nil
	}

	node, exists := trees.nodes[setting.Group]
	if !exists || node.isOneOf(mayBeEmpty) {
		return nil
	}
	isNearlyEmpty, err := trees.dependsOnOneMember(node)
	if isNearlyEmpty {
		const text = "%s: %q has one visible member, and without any it restricts everybody. " +
			"Add it to the policy's groups_may_be_empty before they leave. %s"
		r.NearlyEmpty = append(r.NearlyEmpty, fmt.Errorf(text, setting.Key, node.DN, seeHiddenMembers))
	}
	return err
}
