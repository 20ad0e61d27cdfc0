package rig

import "github.com/go-ldap/ldap/v3"

// AddUnit adds an organisational unit, and returns its distinguished name.
func (d *Directory) AddUnit(name, parent string) string {
	d.t.Helper()
	dn := "ou=" + ldap.EscapeDN(name) + "," + parent
	d.administer(func(conn *ldap.Conn) { d.addEntry(conn, dn, attributes{"objectClass": {"organizationalUnit"}}) })
	return dn
}

// MoveUser moves a user who is in no group to another unit. Rename doesn't work for them afterwards.
func (d *Directory) MoveUser(name, unit string) {
	d.t.Helper()
	d.moveEntry(name, d.personRDN(name), unit)
}
