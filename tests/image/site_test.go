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

	"github.com/rclone/gofakes3/s3mem"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/rig"
)

// The test's network namespace has this address, those of the machines, and no way out.
const (
	serverAddress = "198.51.100.1" // NTP, syslog, the web server, the bucket, and nodes that are processes
	updateURL     = "http://" + serverAddress
)

// site is a team with its servers.
type site struct {
	t        *testing.T
	dir      string // has the image's keys, the web server's folder, and a home for each operator
	source   string // the folder with the image's scripts and files
	programs string
	machine  *machine // the one that a test damages
	syslog   *transcript
	bucket   *s3mem.Backend
	stopTime func() // ends the time server
	stateKey string // of the safe
	counter  int    // of the key fob
}

func repositoryPath(t *testing.T, name string) string {
	path, err := filepath.Abs("../../" + name)
	rig.Check(t, err)
	return path
}

func programsFolder(t *testing.T) string {
	return cmp.Or(os.Getenv("IMAGE_PROGRAMS"), repositoryPath(t, "bin/image-programs"))
}

// resultPath is where logs and screenshots stay after the test.
func resultPath(t *testing.T, name string) string {
	return repositoryPath(t, filepath.Join("bin/image-test", t.Name(), name))
}

func newSite(t *testing.T) *site {
	own, _ := os.Readlink("/proc/self/ns/net")
	if parent, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", os.Getppid())); err != nil || own == parent {
		t.Fatal("this test needs a network namespace of its own: run `make image-test`")
	}
	s := &site{t: t, dir: t.TempDir(), source: repositoryPath(t, "appliance/image"), programs: programsFolder(t)}
	rig.Check(t, os.RemoveAll(resultPath(t, "")))
	s.shell("ip link set lo up; mkdir -p web keys alice bob carol " + resultPath(t, ""))
	s.shell("ip address replace " + serverAddress + " dev lo")
	s.shell("openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=ACME -keyout keys/image.key -out keys/image.crt")
	s.startTime()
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

// startTime starts the time server. With -x, it leaves the host's clock alone.
func (s *site) startTime() {
	s.stopTime = start(s.t, exec.Command(repositoryPath(s.t, "bin/chronyd"), "-d", "-x", "-u", "root", "local stratum 3",
		"allow", "cmdport 0", "bindcmdaddress /", "pidfile "+filepath.Join(s.t.TempDir(), "chronyd.pid")))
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
	said := s.shell("IMAGE_KEYS=keys IMAGE_PROGRAMS=" + programs + " " + s.source + "/build image")
	return s.find(`The image (\S+) is`, said)
}

