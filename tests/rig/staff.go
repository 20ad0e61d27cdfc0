package rig

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"
	"unicode/utf16"

	"github.com/go-ldap/ldap/v3"
)

// The methods in this file change people and groups as an administrator would, in slapd and in Samba. Both are named by a short name.

type attributes map[string][]string

// Values of userAccountControl.
const enabledUser, disabledUser = "512", "514"

func (d *Directory) isSamba() bool { return d.Kind == activeDirectory }

// DN is the distinguished name of a person or a group.
func (d *Directory) DN(name string) string {
	if moved := d.movedEntries[name]; moved != "" {
		return moved
	}
	if d.isGroup[name] {
		return "cn=" + ldap.EscapeDN(name) + "," + groups
	}
	return d.personRDN(name) + "," + People
}

func (d *Directory) personRDN(name string) string {
	if d.isSamba() {
		return "cn=" + ldap.EscapeDN(name)
	}
	return "uid=" + ldap.EscapeDN(name)
}

// ID is a person's objectGUID or entryUUID, as the server itself writes it.
func (d *Directory) ID(name string) string {
	d.t.Helper()
	if !d.isSamba() {
		return d.read(name, "entryUUID")
	}
	const extendedDN, asText = "1.2.840.113556.1.4.529", "\x30\x03\x02\x01\x01" // [MS-ADTS], Section 3.1.1.3.4.1.5
	const before, length = len("<GUID="), 36
	return d.readEntry(name, "1.1", ldap.NewControlString(extendedDN, true, asText)).DN[before : before+length]
}

// Add adds people with Password. Their address is NAME@mail.example, which in Samba is their UPN too.
func (d *Directory) Add(names ...string) {
	d.t.Helper()
	d.administer(func(conn *ldap.Conn) {
		for _, name := range names {
			person := d.newPerson(name)
			if d.isSamba() {
				person["unicodePwd"] = []string{windowsPassword(Password)}
			} else {
				person["userPassword"] = []string{Password}
			}
			d.addEntry(conn, d.DN(name), person)
		}
	})
}

// AddMany adds n people without a password to a group that exists. It returns their names: user00000, user00001 and so on.
func (d *Directory) AddMany(n int, group string) (names []string) {
	d.t.Helper()
	d.administer(func(conn *ldap.Conn) {
		for i := range n {
			names = append(names, fmt.Sprintf("user%05d", i))
			person := d.newPerson(names[i])
			if d.isSamba() {
				person["userAccountControl"] = []string{"544"} // enabled, and needs no password
			}
			d.addEntry(conn, d.DN(names[i]), person)
		}
	})
	d.AddMember(group, names...)
	return names
}

func (d *Directory) newPerson(name string) attributes {
	address := []string{name + "@mail.example"}
	if d.isSamba() {
		return attributes{"objectClass": {"user"}, "sAMAccountName": {name}, "userPrincipalName": address, "mail": address, "userAccountControl": {enabledUser}}
	}
	return attributes{"objectClass": {"inetOrgPerson", "extensibleObject"}, "uid": {name}, "cn": {name}, "sn": {"Example"}, "mail": address}
}

// Delete deletes a person or a group.
func (d *Directory) Delete(name string) {
	d.t.Helper()
	d.replaceInGroups(name, "")
	d.administer(func(conn *ldap.Conn) { Check(d.t, conn.Del(ldap.NewDelRequest(d.DN(name), nil))) })
}

// Rename gives a person another login and another address. They keep their id and their groups.
func (d *Directory) Rename(name, to string) {
	d.t.Helper()
	d.replaceInGroups(name, to)
	d.administer(func(conn *ldap.Conn) {
		Check(d.t, conn.ModifyDN(ldap.NewModifyDNRequest(d.DN(name), d.personRDN(to), true, "")))
	})
	d.Set(to, "mail", to+"@mail.example")
	if d.isSamba() {
		d.Set(to, "sAMAccountName", to)
		d.Set(to, "userPrincipalName", to+"@mail.example")
	}
}

// replaceInGroups does for slapd what Samba does by itself. to may be empty.
func (d *Directory) replaceInGroups(name, to string) {
	d.t.Helper()
	if d.isSamba() {
		return
	}
	for group := range d.isGroup {
		var isMember bool
		d.administer(func(conn *ldap.Conn) { isMember, _ = conn.Compare(d.DN(group), "member", d.DN(name)) })
		if isMember && to != "" {
			d.AddMember(group, to)
		}
		if isMember {
			d.RemoveMember(group, name)
		}
	}
}

// Disable closes a person's entry.
func (d *Directory) Disable(name string) {
	d.t.Helper()
	if d.isSamba() {
		d.Set(name, "userAccountControl", disabledUser)
	} else {
		d.Set(name, "pwdAccountLockedTime", "000001010000Z")
	}
}

