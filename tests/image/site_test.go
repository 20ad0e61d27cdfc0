//go:build image

package image

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/rig"
)

// The test's network namespace has these addresses, and no way out.
const (
	leasedAddress = "10.0.2.15" // of the machine, from QEMU's DHCP server
	staticAddress = "10.0.2.77"
	serverAddress = "198.51.100.1" // NTP, syslog, the web server and the two other nodes
	updateURL     = "http://" + serverAddress
)

// site is a team with its servers, and one machine that boots the image.
type site struct {
	t        *testing.T
	dir      string // has the image's keys, the web server's folder, and a home for each operator
	programs string
	machine  *machine
	syslog   *transcript
	stateKey string // of the safe
	counter  int    // of the key fob
}

func repositoryPath(t *testing.T, name string) string {
	path, err := filepath.Abs("../../" + name)
	rig.Check(t, err)
	return path
}

// resultPath is where logs and screenshots stay after the test.
func resultPath(t *testing.T, name string) string {
	return repositoryPath(t, "bin/image-test/"+name)
}

func newSite(t *testing.T) *site {
	own, _ := os.Readlink("/proc/self/ns/net")
	if parent, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", os.Getppid())); err != nil || own == parent {
		t.Fatal("this test needs a network namespace of its own: run `make image-test`")
	}
	s := &site{t: t, dir: t.TempDir(), programs: cmp.Or(os.Getenv("IMAGE_PROGRAMS"), repositoryPath(t, "bin/image-programs"))}
	rig.Check(t, os.RemoveAll(resultPath(t, "")))
	s.shell("ip link set lo up; mkdir -p web keys alice bob carol " + resultPath(t, ""))
	s.shell("ip address add " + serverAddress + " dev lo")
	for _, address := range []string{leasedAddress, staticAddress} { // QEMU listens there, and passes the source address on
		s.shell("ip route add local " + address + " dev lo src " + serverAddress)
	}
	s.shell("openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=ACME -keyout keys/image.key -out keys/image.crt")
	// -x leaves the host's clock alone.
	start(t, exec.Command(repositoryPath(t, "bin/chronyd"), "-d", "-x", "-u", "root", "local stratum 3", "allow", "cmdport 0",
		"bindcmdaddress /", "pidfile "+filepath.Join(s.dir, "chronyd.pid")))
	web, syslog := s.listen("80"), s.listen("514")
	go func() { _ = http.Serve(web, http.FileServer(http.Dir(filepath.Join(s.dir, "web")))) }()
	s.syslog = newTranscript(t, "syslog.log")
	go func() {
		for {
			connection, err := syslog.Accept()
			if err != nil {
				return
			}
			go func() { _, _ = io.Copy(s.syslog, connection) }()
		}
	}()
	return s
}

func (s *site) listen(port string) net.Listener {
	listener, err := net.Listen("tcp", net.JoinHostPort(serverAddress, port))
	rig.Check(s.t, err)
	s.t.Cleanup(func() { _ = listener.Close() })
	return listener
}

func (s *site) shell(commands string) string {
	s.t.Helper()
	return shell(s.t, s.dir, commands)
}

func (s *site) find(pattern, text string) string {
	s.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		s.t.Errorf("there is no %q in:\n%s", pattern, text)
		return ""
	}
	return found[1]
}

// buildImage builds into the folder "image", and returns the version.
func (s *site) buildImage(programs string) string {
	said := s.shell("IMAGE_KEYS=keys IMAGE_PROGRAMS=" + programs + " " + repositoryPath(s.t, "appliance/image/build") + " image")
	return s.find(`The image (\S+) is`, said)
}

