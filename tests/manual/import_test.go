//go:build e2e

package manual

import (
	"fmt"
	"os/exec"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// Figure 6 of RFC 6030 has the encrypted seed of RFC 4226, for 8 digits and the serial number 987654321.
const (
	pskcFile      = "../../appliance/internal/admin/tokenfile/pskc/testdata/rfc6030-figure6.xml"
	pskcKey       = "12345678901234567890123456789012"
	firstHOTPCode = "84755224"
	hexSeed       = "3132333435363738393031323334353637383930" // the manual's token of FreeIPA has it too
)

func importTokens(r *reader) {
	r.tenant.Policy(func(p *wire.Policy) { p.AllowImport, p.OpenEnrolment = false, false })
	rig.Shell(r.t, "", "install -m 600 "+pskcFile+" "+r.path("tokens.xml"))
	r.write("key", pskcKey+"\n")
	r.write("owners.csv", "serial,account\n987654321,ben\n")
	r.tenant.Named("ben")
	r.follow("block:import-key")
	r.follow("block:import-tokens", "block:import-tokens-output", "1 ready", "1 imported")
	r.expect(r.read("report.jsonl"), `"ben"`)
	r.run("strongroom account verify ben --client-config web-1.toml <<<"+firstHOTPCode, "accepted")

	r.tenant.Policy(func(p *wire.Policy) { p.AllowImport = true })
	r.shell("umask 077; sed s/987654321/987654322/ tokens.xml >fobs.xml")
	r.replace("--serial 987654321", "--serial 987654322") // Ben has the other number
	r.run("(umask 077; strongroom account invite alice --portal https://2fa.acme.example --client-config web-1.toml >link.txt)")
	r.follow("block:import-fob")
	r.run("strongroom account verify alice --client-config web-1.toml <<<"+firstHOTPCode, "accepted")
}

func importPhones(r *reader) {
	r.tenant.Named("alice")
	r.tenant.Named("ben")
	r.write("phones.csv", codeblock.Text(r.t, "block:format-phones"))
	r.follow("block:import-key")
	r.follow("block:import-phones")
	r.expect(r.read("report.jsonl"), `"alice"`, `"ben"`)
	r.run("strongroom credential list alice --client-config web-1.toml", "mine", "Mum")
}

// freeIPASettings make slapd a stand-in for FreeIPA's directory. The OIDs are below the number for examples of RFC 5612.
const freeIPASettings = `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
attributetype ( 1.3.6.1.4.1.32473.1 NAME 'ipatokenUniqueID' SUP name )
attributetype ( 1.3.6.1.4.1.32473.2 NAME 'ipatokenOwner' SUP distinguishedName )
attributetype ( 1.3.6.1.4.1.32473.3 NAME 'ipatokenOTPkey' SYNTAX 1.3.6.1.4.1.1466.115.121.1.40 )
attributetype ( 1.3.6.1.4.1.32473.4 NAME 'ipatokenOTPalgorithm' SUP name )
attributetype ( 1.3.6.1.4.1.32473.5 NAME 'ipatokenOTPdigits' SUP name )
attributetype ( 1.3.6.1.4.1.32473.6 NAME 'ipatokenTOTPtimeStep' SUP name )
attributetype ( 1.3.6.1.4.1.32473.7 NAME 'nsAccountLock' SUP name )
objectclass ( 1.3.6.1.4.1.32473.8 NAME 'ipaToken' ABSTRACT MAY ( ipatokenUniqueID $ ipatokenOwner ) )
objectclass ( 1.3.6.1.4.1.32473.9 NAME 'ipatokentotp' SUP ipaToken
  MAY ( ipatokenOTPkey $ ipatokenOTPalgorithm $ ipatokenOTPdigits $ ipatokenTOTPtimeStep ) )
objectclass ( 1.3.6.1.4.1.32473.10 NAME 'nsContainer' MAY ( cn $ uid $ nsAccountLock ) )
moduleload /usr/lib/ldap/back_mdb
TLSCertificateFile %[1]s/tls.pem
TLSCertificateKeyFile %[1]s/tls.key
database mdb
suffix ""
directory %[1]s
rootdn "cn=Directory Manager"
rootpw manager-password
access to * by * none
`

func exportFromFreeIPA(r *reader) {
	need.Installed(r.t, "/usr/sbin/slapd", "ldapsearch")
	token := codeblock.Text(r.t, "block:format-freeipa")
	entries := "dn: dc=example\nobjectClass: domain\n\ndn: dc=acme,dc=example\nobjectClass: domain\n\n"
	const container = "dn: %s,dc=acme,dc=example\nobjectClass: nsContainer\n%s\n"
	for _, name := range []string{"cn=otp", "cn=accounts", "cn=users,cn=accounts", "uid=alice,cn=users,cn=accounts"} {
		entries += fmt.Sprintf(container, name, "")
	}
	entries += fmt.Sprintf(container, "uid=ben,cn=users,cn=accounts", "nsAccountLock: TRUE\n")
	bensToken := strings.NewReplacer("ID=7", "ID=8", "alice", "ben", "MTIz", "OTg3").Replace(token)
	r.write("entries.ldif", entries+token+"\n"+bensToken)
	r.write("slapd.conf", fmt.Sprintf(freeIPASettings, r.dir))
	rig.Certificate(r.t, r.dir)
	r.shell("/usr/sbin/slapadd -f slapd.conf -l entries.ldif")
	address := rig.FreeAddress(r.t)
	rig.Start(r.t, "/usr/sbin/slapd", "-d", "none", "-f", r.path("slapd.conf"), "-h", "ldap://"+address)
	rig.AwaitPort(r.t, address)

	r.shell("cp tls.pem ipa-ca.pem")
	r.replace("ipa.acme.example", address)
	for _, line := range codeblock.Commands(r.t, "block:freeipa-export") {
		if !strings.HasPrefix(line, "ldapsearch ") {
			r.run(line)
			continue
		}
		search := exec.CommandContext(rig.Deadline(r.t, rig.Patience), "bash", "-c", r.script(line))
		rig.Converse(r.t, search, rig.Exchange{Prompt: "Enter LDAP Password", Answer: "manager-password"})
	}
	said := r.run("strongroom account import tokens.ldif --create-accounts --skip-bad --client-config web-1.toml; echo exit code $?")
	r.expect(said, "1 imported", "its owner is disabled in FreeIPA", "exit code 1")
	r.run("oathtool --totp "+hexSeed+" | strongroom account verify alice --client-config web-1.toml", "accepted")
}
