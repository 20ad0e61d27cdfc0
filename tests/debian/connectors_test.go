//go:build debian

package debian

import (
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// bootLab starts a machine with a cluster, where root is its operator.
func (r release) bootLab(t *testing.T, more string) *machine {
	m := r.boot(t, "lab")
	m.install(more)
	m.run(`strongroom setup --lab; cp /var/lib/strongroom/authority.pem .
		mkdir .config; ln -s /var/lib/strongroom-lab .config/strongroom; ln -s admin.toml .config/strongroom/client.toml`)
	return m
}

// readCommands returns the commands of a named block, adapted to the lab. They run sed instead of an editor.
func (m *machine) readCommands(block, edit string) string {
	m.t.Helper()
	here := strings.NewReplacer("acme", "lab", "admit", "admit --yes", "policy set", "policy set --yes", "radius check", "radius check --offline",
		"editor", editor(edit), "--tenant machines", "--tenant lab", " CODE ", ` "$(strongroom client code)" `)
	return here.Replace(codeblock.Text(m.t, block))
}

// editor is a command that gives a connector's configuration the lab's node, and makes more edits with sed.
func editor(edit string) string { return `sed -i '/^nodes/s/\[.*/["127.0.0.1:7300"]/; ` + edit + "'" }

// follow runs the commands of a named block.
func (m *machine) follow(block, edit string) {
	m.t.Helper()
	m.run(m.readCommands(block, edit))
}

func TestConnectorsRunAsTheirPagesSay(t *testing.T) { onEachRelease(t, runConnectors) }

func runConnectors(t *testing.T, r release) {
	m := r.bootLab(t, "")
	m.follow("block:radius-key", "")
	m.follow("block:radius-start", "s/192.0.2.10/127.0.0.1/; s/wifi.secret/vpn.secret/; s/ldap[12].acme.example/127.0.0.1/g")
	m.follow("block:lemonldap-key", "")
	m.follow("block:lemonldap-start", "")
	m.follow("block:siem-setup", "/^syslog/d; s/^# file/file/")
	m.await(`for name in radius lemonldap; do journalctl -u strongroom-connect@$name | grep listening; done`)
	m.fails("runuser -u $(systemctl show -P User strongroom-connect@radius) cat /etc/strongroom/lemonldap.secret", "Permission denied")
	m.run("touch -d '2 days ago' /var/lib/strongroom-connect/*/key.pem; apt-get install -y /mnt/next.deb")
	m.await(`test $(grep renew-client /var/log/strongroom-connect/siem/events.json | sort -u | wc -l) = 4`) // the fourth is the lab's portal
	// The runbook of an alert has root renew the key.
	m.run(`cd /var/lib/strongroom-connect; strongroom client renew --credentials radius --nodes 127.0.0.1:7300
		runuser -u strongroom-radius cat radius/key.pem >/dev/null`)
}

func TestUpgradeLeavesAConnectorRunningThatWouldNotStart(t *testing.T) {
	onEachRelease(t, keepConnectorRunning)
}

func keepConnectorRunning(t *testing.T, r release) {
	m := r.bootLab(t, "")
	m.follow("block:radius-key", "")
	m.follow("block:radius-start", "s/192.0.2.10/127.0.0.1/; s/wifi.secret/vpn.secret/; s/ldap[12].acme.example/127.0.0.1/g")
	m.await("journalctl -u strongroom-connect@radius | grep listening")
	const showPID = "systemctl show -P MainPID strongroom-connect@radius strongroom"
	before := strings.Fields(m.run(showPID))

	said := m.run(`sed -i '/^\[ldap\]/,/^# account_attribute/d' /etc/strongroom/radius.toml; apt-get install -y /mnt/next.deb 2>&1`)
	m.await("test ! -e /run/strongroom-restart-connectors")

	if after := strings.Fields(m.run(showPID)); after[0] != before[0] || !strings.Contains(said, "gateway_checks_password = true") {
		t.Errorf("the processes %v became %v, and the package says:\n%s", before, after, said)
	}
}

func TestPAMTakesACodeOnce(t *testing.T) { onEachRelease(t, signInThroughPAM) }

func signInThroughPAM(t *testing.T, r release) {
	m := r.bootLab(t, "pamtester openssh-server sudo")
	m.follow("block:pam-key", "")
	rig.Write(t, m.dir+"/etc/pam.d/test", codeblock.Text(t, "block:pam-sshd-key"))
	rig.Write(t, m.dir+"/root/sudo-lines", codeblock.Text(t, "block:pam-sudo"))
	rig.Write(t, m.dir+"/etc/ssh/sshd_config.d/00-strongroom.conf", codeblock.Text(t, "block:pam-sshd"))
	m.run(`systemctl start ssh; if strongroom connect pam check; then exit 1; fi
		sed -i -e '/^@include common-auth/{r /root/sudo-lines' -e 'd}' /etc/pam.d/{sudo,sudo-i}
		sed -i -e '/^@include common-auth/{r /etc/pam.d/test' -e 'd}' /etc/pam.d/sshd; strongroom connect pam check
		systemctl restart ssh; ssh-keygen -q -N '' -t ed25519 -f key; printf '#!/bin/sh\ncat /root/code' >ask; chmod +x ask
		cp /var/lib/strongroom-pam/key.pem old; systemctl is-active strongroom-pam-renew.timer; systemctl start strongroom-pam-renew
		! cmp -s old /var/lib/strongroom-pam/key.pem`)
	for user, way := range map[string]struct{ command, refusal string }{
		"ann": {"pamtester test ann authenticate <code", "Authentication failure"},
		"ben": {"(echo secret; cat code) | runuser -u ben -- sudo -k -S id", "Sorry, try again"},
		"cem": {"SSH_ASKPASS=/root/ask SSH_ASKPASS_REQUIRE=force ssh -i key -o StrictHostKeyChecking=accept-new cem@127.0.0.1 id", "Permission denied"},
	} {
		m.run("user=" + user + ` web='--client-config /var/lib/strongroom-lab/web.toml'
			useradd -m -G sudo $user; echo $user:secret | chpasswd; install -D -m 644 key.pub /home/$user/.ssh/authorized_keys
			strongroom account create $user $web
			strongroom credential add authenticator $user --issuer Lab $web | grep -oP 'secret=\K\w+' | oathtool --totp -b - >code`)
		t.Log(m.run(way.command))
		m.fails(way.command, way.refusal)
	}
	for _, user := range []string{"nobody", "--help", "$'x\\naccepted\\n'"} {
		m.fails("pamtester -- test "+user+" authenticate <code", "pamtester: Authentication")
	}
	m.fails("apt-get remove -y strongroom", "Take pam_strongroom.so out")
	m.fails("systemctl stop strongroom; pamtester test ann authenticate <code", "Codes can't be checked now")
}
