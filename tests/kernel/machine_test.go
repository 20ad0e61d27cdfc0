//go:build kernel

// Package kernel installs the package in a virtual machine with Debian's kernel, udev and systemd, and a virtual TPM. So the
// real TPM driver stands between the node and other programs. It needs root. The machine has no network.
//
// To save time, STRONGROOM_DEB can name a package.
package kernel

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

// patience bounds each command. QEMU emulates the processor, so all is about ten times as slow.
const patience = 15 * time.Minute

// machine is a running virtual machine, in which commands run as root.
type machine struct {
	t       *testing.T
	port    net.Conn
	answers *bufio.Reader
}

// boot starts a new machine. /root has the package as strongroom.deb, and the scripts of testdata.
func boot(t *testing.T) *machine {
	dir := t.TempDir()
	deb := os.Getenv("STRONGROOM_DEB")
	if deb == "" {
		rig.Shell(t, "../..", "appliance/package/build "+dir+"/built")
		deb = dir + "/built/*.deb"
	}
	rig.Shell(t, ".", fmt.Sprintf(`tree=$(./fetch); dir=%s
		cp "$tree"/boot/vmlinuz-* $dir/kernel; cp "$tree"/boot/initrd.img-* $dir/initrd; cp %s $dir/strongroom.deb
		mke2fs -q -t ext4 -d "$tree" $dir/root 4G; tar -cf $dir/files -C testdata . -C $dir strongroom.deb`, dir, deb))

	rig.Start(t, "swtpm", "socket", "--tpm2", "--tpmstate", "dir="+dir, "--ctrl", "type=unixio,path="+dir+"/tpm")
	rig.Eventually(t, func(context.Context) error { _, err := os.Stat(dir + "/tpm"); return err })
	rig.Start(t, "qemu-system-x86_64", describeMachine(t, dir)...)

	m := &machine{t: t}
	rig.Eventually(t, func(context.Context) (err error) {
		m.port, err = net.Dial("unix", dir+"/commands")
		return err
	})
	t.Cleanup(func() { _ = m.port.Close() })
	m.answers = bufio.NewReader(m.port)

	m.readAnswer() // it is ready
	m.run("tar -xf /dev/vdb; hostname n1")
	return m
}

// describeMachine returns QEMU's arguments. systemd takes the service that runs commands from the firmware's tables.
func describeMachine(t *testing.T, dir string) []string {
	arguments := []string{
		"-nodefaults", "-machine", "q35", "-accel", "tcg", "-m", "2G", "-display", "none", "-serial", "stdio",
		"-kernel", dir + "/kernel", "-initrd", dir + "/initrd",
		"-append", "root=/dev/vda rw console=ttyS0 quiet systemd.wants=commands.service",
		"-drive", "if=virtio,format=raw,cache=unsafe,file=" + dir + "/root", "-drive", "if=virtio,format=raw,file=" + dir + "/files",
		"-chardev", "socket,id=tpm,path=" + dir + "/tpm", "-tpmdev", "emulator,id=tpm,chardev=tpm", "-device", "tpm-crb,tpmdev=tpm",
		"-chardev", "socket,id=commands,server=on,path=" + dir + "/commands",
		"-device", "virtio-serial", "-device", "virtserialport,name=commands,chardev=commands", "-device", "virtio-rng-pci",
	}
	for name, file := range map[string]string{"systemd.extra-unit.commands.service": "commands.service", "commands": "commands"} {
		content, err := os.ReadFile(filepath.Join("testdata", file))
		rig.Check(t, err)
		arguments = append(arguments, "-smbios",
			"type=11,value=io.systemd.credential.binary:"+name+"="+base64.StdEncoding.EncodeToString(content))
	}
	return arguments
}

func (m *machine) readAnswer() (status, output string) {
	m.t.Helper()
	rig.Check(m.t, m.port.SetDeadline(time.Now().Add(patience)))
	line, err := m.answers.ReadString('\n')
	rig.Check(m.t, err)

	status, encoded, _ := strings.Cut(strings.TrimSpace(line), " ")
	decoded, err := base64.StdEncoding.DecodeString(encoded)
	rig.Check(m.t, err)
	return status, strings.TrimSpace(string(decoded))
}

// try runs commands with bash, in /root.
func (m *machine) try(commands string) (string, error) {
	m.t.Helper()
	_, err := fmt.Fprintln(m.port, base64.StdEncoding.EncodeToString([]byte(commands)))
	rig.Check(m.t, err)

	status, output := m.readAnswer()
	if status != "0" {
		return output, fmt.Errorf("%s: exit code %s\n%s", commands, status, output)
	}
	return output, nil
}

func (m *machine) run(commands string) string {
	m.t.Helper()
	output, err := m.try(commands)
	if err != nil {
		journal, _ := m.try("journalctl --no-pager -n 25")
		m.t.Fatalf("%v\nThe journal ends with:\n%s", err, journal)
	}
	return output
}

// await repeats commands until they succeed.
func (m *machine) await(commands string) (output string) {
	m.t.Helper()
	rig.Eventually(m.t, func(context.Context) (err error) {
		output, err = m.try(commands)
		return err
	})
	return output
}

// step runs a subtest on the machine.
func (m *machine) step(name string, test func(*machine)) {
	m.t.Run(name, func(t *testing.T) {
		own := *m
		own.t = t
		test(&own)
	})
}
