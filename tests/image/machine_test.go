//go:build image

package image

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

const (
	firmware       = "/usr/share/OVMF/OVMF_CODE_4M.secboot.fd"
	emptyVariables = "/usr/share/OVMF/OVMF_VARS_4M.fd" // no Secure Boot keys: setup mode
	// patience is for one step of an emulated machine on a busy host.
	patience = 15 * time.Minute
)

// machine is a virtual server. Its folder has its disk, its firmware's variables and its TPM.
type machine struct {
	t        *testing.T
	dir      string
	number   int // from 1 on; each machine has a subnet of its own
	serial   *transcript
	keyboard io.Writer
	tpmBus   *tpmBus
	powerOff func()

	// These are arguments of QEMU. Without them, the machine has one virtio disk in the file "disk", and one network card.
	drives, cards []string
	tpmModel      string // empty: "tpm-crb", a TPM in the processor
}

func (m *machine) name() string { return fmt.Sprint("rack", m.number) }

// address returns one of the machine's subnet.
func (m *machine) address(host int) string { return fmt.Sprintf("10.0.%d.%d", m.number+1, host) }

// The hosts in a machine's subnet. QEMU is the gateway and the DHCP server.
const (
	gatewayHost = 2
	leasedHost  = 15
	staticHost  = 77
)

func newMachine(t *testing.T, number int, disk string) *machine {
	m := &machine{t: t, dir: t.TempDir(), number: number}
	for _, host := range []int{leasedHost, staticHost} { // QEMU listens there, and passes the source address on
		m.shell("ip route replace local " + m.address(host) + " dev lo src " + serverAddress)
	}
	m.shell("cp --sparse=always " + disk + " disk; cp " + emptyVariables + " variables")
	m.replaceTPM()
	return m
}

// clone copies a machine that is off, so that a test can damage it.
func (m *machine) clone() *machine {
	other := &machine{t: m.t, dir: m.t.TempDir(), number: m.number}
	m.shell("cp -r --sparse=always disk variables tpm " + other.dir)
	return other
}

func (m *machine) shell(commands string) string {
	m.t.Helper()
	return shell(m.t, m.dir, commands)
}

func (m *machine) replaceTPM() { m.shell("rm -rf tpm; mkdir tpm; swtpm_setup --tpm2 --tpmstate tpm") }

// powerOn starts the machine with strings for SMBIOS, such as credentials. powerOff is a power cut.
func (m *machine) powerOn(oemStrings ...string) {
	m.shell("rm -f tpm.socket bus.socket")
	tpm := exec.Command("swtpm", "socket", "--tpm2", "--tpmstate", "dir=tpm", "--ctrl", "type=unixio,path=tpm.socket")
	tpm.Dir = m.dir
	stopTPM := start(m.t, tpm)
	m.tpmBus = newTPMBus(m.t, filepath.Join(m.dir, "bus.socket"), filepath.Join(m.dir, "tpm.socket"))

	drives, cards := m.drives, m.cards
	if drives == nil {
		drives = attachDisk("disk", "virtio-blk-pci,bootindex=0")
	}
	if cards == nil {
		cards = []string{"-netdev", m.describeSubnet(), "-device", "virtio-net-pci,netdev=net,romfile="}
	}
	qemu := exec.Command("qemu-system-x86_64", "-nodefaults", "-machine", "q35,smm=on", "-accel", "tcg", "-smp", "1", "-m", "2G",
		"-global", "driver=cfi.pflash01,property=secure,value=on",
		"-drive", "if=pflash,format=raw,readonly=on,file="+firmware, "-drive", "if=pflash,format=raw,file=variables",
		"-chardev", "socket,id=tpm,path=bus.socket", "-tpmdev", "emulator,id=tpm,chardev=tpm",
		"-device", cmp.Or(m.tpmModel, "tpm-crb")+",tpmdev=tpm", "-device", "virtio-rng-pci",
		"-device", "VGA,xres=800,yres=600", "-display", "none", "-serial", "stdio", "-monitor", "unix:monitor,server,nowait")
	qemu.Args = slices.Concat(qemu.Args, drives, cards)
	for _, text := range oemStrings {
		qemu.Args = append(qemu.Args, "-smbios", "type=11,value="+text)
	}

	m.serial = newTranscript(m.t, m.name()+".log")
	qemu.Dir, qemu.Stdout, qemu.Stderr = m.dir, m.serial, m.serial
	var err error
	m.keyboard, err = qemu.StdinPipe()
	rig.Check(m.t, err)
	stopQEMU := start(m.t, qemu)
	m.powerOff = func() { stopQEMU(); stopTPM() }
}

// attachDisk returns QEMU's arguments for a file in the machine's folder, behind a device such as "nvme,serial=1".
func attachDisk(file, device string) []string {
	return []string{"-drive", "if=none,format=raw,id=" + file + ",file=" + file, "-device", device + ",drive=" + file}
}