// start types a command line in a new terminal of a person.
func (s *site) start(person, line string) *rig.Terminal {
	c := exec.Command("bash", "-o", "pipefail", "-c", line)
	c.Dir = filepath.Join(s.dir, person)
	c.Env = []string{"HOME=" + c.Dir, "TERM=dumb", "PATH=" + s.programs + ":" + os.Getenv("PATH")}
	const passphrase = "a long enough passphrase"
	answers := map[string]string{
		"New passphrase": passphrase, "The same again": passphrase, "Passphrase of": passphrase,
		"Do you sign": "yes", "Kind of safe": "software", "State key of the safe": s.stateKey,
		"Enter passphrase": passphrase, // of ssh-keygen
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

// patiently is for commands that ask emulated machines, which can need seconds for a TLS handshake.
const patiently = " --timeout 2m"

// propose has alice run a command, and returns the one with which others approve it.
func (s *site) propose(line string) string {
	s.t.Helper()
	return s.find("Others run `(strongroom proposal approve \\w+)`", s.do("alice", line+patiently))
}

func (s *site) doApproved(line string) { s.do("bob", s.propose(line)+patiently) }

// startOtherNode runs a node as a process with a TPM of its own, and returns its pairing code.
func (s *site) startOtherNode(id string, port int) string {
	dir := filepath.Join(s.dir, id)
	rig.Check(s.t, os.Mkdir(dir, 0o700))
	rig.Write(s.t, filepath.Join(dir, "pin"), "a long enough PIN of "+id)
	rig.Write(s.t, filepath.Join(dir, "node.toml"), fmt.Sprintf(`node = { id = %q, data_dir = "%s/data" }
module = { kind = "tpm", approval_key = "%[2]s/approval.pub", pin_file = "%[2]s/pin", path = %q }
api.listen = "%s:%d"
cluster.listen = "%[4]s:%[6]d"
api.metrics_listen = "%[4]s:%[7]d"
`, id, dir, swtpm.New(s.t).Path, serverAddress, port, port+1, port+2))
	return s.start(id, "strongroom pair --config node.toml && "+s.serveCommand(id)).AwaitCode("srnode1")
}

func (s *site) serveCommand(id string) string {
	return "echo $$ >pid && exec strongroom serve --config node.toml 2>>" + resultPath(s.t, id+".log")
}

// restartOtherNode starts a node that is a process again, with the site's present programs.
func (s *site) restartOtherNode(id string) {
	s.stopOtherNode(id)
	s.resumeOtherNode(id)
}

func (s *site) stopOtherNode(id string) { s.do(id, "kill $(<pid) && tail -f --pid $(<pid) /dev/null") }

func (s *site) resumeOtherNode(id string) {
	s.start(id, s.serveCommand(id))
	await(s.t, func() error { return s.start(id, "strongroom health --config node.toml").Wait() })
}

// bootMachine starts a new machine from the image that was built last.
func (s *site) bootMachine(number int, credentials ...string) *machine {
	m := newMachine(s.t, number, filepath.Join(s.dir, "image/strongroom.raw"))
	m.powerOn(append(firstSettings(m), credentials...)...)
	return m
}

// bootThreeMachines raises the heartbeat, as troubleshooting.md advises. Three emulated processors that share two
// cores often stand still for more than a second, and the nodes would hold one election after the other.
func (s *site) bootThreeMachines(credentials ...string) (machines []*machine) {
	credentials = append(credentials, credential("strongroom.heartbeat", "6"))
	for i := range 3 {
		machines = append(machines, s.bootMachine(i+1, credentials...))
	}
	return machines
}

// createCluster takes six commands, from the nodes' pairing codes on.
func (s *site) createCluster(codes []string, machines ...*machine) {
	s.do("alice", "strongroom operators key alice")
	for _, name := range []string{"bob", "carol"} {
		codes = append(codes, s.find(`(sroperator1-\S+)`, s.do(name, "strongroom operators key "+name)))
	}
	creating := s.start("alice", "strongroom cluster create --safe ~/safe --trust-domain strongroom.example "+strings.Join(codes, " "))
	connect := "strongroom cluster connect " + creating.AwaitCode("srcluster1")
	signing := s.start("bob", connect)
	for _, m := range machines {
		m.awaitReady()
	}
	s.t.Log(s.finish(creating))
	s.finish(signing)
	s.do("carol", connect)
	s.stateKey = s.find(`(?m)^ +((?:[A-Z2-7]{5}-)+[A-Z2-7]+)$`, creating.Shown())
}

const fobSeed = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"

func (s *site) enrolKeyFob(node string) {
	s.do("alice", "strongroom client key web-1 --authority .config/strongroom/alice/authority.pem >web-1.pub")
	s.doApproved("strongroom client admit --role frontend --tenant acme --name web-1 --public-key web-1.pub")
	s.doApproved("strongroom policy set acme allow_import=true")
	asFrontEnd := " --credentials web-1 --nodes " + node + patiently
	s.do("alice", "strongroom account create dora"+asFrontEnd)
	s.do("alice", "echo 'otpauth://hotp/dora?counter=0&secret="+fobSeed+"' >fob.txt; strongroom account import fob.txt --account dora"+asFrontEnd)
}

// expectCodeAccepted asks only the machine. An emulated one can miss a health check, so it may need another code.
func (s *site) expectCodeAccepted(m *machine, host int) {
	s.t.Helper()
	address := m.address(host)
	var err error
	for range 3 {
		m.typeLines("")
		m.awaitReady()
		terminal := s.start("alice", fmt.Sprintf("oathtool -b -c %d %s | strongroom account verify dora --credentials web-1 --nodes %s:7300",
			s.counter, fobSeed, address)+patiently)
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
	s.machine.monitor("screendump " + resultPath(s.t, name) + " -f png")
}
