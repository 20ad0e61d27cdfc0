package rig

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/go-ldap/ldap/v3"
)

const activeDirectory = "active-directory"

// sambaSettings describe the domain ACME. Its controller serves only LDAP, on one address, and keeps all its files in one folder.
const sambaSettings = `[global]
server role = active directory domain controller
realm = ACME.EXAMPLE
workgroup = ACME
netbios name = DC1
server services = ldap
bind interfaces only = yes
interfaces = %[2]s/8
private dir = %[1]s/private
state directory = %[1]s/state
cache directory = %[1]s/run
lock directory = %[1]s/run
pid directory = %[1]s/run
binddns dir = %[1]s/dns
ncalrpc dir = %[1]s/run/rpc
log file = %[1]s/run/log
# Not every file system has extended attributes.
vfs objects = dfs_samba4 acl_xattr xattr_tdb
xattr_tdb:file = %[1]s/state/attributes.tdb
tls keyfile = %[1]s/tls.key
tls certfile = %[1]s/tls.pem
tls cafile = %[1]s/tls.pem
[sysvol]
path = %[1]s/state/sysvol
[netlogon]
path = %[1]s/state/sysvol/acme.example/scripts
`

// startSamba runs a domain controller with a copy of the domain in the template folder. It needs root.
func startSamba(t testing.TB, template string) *Directory {
	t.Helper()
	provisionOnce(t, template)
	dir, err := os.MkdirTemp("", "samba-") // the path of t.TempDir is too long for Samba's sockets
	Check(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	Shell(t, template, "cp -a domain/private domain/state "+dir+"; mkdir "+dir+"/run")
	address := freeLoopbackAddress(t)
	writeCertificate(t, dir, address)
	d := newDirectory(t, dir)
	d.Kind, d.LDAPS, d.StartTLS = activeDirectory, "ldaps://"+address, "ldap://"+address
	d.BindDN, d.administrator = "cn=strongroom,cn=Users,"+domain, "cn=Administrator,cn=Users,"+domain
	settings := Write(t, dir+"/smb.conf", fmt.Sprintf(sambaSettings, dir, address))
	d.Program = Start(t, "/usr/sbin/samba", "--configfile", settings, "--foreground", "--no-process-group", "--model=single", "--debug-stdout")
	Eventually(t, func(context.Context) error {
		conn, err := d.dial()
		if err != nil {
			return err
		}
		defer conn.Close()
		return conn.Bind(d.administrator, administratorPassword)
	})
	d.administer(d.prepareDomain)
	return d
}

// provisionOnce makes the domain that all tests of a run copy, also those of other packages. That takes some seconds.
func provisionOnce(t testing.TB, template string) {
	t.Helper()
	Check(t, os.MkdirAll(template, 0o700))
	lock, err := os.Open(template)
	Check(t, err)
	defer lock.Close()
	Check(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	if _, err := os.Stat(template + "/provisioned"); err == nil {
		return
	}
	dir, err := filepath.Abs(template + "/domain")
	Check(t, err)
	Shell(t, template, "rm -rf domain; mkdir -p domain/{private,state,run,dns}")
	Write(t, dir+"/smb.conf", fmt.Sprintf(sambaSettings, dir, "127.0.0.1"))
	Shell(t, dir, fmt.Sprintf("PATH=/usr/sbin:/usr/bin samba-tool domain provision --configfile $PWD/smb.conf --server-role dc --realm ACME.EXAMPLE "+
		"--domain ACME --host-name dc1 --host-ip 127.0.0.1 --dns-backend NONE --adminpass %q", administratorPassword))
	Write(t, template+"/provisioned", "")
}

// freeLoopbackAddress is an IP address on which nobody serves LDAP. Samba can't move its ports, so each one needs its own.
func freeLoopbackAddress(t testing.TB) string {
	t.Helper()
	var err error
	for range 10 {
		address := fmt.Sprintf("127.%d.%d.%d", 1+rand.N(254), rand.N(256), 1+rand.N(254))
		var socket net.Listener
		if socket, err = net.Listen("tcp", net.JoinHostPort(address, ldap.DefaultLdapPort)); err == nil {
			Check(t, socket.Close())
			return address
		}
	}
	t.Fatalf("Samba needs root, and no other LDAP server on all addresses: %v", err)
	return ""
}

// prepareDomain gives a new domain the policy and the entries that slapd has.
func (d *Directory) prepareDomain(conn *ldap.Conn) {
	policy := ldap.NewModifyRequest(domain, nil)
	policy.Replace("pwdProperties", []string{"0"}) // no demand for capitals and digits
	policy.Replace("minPwdAge", []string{"0"})
	policy.Replace("minPwdLength", []string{strconv.Itoa(MinPasswordLength)})
	policy.Replace("lockoutThreshold", []string{strconv.Itoa(lockoutThreshold)})
	Check(d.t, conn.Modify(policy))
	d.addEntry(conn, People, attributes{"objectClass": {"organizationalUnit"}})
	d.addEntry(conn, groups, attributes{"objectClass": {"organizationalUnit"}})
	d.addEntry(conn, d.BindDN, attributes{
		"objectClass": {"user"}, "sAMAccountName": {"strongroom"}, "userAccountControl": {enabledUser}, "unicodePwd": {windowsPassword(SearcherPassword)},
	})
}

// backdatePassword writes into Samba's database: over LDAP, not even an administrator can give pwdLastSet an earlier time.
func (d *Directory) backdatePassword(name, when string) {
	d.t.Helper()
	const bypassPasswordRules = "local_oid:1.3.6.1.4.1.7165.4.3.12:0"
	dir := filepath.Dir(d.Authority)
	Write(d.t, dir+"/change.ldif", fmt.Sprintf("dn: %s\nchangetype: modify\nreplace: pwdLastSet\npwdLastSet: %s\n", d.DN(name), when))
	Shell(d.t, dir, "ldbmodify --configfile smb.conf -H private/sam.ldb --controls "+bypassPasswordRules+" change.ldif")
}

// EmptyCompatibilityGroup hardens Samba's domain: without "Pre-Windows 2000 Compatible Access", people read little of each other.
func (d *Directory) EmptyCompatibilityGroup() {
	d.t.Helper()
	change := ldap.NewModifyRequest("cn=Pre-Windows 2000 Compatible Access,cn=Builtin,"+domain, nil)
	change.Replace("member", nil)
	d.administer(func(conn *ldap.Conn) { Check(d.t, conn.Modify(change)) })
}
