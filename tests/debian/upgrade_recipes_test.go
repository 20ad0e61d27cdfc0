//go:build debian

package debian

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

// The recipes of release 1.11 for sudo and SSH.
const protectAsIn111 = `sed -i '/^@include common-auth/a auth required pam_strongroom.so' /etc/pam.d/{sudo,sudo-i}
	sed -i 's/^@include common-auth/auth required pam_strongroom.so/' /etc/pam.d/sshd
	printf '%s\n' 'UsePAM yes' 'KbdInteractiveAuthentication yes' 'AuthenticationMethods publickey,keyboard-interactive' \
		>/etc/ssh/sshd_config.d/00-strongroom.conf
	systemctl restart ssh`

// gatewayWithOwnPasswordCheck edits the example of RADIUS for a gateway on the machine itself.
const gatewayWithOwnPasswordCheck = `s/192.0.2.[12]0/127.0.0.1/; s/wifi.secret/vpn.secret/; /^\[ldap\]/,/^# account_attribute/d; ` +
	`s/^accepts = ."challenge/accepts = ["password_and_code/; s/^# gateway_checks_password.*/gateway_checks_password = true/`

func TestRecipesOfTheLastReleaseSurviveTheUpgradeAndAReboot(t *testing.T) {
	_, commit := rig.LastRelease(t)
	earlier := buildEarlierPackage(t, commit)

	onEachRelease(t, func(t *testing.T, r release) {
		m := r.boot(t, "lab")
		m.run("apt-get install -y --no-install-recommends openssh-server sudo " + earlier)
		m.run(`strongroom setup --lab; cp /var/lib/strongroom/authority.pem .
			mkdir .config; ln -s /var/lib/strongroom-lab .config/strongroom; ln -s admin.toml .config/strongroom/client.toml
			ssh-keygen -q -N '' -t ed25519 -f key; printf '#!/bin/sh\ncat /root/code' >ask; chmod +x ask`)
		m.follow("block:radius-key", "")
		m.follow("block:radius-start", gatewayWithOwnPasswordCheck)
		m.follow("block:pam-key", "")
		m.run(protectAsIn111)

		// A time step has one code, so each sign-in gets a user of its own.
		m.run(`web='--client-config /var/lib/strongroom-lab/web.toml'
			for user in {sudo,ssh,vpn}-{before,upgraded,rebooted}; do
				useradd -m -G sudo $user; echo $user:secret | chpasswd; install -D -m 644 key.pub /home/$user/.ssh/authorized_keys
				strongroom account create $user $web
				strongroom credential add authenticator $user --issuer Lab $web | grep -oP 'secret=\K\w+' >$user.seed
			done`)
		m.signInEverywhere("before")

		m.install("")
		m.await(upgraded + "\ntest /proc/$(systemctl show -P MainPID strongroom-connect@radius)/exe -ef /usr/bin/strongroom")
		m.signInEverywhere("upgraded")
		m.run("strongroom connect pam check")

		m.run("sync")
		m.cutPower()
		m.powerOn()
		m.await(upgraded + "\nsystemctl is-active ssh")
		m.signInEverywhere("rebooted")
	})
}

// signInEverywhere uses sudo, SSH and RADIUS, with the users whose names end in a word.
func (m *machine) signInEverywhere(when string) {
	m.t.Helper()
	m.run(fmt.Sprintf(`(echo secret; oathtool --totp -b @sudo-%[1]s.seed) | runuser -u sudo-%[1]s -- sudo -k -S id
		oathtool --totp -b @ssh-%[1]s.seed >code
		SSH_ASKPASS=/root/ask SSH_ASKPASS_REQUIRE=force ssh -i key -o StrictHostKeyChecking=accept-new ssh-%[1]s@127.0.0.1 id`, when))

	secret := strings.TrimSpace(m.run("cat /etc/strongroom/vpn.secret"))
	rig.Eventually(m.t, func(ctx context.Context) error {
		code := strings.TrimSpace(m.run("oathtool --totp -b @vpn-" + when + ".seed"))
		gateway := exec.CommandContext(ctx, "nsenter", "--net", "--target", m.pid, "radclient", "-r", "1", "127.0.0.1", "auth", secret)
		gateway.Stdin = strings.NewReader(fmt.Sprintf("User-Name=vpn-%s,User-Password=secret%s,Message-Authenticator=0x00", when, code))
		if said, err := gateway.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, said)
		}
		return nil
	})
}
