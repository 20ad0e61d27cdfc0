package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/hsm"
)

// Where the services of the package have their files.
const (
	nodeData     = "/var/lib/strongroom"
	moduleData   = "/var/lib/strongroom-module"
	moduleSocket = "/run/strongroom-module/socket"
	modulePIN    = "/etc/strongroom/pin"
	moduleDropIn = "/etc/systemd/system/strongroom-module.service.d/setup.conf"
)

// setup makes a node of a machine that has the package. It writes files, and runs the commands that the manual has.
type setup struct {
	*terminal
	ctx       context.Context
	moduleUID int
}

func newSetup(t *terminal) *cobra.Command {
	var lab bool
	c := &cobra.Command{
		Use:   "setup",
		Short: "Set up this machine as a node, step by step",
		Long: `Finds the token or the TPM, tests it, and writes ` + nodeConfig + `. Then it founds a cluster, or asks to
join one, and starts the services. Run it as root. A script can give the answers on stdin, one in each line.

If it stops, run it again: it keeps the configuration, and continues.

With --lab, it asks nothing. It founds a cluster of one node with tokens in software, and makes an operator, a front-end and an
account. Only this machine reaches it. Don't use it for real accounts.`,
		Example: "  strongroom setup\n  strongroom setup --lab",
		RunE: func(c *cobra.Command, _ []string) error {
			module, err := user.Lookup(config.ModuleUser)
			if _, booted := os.Stat("/run/systemd/system"); errors.Join(err, booted) != nil || os.Geteuid() != 0 {
				return errors.New("this command needs root, systemd, and the users of the package; install.md says how to do without")
			}
			s := &setup{terminal: t, ctx: c.Context()}
			s.moduleUID, err = strconv.Atoi(module.Uid)
			if err = errors.Join(err, harden()); err != nil {
				return err
			}
			if lab {
				return s.lab()
			}
			return s.node()
		},
	}
	c.Flags().BoolVar(&lab, "lab", false, "Make a cluster to try things out, without hardware and without questions")
	return c
}

