package directory

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// GroupSetting is a place where the configuration or the policy names a group.
type GroupSetting struct {
	Key   string // for messages, such as staff_group
	Group string // a NormalGroup
	Use   GroupUse
}

// GroupUse says what a setting does with its group.
type GroupUse int

// The uses.
const (
	GivesRights GroupUse = iota + 1
	Restricts
	HoldsGroups // it is an entry whose groups give rights
	inFilter    // the server lets its members in, by its own idea of membership
)

func (s GroupSetting) newMissingError() error {
	return fmt.Errorf(`%s: the directory has no %q: %w. See "A missing group" in rules.md`, s.Key, s.Group, ErrNoGroup)
}

// FindMissingGroups returns an error for each setting whose group is missing. It adds those of the filter.
func (d *Directory) FindMissingGroups(ctx context.Context, settings []GroupSetting) (missing []error, _ error) {
	settings = slices.Concat(d.filterGroups, settings)
	found, err := d.findGroups(ctx, listGroupsOf(settings))
	if err != nil {
		return nil, err
	}
	for _, setting := range settings {
		if _, exists := found[setting.Group]; !exists {
			missing = append(missing, setting.newMissingError())
		}
	}
	return missing, nil
}

func listGroupsOf(settings []GroupSetting) (groups []string) {
	for _, setting := range settings {
		groups = append(groups, setting.Group)
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// WarnOfLists names each distribution list whose members would have rights if it were a security group.
func (d *Directory) WarnOfLists(ctx context.Context, settings []GroupSetting) (warnings []error, err error) {
	settings = slices.Concat(d.filterGroups, settings)
	if d.config.Kind == OpenLDAP || len(settings) == 0 {
		return nil, nil
	}
	err = d.queryServers(ctx, pageTimeout, func(conn *ldap.Conn) error {
		warnings = nil
		found, err := d.readGroups(conn, listGroupsOf(settings))
		if err != nil {
			return err
		}
		for _, setting := range settings {
			lists, err := d.findListsIn(conn, found[setting.Group], setting.Use)
			if err != nil {
				return err
			}
			effect := "gives no rights"
			if setting.Use == inFilter {
				effect = "a filter can't tell: whoever joins it may get in"
			}
			for _, list := range lists {
				warnings = append(warnings, fmt.Errorf("%s: %q is a distribution list, and %s. Make it a security group", setting.Key, list, effect))
			}
		}
		return nil
	})
	return warnings, err
}

func (d *Directory) findListsIn(conn *ldap.Conn, group Group, use GroupUse) (lists []string, err error) {
	noteList := func(entry *ldap.Entry) {
		if groupFromEntry(entry).IsList {
			lists = append(lists, entry.DN)
		}
	}
	switch {
	case group.DN == "" || use == Restricts:
	case group.IsList:
		lists = []string{group.DN}
	case use == HoldsGroups:
		err = subtreeSearch{base: group.DN, filter: windowsGroups, attributes: groupAttributes}.visitEntries(conn, noteList)
	case d.FindsNestedGroups():
		err = d.visitNestedGroups(conn, group.DN, noteList)
	}
	return lists, err
}

var memberOfTermPattern = regexp.MustCompile(`^(?i)\(memberOf(:[0-9.]+:)?=[^()*]+\)`)

// listFilterGroups finds the groups that a valid filter names.
func listFilterGroups(filter string) (settings []GroupSetting) {
	isNegated := []bool{false} // for each open parenthesis; those in values are escaped
	for i, letter := range filter {
		last := len(isNegated) - 1
		if letter == ')' && last > 0 {
			isNegated = isNegated[:last]
		}
		if letter != '(' {
			continue
		}
		isNegated = append(isNegated, isNegated[last] != strings.HasPrefix(filter[i:], "(!"))
		term := memberOfTermPattern.FindString(filter[i:])
		compiled, err := ldap.CompileFilter(term)
		if err != nil || strings.Contains(term, namePlaceholder) {
			continue
		}
		value := compiled.Children[len(compiled.Children)-1].Data.String()
		setting := GroupSetting{Key: "ldap: filter", Group: normalDNOrEmpty(value), Use: inFilter}
		if isNegated[last] {
			setting.Use = Restricts
		}
		if setting.Group != "" {
			settings = append(settings, setting)
		}
	}
	return settings
}

// requireFilterGroups returns an error, and no Refusal, if a group that the filter has for one of these uses is missing. Otherwise,
// the excluded would get in, or the members would pass for leavers.
func (d *Directory) requireFilterGroups(conn *ldap.Conn, uses ...GroupUse) error {
	for _, setting := range d.filterGroups {
		if !slices.Contains(uses, setting.Use) {
			continue
		}
		if _, err := d.requireGroup(conn, setting.Group); err == ErrNoGroup {
			return setting.newMissingError()
		} else if err != nil {
			return err
		}
	}
	return nil
}
