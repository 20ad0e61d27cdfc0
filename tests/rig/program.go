package rig

import (
	"context"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/need"
)

// Program runs beside a test, until the test ends.
type Program struct {
	t       testing.TB
	command *exec.Cmd
	log     string
	stop    context.CancelFunc
	ended   chan struct{}
}

// Start starts a program. The name strongroom stands for the one that is tested.
func Start(t testing.TB, name string, arguments ...string) *Program {
	t.Helper()
	if name == "strongroom" {
		name = Binary(t)
	}
	ctx, stop := context.WithCancel(context.Background())
	c := exec.CommandContext(ctx, name, arguments...)
	c.Cancel, c.WaitDelay = func() error { return c.Process.Signal(syscall.SIGTERM) }, Patience
	p := &Program{t, c, filepath.Join(t.TempDir(), "log"), stop, make(chan struct{})}
	log, err := os.Create(p.log)
	Check(t, err)
	defer log.Close()
	c.Stdout, c.Stderr = log, log
	Check(t, c.Start())
	go func() {
		_ = c.Wait() // Stop says how it ended
		close(p.ended)
	}()
	t.Cleanup(func() {
		if code := p.Stop(); code > 0 && filepath.Base(name) == "strongroom" {
			t.Errorf("%v ended with code %d", arguments, code)
		}
		if said := p.Said(); t.Failed() {
			t.Logf("%s said:\n%s", name, said[max(0, len(said)-3000):])
		}
	})
	return p
}

// Binary is the path of the program that is tested.
func Binary(t testing.TB) string {
	t.Helper()
	path, err := firmwaresim.TestBinary(t.Context())
	Check(t, err)
	return path
}

// HasRaceDetector reports whether Binary was built with it. Then the program is ten times as slow, and needs several times the memory.
func HasRaceDetector(t testing.TB) bool {
	t.Helper()
	build, err := buildinfo.ReadFile(Binary(t))
	Check(t, err)
	return slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// PID is the id of its process.
func (p *Program) PID() int { return p.command.Process.Pid }

// Stop ends it with SIGTERM, and returns its exit code.
func (p *Program) Stop() int {
	p.stop()
	<-p.ended
	return p.command.ProcessState.ExitCode()
}

// Kill ends it with SIGKILL.
func (p *Program) Kill() {
	_ = p.command.Process.Kill()
	<-p.ended
}

// Pause makes it hang until Resume. It waits until all threads have stopped: after SIGSTOP is sent, some can still
// answer a request.
func (p *Program) Pause() {
	p.t.Helper()
	Check(p.t, p.command.Process.Signal(syscall.SIGSTOP))
	Check(p.t, unix.Waitid(unix.P_PID, p.PID(), nil, unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil))
}

// Resume ends a Pause.
func (p *Program) Resume() {
	_ = p.command.Process.Signal(syscall.SIGCONT) // it may have ended with the test
}

// Said is all that it has printed.
func (p *Program) Said() string {
	said, _ := os.ReadFile(p.log)
	return string(said)
}

// Await waits until it has printed something, and returns the last group of the pattern.
func (p *Program) Await(pattern string) (group string) {
	p.t.Helper()
	Eventually(p.t, func(context.Context) error {
		if found := regexp.MustCompile(pattern).FindStringSubmatch(p.Said()); found != nil {
			group = found[len(found)-1]
			return nil
		}
		select {
		case <-p.ended:
			p.t.Fatalf("%s has ended%s", p.command.Path, installAdvice) // it may be an interpreter that lacks a module
		default:
		}
		return fmt.Errorf("%s doesn't say %q", p.command.Path, pattern)
	})
	return group
}

// Write writes a file that only its owner can read, and returns its path.
func Write(t testing.TB, path, text string) string {
	t.Helper()
	Check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// ClientConfig writes the configuration of a client or a connector, with more lines. The file "secret" beside it has Secret.
func (r *Rack) ClientConfig(t testing.TB, c firmwaresim.Credentials, more string) (path string) {
	t.Helper()
	var nodes []string
	for _, c := range r.Chassis {
		nodes = append(nodes, fmt.Sprintf("%q", c.APIAddr()))
	}
	dir := t.TempDir()
	Write(t, dir+"/secret", Secret+"\n")
	return Write(t, dir+"/client.toml", fmt.Sprintf("nodes = [%s]\ncredentials = %q\n%s\n", strings.Join(nodes, ", "), c.Dir, more))
}

// Secret is what other software shares with the connectors of tests.
const Secret = "a-secret-between-gateway-and-server"

// Connect runs a connector for the tenant on a free port, and returns its address.
func (x *Tenant) Connect(name, settings string) string {
	x.t.Helper()
	credentials, err := x.Rack.IssueClient(Deadline(x.t, Patience), "verifier", x.Name, name)
	Check(x.t, err)
	config := x.Rack.ClientConfig(x.t, credentials, "listen = \"127.0.0.1:0\"\n"+settings)
	return Start(x.t, "strongroom", "connect", name, "--config", config).Await(`address="?([0-9.:]+)"?\n`)
}

// FreeAddress is a loopback address on which nobody listens.
func FreeAddress(t testing.TB) string {
	t.Helper()
	ports, err := firmwaresim.ChoosePorts(1)
	Check(t, err)
	return fmt.Sprint("127.0.0.1:", ports[0])
}

// Shell runs commands that have to succeed, and returns what they printed.
func Shell(t testing.TB, dir, commands string) string {
	t.Helper()
	c := exec.CommandContext(t.Context(), "bash", "-e", "-o", "pipefail", "-c", commands)
	c.Dir = dir
	out, err := c.CombinedOutput()
	if err != nil {
		need.SkipIfNotFound(t, string(out))
		t.Fatalf("%s: %v\n%s%s", commands, err, out, adviceFor(err))
	}
	return string(out)
}
