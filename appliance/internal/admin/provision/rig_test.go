//go:build e2e

package provision_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

// hardware is what a team has: the modules of its servers, and its safe.
type hardware string

const (
	tpmSafe      hardware = "tpm"
	softwareSafe hardware = "software"
	tokens       hardware = "tokens"
)

const (
	passphrase = "purple-otter-lantern-47" // also the PIN of a token's security officer
	userPIN    = "the PIN of a module"
)

// process is a run of the program. Its output goes to a file.
type process struct {
	t     *testing.T
	cmd   *exec.Cmd
	log   string
	ended chan struct{}
}

// bareEnv returns the environment of a user who has set nothing. It keeps GORACE, which says where a program reports
// a race: the exit code of a killed node doesn't show one. And it keeps GOGC, which only saves time.
func bareEnv(home string) []string {
	return append(rig.ClockEnv(),
		"PATH="+os.Getenv("PATH"), "HOME="+home, "GORACE="+os.Getenv("GORACE"), "GOGC="+os.Getenv("GOGC"))
}

// start runs the program with a folder as its home, its working folder and its place for temporary files.
func start(t *testing.T, home, stdin string, env []string, program string, args ...string) *process {
	log, err := os.CreateTemp(t.TempDir(), "log")
	rig.Check(t, err)
	defer log.Close()
	p := &process{t: t, cmd: exec.Command(program, args...), log: log.Name(), ended: make(chan struct{})}
	p.cmd.Dir, p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = home, strings.NewReader(stdin), log, log
	p.cmd.Env = append(bareEnv(home), "TMPDIR="+home, "SOFTHSM2_CONF="+home+"/softhsm2.conf")
	p.cmd.Env = append(p.cmd.Env, env...)
	rig.Check(t, p.cmd.Start())
	go func() {
		_ = p.cmd.Wait() // exitCode has it
		close(p.ended)
	}()
	t.Cleanup(func() {
		if p.stop(syscall.SIGKILL); t.Failed() && p.said() != "" {
			said := p.said()
			t.Logf("%.60s in %s said:\n%s", strings.Join(args, " "), filepath.Base(home), said[max(0, len(said)-1200):])
		}
	})
	return p
}

func (p *process) said() string {
	said, _ := os.ReadFile(p.log)
	return string(said)
}

func (p *process) stop(signal syscall.Signal) {
	_ = p.cmd.Process.Signal(signal) // it may have ended
	<-p.ended
}

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// exitCode waits for the end. It is -1 after a failpoint.
func (p *process) exitCode() int {
	p.t.Helper()
	select {
	case <-p.ended:
	case <-rig.Deadline(p.t, 3*rig.Patience).Done():
		p.t.Fatalf("%v doesn't end", p.cmd.Args[1:3])
	}
	return p.cmd.ProcessState.ExitCode()
}

// find waits until the output matches a pattern, and returns the match. It is empty if the process has ended without one.
func (p *process) find(pattern string) (match string) {
	p.t.Helper()
	rig.Eventually(p.t, func(context.Context) error {
		hasEnded := p.hasEnded()
		if match = regexp.MustCompile(pattern).FindString(p.said()); match != "" || hasEnded {
			return nil
		}
		return fmt.Errorf("%v doesn't say %q", p.cmd.Args[1:3], pattern)
	})
	return match
}

func (p *process) succeeds() string {
	p.t.Helper()
	if code := p.exitCode(); code != 0 {
		p.t.Fatalf("%v has ended with %d", p.cmd.Args[1:3], code)
	}
	return p.said()
}

// showsStatus is succeeds for `cluster status`, which exits with 6 until a cluster has a backup.
func (p *process) showsStatus() string {
	p.t.Helper()
	if code := p.exitCode(); code != 0 && code != exit.Problems {
		p.t.Fatalf("cluster status has ended with %d", code)
	}
	return p.said()
}

func (p *process) fails(pattern string) {
	p.t.Helper()
	if code := p.exitCode(); code <= 0 || !regexp.MustCompile(pattern).MatchString(p.said()) {
		p.t.Fatalf("%v has ended with %d, and must fail with %q", p.cmd.Args[1:3], code, pattern)
	}
}

