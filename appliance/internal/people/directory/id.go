package directory

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// The attributes in which servers keep an entry's lasting id.
const (
	guidAttribute = "objectGUID" // Active Directory: 16 bytes
	uuidAttribute = "entryUUID"  // RFC 4530: text
)

const guidSize = 16

func isIDAttribute(name string) bool {
	return strings.EqualFold(name, guidAttribute) || strings.EqualFold(name, uuidAttribute)
}

func idOfEntry(entry *ldap.Entry) string {
	if id := formatGUID(entry.GetEqualFoldRawAttributeValue(guidAttribute)); id != "" {
		return id
	}
	return strings.ToLower(entry.GetEqualFoldAttributeValue(uuidAttribute))
}

// formatGUID returns the text that Windows shows, or "" if the value has another size.
func formatGUID(id []byte) string {
	if len(id) != guidSize {
		return ""
	}
	order := binary.LittleEndian // of the first three fields
	return fmt.Sprintf("%08x-%04x-%04x-%x-%x", order.Uint32(id), order.Uint16(id[4:]), order.Uint16(id[6:]), id[8:10], id[10:])
}

// parseGUID is the inverse of formatGUID.
func parseGUID(text string) (id []byte, ok bool) {
	id, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(id) != guidSize {
		return nil, false
	}
	for _, field := range [][]byte{id[:4], id[4:6], id[6:8]} {
		slices.Reverse(field)
	}
	return id, true
}

// filtersForID lists the filters to try for an id. One filter for both attributes would make Samba read every entry.
func (c Config) filtersForID(id string) (filters []string) {
	if guid, ok := parseGUID(id); ok && c.Kind != OpenLDAP {
		filters = append(filters, equalityFilter(guidAttribute, string(guid)))
	}
	if !c.hasWindowsGroups() {
		filters = append(filters, equalityFilter(uuidAttribute, id))
	}
	return filters
}
