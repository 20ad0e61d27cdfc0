// Package daemon assembles a node from its module, its engine and its API, and runs it as a service.
package daemon

import (
	"cmp"
	"context"
	"crypto/fips140"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/logqueue"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/redact"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/node/backups"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/fence"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/appliance/internal/node/nodereport"
	"strongroom.internal/cluster/node"
)

// closeTimeout bounds an orderly end: hand over the lead, finish requests, flush the state.
const closeTimeout = 30 * time.Second

// minThreads is how many threads a node may use at least, unless GOMAXPROCS says otherwise. With fewer, calls that wait for the
// disk can hold all of them, until Go's monitor thread notices. The timer slack makes it notice later: see slack.go.
const minThreads = 4

// Serve runs a node until ctx ends.
func Serve(ctx context.Context, cfg *config.Config, log hclog.Logger, version string) (err error) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(module.GCPercent)
	}
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) < minThreads {
		runtime.GOMAXPROCS(minThreads)
	}
	restart, stop := signal.NotifyContext(ctx, platform.RestartSignal)
	defer stop()
	unlock, err := datadir.Lock(cfg.Node.DataDir)
	if err != nil {
		return err
	}
	defer unlock()
	if isRepaired, err := datadir.RepairIdentity(cfg.Node.DataDir); err != nil {
		return err
	} else if isRepaired {
		log.Warn("a file was damaged or missing, and is written again: check the disk", "file", datadir.IdentityFile)
	}
	id, err := datadir.ServingIdentity(cfg)
	if err != nil {
		return err
	}
	health, err := startHealthServer(cfg, log)
	if err != nil {
		return err
	}
	defer health.close()
	defer datadir.AnnounceNode(cfg.APIAddress())()
	log.Info("starting", "node", id.NodeID, "cluster", id.ClusterID, "version", version, "fips140", fips140.Enabled())

	s := &service{cfg: cfg, log: log, version: version, restart: restart, health: health, system: newSystemdNotifier()}
	return s.serveUnlessStopped(ctx)
}

// service is the part of a node's process that goes on while a restore has stopped the node.
type service struct {
	cfg     *config.Config
	log     hclog.Logger
	version string
	restart context.Context // ends when the process is told to end, or to restart
	health  *healthServer
	system  *systemdNotifier
	guard   *fence.Guard
}

// serveNode opens the module and the engine, and serves until ctx ends.
func (s *service) serveNode(ctx context.Context) (err error) {
	cfg, log, system := s.cfg, s.log, s.system
	id, err := datadir.ServingIdentity(cfg) // an earlier run may have changed it
	if err != nil {
		return err
	}

	pool, err := module.Await(ctx, cfg, log, s.version,
		func(err error) { system.notifyStatus("waiting for the module: " + err.Error()) })
	if err != nil {
		if ctx.Err() != nil {
			return nil // told to end while it waited
		}
		return err
	}
	n := NewNode(cfg, log, pool)
	n.Identity = id
	defer func() {
		err = errors.Join(err, n.Close(ctx))
		log.Info("ended", "node", id.NodeID)
	}()
	if err = n.awaitIdentityKey(ctx, system); err == nil {
		err = s.openUnlessReplaced(ctx, n)
	}
	if err != nil {
		if ended := cmp.Or(ctx.Err(), s.restart.Err()); ended != nil && errors.Is(err, ended) {
			return nil // told to end while it opened
		}
		return err
	}
	defer runInBackground(ctx, func(ctx context.Context) { s.followStanding(ctx, n) })()

	server, err := n.newAPIServer()
	if err != nil {
		return err
	}
	s.health.setHandlers(server.API.Metrics(), n.node.Ready)
	serving, end := context.WithCancel(ctx)
	defer end()
	defer context.AfterFunc(s.restart, func() { n.awaitRestartTurn(serving); end() })()
	return n.run(serving, server, system)
}

// awaitRestartTurn returns when the other nodes can do without this one, or when ctx ends.
func (n *Node) awaitRestartTurn(ctx context.Context) {
	said := ""
	_ = n.Engine.AwaitTurn(ctx, func(why error) {
		if why.Error() != said {
			said = why.Error()
			n.log.Info("this node waits for its turn to restart", "why", said)
		}
	})
}

func (n *Node) newAPIServer() (*api.Server, error) {
	certificate, authority, err := n.loadTLSCredentials()
	if err != nil {
		return nil, err
	}
	var approvalKey []byte
	if path := n.config.Module.ApprovalKey; path != "" {
		if approvalKey, err = textfile.ReadSSHKey(path); err != nil {
			return nil, fmt.Errorf("module.approval_key: %w", err)
		}
	}
	handler, err := api.New(api.Config{
		Node: n.node, TrustDomain: n.Identity.TrustDomain, ApprovalKey: string(approvalKey), Log: n.log.Named("api"),
		MaxInFlight: n.config.Limits.RequestsInFlight, MaxWrong: n.config.Limits.WrongCodes, Image: os.Getenv(nodereport.ImageVariable),
		Registry: newRegistry(), Diagnose: n.diagnose,
	})
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", n.config.API.Listen)
	if err != nil {
		return nil, fmt.Errorf("listening for clients (api.listen): %w", err)
	}
	server := &api.Server{API: handler, TLS: api.ServerTLS(certificate, authority), Listener: listener}
	if address := n.config.Audit.PublicListen; address != "" {
		if server.Public, err = net.Listen("tcp", address); err != nil {
			return nil, errors.Join(fmt.Errorf("listening for the public (audit.public_listen): %w", err),
				listener.Close())
		}
	}
	return server, nil
}

