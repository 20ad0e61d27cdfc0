package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"

	"strongroom.internal/appliance/internal/node/fence"
	"strongroom.internal/appliance/internal/node/nodereport"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// standingInterval is how often a node copies its standing from the state.
const standingInterval = time.Second

// restoreCheck names the readiness check that fails on a stopped node, and on a restored node that is rejected.
const restoreCheck = "restore"

// serveUnlessStopped runs the node until ctx ends, except while a restore has stopped it.
func (s *service) serveUnlessStopped(ctx context.Context) (err error) {
	if s.guard, err = fence.Open(s.cfg, s.log.Named("fence")); err != nil {
		return err
	}
	defer runInBackground(ctx, s.guard.KeepTelling)()

	for s.restart.Err() == nil {
		if why := s.guard.CheckNotStopped(); why != nil {
			if err := s.awaitResume(why); err != nil {
				return err
			}
			continue
		}

		allowed, cancel := s.guard.UntilStopped(ctx)
		err := s.serveNode(allowed)
		cancel()
		if !isStopped(allowed) {
			return err
		}
		if err != nil {
			s.log.Warn("closing the stopped node", "error", err)
		}
	}
	return nil
}

// isStopped reports whether a context has ended because a restore has stopped the node.
func isStopped(ctx context.Context) bool { return errors.Is(context.Cause(ctx), fence.ErrStopped) }

// stallLimit is how long one round of a task may take before the status reports it. stopTimeout is how long the end of a task
// may take.
const stallLimit, stopTimeout = time.Minute, 5 * time.Second

// runInBackground starts some work. The returned function ends it, and waits for it, unless it hangs.
func runInBackground(ctx context.Context, work func(context.Context)) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		work(ctx)
	}()

	return func() {
		cancel()
		select {
		case <-ended:
		case <-time.After(stopTimeout):
		}
	}
}

// awaitResume says everywhere why the node is stopped, and waits for operators. The process goes on, because it tells
// the other former members, and because a node on the image can be resumed only over the network.
func (s *service) awaitResume(why error) error {
	listener, err := s.listenForNodes()
	if err != nil {
		return errors.Join(why, err)
	}

	defer s.reportUnready(why)()
	s.guard.AwaitResume(s.restart, listener)
	return nil
}

// reportUnready tells monitoring, the console, the log and systemd why a restore keeps the node from serving, until the
// returned function is called.
func (s *service) reportUnready(why error) (end func()) {
	s.health.setHandlers(http.NotFoundHandler(), func(context.Context) []node.Check {
		return []node.Check{{Name: restoreCheck, Err: why}}
	})
	if os.Getenv(nodereport.ImageVariable) != "" {
		report := nodereport.Report{Role: "stopped", Failing: map[string]string{restoreCheck: why.Error()}}
		if err := report.Write(); err != nil {
			s.log.Warn("the console won't show this node's state", "error", err)
		}
	}
	s.log.Error(why.Error())
	s.system.notifyReady()
	endWatchdog := runInBackground(s.restart, func(ctx context.Context) { s.system.runWatchdog(ctx, why.Error, func() {}) })

	return func() {
		endWatchdog()
		s.health.setStarting()
	}
}

func (s *service) listenForNodes() (net.Listener, error) {
	listener, err := net.Listen("tcp", s.cfg.Cluster.Listen)
	if err != nil {
		return nil, fmt.Errorf("listening for nodes: %w", err)
	}
	return listener, nil
}

// openUnlessReplaced opens a node's engine, and returns when the node may open its API. If it hears meanwhile that a
// restore has replaced it, the guard ends ctx.
func (s *service) openUnlessReplaced(ctx context.Context, n *Node) error {
	hasStanding := s.guard.Standing().Cluster != ""
	listener, err := s.listenForNodes()
	if err != nil {
		return err
	}
	n.listener = s.guard.Share(listener)
	if err := n.openEngine(ctx); err != nil {
		_ = listener.Close() // the engine may have done so
		return err
	}
	if err := n.initNode(s.version); err != nil {
		return err
	}

	if err := s.guard.CopyStanding(n.Engine); err != nil {
		s.log.Warn("noting the cluster's epoch, operators and members", "error", err)
	}
	s.guard.Attach(ctx, n.node, n.Engine)

	// A node that has never served has no level in its identity. One that an earlier release has run has no standing.
	isNew := !hasStanding && n.Identity.Level.Number == 0
	if !isNew && !s.guard.AskMembers(ctx) {
		s.guard.AwaitNotice(ctx)
	}

	ctx, cancel := context.WithCancel(ctx) // a rejected restore can wait for ever, so a restart must end the wait
	defer cancel()
	defer context.AfterFunc(s.restart, cancel)()
	s.repeatWork(ctx, "countersigning the restore", func() (isDone bool, err error) {
		err = s.stopFormerMembers(ctx, n)
		return err == nil, err
	})
	if ctx.Err() == nil {
		s.guard.MarkServing()
	}
	return ctx.Err()
}

