//go:build image

// Package image boots the appliance's image in QEMU, with OVMF, Secure Boot and swtpm. It needs no KVM.
// Logs and screenshots go to bin/image-test.
package image

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"strongroom.internal/tests/rig"
)

func credential(name, value string) string {
	return "io.systemd.credential.binary:" + name + "=" + base64.StdEncoding.EncodeToString([]byte(value))
}

func firstSettings(m *machine) []string {
	return []string{
		"io.systemd.credential:strongroom.name=" + m.name(),
		credential("strongroom.ntp", serverAddress),
		credential("strongroom.syslog", serverAddress+":514"),
	}
}

// The steps share one cluster, because an emulated machine takes minutes to join one. Its two other nodes are processes.
func TestImageFromFirstBootToReplacement(t *testing.T) {
	s := newCluster(t)
	s.machine.powerOff()
	stolen := s.machine.clone()
	s.lowerLoaderVersion()
	s.returnFromPowerCut()
	s.fallBackTo(s.update(), s.programs)
	s.changeSettingsAtConsole()
	s.machine.powerOff()
	s.machine.expectPresentLoader()
	s.replaceAfterChangeOfPCR7()
	s.machine.powerOff()

	stolen.clone().bootUnsignedKernel()
	stolen.clone().bootChangedRoot()
	stolen.clone().bootWithAnotherTPM()
	stolen.clone().bootWithKernelOption()
}

func newCluster(t *testing.T) *site {
	s := newSite(t)
	s.buildImage(s.programs)
	s.machine = s.bootMachine(1)
	codes := []string{s.machine.awaitCode(), s.startOtherNode("n2", 7400), s.startOtherNode("n3", 7500)}
	s.saveScreenshot("pairing.png")
	s.createCluster(codes, s.machine)
	s.enrolKeyFob(serverAddress + ":7400")
	s.expectCodeAccepted(s.machine, leasedHost)
	s.saveScreenshot("ready.png")
	s.syslog.await(`rack1 strongroom .*(serving)`)
	s.syslog.expectNever("srnode1-")
	return s
}

// returnFromPowerCut also offers the machine credentials, of which none may count.
func (s *site) returnFromPowerCut() {
	s.syslog.skip()
	s.machine.powerOn(
		credential("systemd.extra-unit.intruder.service", "[Service]\nExecStart=systemctl status intruder\nStandardOutput=journal+console\n"),
		credential("systemd.unit-dropin.strongroom-supervisor.service", "[Unit]\nWants=intruder.service\n"),
		credential("tmpfiles.extra", "w /dev/ttyS0 - - - - intruder\n"),
		credential("strongroom.name", "intruder"),
	)
	s.machine.awaitReady()
	s.expectCodeAccepted(s.machine, leasedHost)
	s.syslog.await(`rack1 strongroom .*(serving)`)
	s.machine.serial.expectNever("intruder")
	s.syslog.expectNever("intruder")
}

// builtChecksums is the file that the last build has written, as an operator names it.
const builtChecksums = "../image/update/SHA256SUMS"

// update first has operators approve other bytes than the web server has. Those there are signed with the right key.
func (s *site) update() (version string) {
	version = s.buildImage(s.programs)
	s.shell("cp image/update/* web; sed -E '1s/^.{8}/00000000/' web/SHA256SUMS >other-sums")
	s.propose(updateCommand(s.t, builtChecksums)) // one signature isn't enough
	s.expectCodeAccepted(s.machine, leasedHost)
	s.machine.serial.expectNever(version)
	s.doApproved(updateCommand(s.t, "../other-sums"))
	s.machine.serial.await(`isn't the file that operators have approved`)
	s.awaitStatus("isn't the file that operators have approved")
	s.do("carol", "strongroom node cancel-update")
	s.machine.serial.expectNever("is installed")

	s.doApproved(updateCommand(s.t, builtChecksums))
	s.machine.serial.await(`Strongroom \S+ image ` + version)
	s.machine.serial.await(`BdsDxe`) // it restarts once more, to try the image's boot loader
	s.machine.awaitReady()
	s.expectCodeAccepted(s.machine, leasedHost)
	s.t.Log(s.do("alice", "strongroom cluster status || test $? = 6"))
	return version
}

