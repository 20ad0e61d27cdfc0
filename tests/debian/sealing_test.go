//go:build debian

package debian

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/tests/codeblock"
)

const (
	isReady = "strongroom health --config /etc/strongroom/strongroom.toml"

	// sealingTraces lists what sealing may change.
	sealingTraces = `find /etc/strongroom /run/strongroom-seal-pin -type f ! -name lock \
		-exec sha256sum {} + 2>/dev/null | sort || true`

	isSealed = "grep -q 'SEALED SECRET' /etc/strongroom/pin"

	// handMadeSeal is how the manual of 1.10.0 seals the PIN, but with the host's key: systemd needs a real TPM device.
	handMadeSeal = `sed -i 's|/etc/strongroom/pin|` + credential + `|' /etc/strongroom/strongroom.toml
		printf '[Service]\nLoadCredentialEncrypted=pin:/etc/credstore.encrypted/strongroom-pin\n' >` + override + `
		systemctl daemon-reload; mkdir -p /etc/credstore.encrypted
		systemd-creds encrypt --name=pin --with-key=host /etc/strongroom/pin /etc/credstore.encrypted/strongroom-pin
		systemctl restart strongroom-module; shred -u /etc/strongroom/pin`
	credential = "/run/credentials/strongroom-module.service/pin"
	override   = "/etc/systemd/system/strongroom-module.service.d/override.conf"
)

// sealWith is the manual's command, with the operator's copy on stdin.
func sealWith(t *testing.T, pin string) string {
	return "echo " + pin + " | " + codeblock.Commands(t, "block:seal-pin")[0]
}

// bootLab returns a node whose keys are in a token, and its PIN.
func bootLab(t *testing.T, r release) (m *machine, pin string) {
	m = r.boot(t, "lab")
	m.install("")
	m.run("strongroom setup --lab")
	return m, strings.TrimSpace(m.run("cat /etc/strongroom/pin"))
}

// expectNoChange expects a command to fail, and to leave a node that runs with the files that it had.
func (m *machine) expectNoChange(commands, pattern string) {
	m.t.Helper()
	before := m.run(sealingTraces)
	m.fails(commands, pattern)
	if d := cmp.Diff(before, m.run(sealingTraces)); d != "" {
		m.t.Fatalf("%s: -before +after:\n%s", commands, d)
	}
	m.await(isReady)
}

// awaitModuleError waits until the module's service has logged a text since the boot.
func (m *machine) awaitModuleError(text string) {
	m.t.Helper()
	m.await("journalctl -b -u strongroom-module | grep -F '" + text + "'")
}

func TestSealingOnANodeWithATPM(t *testing.T) { onEachRelease(t, sealOnTPMNode) }

func sealOnTPMNode(t *testing.T, r release) {
	m := r.boot(t, "n1")
	m.addSecureBoot()
	m.install("openssh-client swtpm")
	m.run(newOperator + `; ssh-keygen -q -N passphrase -t ecdsa -b 256 -f approval; mkdir /srv/safe
		swtpm socket --tpm2 --daemon --tpmstate dir=/srv/safe --server type=unixio,path=/srv/safe/tpm \
			--flags not-need-init,startup-clear &>/dev/null`)
	m.run(setup("", "127.0.0.1", "1", "", "create", "bank.example", "ann=ann/operator.pub",
		"/root/safe", "/srv/safe/tpm", "1", "", "passphrase"))
	const asAnn = " --nodes 127.0.0.1:7300 --credentials ann"
	m.await("strongroom cluster status" + asAnn + " &>status || test $? = 6; grep 'whether a thief of' status")

	// The operator sees the PIN, and types it back.
	pin := strings.TrimSpace(m.run("cat /etc/strongroom/pin"))
	root := &person{machine: m, user: "root", answers: map[string]string{
		"Show the PIN": "yes", "Press Enter": "", "PIN, from your copy": pin,
	}}
	shown := root.do(codeblock.Commands(t, "block:seal-pin")[0])
	beforeErasing, afterErasing, _ := strings.Cut(shown, eraseScreen)
	if !strings.Contains(beforeErasing, pin) || strings.Contains(afterErasing, pin) {
		t.Errorf("the PIN isn't shown, and then erased:\n%q", shown)
	}
	t.Log(afterErasing)
	m.run("if grep -rlF " + pin + " /etc /var/lib/strongroom* /var/log; then exit 1; fi")

	for range 4 { // swtpm would lock a key with dictionary protection after three power cuts
		m.reboot(firstKeys)
		m.await(isReady)
	}
	m.run("strongroom cluster status" + asAnn + " &>status || test $? = 6; if grep 'PIN' status; then exit 1; fi")
	m.run("strongroom config check")

	m.reboot("a longer dbx")
	m.awaitModuleError("seal-pin --secure-boot")
	m.fails(sealWith(t, "a-mistyped-copy-of-the-pin"), "refused the PIN(?s:.*)changes are undone")
	m.run(sealWith(t, pin))
	m.await(isReady)

	m.replaceTPM()
	m.awaitModuleError("seal-pin --secure-boot")
	m.fails(sealWith(t, pin), "Replace a node")
}

