// Package initrd mounts the image's root under dm-verity, and starts systemd in it. It reads no command line and no credential.
package initrd

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// What the initrd leaves for the supervisor.
const (
	// BootDisk is a link to the folder in sysfs of the disk with the running root.
	BootDisk = "/run/strongroom-image/disk"
	// Medium is where the installer's CD or USB drive is mounted. It exists only in the installer.
	Medium = "/run/strongroom-image/medium"
	// MediumChecksums has the hashes of the files there. It comes from the signed kernel image.
	MediumChecksums = "/run/strongroom-image/medium-checksums"
)

const (
	newRoot    = "/sysroot"
	noPrograms = unix.MS_NOSUID | unix.MS_NOEXEC
	// readingTime is how long the reason for a failed boot stays on the screen.
	readingTime = 30 * time.Second
)

var kernelMounts = []struct{ kind, path, options string }{
	{"devtmpfs", "/dev", "mode=755"}, {"proc", "/proc", ""}, {"sysfs", "/sys", ""}, {"tmpfs", "/run", "mode=755"},
}

// Boot starts systemd. If that fails, it says why and restarts the machine, so that an update falls back.
func Boot() error {
	if os.Getpid() != 1 {
		return errors.New("this program is only for the image's initrd")
	}

	err := startSystem()
	allowPowerOff()
	announce(fmt.Sprintf("Strongroom can't boot: %v.\nThe machine restarts in %.0f seconds", err, readingTime.Seconds()))
	time.Sleep(readingTime)
	return errors.Join(err, unix.Reboot(unix.LINUX_REBOOT_CMD_RESTART))
}

// startSystem returns only if it fails.
func startSystem() error {
	for _, m := range kernelMounts {
		if err := unix.Mount(m.kind, m.path, m.kind, noPrograms, m.options); err != nil {
			return fmt.Errorf("mounting %s: %w", m.path, err)
		}
	}
	for _, step := range []func() error{mountRoot, keepPCRSignature, switchRoot} {
		if err := step(); err != nil {
			return err
		}
	}
	const systemd = "/usr/lib/systemd/systemd"
	return unix.Exec(systemd, []string{systemd}, []string{"TERM=linux"})
}

func mountRoot() error {
	var version, hashOffset, rootHash string
	if _, err := fmt.Sscan(readOrEmpty("/root-partition"), &version, &hashOffset, &rootHash); err != nil {
		return fmt.Errorf("reading the root's hash: %w", err)
	}
	if err := run("modprobe", "-a", "dm-verity", "efivarfs", "erofs"); err != nil {
		return err
	}

	device, err := findRoot(version)
	if err != nil {
		return err
	}

	if err := run("veritysetup", "open", "--panic-on-corruption", "--hash-offset="+hashOffset, device, "root", device, rootHash); err != nil {
		return err
	}
	if err := unix.Mount("/dev/mapper/root", newRoot, "erofs", unix.MS_RDONLY|unix.MS_NOSUID, ""); err != nil {
		return fmt.Errorf("mounting the root: %w", err)
	}
	return nil
}

// findRoot returns the slot on the booted disk, or the root's file on the installer's medium.
func findRoot(version string) (string, error) {
	checksums := readOrEmpty("/medium-checksums") // only the installer's kernel image has them
	wanted := search{version: version, isInstaller: checksums != "", bootUUID: readBootUUID()}
	disk, err := wanted.awaitDisk()
	if err != nil {
		return "", err
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(BootDisk), 0o755), os.Symlink(disk.Folder(), BootDisk)); err != nil {
		return "", err
	}
	if !wanted.isInstaller {
		return FindPartition(disk.Folder(), "PARTNAME="+slotPrefix+version), nil
	}

	if err := errors.Join(
		run("modprobe", "-a", "isofs", "loop"),
		os.WriteFile(MediumChecksums, []byte(checksums), 0o644),
		os.Mkdir(Medium, 0o755),
		unix.Mount(disk.Device(), Medium, "iso9660", unix.MS_RDONLY|unix.MS_NODEV|unix.MS_NOSYMFOLLOW|noPrograms, ""),
	); err != nil {
		return "", fmt.Errorf("mounting the installer's medium %s: %w", disk.Name, err)
	}
	return Medium + "/root", nil
}

// keepPCRSignature takes two sections of the kernel image along. Credentials and extensions from the boot partition stay behind.
func keepPCRSignature() error {
	err := os.MkdirAll("/run/systemd", 0o755)
	for _, name := range []string{"tpm2-pcr-public-key.pem", "tpm2-pcr-signature.json"} {
		err = errors.Join(err, os.WriteFile("/run/systemd/"+name, []byte(readOrEmpty("/.extra/"+name)), 0o644))
	}
	return err
}

func switchRoot() error {
	err := errors.Join(
		unix.Mount("tmpfs", newRoot+"/var", "tmpfs", noPrograms|unix.MS_NODEV, "mode=755"),
		unix.Mount("tmpfs", newRoot+"/tmp", "tmpfs", noPrograms|unix.MS_NODEV, "mode=1777"),
		os.Mkdir(newRoot+"/var/tmp", 0o755),
	)
	for _, m := range kernelMounts {
		err = errors.Join(err, unix.Mount(m.path, newRoot+m.path, "", unix.MS_MOVE, ""))
	}
	if err = errors.Join(err, os.Chdir(newRoot), unix.Mount(".", "/", "", unix.MS_MOVE, ""), unix.Chroot(".")); err != nil {
		return fmt.Errorf("switching to the root: %w", err)
	}
	return nil
}

func run(program string, args ...string) error {
	c := exec.Command("/usr/sbin/"+program, args...)
	c.Env = []string{"DM_DISABLE_UDEV=1"}
	if said, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, said)
	}
	return nil
}

func glob(pattern string) []string {
	paths, _ := filepath.Glob(pattern) // only a malformed pattern fails
	return paths
}

func readOrEmpty(path string) string {
	content, _ := os.ReadFile(path) // devices come and go
	return string(content)
}
