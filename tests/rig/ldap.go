package rig

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
)

// Directory is a directory server on loopback, with the people of acme.example: Debian's slapd, or Samba as a domain controller. Both
// refuse passwords without TLS, and answer a bind with an empty password with success.
type Directory struct {
	*Program
	Kind            string // the key kind of its table; empty: the table has a filter
	LDAPS, StartTLS string // its URLs
	Authority       string // the file with its certificate
	BindDN, BaseDN  string
	PasswordFile    string // has SearcherPassword, the password of BindDN

	t             testing.TB
	administrator string
	isGroup       map[string]bool
	lastGID       int
	movedEntries  map[string]string // the distinguished name of each, by its first name
}

// The entries of a Directory, and their passwords. Samba has no Admins, and another Searcher: see Directory.BindDN.
const (
	People           = "ou=people,dc=acme,dc=example"
	Admins           = "cn=Admins," + groups
	Searcher         = "cn=strongroom,dc=acme,dc=example"
	SearcherPassword = "the searcher's password"
	Password         = "correct horse 42" // of each person

	domain                = "dc=acme,dc=example"
	groups                = "ou=groups," + domain
	administratorPassword = "The-administrator's-password-1"
)

// The password policy of a company's directory. Passwords also expire after some weeks, and an earlier one can't be used again.
const (
	MinPasswordLength = 8
	lockoutThreshold  = 30
)

// StartCompany runs a directory with a password policy until the test ends. Its table has a kind. It is slapd, or Samba if the variable
// STRONGROOM_SAMBA names a folder: `make interop` runs the tests with "Directory" in their names once more in that way.
func StartCompany(t testing.TB, people ...string) *Directory {
	t.Helper()
	var d *Directory
	if template := os.Getenv("STRONGROOM_SAMBA"); template != "" {
		d = startSamba(t, template)
	} else {
		d = StartOpenLDAP(t, "")
	}
	d.Add(people...)
	return d
}

// StartOpenLDAP runs slapd with a password policy and no people. settings are more lines for its database, such as "overlay memberof".
func StartOpenLDAP(t testing.TB, settings string) *Directory {
	t.Helper()
	return StartOpenLDAPWith(t, Slapd{Settings: settings})
}

// Slapd has what a test adds to the usual slapd.
type Slapd struct {
	Settings string // lines for its database
	Entries  string // LDIF, which may have attributes that no client can write
}

// StartOpenLDAPWith is StartOpenLDAP with more entries.
func StartOpenLDAPWith(t testing.TB, more Slapd) *Directory {
	t.Helper()
	const policy = "cn=policy," + domain
	entry := fmt.Sprintf("\ndn: %s\nobjectClass: device\nobjectClass: pwdPolicy\ncn: policy\npwdAttribute: userPassword\npwdLockout: TRUE\n"+
		"pwdMaxFailure: %d\npwdMaxAge: 3628800\npwdMustChange: TRUE\npwdCheckQuality: 2\npwdMinLength: %d\npwdInHistory: 5\n",
		policy, lockoutThreshold, MinPasswordLength)
	d := startSlapd(t, entry+"\n"+more.Entries, more.Settings+"\noverlay ppolicy\nppolicy_default "+policy)
	d.Kind = "openldap"
	return d
}

// StartDirectory runs slapd without a password policy until the test ends. Each person has their name as uid, and NAME@mail.example
// as mail. The first one is a member of Admins.
func StartDirectory(t testing.TB, people ...string) *Directory {
	t.Helper()
	var entries strings.Builder
	for i, name := range people {
		fmt.Fprintf(&entries, "\ndn: uid=%s,%s\nobjectClass: inetOrgPerson\nuid: %[1]s\ncn: %[1]s\nsn: Example\nmail: %[1]s@mail.example\n"+
			"userPassword: %[3]s\n", name, People, Password)
		if i == 0 {
			fmt.Fprintln(&entries, "memberOf:", Admins)
			fmt.Fprintf(&entries, "\ndn: %s\nobjectClass: groupOfNames\ncn: Admins\nmember: uid=%s,%s\n", Admins, name, People)
		}
	}
	return startSlapd(t, entries.String(), "")
}

