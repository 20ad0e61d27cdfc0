package directory

import (
	"slices"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

func TestDirectoryFindsPeopleByTheStartOfAName(t *testing.T) {
	server := rig.StartCompany(t, "ann", "annette", "bob", "user")
	server.Set("bob", "displayName", "Robert Archer")
	server.Set("bob", "givenName", "Robert")
	server.Set("bob", "sn", "Archer")
	server.Set("annette", "displayName", `*)(uid=* <b>\`)
	server.Disable("annette")
	server.AddGroup("Many")
	server.AddMany(MaxSearchResults+5, "Many")
	d := openCompany(t, server)

	for text, want := range map[string][]string{
		"ANN": {"ann", "annette"}, "annette@mail": {"annette"}, `ACME\bob`: {"bob"}, "robert  ar": {"bob"}, "Archer, Rob": {"bob"},
		"*)(": {"annette"}, `*)(uid=* <b>\`: {"annette"}, "**": nil, "a*": nil, ")(uid=*": nil, "cher": nil, "Many": nil,
	} {
		found, err := d.SearchPeople(t.Context(), text, "ACME")
		if got := loginsOf(found.People); err != nil || found.HasMore || !slices.Equal(got, want) {
			t.Errorf("%q finds %q, %v; want %q", text, got, err, want)
		}
	}
	for _, tooShort := range []string{"a", "*"} {
		if found, err := d.SearchPeople(t.Context(), tooShort); err != nil || !found.HasMore || len(found.People) > 0 {
			t.Errorf("%q finds %q, more: %v, %v", tooShort, loginsOf(found.People), found.HasMore, err)
		}
	}
	found, err := d.SearchPeople(t.Context(), "user")
	if err != nil || !found.HasMore || len(found.People) != MaxSearchResults || found.People[0].Login != "user" {
		t.Errorf("a search that is cut off finds %q, more: %v, %v", loginsOf(found.People), found.HasMore, err)
	}
	if _, err := d.SearchPeople(t.Context(), strings.Repeat("a", MaxSearchText+1)); err == nil || !strings.Contains(err.Error(), "128") {
		t.Errorf("a text that is too long: %v", err)
	}
}

func TestDirectoryFindsAnyWordOfANameWithoutItsAccents(t *testing.T) {
	server := rig.StartCompany(t, "u1", "u2", "u3", "u4", "u5")
	for login, name := range map[string]string{
		"u1": "Jan van der Berg", "u2": "María García López", "u3": "Jörg Müller-Lüdenscheidt", "u4": "Seán O'Brien",
		"u5": "Berglind Søby",
	} {
		server.Set(login, "displayName", name)
	}
	d := openCompany(t, server)

	for text, want := range map[string][]string{
		"berg": {"u1", "u5"}, "jan berg": {"u1"}, "López": {"u2"}, "garcia": {"u2"}, "Lüdenscheidt": {"u3"},
		"muller": {"u3"}, "brien": {"u4"}, "obrien": {"u4"}, "sean": {"u4"}, "soby": {"u5"}, "Ján": {"u1"},
		"erg": nil, "jan lopez": nil,
	} {
		found, err := d.SearchPeople(t.Context(), text)
		if got := loginsOf(found.People); err != nil || found.HasMore || !slices.Equal(got, want) {
			t.Errorf("%q finds %q, %v; want %q", text, got, err, want)
		}
	}
}