func (s *setup) node() error {
	if exists(nodeConfig) {
		s.say("keeping %s; to answer its questions again, remove it", nodeConfig)
	} else if err := s.configure(); err != nil {
		return err
	}
	cfg, err := config.Load(nodeConfig)
	if err != nil {
		return err
	}
	if _, err = servable(cfg); errors.Is(err, errNoIdentity) || exists(filepath.Join(cfg.Node.DataDir, foundingFile)) {
		err = s.enter(cfg)
	}
	if errors.Is(err, errRestoreNext) {
		s.say("%v", err)
		return nil
	}
	if err != nil {
		return err
	}
	if err := s.start(); err != nil {
		return err
	}
	s.say("operators and clients need the address %s, and the file %s.\nGo on with \"Next steps\" in /usr/share/doc/strongroom/install.md",
		cfg.APIAddress(), filepath.Join(cfg.Node.DataDir, authorityFile))
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// packaged is the configuration of a node for the services of the package.
func packaged(id, host string, m config.Module) *config.Config {
	c := config.Defaults()
	c.Node.ID, c.Node.DataDir, c.Module = id, nodeData, m
	c.API.Listen, c.API.Advertise, c.API.MetricsListen = ":7300", net.JoinHostPort(host, "7300"), "127.0.0.1:7302"
	c.Cluster.Listen, c.Cluster.Advertise = ":7301", net.JoinHostPort(host, "7301")
	c.Module.Socket, c.Module.PINFile = moduleSocket, modulePIN
	return &c
}

func (s *setup) configure() error {
	name, _ := os.Hostname()
	short, _, _ := strings.Cut(strings.ToLower(name), ".")
	id, err := s.ask("Id of this node", short, config.CheckID)
	if err != nil {
		return err
	}
	host, err := s.ask("Host name or IP address at which nodes and clients reach it", name, config.CheckHost)
	if err != nil {
		return err
	}
	m, pin, err := s.askModule("this node", config.Module{})
	if err != nil {
		return err
	}
	defer pin.Destroy()
	if m.Kind == config.PKCS11 && m.SoftHSM2Conf == "" {
		answer, err := s.choose("Does the library reach the token over a network, or through a daemon", "yes", "no")
		if m.Network = answer == "yes"; err != nil {
			return err
		}
	}
	if m.Kind == config.TPM { // the services can't read a home folder
		key, err := os.ReadFile(m.ApprovalKey)
		m.ApprovalKey = filepath.Join(filepath.Dir(nodeConfig), "approval.pub")
		if err = errors.Join(err, writeAs(0, 0o644, m.ApprovalKey, key)); err != nil {
			return err
		}
	}
	return s.install(packaged(id, host, m), pin)
}

// install writes the files of the services. The configuration gets its name last, when the module has passed its test.
func (s *setup) install(cfg *config.Config, pin *hsm.Secret) error {
	if err := checkUnused(nodeData); err != nil { // its PIN must not be replaced
		return fmt.Errorf("%w. Bring back its %s", err, nodeConfig)
	}
	draft := nodeConfig + ".new"
	defer os.Remove(draft)
	if err := errors.Join(writeAs(s.moduleUID, 0o600, modulePIN, pin.Reveal()), writeAs(0, 0o644, draft, cfg.Text())); err != nil {
		return err
	}
	s.say("testing the module")
	if err := s.self(nil, io.Discard, "config", "check", "--config", draft); err != nil {
		return errors.Join(err, os.Remove(modulePIN))
	}
	if err := errors.Join(s.reach(cfg.Module), handOver(cfg)); err != nil {
		return err
	}
	s.say("writing %s", nodeConfig)
	return durable.Rename(draft, nodeConfig)
}

func writeAs(owner int, mode os.FileMode, path string, content []byte) error {
	if err := durable.WriteFile(path, content, 0o600); err != nil {
		return err
	}
	return errors.Join(os.Chmod(path, mode), os.Chown(path, owner, -1))
}

// errRestoreNext ends setup early: a restore needs the signatures of operators.
var errRestoreNext = errors.New("this machine is prepared. Run `strongroom restore` as in \"All nodes are lost\" in the manual, " +
	"and then `strongroom setup` again")

// enter founds a cluster, or joins one.
func (s *setup) enter(cfg *config.Config) error {
	way, err := s.choose("Found a new cluster, join one, or restore a backup", "found", "join", "restore")
	if err != nil {
		return err
	}
	if way == "restore" {
		return errRestoreNext
	}
	var command []string
	if way == "found" {
		command, err = s.askFounding(cfg.Module)
	} else {
		command, err = s.askJoining()
	}
	if err != nil {
		return err
	}
	s.say("running strongroom %s", strings.Join(command, " "))
	if err = s.self(s.in, s.out, command...); err == nil && way == "found" {
		s.say("now take the safe and its folder away from this machine. You need both for each node that joins")
	}
	return err
}

// start starts the services, also at each boot, and waits until the node verifies codes.
func (s *setup) start() error {
	for _, command := range []string{"enable --quiet strongroom", "start --no-block strongroom-module strongroom"} {
		if out, err := exec.CommandContext(s.ctx, "systemctl", strings.Fields(command)...).CombinedOutput(); err != nil {
			return fmt.Errorf("systemctl %s: %w: %s", command, err, out)
		}
	}
	s.say("waiting for the services strongroom and strongroom-module")
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	problem := "it doesn't answer"
	for tick := time.Tick(200 * time.Millisecond); ; <-tick {
		nodes, err := localHealth(ctx, nodeConfig)
		switch {
		case err != nil:
			return err
		case nodes[0].Ready:
			s.say("node %s is ready", nodes[0].Node)
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("the node isn't ready yet (%s). `journalctl -u strongroom -u strongroom-module` says why. A node "+
				"that joins must be reached by the others on port 7301. If you gave a host name, they must be able to resolve it", problem)
		}
		problem = nodes[0].Problem
	}
}

// self runs another command of this program. It needs a process of its own: a PKCS#11 library reads its settings only once.
func (s *setup) self(in io.Reader, out io.Writer, args ...string) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	c := exec.CommandContext(s.ctx, program, args...)
	c.Stdin, c.Stdout, c.Stderr = in, out, s.err
	c.Cancel = func() error { return nil } // Ctrl-C reaches it too, and it ends in order
	c.WaitDelay, c.SysProcAttr = 10*time.Second, &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	if err := c.Run(); err != nil {
		return &exitError{exitFailure, fmt.Errorf("setup has stopped (%w). Correct the mistake, and run it again", err)}
	}
	return nil
}
