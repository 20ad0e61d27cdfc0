//go:build kernel

package kernel

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
)

const (
	asOperator  = " --nodes 127.0.0.1:7300 --credentials ann --yes"
	asFrontEnd  = " --nodes 127.0.0.1:7300 --credentials web"
	readStatus  = "(strongroom cluster status" + asOperator + " 2>&1 || true)"
	isReady     = "strongroom health --config /etc/strongroom/strongroom.toml"
	modulePID   = "$(systemctl show -P MainPID strongroom-module)"
	listObjects = "tpm2_getcap -T device:/dev/tpm0 handles-transient"
)

// The steps share one machine, because its boot and its cluster take minutes.
func TestNodeSharesItsTPM(t *testing.T) {
	m := boot(t)
	t.Log(m.run("uname -r; systemctl --version | head -n 1; tpm2_getcap --version"))
	m.run("dpkg -i strongroom.deb")

	m.step("only the module gets the direct device", expectDeviceRights)
	m.step("the check needs no setup, and leaves nothing", checkUnconfiguredTPM)
	m.createCluster()
	m.startCodes()

	m.step("codes are not swapped", func(m *machine) { m.expectSwaps(false) })
	m.step("other programs work beside a busy node", runOtherPrograms)
	m.step("the key of a killed module is unloaded", killModuleWithLoadedKey)
	m.step("another program holds the direct device", holdDirectDevice)
	m.step("the check works beside a busy node", checkBesideNode)
	m.step("an idle session stops no code", leaveIdleSession)
	m.step("a node can be told not to borrow", turnBorrowingOff)

	if outcomes := m.run("sort -u outcomes"); outcomes != "accepted" {
		t.Errorf("correct codes were answered with %q", outcomes)
	}
	m.step("a purge takes the device back", func(m *machine) {
		m.run("systemctl stop 'codes-*' agent; dpkg --purge strongroom; test $(stat -c %g /dev/tpm0) = 0")
	})
}

func expectDeviceRights(m *machine) {
	if rights := m.run("stat -c '%U %G %a' /dev/tpm0"); rights != "tss strongroom-module 660" {
		m.t.Errorf("/dev/tpm0 has the rights %s", rights)
	}
}

func checkUnconfiguredTPM(m *machine) {
	const listContents = "for kind in persistent nv-index saved-session; do tpm2_getcap handles-$kind; done; " + listObjects +
		"; find /etc/strongroom /var/lib/strongroom* /root /tmp 2>/dev/null | sort || true"
	m.run("./other-programs; tpm2_nvdefine -s 8 0x01000001; tpm2_startauthsession -S idle")
	before := m.run(listContents)

	printed := m.run("cd /srv; " + codeblock.Commands(m.t, "block:module-check-tpm")[0] + " 2>/dev/null; cat tpm-report.json")
	m.t.Log(printed)
	var report struct {
		RunsACluster string `json:"runs_a_cluster"`
		TPM          struct {
			KernelHMAC    string `json:"kernel_tcg_tpm2_hmac"`
			SavedSessions int    `json:"saved_sessions"`
			Codes         []struct{ Device string }
		}
	}
	if err := json.Unmarshal([]byte(printed), &report); err != nil {
		m.t.Fatal(err)
	}
	if got := fmt.Sprint(report); got != "{yes {no 1 [{/dev/tpm0} {/dev/tpmrm0}]}}" {
		m.t.Errorf("the report has %s", got)
	}

	if after := m.run(listContents); after != before {
		m.t.Errorf("the machine had:\n%s\nand has:\n%s", before, after)
	}
	m.run("tpm2_flushcontext idle")
}

// createCluster makes the machine a node with a sealed PIN. The safe is another TPM in software. The machine has no UEFI,
// so the variable SecureBoot is written in the firmware's place, for the one command that reads it.
func (m *machine) createCluster() {
	m.run(`mkdir ann /srv/safe; ssh-keygen -q -N '' -t ed25519 -f ann/operator; ln -s /var/lib/strongroom/authority.pem ann/
		ssh-keygen -q -N passphrase -t ecdsa -b 256 -f approval
		systemd-run --unit safe swtpm socket --tpm2 --tpmstate dir=/srv/safe --server type=unixio,path=/srv/safe/tpm \
			--flags not-need-init,startup-clear`)
	m.await("test -S /srv/safe/tpm")
	m.run(`printf '%s\n' '' 127.0.0.1 1 '' create bank.example ann=ann/operator.pub /root/safe /srv/safe/tpm 1 '' passphrase |
		strongroom setup`)

	m.run(`cat /etc/strongroom/pin | unshare --mount bash -ec 'mount -t tmpfs none /sys/firmware; mkdir -p /sys/firmware/efi/efivars
		printf "\6\0\0\0\1" >/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c
		strongroom module seal-pin --secure-boot'; grep -q 'SEALED SECRET' /etc/strongroom/pin`)
	m.await(isReady)
}

