package radius

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	layeh "layeh.com/radius"
	"layeh.com/radius/rfc2865"

	"strongroom.internal/tests/need"
)

func membershipsUnderVPN(names ...string) []Membership {
	all := []Membership{{Name: "Elsewhere", Containers: []string{"ou=other"}}}
	for _, name := range names {
		all = append(all, Membership{Name: name, Containers: []string{"ou=inner,ou=vpn", "ou=vpn"}})
	}
	return all
}

func TestGroupListIsSentWholeOrNotAtAll(t *testing.T) {
	class, fortinet := GroupList{Attribute: "Class"}, GroupList{Attribute: "fortinet-group-name"}
	joined := GroupList{Attribute: "Class", Separator: ";", Prefix: "OU="}
	x := func(n int) string { return strings.Repeat("x", n) }
	for name, c := range map[string]struct {
		list    GroupList
		groups  []string
		want    []string
		refusal string
	}{
		"one each":               {class, []string{"b", "A", "b"}, []string{"A", "b"}, ""},
		"none":                   {joined, nil, nil, ""},
		"joined":                 {joined, []string{"b", "a"}, []string{"OU=a;b"}, ""},
		"a vendor's":             {fortinet, []string{"ab"}, []string{"\x00\x00\x30\x44\x01\x04ab"}, ""},
		"the longest":            {joined, []string{"a", x(248)}, []string{"OU=a;" + x(248)}, ""},
		"too long":               {joined, []string{"a", x(249)}, nil, "254 bytes"},
		"too long for a vendor":  {fortinet, []string{x(248)}, nil, "the limit is 247"},
		"a name with separator":  {joined, []string{"x;Admins"}, nil, "separator"},
		"a name with a NUL byte": {class, []string{"Admins\x00x"}, nil, "control"},
	} {
		c.list.Under = "ou=vpn"
		attributes, err := c.list.encode(membershipsUnderVPN(c.groups...))
		var got []string
		for _, a := range attributes {
			got = append(got, string(a.Attribute))
		}
		if !slices.Equal(got, c.want) || (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestLargestGroupListFitsIntoAnAnswer(t *testing.T) {
	list := GroupList{Attribute: "26.12356.1", Under: "ou=vpn"}
	var names []string
	for i := range maxGroupBytes / 20 {
		names = append(names, fmt.Sprintf("group-%06d", i)) // 20 bytes with its headers
	}
	if _, err := list.encode(membershipsUnderVPN(append(names, "x")...)); err == nil {
		t.Error("one group more is sent")
	}
	groups, err := list.encode(membershipsUnderVPN(names...))
	if err != nil {
		t.Fatal(err)
	}
	longest := strings.Repeat("x", maxAttribute)
	request := layeh.New(layeh.CodeAccessRequest, []byte("secret"))
	request.Add(rfc2865.ProxyState_Type, layeh.Attribute(longest))
	request.Add(rfc2865.ProxyState_Type, layeh.Attribute(longest))
	if _, err := (reply{code: layeh.CodeAccessAccept, attributes: Attributes{longest, longest}, groups: groups}).encode(request); err != nil {
		t.Error(err)
	}
}

func TestGroupListsSettingsAreChecked(t *testing.T) {
	for _, attribute := range []string{"", "User-Name", "26.0.1", "26.9.256", "25.9.1", "26.16777216.1", "Class", "Filter-Id"} {
		c := Client{
			GroupList:  &GroupList{Attribute: attribute, Under: "ou=vpn"},
			Attributes: Attributes{Class: "staff"}, Groups: []Group{{Attributes: Attributes{FilterID: "admins"}}},
		}
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "send_groups: attribute") {
			t.Errorf("%q: %v", attribute, err)
		}
	}
}

func TestVendorsAttributesAreThoseOfFreeRADIUS(t *testing.T) {
	need.Installed(t, "/usr/share/freeradius")
	for name, id := range groupAttributes {
		if id.vendor == 0 {
			continue
		}
		vendor, _, _ := strings.Cut(name, "-")
		dictionary, err := os.ReadFile("/usr/share/freeradius/dictionary." + strings.ToLower(vendor))
		if err != nil {
			t.Fatal(err)
		}
		lines := fmt.Sprintf(`(?s)VENDOR\s+%s\s+%d\s.*ATTRIBUTE\s+%s\s+%d\s+string`, vendor, id.vendor, name, id.number)
		if !regexp.MustCompile(lines).Match(dictionary) {
			t.Errorf("%s is not %v there", name, id)
		}
	}
}