// Enable undoes Disable and Lock.
func (d *Directory) Enable(name string) {
	d.t.Helper()
	if d.isSamba() {
		d.Set(name, "userAccountControl", enabledUser)
		d.Set(name, "lockoutTime", "0")
	} else {
		d.Set(name, "pwdAccountLockedTime")
	}
}

// SetEndDate sets the time from which a person may not sign in. Zero removes it.
func (d *Directory) SetEndDate(name string, end time.Time) {
	d.t.Helper()
	switch {
	case d.isSamba():
		d.Set(name, "accountExpires", windowsTime(end))
	case end.IsZero():
		d.Set(name, "pwdEndTime")
	default:
		d.Set(name, "pwdEndTime", generalizedTime(end))
	}
}

// Lock sends wrong passwords until a company's directory locks the person, as any stranger could.
func (d *Directory) Lock(name string) {
	d.t.Helper()
	conn, err := d.dial()
	Check(d.t, err)
	defer conn.Close()

	// slapd can ignore a lock that was set in the first milliseconds of a second, and the right password then lifts it.
	Eventually(d.t, func(context.Context) error {
		for range lockoutThreshold {
			_ = conn.Bind(d.DN(name), "a wrong password")
		}
		if conn.Bind(d.DN(name), Password) == nil {
			return fmt.Errorf("%s isn't locked", name)
		}
		return nil
	})
}

// CountWrongPasswords returns how many of them count towards a person's lockout.
func (d *Directory) CountWrongPasswords(name string) int {
	d.t.Helper()
	if !d.isSamba() {
		return len(d.readEntry(name, "pwdFailureTime").GetAttributeValues("pwdFailureTime"))
	}
	count, err := strconv.Atoi(d.read(name, "badPwdCount"))
	Check(d.t, err)
	return count
}

// ExpirePassword makes a person's password a year old. A new one is good.
func (d *Directory) ExpirePassword(name string) {
	d.t.Helper()
	if lastYear := time.Now().AddDate(-1, 0, 0); d.isSamba() {
		d.backdatePassword(name, windowsTime(lastYear))
	} else {
		d.Set(name, "pwdChangedTime", generalizedTime(lastYear))
	}
}

// DisablePasswordExpiry lets all passwords last indefinitely.
func (d *Directory) DisablePasswordExpiry() {
	d.t.Helper()
	if !d.isSamba() {
		d.SetPolicy("pwdMaxAge", "0")
		return
	}

	const never = "-9223372036854775808"
	change := ldap.NewModifyRequest(domain, nil)
	change.Replace("maxPwdAge", []string{never})
	d.administer(func(conn *ldap.Conn) { Check(d.t, conn.Modify(change)) })
}

// SetPassword is an administrator who gives a person another password.
func (d *Directory) SetPassword(name, password string) {
	d.t.Helper()
	if d.isSamba() {
		d.Set(name, "unicodePwd", windowsPassword(password))
	} else {
		d.Set(name, "userPassword", password)
	}
}

// TakesFormerPassword reports whether a password works for another hour after a change, as domain controllers have it by default.
func (d *Directory) TakesFormerPassword() bool { return d.isSamba() }

// SetLockDuration gives the locks of slapd an end.
func (d *Directory) SetLockDuration(duration time.Duration) {
	d.t.Helper()
	d.SetPolicy("pwdLockoutDuration", strconv.Itoa(int(duration.Seconds())))
}

// SetPolicy changes an attribute of slapd's password policy.
func (d *Directory) SetPolicy(attribute, value string) {
	d.t.Helper()
	change := ldap.NewModifyRequest("cn=policy,"+domain, nil)
	change.Replace(attribute, []string{value})
	d.administer(func(conn *ldap.Conn) { Check(d.t, conn.Modify(change)) })
}

// DemandNewPassword makes a person change their password at the next sign-in.
func (d *Directory) DemandNewPassword(name string) {
	d.t.Helper()
	if d.isSamba() {
		d.Set(name, "pwdLastSet", "0")
	} else {
		d.Set(name, "pwdReset", "TRUE")
	}
}

// Protect marks a person as Active Directory marks its administrators. slapd has no such mark, so there it returns false.
func (d *Directory) Protect(name string) bool {
	d.t.Helper()
	if d.isSamba() {
		d.Set(name, "adminCount", "1")
	}
	return d.isSamba()
}

// AddGroup adds a group of people and other groups, and returns its distinguished name.
func (d *Directory) AddGroup(name string, members ...string) string {
	d.t.Helper()
	d.isGroup[name] = true
	group := attributes{"objectClass": {"group"}, "sAMAccountName": {name}}
	if !d.isSamba() {
		d.lastGID++
		// The schema demands a member, and an empty one is the custom.
		group = attributes{"objectClass": {"groupOfNames", "extensibleObject"}, "member": {""}, "gidNumber": {strconv.Itoa(1000 + d.lastGID)}}
	}
	d.administer(func(conn *ldap.Conn) { d.addEntry(conn, d.DN(name), group) })
	d.AddMember(name, members...)
	return d.DN(name)
}

