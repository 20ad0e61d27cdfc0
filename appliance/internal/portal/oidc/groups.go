package oidc

import (
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/people/directory"
)

// The claim groups has short names, and anybody who can create a group can choose one. So a name is claimed only if
// no other group that the client could learn of has it.

// ListGroupNames returns the names that an application may read from a person's groups. It may split a name at commas.
func (c *Client) ListGroupNames(person directory.Person) (names []string) {
	for _, dn := range c.keepVisibleGroups(person.GroupDNs) {
		names = append(names, listReadings(directory.ShortName(dn))...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// NameGroups returns the claim groups, sorted, and the names that it leaves out. namesakes are the distinguished names
// of all groups that have one of ListGroupNames. The claim is never nil: clients take an absent one for "unchanged".
func (c *Client) NameGroups(person directory.Person, namesakes []string) (claim, ambiguous []string) {
	claim, namesakes = []string{}, c.keepVisibleGroups(namesakes)
	for _, dn := range c.keepVisibleGroups(person.GroupDNs) {
		name := replaceControls(directory.ShortName(dn))
		isNamesake := func(other string) bool { return isMistakableFor(dn, other) }
		if slices.ContainsFunc(namesakes, isNamesake) && !c.isAllowedGroup(dn) {
			ambiguous = append(ambiguous, name)
		} else {
			claim = append(claim, name)
		}
	}

	slices.Sort(claim)
	return slices.Compact(claim), ambiguous
}

// keepVisibleGroups returns the groups that are below GroupsUnder.
func (c *Client) keepVisibleGroups(dns []string) []string {
	return slices.DeleteFunc(slices.Clone(dns), func(dn string) bool { return !directory.IsBelow(dn, c.GroupsUnder) })
}

// KeepAllowedGroups returns the groups that the client's settings name.
func (c *Client) KeepAllowedGroups(dns []string) []string {
	return slices.DeleteFunc(slices.Clone(dns), func(dn string) bool { return !c.isAllowedGroup(dn) })
}

// isAllowedGroup reports whether the client's settings name a group. Then it is the one that its short name means.
func (c *Client) isAllowedGroup(dn string) bool {
	normal, err := directory.NormalDN(dn)
	return err == nil && slices.Contains(c.AllowedGroups, normal)
}

// isMistakableFor reports whether an application could take one group's name for that of another group.
func isMistakableFor(dn, other string) bool {
	own, _ := directory.NormalDN(dn) // the directory has sent both
	if normal, _ := directory.NormalDN(other); normal == own {
		return false
	}

	otherName := strings.TrimSpace(directory.ShortName(other))
	isSame := func(reading string) bool { return strings.EqualFold(reading, otherName) }
	return slices.ContainsFunc(listReadings(directory.ShortName(dn)), isSame)
}

// listReadings returns a name, and its parts between commas. Proxies join the groups with commas in one header.
func listReadings(name string) []string {
	readings := []string{strings.TrimSpace(name)}
	for part := range strings.SplitSeq(name, ",") {
		readings = append(readings, strings.TrimSpace(part))
	}
	return slices.DeleteFunc(readings, func(reading string) bool { return reading == "" })
}
