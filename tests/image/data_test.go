//go:build image

package image

import (
	"encoding/binary"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"

	"strongroom.internal/hsm/tpm"
	"strongroom.internal/tests/rig"
)

// The test's image has one more service. In a boot without credentials, it takes all free blocks before the node starts.
const ballastService = `[Unit]
DefaultDependencies=no
ConditionPathExists=!/sys/firmware/dmi/entries/11-0
Before=strongroom.service
[Service]
Type=oneshot
ExecStart=-/lib64/ld-linux-x86-64.so.2 /usr/lib/fallocate --length 7G /data/ballast
`

func TestFullDiskIsEnlarged(t *testing.T) {
	s := newSite(t)
	const units = "source/image/root/usr/lib/systemd/system/"
	s.shell("mkdir source; cp -r " + repositoryPath(t, "appliance") + "/{image,package} source")
	s.shell("cp $(source/image/fetch)/root/usr/bin/fallocate source/image/root/usr/lib/")
	rig.Write(t, filepath.Join(s.dir, units+"ballast.service"), ballastService)
	rig.Write(t, filepath.Join(s.dir, units+"strongroom.service.d/ballast.conf"), "[Unit]\nWants=ballast.service\n")
	s.shell("IMAGE_KEYS=keys IMAGE_PROGRAMS=" + s.programs + " source/image/build image")
	m := s.bootMachine(1)
	s.pairWithTwoProcesses(m)

	m.powerOff()
	m.powerOn()
	m.serial.await(`no space left on device|has \d+ MiB free`)
	m.powerOff()

	m.shell("truncate -s 16G disk")
	m.powerOn(firstSettings(m)...)
	m.awaitReady()
	s.expectCodeAccepted(m, leasedHost)
	m.serial.expectNever("hasn't grown")
}

func TestTenPowerCutsWithALeftoverStorageKey(t *testing.T) {
	s := newSite(t)
	s.buildImage(s.programs)
	m := newMachine(t, 1, filepath.Join(s.dir, "image/strongroom.raw"))
	m.useTPM(leaveStorageKey)
	m.powerOn(firstSettings(m)...)
	s.pairWithTwoProcesses(m)

	for range 10 {
		m.powerOff()
		m.powerOn()
		if m.serial.await(`State (ready|locked)`) == "locked" {
			t.Fatal("a power cut has locked the node")
		}
	}
	s.expectCodeAccepted(m, leasedHost)

	m.powerOff()
	m.useTPM(func(chip transport.TPM) error {
		_, err := tpm2.ReadPublic{ObjectHandle: leftoverKey}.Execute(chip)
		return err
	})
}

// Release 1.8 seals the data under a leftover key. This TPM allows one failure, and forgets it after three minutes.
func TestLockoutIsNamedAndEndsByItself(t *testing.T) {
	s := newSite(t)
	s.buildRelease("1.8.0")
	s.shell("mv image earlier")
	m := newMachine(t, 1, filepath.Join(s.dir, "earlier/strongroom.raw"))
	m.useTPM(leaveStorageKey)
	m.useTPM(allowOneFailure)
	m.powerOn(firstSettings(m)...)
	node := m.serial.await(`Node (rack1-\w{4})`)
	m.awaitCode() // by then, the id is on the disk
	m.powerOff()

	s.buildImage(s.programs)
	m.replaceSystem(filepath.Join(s.dir, "image/strongroom.raw"))
	m.powerOn(firstSettings(m)...)
	m.serial.await(`(?s)trying again each minute.*the TPM is in lockout.*within 3m0s`)
	m.serial.await(`Node ` + node)
	m.serial.expectNever("PCR 7", "type erase", "isn't sealed again")
	m.powerOff()

	// That power cut has tripped the lockout again, but the data has another storage key now. The earlier image opens it too.
	m.replaceSystem(filepath.Join(s.dir, "earlier/strongroom.raw"))
	m.powerOn(firstSettings(m)...)
	m.serial.await(`Node ` + node)
}

// replaceSystem gives a machine the boot partition and the first slot of another image, and leaves its data.
func (m *machine) replaceSystem(raw string) {
	m.shell(fmt.Sprintf(`dd if=%[1]s of=disk bs=1M skip=1 seek=1 count=1344 conv=notrunc
		sfdisk --part-label disk 2 "$(sfdisk --part-label %[1]s 2)"`, raw))
}

const leftoverKey tpm2.TPMHandle = 0x81000001

// leaveStorageKey stores a key that lacks noDA, as the default of tpm2-tools does.
func leaveStorageKey(chip transport.TPM) error {
	template := tpm2.RSASRKTemplate
	template.ObjectAttributes.NoDA = false
	made, err := tpm2.CreatePrimary{PrimaryHandle: tpm2.TPMRHOwner, InPublic: tpm2.New2B(template)}.Execute(chip)
	if err != nil {
		return err
	}

	key := tpm2.NamedHandle{Handle: made.ObjectHandle, Name: made.Name}
	_, err = tpm2.EvictControl{Auth: tpm2.TPMRHOwner, ObjectHandle: key, PersistentHandle: leftoverKey}.Execute(chip)
	return err
}

// allowOneFailure sends TPM2_DictionaryAttackParameters, which go-tpm's package tpm2 lacks.
func allowOneFailure(chip transport.TPM) error {
	const size, sessionSize, tries, seconds = 39, 9, 1, 180
	answer, err := chip.Send(slices.Concat(
		binary.BigEndian.AppendUint16(nil, uint16(tpm2.TPMSTSessions)),
		encodeWords(size, uint32(tpm2.TPMCCDictionaryAttackParameters), uint32(tpm2.TPMRHLockout)),
		encodeWords(sessionSize, uint32(tpm2.TPMRSPW)), make([]byte, 5), // no nonce, attributes or password
		encodeWords(tries, seconds, seconds),
	))
	if err == nil && binary.BigEndian.Uint32(answer[6:]) != 0 {
		err = fmt.Errorf("the TPM answers %x", answer)
	}
	return err
}

func encodeWords(words ...uint32) (encoded []byte) {
	for _, word := range words {
		encoded = binary.BigEndian.AppendUint32(encoded, word)
	}
	return encoded
}

// useTPM works with the TPM of a machine that is off.
func (m *machine) useTPM(use func(transport.TPM) error) {
	m.shell("rm -f commands")
	process := exec.Command("swtpm", "socket", "--tpm2", "--tpmstate", "dir=tpm", "--server", "type=unixio,path=commands",
		"--flags", "not-need-init,startup-clear")
	process.Dir = m.dir
	defer start(m.t, process)()

	var chip transport.TPMCloser
	await(m.t, func() (err error) {
		chip, err = tpm.Dial(filepath.Join(m.dir, "commands"))
		return err
	})
	defer chip.Close()

	rig.Check(m.t, use(chip))
	_, err := tpm2.Shutdown{ShutdownType: tpm2.TPMSUClear}.Execute(chip)
	rig.Check(m.t, err)
}
