package oidc

import (
	"slices"
	"strings"
	"unicode"

	"strongroom.internal/appliance/internal/people/directory"
)

// profileClaims are the claims about a person, each with the scope that asks for it.
var profileClaims = []struct{ name, scope string }{
	{"name", "profile"},
	{"given_name", "profile"},
	{"family_name", "profile"},
	{"preferred_username", "profile"},
	{"email", "email"},
	{"email_verified", "email"},
	{"groups", "groups"},
}

var ordinaryScopes = []string{"openid", "profile", "email", "groups"}

// chooseScopes returns the requested scopes that the provider supports.
func chooseScopes(scope string) string {
	requested := strings.Fields(scope)
	isUnwanted := func(known string) bool { return !slices.Contains(requested, known) }
	return strings.Join(slices.DeleteFunc(slices.Clone(ordinaryScopes), isUnwanted), " ")
}

// chooseClaims returns the claims that a scope or the parameter claims asks for. It ignores those that it doesn't know.
func chooseClaims(scope string, requested map[string]claimRequest) (names []string) {
	scopes := strings.Fields(scope)
	for _, claim := range profileClaims {
		if _, isRequested := requested[claim.name]; isRequested || slices.Contains(scopes, claim.scope) {
			names = append(names, claim.name)
		}
	}
	return names
}

// Profile is what the portal has found out about a person.
type Profile struct {
	directory.Person
	// GroupNames is the claim groups: see Client.NameGroups.
	GroupNames []string
	// IsAddressVerified is true if only administrators can change the person's address.
	IsAddressVerified bool
}

// SelectClaims returns those of the named claims that the person has a value for.
func (person Profile) SelectClaims(names []string) map[string]any {
	known := map[string]any{
		"name": replaceControls(person.DisplayName), "preferred_username": person.Login, "groups": person.GroupNames,
	}
	if person.GivenName != "" {
		known["given_name"] = replaceControls(person.GivenName)
	}
	if person.FamilyName != "" {
		known["family_name"] = replaceControls(person.FamilyName)
	}
	if person.Address != "" {
		known["email"], known["email_verified"] = person.Address, person.IsAddressVerified
	}
	claims := map[string]any{}
	for _, name := range names {
		if value, isKnown := known[name]; isKnown {
			claims[name] = value
		}
	}
	return claims
}

// replaceControls makes a name safe for a proxy's header. Dropping the characters could turn it into another name.
func replaceControls(name string) string {
	return strings.Map(func(c rune) rune {
		if unicode.IsControl(c) {
			return unicode.ReplacementChar
		}
		return c
	}, name)
}