const slapdEntries = `dn: ` + domain + `
objectClass: domain
dc: acme

dn: ` + People + `
objectClass: organizationalUnit
ou: people

dn: ` + groups + `
objectClass: organizationalUnit
ou: groups

dn: ` + Searcher + `
objectClass: person
cn: strongroom
sn: strongroom
userPassword: ` + SearcherPassword + "\n"

// slapdSettings keep the default limit of 500 results for all but the searcher.
const slapdSettings = `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
include /etc/ldap/schema/nis.schema
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload memberof
moduleload ppolicy
TLSCertificateFile %[1]s/tls.pem
TLSCertificateKeyFile %[1]s/tls.key
security tls=1
allow bind_anon_dn
database mdb
suffix ` + domain + `
directory %[1]s
dbnosync
maxsize 1073741824
index objectClass,entryUUID,member,uniqueMember,memberUid,gidNumber eq
index uid,mail,cn,sn,givenName,displayName eq,sub
rootdn %[2]s
rootpw "` + administratorPassword + `"
limits dn.exact="` + Searcher + `" size.prtotal=unlimited
%[3]s
` + hiddenMembersAccess + `
` + resetterAccess + `
access to attrs=userPassword by self =xw by dn.exact="` + Searcher + `" =xw by anonymous auth
access to * by users read
`

func startSlapd(t testing.TB, entries, settings string) *Directory {
	t.Helper()
	dir := t.TempDir()
	secure, plain := FreeAddress(t), FreeAddress(t)
	d := newDirectory(t, dir)
	d.LDAPS, d.StartTLS, d.BindDN, d.administrator = "ldaps://"+secure, "ldap://"+plain, Searcher, "cn=admin,"+domain
	Write(t, dir+"/entries.ldif", slapdEntries+entries)
	Write(t, dir+"/slapd.conf", fmt.Sprintf(slapdSettings, dir, d.administrator, settings))
	Certificate(t, dir)
	Shell(t, dir, "/usr/sbin/slapadd -q -f slapd.conf -l entries.ldif")
	logLevel := "stats"
	if _, isBenchmark := t.(*testing.B); isBenchmark {
		logLevel = "none" // Debian's default
	}
	d.Program = Start(t, "/usr/sbin/slapd", "-d", logLevel, "-f", dir+"/slapd.conf", "-h", d.LDAPS+" "+d.StartTLS)
	d.Await("slapd starting")
	AwaitPort(t, plain)
	return d
}

func newDirectory(t testing.TB, dir string) *Directory {
	t.Helper()
	return &Directory{
		t: t, Authority: dir + "/tls.pem", BaseDN: People, isGroup: map[string]bool{},
		PasswordFile: Write(t, dir+"/password", "\ufeff"+SearcherPassword+"\r\n"), // as Notepad saves it
	}
}

// Table is the table [ldap] of a connector that asks this directory.
func (d *Directory) Table() string {
	table := fmt.Sprintf("[ldap]\nurls = [%q]\nca_file = %q\nbind_dn = %q\nbind_password_file = %q\nbase_dn = %q\n",
		d.LDAPS, d.Authority, d.BindDN, d.PasswordFile, d.BaseDN)
	if d.Kind != "" {
		return table + fmt.Sprintf("kind = %q\n", d.Kind)
	}
	return table + "filter = \"(|(uid={name})(mail={name}))\"\naccount_attribute = \"uid\"\n"
}

// Certificate writes tls.key and the self-signed tls.pem, for a server on 127.0.0.1.
func Certificate(t testing.TB, dir string) {
	t.Helper()
	writeCertificate(t, dir, "127.0.0.1")
}

func writeCertificate(t testing.TB, dir, address string) {
	t.Helper()
	Shell(t, dir, "openssl req -x509 -days 3650 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost "+
		"-addext subjectAltName=IP:"+address+" -keyout tls.key -out tls.pem")
}

// AwaitPort waits until something listens on a TCP address.
func AwaitPort(t testing.TB, address string) {
	t.Helper()
	Eventually(t, func(context.Context) error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}
