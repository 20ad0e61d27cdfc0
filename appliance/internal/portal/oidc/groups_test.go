package oidc

import (
	"slices"
	"testing"

	"strongroom.internal/appliance/internal/people/directory"
)

func TestGroupNameIsClaimedOnlyIfItMeansOneGroup(t *testing.T) {
	const genuine, forged = "cn=admins,ou=groups,dc=acme", "cn=Admins,ou=teams,dc=acme"
	const joined = `cn=x\,admins,ou=teams,dc=acme`
	both := []string{genuine, forged}

	for name, c := range map[string]struct {
		client    Client
		memberOf  string
		namesakes []string
		want      []string
	}{
		"the only group of its name":     {Client{}, genuine, []string{genuine}, []string{"admins"}},
		"a namesake elsewhere":           {Client{}, forged, both, nil},
		"a name that a proxy splits":     {Client{}, joined, []string{genuine, joined}, nil},
		"outside groups_under":           {Client{GroupsUnder: "ou=groups,dc=acme"}, forged, both, nil},
		"a namesake outside, for admins": {Client{GroupsUnder: "ou=groups,dc=acme"}, genuine, both, []string{"admins"}},
		"the allowed group":              {Client{AllowedGroups: []string{genuine}}, genuine, both, []string{"admins"}},
		"a namesake of an allowed group": {Client{AllowedGroups: []string{genuine}}, forged, both, nil},
	} {
		got, _ := c.client.NameGroups(directory.Person{GroupDNs: []string{c.memberOf}}, c.namesakes)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the claim is %q, want %q", name, got, c.want)
		}
	}
}
