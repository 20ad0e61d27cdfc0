//go:build image

package image

import (
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/tests/codeblock"
)

// The cluster has no backup, so the key fob is only on the machine's disk.
func TestLastNodeGoesOnWithoutAShell(t *testing.T) {
	s := newCluster(t)
	m := s.machine
	m.typeLines("restore", "")
	m.serial.await(`this node has a quorum`)

	s.do("alice", "strongroom audit export --out export && cp export/*/checkpoint ../web/")

	// The disaster comes during an update, which waits because one node is down. The restore cancels it.
	update := s.buildImage(s.programs)
	s.shell("cp image/update/* web")
	s.doApproved(updateCommand(t, builtChecksums))
	s.do("n2", "kill -KILL $(<pid)")
	m.serial.await(`image ` + update + ` is installed`)

	s.do("n3", "kill -KILL $(<pid)")
	m.serial.await(`Attention quorum:`)
	m.typeLines("restore", updateURL+"/checkpoint", "yes")
	hash := m.serial.await(`0 of 2 operators have signed begin-epoch.txt, which has the SHA-256 (\w{64})`)

	commands := codeblock.Commands(t, "block:restore-survivor-image")
	sign := func(operator string) string {
		ours := strings.NewReplacer("NODE", m.address(leasedHost), "alice", operator)
		return s.do(operator, "set -e\n"+ours.Replace(strings.Join(commands, "\n")))
	}
	for range 2 {
		s.find(`(?s)`+hash+`.*(1 of 2 operators have signed)`, sign("alice"))
	}
	s.find(`(not by an operator)`, s.do("alice", "ssh-keygen -q -t ed25519 -N '' -f stranger && "+
		"ssh-keygen -Y sign -n strongroom-act-v1 -f stranger <begin-epoch.txt >stranger.sig && "+
		"curl -sS -T stranger.sig http://"+m.address(leasedHost)+":7300/"))
	t.Log(sign("bob"))

	s.counter += account.GapCounters
	s.expectCodeAccepted(m, leasedHost)
	m.serial.expectNever(", image " + update) // as the screen's title names the running one
	s.do("alice", "strongroom ceremony --safe ~/safe --yes")
	s.find(`"epoch": ?(2)`, s.do("alice", "cat safe/operators.json"))
}