// newHome makes a folder whose path is short enough for sockets.
func newHome(t *testing.T, name string) string {
	dir, err := os.MkdirTemp("", name+"-")
	rig.Check(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// makeToken makes the only SoftHSM token of a machine.
func makeToken(t *testing.T, home string) {
	rig.Check(t, os.Mkdir(home+"/tokens", 0o700))
	rig.Write(t, home+"/softhsm2.conf", "directories.tokendir = "+home+"/tokens\nlog.level = ERROR\n"+pkcs11.SoftHSMMechanisms)
	start(t, home, "", nil, "softhsm2-util", "--init-token", "--free", "--label", "token", "--pin", userPIN, "--so-pin", passphrase).succeeds()
}

// server is a machine with one module.
type server struct {
	t            *testing.T
	id, home     string
	api, cluster string
	tpm          *swtpm.TPM // nil: it has a token
	program      string
	env          []string
	mu           sync.Mutex
	process      *process // pair, and then serve
	crashes      []string // failpoints that are still to come
	isHalted     bool
}

func newServer(t *testing.T, h hardware, id string) *server {
	s := &server{t: t, id: id, home: newHome(t, id), api: rig.FreeAddress(t), cluster: rig.FreeAddress(t), program: rig.Binary(t)}
	if h == tokens {
		makeToken(t, s.home)
	} else {
		s.tpm = swtpm.New(t)
	}
	rig.Write(t, s.home+"/pin", userPIN+"\n")
	s.writeConfig("")
	t.Cleanup(s.halt)
	return s
}

// writeConfig takes more lines for the table [cluster].
func (s *server) writeConfig(more string) {
	module := fmt.Sprintf("path = \"/usr/lib/softhsm/libsofthsm2.so\"\ntoken_label = \"token\"\nsofthsm2_conf = \"%s/softhsm2.conf\"", s.home)
	if s.tpm != nil {
		module = fmt.Sprintf("kind = \"tpm\"\npath = %q\napproval_key = \"%s/approval.pub\"", s.tpm.Path, s.home)
	}
	rig.Write(s.t, s.home+"/node.toml", fmt.Sprintf("[node]\nid = %q\ndata_dir = \"%s/data\"\n[cluster]\nlisten = %q\n%s\n[api]\nlisten = %q\n"+
		"[module]\npin_file = \"%[2]s/pin\"\n%[6]s\n", s.id, s.home, s.cluster, more, s.api, module))
}

func (s *server) run(stdin string, args ...string) *process {
	return start(s.t, s.home, stdin, s.env, s.program, append(args, "--config", s.home+"/node.toml")...)
}

// readTPM returns all that the server's TPM keeps without power.
func (s *server) readTPM() []byte {
	memory, err := os.ReadFile(filepath.Join(filepath.Dir(s.tpm.Path), "tpm2-00.permall"))
	rig.Check(s.t, err)
	return memory
}

// pair does what `setup --pair` does, and returns the code. After each of the server's crashes, it runs the command again.
func (s *server) pair(flags ...string) string {
	s.t.Helper()
	s.halt()
	s.mu.Lock()
	s.isHalted = false
	p := s.startPairing(flags)
	s.mu.Unlock()
	go s.supervise(p)
	code := p.find(`srnode1-\w+\n`)
	if code == "" {
		s.t.Fatalf("%s shows no pairing code", s.id)
	}
	return strings.TrimSpace(code)
}

func (s *server) startPairing(flags []string) *process {
	env := slices.Clone(s.env)
	if len(s.crashes) > 0 {
		env = append(env, "STRONGROOM_FAILPOINT="+s.crashes[0])
	}
	s.process = start(s.t, s.home, "", env, s.program, append([]string{"pair", "--config", s.home + "/node.toml"}, flags...)...)
	return s.process
}

func (s *server) supervise(p *process) {
	for p != nil {
		<-p.ended
		s.mu.Lock()
		switch code := p.cmd.ProcessState.ExitCode(); {
		case s.isHalted || s.process != p || code > 0:
			p = nil
		case code == 0:
			s.process, p = s.run("", "serve"), nil
		default:
			s.crashes = s.crashes[min(1, len(s.crashes)):]
			p = s.startPairing(nil)
		}
		s.mu.Unlock()
	}
}

func (s *server) current() *process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.process
}

// halt is Ctrl-C, or the end of the service.
func (s *server) halt() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isHalted = true; s.process != nil {
		s.process.stop(syscall.SIGTERM) // in a background job, a program that has just started ignores SIGINT
	}
}

func (s *server) checkHasCrashedEverywhere() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.crashes) > 0 {
		s.t.Errorf("%s never came to %v", s.id, s.crashes)
	}
}

// person is an operator with a machine of their own.
type person struct {
	t          *testing.T
	home, code string
	env        []string
}

func newPerson(t *testing.T, name string) *person {
	p := &person{t: t, home: newHome(t, name)}
	p.code = regexp.MustCompile(`sroperator1-\w+`).FindString(p.run("", "operators", "key", name, "--no-passphrase").succeeds())
	return p
}

// run is a job of this person. One that makes or copies a safe has both the safe and its secrets.
func (p *person) run(stdin string, args ...string) *process {
	command := strings.Join(args[:min(2, len(args))], " ")
	if command == "cluster create" || command == "key copy" {
		args = append(slices.Clone(args), "--single-custodian", "--secrets-dir", p.t.TempDir()) // for a new state key
	}
	return p.runAsGiven(stdin, args...)
}

// findStateKey returns the state key that a command has written, or "".
func findStateKey(said string) string {
	path := regexp.MustCompile(`is in (\S+/state-key\S*)\. Keep`).FindStringSubmatch(said)
	if path == nil {
		return ""
	}
	key, _ := os.ReadFile(path[1])
	return strings.TrimSpace(string(key))
}

