package initrd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// diskTimeout is long, because some RAID controllers take minutes.
	diskTimeout = 5 * time.Minute
	// settleTime is how long no new device must have appeared before a node boots, or before the console complains.
	settleTime = 5 * time.Second
)

// search says which disk has been booted.
type search struct {
	version     string
	isInstaller bool
	bootUUID    string // of the partition from which the firmware has started the loader; empty if it doesn't say
}

// readBootUUID returns what systemd's loader has noted in LoaderDevicePartUUID.
func readBootUUID() string {
	const variables, attributesSize = "/sys/firmware/efi/efivars", 4
	if unix.Mount("efivarfs", variables, "efivarfs", noPrograms|unix.MS_NODEV, "") != nil {
		return ""
	}

	value := readOrEmpty(variables + "/LoaderDevicePartUUID-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f")
	return strings.ToLower(strings.ReplaceAll(value[min(attributesSize, len(value)):], "\x00", "")) // UTF-16
}

// awaitDisk loads the drivers of the devices that appear, until the booted disk is there. Meanwhile, it says why it waits.
func (s search) awaitDisk() (Disk, error) {
	tried := map[string]bool{"": true}
	var listed, announced string
	start := time.Now()
	for changedAt := start; ; time.Sleep(200 * time.Millisecond) {
		hasNewDevices := loadDrivers(tried)
		disks := ListDisks()
		if list := formatDisks(disks); hasNewDevices || list != listed {
			listed, changedAt = list, time.Now()
		}
		isLate := time.Since(start) > diskTimeout
		hasSettled := time.Since(changedAt) > settleTime

		// The first disk may be a copy, even one with old data, that has only appeared sooner than the node's own disk.
		disk, err := s.chooseDisk(disks)
		if isLate || err == nil && (hasSettled || s.isInstaller) {
			return disk, err
		}
		if err != nil && hasSettled && err.Error() != announced {
			announced = err.Error()
			allowPowerOff()
			announce(fmt.Sprintf("Strongroom waits up to %.0f minutes: %s", diskTimeout.Minutes(), announced))
		}
	}
}

// chooseDisk returns the booted disk, and never one of several that could be it.
func (s search) chooseDisk(disks []Disk) (Disk, error) {
	found := slices.DeleteFunc(slices.Clone(disks), func(d Disk) bool { return !s.matchesDisk(d) })
	switch {
	case len(found) == 0:
		return Disk{}, fmt.Errorf("the booted drive is missing.\nIt has image %s. Linux sees these drives:\n%s\n"+
			"Attach it again. If it is attached, the image lacks its controller's driver:\n"+
			"set the controller to AHCI, or use another one", s.version, formatDisks(disks))
	case s.isInstaller: // its media are all the same, and are only read
	case len(found) > 1:
		return Disk{}, fmt.Errorf("these disks are copies with one UUID:\n%s\n"+
			"Either may have been booted. Nothing was changed. Keep the one with the data.\n"+
			"Detach the other. If its serial number differs, you can instead boot the\ninstaller and type wipe. Then restart", formatDisks(found))
	case found[0].IsReadOnly:
		return Disk{}, fmt.Errorf("the booted disk is read-only:\n%s\n"+
			"Make it writable. To install from a read-only drive, use strongroom.iso", formatDisks(found))
	}
	return found[0], nil
}

func (s search) matchesDisk(d Disk) bool {
	if s.isInstaller {
		return d.Installer == s.version
	}
	return slices.Contains(d.Images, s.version) && (s.bootUUID == "" || s.bootUUID == d.bootUUID)
}

func formatDisks(disks []Disk) string {
	if len(disks) == 0 {
		return "  none"
	}

	var lines []string
	for _, disk := range disks {
		lines = append(lines, "  "+disk.String())
	}
	return strings.Join(lines, "\n")
}

// loadDrivers loads the drivers of the devices that haven't been tried, and reports whether there were any.
func loadDrivers(tried map[string]bool) bool {
	var aliases []string
	for _, path := range glob("/sys/bus/*/devices/*/modalias") {
		if alias := strings.TrimSpace(readOrEmpty(path)); !tried[alias] {
			tried[alias], aliases = true, append(aliases, alias)
		}
	}

	if aliases != nil {
		_ = run("modprobe", append([]string{"-qa", "--"}, aliases...)...) // the initrd has only the drivers of disks
	}
	return aliases != nil
}
