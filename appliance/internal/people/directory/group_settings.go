package directory

import (
	"context"
	"fmt"
	"slices"
	"strings"

	ber "github.com/go-asn1-ber/asn1-ber"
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
	MayRestrict // it gives rights, and may also take some
	HoldsGroups // it is an entry whose groups give rights
	inFilter    // the server lets its members in, by its own idea of membership
)

// keepRestricting returns the settings from which somebody could gain by not being seen in the group.
func keepRestricting(settings []GroupSetting) []GroupSetting {
	isHarmless := func(s GroupSetting) bool { return s.Use != Restricts && s.Use != MayRestrict }
	return slices.DeleteFunc(slices.Clone(settings), isHarmless)
}

func listGroupsOf(settings []GroupSetting) (groups []string) {
	for _, setting := range settings {
		groups = append(groups, setting.Group)
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// WarnOfLists names each distribution list whose members would have rights if it were a security group. It also names the groups
// that may be lists, because their type can't be read.
func (d *Directory) WarnOfLists(ctx context.Context, settings []GroupSetting) (warnings []error, err error) {
	settings = slices.Concat(d.filterGroups, settings)
	if d.config.Kind == OpenLDAP || len(settings) == 0 {
		return nil, nil
	}
	err = d.queryServers(ctx, listTimeout, func(conn *ldap.Conn) error {
		conn.SetTimeout(pageTimeout)
		warnings = nil
		if !d.config.hasWindowsGroups() {
			return nil
		}
		found, err := d.readGroups(conn, listGroupsOf(settings))
		if err != nil {
			return err
		}
		for _, setting := range settings {
			groups, err := d.listGroupsBehind(conn, found[setting.Group], setting.Use)
			if err != nil {
				return err
			}
			for _, group := range groups {
				if warning := d.config.warnOfGroup(setting, group); warning != nil {
					warnings = append(warnings, warning)
				}
			}
		}
		return nil
	})
	return warnings, err
}

// warnOfGroup returns nil for a security group.
func (c Config) warnOfGroup(setting GroupSetting, group Group) error {
	const list = "%s: %q is a distribution list, and %s. Make it a security group"
	switch {
	case group.IsList && setting.Use == inFilter:
		return fmt.Errorf(list, setting.Key, group.DN, "a filter can't tell it from a security group: "+
			"whoever joins it may get in")
	case group.IsList:
		return fmt.Errorf(list, setting.Key, group.DN, "gives no rights")
	case !group.showsType && setting.Use != inFilter:
		return fmt.Errorf("%s: the type of %q can't be read, so it gives no rights. %s", setting.Key, group.DN, c.adviseOnUnreadGroup(group.DN))
	}
	return nil
}

// listGroupsBehind lists the groups through which a setting may give rights.
func (d *Directory) listGroupsBehind(conn *ldap.Conn, top Group, use GroupUse) (groups []Group, err error) {
	add := func(entry *ldap.Entry) { groups = append(groups, groupFromEntry(entry)) }
	switch {
	case top.DN == "" || use == Restricts:
		return nil, nil
	case use == HoldsGroups && !top.IsList:
		err = subtreeSearch{base: top.DN, filter: windowsGroups, attributes: groupAttributes}.visitEntries(conn, add)
		return groups, err
	case top.IsList || d.config.traits().hidesGroupBase:
		return []Group{top}, nil
	}
	groups = []Group{top}
	if err := d.visitNestedGroups(conn, top.DN, add); err != nil {
		return nil, err
	}
	var unread []Group
	for _, group := range groups {
		if group.IsList || !group.showsType {
			continue
		}
		inner, err := d.findUnreadGroupsIn(conn, group.DN)
		if err != nil {
			return nil, err
		}
		unread = append(unread, inner...)
	}
	return append(groups, unread...), nil
}

// listFilterGroups finds the groups that a valid filter names. It reads the filter as the server gets it.
func listFilterGroups(filter string) []GroupSetting {
	compiled, err := ldap.CompileFilter(filter)
	if err != nil {
		return nil
	}
	return listGroupsOfTerm(compiled, false)
}

// listGroupsOfTerm takes a Filter of RFC 4511, Section 4.5.1.
func listGroupsOfTerm(term *ber.Packet, isNegated bool) (settings []GroupSetting) {
	var attribute, value string
	switch term.Tag {
	case ldap.FilterAnd, ldap.FilterOr, ldap.FilterNot:
		for _, inner := range term.Children {
			settings = append(settings, listGroupsOfTerm(inner, isNegated != (term.Tag == ldap.FilterNot))...)
		}
		return settings
	case ldap.FilterEqualityMatch, ldap.FilterApproxMatch:
		attribute, value = term.Children[0].Data.String(), term.Children[1].Data.String()
	case ldap.FilterExtensibleMatch:
		for _, part := range term.Children {
			switch part.Tag {
			case ldap.MatchingRuleAssertionType:
				attribute = part.Data.String()
			case ldap.MatchingRuleAssertionMatchValue:
				value = part.Data.String()
			}
		}
	}
	setting := GroupSetting{Key: "ldap: filter", Group: normalDNOrEmpty(value), Use: inFilter}
	if !strings.EqualFold(attribute, groupAttribute) || setting.Group == "" || strings.Contains(value, namePlaceholder) {
		return nil
	}
	if isNegated {
		setting.Use = Restricts
	}
	return []GroupSetting{setting}
}

// requireFilterGroups returns an error, and no Refusal, if a group that the filter has for one of these uses is missing. Otherwise,
// the excluded would get in, or the members would pass for leavers.
func (d *Directory) requireFilterGroups(conn *ldap.Conn, uses ...GroupUse) error {
	for _, setting := range d.filterGroups {
		if !slices.Contains(uses, setting.Use) {
			continue
		}
		if found, err := d.readGroups(conn, []string{setting.Group}); err != nil {
			return err
		} else if len(found) == 0 {
			return MissingGroupError{GroupSetting: setting}
		}
	}
	return nil
}
