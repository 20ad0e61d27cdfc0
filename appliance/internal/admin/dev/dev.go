// Package dev is `strongroom dev`: a temporary node and an agent in one process, for the tests of a front-end.
//
// The node, its API and the agent's handler are those of production. This package plays the operator, receives the
// webhooks, and moves the clock.
package dev

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api"
	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/daemon"
)

const (
	tenant       = "dev"
	trustDomain  = "dev.internal"
	anyLocalPort = "127.0.0.1:0"
	startTimeout = 2 * time.Minute
)

// DefaultPolicy has the safeguards of any new tenant, and lets it show QR codes.
func DefaultPolicy() wire.Policy { return wire.Policy{AllowReveal: true} }

// Options are what the flags say.
type Options struct {
	Listen   string // IP:PORT of the agent
	Token    string // for Listen; empty: a random one
	Messages string // the file for texts and notices; empty: a temporary one
	Policy   wire.Policy
	Accounts []Account // at least one
	Version  string    // of this program
}

// Check finds the mistakes that show before anything is started.
func (o *Options) Check() error {
	if _, err := netip.ParseAddrPort(o.Listen); err != nil {
		return fmt.Errorf("--listen: %q must be IP:PORT, such as 127.0.0.1:7303 or 0.0.0.0:7303", o.Listen)
	}
	if !regexp.MustCompile(`^[\w.~+/=-]{0,253}$`).MatchString(o.Token) {
		return errors.New("--token: can have up to 253 letters, digits and characters of _.~+/=-")
	}
	_, err := api.Policy(&o.Policy)
	return err
}

// server is one run of the command.
type server struct {
	Options
	terminal *term.Terminal
	cleanups []func() error          // run in reverse
	fail     context.CancelCauseFunc // ends the run

	dir          string
	port, socket net.Listener // of the agent
	clock        clock
	mailbox      mailbox
	node         *daemon.TemporaryNode
	operatorKey  ssh.Signer
	operator     *client.Client
	frontEnd     *client.Client // the agent's
}

// Run serves until ctx ends, and then removes all that it has made. The options must have passed Check.
func Run(ctx context.Context, t *term.Terminal, o Options) error {
	// Neither a closed terminal, a second signal nor a closed pipe may end the process before it has cleaned up.
	endings := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		endings = append(endings, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(ctx, endings...)
	defer stop()
	signal.Ignore(syscall.SIGPIPE)

	running, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	o.Token = cmp.Or(o.Token, rand.Text()+rand.Text())
	s := &server{Options: o, terminal: t, fail: fail}

	t.Say("this server is for tests, not for real accounts: its keys are in files, which it deletes at its end")
	if err := s.start(running); err != nil {
		fail(err)
	}
	<-running.Done()

	var err error
	if ctx.Err() == nil {
		err = context.Cause(running)
	}
	for _, cleanUp := range slices.Backward(s.cleanups) {
		err = errors.Join(err, cleanUp())
	}
	return err
}

func (s *server) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	if err := s.createFolder(); err != nil {
		return fmt.Errorf("making a temporary folder: %w; set TMPDIR to another place", err)
	}
	if err := s.listenForFrontEnds(); err != nil {
		return err
	}
	// The mailbox is last, so that it has no notices about the first accounts.
	for _, step := range []func(context.Context) error{s.startNode, s.admitClients, s.createTenant, s.startMailbox} {
		if err := step(ctx); err != nil {
			return err
		}
	}

	s.startAgent()
	return s.printAddresses()
}

func (s *server) path(name string) string { return filepath.Join(s.dir, name) }

func (s *server) addCleanup(cleanUp func() error) { s.cleanups = append(s.cleanups, cleanUp) }

// runPart runs a part until its turn in the cleanup. If it fails before, the whole run ends.
func (s *server) runPart(run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := run(ctx); err != nil {
			s.fail(err)
		}
	}()

	s.addCleanup(func() error {
		cancel()
		<-ended
		return nil
	})
}

// listen opens a port or a socket until the cleanup.
func (s *server) listen(network, address string) (net.Listener, error) {
	listener, err := net.Listen(network, address)
	if err != nil {
		return nil, err
	}

	s.addCleanup(func() error {
		_ = listener.Close() // its server has usually done so
		return nil
	})
	return listener, nil
}

// awaitCondition repeats a check until it passes. If ctx ends first, it returns the check's last error.
func awaitCondition(ctx context.Context, check func() error) error {
	for tick := time.Tick(time.Millisecond); ; <-tick {
		if err := check(); err == nil || ctx.Err() != nil {
			return err
		}
	}
}
