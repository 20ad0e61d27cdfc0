package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"strongroom.internal/api"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/cluster"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// closeTimeout bounds an orderly end: hand over the lead, finish requests, flush the state.
const closeTimeout = 30 * time.Second

func newServe(t *terminal) *cobra.Command {
	var path string
	c := &cobra.Command{
		Use:   "serve",
		Short: "Run this node",
		Long: `Runs this node until SIGTERM or SIGINT. Then it hands leadership over, finishes the requests that are
under way, and ends.

On SIGUSR1, it first waits until all other nodes are ready, and none of them is about to end. So you can restart all nodes
at once with systemctl reload strongroom, and they take turns.

The module is in a process of its own, strongroom module run. This command starts it, unless module.socket is set. It
starts without its module, and waits for it. Meanwhile only api.metrics_listen answers, with /livez and /readyz.

Under systemd, use Type=notify, Restart=always and RestartPreventExitStatus=78. WatchdogSec= works too. Exit code 78:
the configuration, the PIN, the module or the release is wrong, and a new start can't help; a wrong PIN that is tried
again locks the token. Exit code 70: the node must not continue, because its disk failed, or because its state was damaged or set
back. The log says which.`,
		Example: "  strongroom serve --config n1.toml",
		RunE: func(c *cobra.Command, _ []string) error {
			cfg, err := config.Load(path)
			if err == nil {
				err = notAsRoot(cfg.Node.DataDir)
			}
			if err != nil {
				return &exitError{exitConfig, err}
			}
			log := newLogger(cfg, t.err)
			if err := harden(); err != nil {
				log.Warn("this process could not be hardened", "error", err)
			}
			err = serve(c.Context(), cfg, log)
			if errors.Is(err, hsm.ErrPIN) || errors.Is(err, hsm.ErrUnfit) || errors.Is(err, errNoIdentity) || errors.Is(err, machine.ErrOldProgram) {
				err = &exitError{exitConfig, errors.New(explain(err))}
			}
			if errors.Is(err, node.ErrRolledBack) || errors.Is(err, cluster.ErrSetBack) {
				err = &exitError{exitFatal, err}
			}
			return err
		},
	}
	configFlag(c, &path)
	return c
}

// collectAt lets garbage grow to four times what is alive before it is collected, unless GOGC says otherwise. A node
// keeps little alive on Go's heap, the state's cache being outside of it: at the default of 100 a busy node collects
// several times a second.
const collectAt = 400

// leastThreads is how many threads a node may use at least, unless GOMAXPROCS says otherwise. On a machine with two cores, Go
// would else take the place of each call that waits for the disk away, and look for such calls 50,000 times a second. That was
// a tenth of the node's CPU time.
const leastThreads = 4

// serve runs a node until ctx ends.
func serve(ctx context.Context, cfg *config.Config, log hclog.Logger) (err error) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(collectAt)
	}
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) < leastThreads {
		runtime.GOMAXPROCS(leastThreads)
	}
	restart, stop := signal.NotifyContext(ctx, syscall.SIGUSR1)
	defer stop()
	unlock, err := lockDataDir(cfg.Node.DataDir)
	if err != nil {
		return err
	}
	defer unlock()
	id, err := servable(cfg)
	if err != nil {
		return err
	}
	health, err := listenHealth(cfg, log)
	if err != nil {
		return err
	}
	defer health.close()
	system := newSystemd()
	log.Info("starting", "node", id.NodeID, "cluster", id.ClusterID, "version", version)

	p := &parts{config: cfg, id: id, log: log, machine: &machine.Machine{}}
	module, err := awaitModule(ctx, cfg, log,
		func(err error) { system.status("waiting for the module: " + err.Error()) })
	if err != nil {
		if ctx.Err() != nil {
			return nil // told to end while it waited
		}
		return err
	}
	p.pool = module
	defer func() {
		end, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		err = errors.Join(err, p.close(end))
		log.Info("ended", "node", id.NodeID)
	}()
	if err := p.openEngine(ctx); err != nil {
		if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
			return nil // told to end while it opened
		}
		return err
	}
	if err := p.newNode(); err != nil {
		return err
	}
	server, err := p.newServer()
	if err != nil {
		return err
	}
	health.serve(server.API.Metrics(), p.node.Ready)
	serving, end := context.WithCancel(ctx)
	defer end()
	defer context.AfterFunc(restart, func() { p.awaitTurn(serving); end() })()
	return p.run(serving, server, system)
}

// awaitTurn returns when the other nodes can do without this one, or when ctx ends.
func (p *parts) awaitTurn(ctx context.Context) {
	said := ""
	_ = p.engine.AwaitTurn(ctx, func(why error) {
		if why.Error() != said {
			said = why.Error()
			p.log.Info("this node waits for its turn to restart", "why", said)
		}
	})
}

