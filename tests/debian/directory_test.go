//go:build debian

package debian

import (
	"testing"

	"strongroom.internal/tests/rig"
)

const slapdSettings = `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
moduleload /usr/lib/ldap/back_mdb
TLSCertificateFile /root/tls.pem
TLSCertificateKeyFile /root/tls.key
database mdb
suffix dc=lab,dc=example
directory /root
rootdn cn=strongroom,dc=lab,dc=example
rootpw searcher-password
`

const slapdEntries = `dn: dc=lab,dc=example
objectClass: domain

dn: uid=hal,dc=lab,dc=example
objectClass: inetOrgPerson
cn: Hal
sn: Example
mail: hal@lab.example

dn: cn=Staff,dc=lab,dc=example
objectClass: groupOfNames
member: uid=hal,dc=lab,dc=example
`

// useSlapd makes an example configuration ask the machine's own directory, and send no mail.
const useSlapd = `s/acme/lab/g; /^kind/s/=.*/= "openldap"/; /^urls/s|=.*|= ["ldaps://127.0.0.1"]|; s/^# ca_file.*/ca_file = "ldap.pem"/
	/^bind_dn/s/=.*/= "cn=strongroom,dc=lab,dc=example"/; /^\(staff_\)\?group/s/=.*/= "cn=Staff,dc=lab,dc=example"/; /^\[smtp/,$d`

// startSlapd runs a directory with the person hal, and writes its password into the file that the manual's commands copy.
func (m *machine) startSlapd() {
	m.t.Helper()
	rig.Certificate(m.t, m.dir+"/root")
	rig.Write(m.t, m.dir+"/root/slapd.conf", slapdSettings)
	rig.Write(m.t, m.dir+"/root/entries.ldif", slapdEntries)
	m.run(`slapadd -f slapd.conf -l entries.ldif; slapd -f slapd.conf -h ldaps://127.0.0.1; install -m 644 tls.pem /etc/strongroom/ldap.pem
		echo searcher-password >ldap.secret`)
}

func TestTheSynchronisationAndTheHelpDeskRunAsTheirPagesSay(t *testing.T) {
	onEachRelease(t, runSynchronisationAndHelpDesk)
}

func runSynchronisationAndHelpDesk(t *testing.T, r release) {
	m := r.bootLab(t, "slapd")
	m.startSlapd()

	prepare, start := m.readCommands("block:sync-prepare", ""), m.readCommands("block:sync-start", "")
	m.run(prepare + editor(useSlapd) + " /etc/strongroom/directory.toml\n" + start)
	m.await("strongroom account list --client-config /var/lib/strongroom-lab/web.toml >accounts; cat accounts; grep -w hal accounts")

	m.run("strongroom policy set lab passkey_rp_id=2fa.lab.example passkey_origins=https://2fa.lab.example --yes")
	m.follow("block:desk-keys", useSlapd)
	m.follow("block:desk-admit", "")
	m.follow("block:desk-start", "")
	const deskAnswers = `exec 3<>/dev/tcp/127.0.0.1/7314
		printf 'GET / HTTP/1.0\r\nHost: desk.2fa.lab.example\r\n\r\n' >&3; page=$(cat <&3); echo "$page"; grep '^HTTP/1.0 200' <<<"$page"`
	m.await(deskAnswers)
	m.fails("runuser -u strongroom-portal cat /etc/strongroom/helpdesk.secret", "Permission denied")

	m.run("apt-get install -y /mnt/next.deb")
	m.await(`for unit in strongroom-connect@{directory,helpdesk}; do test /proc/$(systemctl show -P MainPID $unit)/exe -ef /usr/bin/strongroom; done`)
	m.await(deskAnswers)
}
