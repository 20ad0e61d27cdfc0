package supervisor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"strongroom.internal/cluster/durable"
)

// The users of the two services, as in the image's sysusers.d.
const (
	nodeUID   = 730
	moduleUID = 731
)

// programTimeout keeps a program that hangs from blocking the console, or a fallback, for good.
const programTimeout = 15 * time.Minute

func readOutput(program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), programTimeout)
	defer cancel()
	said, err := exec.CommandContext(ctx, program, args...).CombinedOutput()
	if said = bytes.TrimSpace(said); err != nil {
		const shown = 400 // the reason is at the end
		return "", fmt.Errorf("%s: %w: %s", filepath.Base(program), err, said[max(0, len(said)-shown):])
	}
	return string(said), nil
}

func run(program string, args ...string) error {
	_, err := readOutput(program, args...)
	return err
}

func reboot() error {
	return run("systemctl", "start", "--no-block", "--job-mode=replace-irreversibly", "reboot.target")
}

// powerOff stops the node, closes the data, and switches the machine off.
func powerOff() error {
	return run("systemctl", "start", "--no-block", "--job-mode=replace-irreversibly", "poweroff.target")
}

// readOrEmpty is for files of the kernel and of this program, where a missing file means "none".
func readOrEmpty(path string) string {
	content, _ := os.ReadFile(path)
	return string(content)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func writeIfChanged(path, content string) (hasChanged bool, err error) {
	if exists(path) && readOrEmpty(path) == content {
		return false, nil
	}
	return true, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), durable.WriteFile(path, []byte(content), 0o644))
}

func writeSecret(path string, owner int, secret string) error {
	return errors.Join(durable.WriteFile(path, []byte(secret), 0o600), os.Chown(path, owner, -1))
}

func uptime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // Linux has this clock
	return time.Duration(now.Nano())
}

// mountForData mounts a file system from which nothing can be run or loaded, unless it is mounted already.
func mountForData(device, path, kind string) error {
	const flags = unix.MS_NOEXEC | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOSYMFOLLOW | unix.MS_NOATIME
	if err := unix.Mount(device, path, kind, flags, ""); err != nil && !errors.Is(err, unix.EBUSY) {
		return fmt.Errorf("mounting %s: %w", path, err)
	}
	return nil
}