// AddNamesake adds a group with the name of another one, in a container of its own, as a team's administrator could.
func (d *Directory) AddNamesake(name, member string) {
	d.t.Helper()
	container := "ou=teams," + d.BaseDN
	group := attributes{"objectClass": {"groupOfNames"}, "member": {d.DN(member)}}
	if d.isSamba() {
		group["objectClass"], group["sAMAccountName"] = []string{"group"}, []string{"team-" + name}
	}

	d.administer(func(conn *ldap.Conn) {
		d.addEntry(conn, container, attributes{"objectClass": {"organizationalUnit"}})
		d.addEntry(conn, "cn="+name+","+container, group)
	})
}

// AddMember puts people or groups into a group.
func (d *Directory) AddMember(group string, members ...string) {
	d.t.Helper()
	for names := range slices.Chunk(members, 5000) {
		var dns []string
		for _, name := range names {
			dns = append(dns, d.DN(name))
		}
		d.modify(group, func(change *ldap.ModifyRequest) { change.Add("member", dns) })
	}
}

// RemoveMember takes a person or a group out of a group.
func (d *Directory) RemoveMember(group, member string) {
	d.t.Helper()
	d.modify(group, func(change *ldap.ModifyRequest) { change.Delete("member", []string{d.DN(member)}) })
}

// SetPrimaryGroup makes a person a member of a group that doesn't list them.
func (d *Directory) SetPrimaryGroup(name, group string) {
	d.t.Helper()
	if !d.isSamba() {
		d.Set(name, "gidNumber", d.read(group, "gidNumber"))
		return
	}
	d.AddMember(group, name) // Samba demands that, and then takes them off the list
	d.Set(name, "primaryGroupID", d.read(group, "primaryGroupToken"))
}

// Set replaces an attribute of a person or a group. Without values, it removes the attribute.
func (d *Directory) Set(name, attribute string, values ...string) {
	d.t.Helper()
	d.modify(name, func(change *ldap.ModifyRequest) { change.Replace(attribute, values) })
}

func (d *Directory) modify(name string, describe func(*ldap.ModifyRequest)) {
	d.t.Helper()
	const relaxRules = "1.3.6.1.4.1.4203.666.5.12" // lets slapd's administrator write the attributes of the password policy
	change := ldap.NewModifyRequest(d.DN(name), nil)
	if !d.isSamba() {
		change.Controls = []ldap.Control{ldap.NewControlString(relaxRules, true, "")}
	}
	describe(change)
	d.administer(func(conn *ldap.Conn) { Check(d.t, conn.Modify(change)) })
}

func (d *Directory) read(name, attribute string) string {
	d.t.Helper()
	return d.readEntry(name, attribute).GetAttributeValue(attribute)
}

func (d *Directory) readEntry(name, attribute string, controls ...ldap.Control) (entry *ldap.Entry) {
	d.t.Helper()
	d.administer(func(conn *ldap.Conn) {
		found, err := conn.Search(&ldap.SearchRequest{BaseDN: d.DN(name), Filter: "(objectClass=*)", Attributes: []string{attribute}, Controls: controls})
		Check(d.t, err)
		entry = found.Entries[0]
	})
	return entry
}

func (d *Directory) addEntry(conn *ldap.Conn, dn string, values attributes) {
	d.t.Helper()
	entry := ldap.NewAddRequest(dn, nil)
	for name, list := range values {
		entry.Attribute(name, list)
	}
	Check(d.t, conn.Add(entry))
}

func (d *Directory) administer(work func(*ldap.Conn)) {
	d.t.Helper()
	conn, err := d.dial()
	Check(d.t, err)
	defer conn.Close()
	Check(d.t, conn.Bind(d.administrator, administratorPassword))
	work(conn)
}

func (d *Directory) dial() (*ldap.Conn, error) {
	certificate, err := os.ReadFile(d.Authority)
	if err != nil {
		return nil, err
	}
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(certificate)
	return ldap.DialURL(d.LDAPS, ldap.DialWithTLSConfig(&tls.Config{RootCAs: authorities}))
}

// windowsPassword is the value of unicodePwd: the password in quotes, in UTF-16.
func windowsPassword(password string) string {
	var value []byte
	for _, unit := range utf16.Encode([]rune(`"` + password + `"`)) {
		value = binary.LittleEndian.AppendUint16(value, unit)
	}
	return string(value)
}

// windowsTime counts units of 100 ns from the year 1601. Zero stays 0.
func windowsTime(at time.Time) string {
	if at.IsZero() {
		return "0"
	}
	return strconv.FormatInt((at.Unix()-time.Date(1601, 1, 1, 0, 0, 0, 0, time.UTC).Unix())*10_000_000, 10)
}

func generalizedTime(at time.Time) string { return at.UTC().Format("20060102150405Z") }