// describeSubnet returns the value of QEMU's -netdev for the machine's subnet. Its id is "net".
func (m *machine) describeSubnet() string {
	network := "user,id=net,ipv6=off,net=" + m.address(0) + "/24"
	for _, host := range []int{leasedHost, staticHost} {
		for port := 7300; port <= 7302; port++ {
			network += fmt.Sprintf(",hostfwd=tcp:%s:%d-%[1]s:%[2]d", m.address(host), port)
		}
	}
	return network
}

// monitor runs a command of QEMU's monitor, such as system_powerdown, and waits for the next prompt.
func (m *machine) monitor(command string) {
	m.t.Helper()
	connection, err := net.Dial("unix", filepath.Join(m.dir, "monitor"))
	rig.Check(m.t, err)
	defer connection.Close()
	rig.Check(m.t, connection.SetDeadline(time.Now().Add(patience)))

	fmt.Fprintln(connection, command)
	answer := bufio.NewReader(connection)
	for said := ""; strings.Count(said, "(qemu)") < 2; {
		part, err := answer.ReadString(')')
		rig.Check(m.t, err)
		said += part
	}
}

// shutDownByButton presses the power button once, and waits until the machine is off.
func (m *machine) shutDownByButton() {
	m.t.Helper()
	m.monitor("system_powerdown")
	m.serial.await(`reboot: Power down`)
	m.awaitExit()
}

// awaitExit waits until the machine has turned itself off.
func (m *machine) awaitExit() {
	m.t.Helper()
	await(m.t, func() error {
		connection, err := net.Dial("unix", filepath.Join(m.dir, "monitor"))
		if err != nil {
			return nil
		}
		return errors.Join(errors.New("the machine is still on"), connection.Close())
	})
	m.powerOff()
}

// typeLines types at the serial console. Later waits see only what follows.
func (m *machine) typeLines(lines ...string) {
	m.serial.skip()
	_, err := io.WriteString(m.keyboard, strings.Join(lines, "\r")+"\r")
	rig.Check(m.t, err)
}

func (m *machine) awaitCode() string { return m.serial.await(`(srnode1-\S+)\s`) }

func (m *machine) awaitReady() { m.serial.await(`State ready`) }

// isBooting reports whether the firmware has spoken since the node was last ready.
func (m *machine) isBooting() bool {
	boots := strings.Split(m.serial.all(), "BdsDxe")
	return !regexp.MustCompile(`State\s+ready`).MatchString(boots[len(boots)-1])
}

// transcript collects what a machine writes, and appends it to a file among the results.
type transcript struct {
	t    *testing.T
	file *os.File

	mu   sync.Mutex
	text string
	seen int
}

func newTranscript(t *testing.T, name string) *transcript {
	file, err := os.OpenFile(resultPath(t, name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	rig.Check(t, err)
	t.Cleanup(func() { _ = file.Close() })
	return &transcript{t: t, file: file}
}

func (s *transcript) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text += string(p)
	return s.file.Write(p)
}

func (s *transcript) all() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text
}

func (s *transcript) skip() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen = len(s.text)
}

// await waits for the next match of a pattern, in which a space also stands for a line break. It returns the last group.
func (s *transcript) await(pattern string) (group string) {
	s.t.Helper()
	wanted := regexp.MustCompile(strings.ReplaceAll(pattern, " ", `\s+`))
	await(s.t, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		rest := s.text[s.seen:]
		at := wanted.FindStringSubmatchIndex(rest)
		if at == nil {
			return fmt.Errorf("%s doesn't show %q", s.file.Name(), pattern)
		}
		group, s.seen = rest[at[len(at)-2]:at[len(at)-1]], s.seen+at[1]
		return nil
	})
	s.t.Logf("%s saw: %.100s", time.Now().Format(time.TimeOnly), strings.Join(strings.Fields(group), " "))
	return group
}

func (s *transcript) expectNever(texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		if strings.Contains(s.all(), text) {
			s.t.Errorf("%s shows %q", s.file.Name(), text)
		}
	}
}

// start runs a program until the test ends, or until the result is called.
func start(t *testing.T, c *exec.Cmd) (kill func()) {
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	rig.Check(t, c.Start())
	kill = sync.OnceFunc(func() {
		_ = c.Process.Kill() // it may have ended
		_ = c.Wait()
	})
	t.Cleanup(kill)
	return kill
}

// await and shell are like those of package rig, but wait much longer.
func await(t *testing.T, look func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for tick := time.Tick(time.Second); ; <-tick {
		err := look()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func shell(t *testing.T, dir, commands string) string {
	t.Helper()
	c := exec.CommandContext(rig.Deadline(t, patience), "bash", "-euc", commands)
	c.Dir = dir
	said, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", commands, err, said)
	}
	return string(said)
}
