package radius

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	layeh "layeh.com/radius"
	"layeh.com/radius/rfc2865"
)

// GroupList sends a gateway the names of all groups that a person has under one entry of the directory.
//
// The list is sent whole or not at all, because a group can also restrict its members. A person whose list can't be sent is rejected.
type GroupList struct {
	// Attribute is one of the names in groupAttributes, or 26.VENDOR.NUMBER for another vendor's attribute (RFC 6929, Section 2.7).
	Attribute string
	// Under is as in Membership.Containers. Only a group's name is sent, so whoever can create a group there can choose any name.
	Under string
	// Separator joins the names in one attribute; empty: each name has an attribute of its own.
	Separator string
	// Prefix begins each attribute.
	Prefix string
}

// Membership is a group that has a person.
type Membership struct {
	Name       string   // as the directory spells it
	Containers []string // the entries above the group
}

// attributeID is a standard attribute if vendor is 0.
type attributeID struct {
	vendor uint32
	number byte
}

var (
	classID  = attributeID{number: byte(rfc2865.Class_Type)}
	filterID = attributeID{number: byte(rfc2865.FilterID_Type)}
)

// groupAttributes has the names and numbers of FreeRADIUS's dictionaries.
var groupAttributes = map[string]attributeID{
	"Class":                classID,
	"Filter-Id":            filterID,
	"Aruba-User-Group":     {14823, 36},
	"Fortinet-Group-Name":  {12356, 1},
	"PaloAlto-User-Group":  {25461, 5},
	"SonicWall-User-Group": {8741, 3},
}

const (
	// maxGroupBytes bounds the attributes with groups, with their headers. A packet has 4,096 bytes, and the rest is for its other
	// attributes and for the Proxy-State of proxies.
	maxGroupBytes = 3000
	// maxAffix bounds a separator and a prefix, in bytes.
	maxAffix = 32

	attributeHeaderSize = 2
	vendorHeaderSize    = 6 // RFC 2865, Section 5.26
)

func parseAttributeID(text string) (attributeID, bool) {
	for name, id := range groupAttributes {
		if strings.EqualFold(name, text) {
			return id, true
		}
	}
	parts := strings.Split(text, ".")
	if len(parts) != 3 || parts[0] != "26" {
		return attributeID{}, false
	}
	vendor, errVendor := strconv.ParseUint(parts[1], 10, 24)
	number, errNumber := strconv.ParseUint(parts[2], 10, 8)
	return attributeID{uint32(vendor), byte(number)}, errVendor == nil && errNumber == nil && vendor != 0
}

func (id attributeID) maxValueSize() int {
	if id.vendor != 0 {
		return maxAttribute - vendorHeaderSize
	}
	return maxAttribute
}

func (id attributeID) encode(value string) *layeh.AVP {
	if id.vendor == 0 {
		return &layeh.AVP{Type: layeh.Type(id.number), Attribute: layeh.Attribute(value)}
	}
	header := append(binary.BigEndian.AppendUint32(nil, id.vendor), id.number, byte(attributeHeaderSize+len(value)))
	return &layeh.AVP{Type: rfc2865.VendorSpecific_Type, Attribute: append(header, value...)}
}

// validateGroupList also refuses an attribute that has two sources: the gateway couldn't tell a fixed value from a group.
func (c Client) validateGroupList() error {
	l := c.GroupList
	if l == nil {
		return nil
	}
	id, isKnown := parseAttributeID(l.Attribute)
	usesAttribute := func(a Attributes) bool { return id == classID && a.Class != "" || id == filterID && a.FilterID != "" }
	switch {
	case !isKnown:
		return fmt.Errorf("send_groups: attribute: must be one of %s, or 26.VENDOR.NUMBER, not %q",
			strings.Join(slices.Sorted(maps.Keys(groupAttributes)), ", "), l.Attribute)
	case l.Under == "":
		return errors.New("send_groups: under: is needed; give the DN below which the groups are, " +
			"such as ou=groups,dc=acme,dc=example")
	case max(len(l.Separator), len(l.Prefix)) > maxAffix:
		return fmt.Errorf("send_groups: separator, prefix: each must have %d bytes at most", maxAffix)
	case usesAttribute(c.Attributes) || slices.ContainsFunc(c.Groups, func(g Group) bool { return usesAttribute(g.Attributes) }):
		return fmt.Errorf("send_groups: attribute: the setting class, filter_id or groups also sets "+
			"the attribute %s; set it in only one place", l.Attribute)
	}
	return nil
}

// CheckMemberships says why a person with these groups is rejected; nil if the groups can be sent.
func (l *GroupList) CheckMemberships(memberships []Membership) error {
	_, err := l.encode(memberships)
	return err
}

// encode returns the attributes of a person's groups, sorted by name. A nil list sends none.
func (l *GroupList) encode(memberships []Membership) (layeh.Attributes, error) {
	if l == nil {
		return nil, nil
	}
	var values []string
	for _, m := range memberships {
		if !slices.Contains(m.Containers, l.Under) {
			continue
		}
		// The gateway would read such a name as other groups.
		if strings.ContainsFunc(m.Name, unicode.IsControl) || l.Separator != "" && strings.ContainsAny(m.Name, l.Separator) {
			return nil, fmt.Errorf("the groups can't be sent: the name %q has the separator or a control character (see send_groups)", m.Name)
		}
		values = append(values, m.Name)
	}
	slices.Sort(values)
	values = slices.Compact(values)
	count := len(values)
	if l.Separator != "" && count > 0 {
		values = []string{strings.Join(values, l.Separator)}
	}
	id, _ := parseAttributeID(l.Attribute) // Client.Validate has checked it
	var attributes layeh.Attributes
	size := 0
	for _, value := range values {
		value = l.Prefix + value
		if len(value) > id.maxValueSize() {
			return nil, fmt.Errorf("the groups can't be sent: one attribute would have %d bytes, "+
				"but the limit is %d (see send_groups)",
				len(value), id.maxValueSize())
		}
		attribute := id.encode(value)
		attributes = append(attributes, attribute)
		size += attributeHeaderSize + len(attribute.Attribute)
	}
	if size > maxGroupBytes {
		return nil, fmt.Errorf("the groups can't be sent: %d groups need %d bytes, "+
			"but an answer has room for %d (see send_groups)",
			count, size, maxGroupBytes)
	}
	return attributes, nil
}