// servable reads the identity and refuses a data directory that is not this node's, or not ready.
func servable(cfg *config.Config) (*identity, error) {
	dir := cfg.Node.DataDir
	if _, err := os.Stat(filepath.Join(dir, foundingFile)); err == nil {
		return nil, fmt.Errorf("`strongroom init` was interrupted on this node: run it again, and it continues")
	}
	var e epochRecord
	if _, err := readRecord(dir, epochFile, &e); err != nil {
		return nil, err
	}
	if e.Identity != nil {
		return nil, errors.New("`strongroom restore` was interrupted on this node: run it again, and it continues")
	}
	id, err := readIdentity(dir)
	if errors.Is(err, errNoIdentity) {
		return nil, fmt.Errorf("%w: found a cluster with `strongroom init`, or join one with `strongroom join`. If it was in "+
			"one, check that %s is mounted, or see \"Replace a node\" in the manual", err, dir)
	}
	if err != nil {
		return nil, err
	}
	if id.NodeID != cfg.Node.ID {
		return nil, fmt.Errorf("%s is of node %s, and node.id is %s: put node.id back, an id is never changed", dir,
			id.NodeID,
			cfg.Node.ID)
	}
	return id, nil
}

func (p *parts) newServer() (*api.Server, error) {
	certificate, authority, err := p.credentials()
	if err != nil {
		return nil, err
	}
	handler, err := api.New(api.Config{
		Node: p.node, TrustDomain: p.id.TrustDomain, Log: p.log.Named("api"),
		MaxInFlight: p.config.Limits.RequestsInFlight, MaxWrong: p.config.Limits.WrongCodes,
	})
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", p.config.API.Listen)
	if err != nil {
		return nil, fmt.Errorf("listening for clients (api.listen): %w", err)
	}
	server := &api.Server{API: handler, TLS: api.ServerTLS(certificate, authority), Listener: listener}
	if address := p.config.Audit.PublicListen; address != "" {
		if server.Public, err = net.Listen("tcp", address); err != nil {
			return nil, errors.Join(fmt.Errorf("listening for the public (audit.public_listen): %w", err),
				listener.Close())
		}
	}
	return server, nil
}

// run serves until ctx ends or a part fails, and ends the parts in order: the lead goes to another node while this one
// still answers, then the API finishes what it has, then upkeep stops. The engine and the module are closed by serve.
func (p *parts) run(ctx context.Context, server *api.Server, system *systemd) error {
	group, failed := errgroup.WithContext(context.WithoutCancel(ctx))
	serving, stopServing := context.WithCancel(failed)
	working, stopWorking := context.WithCancel(failed)
	defer stopServing()
	defer stopWorking()
	apiEnded := make(chan struct{})
	group.Go(func() error {
		defer close(apiEnded)
		return server.Run(serving)
	})
	group.Go(func() error { return p.node.Run(working) })
	group.Go(func() error { p.yieldWhenUnfit(working); return nil })
	if p.config.Backup.To != "" {
		s := &schedule{p.config.Backup, p.node, p.log.Named("backup")}
		group.Go(func() error { s.run(working); return nil })
	}
	group.Go(func() error { system.run(working, p.statusLine, p.responsive); return nil })
	system.ready()
	p.log.Info("serving", "api", p.config.API.Listen, "cluster", p.config.Cluster.Listen)
	if p.config.Audit.PublicListen != "" {
		p.log.Info("the key-usage log is public", "address", p.config.Audit.PublicListen)
	}
	select {
	case <-ctx.Done():
		p.log.Info("ending: told to")
	case <-failed.Done():
		p.log.Error("ending: a part failed")
	}
	system.stopping()
	handOver, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout/3)
	if err := p.engine.TransferLeadership(handOver); err != nil {
		p.log.Debug("leadership was not handed over", "error", err) // a cluster of one has nobody to take it
	}
	cancel()
	stopServing()
	<-apiEnded
	stopWorking()
	return group.Wait()
}

// statusLine is for systemctl status.
func (p *parts) statusLine() string {
	s := p.engine.Status()
	return fmt.Sprintf("%s; leader %s; module %v; %d log entries", s.State, cmp.Or(s.Leader, "unknown"),
		p.pool.State().Status, s.LogSize)
}

// responsive is for the watchdog: it returns when the engine answers, and hangs when the engine does.
func (p *parts) responsive() { _ = p.engine.Status() }

// unfitFor is how long a leader may be without its module, or without a disk that takes the key-usage log, before it
// hands over: it can't sign a new connection's handshake, or keep what it decides for others to read, so it must not be
// the node that all others need. A hiccup shorter than this is not worth an election.
const unfitFor = 2 * time.Second

// yieldWhenUnfit hands leadership over while this node's module is gone or its log's files can't be written, until ctx
// ends. It also keeps p.ready up to date.
func (p *parts) yieldWhenUnfit(ctx context.Context) {
	tick := time.NewTicker(unfitFor / 4)
	defer tick.Stop()
	var since time.Time // of trouble with the log
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		p.ready.Store(p.pool.State().Status == hsm.Ready && p.node.Usable() == nil)
		why := ""
		if state := p.pool.State(); state.Status != hsm.Ready && time.Since(state.Since) >= unfitFor {
			why = "the module is gone: " + state.Reason
		}
		err := p.engine.Log().Health()
		switch {
		case err == nil:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		case time.Since(since) >= unfitFor:
			why = "the key-usage log: " + err.Error()
		}
		if why == "" || p.engine.Status().State != "leader" {
			continue
		}
		if err := p.engine.TransferLeadership(ctx); err != nil {
			p.log.Warn("leadership should be handed over and could not be; will try again", "why", why, "error", err)
			continue
		}
		p.log.Warn("handed leadership over", "why", why)
	}
}
