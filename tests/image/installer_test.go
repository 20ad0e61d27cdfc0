//go:build image

package image

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// attachInstaller returns QEMU's arguments for strongroom.iso in a read-only drive, which is a "cdrom" or a "disk".
// Like a BMC's virtual media, it is on USB.
func (s *site) attachInstaller(media string) []string {
	return []string{
		"-drive", "if=none,id=iso,format=raw,readonly=on,media=" + media + ",file=" + s.dir + "/image/strongroom.iso",
		"-device", "qemu-xhci", "-device", "usb-storage,drive=iso,bootindex=1",
	}
}

// installOn answers the installer's questions, and restarts the machine.
func (m *machine) installOn(disk string) {
	m.typeLines(disk, "overwrite "+disk)
	if said := m.serial.await(`(?s)Working\..*?Press Enter`); !strings.Contains(said, "is installed on "+disk) {
		m.t.Fatal(said)
	}
	m.typeLines("")
}

// pairWithTwoProcesses makes a cluster of a new machine and two other nodes, and has the machine accept a code.
func (s *site) pairWithTwoProcesses(m *machine) {
	s.createCluster([]string{m.awaitCode(), s.startOtherNode("n2", 7400), s.startOtherNode("n3", 7500)}, m)
	s.enrolKeyFob(serverAddress + ":7400")
	s.expectCodeAccepted(m, leasedHost)
}

// The copy has the same version, and comes first by name. The CD stays in its drive.
func TestInstallerFromCDLeavesAnOldCopyAlone(t *testing.T) {
	s := newSite(t)
	s.buildImage(s.programs)
	m := newMachine(t, 1, filepath.Join(s.dir, "image/strongroom.raw"))
	s.machine = m
	m.shell("mv disk old; touch -d @0 old; truncate -s 9G disk; truncate -s 1G small")
	m.drives = slices.Concat(s.attachInstaller("cdrom"), attachDisk("old", "nvme,serial=OLD"),
		attachDisk("disk", "virtio-blk-pci,serial=NEW,bootindex=0"), attachDisk("small", "virtio-blk-pci"))

	m.powerOn(firstSettings(m)...)
	m.serial.await(`(?s)OLD\): image \S+ without data.*read-only.*NEW\): no partitions.*Type the name`)
	s.saveScreenshot("installer.png")
	m.typeLines("vdb", "", "sr0", "", "nvme0n1", "yes", "")
	m.serial.await(`(?s)vdb isn't usable: it is smaller.*sr0 isn't usable.*(nothing was changed)`)
	m.installOn("vda")
	s.pairWithTwoProcesses(m)

	m.powerOff()
	m.expectUnwritten("old")

	// After the loss of its disk, the machine's TPM still has the node's keys.
	m.drives = attachDisk("old", "nvme,serial=OLD,bootindex=0")
	m.powerOn(firstSettings(m)...)
	m.serial.await(`this TPM has the keys of a node on another disk`)
}

// expectUnwritten takes a disk whose file has been given the time 0.
func (m *machine) expectUnwritten(disk string) {
	if m.shell("stat -c %Y "+disk) != "0\n" {
		m.t.Errorf("the machine has written to the disk %q", disk)
	}
}

func TestInstallerFromUSBWipesACopyAndTakes4KSectors(t *testing.T) {
	s := newSite(t)
	s.buildImage(s.programs)
	m := newMachine(t, 1, filepath.Join(s.dir, "image/strongroom.raw"))
	m.shell("mv disk old; truncate -s 8G disk")
	m.drives = slices.Concat(s.attachInstaller("disk"), attachDisk("old", "virtio-blk-pci,serial=OLD"),
		attachDisk("disk", "nvme,serial=NEW,logical_block_size=4096,physical_block_size=4096,bootindex=0"))

	m.powerOn(firstSettings(m)...)
	m.serial.await(`(?s)OLD\): image.*Type the name`)
	m.typeLines("wipe vda", "overwrite vda")
	m.serial.await(`OLD\): no partitions`)
	m.installOn("nvme0n1")
	m.awaitCode()
	m.serial.expectNever("mounting /efi")
}

func TestBootNamesCopiesAndAMissingDisk(t *testing.T) {
	s := newSite(t)
	s.buildImage(s.programs)
	m := newMachine(t, 1, filepath.Join(s.dir, "image/strongroom.raw"))
	s.machine = m
	m.shell("cp --sparse=always disk copy; touch -d @0 disk copy")
	m.drives = slices.Concat(attachDisk("disk", "virtio-blk-pci,bootindex=0"), attachDisk("copy", "nvme,serial=COPY"))

	m.powerOn()
	m.serial.await(`(?s)copies with one UUID: nvme0n1 .*COPY.* vda .*type wipe`)
	s.saveScreenshot("copies.png")
	m.shutDownByButton()
	m.expectUnwritten("disk")
	m.expectUnwritten("copy")

	// The firmware reads the boot partition from a folder, so Linux finds no disk with a root.
	m.shell("mkdir loader; mcopy -s " + bootPartition + " ::EFI loader/")
	m.drives = []string{"-drive", "if=virtio,format=raw,readonly=on,file=fat:loader"}
	m.powerOn()
	m.serial.await(`(?s)the booted drive is missing.* vda .*controller's driver`)
	s.saveScreenshot("missing.png")
}

func TestBootWaitsForADiskThatAppearsAfterItsClone(t *testing.T) {
	s := newSite(t)
	s.buildImage(s.programs)
	m := newMachine(t, 1, filepath.Join(s.dir, "image/strongroom.raw"))
	m.powerOn(firstSettings(m)...)
	m.awaitCode()
	m.powerOff()

	// Linux finds a disk on USB later than others.
	m.shell("cp --sparse=always disk clone; touch -d @0 clone")
	m.drives = slices.Concat(attachDisk("clone", "virtio-blk-pci"),
		[]string{"-device", "qemu-xhci"}, attachDisk("disk", "usb-storage,bootindex=0"))
	m.powerOn()
	if said := m.serial.await(`(copies with one UUID|srnode1-)`); said == "srnode1-" {
		t.Error("the node has started beside a clone of its disk")
	}
	m.powerOff()
	m.expectUnwritten("clone")
}
