package oidc

import (
	"fmt"
	"testing"

	"strongroom.internal/appliance/internal/people/directory"
)

func TestClaimsHaveNoControlCharacters(t *testing.T) {
	person := directory.Person{DisplayName: "Ann\nX", GroupDNs: []string{`cn=Admins\00,ou=groups`}}
	groups, _ := (&Client{GroupsUnder: "ou=groups"}).NameGroups(person, nil)
	claims := Profile{Person: person, GroupNames: groups}.SelectClaims([]string{"name", "groups"})
	if got := fmt.Sprint(claims); got != "map[groups:[Admins\uFFFD] name:Ann\uFFFDX]" {
		t.Errorf("the claims are %q", got)
	}
}