func TestSealingOnANodeWithAToken(t *testing.T) { onEachRelease(t, sealOnTokenNode) }

func sealOnTokenNode(t *testing.T, r release) {
	m, pin := bootLab(t, r)
	m.install("opensc")
	m.addSecureBoot()
	m.run("strongroom backup make monday.backup --client-config /var/lib/strongroom-lab/admin.toml")
	m.run(sealWith(t, pin) + "; " + isSealed)

	m.run("systemctl reload strongroom; strongroom config check --without-module")
	m.await("test $(systemctl show -P NRestarts strongroom) = 2; " + isReady)
	m.run(`systemctl stop strongroom strongroom-module; strongroom config check; strongroom module check
		strongroom backup verify monday.backup --config /etc/strongroom/strongroom.toml`)

	// The token gets a new PIN.
	const newPIN = "a-new-pin"
	m.run(`SOFTHSM2_CONF=/etc/strongroom/softhsm2.conf runuser -u strongroom-module -- \
		pkcs11-tool --module /usr/lib/softhsm/libsofthsm2.so --change-pin --pin ` + pin + " --new-pin " + newPIN)
	pin = newPIN
	m.run(sealWith(t, pin) + " 2>&1 | tee /dev/stderr | grep 'the node was stopped, and stays so'")

	m.replaceTPM()
	m.awaitModuleError("another TPM has sealed")
	m.run(sealWith(t, pin))
	m.reboot(firstKeys)
	m.await(isReady)

	m.run("echo " + pin + " | " + codeblock.Commands(t, "block:unseal-pin")[0] + "; systemctl restart strongroom-module")
	m.await("grep -x " + pin + " /etc/strongroom/pin; " + isReady)

	m.run(sealWith(t, pin) + "; apt-get purge -y strongroom")
	left := m.run("find /etc /run -name '*strongroom*' ! -path '/run/systemd/[pu]*'")
	if left != "" {
		t.Errorf("the purge has left:\n%s", left)
	}
}

func TestSealingThatFailsLeavesANodeThatStarts(t *testing.T) { onEachRelease(t, failToSeal) }

