package directory

import (
	"errors"

	"github.com/go-ldap/ldap/v3"
)

// errHiddenState is no Refusal: it decides nothing about the person, and lets nobody in.
var errHiddenState = errors.New("an entry doesn't show userAccountControl, so a disabled person would count as active: " +
	`give bind_dn the right "Read all properties" on the users under base_dn`)

// hidesAccountState reports whether bind_dn can't see if a person is disabled. Each user of Active Directory has userAccountControl, and
// the server silently leaves out what may not be read. By default, that right comes from the group "Pre-Windows 2000 Compatible Access".
func (c Config) hidesAccountState(entry *ldap.Entry) bool {
	return c.checkedKind() == ActiveDirectory && entry.GetEqualFoldAttributeValue("userAccountControl") == ""
}
