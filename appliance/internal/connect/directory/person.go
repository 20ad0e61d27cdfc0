package directory

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/api/wire"
)

// Person is what the directory says about somebody.
type Person struct {
	// Account names their account as the directory spells it. It may be stored under one of OtherSpellings instead: see FindAccount.
	Account        string
	OtherSpellings []string
	// Aliases are their other names, and their address. An account may have one of them from an earlier configuration.
	Aliases []string
	// Doubt says why they may have an account under yet another name; empty: they can't.
	Doubt  string
	Groups []string // as NormalDN spells them
}

const groupAttribute = "memberOf"

func personFromEntry(entry *ldap.Entry, name, accountAttribute string) (Person, error) {
	p := Person{Account: name}
	if accountAttribute != "" {
		values := entry.GetEqualFoldRawAttributeValues(accountAttribute)
		if len(values) != 1 { // their order isn't defined
			return Person{}, errBadAccountAttribute
		}
		p.Account = string(values[0])
		if id := values[0]; len(id) == 16 && strings.EqualFold(accountAttribute, "objectGUID") {
			order := binary.LittleEndian // of the first three fields: so it is the text that Windows shows
			p.Account = fmt.Sprintf("%08x-%04x-%04x-%x-%x", order.Uint32(id), order.Uint16(id[4:]), order.Uint16(id[6:]), id[8:10], id[10:])
		}
		if !wire.IsAccountName(p.Account) {
			return Person{}, errBadAccountAttribute
		}
	}
	for _, text := range entry.GetEqualFoldAttributeValues(groupAttribute) {
		if group, err := NormalDN(text); err == nil {
			p.Groups = append(p.Groups, group)
		}
	}
	return p, nil
}
