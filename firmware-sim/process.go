package firmwaresim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// process is a running node.
type process struct {
	cmd    *exec.Cmd
	done   chan struct{} // closed when it has ended
	err    error         // how it ended; once done is closed
	paused bool          // guarded by its chassis
}

// launcher starts children on one thread that lives as long as the process: the kernel sends the signal of Pdeathsig
// when the thread that forked ends, and Go's threads may end before the process does.
var launcher = sync.OnceValue(func() chan<- func() {
	work := make(chan func())
	go func() {
		runtime.LockOSThread()
		for f := range work {
			f()
		}
	}()
	return work
})

// startProcess starts a program that ends with this process, in a process group of its own, so that a Ctrl-C on the terminal
// reaches it only through us, with its output at the end of a file, and env besides our environment.
func startProcess(binary, logFile string, env []string, args ...string) (*process, error) {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("opening the log: %w", err)
	}
	defer log.Close()
	p := &process{cmd: exec.Command(binary, args...), done: make(chan struct{})}
	p.cmd.Env = append(childEnv(), env...)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	started := make(chan error)
	launcher() <- func() { started <- p.cmd.Start() }
	if err := <-started; err != nil {
		return nil, err
	}
	go func() {
		p.err = p.cmd.Wait()
		// A helper of its own that is still there ends with it.
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
		close(p.done)
	}()
	return p, nil
}

func (p *process) signalGroup(s syscall.Signal) error {
	err := syscall.Kill(-p.cmd.Process.Pid, s)
	if errors.Is(err, syscall.ESRCH) {
		return nil // it has just ended
	}
	return err
}

func (p *process) hasExited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// childEnv is our environment without what would point a node at somebody else's hardware or supervisor.
func childEnv() []string {
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains([]string{
			"SOFTHSM2_CONF", "CREDENTIALS_DIRECTORY", "NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID",
		}, name)
	})
}

// Run runs the strongroom program and returns what it wrote to stdout. An error has what it wrote to stderr.
func (r *Rack) Run(ctx context.Context, stdin string, args ...string) (string, error) {
	var stdout bytes.Buffer
	err := r.runTo(ctx, stdin, &stdout, args...)
	return stdout.String(), err
}

// runTo is Run for a caller who reads stdout while the program runs.
func (r *Rack) runTo(ctx context.Context, stdin string, stdout io.Writer, args ...string) error {
	command := exec.CommandContext(ctx, r.binary, args...)
	command.Env = childEnv()
	command.Stdin = strings.NewReader(stdin)
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
	command.WaitDelay = time.Second
	var stderr bytes.Buffer
	command.Stdout, command.Stderr = stdout, &stderr
	started := make(chan error)
	launcher() <- func() { started <- command.Start() }
	err := <-started
	if err == nil {
		err = command.Wait()
	}
	if err != nil {
		return fmt.Errorf("strongroom %s: %w: %s", args[0], errors.Join(err, ctx.Err()), strings.TrimSpace(stderr.String()))
	}
	return nil
}

// Serve starts the strongroom program with its output in a file, and waits until it listens at an address.
func (r *Rack) Serve(ctx context.Context, address, logFile string, args ...string) (stop func(), err error) {
	return Server{Program: r.binary, Args: args, Address: address, LogFile: logFile}.Start(ctx)
}

// Server is a program that listens at a TCP address.
type Server struct {
	Program string
	Args    []string
	Address string
	LogFile string // gets its output
}

// Start starts the program, and waits until it listens. It ends with this process at the latest.
func (s Server) Start(ctx context.Context) (stop func(), err error) {
	p, err := startProcess(s.Program, s.LogFile, nil, s.Args...)
	if err != nil {
		return nil, err
	}
	stop = func() {
		if !p.hasExited() {
			_ = p.signalGroup(syscall.SIGKILL)
		}
		<-p.done
	}
	for tick := time.Tick(20 * time.Millisecond); !p.hasExited() && ctx.Err() == nil; <-tick {
		if conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.Address); err == nil {
			_ = conn.Close()
			return stop, nil
		}
	}
	stop()
	return nil, fmt.Errorf("nothing listens at %s; %s says why", s.Address, s.LogFile)
}

// RunAs runs a command of a client, with credentials and all nodes.
func (r *Rack) RunAs(ctx context.Context, c Credentials, stdin string, args ...string) (string, error) {
	return r.Run(ctx, stdin, append(args, "--nodes", strings.Join(apiAddresses(r.Chassis), ","), "--credentials", c.Dir)...)
}
