package company

import (
	"maps"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/people/directory"
)

var (
	// groupIDKeys are the settings of connectors that take a group's id, or a list of ids.
	groupIDKeys = []string{"allowed_groups", "dn", "enrol_group", "group", "refused_groups", "staff_group"}
	// groupKeys also has those that take only distinguished names.
	groupKeys = append([]string{"groups_under", "restricting_groups", "under"}, groupIDKeys...)
)

// replaceGroups calls a function for each group that a table names at any depth, and stores its result. The report is
// that of the group's setting.
func replaceGroups(t table, report config.Report, replace func(report config.Report, group string) string) {
	replaceGroupsAt(groupKeys, t, report, replace)
}

// replaceGroupsAt is replaceGroups for some of groupKeys.
func replaceGroupsAt(keys []string, t table, report config.Report, replace func(config.Report, string) string) {
	for _, key := range sortedKeys(t) {
		if key == "providers" { // which choose their own keys
			continue
		}
		replaceGroupsAt(keys, tableAt(t, key), report.Table(key), replace)
		for i, item := range listAt[table](t, key) {
			replaceGroupsAt(keys, item, report.Item(key, i), replace)
		}
		if !slices.Contains(keys, key) {
			continue
		}

		if group := stringAt(t, key); group != "" {
			t[key] = replace(report.Table(key), group)
		}
		list, _ := t[key].([]any)
		for i, item := range list {
			if group, isText := item.(string); isText {
				list[i] = replace(report.Table(key), group)
			}
		}
	}
}

// expandGroupName returns the distinguished name or the id for which a name of [groups] stands.
func (c *Company) expandGroupName(report config.Report, text string) string {
	if strings.Contains(text, "=") || directory.IsGroupID(text) {
		return text
	}
	if group, isNamed := c.settings.Groups[text]; isNamed {
		return group
	}

	if like := config.Similar(text, maps.Keys(c.settings.Groups)); like != "" {
		report.Addf("[groups] has no %q; did you mean %s?", text, like)
	} else {
		report.Addf("%q must be a name of [groups], a distinguished name or an id", text)
	}
	return text
}

// listNamedGroups returns the groups in a connector's settings.
func (c *Company) listNamedGroups(settings table) (groups []string) {
	replaceGroups(settings, c.document.NewReport(), func(_ config.Report, group string) string {
		groups = append(groups, group)
		return group
	})
	return groups
}