// start types a command line in a new terminal of a person.
func (s *site) start(person, line string) *rig.Terminal {
	c := exec.Command("bash", "-o", "pipefail", "-c", line)
	c.Dir = filepath.Join(s.dir, person)
	c.Env = []string{"HOME=" + c.Dir, "TERM=dumb", "PATH=" + s.programs + ":" + os.Getenv("PATH")}
	const passphrase = "a long enough passphrase"
	answers := map[string]string{
		"New passphrase": passphrase, "The same again": passphrase, "Passphrase of": passphrase, "PIN of the safe": passphrase,
		"Do you sign": "yes", "Kind of safe": "software", "State key of the safe": s.stateKey,
	}
	return rig.StartInTerminal(s.t, c, func(prompt string) (string, bool) {
		if word := confirmation.FindStringSubmatch(prompt); word != nil {
			return word[1], true
		}
		for beginning, answer := range answers {
			if strings.HasPrefix(prompt, beginning) && promptEnd.MatchString(prompt) {
				return answer, true
			}
		}
		return "", false
	})
}

var (
	promptEnd    = regexp.MustCompile(`[:?] $`)
	confirmation = regexp.MustCompile(`^Type (\S+) to continue: $`)
)

func (s *site) do(person, line string) string {
	s.t.Helper()
	return s.finish(s.start(person, line))
}

// finish lets the test go on after a failure, because another run takes long.
func (s *site) finish(terminal *rig.Terminal) string {
	s.t.Helper()
	if err := terminal.Wait(); err != nil {
		s.t.Error(err)
	}
	return terminal.Shown()
}

// propose has alice run a command, and returns the one with which others approve it.
func (s *site) propose(line string) string {
	s.t.Helper()
	return s.find("Others run `(strongroom proposal approve \\w+)`", s.do("alice", line))
}

func (s *site) doApproved(line string) { s.do("bob", s.propose(line)) }

// startOtherNode runs a node as a process with a TPM of its own, and returns its pairing code.
func (s *site) startOtherNode(id string, port int) string {
	dir := filepath.Join(s.dir, id)
	rig.Check(s.t, os.Mkdir(dir, 0o700))
	rig.Write(s.t, filepath.Join(dir, "node.toml"), fmt.Sprintf(`node = { id = %q, data_dir = "%s/data" }
module = { kind = "tpm", approval_key = "%[2]s/approval.pub", path = %q }
api.listen = "%s:%d"
cluster.listen = "%[4]s:%[6]d"
`, id, dir, swtpm.New(s.t).Path, serverAddress, port, port+1))
	return s.start(id, "strongroom pair --config node.toml && exec strongroom serve --config node.toml 2>"+resultPath(s.t, id+".log")).AwaitCode("srnode1")
}

const fobSeed = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"

func (s *site) enrolKeyFob() {
	s.do("alice", "strongroom client key web-1 --authority .config/strongroom/alice/authority.pem >web-1.pub")
	s.doApproved("strongroom client admit --role frontend --tenant acme --name web-1 --public-key web-1.pub")
	s.doApproved("strongroom policy set acme allow_import=true")
	const asFrontEnd = " --credentials web-1 --nodes " + serverAddress + ":7400"
	s.do("alice", "strongroom account create dora"+asFrontEnd)
	s.do("alice", "echo 'otpauth://hotp/dora?counter=0&secret="+fobSeed+"' >fob.txt; strongroom account import fob.txt --account dora"+asFrontEnd)
}

// expectCodeAccepted asks only the machine. An emulated one can miss a health check, so it may need another code.
func (s *site) expectCodeAccepted(address string) {
	s.t.Helper()
	var err error
	for range 3 {
		s.machine.typeLines("")
		s.machine.awaitReady()
		terminal := s.start("alice", fmt.Sprintf("oathtool -b -c %d %s | strongroom account verify dora --credentials web-1 --nodes %s:7300",
			s.counter, fobSeed, address))
		s.counter++
		if err = terminal.Wait(); err == nil {
			s.t.Logf("the node at %s says: %s", address, s.find(`(accepted)`, terminal.Shown()))
			return
		}
		s.t.Log(err)
	}
	s.t.Error("the machine accepts no code")
}

// saveScreenshot saves the screen, not the serial console.
func (s *site) saveScreenshot(name string) {
	monitor, err := net.Dial("unix", filepath.Join(s.machine.dir, "monitor"))
	rig.Check(s.t, err)
	defer monitor.Close()
	fmt.Fprintf(monitor, "screendump %s -f png\n", resultPath(s.t, name))
	await(s.t, func() error { _, err := os.Stat(resultPath(s.t, name)); return err })
}