// importToken returns commands that give a new account an HOTP token.
func importToken(account, seed string) string {
	return fmt.Sprintf("(umask 077; echo 'otpauth://hotp/%s?secret=%s&counter=0' >%[1]s.txt)\n"+
		"strongroom account import %[1]s.txt --create-accounts"+asFrontEnd, account, seed)
}

// startCodes has two users send correct codes until the test ends. The file outcomes gets the answers.
func (m *machine) startCodes() {
	m.run("strongroom policy set acme allow_import=true open_enrolment=true" + asOperator)
	m.run("strongroom client admit --role frontend --tenant acme --name web --out web --until-suspended" + asOperator)
	m.run(`printf 'nodes = ["127.0.0.1:7300"]\ncredentials = "web"\nsocket = "/run/agent.sock"\n' >agent.toml
		systemd-run --unit agent strongroom connect agent --config /root/agent.toml`)

	for account, seed := range map[string]string{"bob": strings.Repeat("BCDEFGHIJKLMNOPQ", 2), "cyd": strings.Repeat("CDEFGHIJKLMNOPQR", 2)} {
		m.run(importToken(account, seed))
		m.run(fmt.Sprintf("systemd-run --unit codes-%s -p StandardOutput=append:/root/outcomes /root/send-codes %[1]s %s",
			account, seed))
	}
	m.awaitCodes()
}

func (m *machine) readNumber(commands string) int {
	m.t.Helper()
	number, err := strconv.Atoi(m.run(commands))
	if err != nil {
		m.t.Fatal(err)
	}
	return number
}

func (m *machine) countCodes() int { return m.readNumber("grep -c accepted outcomes || true") }

// awaitCodes waits until 20 more codes are accepted. A slow host emulates less than one a second.
func (m *machine) awaitCodes() {
	m.t.Helper()
	m.await(fmt.Sprintf("test $(grep -c accepted outcomes) -ge %d", m.countCodes()+20))
}

// expectSwaps counts, in the kernel, how often it saves an object of the TPM while codes are verified.
func (m *machine) expectSwaps(wantSwaps bool) {
	m.t.Helper()
	m.run(`cd /sys/kernel/tracing
		test -e events/tpm || printf 'p:tpm/%s %s\n' save tpm2_save_context send tpm_transmit >kprobe_events
		echo 1 >events/tpm/enable`)
	countCalls := func(probe string) int {
		return m.readNumber("grep -w " + probe + " /sys/kernel/tracing/kprobe_profile | { read -r _ hits _; echo $hits; }")
	}

	codes, saves, commands := m.countCodes(), countCalls("save"), countCalls("send")
	m.awaitCodes()
	m.awaitCodes()
	codes, saves, commands = m.countCodes()-codes, countCalls("save")-saves, countCalls("send")-commands
	m.run("echo 0 >/sys/kernel/tracing/events/tpm/enable")

	m.t.Logf("for %d codes and the node's own work, the chip got %d commands, of which %d save an object", codes, commands, saves)
	if hasSwaps := saves > codes/2; hasSwaps != wantSwaps {
		m.t.Errorf("codes are swapped: %t", hasSwaps)
	}
}

// freezeModule stops the module's process at a moment when it has the direct device open.
const freezeModule = `pid=` + modulePID + `
	while kill -STOP $pid; do
		while grep -q '^State:.[^T]' /proc/$pid/task/*/status; do :; done
		for fd in /proc/$pid/fd/*; do [[ ! $fd -ef /dev/tpm0 ]] || exit 0; done
		kill -CONT $pid; sleep 0.0$((RANDOM % 10))
	done; exit 1`

func runOtherPrograms(m *machine) {
	before := m.countCodes()
	m.run("./other-programs; ./other-programs")
	m.t.Logf("%d codes were accepted meanwhile", m.countCodes()-before)
	m.awaitCodes()
}

