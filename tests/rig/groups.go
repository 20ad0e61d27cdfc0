package rig

import "github.com/go-ldap/ldap/v3"

// Groups is the entry below which AddGroup adds.
const Groups = groups

// MoveGroup gives a group that is in no other group a new name, or a new parent. The rig goes on calling it by its first name.
func (d *Directory) MoveGroup(name, newName, parent string) {
	d.t.Helper()
	d.moveEntry(name, "cn="+ldap.EscapeDN(newName), parent)
}

func (d *Directory) moveEntry(name, rdn, parent string) {
	d.t.Helper()
	d.administer(func(conn *ldap.Conn) {
		Check(d.t, conn.ModifyDN(ldap.NewModifyDNRequest(d.DN(name), rdn, true, parent)))
	})
	if d.movedEntries == nil {
		d.movedEntries = map[string]string{}
	}
	d.movedEntries[name] = rdn + "," + parent
}

// MakeList turns a group into a distribution list. slapd has none, so there it returns false.
func (d *Directory) MakeList(name string) bool {
	d.t.Helper()
	if d.isSamba() {
		d.Set(name, "groupType", "2")
	}
	return d.isSamba()
}
