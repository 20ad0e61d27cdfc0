package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/process"
)

func newRunModule(t *terminal) *cobra.Command {
	var path string
	var inherited bool
	c := &cobra.Command{
		Use:   "run",
		Short: "Run the hardware module of this node in a process of its own",
		Long: `Opens the module, and answers the node on the Unix socket module.socket. Only this process has the PIN, and it
can't open connections or start programs.

You need this command only to give the module a user of its own. Otherwise strongroom serve starts it. The package runs
it as the service strongroom-module.`,
		Example: "  strongroom module run --config n1.toml",
		RunE: func(c *cobra.Command, _ []string) error {
			cfg, err := config.Load(path)
			if err != nil {
				return &exitError{exitConfig, err}
			}
			log := newLogger(cfg, t.err).Named("module")
			if inherited {
				// The node ends this process by hanging up. A signal to both must not end the module first.
				return runInherited(context.WithoutCancel(c.Context()), cfg)
			}
			err = listenModule(c.Context(), cfg, log)
			if errors.Is(err, hsm.ErrPIN) || errors.Is(err, hsm.ErrUnfit) {
				err = &exitError{exitConfig, errors.New(explain(err))}
			}
			return err
		},
	}
	configFlag(c, &path)
	c.Flags().BoolVar(&inherited, "inherited", false, "Answer on file descriptor 3")
	_ = c.Flags().MarkHidden("inherited")
	return c
}

// runInherited answers the node that has started this process. The node logs what there is to say.
func runInherited(ctx context.Context, cfg *config.Config) error {
	file := os.NewFile(3, "node")
	conn, err := net.FileConn(file)
	if err = errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("reaching the node: %w; this flag is for `strongroom serve`", err)
	}
	defer conn.Close()
	server, err := openServer(ctx, cfg, hclog.NewNullLogger())
	if err != nil {
		return process.Refuse(conn, err)
	}
	return errors.Join(server.Serve(conn), server.Close())
}

// listenModule answers on module.socket until ctx ends. After an upgrade, it also ends when its node does: systemd then
// starts both with the new program.
func listenModule(ctx context.Context, cfg *config.Config, log hclog.Logger) error {
	ctx, end := context.WithCancel(ctx)
	defer end()
	path := cfg.Module.Socket
	if path == "" {
		return &exitError{exitConfig, errors.New("module.socket: is needed for this command; without it, `strongroom serve` " +
			"starts the module")}
	}
	if conn, err := net.Dial("unix", path); err == nil {
		return errors.Join(fmt.Errorf("module.socket: %s is in use: stop the other `strongroom module run` first", path), conn.Close())
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("removing the socket of an earlier process: %w", err)
	}
	listener, err := net.Listen("unix", path)
	if err != nil {
		return fmt.Errorf("listening for the node (module.socket): %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	if err := os.Chmod(path, 0o660); err != nil { // for the node's user, by its group
		return errors.Join(fmt.Errorf("letting the node in (module.socket): %w", err), listener.Close())
	}
	server, err := openServer(ctx, cfg, log)
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	log.Info("serving", "socket", path)
	for {
		conn, err := listener.Accept()
		if ctx.Err() != nil {
			return server.Close()
		}
		if err != nil {
			return errors.Join(fmt.Errorf("listening for the node (module.socket): %w", err), server.Close())
		}
		go func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			if err := server.Serve(conn); err != nil && ctx.Err() == nil {
				log.Warn("the connection of a node has ended", "error", err)
			}
			if program, _ := os.Readlink("/proc/self/exe"); strings.HasSuffix(program, " (deleted)") {
				log.Info("ending: there is a new program")
				end()
			}
		}()
	}
}

// guessesFile counts wrong codes. systemd gives a service with a user of its own a folder for it.
const guessesFile = "guesses"

// openServer confines this process, and opens the module.
func openServer(ctx context.Context, cfg *config.Config, log hclog.Logger) (*process.Server, error) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(collectAt)
	}
	// With more, threads wake each other for each code, which costs more than the code. Calls in the library don't
	// count.
	runtime.GOMAXPROCS(1)
	network := cfg.Module.Network
	for _, path := range []string{cfg.Module.Path, cfg.Boot.TPM} {
		info, err := os.Stat(path)
		network = network || err == nil && info.Mode()&os.ModeSocket != 0 // a TPM in software
	}
	if err := errors.Join(harden(), lockMemory(), process.Confine(network)); err != nil {
		return nil, err
	}
	guard, err := process.OpenGuard(filepath.Join(cmp.Or(os.Getenv("STATE_DIRECTORY"), cfg.Node.DataDir), guessesFile))
	if err != nil {
		return nil, err
	}
	pool, err := openModule(ctx, cfg, log)
	if err != nil {
		return nil, errors.Join(err, guard.Close())
	}
	return &process.Server{Pool: pool, Guard: guard}, nil
}

// lockMemory keeps this process out of the swap if it may lock as much as it wants: LimitMEMLOCK=infinity.
func lockMemory() error {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit); err != nil || limit.Cur != unix.RLIM_INFINITY {
		return err
	}
	const onFault = 4 // MCL_ONFAULT: only what is used
	if err := unix.Mlockall(unix.MCL_CURRENT | unix.MCL_FUTURE | onFault); err != nil {
		return fmt.Errorf("locking the memory: %w", err)
	}
	return nil
}

// child is the process of the module, and the connection to it.
type child struct {
	net.Conn
	command *exec.Cmd
}

// mallocTuning has glibc keep more freed blocks for each thread, and grow one heap by 4 MiB of huge pages at a time. A
// vendor's library may allocate many small blocks for each code. Other C libraries ignore it. strongroom-module.service
// has the same value.
const mallocTuning = "GLIBC_TUNABLES=glibc.malloc.tcache_count=200:" +
	"glibc.malloc.arena_max=1:glibc.malloc.top_pad=4194304:glibc.malloc.hugetlb=1"

// startModule starts this program as the process of the module.
func startModule(cfg *config.Config) func(context.Context) (io.ReadWriteCloser, error) {
	return func(context.Context) (io.ReadWriteCloser, error) {
		self, err := os.Executable()
		if err != nil {
			return nil, fmt.Errorf("finding this program: %w", err)
		}
		pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return nil, fmt.Errorf("making a pair of sockets: %w", err)
		}
		ours, theirs := os.NewFile(uintptr(pair[0]), "module"), os.NewFile(uintptr(pair[1]), "node")
		defer theirs.Close()
		conn, err := net.FileConn(ours)
		if err = errors.Join(err, ours.Close()); err != nil {
			return nil, err
		}
		c := exec.Command(self, "module", "run", "--config", cfg.Path(), "--inherited")
		c.Env = append([]string{mallocTuning}, os.Environ()...) // an operator's own value comes later, and wins
		c.Stderr, c.ExtraFiles = os.Stderr, []*os.File{theirs}
		// A process whose module hangs doesn't see that the node is gone, and would keep its keys open.
		c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := c.Start(); err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		return &child{conn, c}, nil
	}
}

// endTimeout is how long the module's process has to log out after the node has hung up.
const endTimeout = 5 * time.Second

// Close hangs up, and waits for the end of the process.
func (c *child) Close() error {
	err := c.Conn.Close()
	kill := time.AfterFunc(endTimeout, func() { _ = c.command.Process.Kill() })
	defer kill.Stop()
	_ = c.command.Wait() // how it ended is in the log
	return err
}