// fallBackTo updates to an image of the programs in a folder, in which the module starts but the node fails.
func (s *site) fallBackTo(working, programs string) {
	s.shell("cp -r " + programs + " broken; cp /usr/bin/false broken/strongroom")
	broken := s.buildImage("broken")
	s.shell("cp image/update/* web")
	s.doApproved(updateCommand(s.t, builtChecksums))
	s.machine.serial.await(`Strongroom \S+ image ` + broken)
	s.machine.serial.await(`Strongroom \S+ image ` + working)
	s.machine.serial.await(broken + ` didn't become ready, and this node has fallen back`)
	s.awaitStatus("this node has fallen back")
	s.expectCodeAccepted(s.machine, leasedHost)
}

func (s *site) changeSettingsAtConsole() {
	m := s.machine
	staticAddress := m.address(staticHost)
	m.typeLines("code", "")
	m.serial.await(`only a new node has a pairing code`)
	m.typeLines("monitoring", "", "yes", "network", "", "", staticAddress, staticAddress+"/24", m.address(gatewayHost), "", "", "")
	m.serial.await(`must be an IP address with the length`)
	m.serial.await(`\) ` + staticAddress)
	await(s.t, func() error {
		if said, err := rig.Get(rig.Deadline(s.t, rig.Patience), "http://"+staticAddress+":7302/readyz"); said != "ready\n" {
			return fmt.Errorf("the port for metrics says %q: %w", said, err)
		}
		return nil
	})
	s.expectCodeAccepted(m, staticHost)
}

// The boot partition, for mtools, and where the first slot begins.
const (
	bootPartition = "-i disk@@1M"
	slotOffset    = 321 << 20
)

func (m *machine) bootUnsignedKernel() {
	m.shell("mcopy " + bootPartition + " '::EFI/Linux/*.efi' .; sbattach --remove *.efi; mcopy -o " + bootPartition + " *.efi ::EFI/Linux/")
	m.expectRefusal(`(?i)(access denied|security violation)`)
}

// bootChangedRoot changes the volume's name in the superblock.
func (m *machine) bootChangedRoot() {
	disk, err := os.OpenFile(filepath.Join(m.dir, "disk"), os.O_WRONLY, 0)
	rig.Check(m.t, err)
	_, err = disk.WriteAt([]byte("x"), slotOffset+1024+64)
	rig.Check(m.t, err)
	rig.Check(m.t, disk.Close())
	m.expectRefusal(`dm-verity device corrupted`)
}

func (m *machine) bootWithAnotherTPM() {
	m.replaceTPM()
	m.expectRefusal(`stays locked: this TPM hasn't sealed it`)
}

func (m *machine) bootWithKernelOption() {
	m.expectRefusal(`added to this boot \(PCR 12\)`, "io.systemd.stub.kernel-cmdline-extra=systemd.import_credentials=yes")
}

func (m *machine) expectRefusal(pattern string, oemStrings ...string) {
	m.powerOn(oemStrings...)
	m.serial.await(pattern)
	m.powerOff()
	m.serial.expectNever("rack1", "srnode1-") // the name is on the data partition
}

// replaceAfterChangeOfPCR7 gives the firmware one more certificate, and then takes the last way.
func (s *site) replaceAfterChangeOfPCR7() {
	m := s.machine
	old := s.find(`(rack1-\w{4})`, s.do("alice", "strongroom cluster status || test $? = 6"))
	m.shell("cp " + s.dir + "/keys/* .; cp " + emptyVariables + ` variables
		openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=Vendor -keyout vendor.key -out vendor.crt
		for name in image vendor; do cert-to-efi-sig-list $name.crt $name.esl; cat $name.esl >>db.list; done
		sign-efi-sig-list -k image.key -c image.crt db db.list db.auth
		mcopy -o ` + bootPartition + " db.auth ::loader/keys/auto/")
	m.powerOn(firstSettings(m)...)
	m.serial.await(`have changed \(PCR 7\)`)
	s.doApproved("strongroom node remove " + old)
	m.typeLines("erase", "erase this node")
	m.serial.await(`whoever made it`)
	first := m.awaitCode()
	m.typeLines("code", "yes")
	code := first
	for code == first {
		code = m.awaitCode()
	}
	s.doApproved("strongroom node admit " + code)
	s.do("alice", "strongroom ceremony --safe ~/safe")
	m.awaitReady()
	s.expectCodeAccepted(s.machine, leasedHost)
}