func failToSeal(t *testing.T, r release) {
	m, pin := bootLab(t, r)
	seal := sealWith(t, pin)

	m.expectNoChange(seal, "without Secure Boot")
	m.setSecureBoot("0")
	m.expectNoChange(seal, "without Secure Boot")
	m.setSecureBoot("1")
	m.expectNoChange(seal, "sealing the PIN: boot.tpm: ")
	m.addTPM()
	m.expectNoChange(seal, "doesn't record the Secure Boot state")
	m.measure(firstKeys)

	m.expectNoChange("strongroom module seal-pin </etc/strongroom/pin", "a kernel image that you have signed")
	m.expectNoChange("strongroom module seal-pin --secure-boot </etc/strongroom/pin", "not a copy")
	m.expectNoChange(sealWith(t, "mistyped"), "your copy differs")

	// Each of these paths is read-only for one attempt.
	for _, obstacle := range []struct{ path, step string }{
		{"/run/strongroom-seal-pin", "read-only file system"},
		{"/etc/strongroom", "storing the sealed PIN: "},
		{"/etc/strongroom/pin", "storing the sealed PIN: "},
	} {
		m.run("mount --bind -o ro " + obstacle.path + " " + obstacle.path)
		m.expectNoChange(seal, obstacle.step)
		m.run("umount " + obstacle.path)
	}

	// The power fails while the module starts with the sealed PIN.
	before := m.run(sealingTraces)
	m.run(`mkdir /run/systemd/system/strongroom-module.service.d; cd $_
		printf '[Service]\nExecStartPre=/bin/sleep infinity\n' >hang.conf; systemctl daemon-reload`)
	m.run("(" + seal + ") &>said &")
	m.await("systemctl show -P SubState strongroom-module | grep start-pre")
	m.fails(seal, "another `strongroom module seal-pin` is running")
	m.reboot(firstKeys)
	m.await(isReady)
	if d := cmp.Diff(before, m.run(sealingTraces)); d != "" {
		t.Errorf("-before sealing +after the power cut:\n%s", d)
	}
}

func TestSealingByHandKeepsWorking(t *testing.T) { onEachRelease(t, sealByHand) }

func sealByHand(t *testing.T, r release) {
	m, pin := bootLab(t, r)
	m.addSecureBoot()
	m.run(handMadeSeal)
	m.await(isReady + "; strongroom config check")

	// The operator switches, as the refusal says.
	m.expectNoChange(sealWith(t, pin), "LoadCredentialEncrypted= in "+override+".*set module.pin_file")
	m.run(`mv ` + override + ` .; systemctl daemon-reload
		sed -i 's|` + credential + `|/etc/strongroom/pin|' /etc/strongroom/strongroom.toml`)
	m.run(sealWith(t, pin))
	m.reboot(firstKeys)
	m.await(isSealed + "; " + isReady)

	m.run("mv override.conf " + override)
	m.run("apt-get purge -y strongroom")
	m.install("")
	m.fails("strongroom setup --pair", "override.conf gives the module the sealed PIN of an earlier node")
	m.run("rm " + override + "; systemctl daemon-reload; strongroom setup --lab")
}

func TestSealingThreeNodesCostsNoQuorum(t *testing.T) { onEachRelease(t, sealThreeNodes) }

func sealThreeNodes(t *testing.T, r release) {
	all := setUpThreeMachines(t, r)
	for _, m := range all {
		m.addSecureBoot()
	}
	first, third := all[0], all[2]
	seal := sealWith(t, "user-pin")
	startSealing := func() {
		first.run("rm -f said ended; (set +e; " + seal + " & echo $! >pid; wait $!; echo $? >ended) &>said &")
		first.await("grep 'when all other nodes are ready' said")
	}
	const showModule = "systemctl show -p InvocationID strongroom-module"

	// While a node is down, the others wait, and Ctrl-C ends that.
	third.run("systemctl stop strongroom")
	before := first.run(sealingTraces + "; " + showModule)
	startSealing()
	first.await("journalctl -u strongroom | grep 'waits for its turn'")
	first.run("kill -INT $(cat pid)")
	first.await("grep 1 ended; grep 'changes are undone' said; " + isReady)
	if d := cmp.Diff(before, first.run(sealingTraces+"; "+showModule)); d != "" {
		t.Errorf("-before sealing +after Ctrl-C:\n%s", d)
	}

	// PCR 7 changes before the node gets its turn, so the real service can't unseal the PIN.
	startSealing()
	first.measure("a longer dbx")
	third.run("systemctl start strongroom")
	first.await(`grep 1 ended; grep 'trying the sealed PIN' said; grep 'changes are undone' said`)
	for _, m := range all {
		m.await(isReady)
	}

	runAtOnce(t, all, seal)
	for _, m := range all {
		m.await(isSealed + "; " + isReady)
	}
	expectRestartsInTurn(t, all)
}