// repeatWork does some work at each standingInterval, until it is done or ctx ends. It logs one error a minute at most.
func (s *service) repeatWork(ctx context.Context, what string, work func() (isDone bool, err error)) {
	var warnedAt time.Time
	for tick := time.Tick(standingInterval); ctx.Err() == nil; {
		isDone, err := work()
		if isDone {
			return
		}
		if err != nil && ctx.Err() == nil && time.Since(warnedAt) > time.Minute {
			warnedAt = time.Now()
			s.log.Warn(what, "error", err)
			s.system.notifyStatus(what + ": " + err.Error())
		}

		select {
		case <-ctx.Done():
		case <-tick:
		}
	}
}

// followStanding keeps the guard and the state in step, until ctx ends.
func (s *service) followStanding(ctx context.Context, n *Node) {
	decided := map[machine.EpochID]bool{}
	const task = "noting the cluster's epoch, operators and members"
	s.repeatWork(ctx, task, func() (isDone bool, err error) {
		defer n.node.WatchTask(task, stallLimit)()

		err = s.guard.CopyStanding(n.Engine)
		for _, resume := range s.guard.ListUncommittedResumes() {
			if !decided[resume.Epoch] && n.Engine.HearsLeader() {
				_, _, failure := n.node.ProposeCluster(ctx, machine.Command{ResumeFormer: &resume})
				decided[resume.Epoch], err = failure == nil, errors.Join(err, failure)
			}
		}
		return false, err
	})
}

// noteNewEpoch stores the standing after a restore. Otherwise, the last node would start with that of its former epoch,
// and an earlier restore could stop it.
func (n *Node) noteNewEpoch(ctx context.Context) error {
	guard, err := fence.Open(n.config, n.log)
	if err != nil {
		return err
	}
	if err := n.Engine.Sync(ctx); err != nil {
		return err
	}
	return guard.CopyStanding(n.Engine)
}

// stopFormerMembers countersigns an epoch that has begun with this node, unless that is done, and tells the former
// members at once. It waits while they reject the restore.
func (s *service) stopFormerMembers(ctx context.Context, n *Node) error {
	own := s.guard.Standing()
	if own.Notice == nil || own.Notice.Signature != nil {
		return nil
	}
	order, epoch, err := own.Notice.ReadOrder(own.Cluster)
	if err != nil || order.Act.BeginEpoch.Member.ID != s.cfg.Node.ID {
		return err
	}

	signature, err := node.SignText(ctx, n.pool, epoch.BegunText())
	if err != nil {
		return err
	}
	if !order.Act.BeginEpoch.Overrides {
		notice, endReport := *own.Notice, func() {}
		notice.Signature = signature
		s.guard.AwaitFormerMembers(ctx, &notice, func(why error) { endReport = s.reportUnready(why) })
		endReport()
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}

	// The backup may be from below the floor, where a node proposes nothing else before it has raised the level.
	if err := n.node.Sync(ctx); err != nil { // waits for the election
		return err
	}
	if err := n.node.MaintainLevel(ctx); err != nil {
		return err
	}

	_, position, err := n.node.ProposeCluster(ctx, machine.Command{StopFormer: &machine.StopFormer{Signature: signature}})
	if err != nil {
		return err
	}
	if err := errors.Join(n.Engine.WaitApplied(ctx, position), s.guard.CopyStanding(n.Engine)); err != nil {
		return err
	}

	s.guard.TellFormerMembers(ctx)
	return nil
}

// checkFormerMajorityIsOff is the last check before an epoch begins. The earlier ones may be days old.
func (n *Node) checkFormerMajorityIsOff(ctx context.Context, act *machine.BeginEpoch) error {
	return n.Engine.View(func(r engine.Reader) error {
		members, err := machine.State{Reader: r}.Members()
		if err != nil {
			return err
		}

		if err := fence.CheckFormerMajorityIsOff(ctx, act, members); err != nil {
			return fmt.Errorf("%w. This node's disk is prepared already for the restore that operators have signed, "+
				"so it can't accept a different one", err)
		}

		guard, err := fence.Open(n.config, n.log)
		if err != nil {
			return err
		}
		return guard.KeepFormerVoters(members)
	})
}