// diagnose returns the node's part of a support bundle.
func (n *Node) diagnose() wire.Diagnostics {
	return wire.Diagnostics{
		Config: redact.URLs(string(n.config.Text())), Log: redact.Log(logqueue.OfProcess().Recent()),
	}
}

// run serves until ctx ends or a part fails, and ends the parts in order: the lead goes to another node while this one
// still answers, then the API finishes what it has, then upkeep stops. The engine and the module are closed by Serve.
func (n *Node) run(ctx context.Context, server *api.Server, system *systemdNotifier) error {
	group, failed := errgroup.WithContext(context.WithoutCancel(ctx))
	serving, stopServing := context.WithCancel(failed)
	working, stopWorking := context.WithCancel(failed)
	defer stopServing()
	defer stopWorking()
	if os.Getenv(nodereport.ImageVariable) == "" { // the image keeps the PIN on an encrypted disk
		if n.config.Module.Kind != config.TPM { // a TPM's PIN is of use only with the machine, whose thief can unseal it
			n.node.FindPINFileInClear = n.config.FindPINFileInClear
		}
		n.node.LacksPIN = n.config.Module.Kind == config.TPM && n.config.Module.PINFile == ""
	}
	endTasks := n.startTasks(working, server.API, system)
	defer endTasks()
	defer n.serveLocally(server.API.Local())()
	apiEnded := make(chan struct{})
	group.Go(func() error {
		defer close(apiEnded)
		return server.Run(serving)
	})
	group.Go(func() error { return n.node.Run(working) })
	system.notifyReady()
	n.log.Info("serving", "api", n.config.API.Listen, "cluster", n.config.Cluster.Listen)
	if n.config.Audit.PublicListen != "" {
		n.log.Info("the key-usage log is public", "address", n.config.Audit.PublicListen)
	}
	select {
	case <-ctx.Done():
		if isStopped(ctx) { // the process goes on, and nobody should take the lead
			stopServing()
			stopWorking()
			return group.Wait()
		}
		n.log.Info("ending: told to")
	case <-failed.Done():
		n.log.Error("ending: a part failed")
	}
	system.notifyStopping()
	handOver, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout/3)
	if err := n.Engine.TransferLeadership(handOver); err != nil {
		n.log.Debug("leadership was not handed over", "error", err) // a cluster of one has nobody to take it
	}
	cancel()
	stopServing()
	<-apiEnded
	stopWorking()
	return group.Wait()
}

// startTasks starts the background work that package node doesn't have. The returned function ends it, and doesn't wait for
// a task that hangs.
func (n *Node) startTasks(ctx context.Context, handler *api.API, system *systemdNotifier) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var tasks sync.WaitGroup

	tasks.Go(func() { backups.WatchPlace(ctx, n.config.Backup, n.node) })
	if n.config.Backup.To != "" {
		schedule := backups.NewSchedule(n.config.Backup, n.node, n.log.Named("backup"))
		tasks.Go(func() { schedule.Run(ctx) })
	}
	if os.Getenv(nodereport.ImageVariable) != "" {
		tasks.Go(func() { n.writeReports(ctx, handler) })
	} else {
		tasks.Go(func() { n.watchSealedPIN(ctx) })
	}
	checkJournal := func(context.Context) error { return logqueue.OfProcess().Check() }
	tasks.Go(func() {
		n.node.RunTask(ctx, node.Task{Name: "writing the node's own log", Run: checkJournal, IsSilent: true})
	})
	tasks.Go(func() { n.transferLeadershipWhenUnfit(ctx) })
	tasks.Go(func() { n.logModuleWarnings(ctx) })
	tasks.Go(func() { system.runWatchdog(ctx, n.statusLine, n.probeEngine) })

	return func() {
		cancel()
		n.node.AwaitTasks(&tasks)
	}
}

// statusLine is for systemctl status.
func (n *Node) statusLine() string {
	s, state := n.Engine.Status(), n.pool.State()
	line := fmt.Sprintf("%s; leader %s; module %v; %d log entries", s.State, cmp.Or(s.Leader, "unknown"), state.Status, s.LogSize)
	if reason, _, _ := strings.Cut(state.Reason, "\n"); reason != "" {
		line += "; " + reason
	}
	if floorError, isBelowFloor := errors.AsType[node.FloorError](n.node.CheckFloor()); isBelowFloor {
		line += "; " + floorError.Error()
	}
	return line
}

// probeEngine is the watchdog's probe: it returns when the engine answers, and hangs when the engine does.
func (n *Node) probeEngine() { _ = n.Engine.Status() }