func (p *person) runAsGiven(stdin string, args ...string) *process {
	return start(p.t, p.home, stdin, p.env, rig.Binary(p.t), args...)
}

// team has three operators. Alice has the safe.
type team struct {
	t                 *testing.T
	hardware          hardware
	alice, bob, carol *person
	laptop            *swtpm.TPM // alice's
	stateKey          string
	servers           []*server
	codes             []string
}

func newTeam(t *testing.T, h hardware) *team {
	x := &team{t: t, hardware: h, alice: newPerson(t, "alice"), bob: newPerson(t, "bob"), carol: newPerson(t, "carol")}
	switch h {
	case tpmSafe:
		x.laptop = swtpm.New(t)
	case tokens:
		makeToken(t, x.alice.home)
	}
	return x
}

// buyServers destroys the team's servers, and gives it new ones.
func (x *team) buyServers(ids ...string) {
	for _, s := range x.servers {
		if s.halt(); s.tpm != nil {
			s.tpm.PullPower(x.t)
		}
		rig.Check(x.t, os.RemoveAll(s.home))
	}
	x.servers = nil
	for _, id := range ids {
		x.servers = append(x.servers, newServer(x.t, x.hardware, id))
	}
}

func (x *team) pairServers() {
	x.codes = nil
	for _, s := range x.servers {
		x.codes = append(x.codes, s.pair())
	}
}

// safeAnswers are what alice types for a command that opens the safe.
func (x *team) safeAnswers() string {
	_, missing := os.Stat(x.alice.home + "/safe/safe.toml")
	switch isNew := errors.Is(missing, os.ErrNotExist); {
	case isNew && x.hardware == tokens:
		return "1\n" + userPIN + "\n" + passphrase + "\n"
	case isNew:
		return string(x.hardware) + "\n" + passphrase + "\n"
	case x.hardware == softwareSafe:
		return x.stateKey + "\n" + passphrase + "\n"
	}
	return passphrase + "\n"
}

func (x *team) startCreation(more ...string) *process {
	args := slices.Concat([]string{"cluster", "create", "--safe", "safe", "--trust-domain", "bank.example", "--yes"}, x.codes, []string{x.bob.code, x.carol.code})
	if x.laptop != nil {
		args = append(args, "--safe-tpm", x.laptop.Path)
	}
	return x.alice.run(x.safeAnswers(), append(args, more...)...)
}

// createCluster is for tests of what comes after the creation. Alice brings her own approval key, with one round of
// bcrypt. The program's key has 16 rounds, which each later ceremony would spend again.
func (x *team) createCluster() {
	x.t.Helper()
	if x.hardware != tokens {
		rig.Shell(x.t, x.alice.home, "mkdir -m 700 safe; ssh-keygen -q -t ecdsa -a 1 -f safe/approval -N "+passphrase)
	}
	x.finish(x.startCreation(), x.bob)
}

func (x *team) startRestore() *process {
	return x.alice.run(x.safeAnswers(), append([]string{"cluster", "restore", "--safe", "safe", "--backup", "monday.backup", "--yes"}, x.codes...)...)
}

// awaitCode returns the cluster's code, or nothing if the command has ended without one. Alice writes the state key down.
func (x *team) awaitCode(command *process) string {
	code := strings.TrimSpace(command.find(`srcluster1-\w+\n`))
	if key := findStateKey(command.said()); key != "" {
		x.stateKey = key
	}
	return code
}

// finish has a second operator sign what a command asks for, and returns the cluster's code.
func (x *team) finish(command *process, second *person) string {
	x.t.Helper()
	code := x.awaitCode(command)
	if code == "" {
		x.t.Fatal("the command shows no code of the cluster")
	}
	connecting := second.run("", "cluster", "connect", "--yes", code)
	command.succeeds()
	connecting.succeeds()
	return code
}

// approve has alice propose and sign something, and another operator approve it.
func (x *team) approve(second *person, args ...string) {
	x.t.Helper()
	said := x.alice.run(x.safeAnswers(), append(args, "--yes")...).succeeds()
	second.run("", "proposal", "approve", "--yes", regexp.MustCompile(`proposal approve (\w+)`).FindStringSubmatch(said)[1]).succeeds()
}

func (x *team) holdCeremony() { x.alice.run(x.safeAnswers(), "ceremony", "--safe", "safe").succeeds() }

// awaitVoters returns the status when so many nodes vote, and are ready.
func (x *team) awaitVoters(voters int) (status string) {
	x.t.Helper()
	rig.Eventually(x.t, func(context.Context) error {
		p := x.alice.run("", "cluster", "status")
		p.exitCode()
		if status = p.said(); len(regexp.MustCompile(` (leader|voter) .* yes +ready `).FindAllString(status, -1)) != voters {
			return fmt.Errorf("not %d voters:\n%s", voters, status)
		}
		return nil
	})
	return status
}
