//go:build debian

package debian

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"strongroom.internal/tests/rig"
)

// setup is the command with its answers.
func setup(answers ...string) string {
	return "printf '%s\\n' '" + strings.Join(answers, "' '") + "' | strongroom setup"
}

const (
	newToken    = "softhsm2-util --init-token --free --pin user-pin --so-pin officer-pin --label "
	newOperator = "mkdir ann; ssh-keygen -q -N '' -t ed25519 -f ann/operator; ln -s /var/lib/strongroom/authority.pem ann/"
	asOperator  = " --nodes 192.0.2.1:7300 --credentials ann --yes"
)

// connect gives machines a network of their own, with the addresses 192.0.2.1 and so on.
func connect(t *testing.T, machines []*machine) {
	hub := "nsenter --net --target " + machines[0].pid + " ip "
	rig.Shell(t, "", hub+"link add lan up type bridge")
	for i, m := range machines {
		if i > 0 {
			rig.Shell(t, "", fmt.Sprintf("%slink add to%d up master lan type veth peer name lan netns %s", hub, i, m.pid))
		}
		rig.Shell(t, "", fmt.Sprintf("nsenter --net --target %s sh -c 'ip address add 192.0.2.%d/24 dev lan; ip link set lan up'", m.pid, i+1))
	}
}

func TestThreeMachinesAreSetUpAndUpgradedAtOnce(t *testing.T) {
	onEachRelease(t, setUpAndUpgradeThreeMachines)
}

// setUpThreeMachines returns a cluster whose nodes have tokens.
func setUpThreeMachines(t *testing.T, r release) []*machine {
	all := []*machine{r.boot(t, "n1"), r.boot(t, "n2"), r.boot(t, "n3")}
	connect(t, all)
	first := all[0]
	first.install("openssh-client")
	first.run(newToken + "node; " + newToken + "safe; " + newOperator)
	first.fails(setup("", "192.0.2.1", "1", "mistyped"), "refused the PIN")
	first.fails(setup("", "192.0.2.1", "1", "user-pin", "create", "bank.example", "ann=absent.pub"), "absent.pub")
	t.Log(first.run(setup("create", "bank.example", "ann=ann/operator.pub", "/root/safe", "1", "user-pin", "officer-pin")))
	for i, m := range all[1:] {
		m.install("")
		rig.Write(t, m.dir+"/root/authority.pem", first.run("cat ann/authority.pem"))
		m.run(newToken + "node; (" + setup("", fmt.Sprint("192.0.2.", i+2), "1", "user-pin", "join", "192.0.2.1:7300", "") + ") &>said &")
		m.await("cat said /var/lib/strongroom/join.json")
		rig.Write(t, first.dir+"/root/join.json", m.run("cat /var/lib/strongroom/join.json"))
		first.run("strongroom node admit join.json" + asOperator + "; echo officer-pin | strongroom ceremony --safe safe/safe.toml" + asOperator)
		m.await("cat said; grep 'is ready' said")
	}
	first.await("strongroom cluster status" + asOperator + " >status || test $? = 6; grep -c ' voter ' status | grep 2")
	return all
}

func setUpAndUpgradeThreeMachines(t *testing.T, r release) {
	all := setUpThreeMachines(t, r)
	all[0].run(`cp /etc/strongroom/strongroom.toml good.toml; echo 'typo = 1' >>/etc/strongroom/strongroom.toml
		apt-get install -y --reinstall /mnt/strongroom.deb | grep 'goes on with the old program'; cp good.toml /etc/strongroom/strongroom.toml`)

	runAtOnce(t, all, "apt-get install -y /mnt/next.deb")
	for _, m := range all {
		m.await(upgraded)
		m.run("! " + log + "grep -F '[ERROR]'")
	}
	expectRestartsInTurn(t, all)
}

// log begins a pipeline that reads the journal of a node.
const log = "journalctl -o cat -u strongroom -u strongroom-module | "

func runAtOnce(t *testing.T, all []*machine, commands string) {
	var running sync.WaitGroup
	for _, m := range all {
		running.Go(func() {
			if _, err := m.try(commands); err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
}

// expectRestartsInTurn expects that the last restarts of the nodes haven't overlapped.
func expectRestartsInTurn(t *testing.T, all []*machine) {
	var times []string
	for _, m := range all {
		times = slices.AppendSeq(times, strings.Lines(m.run(log+"grep -E 'strongroom: (ending|serving)' | tail -n 2 | sed \"s/$/ $HOSTNAME/\"")))
	}
	slices.Sort(times)
	for i, line := range times {
		if t.Log(strings.TrimSpace(line)); strings.Contains(line, "ending") != (i%2 == 0) {
			t.Error("two nodes were down at once")
		}
	}
}

// A container has no /dev/tpmrm0, so the test types the paths of two TPMs in software.
func TestAMachineWithATPMIsSetUp(t *testing.T) { onEachRelease(t, setUpWithTPM) }

func setUpWithTPM(t *testing.T, r release) {
	m := r.boot(t, "n1")
	m.install("openssh-client swtpm")
	m.run(newOperator + `; ssh-keygen -q -N passphrase -t ecdsa -b 256 -f approval
		for name in node safe; do
			mkdir /srv/$name
			swtpm socket --tpm2 --daemon --tpmstate dir=/srv/$name --server type=unixio,path=/srv/$name/tpm --flags not-need-init,startup-clear &>/dev/null
		done; chgrp tss /srv/node/tpm`)
	t.Log(m.run(setup("", "127.0.0.1", "/srv/node/tpm", "1", "", "create", "bank.example", "ann=ann/operator.pub", "/root/safe", "/srv/safe/tpm", "1", "", "passphrase")))
}