// killModuleWithLoadedKey also runs the other programs beside that key, which is the worst that a busy node does to them.
func killModuleWithLoadedKey(m *machine) {
	m.run(`mkdir -p /run/systemd/system/strongroom-module.service.d; printf '[Service]\nRestart=no\n' >$_/test.conf
		systemctl daemon-reload`)
	var leftover string
	for try := 1; ; try++ {
		m.run(freezeModule)
		m.run("kill -KILL " + modulePID)
		if leftover = m.await(listObjects); leftover != "" {
			m.t.Logf("kill %d has left %s", try, leftover)
			break
		}
		if try == 20 {
			m.t.Fatal("the module never had a key loaded")
		}
		m.run("systemctl start strongroom-module")
		m.awaitCodes()
	}
	m.run("./other-programs")

	// With one more object, the PIN can be unsealed only after the key is unloaded.
	m.run("tpm2_createprimary -T device:/dev/tpm0 -G ecc")
	foreign := m.run(listObjects + " | grep -vxFe '" + leftover + "'")
	m.run("rm /run/systemd/system/strongroom-module.service.d/test.conf; systemctl daemon-reload")
	m.run("systemctl start strongroom-module")
	m.awaitCodes()

	m.run("systemctl stop strongroom-module")
	if left := m.run(listObjects); left != foreign {
		m.t.Errorf("the loaded objects are %q, want only the other program's, %q", left, foreign)
	}
	m.run("tpm2_flushcontext -T device:/dev/tpm0 --transient-object; systemctl start strongroom-module")
	m.awaitCodes()
}

// readBorrowFailures reads the metric.
const readBorrowFailures = `exec 3<>/dev/tcp/127.0.0.1/7302; printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3
	sed -n 's/^strongroom_module_borrow_failures_total //p' <&3`

func holdDirectDevice(m *machine) {
	failures := m.readNumber(readBorrowFailures)
	m.run("systemd-run --unit holder bash -c 'until exec 3<>/dev/tpm0; do :; done 2>/dev/null; exec sleep infinity'")

	m.t.Log(m.await(readStatus + " | grep 'borrow /dev/tpm0.*busy'"))
	m.expectSwaps(true)
	m.run("./other-programs")
	if m.readNumber(readBorrowFailures) <= failures {
		m.t.Error("the metric hasn't risen")
	}

	m.run("systemctl stop holder")
	m.await("if " + readStatus + " | grep borrow; then exit 1; fi")
	m.expectSwaps(false)
}

func checkBesideNode(m *machine) {
	m.run("strongroom module check | grep -E '^tpm.object_slots +3'; strongroom config check")
	if said, err := m.try("strongroom module check --tpm"); err == nil || !strings.Contains(said, "Leave out --tpm") {
		m.t.Errorf("without the node's PIN, the check says: %s", said)
	}
	m.awaitCodes()
}

func leaveIdleSession(m *machine) {
	enrol := importToken("dee", strings.Repeat("DEFGHIJKLMNOPQRS", 2))
	m.run(`tpm2_startauthsession -S idle
		systemctl kill --signal STOP 'codes-*'; ./use-up-context-gap; systemctl kill --signal CONT 'codes-*'`)

	if said, err := m.try("timeout 20 bash -ec " + strconv.Quote(strings.ReplaceAll(enrol, "\n", "; "))); err == nil {
		m.t.Fatalf("an enrolment works, so this test would prove nothing: %s", said)
	}
	const isNamed = readStatus + " | grep 'idle session.*tpm2_flushcontext --saved-session'"
	m.t.Log(m.await(isNamed))
	m.awaitCodes()

	m.run("systemctl restart strongroom-module") // it has to unseal the PIN
	m.awaitCodes()
	m.await(isNamed)

	m.run("tpm2_flushcontext --saved-session")
	m.await("if " + readStatus + " | grep 'idle session'; then exit 1; fi")
	m.run(enrol)
}

func turnBorrowingOff(m *machine) {
	m.run(`sed -i '/^\[module]/a never_borrow = true' /etc/strongroom/strongroom.toml; systemctl restart strongroom-module`)
	m.awaitCodes()
	m.expectSwaps(true)
	if failures := m.readNumber(readBorrowFailures); failures != 0 {
		m.t.Errorf("%d failures are counted", failures)
	}
}
