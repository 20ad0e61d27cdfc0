//go:build image

package image

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/api/device"
	"strongroom.internal/tests/rig"
)

// The module's objects stay in the TPM between its commands. swtpm has three slots for them, as the smallest chips do.
func TestModuleSharesItsTPM(t *testing.T) {
	s := newSite(t)
	s.addKillSwitch()
	s.buildImage(s.programs)
	m := newMachine(t, 1, s.dir+"/image/strongroom.raw")
	s.machine = m
	m.tpmModel = "tpm-tis" // Linux takes no random numbers from the TPM in an AMD processor, which QEMU imitates
	m.powerOn(append(firstSettings(m), s.serveBucket()...)...)
	rig.Check(t, s.bucket.CreateBucket(t.Context(), "backups"))
	s.pairWithTwoProcesses(m)
	s.awaitRecoveryKeys(1, 1)

	s.expectThreeCommandsForACode()
	s.killModuleDuringEnrolment()
	s.verifyBackupBesideModule()
	s.rotateWithoutRoomForSystemd()

	m.tpmBus.takeExchanges()
	m.awaitKernelsUseOfTPM()
	s.expectThreeCommandsForACode()
	s.syslog.expectNever("tpm tpm0:") // the prefix of the driver's complaints
}

// addKillSwitch gives later images a port at which a connection kills the module.
func (s *site) addKillSwitch() {
	s.shell(fmt.Sprintf("mkdir source; cp -r %s %[1]s/../package source", s.source))
	s.source = s.dir + "/source/image"
	units := repositoryPath(s.t, "tests/image/testdata/kill-switch")
	s.shell("cp -r " + units + "/. " + s.source + "/root/usr/lib/systemd/system")
}

// askMachine runs a command as the front-end, which asks no other node.
func (s *site) askMachine(command string) error {
	flags := " --credentials web-1 --nodes " + s.machine.address(leasedHost) + ":7300" + patiently
	return s.start("alice", command+flags).Wait()
}

// enrolDevice creates an account with a trusted device. It returns the name of the account, and of the device's file.
func (s *site) enrolDevice() (name string, err error) {
	name = strings.ToLower(rand.Text())
	if err := s.askMachine("strongroom account create " + name); err != nil {
		return "", err
	}
	return name, s.askMachine("strongroom device enrol " + name + " --out " + name)
}

// traceCorrectCode enrols a device, and returns the TPM's commands for its code of the current time step.
func (s *site) traceCorrectCode() (trace []tpmExchange) {
	currentStep := func() uint64 { return uint64(time.Now().UnixNano() / int64(device.Period)) }
	await(s.t, func() error {
		name, err := s.enrolDevice()
		if err != nil {
			return err
		}

		step := currentStep()
		s.machine.tpmBus.takeExchanges()
		if err := s.askMachine("strongroom device code " + name + " | strongroom account verify " + name); err != nil {
			return err
		}
		all := s.machine.tpmBus.takeExchanges()
		s.t.Log("with the TLS handshake and the node's own work, the TPM got:", all)

		if trace = findUseOfSeed(all, step); trace == nil || currentStep() != step {
			return errors.New("the TPM hasn't computed the code within its time step")
		}
		return nil
	})
	return trace
}

// findUseOfSeed returns the commands from the loading to the unloading of the seed that computes a time step's code.
func findUseOfSeed(all []tpmExchange, step uint64) []tpmExchange {
	loadedAt, hasComputed := 0, false
	for i, exchange := range all {
		switch exchange.code() {
		case tpm2.TPMCCLoad:
			loadedAt = i
		case tpm2.TPMCCHMAC:
			hasComputed = hasComputed || bytes.Contains(exchange.command, binary.BigEndian.AppendUint64(nil, step))
		case tpm2.TPMCCFlushContext:
			if !hasComputed || all[i-1].code() == tpm2.TPMCCContextSave { // the kernel only swaps it out
				continue
			}

			end := i + 1
			if end < len(all) && all[end].code() == tpm2.TPMCCContextSave { // the kernel still tries to save the seed
				end++
			}
			return all[loadedAt:end]
		}
	}
	return nil
}

// expectThreeCommandsForACode tries several codes, because a health check can come between the commands of one.
func (s *site) expectThreeCommandsForACode() {
	s.t.Helper()
	const want = "[Load HMAC FlushContext]"
	for range 3 {
		got := fmt.Sprint(s.traceCorrectCode())
		s.t.Log("a code takes:", got)
		if got == want {
			return
		}
	}
	s.t.Error("a code should take:", want)
}

// killModuleDuringEnrolment leaves two objects in the TPM. The next enrolment needs all three slots.
func (s *site) killModuleDuringEnrolment() {
	m := s.machine
	killSwitch := m.address(leasedHost) + ":7303"
	m.monitor("hostfwd_add net tcp:" + killSwitch + "-" + killSwitch)
	m.tpmBus.setTrap(tpmTrap{command: tpm2.TPMCCDuplicate, handle: func() tpm2.TPMRC {
		if connection, err := net.Dial("tcp", killSwitch); err == nil {
			defer connection.Close()
			_ = connection.SetDeadline(time.Now().Add(patience))
			_, _ = io.Copy(io.Discard, connection) // it ends once the signal is sent
		}
		return tpm2.TPMRCSuccess
	}})

	_, err := s.enrolDevice()
	s.t.Log("the error of the interrupted enrolment:", err)
	s.syslog.await(`strongroom-module.service: Main process exited, code=killed`)
	s.expectThreeCommandsForACode()
}

// verifyBackupBesideModule has a second process of ours use the node's keys.
func (s *site) verifyBackupBesideModule() {
	s.awaitBackup()
	s.machine.typeLines("verify")
	s.find(`(the backup is good)`, s.machine.serial.await(`(?s)Reading the newest backup.*?Press Enter`))
	s.machine.typeLines("")
}

// rotateWithoutRoomForSystemd rotates the wrapping key, after which systemd-cryptenroll seals a new recovery key. Its
// first try gets the error that it would get in the middle of an enrolment.
func (s *site) rotateWithoutRoomForSystemd() {
	s.machine.tpmBus.setTrap(tpmTrap{
		command: tpm2.TPMCCCreate, after: tpm2.TPMCCContextLoad, // so it has come through the resource manager
		handle: func() tpm2.TPMRC { return tpm2.TPMRCObjectMemory },
	})
	s.doApproved("strongroom key rotate --safe ~/safe")
	s.do("alice", "strongroom ceremony --safe ~/safe --yes")

	s.syslog.await(`making a recovery key: systemd-cryptenroll`)
	s.expectCodeAccepted(s.machine, leasedHost)
	s.awaitRecoveryKeys(1, 2)
}

// awaitKernelsUseOfTPM waits for the random numbers that the kernel fetches each minute. With CONFIG_TCG_TPM2_HMAC,
// it would use a session for that, and disable a TPM that has no free slot for the session's key.
func (m *machine) awaitKernelsUseOfTPM() {
	await(m.t, func() error {
		all := m.tpmBus.takeExchanges()
		i := slices.IndexFunc(all, func(e tpmExchange) bool { return e.code() == tpm2.TPMCCGetRandom })
		if i < 0 || all[i].result() != tpm2.TPMRCSuccess {
			return errors.New("the kernel gets no random numbers from the TPM")
		}

		if tpm2.TPMST(binary.BigEndian.Uint16(all[i].command)) != tpm2.TPMSTNoSessions {
			m.t.Error(`this kernel needs a slot in the TPM: review "The TPM's two devices" in the image's DESIGN.md`)
		}
		return nil
	})
}
