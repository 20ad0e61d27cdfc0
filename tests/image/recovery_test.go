//go:build image

package image

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/codeblock"
)

func TestRecoveryKeysOpenAllNodesAfterAChangeOfDbx(t *testing.T) {
	s := newSite(t)
	s.buildImage(s.programs)
	machines := s.bootThreeMachines()
	first := machines[0]
	s.createCluster([]string{first.awaitCode(), machines[1].awaitCode(), machines[2].awaitCode()}, machines...)
	s.enrolKeyFob(first.address(leasedHost) + ":7300")
	s.awaitRecoveryKeys(len(machines), 1)

	for _, m := range machines {
		m.restartWithNewDbx("a boot loader")
	}
	var keys []string
	for _, m := range machines {
		keys = append(keys, s.fetchRecoveryKey(m.askForRecovery()))
	}

	for range 4 { // swtpm allows three wrong PINs
		first.typeLines(keys[0][1:], keys[1])
		first.serial.await(`(?s)has a typo.*(the key of another node)`)
	}
	for i, m := range machines {
		m.typeLines(keys[i])
	}
	for _, m := range machines {
		m.awaitReady()
		s.expectCodeAccepted(m, leasedHost)
		m.serial.expectNever(append(keys, "isn't sealed again", "type erase")...)
	}
	s.awaitOutput(listLog, `(?s)(unlock-node.*){3}`)
	s.syslog.expectNever(keys...)
}

func TestRecoveryKeyFollowsARotationAndNeedsItsMachine(t *testing.T) {
	s := newSite(t)
	s.buildImage(s.programs)
	m := s.bootMachine(1)
	s.pairWithTwoProcesses(m)
	s.awaitRecoveryKeys(1, 1)

	s.replaceLostRecoveryFile()

	m.restartWithNewDbx("a boot loader")
	earlier := s.fetchRecoveryKey(m.askForRecovery())
	m.typeLines(earlier)
	m.awaitReady()
	s.awaitOutput(listLog, `unlock-node`)

	s.do("alice", "cp -a safe stale")
	s.doApproved("strongroom key rotate --safe ~/safe")
	s.do("alice", "strongroom ceremony --safe ~/safe --yes")
	s.awaitRecoveryKeys(1, 2)
	m.restartWithNewDbx("another boot loader")
	request := m.askForRecovery()
	s.find(`(it has missed a rotation)`, s.do("alice", "! strongroom node recovery-key --safe stale "+request))
	m.typeLines(earlier)
	m.serial.await(`an earlier key of this one`)
	m.typeLines(s.fetchRecoveryKey(request))
	m.awaitReady()

	m.powerOff()
	m.powerOn()
	m.awaitReady()
	s.expectCodeAccepted(m, leasedHost)
	m.powerOff()

	other := m.clone()
	other.replaceTPM()
	other.expectKeyRefused(`this TPM hasn't sealed it`)
	m.turnSecureBootOff()
	m.expectKeyRefused(`the firmware has Secure Boot off`)
}

// replaceLostRecoveryFile follows the status's advice. The new file outdates the second safe's.
func (s *site) replaceLostRecoveryFile() {
	const (
		status   = "strongroom cluster status --output json || test $? = 6"
		drill    = "strongroom backup verify monday.backup --safe safe/safe.toml"
		copyKeys = "strongroom key copy --safe ~/safe --to second"
	)
	s.do("alice", copyKeys+" --to-kind tpm --to-tpm "+swtpm.New(s.t).Path)
	s.do("alice", "strongroom backup make monday.backup && rm safe/recovery.json && "+drill)
	s.find(`(the safe couldn't give the nodes' recovery keys)`, s.do("alice", status))

	s.do("alice", "strongroom ceremony --safe ~/safe --yes && "+drill)
	s.find(`(the second safe .* can't give the nodes' recovery keys)`, s.do("alice", status))

	s.do("alice", copyKeys)
	s.awaitRecoveryKeys(1, 1)
}

const listLog = "strongroom log entries --operation unlock-node --output json"

// unlockWithRecoveryKey locks a machine by a change of dbx, and opens it with the key that the safe computes.
func (s *site) unlockWithRecoveryKey(m *machine) {
	m.restartWithNewDbx("a boot loader")
	m.typeLines(s.fetchRecoveryKey(m.askForRecovery()))
	m.awaitReady()
	s.expectCodeAccepted(m, leasedHost)
}

// awaitOutput repeats a command of alice until it prints a pattern.
func (s *site) awaitOutput(command, pattern string) {
	await(s.t, func() error {
		if said := s.do("alice", command+patiently+" || true"); !regexp.MustCompile(pattern).MatchString(said) {
			return fmt.Errorf("%s doesn't print %q:\n%s", command, pattern, said)
		}
		return nil
	})
	s.t.Logf("%s prints %s", command, pattern)
}

// awaitRecoveryKeys waits until the machines have made keys for a version of the wrapping key, and the status misses none.
func (s *site) awaitRecoveryKeys(machines, version int) {
	for range machines {
		s.syslog.await(fmt.Sprint("made a recovery key for version ", version))
	}
	await(s.t, func() error {
		said := s.do("alice", "strongroom cluster status || true")
		if !strings.Contains(said, "recovery: ") || strings.Contains(said, "recovery key") {
			return fmt.Errorf("the status says:\n%s", said)
		}
		return nil
	})
}

func (m *machine) restartWithNewDbx(program string) {
	m.powerOff()
	m.revokeProgram(program)
	m.powerOn()
}

// askForRecovery leaves a locked machine at the question for its key. It returns the node's id and the code.
func (m *machine) askForRecovery() string {
	m.serial.await(`(?s)have changed \(PCR 7\).*type recover`)
	m.typeLines("recover")
	shown := strings.Fields(m.serial.await(`--safe FOLDER (\S+ \\ \S+) Recovery key`))
	return shown[0] + " " + shown[2]
}

// fetchRecoveryKey runs the manual's command.
func (s *site) fetchRecoveryKey(request string) string {
	ours := strings.NewReplacer("/media/stick/safe", "~/safe", "NODE CODE", request)
	command := ours.Replace(codeblock.Commands(s.t, "block:unlock-disk")[0])
	return s.find(`((?:\w{4}-){6}\w{4})`, s.do("alice", command))
}

func (m *machine) expectKeyRefused(cause string) {
	m.powerOn()
	m.serial.await(`stays locked: ` + cause)
	m.typeLines("recover")
	m.serial.await(`no recovery key is taken, because ` + cause)
	m.powerOff()
}
